"""Tests for goal room actions over the life cycle of a room."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.goal_rooms import views as room_views
from coopnode.modules.goal_rooms import what_if_tables
from coopnode.modules.goal_rooms.rpc_schemas import RemoveRoom
from coopnode.modules.goal_rooms.service import DecodedRoomEntry
from coopnode.protocol.goal_rooms import entry
from coopnode.protocol.messaging import messages
from tests.modules.goal_rooms.raw_entries import get_tips, send_entries
from tests.modules.goal_rooms.room_environment import GOAL, RoomEnvironment, create_guest_room
from tests.support.rpc import rpc

pytestmark = pytest.mark.quick


def test_goal_life_cycle_from_proposal_to_closing(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", "heat", goal=GOAL)
    assert room_env.view_room("solar", room)["pending_actions"] == ["sign"]
    assert room_env.view_room("bakery", room)["terms"] is None, "the sellers have not signed yet"
    room_env.perform("solar", room, "agree")
    room_env.perform("heat", room, "agree")
    view = room_env.view_room("heat", room)
    assert view["terms"]["goal"] == "Halve the energy bill"
    assert [item["name"] for item in view["terms"]["signatures"]] == ["bakery", "solar", "heat"]

    room_env.perform(
        "solar", room, "save_scenario", {"name": "Panels", "table": "panels = 20 | 25 | 30\nyield = panels * 90"}
    )
    assert room_env.view_room("bakery", room)["scenarios"][0]["rows"][1]["likely"] == "2250"
    room_env.perform("bakery", room, "choose_scenario", {"key": "Panels", "reason": "pays back soonest"})
    room_env.perform(
        "solar", room, "save_commitment", {"text": "Ready before Easter", "assignee": "heat", "due": "2027-03-20"}
    )
    assert room_env.view_room("heat", room)["pending_actions"] == ["commitment"]
    room_env.perform("heat", room, "answer_commitment", {"key": "Ready"})
    room_env.perform("heat", room, "save_task", {"title": "Mount the panels", "assignee": "heat", "due": "2027-02-01"})
    room_env.perform("bakery", room, "add_reading", {"value": "4.100,0"})
    room_env.perform("bakery", room, "close", {"result": "partly", "reason": "winter was long"})
    for name in ("bakery", "solar", "heat"):
        view = room_env.view_room(name, room)
        assert view["outcome"]["result"] == "partly"
        assert view["metrics"][0]["current"] == "4100"
        assert view["commitments"][0]["response"] == "accepted"
        assert not view["rejected_changes"]
    assert (
        room_env.get_entry_ids("bakery", room)
        == room_env.get_entry_ids("solar", room)
        == room_env.get_entry_ids("heat", room)
    )
    assert room_env.get_entry_ids("expert", room) == set()


def test_non_signing_participant_cannot_block_a_proposal(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", goal=GOAL)
    room_env.invite("bakery", room, member="expert", role="expert")
    room_env.perform("expert", room, "decline", {"reason": "I would do it otherwise"})
    assert room_env.view_room("solar", room)["pending_actions"] == ["sign"]
    room_env.perform("solar", room, "agree")
    assert room_env.view_room("bakery", room)["terms"]["goal"] == "Halve the energy bill"


def test_removed_sellers_decline_no_longer_blocks_a_proposal(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", "heat", goal=GOAL)
    room_env.perform("heat", room, "decline", {"reason": "Too early"})
    assert room_env.view_room("solar", room)["pending_actions"] == []
    assert room_env.view_room("solar", room)["declined_proposals"][0]["declines"] == [
        {"name": "heat", "reason": "Too early"}
    ]
    room_env.perform("bakery", room, "remove_participant", {"participant": "heat"})
    assert room_env.view_room("solar", room)["pending_actions"] == ["sign"]


def test_duplicate_participant_names_are_disambiguated(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    room_env.invite("bakery", room, guest="heat")
    room_env.invite("bakery", room, member="heat", role="seller")
    for viewer in ("bakery", "solar"):
        names = [participant["name"] for participant in room_env.view_room(viewer, room)["participants"]]
        assert names == ["bakery", "solar", "heat (guest via bakery)", "heat"]


def test_room_cannot_be_deleted_while_hosted_guests_use_it(room_env: RoomEnvironment) -> None:
    """The buyer is a guest and would lose the room if the host deleted it."""
    arguments: Any = {"name": "Greta", "title": "A new roof", "invite": ["bakery", "solar"], "goal": None}
    view = room_env.post.execute("bakery", create_guest_room, **arguments)
    room = view["room"]
    room_env.perform("bakery", room, "leave")
    with pytest.raises(InvalidInputError, match="Greta"):
        room_env.post.execute("bakery", rpc(RemoveRoom), room=room)
    room_env.perform("bakery", room, "close", {"result": "reached", "reason": "It is dry"}, seat=1)
    room_env.post.execute("bakery", rpc(RemoveRoom), room=room)
    assert room_env.get_entry_ids("bakery", room) == set()


def test_guest_without_chat_history_does_not_see_concurrent_chat(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    room_env.net.offline.add("solar")
    invited = room_env.invite("bakery", room, guest="Rosa", role="expert", hide_chat_history=True)
    room_env.perform("solar", room, "comment", {"text": "Between us"})
    room_env.converge()
    room_env.perform("solar", room, "comment", {"text": "Welcome, Rosa"})
    room_env.perform("bakery", room, "comment", {"text": "I am Rosa"}, seat=invited["seat"])
    assert [item["text"] for item in room_env.view_room("bakery", room)["messages"]] == [
        "Between us",
        "Welcome, Rosa",
        "I am Rosa",
    ]
    chat = room_env.view_room("bakery", room, seat=invited["seat"])["messages"]
    assert [item["text"] for item in chat] == ["Welcome, Rosa", "I am Rosa"]


def test_excess_formulas_do_not_make_the_room_unreadable(
    room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(what_if_tables, "MAX_ROOM_STEPS", 340)
    room = room_env.open_room("bakery", "solar")
    for name in ("First", "Second"):
        room_env.perform(
            "solar", room, "save_scenario", {"name": name, "table": f"price = 20\ncost = {'price + ' * 20}1"}
        )
    rows = [[row["likely"] for row in item["rows"]] for item in room_env.view_room("bakery", room)["scenarios"]]
    assert [row[1] for row in rows] == ["401", None]


def test_only_the_latest_proposals_are_shown(room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(room_views, "MAX_PROPOSALS", 2)
    room = room_env.open_room("bakery", "solar")
    for number in range(4):
        room_env.perform("solar", room, "propose", {"goal": f"Goal {number}"})
    assert [item["goal"] for item in room_env.view_room("bakery", room)["proposals"]] == ["Goal 3", "Goal 2"]


def test_undecodable_payload_does_not_block_the_room(room_env: RoomEnvironment) -> None:
    """Other nodes store the entry too and use it as a parent. See protocol/spec/goal-rooms.md."""
    room = room_env.open_room("bakery", "solar", "heat")
    context = room_env.net["solar"].context
    payload = bytes(17)
    signed_entry = entry.sign_entry(
        payload,
        room_id=bytes.fromhex(room),
        author=messages.make_party_id(context.member_id),
        epoch=0,
        parents=get_tips(room_env, "solar", room),
        at_ms=context.env.now_ms(),
        is_chat=False,
        coop_id=context.require_coop().coop_id,
        seed=context.keys.signing_seed,
    )
    assert send_entries(room_env, "solar", "bakery", room, DecodedRoomEntry(signed_entry, payload)) == ""
    room_env.perform("bakery", room, "comment", {"text": "I have read it"})
    room_env.converge()
    assert [message["text"] for message in room_env.view_room("heat", room)["messages"]] == ["I have read it"]
    assert room_env.view_room("heat", room)["rejected_changes"][0]["author"] == "solar"
