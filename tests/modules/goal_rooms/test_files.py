"""Tests for encrypted attachments."""

from __future__ import annotations

import random

import pytest

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.modules.goal_rooms import files, unanswered_rooms
from coopnode.modules.goal_rooms.rpc_schemas import AttachRoomFile, GetRoomFile
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from tests.modules.goal_rooms.room_environment import RoomEnvironment, create_guest_room
from tests.support.html_pages import parse_page
from tests.support.rpc import rpc
from tests.support.served_members import serve_member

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


def attach_as_guest(room_env: RoomEnvironment, room: str, seat: int = 1) -> None:
    room_env.post.execute("bakery", rpc(AttachRoomFile), room=room, name="plan.pdf", content=CONTENT, seat=seat)


async def test_strangers_attach_files_only_once_a_member_has_answered(room_env: RoomEnvironment) -> None:
    fields = {"title": "Rye", "name": "Gil", "goal": {"goal": "Bake"}, "invite": ["solar", "heat", "expert"]}
    opened = room_env.post.execute("bakery", create_guest_room, **fields)
    room = opened["room"]
    colleague = room_env.invite("bakery", room, guest="Ida", seat=1)["seat"]
    room_env.perform("heat", room, "decline", {"reason": "Spam"})
    room_env.perform("expert", room, "leave")
    for seat in (1, colleague):
        with pytest.raises(InvalidInputError, match="once a seller has answered"):
            attach_as_guest(room_env, room, seat)
    async with serve_member(room_env.net, "bakery") as node:
        page = parse_page(await node.get(f"/room/{opened['access_token']}?tab=messages"))
    assert "You can attach files once a seller has answered." in page.text
    assert "Attach file" not in page.text


@pytest.mark.parametrize("is_prospect", [False, True])
def test_deleting_files_gives_guests_no_more_space(
    room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch, is_prospect: bool
) -> None:
    monkeypatch.setattr(files, "MAX_GUEST_FILE_BYTES", len(CONTENT))
    if is_prospect:
        room = room_env.open_room("bakery", prospect="Gil")
    else:
        room = room_env.post.execute("bakery", create_guest_room, title="Rye", name="Gil", invite=["bakery"])["room"]
        room_env.perform("bakery", room, "comment", {"text": "Send us your plan."})
    colleague = room_env.invite("bakery", room, guest="Ida", seat=1)["seat"]
    attach_as_guest(room_env, room)
    room_env.perform("bakery", room, "remove_item", {"key": "plan"}, seat=1)
    for seat in (1, colleague):
        with pytest.raises(InvalidInputError, match="Share a link"):
            attach_as_guest(room_env, room, seat)
    room_env.post.execute("bakery", rpc(AttachRoomFile), room=room, name="plan.pdf", content=CONTENT)


def test_strangers_cannot_fill_a_room_with_text_instead(room_env: RoomEnvironment) -> None:
    room = room_env.post.execute("bakery", create_guest_room, title="Rye", name="Gil", invite=["solar"])["room"]
    message = {"text": "x" * 4_000}
    for _ in range(unanswered_rooms.MAX_UNANSWERED_BYTES // 4_000):
        room_env.perform("bakery", room, "comment", message, seat=1)
    with pytest.raises(InvalidInputError, match="once a seller has answered"):
        room_env.perform("bakery", room, "comment", message, seat=1)
    with pytest.raises(InvalidInputError, match="once a seller has answered"):
        room_env.invite("bakery", room, guest="Ida", seat=1)
    room_env.perform("solar", room, "comment", {"text": "Go on."})
    room_env.perform("bakery", room, "comment", message, seat=1)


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
