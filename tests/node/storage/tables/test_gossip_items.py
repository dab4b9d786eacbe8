"""Gossip item storage: slot replacement, arrival order and the frontier hash."""

from __future__ import annotations

import hashlib
import random
from collections.abc import Iterator
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.node.storage import Database, Transaction, open_database
from coopnode.protocol.p2p.items import ItemKind
from tests.support.randomness import HYPOTHESIS_SETTINGS

pytestmark = pytest.mark.batch

ME = b"m" * 20


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Database]:
    database = open_database(tmp_path / "node.db")
    yield database
    database.close()


def make_item_id(number: int) -> bytes:
    return hashlib.sha256(b"item %d" % number).digest()


def put_item(
    store: Database, slot: bytes, number: int, kind: ItemKind = ItemKind.STATEMENT, topic: bytes | None = None
) -> int:
    return store.write(
        lambda tx: tx.gossip_items.save(kind, slot, make_item_id(number), ME, b"data %d" % number, 7, topic)
    )


def remove_item(store: Database, number: int) -> None:
    store.write(lambda tx: tx.gossip_items.delete(make_item_id(number)))


def read_frontier(store: Database) -> bytes:
    """Return the frontier, checking that the reader and writer connections agree."""
    on_reader = store.read(lambda tx: tx.gossip_items.get_frontier())
    assert store.write(lambda tx: tx.gossip_items.get_frontier()) == on_reader
    return on_reader


def expected_frontier(*numbers: int) -> bytes:
    return hashlib.sha256(b"".join(sorted(map(make_item_id, numbers)))).digest()


def test_empty_frontier_is_hash_of_empty_input(store: Database) -> None:
    assert read_frontier(store) == hashlib.sha256(b"").digest()
    assert store.read(lambda tx: tx.gossip_items.get_last_seq()) == 0


def test_newer_item_replaces_slot_and_gets_new_sequence(store: Database) -> None:
    first = put_item(store, b"a", 1)
    put_item(store, b"b", 2)
    third = put_item(store, b"a", 3)
    assert third > first
    assert store.read(lambda tx: tx.gossip_items.get_by_slot(ItemKind.STATEMENT, b"a")) == b"data 3"
    assert store.read(lambda tx: tx.gossip_items.get_by_slot(ItemKind.HEAD, b"a")) is None
    assert not store.read(lambda tx: tx.gossip_items.contains(make_item_id(1)))
    assert [item.data for item in store.read(lambda tx: tx.gossip_items.list_after(first, 9))] == [
        b"data 2",
        b"data 3",
    ]
    assert [item.seq for item in store.read(lambda tx: tx.gossip_items.list_after(0, 1))] == [first + 1]
    assert read_frontier(store) == expected_frontier(2, 3)


def test_slots_are_scoped_by_kind(store: Database) -> None:
    put_item(store, b"a", 1, ItemKind.HEAD)
    put_item(store, b"a", 2, ItemKind.STATEMENT)
    assert read_frontier(store) == expected_frontier(1, 2)
    assert [item.item_id for item in store.read(lambda tx: tx.gossip_items.list_by_kind(ItemKind.HEAD))] == [
        make_item_id(1)
    ]
    assert [
        item.item_id for item in store.read(lambda tx: tx.gossip_items.list_by_kind(ItemKind.HEAD, b"x" * 20))
    ] == []


def test_ids_lists_frontier_items_sorted(store: Database) -> None:
    assert store.read(lambda tx: tx.gossip_items.list_ids()) == []
    put_item(store, b"a", 1)
    put_item(store, b"b", 2, ItemKind.HEAD)
    put_item(store, b"a", 3)
    assert store.read(lambda tx: tx.gossip_items.list_ids()) == sorted([make_item_id(2), make_item_id(3)])


def test_sequence_never_decreases_after_removal(store: Database) -> None:
    last = put_item(store, b"a", 1)
    remove_item(store, 1)
    assert store.read(lambda tx: tx.gossip_items.get_last_seq()) == last
    assert put_item(store, b"a", 1) > last


def test_removal_updates_frontier_on_all_connections(store: Database) -> None:
    put_item(store, b"a", 1)
    put_item(store, b"b", 2)
    assert read_frontier(store) == expected_frontier(1, 2)
    remove_item(store, 1)
    assert read_frontier(store) == expected_frontier(2)


def test_rollback_restores_frontier(store: Database) -> None:
    put_item(store, b"a", 1)
    before = read_frontier(store)

    def fail(tx: Transaction) -> None:
        tx.gossip_items.save(ItemKind.HEAD, b"b", make_item_id(2), ME, b"data", 7)
        assert tx.gossip_items.get_frontier() == expected_frontier(1, 2)
        raise RuntimeError("on purpose")

    with pytest.raises(RuntimeError):
        store.write(fail)
    assert read_frontier(store) == before
    put_item(store, b"c", 3)  # Reuses the sequence number of the rolled-back item.
    assert read_frontier(store) == expected_frontier(1, 3)


def _put_all(tx: Transaction, arrivals: list[tuple[int, int]]) -> None:
    for slot, number in arrivals:
        tx.gossip_items.save(ItemKind.STATEMENT, b"slot %d" % slot, make_item_id(number), ME, b"data", 7)


