"""The dashboard and alerts in examples/monitoring match the metrics that a node exports."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.web_harness import LocalCoop, running_node

MONITORING = Path(__file__).resolve().parents[3] / "examples" / "monitoring"
MONITORING_DOCS = MONITORING.parents[1] / "docs" / "operators" / "monitoring.md"
DASHBOARD = json.loads((MONITORING / "dashboard.json").read_text("utf-8"))


@pytest.fixture(scope="session")
def promtool() -> str:
    """Path of Prometheus's validation tool."""
    executable = shutil.which("promtool")
    if executable is None:
        pytest.skip("promtool is not installed (Debian package: prometheus)")
    return executable


def assert_succeeds(*command: str, stdin: str | None = None, cwd: Path | None = None) -> None:
    result = subprocess.run(command, input=stdin, cwd=cwd, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr


async def scrape_metrics(path: Path) -> str:
    """Return the metrics of a node that has served one request."""
    coop = LocalCoop(path)
    async with running_node(coop.create("Anna", "Ben")[0]) as node:
        await node.get("/api/v1/listings")
        text = (await node.get("/metrics")).text
    coop.close()
    return text


async def test_queried_and_documented_metrics_exist(tmp_path: Path) -> None:
    names = set(re.findall(r"^# TYPE (\S+) ", await scrape_metrics(tmp_path), re.M))
    queries = [target["expr"] for panel in DASHBOARD["panels"] for target in panel["targets"]]
    queries += [
        variable["query"]["query"] for variable in DASHBOARD["templating"]["list"] if variable["type"] == "query"
    ]
    queries.append((MONITORING / "alerts.yml").read_text("utf-8"))
    queried = {
        re.sub("_bucket$", "", name) for text in queries for name in re.findall(r"\b(?:coopnode|process)_\w+", text)
    }
    assert len(queried) > 20
    assert queried <= names
    described = re.findall(r"^\|([^|]*)\|", MONITORING_DOCS.read_text("utf-8"), re.M)
    assert set(re.findall(r"`((?:coopnode|process)_\w+)`", " ".join(described))) == names


def test_dashboard_panels_do_not_overlap() -> None:
    cells = [
        (x, y)
        for position in (panel["gridPos"] for panel in DASHBOARD["panels"])
        for x in range(position["x"], position["x"] + position["w"])
        for y in range(position["y"], position["y"] + position["h"])
    ]
    assert len(cells) == len(set(cells))
    assert max(x for x, _ in cells) < 24
    assert len({panel["id"] for panel in DASHBOARD["panels"]}) == len(DASHBOARD["panels"])


async def test_promtool_accepts_the_metrics(tmp_path: Path, promtool: str) -> None:
    assert_succeeds(promtool, "check", "metrics", stdin=await scrape_metrics(tmp_path))


def test_alert_rules_pass_promtool_tests(promtool: str) -> None:
    assert_succeeds(promtool, "check", "config", "prometheus.yml", cwd=MONITORING)
    assert_succeeds(promtool, "test", "rules", "alerts-test.yml", cwd=MONITORING)
