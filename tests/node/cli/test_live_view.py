"""Tests for the live status display."""

from __future__ import annotations

from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from coopnode.node.cli import live_view
from coopnode.node.cli.rpc_client import RpcClient
from coopnode.node.governance.rpc_schemas import OperatorAlert
from coopnode.node.runtime.metric_definitions import DatabaseMetrics, NodeMetrics, ProcessMetrics
from coopnode.node.runtime.operations import get_status
from coopnode.node.runtime.rpc_schemas import (
    GetStatus,
    NodeStatus,
    PeerRestrictions,
    RuntimeStatus,
    TransferReport,
    TransferTotals,
)
from tests.support.members import InMemoryCoop

DATABASE = DatabaseMetrics(
    members=4,
    finalized_slot=7,
    open_polls=1,
    polls_awaiting_ballot=0,
    listings=1_234,
    unpublished_records=0,
    outbox_messages=0,
    oldest_message_age_s=0,
    orders_awaiting_action=2,
)
PROCESS = ProcessMetrics(
    is_ready=True,
    connected_peers=3,
    received_bytes=5_000,
    sent_bytes=0,
    missing_records=0,
    index_lag_s=0.0,
    workers=0,
    free_bytes=5_000_000_000,
    database_bytes=12_000_000,
    memory_bytes=80_000_000,
    open_files=20,
    cpu_s=1.0,
)
METRICS = NodeMetrics(DATABASE, PROCESS, http_requests=100, http_server_errors=1, max_loop_lag_s=0.004)
RUNTIME = RuntimeStatus(
    url="http://127.0.0.1:8420",
    is_searchable=True,
    warnings=[],
    stalled_tasks=[],
    transfers=TransferReport([], TransferTotals(0, 0, 0, 0, 0, 0, None)),
    forwarded_queries={},
    restrictions=PeerRestrictions([], []),
    metrics=METRICS,
)


@pytest.fixture
def status(net: InMemoryCoop) -> NodeStatus:
    net.create_coop("mill")
    context = net["mill"].context
    return replace(context.database.read(get_status, context, GetStatus()), runtime=RUNTIME)


def make_client(*responses: NodeStatus) -> Mock:
    """Return an RPC client that returns the given responses, then simulates Ctrl-C."""
    return Mock(spec=RpcClient, execute=Mock(side_effect=[*responses, KeyboardInterrupt]))


def test_healthy_node_shows_no_warnings(status: NodeStatus) -> None:
    before = replace(METRICS, http_requests=80, process=replace(PROCESS, received_bytes=1_000))
    rows = dict(live_view.build_status_rows(status, before, 2.0))
    assert rows["Status"] == "ready"
    assert "Warning" not in rows
    assert rows["Requests"] == "10.0 per second, 1 failed since startup"
    assert rows["Traffic"] == "2.0 kB/s in, 0 B/s out"
    assert rows["Peers"] == "3 of 3 other members"
    assert rows["Outbox"] == "all delivered"


def test_warnings_are_listed_first(status: NodeStatus) -> None:
    database = replace(DATABASE, outbox_messages=2, oldest_message_age_s=7_200, polls_awaiting_ballot=1)
    process = replace(PROCESS, is_ready=False, index_lag_s=90.5, missing_records=5)
    metrics = replace(METRICS, database=database, process=process)
    status.runtime = replace(RUNTIME, warnings=["The disk is full."], metrics=metrics)
    status.alerts = [OperatorAlert("Beware.", None)]
    rows = live_view.build_status_rows(status, None, 0.0)
    assert rows[1:4] == [("Status", "NOT READY"), ("Warning", "The disk is full."), ("Warning", "Beware.")]
    assert dict(rows)["Outbox"] == "2 pending, the oldest for 2 h"
    assert dict(rows)["Listings"] == "1,234, 5 records syncing; search index 1 min behind"


@pytest.mark.parametrize("is_terminal", [False, True])
def test_display_refreshes_until_interrupted(
    status: NodeStatus, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], *, is_terminal: bool
) -> None:
    monkeypatch.setattr(live_view, "POLL_INTERVAL_S", 0)
    monkeypatch.setattr(live_view.LIVE_DETAILS, "find", lambda _: None)
    monkeypatch.setattr("sys.stdout.isatty", lambda: is_terminal)
    live_view.watch_status(make_client(status, replace(status, name="Mill \x1b[2J")))
    output = capsys.readouterr().out
    assert output.count("1,234") == 2
    assert "\x1b[2J" not in output.replace("\x1b[2J\x1b[H", "")
