"""Tests that entries by departed participants or under replaced keys are excluded, whatever their parents."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.limits import EPOCHS_PER_KEY
from tests.protocol.builders import FAST_SETTINGS
from tests.protocol.goal_rooms.histories import reduce_incrementally
from tests.protocol.room_harness import (
    BUYER,
    EXPERT,
    SELLER,
    RoomReplica,
    copy_replica,
    item_key,
    make_room,
    sync_replicas,
)

NEXT_KEY_EPOCH = EPOCHS_PER_KEY
"""The first epoch of the second key."""
COMMENT = {"type": "comment", "text": "Hello"}
NEW_KEY = {"type": "new_key"}


def make_full_room() -> RoomReplica:
    return make_room((SELLER, "seller"), (EXPERT, "expert"))


def test_entry_under_an_older_key_is_superseded() -> None:
    replica = make_full_room()
    late = copy_replica(replica)
    for epoch in (0, 7, 3, NEXT_KEY_EPOCH, NEXT_KEY_EPOCH + 1, NEXT_KEY_EPOCH, 2 * NEXT_KEY_EPOCH):
        assert replica.get_rejections(replica.write_entry(SELLER, COMMENT, epoch=epoch)) == [None]
    assert replica.get_rejections(replica.write_entry(SELLER, COMMENT, epoch=NEXT_KEY_EPOCH)) == [
        RejectionReason.SUPERSEDED
    ]
    assert replica.get_rejections(replica.write_entry(EXPERT, COMMENT)) == [None]
    concurrent = late.write_entry(SELLER, COMMENT)
    replica.merge(late)
    assert replica.get_rejections(concurrent) == [None], "written before the key change and delivered late"


def test_stolen_key_entries_are_superseded_after_key_change() -> None:
    replica = make_full_room()
    thief = copy_replica(replica)
    seen = replica.write_entry(SELLER, COMMENT)
    stolen = thief.write_entry(SELLER, {"type": "comment", "text": "Send the money elsewhere"})
    replica.write_entry(SELLER, NEW_KEY, epoch=NEXT_KEY_EPOCH)
    replica.merge(thief)
    more = thief.write_entry(SELLER, {"type": "leave", "reason": ""})
    replica.merge(thief)
    assert replica.get_rejections(seen) == [None], "the member's own entries remain valid"
    assert replica.get_rejections(stolen) == replica.get_rejections(more) == [RejectionReason.SUPERSEDED]
    assert (
        replica.get_rejections(replica.write_entry(SELLER, COMMENT, epoch=NEXT_KEY_EPOCH))
        == replica.get_rejections(replica.write_entry(EXPERT, COMMENT))
        == [None]
    )


def test_stolen_key_entry_counts_if_seen_before_key_change() -> None:
    replica = make_full_room()
    thief = copy_replica(replica)
    stolen = thief.write_entry(SELLER, COMMENT)
    replica.merge(thief)
    replica.write_entry(SELLER, NEW_KEY, epoch=NEXT_KEY_EPOCH)
    assert replica.get_rejections(stolen) == [None]


def test_key_change_forged_by_thief_is_overridden() -> None:
    replica = make_full_room()
    thief = copy_replica(replica)
    own = replica.write_entry(SELLER, COMMENT, epoch=NEXT_KEY_EPOCH)
    forged = thief.write_entry(SELLER, NEW_KEY, epoch=2 * NEXT_KEY_EPOCH)
    assert copy_replica(replica).get_rejections(own) == [None]
    merged = copy_replica(replica)
    merged.merge(thief)
    assert merged.get_rejections(own) == [RejectionReason.SUPERSEDED], "superseded until the member changes keys again"
    replica.write_entry(SELLER, NEW_KEY, epoch=3 * NEXT_KEY_EPOCH)
    replica.merge(thief)
    assert replica.get_rejections(own) == [None]
    assert replica.get_rejections(forged) == [RejectionReason.SUPERSEDED]


def test_key_change_within_old_key_epochs_excludes_nothing() -> None:
    """Otherwise a thief could void all of the victim's entries before the victim changes keys."""
    replica = make_full_room()
    thief = copy_replica(replica)
    own = replica.write_entry(SELLER, COMMENT)
    thief.write_entry(SELLER, NEW_KEY, epoch=NEXT_KEY_EPOCH - 1)
    replica.merge(thief)
    assert replica.get_rejections(own) == replica.get_rejections(replica.write_entry(SELLER, COMMENT)) == [None]


