"""Goal room participants exchanging entries in memory. Each sees only the entries it was given."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.goal_rooms import causal_order, changes, entry
from coopnode.protocol.goal_rooms import reducer as room_reducer
from coopnode.protocol.goal_rooms.causal_order import CausalOrder
from coopnode.protocol.goal_rooms.entry import RoomEntry
from coopnode.protocol.goal_rooms.models import GoalRoom, RoomItem
from coopnode.protocol.messaging import messages
from tests.protocol.builders import COOP, derive_bytes

START_MS = 1_800_000_000_000
BUYER, SELLER, EXPERT, OTHER = (
    messages.make_party_id(derive_bytes(name)[:20]) for name in ("buyer", "seller", "expert", "other")
)


def item_key(number: int) -> bytes:
    """Return the key of the item with this number."""
    return number.to_bytes(8, "big")


class RoomReplica:
    """One node's copy of a goal room."""

    def __init__(self, entries: Iterable[tuple[RoomEntry, bytes | None]] = ()) -> None:
        self.entries: dict[bytes, RoomEntry] = {}
        self.payloads: dict[bytes, bytes] = {}
        for room_entry, payload in entries:
            self.add_entry(room_entry, payload)

    def add_entry(self, room_entry: RoomEntry, payload: bytes | None) -> None:
        self.entries[room_entry.entry_id] = room_entry
        if payload is not None:
            self.payloads[room_entry.entry_id] = payload

    def merge(self, other: RoomReplica) -> None:
        """Add all entries of another replica."""
        for entry_id, room_entry in other.entries.items():
            self.add_entry(room_entry, other.payloads.get(entry_id))

    @property
    def causal_order(self) -> CausalOrder:
        """The entries in causal order."""
        return causal_order.build_causal_order(self.entries.values())

    @property
    def room(self) -> GoalRoom:
        """The current room state."""
        state = room_reducer.reduce_room(self.causal_order, self.payloads)
        assert state is not None
        return state

    def write_entry(
        self, author: bytes, *edits: Mapping[str, Any], is_chat: bool | None = None, epoch: int = 0
    ) -> RoomEntry:
        """Write an entry that causally follows all entries in this replica."""
        ordering = self.causal_order
        payload = entry.encode_payload(edits, derive_bytes(len(self.entries))[:16])
        room_entry = entry.sign_entry(
            payload,
            room_id=ordering.order[0].room_id if ordering.order else None,
            author=author,
            epoch=epoch,
            parents=ordering.tips,
            at_ms=START_MS + len(self.entries) * 60_000,
            is_chat=changes.is_chat_only([dict(room_entry) for room_entry in edits]) if is_chat is None else is_chat,
            coop_id=COOP,
            seed=derive_bytes(author[:20].hex()),
        )
        self.add_entry(room_entry, payload)
        return room_entry

    def apply_change(self, author: bytes, change_type: str, **fields: Any) -> RejectionReason | None:
        """Make one change. Return the rejection reason, or None if it was applied."""
        return self.get_rejections(self.write_entry(author, {"type": change_type, **fields}))[0]

    def put_item(self, author: bytes, kind: str, number: int = 0, **fields: Any) -> RejectionReason | None:
        """Set fields of the item with this number."""
        return self.apply_change(author, "upsert", kind=kind, key=item_key(number), set=fields)

    def get_rejections(self, room_entry: RoomEntry) -> list[RejectionReason | None]:
        """Return the rejection reason, or None, for each change in an entry."""
        return [line.reason for line in self.room.history if line.entry == room_entry]

    def get_item(self, number: int = 0) -> RoomItem:
        """Return the item with this number."""
        return self.room.items[item_key(number)]


def make_room(*invited: tuple[bytes, str]) -> RoomReplica:
    """Return a room created by the buyer, with the given participants invited."""
    replica = RoomReplica()
    assert replica.apply_change(BUYER, "create", title="Halve the energy bill", name="Anna's bakery") is None
    for party, role in invited:
        assert (
            replica.apply_change(BUYER, "invite", party=party, name=role.title(), role=role, history_access="all")
            is None
        )
    return replica


def copy_replica(replica: RoomReplica) -> RoomReplica:
    """Return a new replica with the same entries."""
    duplicate = RoomReplica()
    duplicate.merge(replica)
    return duplicate


def sync_replicas(*replicas: RoomReplica) -> None:
    """Give every replica the entries of all others."""
    for _ in range(2):
        for left, right in zip(replicas, (*replicas[1:], replicas[0]), strict=True):
            right.merge(left)
            left.merge(right)
