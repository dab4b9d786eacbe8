"""Solar's promise to the bakery does not vanish, whatever solar or its rival heat writes."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from tests.modules.goal_rooms.room_environment import GOAL, RoomEnvironment
from tests.support.admin_session import log_in_admin
from tests.support.html_pages import parse_page
from tests.support.served_members import serve_member

PROMISE = {"text": "Ten year warranty", "assignee": "solar"}


def test_only_the_buyer_changes_a_promise_also_after_a_hand_over(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", "heat", goal=GOAL)
    room_env.perform("solar", room, "save_commitment", PROMISE)
    for seller in ("solar", "heat"):
        assert not room_env.perform(seller, room, "agree")["revisions"]
    colleague = room_env.invite("solar", room, guest="Care")["seat"]
    room_env.perform("solar", room, "hand_over", {"participant": "Care"})
    room_env.perform("solar", room, "acknowledge", seat=colleague)
    for name, seat in (("heat", 0), ("solar", 0), ("solar", colleague)):
        for action, fields in (
            ("remove_item", {}),
            ("save_commitment", {"text": "One year"}),
            ("save_commitment", {"assignee": "heat"}),
            ("answer_commitment", {"response": "declined", "reason": "Too long."}),
        ):
            with pytest.raises(InvalidInputError, match="Ask the buyer"):
                room_env.perform(name, room, action, {"key": "Ten", **fields}, seat)
    assert not room_env.perform("bakery", room, "remove_item", {"key": "Ten"})["commitments"]


def test_seller_cannot_change_a_rivals_items(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", "heat")
    for save, field in (("save_task", "title"), ("save_scenario", "name"), ("save_commitment", "text")):
        room_env.perform("solar", room, save, {field: "Panels"})
        for action, fields in (("remove_item", {}), (save, {field: "Junk"})):
            with pytest.raises(InvalidInputError, match="another participant"):
                room_env.perform("heat", room, action, {"key": "Panels", **fields})
        room_env.perform("solar", room, "remove_item", {"key": "Panels"})


@pytest.mark.parametrize("fields", [{"deleted": True}, {"text": "One year"}, {"text": "None", "deleted": True}])
async def test_buyer_sees_what_another_node_did(room_env: RoomEnvironment, fields: dict[str, Any]) -> None:
    room = room_env.open_room("bakery", "solar", "heat")
    key = bytes.fromhex(room_env.perform("solar", room, "save_commitment", PROMISE)["key"])
    change = {"type": "upsert", "kind": "commitment", "key": key}
    room_env.write_changes("heat", room, change | {"set": fields | {"due_ms": 2**53}})
    async with serve_member(room_env.net, "bakery") as node:
        admin = await log_in_admin(node)
        text = parse_page(await admin.get(f"/admin/rooms/{room}?tab=plan")).text
        assert PROMISE["text"] in (await admin.get(f"/admin/rooms/{room}/export")).text
    for expected in ("by heat", "before: Ten year warranty", "before: Accepted", "before: solar"):
        assert expected in text


def test_promise_voided_by_a_concurrent_departure_stays_readable(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", "heat")
    room_env.net.offline.add("bakery")
    room_env.perform("solar", room, "save_commitment", PROMISE)
    room_env.perform("bakery", room, "remove_participant", {"participant": "solar"})
    room_env.converge()
    assert [change["commitment"] for change in room_env.view_room("heat", room)["rejected_changes"]] == [
        PROMISE["text"]
    ]
