"""Staff in goal rooms: a member's users, who take part as its colleagues under their usernames.

Only the room's log records who has which seat, so that a restore loses nothing.
"""

from __future__ import annotations

from coopnode.accounts.users import normalize_username
from coopnode.common.permissions import ROLE_PERMISSIONS, Permission, Role
from coopnode.protocol.goal_rooms.models import GoalRoom
from coopnode.storage import Transaction


def find_party(room: GoalRoom, lead: bytes, user: str) -> bytes:
    """Return the party of one of a member's users, or the member's own (*lead*) if they are not in the room."""
    return next((other.party for other in room.list_staff(lead) if other.name == normalize_username(user)), lead)


def list_invitable(tx: Transaction, room: GoalRoom, lead: bytes) -> list[str]:
    """Return the users whom a participant can bring in. Guests have none."""
    names = {other.name.casefold() for other in room.participants.values() if other.is_active}
    users = tx.users.list_all() if room.is_signer(lead) and not lead[-1] else []
    allowed = (user for user in users if Permission.PURCHASING_WRITE in ROLE_PERMISSIONS[Role(user.role)])
    return [user.username for user in allowed if not user.is_disabled and user.username.casefold() not in names]
