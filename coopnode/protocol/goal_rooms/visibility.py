"""Visibility rules for a goal room's log entries, and which entries a node must forward.

Authors send their entries to all current participants. An inviter also sends the newcomer the earlier history.
Every message is encrypted with a fresh key, so former participants cannot read later entries. See
protocol/spec/goal-rooms.md.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import IntEnum

from coopnode.protocol.goal_rooms.causal_order import CausalOrder
from coopnode.protocol.goal_rooms.entry import RoomEntry
from coopnode.protocol.goal_rooms.models import GoalRoom, RoomParticipant
from coopnode.protocol.messaging.messages import get_party_member_id


class EntryVisibility(IntEnum):
    """How much of a room log entry a participant may receive."""

    NONE = 0
    HEADER_ONLY = 1
    """The entry without its payload."""
    FULL = 2


def get_active_members(room: GoalRoom) -> frozenset[bytes]:
    """Return the members whose nodes have an active participant in the room."""
    return frozenset(
        get_party_member_id(participant.party) for participant in room.participants.values() if participant.is_active
    )


def get_visibility(room: GoalRoom, causal_order: CausalOrder, member_id: bytes, entry: RoomEntry) -> EntryVisibility:
    """Return whether a member's node may receive a room log entry in full, in part or not at all."""
    if get_party_member_id(entry.author) == member_id:
        return EntryVisibility.FULL
    participants = [
        participant for participant in room.participants.values() if get_party_member_id(participant.party) == member_id
    ]
    return max(
        (_get_participant_visibility(participant, causal_order, entry) for participant in participants),
        default=EntryVisibility.NONE,
    )


def _get_participant_visibility(
    participant: RoomParticipant, causal_order: CausalOrder, entry: RoomEntry
) -> EntryVisibility:
    if participant.leave_entry_id is not None and not causal_order.has_seen(participant.leave_entry_id, entry.entry_id):
        return EntryVisibility.NONE  # They may see their own departure, but nothing later.
    return EntryVisibility.HEADER_ONLY if is_withheld(participant, causal_order, entry) else EntryVisibility.FULL


def is_withheld(participant: RoomParticipant, causal_order: CausalOrder, entry: RoomEntry) -> bool:
    """Return whether a room log entry is chat from before the part of the history that a participant may read."""
    # Chat written without knowledge of the newcomer was not addressed to them.
    start_id = participant.chat_start_id
    return entry.is_chat and start_id is not None and not causal_order.has_seen(entry.entry_id, start_id)


def get_entries_to_forward(
    room: GoalRoom, causal_order: CausalOrder, sender: bytes, member_id: bytes
) -> list[RoomEntry]:
    """Return the room log entries that member *sender* must send to *member_id*.

    These are the sender's own entries and, if the sender invited that member, the history before the invitation. A
    member who left gets only the entries up to and including their removal.
    """
    if member_id == sender:
        return []
    invitations = [
        participant.join_entry_id
        for participant in room.participants.values()
        if participant.is_active
        and get_party_member_id(participant.party) == member_id
        and _get_author_member(causal_order, participant.join_entry_id) == sender
    ]
    causal_past = causal_order.get_causal_past(invitations)
    candidates = [
        entry
        for entry in causal_order.order
        if get_party_member_id(entry.author) == sender or entry.entry_id in causal_past
    ]
    return [
        entry
        for entry in candidates
        if get_visibility(room, causal_order, member_id, entry) is not EntryVisibility.NONE
    ]


def get_requested_entries(
    causal_order: CausalOrder, requested_ids: Iterable[bytes], known_ids: Iterable[bytes]
) -> list[RoomEntry]:
    """Return the requested room log entries and their ancestors, except those the requester already has."""
    needed = causal_order.get_causal_past(requested_ids)
    present = causal_order.get_causal_past(known_ids)
    return [entry for entry in causal_order.order if entry.entry_id in needed and entry.entry_id not in present]


def _get_author_member(causal_order: CausalOrder, entry_id: bytes) -> bytes:
    return next((get_party_member_id(entry.author) for entry in causal_order.order if entry.entry_id == entry_id), b"")
