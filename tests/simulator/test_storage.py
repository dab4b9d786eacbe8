"""Tests that the simulator's in-memory storage behaves like the real database."""

from __future__ import annotations

import hashlib
from pathlib import Path
from random import Random
from typing import Any

import pytest

from benchmarks.simulator.storage import MemoryTransaction, SharedItems, create_memory_storage
from coopnode.node.storage import Database, Transaction, open_database
from coopnode.protocol.p2p.items import ItemKind

pytestmark = pytest.mark.batch

NONCE = b"8 bytes."


def make_item_id(number: int) -> bytes:
    return hashlib.sha256(b"item %d" % number).digest()


def make_member_id(number: int) -> bytes:
    return make_item_id(number)[:20]


def run_all_queries(tx: Any, number: int) -> list[Any]:
    """Return the results of every query about item `number`."""
    items = tx.gossip_items
    head_slot = make_member_id(number % 7) + b"\0"
    return [
        items.get_by_slot(ItemKind.HEAD, head_slot),
        items.get_by_slot(ItemKind.IDENTITY, make_item_id(number)),
        items.get_by_id(make_item_id(number)),
        items.get_member_id(make_item_id(number)),
        items.contains(make_item_id(number)),
        items.list_after(number // 3, 5),
        items.list_after(0, 1_000),
        items.list_by_kind(ItemKind.IDENTITY),
        items.list_by_kind(ItemKind.HEAD),
        items.list_by_kind(ItemKind.STATEMENT, make_member_id(number % 7)),
        items.list_by_kind(ItemKind.HEAD, make_member_id(number % 7)),
        items.list_by_kind(ItemKind.IDENTITY, make_member_id(number % 7)),
        items.list_by_topic(b"topic"),
        items.get_last_seq(),
        items.count(),
        items.get_frontier(),
        items.list_ids(),
        sorted(items.list_evidence()),
        tx.peers.get_cursor(make_member_id(number)),
        tx.peers.count_items_since_cursor(make_member_id(number)),
        tx.meta.get("store_nonce"),
        tx.meta.get_int("counter"),
        tx.meta.get_rejection_counts(),
        tx.blocks.list_after(0, 10),
    ]


def apply_random_write(tx: Any, random: Random) -> None:
    """Apply one write, chosen deterministically by `random`."""
    number = random.randrange(10, 60)
    slot = make_member_id(number % 7) + b"\0"
    data = b"data %d" % number
    match random.randrange(8):
        case 0 | 1 | 2:
            tx.gossip_items.save(ItemKind.HEAD, slot, make_item_id(number), make_member_id(number % 7), data, 5)
        case 3:
            topic = random.choice((None, b"topic"))
            tx.gossip_items.save(
                ItemKind.STATEMENT, slot, make_item_id(100 + number), make_member_id(number % 7), data, 5, topic
            )
        case 4:
            tx.gossip_items.delete(make_item_id(number))
        case 5:
            tx.gossip_items.add_evidence(slot, (data, b"other"), 5)
            evidence = b"evidence/" + slot
            tx.gossip_items.save(
                ItemKind.HEAD, evidence, make_item_id(200 + number), make_member_id(number % 7), b"other", 5
            )
        case 6:
            tx.peers.set_cursor(make_member_id(number), NONCE, number)
        case 7:
            tx.meta.set_int("counter", number)
            tx.meta.record_rejection("stale", "detail", 5)


@pytest.fixture
def disk(tmp_path: Path) -> Database:
    return open_database(tmp_path / "node.db")


@pytest.mark.parametrize("seed", range(5))
def test_memory_storage_matches_database(disk: Database, seed: int) -> None:
    rows = [
        (ItemKind.IDENTITY, make_item_id(number), b"identity %d" % number, make_member_id(number))
        for number in range(5)
    ]
    memory: MemoryTransaction = create_memory_storage(SharedItems(rows), NONCE, {})

    def fill(tx: Transaction) -> None:
        tx.meta.set("store_nonce", NONCE)
        for kind, slot, data, author in rows:
            tx.gossip_items.save(kind, slot, slot, author, data, 0)

    disk.write(fill)
    random = Random(seed)
    for _ in range(120):
        state = random.getstate()
        disk.write(lambda tx: apply_random_write(tx, random))
        random.setstate(state)
        apply_random_write(memory, random)
        number = random.randrange(60)
        assert run_all_queries(memory, number) == disk.read(run_all_queries, number)
    disk.close()


def test_cached_frontier_tracks_changes_per_store() -> None:
    base = SharedItems([(ItemKind.IDENTITY, make_item_id(1), b"identity", make_member_id(1))])
    first = create_memory_storage(base, NONCE, {})
    second = create_memory_storage(base, NONCE, {})
    before = first.gossip_items.get_frontier()
    assert second.gossip_items.get_frontier() == before
    first.gossip_items.save(ItemKind.HEAD, b"slot", make_item_id(9), make_member_id(9), b"data", 0)
    assert (
        first.gossip_items.get_frontier()
        == hashlib.sha256(b"".join(sorted([make_item_id(1), make_item_id(9)]))).digest()
    )
    assert second.gossip_items.get_frontier() == before
    first.gossip_items.delete(make_item_id(9))
    assert first.gossip_items.get_frontier() == before


def test_initial_cursors_can_be_cleared() -> None:
    tx = create_memory_storage(SharedItems([]), NONCE, {make_member_id(1): (NONCE, 3)})
    assert tx.peers.get_cursor(make_member_id(1)) == (NONCE, 3)
    tx.peers.clear_cursors()
    assert tx.peers.get_cursor(make_member_id(1)) is None
