"""Tests for Plumtree broadcast: eager and lazy push, grafts, and tree repair in a simulated network."""

from __future__ import annotations

import random
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from itertools import count

import pytest

from coopnode.protocol.limits import (
    FAST_GRAFT_TIMEOUT_MS,
    FAST_REPAIR_MS,
    GRAFT_RETRY_MS,
    LAZY_PUSH_DELAY_MS,
    MAX_GRAFT_TIMEOUT_MS,
    MAX_GRAFTS,
    MAX_ITEMS,
    MAX_LINK_SCORE,
    MAX_MESSAGE_BYTES,
    MAX_RESPONSE_BYTES,
    MIN_GRAFT_TIMEOUT_MS,
)
from coopnode.protocol.p2p import plumtree, plumtree_link
from coopnode.protocol.p2p.items import GossipItem, ItemKind
from coopnode.protocol.p2p.messages import (
    DeltaPushMessage,
    GraftMessage,
    HaveMessage,
    PruneMessage,
    PushMessage,
    decode_wire_message,
    encode_wire_message,
)
from coopnode.protocol.p2p.plumtree import LinkStats, PlumtreeBroadcast
from coopnode.protocol.p2p.plumtree_link import BroadcastMessage

pytestmark = pytest.mark.quick


AUTHOR = b"author"
GRAFT_TIMEOUT_MS = MIN_GRAFT_TIMEOUT_MS
"""The graft timeout of a node that has not yet measured the tree's latency."""


def make_item_bytes(number: int) -> bytes:
    """Return a zero signature followed by a numbered body."""
    return bytes(64) + b"%06d" % number


def make_item(
    number: int, data: bytes | None = None, kind: ItemKind = ItemKind.HEAD, author: bytes = AUTHOR
) -> GossipItem:
    return GossipItem(kind, b"slot %d" % number, make_item_bytes(number) if data is None else data, author)


def short_id(number: int) -> bytes:
    return make_item(number).item_id[:8]


def make_broadcast(*links: str) -> PlumtreeBroadcast[str]:
    tree: PlumtreeBroadcast[str] = PlumtreeBroadcast()
    for link in links:
        tree.add_connection(link, link.encode(), 0)
    return tree


def make_put(*numbers: int) -> PushMessage:
    return PushMessage([make_item(number).data for number in numbers], [], [])


def drain(tree: PlumtreeBroadcast[str], link: str, now_ms: int = 0) -> list[BroadcastMessage]:
    messages: list[BroadcastMessage] = []
    while (message := tree.pop_message(link, now_ms)) is not None:
        messages.append(message)
    return messages


def make_lazy_broadcast(*links: str) -> PlumtreeBroadcast[str]:
    """Return a broadcast whose links are all lazy."""
    tree = make_broadcast(*links)
    for link in links:
        tree.receive(link, PruneMessage(), 0)
    return tree


# Queues


def test_item_is_pushed_to_all_eager_links_except_source() -> None:
    tree = make_broadcast("a", "b", "c")
    assert tree.broadcast(make_item(1), "b", 0) == ["a", "c"]
    assert [tree.get_queue_length(link) for link in "abc"] == [1, 0, 1]
    assert drain(tree, "b") == []
    assert drain(tree, "a") == drain(tree, "c") == [make_put(1)]


def test_own_item_is_pushed_to_all_links() -> None:
    tree = make_lazy_broadcast("a", "b")
    assert tree.broadcast(make_item(1), None, 0) == ["a", "b"]
    assert drain(tree, "a") == drain(tree, "b") == [make_put(1)]


def test_deltas_go_only_to_peers_that_accept_them_and_overtake_nothing() -> None:
    tree = make_broadcast("new", "old")
    delta = [["stock", b"body"]]
    for number in (1, 2, 3):
        tree.broadcast(replace(make_item(number), delta=None if number == 2 else delta), None, 0)
    assert [tree.pop_message("new", 0, accepts_deltas=True) for _ in range(3)] == [
        DeltaPushMessage([[make_item_bytes(1), delta]]),
        make_put(2, 3),
        None,
    ]
    assert drain(tree, "old") == [make_put(1, 2, 3)]


def test_hash_of_neighbors_ignores_order_and_second_connections() -> None:
    assert plumtree.hash_neighbors([b"c", b"a", b"b", b"a"]).hex().startswith("ba7816bf8f01cfea")  # FIPS 180-2: "abc"


def test_only_links_with_empty_queue_are_woken() -> None:
    tree = make_broadcast("a", "b")
    tree.broadcast(make_item(1), None, 0)
    tree.pop_message("b", 0)
    assert tree.broadcast(make_item(2), None, 0) == ["b"]


def test_newer_item_replaces_older_at_same_queue_position() -> None:
    tree = make_broadcast("a")
    for number in (1, 2, 3):
        tree.broadcast(make_item(number), None, 0)
    newer = make_item_bytes(5099)
    tree.broadcast(make_item(1, newer), None, 0)
    assert tree.get_queue_length("a") == 3
    assert drain(tree, "a") == [PushMessage([newer, make_item(2).data, make_item(3).data], [], [])]


def test_busy_stream_takes_one_queue_position() -> None:
    tree = make_broadcast("slow")
    for number in range(5000):
        tree.broadcast(make_item(7, make_item_bytes(number)), None, 0)
    assert tree.get_queue_length("slow") == 1
    assert drain(tree, "slow") == [PushMessage([make_item_bytes(4999)], [], [])]


