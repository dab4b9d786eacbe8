"""Tests for simulation output: table, summary, chart and invariant violations."""

from __future__ import annotations

import copy
import json
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest
from click.testing import CliRunner, Result

from benchmarks.simulator import runner
from benchmarks.simulator.__main__ import simulate
from benchmarks.simulator.chart import render_chart
from benchmarks.simulator.cluster import SimulatedCluster
from benchmarks.simulator.invariants import check_invariants
from benchmarks.simulator.parameters import apply_overrides
from benchmarks.simulator.report import build_summary, build_table_rows
from coopnode.common.environment import Environment

SVG = "{http://www.w3.org/2000/svg}"


@pytest.fixture(scope="module")
def cost_run() -> tuple[dict[str, Any], SimulatedCluster]:
    overrides: dict[str, object] = {"nodes": 20, "items": 5, "warmup_items": 10, "minutes": 1.0}
    return runner.run_simulation(
        apply_overrides(runner.get_default_parameters("cost"), overrides), Environment().monotonic_ms
    )


@pytest.fixture(scope="module")
def byzantine_result() -> dict[str, Any]:
    overrides: dict[str, object] = {"nodes": 20, "items": 5, "warmup_items": 10}
    return runner.run_simulation(
        apply_overrides(runner.get_default_parameters("byzantine"), overrides), Environment().monotonic_ms
    )[0]


def test_report_includes_bandwidth_cost(cost_run: tuple[dict[str, Any], SimulatedCluster]) -> None:
    result, _ = cost_run
    table = dict(build_table_rows(result))
    assert table["nodes"] == "20"
    assert table["missed"] == "0"
    first, last = build_summary(result)
    assert first.startswith("Bandwidth cost: with 1,000 members publishing 24 heads a day")
    assert last == "All invariants hold."


def test_chart_is_svg_with_one_line_per_series(cost_run: tuple[dict[str, Any], SimulatedCluster]) -> None:
    chart = ElementTree.fromstring(render_chart(*cost_run))
    assert chart.tag == SVG + "svg"
    title = chart.find(SVG + "title")
    assert title is not None
    assert title.text == "cost: 20 nodes, seed 7"
    lines = chart.findall(SVG + "polyline")
    names = {text.text for text in chart.findall(SVG + "text")}
    assert {"all items", "slowest item", "push", "control", "anti-entropy", "ping", "session"} <= names
    assert len(lines) == 7
    for line in lines:
        points = [tuple(map(float, pair.split(","))) for pair in line.attrib["points"].split()]
        assert points == sorted(points, key=lambda point: point[0])
        assert all(0 <= x <= 960 and 0 <= y <= 620 for x, y in points)


VIOLATIONS: list[tuple[str, object, str]] = [
    ("health.frontiers", 2, "2 different sets"),
    ("health.forged_accepted", 3, "3 forged items"),
    ("health.older_accepted", 1, "older head"),
    ("health.own_items_not_pushed", 1, "not pushed to all peers"),
    ("health.duplicate_node_reports", 1, "falsely reported as duplicates"),
    ("health.faults", {"unsolicited": 2}, "2 for unsolicited"),
    ("health.longest_queue", 20_001, "A queue grew"),
    ("health.max_deferred", 2_001, "deferred 2001"),
    ("connections.max", 60, "has 60 connections"),
    ("connections.min", 0, "only 0 connections"),
    ("broadcast.missed", 4, "deliveries are missing"),
    ("broadcast.last_hop", 200, "200 hops"),
    ("scenario_metrics.evidence_missing", 1, "Evidence of equivocation is missing"),
    ("scenario_metrics.delivered_under_attack", False, "while the Byzantine nodes were active"),
    ("scenario_metrics.dials_to_unreachable", 1, "Unreachable nodes were dialed"),
    ("scenario_metrics.recovered_ms", 15_001, "recovered after 15001 ms"),
    ("scenario_metrics.convergence_s", None, "Convergence took None s"),
]


@pytest.mark.parametrize(("path", "value", "message"), VIOLATIONS)
def test_each_invariant_violation_is_reported(
    byzantine_result: dict[str, Any], path: str, value: object, message: str
) -> None:
    assert check_invariants(byzantine_result) == []
    broken = copy.deepcopy(byzantine_result)
    broken["bounds"] |= {"recovered_ms": 15_000, "convergence_s": 180, "last_hop": 40}
    part, name = path.split(".")
    broken[part][name] = value
    (violation,) = check_invariants(broken)
    assert message in violation


# Command line

SMALL_RUN_ARGS = ("--nodes", "20", "--items", "4", "--warmup-items", "4")


def invoke(*args: str) -> Result:
    return CliRunner().invoke(simulate, args, catch_exceptions=False)


def test_command_prints_json_and_writes_chart(tmp_path: Path) -> None:
    chart = tmp_path / "chart.svg"
    result = json.loads(invoke("--scenario", "many", *SMALL_RUN_ARGS, "--chart", str(chart), "--json").stdout)
    assert (result["scenario"], result["nodes"], result["violations"]) == ("many", 20, [])
    assert result["machine"]["peak_memory_mb"] > 10
    assert ElementTree.parse(chart).getroot().tag == SVG + "svg"


@pytest.mark.long
def test_command_exits_with_one_on_violation() -> None:
    good = invoke("--scenario", "random", *SMALL_RUN_ARGS)
    assert good.exit_code == 0
    assert "All invariants hold." in good.output
    wrong = invoke("--scenario", "crash", "--nodes", "60", "--items", "10", "--no-lazy")
    assert wrong.exit_code == 1
    assert "Check failed: " in wrong.stderr


@pytest.mark.parametrize(
    ("args", "message"),
    [
        (("--scenario", "weather"), "Unknown scenario 'weather'. Choose from: single, many,"),
        (("--nodes", "1"), "must be between 2 and"),
        (("--loss", "2"), "must be between 0 and 0.5"),
        (("--nodes", "some"), "is not a valid integer"),
    ],
)
def test_invalid_arguments_give_clear_error(args: tuple[str, ...], message: str) -> None:
    result = invoke(*args)
    assert result.exit_code == 2
    assert message in result.stderr
    assert "Traceback" not in result.output


def test_command_lists_scenarios() -> None:
    listed = invoke("--list").output
    assert [line.split()[0] for line in listed.splitlines()[1:]] == list(runner.SCENARIOS)
