"""Tests for `coopnode demo`, which starts five node processes and must stop them all.

`make test-wheel` runs `coopnode demo --once` to its end.
"""

from __future__ import annotations

import os
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Iterator
from itertools import takewhile
from pathlib import Path
from unittest.mock import Mock

import pytest
from click.testing import CliRunner

from coopnode.common.data_dir import DataDirectory, read_runtime_info
from coopnode.common.errors import NodeError
from coopnode.demo import cooperation, data_dir
from coopnode.demo.company import DemoBuyer
from coopnode.demo.countries import SWITZERLAND
from coopnode.demo.orders import DAY_CUSTOMERS
from coopnode.demo.shops import SHOPS, get_stock_files
from coopnode.demo.steps import OPEN_PROPOSAL_TITLE
from coopnode.node.cli import main
from tests.support.cli_runner import wait_for_exit, wait_until
from tests.support.demo import start_demo

pytestmark = pytest.mark.e2e


def read_node_pids(directory: Path) -> list[int]:
    control_files = [read_runtime_info(DataDirectory(directory / shop.dir_name)) for shop in SHOPS]
    return [control_file.pid for control_file in control_files if control_file is not None]


def has_exited(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return True
    # An orphan may still be a zombie that its new parent has not reaped.
    stat = Path(f"/proc/{pid}/stat")
    return stat.exists() and stat.read_text().rpartition(")")[2].split()[0] == "Z"


@pytest.fixture
def pids() -> Iterator[list[int]]:
    """Collect process IDs that must have exited by the end of the test."""
    started: list[int] = []
    yield started
    try:
        wait_until(lambda: all(map(has_exited, started)))
    finally:
        for pid in started:
            if not has_exited(pid):
                os.kill(pid, signal.SIGKILL)


def visit_links(lines: Iterator[str], directory: Path) -> None:
    """Stop a shop as the demo suggests, then follow its links and open the live view."""
    printed = dict[str, str]()
    while "Vote" not in printed:
        label, _, value = next(lines).partition(": ")
        printed[label] = value.strip()
    assert list(printed)[-3:] == ["Shop as a buyer", "Run a shop", "Vote"]
    subprocess.run(shlex.split(printed["Stop one shop, and the others go on"]), check=True)
    assert any("Household and Electrical has stopped" in line for line in lines)

    site = printed["Shop as a buyer"]
    visitor = DemoBuyer(Mock(url=site), "")
    assert cooperation.CAMPAIGN_TITLE in visitor.open("/")
    assert "/admin/orders" in visitor.submit(printed["Run a shop"].removeprefix(site), "/login")
    ballot = visitor.submit(printed["Vote"].removeprefix(site), "/login")
    assert OPEN_PROPOSAL_TITLE in ballot
    assert 'value="yes"' in ballot
    sights = [url for label, url in printed.items() if label.startswith("See ")]
    texts = (
        cooperation.CAMPAIGN_TITLE,
        cooperation.BRAND_NAME,
        cooperation.ROOM_TITLE,
        cooperation.GROUP_BUY_TITLE,
        DAY_CUSTOMERS[0],
    )
    for url, text in zip(sights, texts, strict=True):
        assert text in visitor.open(url.removeprefix(site)), url

    watch = [sys.executable, "-u", "-m", "coopnode", "--home", str(directory / "mill"), "status", "--watch"]
    with subprocess.Popen(watch, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        view = process.stdout.readline()
        process.terminate()
    assert re.search(f"Peers: .*Garden and Seeds.*Listings: .* changed .*Orders: .*{DAY_CUSTOMERS[-1]}", view)
    assert OPEN_PROPOSAL_TITLE in view


def test_second_demo_replaces_first_and_sigint_stops_all_nodes(tmp_path: Path, pids: list[int]) -> None:
    directory = tmp_path / "demo"
    first = start_demo(directory)
    wait_until(lambda: len(read_node_pids(directory)) == 5, 90)
    pids.extend(read_node_pids(directory))
    second = start_demo(directory, "--country", "US")
    assert second.stdout is not None
    out = "".join(takewhile(lambda line: "Ctrl-C stops all" not in line, second.stdout))
    assert "in total" in out, wait_for_exit(second)[2]
    assert all(text in out for text in ("requester@canteen.example", "approver@canteen.example", "58.80 USD"))
    assert "Every node holds the same copy of each shop's catalog." in out
    for shop in SHOPS:
        assert out.count(shop.name) >= 3
    assert out.count("http://127.0.0.1:") >= 5
    assert wait_for_exit(first)[0] == 1
    assert all(map(has_exited, pids))
    pids.extend(read_node_pids(directory))
    assert len(pids) == 10
    try:
        visit_links(second.stdout, directory)
    finally:
        second.send_signal(signal.SIGINT)
    assert wait_for_exit(second)[0] == 0
    assert all(map(has_exited, pids))


@pytest.mark.parametrize("signal_number", [signal.SIGKILL, signal.SIGTERM])
def test_nodes_exit_with_the_demo(tmp_path: Path, pids: list[int], signal_number: signal.Signals) -> None:
    directory = tmp_path / "demo"
    process = start_demo(directory)
    wait_until(lambda: len(read_node_pids(directory)) == 5)
    pids.extend(read_node_pids(directory))
    process.send_signal(signal_number)
    assert wait_for_exit(process)[0] != 0


def test_crashed_node_is_reported(tmp_path: Path, pids: list[int]) -> None:
    directory = tmp_path / "demo"
    process = start_demo(directory, "--once")
    wait_until(lambda: len(read_node_pids(directory)) == 5)
    pids.extend(read_node_pids(directory))
    os.kill(pids[2], signal.SIGKILL)
    code, _, err = wait_for_exit(process)
    assert code == 1
    assert err.startswith("Error: ")
    assert "Garden and Seeds" in err
    assert "Traceback" not in err


def test_non_demo_directory_is_not_modified(tmp_path: Path) -> None:
    (tmp_path / "thesis.txt").write_text("ten years")
    result = CliRunner().invoke(main, ["demo", "--once", "--dir", str(tmp_path)])
    assert result.exit_code == 1
    assert "not a demo directory" in result.stderr
    assert (tmp_path / "thesis.txt").read_text() == "ten years"


def test_previous_demo_directory_is_cleared(tmp_path: Path) -> None:
    data_dir.acquire_demo_dir(tmp_path / "demo").release()
    (tmp_path / "demo" / "mill").mkdir()
    (tmp_path / "demo" / "mill" / "old.db").write_text("old")
    with data_dir.acquire_demo_dir(tmp_path / "demo"):
        assert [entry.name for entry in (tmp_path / "demo").iterdir()] == [data_dir.MARKER_NAME]


def test_waiting_for_a_locked_directory_does_not_delete_files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(data_dir, "TAKEOVER_TIMEOUT_S", 0.2)
    with data_dir.acquire_demo_dir(tmp_path / "demo"):
        (tmp_path / "demo" / "mill").mkdir()
        with pytest.raises(NodeError, match="did not stop"):
            data_dir.acquire_demo_dir(tmp_path / "demo")
        assert list((tmp_path / "demo" / "mill").iterdir()) == []


def test_default_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    assert data_dir.get_default_demo_dir() == tmp_path / "cache" / "coopnode-demo"
    (tmp_path / "file").write_text("")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "file" / "cache"))
    assert "coopnode-demo" in data_dir.get_default_demo_dir().name
    assert tmp_path not in data_dir.get_default_demo_dir().parents


def test_each_shop_has_its_own_inventory_file() -> None:
    files = [get_stock_files(shop, SWITZERLAND)[0] for shop in SHOPS]
    assert len(set(files)) == 5
    assert all(path.is_file() for path in files)