@given(st.lists(st.tuples(st.integers(0, 9), st.integers(0, 40)), max_size=30, unique_by=lambda arrival: arrival[1]))
@HYPOTHESIS_SETTINGS
def test_frontier_is_independent_of_arrival_order(
    tmp_path_factory: pytest.TempPathFactory, arrivals: list[tuple[int, int]]
) -> None:
    final = dict(arrivals)
    frontiers = []
    for order in (list(final.items()), random.Random(1).sample(sorted(final.items()), len(final)), arrivals):
        store = open_database(tmp_path_factory.mktemp("order") / "node.db")
        store.write(_put_all, list(order))
        frontiers.append(read_frontier(store))
        store.close()
    assert set(frontiers) == {expected_frontier(*final.values())}


def test_statements_are_grouped_by_topic(store: Database) -> None:
    put_item(store, b"a", 1, topic=b"poll")
    put_item(store, b"b", 2, topic=b"poll")
    put_item(store, b"c", 3, topic=b"another")
    put_item(store, b"d", 4, ItemKind.HEAD, topic=b"poll")
    assert [item.item_id for item in store.read(lambda tx: tx.gossip_items.list_by_topic(b"poll"))] == [
        make_item_id(1),
        make_item_id(2),
    ]


def _save_evidence(tx: Transaction, pair: tuple[bytes, bytes]) -> None:
    tx.gossip_items.add_evidence(b"slot", pair, 7)


def _count_rejection(tx: Transaction, detail: str) -> None:
    tx.meta.record_rejection("too_large", detail, 5)


def test_evidence_pairs_are_unordered_and_deduplicated(store: Database) -> None:
    for pair in ((b"two", b"one"), (b"one", b"two")):
        store.write(_save_evidence, pair)
    store.write(lambda tx: tx.gossip_items.add_evidence(b"slot", (b"one", b"three"), 7))
    assert sorted(store.read(lambda tx: tx.gossip_items.list_evidence())) == [
        (b"one", b"three"),
        (b"one", b"two"),
    ]


def test_item_and_author_lookup_by_id(store: Database) -> None:
    put_item(store, b"a", 1)
    item = store.read(lambda tx: tx.gossip_items.get_by_id(make_item_id(1)))
    assert item is not None
    assert (item.kind, item.data, item.received_ms) == (ItemKind.STATEMENT, b"data 1", 7)
    assert store.read(lambda tx: tx.gossip_items.get_member_id(make_item_id(1))) == ME
    assert store.read(lambda tx: tx.gossip_items.get_by_id(make_item_id(2))) is None
    assert store.read(lambda tx: tx.gossip_items.get_member_id(make_item_id(2))) is None


# Metadata, counters and peer addresses


def test_rejections_are_counted_with_truncated_detail(store: Database) -> None:
    for detail in ("first", "x" * 400):
        store.write(_count_rejection, detail)
    store.write(lambda tx: tx.meta.record_rejection("future", "", 6))
    assert store.read(lambda tx: tx.meta.get_rejection_counts()) == {"future": 1, "too_large": 2}
    rows = store.read(lambda tx: tx.connection.execute("SELECT last_detail FROM rejections").fetchall())
    assert max(len(row[0]) for row in rows) == 300


def test_meta_values_can_be_set_and_removed(store: Database) -> None:
    store.write(lambda tx: tx.meta.set("name", b"value"))
    store.write(lambda tx: tx.meta.set_int("number", 2**60))
    assert store.read(lambda tx: (tx.meta.get("name"), tx.meta.get_int("number"))) == (b"value", 2**60)
    store.write(lambda tx: tx.meta.set("name", None))
    assert store.read(lambda tx: (tx.meta.get("name"), tx.meta.get_int("nobody"))) == (None, 0)


def test_readding_address_keeps_verified_member(store: Database) -> None:
    def add_addresses(tx: Transaction) -> None:
        tx.peers.add_address("http://a", None, "invitation")
        tx.peers.add_address("http://b", ME, "zeroconf")
        tx.peers.record_handshake("http://a", ME, 50)
        tx.peers.add_address("http://a", None, "handshake")
        tx.peers.add_address("http://a", None, "zeroconf")

    store.write(add_addresses)
    first, second = store.read(lambda tx: tx.peers.list_addresses())
    assert (first.url, first.member_id, first.source, first.last_seen_ms) == ("http://a", ME, "invitation", 50)
    assert (second.url, second.source) == ("http://b", "zeroconf")


def test_cursors_are_stored_per_member_and_cleared_together(store: Database) -> None:
    store.write(lambda tx: tx.peers.set_cursor(ME, b"nonce-1 ", 5))
    store.write(lambda tx: tx.peers.set_cursor(ME, b"nonce-2 ", 3))
    assert store.read(lambda tx: tx.peers.get_cursor(ME)) == (b"nonce-2 ", 3)
    assert store.read(lambda tx: tx.peers.count_items_since_cursor(ME)) == 0
    store.write(lambda tx: tx.gossip_items.save(ItemKind.STATEMENT, b"1", make_item_id(1), ME, b"data", 7))
    store.write(lambda tx: tx.gossip_items.save(ItemKind.STATEMENT, b"2", make_item_id(2), ME, b"data", 7))
    assert store.read(lambda tx: tx.peers.count_items_since_cursor(ME)) == 2
    assert store.read(lambda tx: tx.peers.count_items_since_cursor(bytes(20))) == 0
    store.write(lambda tx: tx.peers.set_cursor(ME, b"nonce-2 ", 4))
    assert store.read(lambda tx: tx.peers.count_items_since_cursor(ME)) == 0
    store.write(lambda tx: tx.peers.clear_cursors())
    assert store.read(lambda tx: tx.peers.get_cursor(ME)) is None
