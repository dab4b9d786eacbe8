"""Tests for who may read which entries and who forwards them."""

from __future__ import annotations

import pytest

from coopnode.protocol.goal_rooms import visibility
from coopnode.protocol.goal_rooms.entry import RoomEntry
from coopnode.protocol.goal_rooms.visibility import EntryVisibility
from coopnode.protocol.messaging.messages import get_party_member_id, make_party_id
from tests.protocol.room_harness import BUYER, EXPERT, OTHER, SELLER, RoomReplica, copy_replica, make_room

pytestmark = pytest.mark.quick


COMMENT = {"type": "comment", "text": "Not for everybody"}


def get_visibility(replica: RoomReplica, reader: bytes, written: RoomEntry) -> EntryVisibility:
    return visibility.get_visibility(replica.room, replica.causal_order, get_party_member_id(reader), written)


def get_entries_to_forward(replica: RoomReplica, sender: bytes, recipient: bytes) -> list[RoomEntry]:
    return visibility.get_entries_to_forward(
        replica.room, replica.causal_order, get_party_member_id(sender), get_party_member_id(recipient)
    )


def invite_expert(replica: RoomReplica, party: bytes, history_access: str) -> None:
    assert (
        replica.apply_change(
            BUYER, "invite", party=party, name="Newcomer", role="expert", history_access=history_access
        )
        is None
    )


def test_participants_can_read_all_entries() -> None:
    replica = make_room((SELLER, "seller"))
    written = replica.write_entry(BUYER, COMMENT)
    assert [get_visibility(replica, party, written) for party in (BUYER, SELLER, OTHER)] == [
        EntryVisibility.FULL,
        EntryVisibility.FULL,
        EntryVisibility.NONE,
    ]
    assert visibility.get_active_members(replica.room) == {get_party_member_id(BUYER), get_party_member_id(SELLER)}


def test_earlier_comments_can_be_hidden_from_new_participant() -> None:
    replica = make_room((SELLER, "seller"))
    before = replica.write_entry(SELLER, COMMENT)
    proposal = replica.write_entry(SELLER, {"type": "propose", "terms": {"goal": "a", "metrics": []}})
    offline = copy_replica(replica)
    invite_expert(replica, EXPERT, "no_chat")
    invite_expert(replica, OTHER, "all")
    concurrent = offline.write_entry(SELLER, COMMENT)
    after = replica.write_entry(SELLER, COMMENT)
    replica.merge(offline)
    assert [get_visibility(replica, EXPERT, written) for written in (before, proposal, concurrent, after)] == [
        *(EntryVisibility.HEADER_ONLY, EntryVisibility.FULL, EntryVisibility.HEADER_ONLY, EntryVisibility.FULL)
    ]
    assert {get_visibility(replica, OTHER, written) for written in replica.entries.values()} == {EntryVisibility.FULL}


@pytest.mark.parametrize("invitee", [EXPERT, make_party_id(get_party_member_id(SELLER), 1)])
def test_invitee_reads_no_more_than_their_inviter(invitee: bytes) -> None:
    replica = make_room()
    before = replica.write_entry(BUYER, COMMENT)
    assert (
        replica.apply_change(BUYER, "invite", party=SELLER, name="A", role="seller", history_access="no_chat") is None
    )
    after = replica.write_entry(BUYER, COMMENT)
    assert replica.apply_change(SELLER, "invite", party=invitee, name="B", role="expert", history_access="all") is None
    assert get_visibility(replica, invitee, before) is EntryVisibility.HEADER_ONLY
    assert get_visibility(replica, invitee, after) is EntryVisibility.FULL


def test_member_can_read_what_any_of_its_participants_can() -> None:
    replica = make_room((SELLER, "seller"))
    before = replica.write_entry(SELLER, COMMENT)
    invite_expert(replica, EXPERT, "no_chat")
    assert get_visibility(replica, EXPERT, before) is EntryVisibility.HEADER_ONLY
    invite_expert(replica, make_party_id(get_party_member_id(EXPERT), 1), "all")
    assert get_visibility(replica, EXPERT, before) is EntryVisibility.FULL


def test_removed_participant_sees_removal_but_nothing_later() -> None:
    replica = make_room((SELLER, "seller"), (EXPERT, "expert"))
    before = replica.write_entry(BUYER, COMMENT)
    removal = replica.write_entry(BUYER, {"type": "remove", "party": SELLER, "reason": "No answer"})
    later = replica.write_entry(BUYER, COMMENT)
    own = replica.write_entry(SELLER, COMMENT)
    assert [get_visibility(replica, SELLER, written) for written in (before, removal, later, own)] == [
        *(EntryVisibility.FULL, EntryVisibility.FULL, EntryVisibility.NONE, EntryVisibility.FULL)
    ]
    assert get_entries_to_forward(replica, BUYER, SELLER)[-2:] == [before, removal]
    assert visibility.get_active_members(replica.room) == {get_party_member_id(BUYER), get_party_member_id(EXPERT)}


def test_authors_forward_own_entries_and_inviter_forwards_history() -> None:
    replica = make_room((SELLER, "seller"))
    by_seller = replica.write_entry(SELLER, COMMENT)
    invite_expert(replica, EXPERT, "no_chat")
    later = replica.write_entry(SELLER, COMMENT)
    everything = list(replica.causal_order.order)
    assert get_entries_to_forward(replica, BUYER, EXPERT) == everything[:-1]
    assert get_entries_to_forward(replica, SELLER, EXPERT) == [by_seller, later]
    assert get_entries_to_forward(replica, EXPERT, SELLER) == []
    assert get_entries_to_forward(replica, BUYER, BUYER) == []
    assert get_entries_to_forward(replica, BUYER, OTHER) == []


def test_response_has_requested_entries_and_missing_ancestors() -> None:
    replica = make_room((SELLER, "seller"))
    for _ in range(3):
        replica.write_entry(BUYER, COMMENT)
    first, second, *others = replica.causal_order.order
    assert visibility.get_requested_entries(replica.causal_order, [others[1].entry_id], [first.entry_id]) == [
        second,
        *others[:2],
    ]
    assert visibility.get_requested_entries(replica.causal_order, [bytes(32)], []) == []
