"""Tests for detecting a restored database through gaps in its sequence numbers."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.node.state import restore_detection
from coopnode.node.storage import Database, Transaction, open_database
from coopnode.protocol.p2p.items import ItemKind

pytestmark = pytest.mark.quick


ME = b"m" * 20


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Database]:
    opened = open_database(tmp_path / "node.db")
    opened.write(lambda tx: tx.meta.set("store_nonce", b"nonce-1 "))
    yield opened
    opened.close()


def add_items(tx: Transaction, count: int) -> int:
    """Store `count` items and return the cursor a peer would receive."""
    for _ in range(count):
        name = (tx.gossip_items.get_last_seq() + 1).to_bytes(32, "big")
        tx.gossip_items.save(ItemKind.STATEMENT, name, name, ME, b"data", 7)
    return restore_detection.get_latest_cursor(tx)


def test_cursors_from_lost_copy_are_not_recognized(store: Database) -> None:
    def simulate_restore(tx: Transaction) -> tuple[list[int], list[int]]:
        honest = [add_items(tx, 3)]
        for run in (b"\x10run", b"\x20run"):
            restore_detection.add_sequence_gap(tx, run)
            honest.append(add_items(tx, 5))
        lost = [honest[-1] + number for number in (1, 2, 40)]  # issued after the backup that is now restored
        for run in (b"\x08run", b"\x18run"):  # the node starts twice before any peer reconnects
            restore_detection.add_sequence_gap(tx, run)
            honest.append(add_items(tx, 50))
        return honest, lost

    honest, lost = store.write(simulate_restore)
    assert store.read(lambda tx: [restore_detection.is_valid_cursor(tx, cursor) for cursor in honest]) == [True] * len(
        honest
    )
    assert store.read(lambda tx: [restore_detection.is_valid_cursor(tx, cursor) for cursor in lost]) == [False] * len(
        lost
    )
    assert not store.read(lambda tx: restore_detection.is_valid_cursor(tx, honest[-1] + 1)), (
        "beyond the last sequence number"
    )


def test_gap_does_not_make_peer_cursors_look_stale(store: Database) -> None:
    """Otherwise every start would trigger costly set reconciliation with all peers."""

    def start(tx: Transaction) -> tuple[int, int]:
        add_items(tx, 3)
        tx.peers.set_cursor(ME, b"another.", 5)
        add_items(tx, 2)
        before = tx.peers.count_items_since_cursor(ME)
        restore_detection.add_sequence_gap(tx, b"any run.")
        return before, tx.peers.count_items_since_cursor(ME)

    assert store.write(start) == (2, 2)


def test_restarts_without_new_items_keep_latest_cursor(store: Database) -> None:
    """Nothing arrived between the restarts, so peers have nothing to send back."""

    def start(tx: Transaction) -> tuple[int, int, int]:
        before = add_items(tx, 3)
        for run in (b"one run.", b"another."):
            restore_detection.add_sequence_gap(tx, run)
        gaps = tx.meta.get(restore_detection.GAPS_KEY)
        assert gaps is not None
        return before, restore_detection.get_latest_cursor(tx), len(gaps)

    before, after, size = store.write(start)
    assert before == after
    assert size == 8 + 16, "both starts share one gap"


def test_empty_database_creates_no_gap(store: Database) -> None:
    store.write(restore_detection.add_sequence_gap, b"any run.")
    assert store.read(lambda tx: (tx.gossip_items.get_last_seq(), tx.meta.get(restore_detection.GAPS_KEY))) == (
        0,
        None,
    )


def test_new_store_nonce_discards_gaps(store: Database) -> None:
    def change_nonce(tx: Transaction) -> list[bool]:
        cursor = add_items(tx, 1) + 1
        restore_detection.add_sequence_gap(tx, b"any run.")
        results = [restore_detection.is_valid_cursor(tx, cursor)]
        tx.meta.set("store_nonce", b"nonce-2 ")
        return [*results, restore_detection.is_valid_cursor(tx, cursor)]

    assert store.write(change_nonce) == [False, True]


def test_only_latest_gaps_are_kept(store: Database, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(restore_detection, "MAX_GAPS", 2)

    def restart_repeatedly(tx: Transaction) -> list[bool]:
        skipped = []
        for _ in range(3):
            skipped.append(add_items(tx, 1) + 1)
            restore_detection.add_sequence_gap(tx, b"any run.")
        return [restore_detection.is_valid_cursor(tx, cursor) for cursor in skipped]

    assert store.write(restart_repeatedly) == [True, False, False]


def test_overlapping_missing_periods_are_reported_as_one(store: Database) -> None:
    for period_ms in ((10, 20), (30, 40), (30, 45), (50, 60)):
        store.write(restore_detection.record_missing_period, *period_ms)
    assert store.read(restore_detection.list_missing_periods) == [(10, 20), (30, 45), (50, 60)]
