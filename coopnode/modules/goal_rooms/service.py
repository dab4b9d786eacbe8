"""Loading and writing of this node's copies of goal rooms.

Rooms can be read and written offline. Only a room's signed log entries are stored; its state is derived from them, so
it is the same on every node and after a restore. An entry whose ancestors have not all arrived is an *orphan*.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from threading import Lock, local
from typing import Any, NamedTuple

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.modules.goal_rooms.parsing import find_by_prefix
from coopnode.modules.goal_rooms.tables import GoalRoomTable, StoredRoomEntry
from coopnode.node.p2p.messaging.send_receive import MessageBox, require_can_send
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.goal_rooms import causal_order as room_causal_order
from coopnode.protocol.goal_rooms import changes, entry, visibility
from coopnode.protocol.goal_rooms import reducer as room_reducer
from coopnode.protocol.goal_rooms.causal_order import CausalOrder
from coopnode.protocol.goal_rooms.entry import RoomEntry
from coopnode.protocol.goal_rooms.models import GoalRoom, RoomParticipant
from coopnode.protocol.limits import KIB, MAX_ENTRY_CHANGES, MAX_ENTRY_PARENTS
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import get_party_member_id

MEMBER_SEAT = 0
"""The participant number (seat) of the member itself. All other numbers are guests hosted by its node."""
MAX_MEMBER_ENTRIES = 10_000
MAX_MEMBER_CHANGES = 20_000
MAX_MEMBER_BYTES = 64 * KIB * KIB
"""Per-member quota in a room, for both local and received entries, so that no member can fill it."""
MAX_CACHED_ENTRIES = 20_000
"""Cache size in entries. The most recently built room is always kept."""


class DecodedRoomEntry(NamedTuple):
    """A decoded entry of a room's log, with its payload (the encoded changes) if available."""

    entry: RoomEntry
    payload: bytes | None


@dataclass(frozen=True, slots=True, eq=False)
class LoadedRoom:
    """A goal room's state and its log entries in causal order. Shared between threads; do not mutate."""

    room: GoalRoom
    causal_order: CausalOrder
    entries: Mapping[bytes, DecodedRoomEntry]
    """All log entries by ID, including those whose ancestors are missing."""

    @property
    def room_id(self) -> bytes:
        """The 16-byte room ID."""
        return self.room.room_id

    def get_participant_name(self, party: bytes) -> str:
        """Return the unverified name in the room's log, or "". Pages show others by `participant_names`."""
        participant = self.room.participants.get(party)
        return "" if participant is None else participant.name

    def can_edit(self, party: bytes) -> bool:
        """Return whether the goal is open and the party is in the room."""
        return self.room.outcome is None and self.room.get_active_participant(party) is not None

    @property
    def orphans(self) -> list[DecodedRoomEntry]:
        """The room's log entries that cannot be applied yet, because earlier entries are missing."""
        return [decoded for entry_id, decoded in self.entries.items() if entry_id not in self.causal_order]

    def is_over_quota(self, member_id: bytes) -> bool:
        """Return whether a member has reached its limit of log entries, changes or bytes in this goal room."""
        own = [decoded for decoded in self.entries.values() if get_party_member_id(decoded.entry.author) == member_id]
        size = sum(len(decoded.entry.signed.body) + len(decoded.payload or b"") for decoded in own)
        change_count = sum(entry.count_changes(decoded.payload or b"") for decoded in own)
        return len(own) >= MAX_MEMBER_ENTRIES or change_count >= MAX_MEMBER_CHANGES or size >= MAX_MEMBER_BYTES


@dataclass(frozen=True, slots=True, eq=False)
class _CachedRoom:
    """A cached goal room. `ids` maps each log entry's ID to whether its payload was available at the time."""

    ids: Mapping[bytes, bool]
    entries: Mapping[bytes, DecodedRoomEntry]
    loaded: LoadedRoom | None
    causal_order: CausalOrder


class _WorkCounter(local):
    """Per-thread count of the changes applied while rebuilding goal rooms, used to rate-limit senders."""

    changes = 0


REDUCER_WORK = _WorkCounter()
_room_cache: OrderedDict[bytes, _CachedRoom] = OrderedDict()
"""Rooms by ID. A room's state depends only on its log entries, so transactions can share it."""
_lock = Lock()


def load_room(tx: Transaction, room_id: bytes) -> tuple[LoadedRoom | None, CausalOrder]:
    """Return a goal room and the causal order of its log entries. The room is None until its first entry arrives."""
    ids = tx.table(GoalRoomTable).get_entry_ids(room_id)
    with _lock:
        cached = _room_cache.get(room_id)
    if cached is None or cached.ids != ids:
        cached = _build_room(tx, room_id, ids, cached)
        _cache_room(room_id, cached)
    return cached.loaded, cached.causal_order


def _cache_room(room_id: bytes, cached: _CachedRoom) -> None:
    with _lock:
        _room_cache[room_id] = cached
        _room_cache.move_to_end(room_id)
        while len(_room_cache) > 1 and sum(len(other.ids) for other in _room_cache.values()) > MAX_CACHED_ENTRIES:
            _room_cache.popitem(last=False)


