"""The people who take part in a goal room through this node: guests and staff.

Guests are non-members who take part from a browser. The token of their private link is their only credential. The node
stores its hash for lookup and an encrypted copy for emails and sharing, so reading the database grants no access.

Staff are a member's users, who take part as its colleagues under their usernames. Only the room's log records who has
which seat, so that a restore loses nothing.
"""

from __future__ import annotations

import hashlib
import hmac
from base64 import urlsafe_b64encode
from dataclasses import replace

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.permissions import ROLE_PERMISSIONS, Permission, Role
from coopnode.modules.goal_rooms.service import MEMBER_SEAT
from coopnode.modules.goal_rooms.tables import GoalRoomTable, RoomGuestRow
from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import SecretDecryptionError, decrypt_secret, encrypt_secret
from coopnode.node.storage import Transaction
from coopnode.protocol.goal_rooms.models import FIRST_STAFF_SEAT, GoalRoom
from coopnode.protocol.messaging import messages
from coopnode.shop.users.tables.users import UserTable
from coopnode.shop.users.users import normalize_username

TOKEN_BYTES = 21
INVITATION_TAG_BYTES = 12
GUEST_SEATS = range(MEMBER_SEAT + 1, FIRST_STAFF_SEAT)
STAFF_SEATS = range(FIRST_STAFF_SEAT, 256)


def find_free_seat(context: NodeContext, room: GoalRoom, seats: range = GUEST_SEATS) -> int:
    """Return a seat that this node has never used in the room. Raises InvalidInputError if none is left."""
    for seat in seats:
        if messages.make_party_id(context.member_id, seat) not in room.participants:
            return seat
    raise InvalidInputError("No more guests can join this room through this site.")


def issue_guest_token(
    tx: Transaction, context: NodeContext, room_id: bytes, seat: int, email: str = "", user: str = ""
) -> str:
    """Create and return a guest's token, revoking any previous one. *user* is who invites a new guest."""
    token, ciphertext = create_token(context, _get_encryption_context(room_id, seat))
    previous = tx.table(GoalRoomTable).get_guest_by_seat(room_id, seat)
    guest = RoomGuestRow(_hash_token(token), room_id, seat, ciphertext, email, shown_to=user, email_entered_by=user)
    if previous is not None:
        guest = replace(
            guest,
            is_replacement=True,
            language=previous.language,
            is_email_from_link=previous.is_email_from_link,
            email_entered_by=previous.email_entered_by if email and email == previous.email else "",
        )
    tx.table(GoalRoomTable).save_guest(guest)
    return token


def require_guest_by_token(tx: Transaction, token: str) -> RoomGuestRow:
    """Return the guest who owns a token. Raises NotFoundError."""
    guest = tx.table(GoalRoomTable).get_guest(_hash_token(token))
    if guest is None:
        raise NotFoundError("This room link is invalid or has expired. Ask the operator of this shop for a new one.")
    return guest


def load_guest_token(tx: Transaction, context: NodeContext, room_id: bytes, seat: int) -> str:
    """Return a guest's token, or "" if there is no such guest or it cannot be decrypted."""
    if (guest := tx.table(GoalRoomTable).get_guest_by_seat(room_id, seat)) is None:
        return ""
    return decrypt_token(context, guest.encrypted_token, _get_encryption_context(room_id, seat))


def create_token(context: NodeContext, purpose: str) -> tuple[str, bytes]:
    """Return a new token for a private link, and its ciphertext."""
    token = urlsafe_b64encode(context.env.random_bytes(TOKEN_BYTES))
    return token.decode(), encrypt_secret(context.keys, token, purpose, context.env.random_bytes)


def decrypt_token(context: NodeContext, ciphertext: bytes | None, purpose: str) -> str:
    """Return a token, or "" if there is none or it cannot be decrypted."""
    try:
        return "" if ciphertext is None else decrypt_secret(context.keys, ciphertext, purpose).decode()
    except SecretDecryptionError:
        return ""


def get_shareable_token(tx: Transaction, context: NodeContext, room: GoalRoom, viewer: bytes, seat: int) -> str:
    """Return the token of a guest's private link, or "" unless *viewer* is this node's member or invited the guest."""
    party = messages.make_party_id(context.member_id, seat)
    if (
        room.get_active_participant(party) is None
        or party == viewer
        or (messages.is_guest_party(viewer) and viewer != room.participants[party].side)
    ):
        return ""
    return load_guest_token(tx, context, room.room_id, seat)


def get_subscription_id(room_id: bytes, seat: int) -> bytes:
    """Return the ID of a guest's email subscription."""
    return room_id + bytes([seat])


def is_current_invitation(guest: RoomGuestRow, tag: str) -> bool:
    """Return whether an emailed invitation's tag belongs to the guest's current link."""
    return hmac.compare_digest(tag.encode(errors="replace"), get_invitation_tag(guest).encode())


def get_invitation_tag(guest: RoomGuestRow) -> str:
    """Return what ties an emailed invitation to the guest's current link. The first has none, as in release 0.3."""
    return guest.token_hash[:INVITATION_TAG_BYTES].hex() if guest.is_replacement else ""


def _hash_token(token: str) -> bytes:
    return hashlib.sha256(b"coopnode/room-link/v1\0" + token.encode(errors="replace")).digest()


def _get_encryption_context(room_id: bytes, seat: int) -> str:
    return f"link of room {room_id.hex()} seat {seat}"


def find_party(room: GoalRoom, lead: bytes, user: str) -> bytes:
    """Return the party of one of a member's users, or the member's own (*lead*) if they are not in the room."""
    return next((other.party for other in room.list_staff(lead) if other.name == normalize_username(user)), lead)


def list_invitable(tx: Transaction, room: GoalRoom, lead: bytes) -> list[str]:
    """Return the users whom a participant can bring in. Guests have none."""
    names = {other.name.casefold() for other in room.participants.values() if other.is_active}
    users = tx.table(UserTable).list_all() if room.is_signer(lead) and not messages.is_guest_party(lead) else []
    allowed = (user for user in users if Permission.PURCHASING_WRITE in ROLE_PERMISSIONS[Role(user.role)])
    return [user.username for user in allowed if not user.is_disabled and user.username.casefold() not in names]
