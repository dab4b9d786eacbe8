"""Check that key rotations reach rooms, so that backdated entries signed with a stolen key are rejected."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.modules.goal_rooms import key_announcements
from coopnode.modules.goal_rooms import service as room_service
from coopnode.node.governance.members.rpc_schemas import RotateKey
from tests.modules.goal_rooms.raw_entries import get_chat, get_tips, send_entries, sign_raw_entry
from tests.modules.goal_rooms.room_environment import RoomEnvironment
from tests.support.rpc import rpc
from tests.support.voting import advance_time

pytestmark = pytest.mark.quick


def get_announced_epochs(room_env: RoomEnvironment, name: str, room: str, member: str) -> Any:
    """Return the key rotations that a member has announced in a room, as seen by the named node."""
    loaded_room, _ = room_env.net[name].context.database.read(room_service.load_room, bytes.fromhex(room))
    assert loaded_room is not None
    return list(loaded_room.room.key_rotations.get(room_env.net[member].member_id, ()))


def test_entry_signed_with_rotated_key_is_rejected(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    room_env.net.clock.tick(61)
    stolen = sign_raw_entry(room_env, "solar", room, "Pay to this account", get_tips(room_env, "solar", room))
    room_env.perform("solar", room, "comment", {"text": "I wrote this myself"})
    room_env.converge()
    assert get_announced_epochs(room_env, "bakery", room, "solar") == [], "the key has not been rotated yet"
    room_env.net.run_operation("solar", rpc(RotateKey))
    advance_time(room_env.net)
    room_env.converge()
    assert get_announced_epochs(room_env, "bakery", room, "solar") == [1]
    send_entries(room_env, "solar", "bakery", room, stolen)
    assert get_chat(room_env, "bakery", room) == ["I wrote this myself"]
    assert "has replaced" in room_env.view_room("bakery", room)["rejected_changes"][0]["reason"]
    room_env.perform("solar", room, "comment", {"text": "I am still here"})
    room_env.converge()
    assert get_chat(room_env, "bakery", room)[-1] == "I am still here"
    assert len(get_announced_epochs(room_env, "bakery", room, "solar")) == 1, "the rotation is announced once"


def test_rotation_announcement_is_delayed_in_a_new_room(
    room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    """After data loss, the node's own entries come back from peers and would be invalid if they arrived after the
    announcement.
    """
    room_env.net.run_operation("solar", rpc(RotateKey))
    advance_time(room_env.net)
    room = room_env.open_room("bakery", "solar")
    room_env.converge(11)
    assert get_announced_epochs(room_env, "bakery", room, "solar") == []
    room_env.converge(66)
    assert len(get_announced_epochs(room_env, "bakery", room, "solar")) == 1
    monkeypatch.setattr(key_announcements, "_checked_rooms", {})
    monkeypatch.setattr(room_service, "MAX_MEMBER_ENTRIES", 0)
    room_env.net.run_operation("solar", rpc(RotateKey))
    advance_time(room_env.net)
    room_env.converge()
    assert len(get_announced_epochs(room_env, "bakery", room, "solar")) == 1, (
        "the announcement is skipped when the quota is exhausted"
    )
