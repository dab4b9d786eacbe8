"""Who may edit or delete an item of a goal room on this node.

The protocol accepts more, and rejecting others' entries would split a room between releases. What another node writes
against these rules therefore takes effect, and `revisions` shows it.
"""

from __future__ import annotations

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.protocol.goal_rooms.changes import ITEM_SCHEMAS
from coopnode.protocol.goal_rooms.models import GoalRoom, RoomItem


def is_accepted(item: RoomItem) -> bool:
    """Return whether an item is a commitment whose assignee has accepted its current version."""
    return item.is_answered and item.get("response") == "accepted"


def _find_denial(room: GoalRoom, party: bytes, item: RoomItem, *, is_deletion: bool = False) -> Message | None:
    """Return why a participant may not change an item, or None. All may edit what concerns only the buyer's side."""
    if party == room.buyer or any(staff.party == party for staff in room.list_staff(room.buyer)):
        return None
    if is_accepted(item):
        return Message("This commitment has been accepted. Ask the buyer to change or delete it.")
    owners = (room.participants.get(owner) for owner in (item.author, item.get("assignee")))
    sides = {owner.side for owner in owners if owner is not None}
    side = room.participants[party].side
    is_shared = side == room.buyer or sides == {room.buyer}
    if side in sides or (is_shared and not is_deletion):
        return None
    return Message("This item belongs to another participant. Ask its author or the buyer to change it.")


def can_edit(room: GoalRoom, party: bytes, item: RoomItem) -> bool:
    """Return whether a participant may edit an item while its goal is open."""
    if ITEM_SCHEMAS[item.kind].is_author_only:
        return party == item.author
    return _find_denial(room, party, item) is None


def require_access(room: GoalRoom, party: bytes, item: RoomItem, *, is_deletion: bool = False) -> None:
    """Raise InvalidInputError if a participant may not change an item."""
    if (denial := _find_denial(room, party, item, is_deletion=is_deletion)) is not None:
        raise InvalidInputError(denial, code="not_entitled")
