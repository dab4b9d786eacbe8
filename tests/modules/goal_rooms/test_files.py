"""Tests for encrypted attachments."""

from __future__ import annotations

import random

import pytest

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.modules.goal_rooms import files
from coopnode.modules.goal_rooms.rpc_schemas import AttachRoomFile, GetRoomFile
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from tests.modules.goal_rooms.room_environment import RoomEnvironment
from tests.support.rpc import rpc

pytestmark = pytest.mark.quick


CANARY = "the margin is 41 percent"
CONTENT = b"%PDF-1.7 " + CANARY.encode() + random.Random(0).randbytes(600_000)


def download(room_env: RoomEnvironment, name: str, room: str) -> bytes:
    return bytes(room_env.net.run_operation(name, rpc(GetRoomFile), room=room, file="plan")["content"])


def count_parts(room_env: RoomEnvironment, name: str, room: str) -> int:
    return len(
        room_env.net[name].context.database.read(
            lambda tx: tx.table(GoalRoomTable).get_file_part_ids(bytes.fromhex(room))
        )
    )


def test_file_reaches_current_and_later_participants_but_not_removed_ones(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", "heat")
    room_env.perform("bakery", room, "remove_participant", {"participant": "heat"})
    room_env.post.execute("solar", rpc(AttachRoomFile), room=room, name="plan.pdf", content=CONTENT)
    room_env.net.offline.add("solar")
    room_env.invite("bakery", room, member="expert", role="expert")
    assert download(room_env, "bakery", room) == download(room_env, "expert", room) == CONTENT
    assert [count_parts(room_env, name, room) for name in ("solar", "heat")] == [2, 0]
    assert not any(room_env.has_text_on_disk(name, CANARY) for name in ("bakery", "solar", "expert"))
    room_env.perform("bakery", room, "remove_item", {"key": "plan"})
    assert count_parts(room_env, "expert", room) == 0
    with pytest.raises(NotFoundError):
        download(room_env, "expert", room)


def test_file_that_another_node_did_not_check_is_not_handed_out(
    room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    room = room_env.open_room("bakery", "solar")
    with monkeypatch.context() as patch:
        patch.setattr(files, "check_file", lambda name, _content: name)
        room_env.post.execute("solar", rpc(AttachRoomFile), room=room, name="plan.exe", content=b"MZ")
    with pytest.raises(InvalidInputError, match="not an accepted file"):
        download(room_env, "bakery", room)
    item_key = bytes.fromhex(room_env.view_room("solar", room)["files"][0]["key"])
    for fields, message in (({"secret": bytes(32)}, "damaged"), ({"parts": [bytes(32)]}, "not arrived")):
        room_env.write_changes("solar", room, {"type": "upsert", "kind": "file", "key": item_key, "set": fields})
        with pytest.raises(NodeError, match=message):
            download(room_env, "bakery", room)


def test_hostile_files_are_rejected() -> None:
    for name, content in (
        ("logo.svg", b"<svg onload='x'/>"),
        ("offer.pdf", b"<html>"),
        ("offer\u202efdp.exe", b"%PDF-"),
        ("sheet.xlsm", b"PK\x03\x04"),
        (".txt", b"a"),
        ("empty.txt", b""),
    ):
        with pytest.raises(InvalidInputError):
            files.check_file(name, content)
    assert files.check_file("..\\../Übersicht\r\n\u202e.PDF", b"%PDF-") == "Übersicht.PDF"