def test_repeated_key_change_keeps_previously_seen_entries() -> None:
    """A thief of the second key cannot exclude entries signed with the first."""
    replica = make_full_room()
    thief = copy_replica(replica)
    late = copy_replica(replica)
    own = replica.write_entry(SELLER, COMMENT)
    replica.write_entry(SELLER, NEW_KEY, epoch=NEXT_KEY_EPOCH)
    thief.write_entry(SELLER, NEW_KEY, epoch=NEXT_KEY_EPOCH)
    stolen = late.write_entry(SELLER, {"type": "comment", "text": "Pay someone else"})
    before = copy_replica(replica)
    replica.merge(thief)
    reduce_incrementally(before, replica)
    replica.merge(late)
    assert (replica.get_rejections(own), replica.get_rejections(stolen)) == ([None], [RejectionReason.SUPERSEDED])
    before = copy_replica(replica)
    replica.write_entry(SELLER, NEW_KEY, epoch=NEXT_KEY_EPOCH)
    assert reduce_incrementally(before, replica) is None, "the new key change has seen the stolen entry"
    assert replica.get_rejections(stolen) == [None]


def test_new_epoch_without_key_change_excludes_nothing() -> None:
    """After a restore, a member signs with the same key in a later epoch, and their lost entries come back."""
    replica = make_full_room()
    lost = copy_replica(replica)
    before = lost.write_entry(SELLER, COMMENT)
    replica.write_entry(SELLER, COMMENT, epoch=1)
    replica.merge(lost)
    assert replica.get_rejections(before) == [None]


CHANGES = (
    COMMENT,
    NEW_KEY,
    {"type": "leave", "reason": ""},
    {"type": "upsert", "kind": "task", "key": item_key(0), "set": {"title": "a"}},
)


@FAST_SETTINGS
@given(st.lists(st.tuples(st.integers(0, 2), st.integers(0, 3), st.integers(0, 3), st.booleans()), max_size=14))
@pytest.mark.batch
def test_exclusions_are_independent_of_delivery_order(steps: list[tuple[int, int, int, bool]]) -> None:
    """A member and a thief share a key; a third node receives entries from both."""
    nodes = [make_full_room() for _ in range(3)]
    for node_index, change_index, epoch, is_delivered in steps:
        before = copy_replica(nodes[node_index])
        nodes[node_index].write_entry(
            EXPERT if node_index == 2 else SELLER, CHANGES[change_index], epoch=epoch * NEXT_KEY_EPOCH
        )
        reduce_incrementally(before, nodes[node_index])
        if is_delivered:
            before = copy_replica(nodes[2])
            nodes[2].merge(nodes[node_index])
            reduce_incrementally(before, nodes[2])
    sync_replicas(*nodes)
    assert nodes[0].room == nodes[1].room == nodes[2].room


def test_participant_who_left_repeatedly_can_be_reinvited() -> None:
    replica = make_full_room()
    stale_replica = copy_replica(replica)
    for _ in range(3):
        replica.write_entry(EXPERT, {"type": "leave", "reason": ""})
    stale_entry = stale_replica.write_entry(EXPERT, COMMENT)
    replica.merge(stale_replica)
    assert replica.get_rejections(stale_entry) == [RejectionReason.NOT_A_PARTY]
    assert (
        replica.apply_change(BUYER, "invite", party=EXPERT, name="Expert", role="expert", history_access="all") is None
    )
    assert replica.get_rejections(replica.write_entry(EXPERT, COMMENT)) == [None]
