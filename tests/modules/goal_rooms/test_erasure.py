"""A guest's goal room can be erased on all nodes, and expires."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import NotFoundError
from coopnode.modules.goal_rooms import guests, seats
from coopnode.modules.goal_rooms.rpc_schemas import EraseRoomGuest
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.messaging.messages import make_party_id
from coopnode.shop.buyers.guests.rpc_schemas import EraseGuestData
from tests.modules.goal_rooms.room_environment import RoomEnvironment, create_environment, create_guest_room
from tests.support.rpc import rpc

NAMES = ("bakery", "solar", "heat")
TYPED = ("Gil Quibble", "gil@quibble.example", "Draughty attic", "My door code is 4711")
DAY_MINUTES = 24 * 60


@pytest.fixture
def rooms(tmp_path: Path) -> Iterator[RoomEnvironment]:
    environment = create_environment(tmp_path, *NAMES)
    yield environment
    environment.net.close()


def open_guest_room(rooms: RoomEnvironment) -> Any:
    name, email, title, comment = TYPED
    room = rooms.post.execute("bakery", create_guest_room, name=name, email=email, title=title, invite=NAMES[1:])
    rooms.perform("bakery", room["room"], "comment", {"text": comment}, seat=1)
    return room


def list_nodes_with_traces(rooms: RoomEnvironment) -> list[str]:
    """Return the nodes whose files contain anything that the guest typed. Closing a node empties its journal."""
    names = []
    for name in NAMES:
        rooms.net.stop(name)
        files = [path.read_bytes() for path in (rooms.net.path / name).rglob("*") if path.is_file()]
        names += [name] if any(text.encode() in data for text in TYPED for data in files) else []
        rooms.net.start(name)
    return names


def list_holders(rooms: RoomEnvironment, room: str) -> list[str]:
    return [name for name in NAMES if rooms.get_entry_ids(name, room)]


def pass_days(rooms: RoomEnvironment, days: int) -> None:
    rooms.net.clock.tick(days * DAY_MINUTES)
    rooms.converge(22)


@pytest.mark.on_file
@pytest.mark.parametrize("requester", ["guest", "operator by name", "operator by address", "nobody"])
def test_erasure_leaves_nothing_in_any_data_directory(rooms: RoomEnvironment, requester: str) -> None:
    room = open_guest_room(rooms)
    if requester == "guest":
        rooms.post.execute("bakery", guests.erase_by_token, token=room["access_token"])
    elif requester == "operator by name":
        rooms.post.execute("bakery", rpc(EraseRoomGuest), room="draughty", guest="gil quibble")
    elif requester == "operator by address":
        erased = rooms.post.execute("bakery", rpc(EraseGuestData), email="GIL@quibble.example")
        assert erased == {"checkouts": 0, "rooms": 1, "reports": 0}
    assert list_nodes_with_traces(rooms) == (list(NAMES) if requester == "nobody" else [])


def test_late_entries_do_not_bring_an_erased_room_back(rooms: RoomEnvironment) -> None:
    room = open_guest_room(rooms)
    rooms.net.offline.add("heat")
    rooms.post.execute("bakery", guests.erase_by_token, token=room["access_token"])
    rooms.net.clock.tick(DAY_MINUTES)  # The next message starts a new thread.
    rooms.perform("heat", room["room"], "comment", {"text": "About your door code"})
    assert list_holders(rooms, room["room"]) == ["heat"]
    rooms.converge()
    assert list_holders(rooms, room["room"]) == []
    assert [rooms.net[name].context.database.read(lambda tx: tx.messages.get_backlog()[0]) for name in NAMES] == [0] * 3


def test_only_the_host_of_a_guest_buyer_can_erase_a_room(rooms: RoomEnvironment) -> None:
    def request_erasure(tx: Transaction, context: NodeContext, room: str) -> None:
        mailbox = MessageBox(tx, context)
        body = {"room": bytes.fromhex(room), "erase": True}
        heat = rooms.net["heat"].member_id
        mailbox.send("room", body, thread_id=mailbox.create_thread_id("room", heat), to=[make_party_id(heat)])

    for room in (open_guest_room(rooms)["room"], rooms.open_room("solar", "heat")):
        rooms.post.execute("solar", request_erasure, room=room)
        assert "heat" in list_holders(rooms, room)


def test_invited_guest_leaves_and_the_room_stays(rooms: RoomEnvironment) -> None:
    room = rooms.open_room("bakery", "solar")
    token = rooms.invite("bakery", room, guest="Gil", email=TYPED[1])["access_token"]
    rooms.post.execute("bakery", guests.erase_by_token, token=token)
    assert [person["name"] for person in rooms.view_room("solar", room)["participants"] if person["is_active"]] == [
        "bakery",
        "solar",
    ]
    with pytest.raises(NotFoundError):
        rooms.net["bakery"].context.database.read(seats.require_guest_by_token, token)
    with pytest.raises(NotFoundError, match="No guest of this site has the address"):
        rooms.post.execute("bakery", rpc(EraseGuestData), email=TYPED[1])


def test_guest_rooms_expire_and_members_rooms_do_not(rooms: RoomEnvironment) -> None:
    closed = open_guest_room(rooms)["room"]
    rooms.perform("bakery", closed, "close", {"result": "reached", "reason": "Done"}, seat=1)
    idle = open_guest_room(rooms)["room"]
    own = rooms.open_room("bakery", "solar", "heat")
    for days, expected in ((29, [3, 3, 3]), (2, [0, 3, 3]), (148, [0, 3, 3]), (2, [0, 0, 3])):
        pass_days(rooms, days)
        assert [len(list_holders(rooms, room)) for room in (closed, idle, own)] == expected