def _build_room(tx: Transaction, room_id: bytes, ids: Mapping[bytes, bool], cached: _CachedRoom | None) -> _CachedRoom:
    """Build a goal room's state from its log entries, reusing cached results where possible."""
    table = tx.table(GoalRoomTable)
    cached_entries = {} if cached is None else cached.entries
    entries = {key: decoded for key, decoded in cached_entries.items() if ids.get(key) is (decoded.payload is not None)}
    rows = map(table.get_entry, ids.keys() - entries.keys()) if entries else table.list_entries(room_id)
    new_entries = {row.entry_id: DecodedRoomEntry(entry.decode_entry(row.data), row.content) for row in rows}
    is_append_only = len(entries) == len(cached_entries)
    entries |= new_entries
    causal_order, room = _extend_room(cached, new_entries) if cached is not None and is_append_only else (None, None)
    applied = entries if causal_order is None else new_entries
    REDUCER_WORK.changes += sum(entry.count_changes(decoded.payload or b"") for decoded in applied.values())
    if causal_order is None:
        causal_order = room_causal_order.build_causal_order(decoded.entry for decoded in entries.values())
        room = room_reducer.reduce_room(causal_order, _collect_payloads(entries))
    return _CachedRoom(ids, entries, None if room is None else LoadedRoom(room, causal_order, entries), causal_order)


def _extend_room(
    cached: _CachedRoom, new_entries: Mapping[bytes, DecodedRoomEntry]
) -> tuple[CausalOrder | None, GoalRoom | None]:
    """Apply new log entries to a cached goal room, or return (None, None) if it needs a full rebuild."""
    if cached.loaded is None:
        return None, None
    entries = (decoded.entry for decoded in new_entries.values())
    if (causal_order := room_causal_order.extend_causal_order(cached.causal_order, entries)) is None:
        return None, None
    added = causal_order.order[len(cached.causal_order.order) :]
    room = room_reducer.reduce_incrementally(cached.loaded.room, causal_order, _collect_payloads(new_entries), added)
    return None if room is None else causal_order, room


def _collect_payloads(entries: Mapping[bytes, DecodedRoomEntry]) -> dict[bytes, bytes]:
    return {entry_id: decoded.payload for entry_id, decoded in entries.items() if decoded.payload is not None}


def require_room(tx: Transaction, context: NodeContext, room_id: bytes, seat: int = MEMBER_SEAT) -> LoadedRoom:
    """Return a room as visible to a local participant. Raises NotFoundError, or NodeError for a removed guest.

    A member who has left keeps their copy as it was. A guest's link shows nothing any more.
    """
    loaded = load_room(tx, room_id)[0]
    party = messages.make_party_id(context.member_id, seat)
    if loaded is None or (participant := loaded.room.participants.get(party)) is None:
        raise NotFoundError("Room not found. See `coopnode room list`.")
    if seat != MEMBER_SEAT and (not participant.is_active or tx.table(GoalRoomTable).is_removed(room_id)):
        raise NodeError("You are no longer in this room. Your contributions remain there.", status=403, code="removed")
    if participant.leave_entry_id is not None or (seat != MEMBER_SEAT and participant.chat_start_id is not None):
        return _restrict_to_participant(loaded, participant)
    return loaded


def _restrict_to_participant(loaded: LoadedRoom, participant: RoomParticipant) -> LoadedRoom:
    """Return a goal room with only the content that one participant may read."""
    causal_order = loaded.causal_order
    if participant.leave_entry_id is not None:
        visible_ids = causal_order.get_causal_past([participant.leave_entry_id])
        causal_order = room_causal_order.build_causal_order(
            room_entry for room_entry in causal_order.order if room_entry.entry_id in visible_ids
        )
    hidden = {
        room_entry.entry_id
        for room_entry in causal_order.order
        if room_entry.author != participant.party and visibility.is_withheld(participant, causal_order, room_entry)
    }
    payloads = _collect_payloads({key: decoded for key, decoded in loaded.entries.items() if key not in hidden})
    room = room_reducer.reduce_room(causal_order, payloads)
    assert room is not None, "the room was reducible with more payloads"
    return LoadedRoom(room, loaded.causal_order, loaded.entries)


def resolve_room(tx: Transaction, context: NodeContext, text: str, seat: int = MEMBER_SEAT) -> LoadedRoom:
    """Return the room matching an ID or title prefix. Raises NotFoundError or InvalidInputError."""
    titles = {row.room_id: row.title for row in tx.table(GoalRoomTable).list_summaries(seat)}
    # Any member can open a room whose title is what this one types for another.
    matches = find_by_prefix(titles, text, prefers_exact=False)
    if len(matches) > 1:
        raise InvalidInputError(
            "Several rooms begin with '{text}'. Enter more of the title, or an ID from `coopnode room list`.", text=text
        )
    if not matches:
        raise NotFoundError("Room '{text}' not found. See `coopnode room list`.", text=text)
    return require_room(tx, context, matches[0], seat)


