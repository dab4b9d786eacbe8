"""In-memory co-op for goal room tests, in which a bakery wants to reduce its energy use."""

from __future__ import annotations

import shutil
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec
from msgspec import structs

from coopnode.modules.goal_rooms import calendar
from coopnode.modules.goal_rooms import operations as room_operations
from coopnode.modules.goal_rooms import service as room_service
from coopnode.modules.goal_rooms import views as room_views
from coopnode.modules.goal_rooms.rpc_schemas import CreateRoom, GetRoom, InviteToRoom, PerformRoomAction
from coopnode.modules.goal_rooms.schemas import OpenRoomRequest
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.support.members import FakeClock, InMemoryCoop, built_once
from tests.support.rpc import rpc

GOAL = {
    "goal": "Halve the energy bill",
    "problem": "The oven takes 60 % of it",
    "budget": "12000 EUR",
    "metrics": ["Energy [kWh a month]: 5200 -> 2600 by 2027-12-31 (read off the meter)"],
}


def to_plain_data(value: object) -> Any:
    """Return a struct as its JSON form would be read."""
    return msgspec.json.decode(msgspec.json.encode(value))


def create_guest_room(tx: Transaction, context: NodeContext, /, **fields: Any) -> Any:
    """Create a room for a guest buyer from the fields of the API request."""
    room = room_operations.create_guest_room(tx, context, msgspec.convert(fields, OpenRoomRequest))
    return to_plain_data(room)


@dataclass
class RoomEnvironment:
    """In-memory nodes with helpers for goal room actions."""

    net: InMemoryCoop
    post: FakeTransport

    def open_room(self, name: str = "bakery", *invited: str, **fields: Any) -> str:
        """Open a room and return its ID."""
        view = self.post.execute(name, rpc(CreateRoom), title="Energy", invite=list(invited), **fields)
        return str(view["room"])

    def perform(self, name: str, room: str, action: str, fields: Mapping[str, Any] | None = None, seat: int = 0) -> Any:
        """Perform a room action and deliver the resulting messages."""
        return self.post.execute(name, rpc(PerformRoomAction), room=room, action=action, data=fields or {}, seat=seat)

    def invite(self, name: str, room: str, **invitee: Any) -> Any:
        """Invite a participant and return the inviter's view, including the link for a guest."""
        return self.post.execute(name, rpc(InviteToRoom), room=room, **invitee)

    def write_changes(self, name: str, room: str, *changes: Mapping[str, Any]) -> None:
        """Write raw changes to a room, bypassing input validation."""

        def write(tx: Transaction, context: NodeContext) -> None:
            mailbox = MessageBox(tx, context)
            room_service.append_entry(mailbox, room_service.resolve_room(tx, context, room), *changes)

        self.post.execute(name, write)

    def view_room(self, name: str, room: str, seat: int = 0) -> Any:
        return self.net.run_operation(name, rpc(GetRoom), room=room, seat=seat)

    def render_calendar(self, name: str, room: str) -> str:
        """Return a room's due dates as iCalendar text."""
        context = self.net[name].context
        return context.database.read(calendar.render_room_calendar, context, room)

    def get_entry_ids(self, name: str, room: str) -> set[bytes]:
        """Return the IDs of all entries in a node's causal order."""
        causal_order = self.net[name].context.database.read(room_service.load_room, bytes.fromhex(room))[1]
        return {entry.entry_id for entry in causal_order.order}

    def get_buyer_view(self, name: str, room: str) -> Any:
        """Return the buyer's view as rendered by the named node. Only withheld chat differs between nodes."""
        context = self.net[name].context

        def show(tx: Transaction) -> Any:
            loaded_room, _ = room_service.load_room(tx, bytes.fromhex(room))
            assert loaded_room is not None
            view = room_views.serialize_room(tx, context, loaded_room.room, loaded_room.room.buyer)
            return structs.replace(view, unreachable_members=())  # the node's own state, not the room's

        return to_plain_data(context.database.read(show))

    def add_product(self, name: str, sku: str, price_minor: int, **extra: int) -> None:
        """Publish a product whose price includes 19 % tax."""
        fields = {"price_minor": price_minor, "currency": "EUR", "tax_bp": 1_900, "tax_included": True, **extra}
        self.net.run_operation(
            name, rpc(AddListing), sku=sku, listing={"title": sku.upper(), **fields}, quantity_milli=100_000
        )

    def converge(self, minutes: int = 44) -> None:
        """Reconnect all nodes and advance time, running periodic tasks and delivering messages."""
        self.net.offline.clear()
        self.post.is_lost = lambda source, target: False
        for _ in range(minutes // 11):
            self.net.clock.tick(11)
            self.post.run_maintenance()
            for name in self.net.get_online_names():
                self.post.retry_now(name)
            self.post.deliver_all()

    def catch_up(self, name: str) -> None:
        """Let a restarted node receive everything it missed."""
        self.net.connect(name)
        for _ in range(3):
            self.post.publish_contacts()
            self.post.deliver_all()
            self.net.clock.tick(1)
            self.post.run_maintenance()
        self.post.deliver_all()

    def count_undelivered(self, name: str) -> int:
        """Return the number of undelivered messages in a node's outbox."""
        return len(self.net[name].context.database.read(lambda tx: tx.messages.list_unacknowledged()))

    def has_text_on_disk(self, name: str, text: str) -> bool:
        """Return whether any file in a member's data directory contains the text."""
        files = (path for path in (self.net.path / name).rglob("*") if path.is_file())
        return any(text.encode() in path.read_bytes() for path in files)


@built_once
def copy_environment(directory: Path, template: Path, now_us: int) -> RoomEnvironment:
    """Start the nodes of an existing co-op from a copy of its data directories."""
    shutil.copytree(template, directory, dirs_exist_ok=True)
    net = InMemoryCoop(directory, clock=FakeClock(now_us))
    names = sorted(path.name for path in directory.iterdir())
    for name in names:
        net.start(name)
    for name in names:
        net.connect(name)
    environment = RoomEnvironment(net, FakeTransport(net))
    environment.post.publish_contacts()
    environment.post.deliver_all()
    return environment


@built_once
def create_environment(directory: Path, *names: str) -> RoomEnvironment:
    """Create a co-op with the given members."""
    net = InMemoryCoop(directory)
    net.create_coop(*(names or ("bakery", "solar", "heat", "expert")))
    post = FakeTransport(net)
    post.publish_contacts()
    return RoomEnvironment(net, post)
