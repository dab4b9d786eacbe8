"""Causal ordering of room entries: deterministic, and each entry follows its ancestors."""

from __future__ import annotations

import random
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.goal_rooms.causal_order import build_causal_order
from coopnode.protocol.goal_rooms.entry import RoomEntry
from tests.protocol.builders import FAST_SETTINGS, derive_bytes
from tests.protocol.room_harness import BUYER, SELLER, RoomReplica, copy_replica, make_room, sync_replicas


def build_entries(parent_lists: list[list[int]]) -> list[RoomEntry]:
    """Return entries that each depend on the listed earlier entries, or on the first entry."""
    replica = make_room()
    entries = list(replica.entries.values())
    for number, parents in enumerate(parent_lists):
        partial = RoomReplica([(entries[item % len(entries)], None) for item in parents or [0]])
        partial.add_entry(entries[0], None)
        missing = [item for stored in partial.entries.values() for item in stored.parents]
        while missing:
            ancestor = replica.entries[missing.pop()]
            partial.add_entry(ancestor, None)
            missing += ancestor.parents
        entries.append(partial.write_entry(SELLER, {"type": "comment", "text": str(number)}))
        replica.add_entry(entries[-1], None)
    return entries


@FAST_SETTINGS
@given(st.lists(st.lists(st.integers(0, 30), max_size=3), max_size=12), st.integers(0, 1000))
@pytest.mark.batch
def test_order_depends_only_on_the_set_of_entries(parent_lists: list[list[int]], seed: int) -> None:
    entries = build_entries(parent_lists)
    ordering = build_causal_order(entries)
    shuffled = random.Random(seed).sample(entries, len(entries))
    assert build_causal_order([*shuffled, *shuffled[:3]]) == ordering
    positions = {item.entry_id: number for number, item in enumerate(ordering.order)}
    assert all(positions[earlier] < positions[item.entry_id] for item in entries for earlier in item.parents)
    ancestors: dict[bytes, set[bytes]] = {}
    for item in ordering.order:
        ancestors[item.entry_id] = {item.entry_id}.union(*(ancestors[earlier] for earlier in item.parents))
        assert {other.entry_id for other in entries if ordering.has_seen(item.entry_id, other.entry_id)} == ancestors[
            item.entry_id
        ]
        assert ordering.get_causal_past([item.entry_id]) == ancestors[item.entry_id]
    assert ordering.tips == {item for item in positions if all(item not in other.parents for other in entries)}


def test_concurrent_entries_are_ordered_by_id() -> None:
    replica = make_room((SELLER, "seller"))
    remote = copy_replica(replica)
    for item in (replica, remote):
        item.apply_change(BUYER if item is replica else SELLER, "comment", text="Hello")
    sync_replicas(replica, remote)
    last_two = replica.causal_order.order[-2:]
    assert [item.entry_id for item in last_two] == sorted(item.entry_id for item in last_two)
    assert replica.causal_order.tips == {item.entry_id for item in last_two}


def test_entry_with_shorter_history_comes_first_regardless_of_time() -> None:
    replica = make_room((SELLER, "seller"))
    remote = copy_replica(replica)
    for _ in range(3):
        replica.apply_change(BUYER, "comment", text="And then")
    late = remote.write_entry(SELLER, {"type": "comment", "text": "Hello"})
    replica.merge(remote)
    assert late in replica.causal_order.order[2:4]


def test_entry_is_deferred_until_its_parents_arrive() -> None:
    replica = make_room((SELLER, "seller"))
    first, second, third = *replica.entries.values(), replica.write_entry(SELLER, {"type": "comment", "text": "Hello"})
    gap = build_causal_order([third, first])
    assert gap.order == (first,)
    assert gap.missing == {second.entry_id}
    assert gap.tips == {first.entry_id}
    assert first.entry_id in gap
    assert third.entry_id not in gap
    assert gap.get_causal_past([third.entry_id, first.entry_id, derive_bytes("nothing")]) == {first.entry_id}
    assert build_causal_order([third, first, second]).order == (first, second, third)
    assert all(item.entry_id in other.parents for item, other in pairwise((first, second, third)))


def test_nothing_is_ordered_without_the_first_entry() -> None:
    replica = make_room((SELLER, "seller"))
    first, second = replica.entries.values()
    ordering = build_causal_order([second])
    assert not ordering.order
    assert not ordering.tips
    assert ordering.missing == {first.entry_id}
    assert build_causal_order([]).order == ()
