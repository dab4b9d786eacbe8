"""Admission control and quotas for the goal room log entries that other nodes send.

Runs before a message is accepted and does not write to the database. Entries must come from current participants,
unless an already stored entry depends on them. Each member also has an hourly work budget, because a small entry that
builds on old history forces a costly rebuild of the room's state. See protocol/spec/goal-rooms.md.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from enum import IntEnum
from typing import Any
from weakref import WeakKeyDictionary

from coopnode.modules.goal_rooms import service
from coopnode.modules.goal_rooms.service import REDUCER_WORK, DecodedRoomEntry, LoadedRoom, load_room
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.protocol.durations import DAY_MS, HOUR_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.goal_rooms import entry
from coopnode.protocol.goal_rooms.changes import ChangeKind, RoomRole
from coopnode.protocol.limits import KIB
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id

MAX_ROOM_ENTRIES = 30_000
MAX_ROOM_CHANGES = 100_000
MAX_ROOM_BYTES = 256 * KIB * KIB
"""A room of this size accepts no more entries from others."""
MAX_ROOTLESS_BYTES = 16 * KIB * KIB
"""Limit for a room whose first entry is missing, so that its participants are unknown."""
MAX_NEW_ROOMS_PER_DAY = 200
"""New rooms accepted from one member per day. Their guests can open fewer, so that some are left for their own."""
MAX_WORK_PER_HOUR = 1_000_000
"""Room changes that one sender may make this node process per hour: about 30 seconds of work."""
_work_by_member: dict[tuple[bytes, bytes], tuple[int, int]] = {}
"""(own member ID, sender ID) -> (hour, room changes processed for that sender in it). Reset on restart."""
_pending_changes: WeakKeyDictionary[MessageBox, Counter[tuple[bytes, bytes]]] = WeakKeyDictionary()
"""(room ID, member ID) -> number of changes accepted in this transaction but not processed until its end."""


class RoomMembership(IntEnum):
    """A member's status in a goal room, combined with that of the guests it hosts: the lowest value applies."""

    ACTIVE = 0
    REMOVED = 1
    LEFT = 2
    NEVER_INVITED = 3


def get_room_membership(
    loaded: LoadedRoom, member_id: bytes, offered: Iterable[DecodedRoomEntry] = ()
) -> RoomMembership:
    """Return a member's status in a goal room, counting invitations and removals that are not applied yet.

    A log entry is not applied while earlier entries are missing, and a removed member never receives those. *offered*
    adds entries that were received but are not stored yet.
    """
    room = loaded.room
    statuses = dict[bytes, RoomMembership]()
    for participant in room.participants.values():
        if participant.leave_entry_id is None:
            statuses[participant.party] = RoomMembership.ACTIVE
        else:
            is_own = loaded.entries[participant.leave_entry_id].entry.author == participant.party
            statuses[participant.party] = RoomMembership.LEFT if is_own else RoomMembership.REMOVED
    sides = {party: participant.side for party, participant in room.participants.items()}
    orphans = sorted((*loaded.orphans, *offered), key=lambda decoded: (decoded.entry.at_ms, decoded.entry.entry_id))
    # The buyer's entries come first, because they decide who is a seller.
    for decoded in sorted(orphans, key=lambda decoded: decoded.entry.author != room.buyer):
        author = decoded.entry.author
        can_invite = sides.get(author) == author and statuses[author] is RoomMembership.ACTIVE
        for change in _decode_changes(decoded) if can_invite else ():
            if type(party := change.get("party")) is not bytes or party == room.buyer:
                continue
            if change.get("type") == ChangeKind.INVITE and statuses.get(party) is not RoomMembership.ACTIVE:
                is_seller = author == room.buyer and change.get("role") == RoomRole.SELLER
                statuses[party] = RoomMembership.ACTIVE
                sides[party] = party if is_seller else author
            elif change.get("type") == ChangeKind.REMOVE and author in (room.buyer, sides.get(party)):
                statuses[party] = RoomMembership.REMOVED
                for other in (other for other, side in sides.items() if side == party):
                    statuses[other] = RoomMembership.REMOVED
    return min(
        (status for party, status in statuses.items() if get_party_member_id(party) == member_id),
        default=RoomMembership.NEVER_INVITED,
    )


def _decode_changes(decoded: DecodedRoomEntry) -> Sequence[Mapping[str, Any]]:
    """Return the changes in a goal room log entry, or none if its payload is invalid."""
    try:
        return entry.decode_payload(decoded.entry, decoded.payload or b"")
    except ProtocolError:
        return ()


@contextmanager
def charge_work_to(mailbox: MessageBox, member_id: bytes) -> Iterator[None]:
    """Count the goal room changes processed inside the `with` block toward a member's hourly rate limit."""
    before = REDUCER_WORK.changes
    try:
        yield
    finally:
        key = (mailbox.context.member_id, member_id)
        hour = mailbox.context.env.now_ms() // HOUR_MS
        _work_by_member[key] = hour, _get_work_used(mailbox.context, member_id) + REDUCER_WORK.changes - before


