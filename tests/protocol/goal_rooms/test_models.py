"""Tests for reading a room's participants, items and tables."""

from __future__ import annotations

from dataclasses import replace

import pytest

from coopnode.protocol.goal_rooms.changes import SCENARIO, TASK, RoomRole
from coopnode.protocol.goal_rooms.models import is_visitor_party
from tests.protocol.room_harness import BUYER, EXPERT, OTHER, SELLER, START_MS, item_key, make_room

pytestmark = pytest.mark.quick


def test_participants_are_present_until_they_leave() -> None:
    replica = make_room((SELLER, "seller"), (EXPERT, "expert"))
    assert replica.room.signers == [BUYER, SELLER]
    replica.apply_change(SELLER, "leave", reason="Too far")
    room = replica.room
    assert (room.get_active_participant(SELLER), room.get_active_participant(OTHER), room.signers) == (
        None,
        None,
        [BUYER],
    )
    departed = room.participants[SELLER]
    expert = room.get_active_participant(EXPERT)
    assert (departed.is_active, departed.leave_reason, departed.role) == (False, "Too far", RoomRole.SELLER)
    assert expert is not None
    assert expert.is_active


def test_room_exposes_title_buyer_and_start_time() -> None:
    room = make_room().room
    assert (room.title, room.buyer, room.created_at_ms, room.rfq_key) == ("Halve the energy bill", BUYER, START_MS, "")


def test_items_are_listed_until_removed() -> None:
    replica = make_room()
    for number, title in enumerate(("Measure", "Insulate", "Measure again")):
        replica.put_item(BUYER, TASK, number, title=title)
    replica.put_item(BUYER, SCENARIO, 9, name="Heat pump")
    replica.put_item(BUYER, TASK, 1, deleted=True)
    assert [item.get("title") for item in replica.room.iter_items(TASK)] == ["Measure", "Measure again"]
    assert not replica.get_item(1).is_visible
    replica.put_item(BUYER, TASK, 1, deleted=False)
    assert [item.key for item in replica.room.iter_items(TASK)] == [item_key(0), item_key(1), item_key(2)]


def test_unset_field_has_no_value() -> None:
    replica = make_room()
    replica.put_item(BUYER, TASK, title="Measure")
    assert (
        replica.get_item().get("text"),
        replica.get_item().get("text", ""),
    ) == (None, "")


def test_table_lists_non_empty_rows_in_insertion_order() -> None:
    replica = make_room()
    replica.put_item(BUYER, SCENARIO, 0, name="Heat pump", **{"= Price": "9000"})
    replica.put_item(BUYER, SCENARIO, 0, **{"= Saves": "2000 a year", "= Noise": "some"})
    replica.put_item(BUYER, SCENARIO, 0, **{"= Noise": "", "= Price": "9500"})
    assert replica.get_item().rows == {"Price": "9500", "Saves": "2000 a year"}


def test_seats_tell_staff_from_guests() -> None:
    guest, staff, former = (SELLER[:-1] + bytes([seat]) for seat in (127, 128, 129))
    assert [is_visitor_party(party) for party in (SELLER, guest, staff)] == [False, True, False]
    room = make_room((SELLER, "seller")).room
    for party, left in ((guest, None), (staff, None), (former, b"entry")):
        room.participants[party] = replace(room.participants[SELLER], party=party, leave_entry_id=left)
    assert [participant.party for participant in room.list_staff(SELLER)] == [staff]
    assert room.list_staff(BUYER) == []
