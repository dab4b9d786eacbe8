"""Tests for replacing a guest's link, which only the hosting member can do."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.modules.goal_rooms import guests, seats
from coopnode.modules.goal_rooms import notifications as room_notifications
from coopnode.modules.goal_rooms.rpc_schemas import ListRoomGuests, ListRooms, ResetGuestLink, ShowGuestLink
from coopnode.node.governance.members.rpc_schemas import RotateKey
from coopnode.node.state import destinations
from coopnode.node.state.keystore import format_recovery_key, generate_keys
from coopnode.shop.notifications.tables.notifications import NotificationTable
from tests.modules.goal_rooms.room_environment import RoomEnvironment, create_guest_room
from tests.support.randomness import seeded_random_bytes
from tests.support.rpc import rpc

pytestmark = pytest.mark.quick


def open_guest_room(room_env: RoomEnvironment, **overrides: Any) -> Any:
    """Open a room between a guest of bakery and solar. Bakery itself is not a participant."""
    arguments: dict[str, Any] = {
        "name": "Greta Lind",
        "title": "A dry cellar",
        "invite": ["solar"],
        "goal": None,
        **overrides,
    }
    return room_env.post.execute("bakery", create_guest_room, **arguments)


def is_link_valid(room_env: RoomEnvironment, link: str) -> bool:
    try:
        return bool(room_env.net["bakery"].context.database.read(seats.require_guest_by_token, link))
    except NotFoundError:
        return False


def test_new_link_replaces_the_lost_one(room_env: RoomEnvironment) -> None:
    guest_room = open_guest_room(room_env, email="greta@example.org")
    assert room_env.net.run_operation("bakery", rpc(ListRooms))["rooms"] == [], "bakery is not a participant"
    (guest,) = room_env.net.run_operation("bakery", rpc(ListRoomGuests))["guests"]
    assert (guest["name"], guest["role"], guest["title"]) == ("Greta Lind", "buyer", "A dry cellar")
    result = room_env.post.execute("bakery", rpc(ResetGuestLink), room="a dry", guest="greta lind")
    assert (is_link_valid(room_env, guest_room["access_token"]), is_link_valid(room_env, result["access_token"])) == (
        False,
        True,
    )
    room_id = bytes.fromhex(guest_room["room"])
    side = room_notifications.get_notification_scope(1)
    notices = room_env.net["bakery"].context.database.read(
        lambda tx: tx.table(NotificationTable).get_unseen(side, [room_id])
    )
    assert "link_reset" in notices[room_id], "the guest is notified that the link was replaced"


@pytest.mark.parametrize("is_kept", [True, False])
def test_key_recovery_ends_links_and_the_owner_decides_on_new_ones(room_env: RoomEnvironment, *, is_kept: bool) -> None:
    net = room_env.net
    context = net["bakery"].context
    context.config = replace(context.config, smtp_server="smtp.example")
    mailed = open_guest_room(room_env, email="greta@example.org")
    unreachable = open_guest_room(room_env, name="Olaf", title="A dry roof")
    net.run_operation("bakery", rpc(RotateKey))
    assert is_link_valid(room_env, mailed["access_token"]), "a routine rotation changes nothing"

    _, seed = generate_keys(seeded_random_bytes("keys of bakery"))
    net.run_operation("bakery", rpc(RotateKey), recovery_key=format_recovery_key(seed))
    assert not any(is_link_valid(room_env, room["access_token"]) for room in (mailed, unreachable))
    with pytest.raises(NodeError, match="paused since the recovery"):
        net.run_operation("bakery", rpc(ShowGuestLink), room_id=mailed["room"], seat=1)
    paused = context.database.read(destinations.list_unconfirmed, context)
    assert {f"{guest.label}: {guest.detail}" for (guest,) in paused.values()} == {
        "Guest in 'A dry cellar', who gets a new link by email: Greta Lind, greta@example.org",
        "Guest in 'A dry roof', to whom you must send a new link: Olaf",
        "SMTP server: smtp.example",
    }

    context.write(destinations.decide, context, *((list(paused), []) if is_kept else ([], list(paused))))
    assert not context.database.read(destinations.is_under_review)
    for room in (mailed, unreachable):
        link = net.run_operation("bakery", rpc(ShowGuestLink), room_id=room["room"], seat=1)["access_token"]
        assert (is_link_valid(room_env, link), is_link_valid(room_env, room["access_token"])) == (True, False)
    emails = {guest["email"] for guest in net.run_operation("bakery", rpc(ListRoomGuests))["guests"]}
    assert ("greta@example.org" in emails) == is_kept


def test_guest_beyond_the_list_limit_can_get_a_new_link(
    room_env: RoomEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(guests, "MAX_LISTED_GUESTS", 1)
    guest_room = open_guest_room(room_env)
    open_guest_room(room_env, title="A dry roof")
    assert len(room_env.net.run_operation("bakery", rpc(ListRoomGuests))["guests"]) == 1
    for room in (guest_room["room"], "A dry cellar"):
        assert is_link_valid(
            room_env,
            room_env.post.execute("bakery", rpc(ResetGuestLink), room=room, guest="Greta Lind")["access_token"],
        )


def test_only_the_host_can_issue_a_link(room_env: RoomEnvironment) -> None:
    guest_room = open_guest_room(room_env)
    with pytest.raises(NotFoundError, match="No guest 'Greta Lind'"):
        room_env.net.run_operation("solar", rpc(ResetGuestLink), room=guest_room["room"], guest="Greta Lind")
    for room, guest in (
        ("", "Greta Lind"),
        ("A dry", ""),
        ("A wet", "Greta Lind"),
        ("A dry", "Greta"),
        ("A dry", "Solar"),
    ):
        with pytest.raises(NotFoundError):
            room_env.net.run_operation("bakery", rpc(ResetGuestLink), room=room, guest=guest)
    open_guest_room(room_env, title="A dry roof")
    with pytest.raises(InvalidInputError, match="Several guests"):
        room_env.net.run_operation("bakery", rpc(ResetGuestLink), room="A dry", guest="Greta Lind")


def test_guest_email_can_be_set_only_once(room_env: RoomEnvironment) -> None:
    link = open_guest_room(room_env)["access_token"]

    def set_email(email: str) -> Any:
        def run(tx: Any, context: Any) -> Any:
            guests.set_guest_email(tx, context, seats.require_guest_by_token(tx, link), email)
            return seats.require_guest_by_token(tx, link)

        return room_env.net.run_operation("bakery", run)

    for invalid_email in ("", "greta", "a@b, c@d", "Greta <greta@example.org>"):
        with pytest.raises(InvalidInputError):
            set_email(invalid_email)
    assert set_email(" greta@example.org ").email == "greta@example.org"
    with pytest.raises(InvalidInputError, match="already"):
        set_email("someone@example.org")
    with pytest.raises(NodeError, match="not a valid email address"):
        open_guest_room(room_env, email="nonsense")
