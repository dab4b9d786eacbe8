"""Limits on a guest's room until a member has answered in it.

Anyone can open a room, and what they store in it goes into the backups of the host and of every invited member. Even
deleted data takes up the backup's quota for weeks, so a stranger gets space only once a person has taken an interest.
"""

from __future__ import annotations

from coopnode.common.errors import InvalidInputError
from coopnode.modules.goal_rooms.service import LoadedRoom
from coopnode.protocol.goal_rooms.changes import ChangeKind
from coopnode.protocol.goal_rooms.models import GoalRoom, is_visitor_party
from coopnode.protocol.limits import KIB

MAX_UNANSWERED_BYTES = 32 * KIB
"""Size of the log at which guests must wait for an answer."""
_NOT_ANSWERS = (ChangeKind.LEAVE, ChangeKind.DECLINE, ChangeKind.NEW_KEY)


def is_answered(room: GoalRoom) -> bool:
    """Return whether a member has opened the room or contributed to it. Turning the guest away does not count."""
    return any(
        not is_visitor_party(record.entry.author) and (record.change or {}).get("type") not in _NOT_ANSWERS
        for record in room.history
    )


def check_size(loaded: LoadedRoom, party: bytes) -> None:
    """Raise InvalidInputError if a guest must wait for an answer before writing more."""
    if not is_visitor_party(party) or is_answered(loaded.room):
        return
    size = sum(len(decoded.entry.signed.body) + len(decoded.payload or b"") for decoded in loaded.entries.values())
    if size >= MAX_UNANSWERED_BYTES:
        raise InvalidInputError("You can add more once a seller has answered.")
