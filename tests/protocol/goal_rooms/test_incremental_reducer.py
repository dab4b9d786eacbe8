"""Tests that incrementally updating a room matches a full reduce and does not mutate the previous state."""

from __future__ import annotations

from typing import Any

from hypothesis import given

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.goal_rooms import causal_order
from coopnode.protocol.limits import EPOCHS_PER_KEY
from tests.protocol.builders import FAST_SETTINGS
from tests.protocol.goal_rooms.histories import (
    CHANGE_FACTORIES,
    HALF_TERMS,
    PARTICIPANTS,
    STEPS,
    THIRD_TERMS,
    make_full_room,
    reduce_incrementally,
)
from tests.protocol.room_harness import BUYER, EXPERT, SELLER, copy_replica, make_room


@FAST_SETTINGS
@given(STEPS)
def test_incremental_reduce_matches_full_reduce(steps: list[Any]) -> None:
    nodes = [copy_replica(make_full_room()) for _ in PARTICIPANTS]
    for node_index, change_index, a, b, is_delivered in steps:
        before = copy_replica(nodes[node_index])
        entry = nodes[node_index].write_entry(
            PARTICIPANTS[node_index], CHANGE_FACTORIES[change_index](nodes[node_index], a, b)
        )
        result = reduce_incrementally(before, nodes[node_index])
        assert result is not None, "an author who has seen everything writes the last entry"
        assert result[0].has_seen_all(entry.entry_id)
        if is_delivered:
            before = copy_replica(nodes[a])
            nodes[a].merge(nodes[node_index])
            reduce_incrementally(before, nodes[a])


def test_entry_not_ordered_last_requires_full_reduce() -> None:
    replica = make_full_room()
    offline = copy_replica(replica)
    replica.apply_change(BUYER, "comment", text="One")
    replica.apply_change(BUYER, "comment", text="Two")
    offline.apply_change(SELLER, "comment", text="Meanwhile")
    merged = copy_replica(replica)
    merged.merge(offline)
    assert reduce_incrementally(replica, merged) is None


def test_missing_parent_requires_full_reduce() -> None:
    replica = make_full_room()
    before = copy_replica(replica)
    first = replica.write_entry(BUYER, {"type": "comment", "text": "One"})
    second = replica.write_entry(BUYER, {"type": "comment", "text": "Two"})
    gap = copy_replica(before)
    gap.add_entry(second, replica.payloads[second.entry_id])
    assert reduce_incrementally(before, gap) is None
    assert causal_order.extend_causal_order(gap.causal_order, [first]) is None


def test_concurrent_removal_requires_full_reduce() -> None:
    replica = make_full_room()
    offline = copy_replica(replica)
    replica.put_item(SELLER, "task", title="Slipped in")
    offline.apply_change(EXPERT, "comment", text="Meanwhile")
    offline.apply_change(BUYER, "remove", party=SELLER, reason="")
    merged = copy_replica(replica)
    merged.merge(offline)
    before = copy_replica(merged)
    assert not merged.room.items, "the task was not seen before its author was removed"
    for entry_id in [
        entry_id
        for entry_id, entry in offline.entries.items()
        if entry_id not in replica.entries and entry.author == BUYER
    ]:
        del before.entries[entry_id]
    assert before.room.items
    assert reduce_incrementally(before, merged) is None


def test_old_key_is_superseded_in_incremental_reduce() -> None:
    replica = make_full_room()
    for number in (1, 2, 1):
        before = copy_replica(replica)
        replica.write_entry(SELLER, {"type": "comment", "text": "Hello"}, epoch=number * EPOCHS_PER_KEY)
        assert reduce_incrementally(before, replica)
    assert replica.room.history[-1].reason is RejectionReason.SUPERSEDED


def test_agreeing_to_terms_does_not_mutate_previous_room() -> None:
    replica = make_room((SELLER, "seller"))
    for terms in (HALF_TERMS, THIRD_TERMS):
        before = copy_replica(replica)
        proposed = replica.write_entry(BUYER, {"type": "propose", "terms": terms})
        assert reduce_incrementally(before, replica)
    before = copy_replica(replica)
    replica.apply_change(SELLER, "agree", proposal=proposed.entry_id)
    result = reduce_incrementally(before, replica)
    assert result is not None
    assert result[1].adopted_proposal is result[1].proposals[proposed.entry_id]
    before = copy_replica(replica)
    replica.put_item(SELLER, "task", title="Measure")
    assert reduce_incrementally(before, replica)
