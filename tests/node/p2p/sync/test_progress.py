"""Tests for sync progress reporting."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Any

import msgspec
import pytest

from coopnode.common.environment import Environment
from coopnode.node.p2p.sync.progress import WINDOW_MS, StreamSyncProgress, TransferRate, estimate_remaining_s
from coopnode.node.p2p.sync.trie_sync import TrieSyncDriver
from coopnode.node.server.control_operations import ControlOperations
from coopnode.node.server.monitoring.peer_status import sum_progress
from coopnode.node.server.shutdown import ShutdownController
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.catalog.trie import EMPTY_SUMMARY
from coopnode.protocol.encoding import encode
from coopnode.protocol.p2p.catalog_sync import TrieSync
from tests.protocol.builders import MemoryCatalog, make_member
from tests.support.network import LiveNode, run_cluster, wait_until

STREAM = StreamId(bytes(20), 0)


def test_rate_covers_a_sliding_window() -> None:
    meter = TransferRate()
    assert meter.get_rate(0) == 0
    meter.record(0, 0)
    assert meter.get_rate(0) == 0
    meter.record(500, 1_000)
    assert meter.get_rate(1_000) == 500
    for second in range(2, 60):
        meter.record(100, 1_000 * second)
    assert meter.get_rate(59_000) == pytest.approx(100, rel=0.2)
    assert meter.get_rate(59_000 + WINDOW_MS) == 0, "nothing arrived within the window"


@pytest.mark.parametrize(("missing", "rate", "seconds"), [(0, 0.0, None), (0, 5.0, 0), (10, 5.0, 2), (11, 5.0, 3)])
def test_remaining_time_estimate(missing: int, rate: float, seconds: int | None) -> None:
    assert estimate_remaining_s(missing, rate) == seconds


def test_totals_sum_all_streams() -> None:
    active = StreamSyncProgress(STREAM, 100, 40, 60, 600, 2, 10.0, is_active=True)
    waiting = StreamSyncProgress(STREAM, 50, 50, 0, 0, 0, 0.0, is_active=False)
    sums = sum_progress([active, waiting])
    assert (active.synced_records, active.remaining_s) == (60, 4)
    assert (sums.streams, sums.active_streams, sums.records, sums.missing_records, sums.bytes_in) == (
        2,
        1,
        150,
        90,
        600,
    )
    assert sums.remaining_s == 9


# Control operations


async def call_control(live_node: LiveNode, name: str) -> Any:
    control: ControlOperations = live_node.__dict__.setdefault(
        "control", ControlOperations(live_node.node, ShutdownController())
    )
    return msgspec.to_builtins(await control.dispatch(name, {}))


async def wait_for_sync(live_node: LiveNode) -> Any:
    report = await call_control(live_node, "sync.show")
    while not report["is_in_sync"]:
        report = await call_control(live_node, "sync.show")
        await asyncio.sleep(0)
    return report


async def test_manual_sync_recovers_missed_items(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.copy_coop("anna", "bert")
        await wait_until(lambda: len(anna.get_roots()) == len(bert.get_roots()) == 2, "for profiles")
        bert.node.gossiper._on_message = _drop_broadcasts(bert)  # type: ignore[method-assign]
        for number in range(3):
            await anna.add_listing(f"sku {number}", "new")
        started = await call_control(bert, "sync.start")
        assert started == {"peers_contacted": 1, "other_members": 1}
        report = await asyncio.wait_for(wait_for_sync(bert), 10)
        assert (report["peers_contacted"], report["peers_synced"], report["peers_failed"]) == (1, 1, 0)
        assert report["unavailable_catalogs"] == []
        assert bert.get_roots() == anna.get_roots()
        assert report["records_in"] >= 3
        assert report["bytes_in"] > 0


def _drop_broadcasts(live_node: LiveNode) -> Any:
    """Return a message handler that drops broadcasts but handles responses."""
    on_message = live_node.node.gossiper._on_message

    async def handle(connection: Any, message: Any) -> None:
        if type(message).__name__ not in ("PushMessage", "DeltaPushMessage", "HaveMessage"):
            await on_message(connection, message)

    return handle


async def test_node_without_peers_is_not_in_sync(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.copy_coop("anna", "bert")
        await wait_until(lambda: anna.get_frontier() == bert.get_frontier(), "for equal frontiers")
        started = await call_control(anna, "sync.start")
        assert started["peers_contacted"] == 1
        await cluster.stop("bert")
        await wait_until(lambda: not anna.node.gossiper.get_connections(), "for the disconnect")
        report = await call_control(anna, "sync.show")
        assert report["is_catch_up_finished"]
        assert await call_control(anna, "sync.start") == {"peers_contacted": 0, "other_members": 1}
        report = await call_control(anna, "sync.show")
        assert not report["is_in_sync"]
        await cluster.stop("anna")
        alone = await cluster.start("anna")
        status = await call_control(alone, "status")
        assert (status["runtime"]["transfers"]["streams"], status["faults"]) == ([], [])
        assert status["runtime"]["transfers"]["totals"]["streams"] == 0


def test_partial_sync_counts_only_records_in_scope() -> None:
    source = MemoryCatalog({LISTING: {b"a": encode({"title": "x"})}, STOCK: {b"a\0": b"1", b"b\0": b"2"}})
    walk = TrieSync(source.sign_head(make_member(1)), {}, lambda *_: EMPTY_SUMMARY, lambda name, _: name == LISTING)
    sync = TrieSyncDriver(None, Environment(), walk, lambda: False)  # type: ignore[arg-type]  # no peer is contacted
    (request,) = walk.next_requests()
    walk.receive(request, source.serve(request))
    report = sync.progress
    assert report is not None, "the collection list has arrived"
    assert (report.records, report.missing) == (1, 1)
