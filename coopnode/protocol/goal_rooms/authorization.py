"""Write authorization for goal rooms: rejects log entries by non-participants or signed with a replaced key.

A former participant, or someone who stole an old key, could attach new entries to an earlier point in the log, when
they still had access. Entries concurrent with a participant's departure or key rotation are therefore rejected too. See
protocol/spec/goal-rooms.md.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.goal_rooms import changes
from coopnode.protocol.goal_rooms.causal_order import CausalOrder
from coopnode.protocol.goal_rooms.changes import ChangeKind
from coopnode.protocol.goal_rooms.entry import RoomEntry
from coopnode.protocol.goal_rooms.models import GoalRoom, RoomChange, RoomParticipant
from coopnode.protocol.messaging.messages import get_party_member_id


class EntryAuthorizer:
    """Rejects goal room log entries whose author had left the room or had replaced the signing key."""

    def __init__(self, room: GoalRoom, causal_order: CausalOrder, entries: Sequence[RoomEntry]) -> None:
        """Prepare to check *entries*: either the goal room's whole log in causal order, or a suffix of it."""
        self._room = room
        self._causal_order = causal_order
        self._first = len(causal_order.order) - len(entries)
        self._entries = entries
        self._descendants: list[int] | None = None

    def index_events(self, payloads: Mapping[bytes, Any]) -> bool:
        """Record which new entries in a goal room's log remove a participant or rotate a key.

        Returns False if such an entry is concurrent with an earlier one, which it may invalidate. The caller must then
        rebuild the room's state.
        """
        is_sequential = self._index_keys(payloads)
        departures = [entry for entry in self._entries if self._index_departures(entry, payloads[entry.entry_id])]
        return is_sequential and all(self._causal_order.has_seen_all(entry.entry_id) for entry in departures)

    def _index_keys(self, payloads: Mapping[bytes, Any]) -> bool:
        """Record which signing key each new log entry uses and which entries announce a key rotation.

        Returns False if a rotation may invalidate entries that were already applied.
        """
        room = self._room
        is_sequential = True
        rotations = dict[bytes, dict[int, int]]()
        for entry in self._entries:
            key_number = entry.key_number
            if not key_number:
                continue
            member_id = get_party_member_id(entry.author)
            bit = self._causal_order.get_bit(entry.entry_id)
            uses = room.key_uses.setdefault(member_id, {})
            uses[key_number] = uses.get(key_number, 0) | bit
            if any(_is_valid_change(ChangeKind.NEW_KEY, change) for change in _get_changes(payloads[entry.entry_id])):
                # A repeated announcement may have seen more.
                is_repeat = bool(room.key_rotations.get(member_id, {}).get(key_number))
                is_sequential = is_sequential and not is_repeat and self._causal_order.has_seen_all(entry.entry_id)
                masks = rotations.setdefault(member_id, {})
                masks[key_number] = masks.get(key_number, 0) | bit
        for member_id, masks in rotations.items():
            recorded = room.key_rotations.setdefault(member_id, {})
            for key_number in sorted(masks, reverse=True):  # Newest first: a thief can announce a stolen key too.
                recorded[key_number] = recorded.get(key_number, 0) | self._filter_excluded(
                    member_id, key_number, masks[key_number]
                )
        return is_sequential

    def _index_departures(self, entry: RoomEntry, payload: Any) -> bool:
        """Record which participants a log entry removes from the room, and return whether there are any.

        An entry signed with a key that its author has since replaced has no effect.
        """
        departures = self._room.departures
        departed = {party for change in _get_changes(payload) if (party := _get_departing_party(entry.author, change))}
        if not departed or self._find_key_error(entry) is not None:
            return False
        for party in departed:
            key = party, entry.author
            departures[key] = departures.get(key, 0) | self._causal_order.get_bit(entry.entry_id)
        return True

    def _get_departures(self, participant: RoomParticipant) -> int:
        """Return a bitmask of the entries by authorized parties that end a participation or that of its side's lead."""
        room = self._room
        mask = 0
        for party in {participant.party, participant.side} - {room.buyer}:
            for author in (party, participant.side, room.buyer):
                mask |= room.departures.get((party, author), 0)
        return mask

    def _filter_excluded(self, member_id: bytes, key_number: int, mask: int) -> int:
        """Filter *mask*, a bitmask of log entries signed with one key, to the entries that are still valid.

        If the member has replaced the key, only ancestors of the entry that announced the new key are valid.
        """
        remaining = 0
        while mask:
            position = mask.bit_length() - 1
            mask ^= 1 << position
            remaining |= 0 if self._is_excluded(member_id, key_number, position) else 1 << position
        return remaining

    def _is_excluded(self, member_id: bytes, key_number: int, position: int) -> bool:
        """Return whether the log entry at *position* is invalid because its signing key was replaced.

        It stays valid only if, for each newer key of the member, it is an ancestor of an entry that announces that key.
        """
        rotations = self._room.key_rotations.get(member_id, {})
        return any(
            later > key_number and mask and not mask & self._get_descendants(position)
            for later, mask in rotations.items()
        )

    def _get_descendants(self, position: int) -> int:
        """Return a bitmask of the log entry at *position* in the causal order and all its descendants."""
        if self._descendants is None:
            self._descendants = self._causal_order.compute_descendants(self._first)
        return self._descendants[position - self._first]

    def check_key(self, entry: RoomEntry) -> None:
        """Reject a goal room log entry signed with a key that its author has replaced."""
        error = self._find_key_error(entry)
        if error is not None:
            raise error

    def _find_key_error(self, entry: RoomEntry) -> ProtocolError | None:
        member_id = get_party_member_id(entry.author)
        key_number = entry.key_number
        uses = self._room.key_uses.get(member_id, {})
        if any(
            later > key_number and self._causal_order.has_seen_any(entry.entry_id, mask) for later, mask in uses.items()
        ):
            return ProtocolError(RejectionReason.SUPERSEDED, "the author had already changed their key")
        if self._is_excluded(member_id, key_number, self._causal_order.get_bit(entry.entry_id).bit_length() - 1):
            return ProtocolError(
                RejectionReason.SUPERSEDED, "the entry is signed with a key that its author has replaced"
            )
        return None

    def check_author(self, entry: RoomEntry) -> None:
        """Reject a goal room log entry whose author was not a participant when writing it.

        An entry concurrent with its author's departure is also rejected, unless the author was invited again.
        """
        if not entry.parents:
            return
        participant = self._room.participants.get(entry.author)
        causal_order = self._causal_order
        if participant is None or not causal_order.has_seen(entry.entry_id, participant.join_entry_id):
            raise ProtocolError(RejectionReason.NOT_A_PARTY, "the author is not in this room")
        if participant.leave_entry_id is not None and causal_order.has_seen(entry.entry_id, participant.leave_entry_id):
            raise ProtocolError(RejectionReason.NOT_A_PARTY, "the author has left this room")
        departures = causal_order.filter_unseen(
            participant.join_entry_id,
            causal_order.filter_unseen(entry.entry_id, self._get_departures(participant)),
        )
        if departures and departures & ~self._get_descendants(causal_order.get_bit(entry.entry_id).bit_length() - 1):
            raise ProtocolError(
                RejectionReason.NOT_A_PARTY, "the author left this room before anyone had seen this entry"
            )


def _get_changes(payload: Any) -> Sequence[RoomChange]:
    """Return the changes in a goal room log entry's payload, or none if the payload is withheld or invalid."""
    return payload if type(payload) is list else ()


def _get_departing_party(author: bytes, change: RoomChange) -> bytes | None:
    """Return the participant who leaves or is removed by a goal room change, if any."""
    if _is_valid_change(ChangeKind.REMOVE, change):
        return bytes(change["party"])
    return author if _is_valid_change(ChangeKind.LEAVE, change) else None


def _is_valid_change(kind: ChangeKind, change: RoomChange) -> bool:
    """Return whether a goal room change is well-formed and of the given kind."""
    try:
        return change.get("type") == kind and changes.validate_change(change) is kind
    except ProtocolError:
        return False
