"""Tests for `coopnode sync` and the sync progress in `coopnode status`."""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from coopnode.node.catalog.rpc_schemas import AuthorFault
from coopnode.node.cli import output
from coopnode.node.cli.commands import status, sync
from coopnode.node.runtime.rpc_schemas import StreamTransfer, SyncReport, TransferReport, TransferTotals
from tests.support.cli_runner import NodeCli, wait_until

TRANSFER = StreamTransfer(
    member="ab" * 20,
    name="Mill",
    stream=0,
    records=40_000,
    synced_records=12_000,
    missing_records=28_000,
    bytes_in=1_234_567,
    peers=2,
    records_per_second=7_000,
    remaining_s=4,
    is_active=True,
)
TOTALS = TransferTotals(
    streams=2,
    active_streams=1,
    records=40_400,
    missing_records=28_400,
    bytes_in=1_234_567,
    records_per_second=7_000,
    remaining_s=5,
)
STALLED_SYNC = SyncReport(
    peers_contacted=2,
    peers_synced=2,
    peers_failed=0,
    records_in=0,
    bytes_in=0,
    transfers=TransferReport([], replace(TOTALS, missing_records=0)),
    unavailable_catalogs=[],
    is_catch_up_finished=True,
    is_in_sync=False,
)


def test_status_shows_progress_per_catalog_and_in_total(capsys: pytest.CaptureFixture[str]) -> None:
    queued = replace(TRANSFER, name="Dairy", records=400, synced_records=0, missing_records=400, is_active=False)
    sync.print_transfers(TransferReport([TRANSFER, queued], TOTALS))
    assert capsys.readouterr().out.splitlines() == [
        "Fetching Mill (abababababab): 12,000 of 40,000 records, 1.2 MB from 2 peers, 7,000 records/s, 4 s left.",
        "Waiting to fetch Dairy (abababababab): 400 records missing.",
        "All 2 catalogs: 12,000 of 40,400 records, 1.2 MB, 7,000 records/s, 5 s left.",
    ]


def test_long_catalog_list_is_truncated(capsys: pytest.CaptureFixture[str]) -> None:
    sync.print_transfers(TransferReport([TRANSFER] * 25, replace(TOTALS, remaining_s=None)))
    lines = capsys.readouterr().out.splitlines()
    assert len(lines) == sync.MAX_TRANSFER_LINES + 2
    assert lines[-2] == "And 15 more catalogs."


def test_author_fault_is_reported(capsys: pytest.CaptureFixture[str]) -> None:
    status._print_fault(AuthorFault("ab" * 20, "Mill\x1b", "the head says 3, the state has 2"))
    assert capsys.readouterr().out == (
        "Mill\ufffd (abababababab) has signed inconsistent data: the head says 3, the state has 2. Their "
        "records are still shown. Only that member can fix this, by publishing again.\n"
    )


@pytest.mark.parametrize(
    ("count", "text"), [(0, "0 B"), (999, "999 B"), (1_000, "1.0 kB"), (2_500_000, "2.5 MB"), (7 * 10**9, "7.0 GB")]
)
def test_size_formatting(count: int, text: str) -> None:
    assert output.format_size(count) == text


def test_piped_progress_is_throttled(capsys: pytest.CaptureFixture[str]) -> None:
    with output.monitor_progress("Fetching") as update:
        for done in range(100):
            update(done, 100, f"{done} of 100")
    printed = capsys.readouterr()
    assert printed.out == ""
    assert printed.err == "0 of 100\n"


def test_terminal_progress_draws_a_bar(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    with output.monitor_progress("Fetching") as update:
        update(0, 0, "1 of 2 nodes [have] told")
        update(30, 100, "30 of 100 records")
    assert capsys.readouterr().out == ""


@pytest.mark.parametrize(
    ("changes", "part"),
    [
        ({"peers_contacted": 0}, "No peers are connected"),
        ({"peers_synced": 0, "peers_failed": 2}, "No connected peer responded"),
        ({"unavailable_catalogs": ["Mill", "Dairy"]}, "catalogs of these members: Mill, Dairy. Try"),
        ({"unavailable_catalogs": [f"m{number}" for number in range(9)]}, "m4, ...."),
        (
            {"transfers": TransferReport([TRANSFER], replace(TOTALS, missing_records=28_000))},
            "28,000 records of 1 catalog are missing",
        ),
        ({"is_catch_up_finished": False, "peers_synced": 1}, "1 of 2 nodes have not responded"),
    ],
)
def test_incomplete_sync_reports_the_reason(changes: dict[str, Any], part: str) -> None:
    assert part in sync._describe_failure(replace(STALLED_SYNC, **changes), 30)


def test_sync_requires_a_running_node(tmp_path: Path) -> None:
    assert "No node is running" in NodeCli(tmp_path).init_node().run_failing("sync")


@pytest.mark.e2e
def test_sync_catches_up_and_reports_it(tmp_path: Path) -> None:
    mill = NodeCli(tmp_path / "mill").init_node()
    dairy = NodeCli(tmp_path / "dairy").init_node(coop=False, name="Dairy")
    with mill.run_node():
        assert "no other members to sync with" in mill.invoke("sync").stdout
        assert mill.run_json("sync", "--send", "--wait", "30")["is_in_sync"] is True
        invitation = mill.run_json("coop", "invite")["invitation"]
        assert dairy.invoke("coop", "join", invitation).exit_code == 0
        with dairy.run_node():
            dairy.run_json("sync", "--send", "--wait", "60")
            assert dairy.run_json("status")["is_member"]
            mill.add_products()
            mill.run_json("sync", "--send", "--wait", "30")
            assert {row["name"]: row["listings"] for row in dairy.run_json("status")["members"]}["Mill"] == 2
            report = dairy.run_json("sync", "--wait", "30")
            assert (report["is_in_sync"], report["peers_synced"], report["error"]) == (True, 1, None)
            assert "In sync with 1 node" in dairy.invoke("sync").stdout
            assert mill.run_json("stop") == {"stopped": True}
            wait_until(lambda: dairy.run_json("status")["runtime"]["metrics"]["process"]["connected_peers"] == 0)
            result = dairy.invoke("sync", "--wait", "0.1", "--json")
            assert result.exit_code == 1
            assert "No peers are connected" in json.loads(result.stdout)["error"]
            assert "No peers are connected" in dairy.run_failing("sync", "--wait", "0.1")
            assert "have not arrived: no peer" in dairy.run_failing("sync", "--send", "--wait", "0.1")