def test_item_kinds_are_queued_and_sent_separately() -> None:
    tree = make_broadcast("a")
    data = {kind: kind.value.encode() * 20 for kind in ItemKind}
    for kind in ItemKind:
        tree.broadcast(make_item(1, data[kind], kind), None, 0)
    expected = PushMessage([data[ItemKind.HEAD]], [data[ItemKind.STATEMENT]], [data[ItemKind.IDENTITY]])
    assert drain(tree, "a") == [expected]


def test_full_queue_drops_oldest_item(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(plumtree_link, "MAX_QUEUED_ITEMS", 3)
    tree = make_broadcast("a")
    for number in range(5):
        tree.broadcast(make_item(number), None, 0)
    assert tree.get_queue_length("a") == 3
    assert drain(tree, "a") == [make_put(2, 3, 4)]


def test_full_announcement_queue_drops_oldest_id(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(plumtree_link, "MAX_QUEUED_ITEMS", 3)
    tree = make_lazy_broadcast("a")
    for number in range(5):
        tree.broadcast(make_item(number), "elsewhere", 0)
    assert drain(tree, "a", LAZY_PUSH_DELAY_MS) == [HaveMessage(short_id(2) + short_id(3) + short_id(4))]


@pytest.mark.parametrize("size", [65, 500, 16_000])
def test_long_queue_is_split_into_valid_messages(size: int) -> None:
    tree = make_broadcast("a")
    for number in range(2500):
        tree.broadcast(make_item(number, b"%0*d" % (size, number), ItemKind.STATEMENT), None, 0)
    received: list[bytes] = []
    for message in drain(tree, "a"):
        assert isinstance(message, PushMessage)
        assert len(message.statements) <= MAX_ITEMS
        assert sum(map(len, message.statements)) < MAX_RESPONSE_BYTES + size
        assert len(encode_wire_message(message)) <= MAX_MESSAGE_BYTES
        assert decode_wire_message(encode_wire_message(message)) == message
        received.extend(message.statements)
    assert received == [b"%0*d" % (size, number) for number in range(2500)]


def test_long_announcement_queue_is_split_into_valid_messages() -> None:
    tree = make_lazy_broadcast("a")
    for number in range(2500):
        tree.broadcast(make_item(number), "elsewhere", 0)
    tree.tick(LAZY_PUSH_DELAY_MS)
    messages = drain(tree, "a", LAZY_PUSH_DELAY_MS)
    assert [len(message.ids) // 8 for message in messages if isinstance(message, HaveMessage)] == [1000, 1000, 500]
    assert all(decode_wire_message(encode_wire_message(message)) == message for message in messages)


def test_dropped_link_has_no_queue() -> None:
    tree = make_broadcast("a", "b")
    tree.broadcast(make_item(1), None, 0)
    tree.remove_connection("a", 0)
    tree.remove_connection("a", 0)
    assert tree.get_queue_length("a") == 0
    assert tree.pop_message("a", 0) is None
    assert tree.get_stats("a") is None
    assert tree.broadcast(make_item(2), None, 0) == []
    assert tree.receive("a", PruneMessage(), 0) == tree.on_duplicate(make_item(2).item_id, "a", 0) == []
    tree.mark_suspect("a", 0)
    tree.add_connection("a", b"a", 0)
    assert tree.pop_message("a", 0) is None


def test_contains_reports_current_links() -> None:
    tree = make_broadcast("a")
    assert "a" in tree
    assert "b" not in tree
    tree.remove_connection("a", 0)
    assert "a" not in tree


def test_adding_a_link_again_keeps_its_queue() -> None:
    tree = make_broadcast("a")
    tree.broadcast(make_item(1), None, 0)
    tree.add_connection("a", b"a", 0)
    assert tree.get_queue_length("a") == 1


# Eager and lazy links


def test_lazy_links_get_announcements_after_delay() -> None:
    tree = make_lazy_broadcast("a", "b")
    assert tree.broadcast(make_item(1), "b", 5) == []
    assert tree.next_deadline() == 5 + LAZY_PUSH_DELAY_MS
    assert tree.pop_message("a", 4 + LAZY_PUSH_DELAY_MS) is None
    tree.broadcast(make_item(2), "b", 100)
    assert tree.tick(4 + LAZY_PUSH_DELAY_MS) == []
    assert tree.tick(5 + LAZY_PUSH_DELAY_MS) == ["a"]
    assert drain(tree, "a", 5 + LAZY_PUSH_DELAY_MS) == [HaveMessage(short_id(1) + short_id(2))]
    assert tree.next_deadline() is None
    assert drain(tree, "b", 5 + LAZY_PUSH_DELAY_MS) == []  # This link pushed the item, so it is eager again.
    assert tree.broadcast(make_item(3), "a", 300) == ["b"]


def test_item_is_not_announced_to_peers_that_announced_it() -> None:
    tree = make_lazy_broadcast("a", "b", "c")
    tree.receive("a", HaveMessage(short_id(1)), 0)
    tree.broadcast(make_item(1), "c", 0)
    assert tree.receive("b", HaveMessage(short_id(1)), 1) == []
    assert tree.tick(LAZY_PUSH_DELAY_MS) == []
    assert [tree.pop_message(link, LAZY_PUSH_DELAY_MS) for link in "abc"] == [None, None, None]


def test_replaced_item_is_not_announced() -> None:
    tree = make_lazy_broadcast("a")
    tree.broadcast(make_item(1), "elsewhere", 0)
    newer = make_item(1, make_item_bytes(5099))
    tree.broadcast(newer, "elsewhere", 0)
    assert drain(tree, "a", LAZY_PUSH_DELAY_MS) == [HaveMessage(newer.item_id[:8])]


def test_duplicate_push_triggers_prune() -> None:
    tree = make_broadcast("a", "b", "c")
    tree.broadcast(make_item(1), "a", 0)
    drain(tree, "b")
    assert tree.on_duplicate(make_item(1).item_id, "b", 0) == ["b"]
    assert drain(tree, "b") == [PruneMessage()]
    drain(tree, "c")
    assert tree.broadcast(make_item(2), "a", 0) == ["c"]
    assert drain(tree, "b", LAZY_PUSH_DELAY_MS) == [HaveMessage(short_id(2))]


def test_prune_turns_queued_items_into_announcements_except_own() -> None:
    tree = make_broadcast("a", "b")
    tree.broadcast(make_item(1), "b", 0)
    tree.broadcast(make_item(2), None, 0)
    assert tree.on_duplicate(make_item(1).item_id, "a", 0) == []  # The link is already awake.
    assert drain(tree, "a") == [PruneMessage(), make_put(2)]
    assert drain(tree, "a", LAZY_PUSH_DELAY_MS) == []  # The peer already has the item it sent.
    tree.broadcast(make_item(3), "b", 0)
    tree.receive("a", GraftMessage(b""), 0)
    tree.broadcast(make_item(4), "b", 0)
    tree.receive("a", PruneMessage(), 0)
    assert drain(tree, "a", LAZY_PUSH_DELAY_MS) == [HaveMessage(short_id(3) + short_id(4))]


def test_lazy_link_delivering_new_item_becomes_eager() -> None:
    tree = make_broadcast("a", "b")
    tree.broadcast(make_item(1), "b", 0)
    tree.on_duplicate(make_item(1).item_id, "a", 0)
    tree.broadcast(make_item(2), "a", 0)  # Before the prune was sent.
    assert drain(tree, "a") == []
    assert tree.broadcast(make_item(3), "b", 0) == ["a"]


def test_peer_that_keeps_sending_duplicates_is_pruned_again() -> None:
    tree = make_lazy_broadcast("a", "b")
    tree.broadcast(make_item(1), "b", 0)
    assert tree.on_duplicate(make_item(1).item_id, "a", 0) == ["a"]
    assert tree.on_duplicate(make_item(1).item_id, "a", 0) == []
    assert drain(tree, "a") == [PruneMessage()]


def test_direct_push_from_author_does_not_change_tree() -> None:
    tree = make_lazy_broadcast("author", "b")
    tree.broadcast(make_item(1), "b", 0)
    assert tree.on_duplicate(make_item(1).item_id, "author", 0) == []
    assert drain(tree, "author") == []
    tree.broadcast(make_item(2), "author", 0)
    tree.broadcast(make_item(3, author=b"other"), "b", 0)
    assert drain(tree, "author", LAZY_PUSH_DELAY_MS) == [HaveMessage(make_item(3).item_id[:8])]  # Still lazy.


def test_item_from_author_is_forwarded_when_tree_delivers_it() -> None:
    tree = make_lazy_broadcast("author", "lazy")
    for link in ("parent", "child"):
        tree.add_connection(link, link.encode(), 0)
    assert tree.broadcast(make_item(1), "author", 0) == []
    assert [drain(tree, link, LAZY_PUSH_DELAY_MS) for link in ("parent", "child", "lazy")] == [[], [], []]
    assert tree.on_duplicate(make_item(1).item_id, "parent", 290) == ["child"]
    assert drain(tree, "child", 290) == [make_put(1)]
    tree.tick(290 + LAZY_PUSH_DELAY_MS)
    assert drain(tree, "lazy", 290 + LAZY_PUSH_DELAY_MS) == [HaveMessage(short_id(1))]
    assert drain(tree, "parent", 290 + LAZY_PUSH_DELAY_MS) == []
    assert tree.on_duplicate(make_item(1).item_id, "child", 600) == [
        "child"
    ]  # A second copy along the tree means there is a cycle.
    assert drain(tree, "child", 600) == [PruneMessage()]


def test_awake_link_is_not_woken_by_deferred_forwarding() -> None:
    tree = make_lazy_broadcast("author")
    for link in ("parent", "child"):
        tree.add_connection(link, link.encode(), 0)
    tree.broadcast(make_item(1), "author", 0)
    tree.broadcast(make_item(2), "parent", 100)
    assert tree.on_duplicate(make_item(1).item_id, "parent", 200) == []
    assert drain(tree, "child", 200) == [make_put(2, 1)]


def test_item_from_author_is_announced_if_tree_does_not_deliver_it() -> None:
    tree = make_lazy_broadcast("author")
    for link in ("parent", "child"):
        tree.add_connection(link, link.encode(), 0)
    tree.broadcast(make_item(1), "author", 0)
    tree.receive("child", HaveMessage(short_id(1)), 10)
    assert tree.next_deadline() == GRAFT_TIMEOUT_MS
    assert tree.tick(GRAFT_TIMEOUT_MS) == []
    assert tree.tick(GRAFT_TIMEOUT_MS + LAZY_PUSH_DELAY_MS) == ["parent"]
    assert drain(tree, "parent", GRAFT_TIMEOUT_MS + LAZY_PUSH_DELAY_MS) == [HaveMessage(short_id(1))]
    assert drain(tree, "child", GRAFT_TIMEOUT_MS + LAZY_PUSH_DELAY_MS) == []
    assert tree.on_duplicate(make_item(1).item_id, "parent", 600) == [
        "parent"
    ]  # Too late, so it is an ordinary duplicate.


def test_number_of_early_items_is_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(plumtree, "MAX_MISSING_ITEMS", 1)
    tree = make_lazy_broadcast("author")
    for link in ("parent", "child"):
        tree.add_connection(link, link.encode(), 0)
    tree.broadcast(make_item(1), "author", 0)
    tree.broadcast(make_item(2), "author", 0)
    assert tree.on_duplicate(make_item(2).item_id, "parent", 0) == ["child"]
    tree.on_duplicate(make_item(1).item_id, "parent", 0)
    assert drain(tree, "child") == [make_put(2)]


def test_item_from_author_over_eager_link_is_forwarded_at_once() -> None:
    tree = make_broadcast("author", "b")
    assert tree.broadcast(make_item(1), "author", 0) == ["b"]


def test_duplicate_of_evicted_item_triggers_no_prune(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(plumtree, "MAX_SEEN_ITEMS", 2)
    tree = make_broadcast("a", "b")
    for number in range(3):
        tree.broadcast(make_item(number), "b", 0)
    drain(tree, "a")
    assert tree.on_duplicate(make_item(0).item_id, "a", 0) == []
    assert tree.on_duplicate(make_item(1).item_id, "a", 0) == ["a"]


# Grafts


def test_missing_item_is_grafted_from_each_announcer_in_turn() -> None:
    tree = make_lazy_broadcast("a", "b")
    tree.receive("a", HaveMessage(short_id(1)), 0)
    tree.receive("b", HaveMessage(short_id(1)), 10)
    tree.receive("b", HaveMessage(short_id(1)), 11)
    assert tree.tick(GRAFT_TIMEOUT_MS - 1) == []
    assert tree.next_deadline() == GRAFT_TIMEOUT_MS
    assert tree.tick(GRAFT_TIMEOUT_MS) == ["a"]
    assert drain(tree, "a") == [GraftMessage(short_id(1))]
    assert tree.tick(GRAFT_TIMEOUT_MS + GRAFT_RETRY_MS) == ["b"]
    assert drain(tree, "b") == [GraftMessage(short_id(1))]
    assert tree.broadcast(make_item(1), "b", 2000) == []  # Every other link has announced it.
    assert tree.next_deadline() is None
    assert tree.broadcast(make_item(2), None, 2000) == ["a", "b"]


def test_skipped_item_is_not_requested_and_can_be_offered_later() -> None:
    """The item exceeded its author's quota and is deferred elsewhere."""
    tree = make_broadcast("a", "b")
    tree.receive("a", HaveMessage(short_id(1)), 0)
    tree.mark_seen(make_item(1).item_id)
    tree.receive("b", HaveMessage(short_id(1)), 0)
    assert tree.next_deadline() is None
    assert tree.tick(GRAFT_TIMEOUT_MS) == []
    assert tree.broadcast(make_item(1), "a", GRAFT_TIMEOUT_MS) == ["b"]
    assert drain(tree, "b", GRAFT_TIMEOUT_MS) == [make_put(1)]


def test_link_that_answers_graft_stays_eager() -> None:
    tree = make_lazy_broadcast("a", "b")
    tree.receive("a", HaveMessage(short_id(1)), 0)
    tree.tick(GRAFT_TIMEOUT_MS)
    drain(tree, "a")
    tree.broadcast(make_item(1), "a", GRAFT_TIMEOUT_MS)
    assert tree.broadcast(make_item(2), "b", GRAFT_TIMEOUT_MS) == ["a"]


def test_announcer_that_did_not_deliver_is_asked_last() -> None:
    tree = make_lazy_broadcast("liar", "b")
    grafted = []
    for number in (1, 2):
        tree.receive("liar", HaveMessage(short_id(number)), 0)
        tree.receive("b", HaveMessage(short_id(number)), 0)
        grafted += tree.tick(tree.next_deadline() or 0)
        drain(tree, "liar")
        drain(tree, "b")
        if number == 1:
            grafted += tree.tick(GRAFT_TIMEOUT_MS + GRAFT_RETRY_MS)
        tree.broadcast(make_item(number), "b", GRAFT_TIMEOUT_MS + GRAFT_RETRY_MS)
    assert grafted == ["liar", "b", "b"]


def test_suspect_link_is_asked_last() -> None:
    tree = make_lazy_broadcast("a", "b")
    tree.receive("a", HaveMessage(short_id(1)), 0)
    tree.receive("b", HaveMessage(short_id(1)), 0)
    tree.mark_suspect("a", 0)
    assert tree.tick(GRAFT_TIMEOUT_MS) == ["b"]


def test_graft_retries_are_limited() -> None:
    tree = make_lazy_broadcast("liar")
    tree.receive("liar", HaveMessage(short_id(1)), 0)
    graft_count = 0
    while (deadline_ms := tree.next_deadline()) is not None:
        tree.tick(deadline_ms)
        graft_count += drain(tree, "liar") == [GraftMessage(short_id(1))]
    assert graft_count == MAX_GRAFTS


def test_graft_is_abandoned_when_no_announcer_remains() -> None:
    tree = make_lazy_broadcast("a")
    tree.receive("a", HaveMessage(short_id(1)), 0)
    tree.remove_connection("a", 0)
    assert tree.tick(GRAFT_TIMEOUT_MS) == []
    assert tree.next_deadline() is None


def test_number_of_missing_items_is_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(plumtree, "MAX_MISSING_ITEMS", 2)
    tree = make_lazy_broadcast("a")
    tree.receive("a", HaveMessage(b"".join(map(short_id, range(4)))), 0)
    assert tree.tick(GRAFT_TIMEOUT_MS) == ["a"]
    assert drain(tree, "a") in ([GraftMessage(short_id(2) + short_id(3))], [GraftMessage(short_id(3) + short_id(2))])


def test_many_missing_items_are_grafted_in_several_messages() -> None:
    tree = make_lazy_broadcast("a")
    ids = list(map(short_id, range(1500)))
    tree.receive("a", HaveMessage(b"".join(ids[:1000])), 0)
    tree.receive("a", HaveMessage(b"".join(ids[1000:])), 0)
    tree.tick(GRAFT_TIMEOUT_MS)
    messages = drain(tree, "a")
    assert sorted(b"".join(message.ids for message in messages if isinstance(message, GraftMessage))) == sorted(
        b"".join(ids)
    )
    assert [len(message.ids) // 8 for message in messages if isinstance(message, GraftMessage)] == [1000, 500]


def test_graft_returns_cached_items_and_makes_link_eager() -> None:
    tree = make_lazy_broadcast("a")
    tree.broadcast(make_item(1), "elsewhere", 0)
    tree.broadcast(make_item(2), "elsewhere", 0)
    assert tree.receive("a", GraftMessage(short_id(1) + short_id(77)), 0) == ["a"]
    assert drain(tree, "a", 0) == [make_put(1)]
    assert tree.broadcast(make_item(3), "elsewhere", 0) == ["a"]


def test_graft_for_replaced_item_returns_newer_one() -> None:
    tree = make_lazy_broadcast("a")
    newer = make_item(1, make_item_bytes(5099))
    tree.broadcast(make_item(1), "elsewhere", 0)
    tree.broadcast(newer, "elsewhere", 0)
    tree.receive("a", GraftMessage(short_id(1)), 0)
    assert drain(tree, "a")[0] == PushMessage([newer.data], [], [])


def test_grafted_item_is_sent_despite_later_prune() -> None:
    tree = make_lazy_broadcast("a")
    tree.broadcast(make_item(1), "elsewhere", 0)
    tree.receive("a", GraftMessage(short_id(1)), 0)
    tree.receive("a", PruneMessage(), 0)
    assert drain(tree, "a") == [make_put(1)]


def test_recent_item_cache_is_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(plumtree, "MAX_RECENT_BYTES", 3 * 70)
    tree = make_lazy_broadcast("a")
    newer = make_item(0, make_item_bytes(5051))
    tree.broadcast(make_item(0), "elsewhere", 0)
    tree.broadcast(make_item(0, make_item_bytes(5050)), "elsewhere", 0)
    for number in range(1, 5):
        tree.broadcast(make_item(number), "elsewhere", 0)
    tree.broadcast(newer, "elsewhere", 0)
    tree.receive("a", GraftMessage(b"".join(map(short_id, range(5))) + newer.item_id[:8]), 0)
    assert drain(tree, "a")[0] == PushMessage([make_item(3).data, make_item(4).data, newer.data], [], [])


def test_reoffered_item_is_cached_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """An item invalidated by a key change can become valid again; its cache space must not be counted twice."""
    monkeypatch.setattr(plumtree, "MAX_RECENT_BYTES", 3 * 70)
    tree = make_lazy_broadcast("a")
    older = make_item(0)
    newer = make_item(0, make_item_bytes(5050))
    for version in (older, newer, older, older, newer, older):
        tree.broadcast(version, "elsewhere", 0)
    for number in range(1, 4):
        tree.broadcast(make_item(number), "elsewhere", 0)
    tree.receive("a", GraftMessage(b"".join(map(short_id, range(4)))), 0)
    assert drain(tree, "a")[0] == make_put(1, 2, 3)


def test_item_cached_as_evidence_and_as_current_is_evicted_from_both(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(plumtree, "MAX_RECENT_BYTES", 3 * 70)
    tree = make_lazy_broadcast("a")
    tree.broadcast(GossipItem(ItemKind.HEAD, b"evidence", make_item(0).data, AUTHOR), "elsewhere", 0)
    for number in range(4):
        tree.broadcast(make_item(number), "elsewhere", 0)
    tree.broadcast(GossipItem(ItemKind.HEAD, b"evidence", make_item(4).data, AUTHOR), "elsewhere", 0)
    tree.receive("a", GraftMessage(b"".join(map(short_id, range(5)))), 0)
    assert drain(tree, "a")[0] == make_put(2, 3, 4)


# Anti-entropy and the tree


def test_anti_entropy_item_is_announced_after_graft_timeout() -> None:
    tree = make_broadcast("a", "b")
    tree.receive("a", PruneMessage(), 0)
    tree.add_connection("eager", b"eager", 0)
    assert tree.broadcast(make_item(1), "b", 0, pushed=False) == []
    assert tree.tick(GRAFT_TIMEOUT_MS) == []
    assert tree.tick(GRAFT_TIMEOUT_MS + LAZY_PUSH_DELAY_MS) == ["a", "eager"]
    for link, messages in (("a", [HaveMessage(short_id(1))]), ("eager", [HaveMessage(short_id(1))]), ("b", [])):
        assert drain(tree, link, GRAFT_TIMEOUT_MS + LAZY_PUSH_DELAY_MS) == messages


def test_link_is_grafted_if_tree_misses_anti_entropy_item() -> None:
    tree = make_lazy_broadcast("a", "b")
    tree.broadcast(make_item(1), "a", 0, pushed=False)
    assert tree.tick(GRAFT_TIMEOUT_MS) == ["a"]
    assert drain(tree, "a", GRAFT_TIMEOUT_MS) == [GraftMessage(b"")]
    assert tree.broadcast(make_item(2), "b", GRAFT_TIMEOUT_MS) == ["a"]


def test_tree_slower_than_anti_entropy_is_left_unchanged() -> None:
    tree = make_lazy_broadcast("a")
    tree.add_connection("parent", b"parent", 0)
    tree.broadcast(make_item(0), "parent", 0)
    tree.broadcast(make_item(1), "a", 0, pushed=False)
    assert tree.on_duplicate(make_item(1).item_id, "parent", 100) == []
    drain(tree, "a", LAZY_PUSH_DELAY_MS)
    assert tree.tick(GRAFT_TIMEOUT_MS) == []
    assert drain(tree, "parent", GRAFT_TIMEOUT_MS) == drain(tree, "a", GRAFT_TIMEOUT_MS) == []
    assert tree.broadcast(make_item(2), "a", GRAFT_TIMEOUT_MS) == ["parent"]


def test_item_from_peer_outside_tree_triggers_no_graft() -> None:
    tree = make_broadcast("a")
    assert tree.broadcast(make_item(1), "not in the tree", 0, pushed=False) == []
    assert tree.tick(GRAFT_TIMEOUT_MS) == []
    assert tree.tick(GRAFT_TIMEOUT_MS + LAZY_PUSH_DELAY_MS) == ["a"]
    assert drain(tree, "a", GRAFT_TIMEOUT_MS + LAZY_PUSH_DELAY_MS) == [HaveMessage(short_id(1))]
    isolated = make_lazy_broadcast("a")
    isolated.broadcast(make_item(1), "a", 0, pushed=False)
    isolated.remove_connection("a", 0)
    assert isolated.tick(GRAFT_TIMEOUT_MS) == []


# Graft timeout and trust


def test_graft_timeout_adapts_to_tree_latency() -> None:
    tree = make_lazy_broadcast("a")
    tree.add_connection("parent", b"parent", 0)
    tree.receive("a", HaveMessage(short_id(1)), 0)
    tree.broadcast(make_item(1), "parent", 250)
    tree.receive("a", HaveMessage(short_id(2)), 1000)
    assert tree.next_deadline() == 1000 + MIN_GRAFT_TIMEOUT_MS + 2 * 250
    tree.broadcast(make_item(2), "parent", 1000)
    tree.receive("a", HaveMessage(short_id(3)), 2000)
    assert tree.next_deadline() == 2000 + MIN_GRAFT_TIMEOUT_MS + 2 * (250 - 250 // 16)
    tree.broadcast(make_item(3), "parent", 9000)
    tree.receive("a", HaveMessage(short_id(4)), 9000)
    assert tree.next_deadline() == 9000 + MAX_GRAFT_TIMEOUT_MS, "the timeout is capped"


def test_graft_timeout_also_adapts_to_direct_pushes_from_authors() -> None:
    tree = make_lazy_broadcast("author", "a")
    tree.add_connection("parent", b"parent", 0)
    tree.broadcast(make_item(1), "author", 0)
    tree.on_duplicate(make_item(1).item_id, "parent", 200)
    tree.tick(1000)
    tree.receive("a", HaveMessage(short_id(2)), 1000)
    assert tree.next_deadline() == 1000 + MIN_GRAFT_TIMEOUT_MS + 2 * 200


def test_productive_link_may_send_some_duplicates() -> None:
    tree = make_broadcast("a", "b")
    for number in range(10):
        tree.broadcast(make_item(number), "b", 0)
    for number in range(MAX_LINK_SCORE):
        tree.broadcast(make_item(100 + number), "a", 0)
        assert tree.on_duplicate(make_item(100 + number).item_id, "b", 0) == []
    drain(tree, "b")
    tree.broadcast(make_item(200), "a", 0)
    drain(tree, "b")
    assert tree.on_duplicate(make_item(200).item_id, "b", 0) == ["b"]
    assert drain(tree, "b") == [PruneMessage()]


# Losing a tree link


@pytest.mark.parametrize("lost", ["dropped", "suspect"])
def test_losing_eager_link_shortens_graft_timeout(lost: str) -> None:
    tree = make_broadcast("parent")
    tree.add_connection("a", b"a", 0)
    tree.receive("a", PruneMessage(), 0)
    tree.broadcast(make_item(50), "parent", 0)
    tree.receive("a", HaveMessage(short_id(1)), 0)
    assert tree.next_deadline() == LAZY_PUSH_DELAY_MS
    if lost == "dropped":
        tree.remove_connection("parent", 10)
    else:
        tree.mark_suspect("parent", 10)
        tree.mark_suspect("parent", 20)  # Suspecting it again has no effect.
    assert tree.next_deadline() == 10 + FAST_GRAFT_TIMEOUT_MS
    assert tree.tick(10 + FAST_GRAFT_TIMEOUT_MS) == ["a"]
    assert GraftMessage(short_id(1)) in drain(tree, "a", 200)
    tree.receive("a", HaveMessage(short_id(2)), 500)
    assert tree.next_deadline() == 500 + FAST_GRAFT_TIMEOUT_MS
    tree.broadcast(make_item(1), "elsewhere", 550)
    tree.broadcast(make_item(2), "elsewhere", 550)
    tree.receive("a", PruneMessage(), 550)
    tree.broadcast(make_item(3), "elsewhere", 560)
    assert tree.next_deadline() == 560 + FAST_GRAFT_TIMEOUT_MS
    tree.tick(1000)
    drain(tree, "a", 1000)
    tree.receive("a", HaveMessage(short_id(4)), 10 + FAST_REPAIR_MS)
    assert tree.next_deadline() == 10 + FAST_REPAIR_MS + GRAFT_TIMEOUT_MS


def test_losing_eager_link_does_not_speed_up_sent_grafts() -> None:
    tree = make_lazy_broadcast("a")
    tree.add_connection("parent", b"parent", 0)
    tree.receive("a", HaveMessage(short_id(1)), 0)
    tree.tick(GRAFT_TIMEOUT_MS)
    tree.remove_connection("parent", GRAFT_TIMEOUT_MS)
    assert tree.next_deadline() == GRAFT_TIMEOUT_MS + GRAFT_RETRY_MS


def test_losing_lazy_link_keeps_graft_timeout() -> None:
    tree = make_lazy_broadcast("a", "b", "c")
    tree.receive("a", HaveMessage(short_id(1)), 0)
    tree.remove_connection("b", 0)
    tree.mark_suspect("c", 0)
    assert tree.next_deadline() == GRAFT_TIMEOUT_MS


# Link statistics


def test_link_stats_count_new_and_reported_items() -> None:
    tree = make_broadcast("author", "first", "second", "namer", "mute")
    tree.add_connection("late", b"late", 7)
    tree.receive("namer", HaveMessage(short_id(1)), 0)
    tree.broadcast(make_item(1), "first", 0)
    tree.on_duplicate(make_item(1).item_id, "second", 0)
    assert tree.get_stats("first") == LinkStats(0, eager=True, items_seen=1, items_relayed=1)
    assert tree.get_stats("second") == LinkStats(0, eager=False, items_seen=1, items_relayed=1)
    assert tree.get_stats("namer") == LinkStats(0, eager=True, items_seen=1, items_relayed=1)
    assert tree.get_stats("mute") == LinkStats(0, eager=True, items_seen=1, items_relayed=0)
    assert tree.get_stats("author") == LinkStats(0, eager=True, items_seen=0, items_relayed=0)
    assert tree.get_stats("late") == LinkStats(7, eager=True, items_seen=1, items_relayed=0)
    tree.broadcast(make_item(2), "first", 0)
    tree.receive("second", HaveMessage(short_id(2)), 0)  # We were about to announce this item to that peer.
    assert tree.get_stats("second") == LinkStats(0, eager=False, items_seen=2, items_relayed=2)
    tree.receive("second", HaveMessage(short_id(2)), 0)
    assert tree.get_stats("second") == LinkStats(0, eager=False, items_seen=2, items_relayed=2)


def test_link_stats_can_be_reset() -> None:
    tree = make_broadcast("a", "b")
    tree.broadcast(make_item(1), "a", 0)
    tree.reset_stats("a", 50)
    tree.reset_stats("nobody", 50)
    assert tree.get_stats("a") == LinkStats(50, eager=True, items_seen=0, items_relayed=0)


# Simulated network


@dataclass
class SimulatedGossipNetwork:
    """Broadcast nodes joined by links with latency. Delivery of every item is tracked at every node."""

    rng: random.Random
    nodes: dict[int, PlumtreeBroadcast[int]] = field(default_factory=dict)
    stored_ids: dict[int, set[bytes]] = field(default_factory=dict)
    items: dict[bytes, GossipItem] = field(default_factory=dict)
    delays_ms: dict[tuple[int, int], int] = field(default_factory=dict)
    in_flight: list[tuple[int, int, int, int, BroadcastMessage]] = field(default_factory=list)
    now_ms: int = 0
    payloads: int = 0
    announces: bool = True
    numbers: Iterable[int] = field(default_factory=count)

    def connect(self, first: int, second: int) -> None:
        for node in (first, second):
            if node not in self.nodes:
                self.nodes[node] = PlumtreeBroadcast()
                self.stored_ids[node] = set()
        self.delays_ms[first, second] = self.delays_ms[second, first] = self.rng.randrange(20, 90)
        self.nodes[first].add_connection(second, b"%d" % second, self.now_ms)
        self.nodes[second].add_connection(first, b"%d" % first, self.now_ms)

    def disconnect(self, first: int, second: int) -> None:
        for node, peer in ((first, second), (second, first)):
            del self.delays_ms[node, peer]
            self.nodes[node].remove_connection(peer, self.now_ms)

    def publish(self, node: int) -> bytes:
        number = next(iter(self.numbers))
        new_item = GossipItem(ItemKind.STATEMENT, b"%d" % number, b"%070d" % number, b"%d" % node)
        self.items[new_item.data] = new_item
        self.stored_ids[node].add(new_item.item_id)
        self.nodes[node].broadcast(new_item, None, self.now_ms)
        self.flush()
        return new_item.item_id

    def flush(self) -> None:
        for (node, peer), delay_ms in self.delays_ms.items():
            while (message := self.nodes[node].pop_message(peer, self.now_ms)) is not None:
                if self.announces or not isinstance(message, HaveMessage):
                    self.in_flight.append((self.now_ms + delay_ms, len(self.in_flight), node, peer, message))

    def deliver(self, source: int, node: int, message: BroadcastMessage) -> None:
        tree = self.nodes[node]
        assert not isinstance(message, DeltaPushMessage), "nobody has asked for these"
        if not isinstance(message, PushMessage):
            tree.receive(source, message, self.now_ms)
            return
        for data in message.statements:
            self.payloads += 1
            received = self.items[data]
            if received.item_id in self.stored_ids[node]:
                tree.on_duplicate(received.item_id, source, self.now_ms)
            else:
                self.stored_ids[node].add(received.item_id)
                tree.broadcast(received, source, self.now_ms)

    def run(self, for_ms: int) -> None:
        until_ms = self.now_ms + for_ms
        while True:
            deadlines = [deadline for tree in self.nodes.values() if (deadline := tree.next_deadline()) is not None]
            at_ms = min([*deadlines, *(flight[0] for flight in self.in_flight)], default=until_ms + 1)
            if at_ms > until_ms:
                break
            self.now_ms = max(self.now_ms, at_ms)
            arrived = sorted(flight for flight in self.in_flight if flight[0] <= self.now_ms)
            self.in_flight = [flight for flight in self.in_flight if flight[0] > self.now_ms]
            for _, _, source, node, message in arrived:
                if (source, node) in self.delays_ms:
                    self.deliver(source, node, message)
            for tree in self.nodes.values():
                tree.tick(self.now_ms)
            self.flush()
        self.now_ms = until_ms

    @property
    def missing_count(self) -> int:
        return sum(len(self.items) - len(ids) for ids in self.stored_ids.values())

    def compute_redundancy(self, item_count: int) -> float:
        return self.payloads / (item_count * (len(self.nodes) - 1)) - 1


def make_network(size: int, seed: int, *, announces: bool = True) -> SimulatedGossipNetwork:
    net = SimulatedGossipNetwork(random.Random(seed), announces=announces)
    for node in range(1, size):
        net.connect(node, net.rng.randrange(node))
    for node in range(size):
        for peer in net.rng.sample(range(size), 2):
            if peer != node and (node, peer) not in net.delays_ms:
                net.connect(node, peer)
    return net


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.batch
def test_network_converges_to_spanning_tree(seed: int) -> None:
    net = make_network(40, seed)
    for _ in range(15):
        net.publish(net.rng.randrange(40))
        net.run(3000)
    assert net.missing_count == 0
    net.payloads = 0
    for _ in range(10):
        net.publish(net.rng.randrange(40))
        net.run(3000)
    assert net.missing_count == 0
    # Authors push to all of their five or so links, two of which are in the tree. Nothing else is duplicated.
    assert net.compute_redundancy(10) < 0.15


def break_tree(net: SimulatedGossipNetwork) -> None:
    """Let a tree form, then cut a quarter of its eager links while keeping the network connected."""
    for _ in range(10):
        net.publish(net.rng.randrange(len(net.nodes)))
        net.run(3000)
    eager = [
        (node, peer)
        for node, peer in net.delays_ms
        if node < peer and (stats := net.nodes[node].get_stats(peer)) is not None and stats.eager
    ]
    for node, peer in net.rng.sample(eager, len(eager) // 4):
        net.disconnect(node, peer)
        if not is_connected(net):
            net.connect(node, peer)
    for _ in range(6):
        net.publish(net.rng.randrange(len(net.nodes)))
        net.run(200)
    net.run(10_000)


def is_connected(net: SimulatedGossipNetwork) -> bool:
    reached = {0}
    frontier = [0]
    while frontier:
        node = frontier.pop()
        neighbors = {peer for source, peer in net.delays_ms if source == node} - reached
        reached |= neighbors
        frontier.extend(neighbors)
    return len(reached) == len(net.nodes)


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.batch
def test_broken_tree_is_repaired(seed: int) -> None:
    net = make_network(40, seed)
    break_tree(net)
    assert net.missing_count == 0


@pytest.mark.batch
def test_broken_tree_is_not_repaired_without_announcements() -> None:
    nets = [make_network(40, seed, announces=False) for seed in range(4)]
    for net in nets:
        break_tree(net)
    assert sum(net.missing_count for net in nets) > 0