# Writing


def create_room(mailbox: MessageBox, fields: Mapping[str, Any], *, seat: int = MEMBER_SEAT) -> LoadedRoom:
    """Create a room from the fields of a `create` change. Raises InvalidInputError or NodeError."""
    return _write_entry(mailbox, None, seat, [{"type": changes.ChangeKind.CREATE, **fields}])


def append_entry(
    mailbox: MessageBox, loaded: LoadedRoom, *new_changes: Mapping[str, Any], seat: int = MEMBER_SEAT
) -> LoadedRoom:
    """Append changes to a room's log, in one signed entry if they fit, and return the room. They are sent on commit.

    Raises InvalidInputError if any change is rejected; nothing is written then.
    """
    for start in range(0, len(new_changes), MAX_ENTRY_CHANGES):
        loaded = _write_entry(mailbox, loaded, seat, new_changes[start : start + MAX_ENTRY_CHANGES])
    return loaded


def _write_entry(
    mailbox: MessageBox, loaded: LoadedRoom | None, seat: int, new_changes: Sequence[Mapping[str, Any]]
) -> LoadedRoom:
    tx = mailbox.tx
    context = mailbox.context
    coop = context.require_coop()
    require_can_send(context)
    author = messages.make_party_id(context.member_id, seat)
    if loaded is not None and tx.table(GoalRoomTable).is_removed(loaded.room_id):
        raise InvalidInputError("You have been removed from this room.")
    if loaded is not None and loaded.is_over_quota(context.member_id):
        raise InvalidInputError("Your node has reached its quota in this room. Open a new room to continue.")
    raw_changes = [{name: _unwrap_enum(value) for name, value in change.items()} for change in new_changes]
    try:
        payload = entry.encode_payload(raw_changes, context.env.random_bytes(messages.SALT_BYTES))
        room_entry = entry.sign_entry(
            payload,
            room_id=None if loaded is None else loaded.room_id,
            author=author,
            epoch=context.publisher.get_epoch(tx),
            parents=[] if loaded is None else sorted(loaded.causal_order.tips)[:MAX_ENTRY_PARENTS],
            at_ms=context.env.now_ms(),
            is_chat=changes.is_chat_only(raw_changes),
            coop_id=coop.origin_id,
            seed=context.keys.signing_seed,
        )
    except ProtocolError as error:
        raise InvalidInputError(
            "This could not be saved: {detail}.", detail=error.detail, code=error.reason.value
        ) from error
    cached = _room_cache.get(room_entry.room_id)
    stored = StoredRoomEntry(room_entry.entry_id, room_entry.signed.to_bytes(), payload)
    tx.table(GoalRoomTable).add_entry(room_entry.room_id, stored, room_entry.at_ms)
    updated, _ = load_room(tx, room_entry.room_id)
    assert updated is not None, "a local entry has only stored parents"
    for record in updated.room.history:
        if record.entry.entry_id == room_entry.entry_id and record.reason is not None:
            if cached is not None:
                _cache_room(room_entry.room_id, cached)  # Drop the rejected entry from the cache.
            raise InvalidInputError(
                "This action is not possible: {detail}.", detail=record.detail, code=record.reason.value
            )
    tx.table(GoalRoomTable).add_room(room_entry.room_id, room_entry.at_ms)
    room_entries_added.run_with_disabled(tx, mailbox, room_entry.room_id, [room_entry.entry_id])
    return updated


def _unwrap_enum(value: Any) -> Any:
    """Replace an enum member with its value, since enums cannot be encoded."""
    return value.value if isinstance(value, StrEnum) else value


def ingest_entry(
    tx: Transaction, context: NodeContext, room_id: bytes, data: bytes, payload: bytes | None
) -> tuple[RoomEntry, bool] | None:
    """Store a received goal room log entry. Return (entry, whether the entry or its payload is new).

    Return None if the author is not known yet. Raises ProtocolError if the entry is invalid.
    """
    room_entry = entry.decode_entry(data)
    if room_entry.room_id != room_id:
        raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the entry belongs to another room")
    if tx.table(GoalRoomTable).has_entry_content(room_entry.entry_id):
        return room_entry, False
    identity = context.require_coop().get_identity(get_party_member_id(room_entry.author))
    if identity is None:
        return None  # It is requested again once another entry depends on it.
    entry.verify_entry(room_entry, context.require_coop().origin_id, identity)
    # The reducer validates the contents; others depend on the entry either way.
    entry.check_payload(room_entry, payload)
    stored = StoredRoomEntry(room_entry.entry_id, data, payload)
    return room_entry, tx.table(GoalRoomTable).add_entry(room_id, stored, context.env.now_ms())


@Hook
def room_entries_added(tx: Transaction, mailbox: MessageBox, room_id: bytes, new: Sequence[bytes]) -> None:
    """React to a goal room's log entries with the IDs *new*, whether written here or received."""