def _get_work_used(context: NodeContext, member_id: bytes) -> int:
    hour, changes = _work_by_member.get((context.member_id, member_id), (0, 0))
    return changes if hour == context.env.now_ms() // HOUR_MS else 0


def admit_message(mailbox: MessageBox, message: DirectMessage) -> None:
    """Reject a direct message about a goal room if it exceeds a quota. The sender retries later."""
    with charge_work_to(mailbox, message.member_id):
        _check_admission(mailbox, message)


def _check_admission(mailbox: MessageBox, message: DirectMessage) -> None:
    rooms = mailbox.tx.table(GoalRoomTable)
    room_id = message.body["room"]
    sender = message.member_id
    own_id = mailbox.context.member_id
    if sender != own_id and "part" in message.body and not rooms.is_erased(room_id):
        known = load_room(mailbox.tx, room_id)[0]
        if known is None or get_room_membership(known, sender) is RoomMembership.NEVER_INVITED:
            raise ProtocolError(RejectionReason.NOT_A_PARTY, "you are not in this room")
    if sender == own_id or "entries" not in message.body:
        return
    if not rooms.has_room(room_id):
        if rooms.count_rooms_from_member(mailbox.context.env.now_ms() - DAY_MS, sender) >= MAX_NEW_ROOMS_PER_DAY:
            raise ProtocolError(RejectionReason.QUOTA, "daily limit of new rooms from this sender reached")
        return
    count, size = rooms.get_size(room_id)
    if count >= MAX_ROOM_ENTRIES or size >= MAX_ROOM_BYTES:
        raise ProtocolError(RejectionReason.QUOTA, "this room is full on this node")
    loaded, causal_order = load_room(mailbox.tx, room_id)
    if loaded is None:
        if size >= MAX_ROOTLESS_BYTES and all(decoded.entry.parents for decoded in _decode_entries(message)):
            raise ProtocolError(RejectionReason.QUOTA, "the first entry of this room has not arrived yet")
        return
    # Cap each member's share, so that one member cannot fill the room for everyone.
    change_counts = _count_changes_by_member(loaded.entries.values()).values()
    if sum(min(count, service.MAX_MEMBER_CHANGES) for count in change_counts) >= MAX_ROOM_CHANGES:
        raise ProtocolError(RejectionReason.QUOTA, "this room is full on this node")
    offered = [decoded for decoded in _decode_entries(message) if decoded.entry.entry_id not in loaded.entries]
    membership_entries = [
        decoded
        for decoded in offered
        if any(change.get("type") in (ChangeKind.INVITE, ChangeKind.REMOVE) for change in _decode_changes(decoded))
        and _is_authentic(mailbox.context, decoded)
    ]
    if offered and get_room_membership(loaded, own_id, membership_entries) is RoomMembership.NEVER_INVITED:
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "no one on this node was invited to this room")
    new = [decoded for decoded in offered if decoded.entry.entry_id not in causal_order.missing]
    if not new:
        return
    if get_room_membership(loaded, sender, membership_entries) is not RoomMembership.ACTIVE:
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "you are not in this room")
    if _get_work_used(mailbox.context, sender) >= MAX_WORK_PER_HOUR:
        raise ProtocolError(RejectionReason.QUOTA, "too many entries with old parents; retry in an hour")
    incoming = _count_changes_by_member(new)
    pending = _pending_changes.setdefault(mailbox, Counter())
    exceeds_quota = any(
        pending[room_id, decoded] + count > service.MAX_MEMBER_CHANGES for decoded, count in incoming.items()
    )
    if exceeds_quota or any(loaded.is_over_quota(decoded) for decoded in incoming):
        raise ProtocolError(RejectionReason.QUOTA, "a member has reached their quota in this room")
    pending.update({(room_id, decoded): count for decoded, count in incoming.items()})


def _count_changes_by_member(entries: Iterable[DecodedRoomEntry]) -> Counter[bytes]:
    """Count the changes in goal room log entries, grouped by the member who signed them."""
    counts = Counter[bytes]()
    for decoded in entries:
        counts[get_party_member_id(decoded.entry.author)] += entry.count_changes(decoded.payload or b"")
    return counts


def _decode_entries(message: DirectMessage) -> list[DecodedRoomEntry]:
    """Return the goal room log entries in a message. Malformed ones are skipped here and reported later."""
    entries = []
    for data, payload in message.body["entries"]:
        with suppress(ProtocolError):
            entries.append(DecodedRoomEntry(entry.decode_entry(data), payload))
    return entries


def _is_authentic(context: NodeContext, decoded: DecodedRoomEntry) -> bool:
    """Return whether a goal room log entry and its payload are validly signed by their author."""
    coop = context.require_coop()
    identity = coop.get_identity(get_party_member_id(decoded.entry.author))
    try:
        if identity is None or decoded.payload is None:
            return False
        entry.verify_entry(decoded.entry, coop.origin_id, identity)
        entry.decode_payload(decoded.entry, decoded.payload)
    except ProtocolError:
        return False
    return True
