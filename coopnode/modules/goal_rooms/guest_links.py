"""Private links that let non-members take part in a goal room from a browser.

The link's token is the guest's only credential. The node stores its hash for lookup and an encrypted copy for emails
and sharing, so reading the database grants no access.
"""

from __future__ import annotations

import hashlib
from base64 import urlsafe_b64encode

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.core import keystore
from coopnode.core.context import NodeContext
from coopnode.modules.goal_rooms.service import MEMBER_SEAT
from coopnode.modules.goal_rooms.tables import GoalRoomTable, RoomGuestRow
from coopnode.protocol.goal_rooms.models import FIRST_STAFF_SEAT, GoalRoom
from coopnode.protocol.messaging import messages
from coopnode.storage import Transaction

TOKEN_BYTES = 21
GUEST_SEATS, STAFF_SEATS = range(MEMBER_SEAT + 1, FIRST_STAFF_SEAT), range(FIRST_STAFF_SEAT, 256)


def find_free_seat(context: NodeContext, room: GoalRoom, seats: range = GUEST_SEATS) -> int:
    """Return a seat that this node has never used in the room. Raises InvalidInputError if none is left."""
    for seat in seats:
        if messages.make_party_id(context.member_id, seat) not in room.participants:
            return seat
    raise InvalidInputError("No more guests can join this room through this site.")


def issue_guest_token(tx: Transaction, context: NodeContext, room_id: bytes, seat: int, email: str = "") -> str:
    """Create and return a guest's token, revoking any previous one."""
    token = urlsafe_b64encode(context.env.random_bytes(TOKEN_BYTES)).decode()
    ciphertext = keystore.encrypt_secret(
        context.keys, token.encode(), _get_encryption_context(room_id, seat), context.env.random_bytes
    )
    tx.table(GoalRoomTable).save_guest(RoomGuestRow(_hash_token(token), room_id, seat, ciphertext, email))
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
    try:
        return keystore.decrypt_secret(
            context.keys, guest.encrypted_token, _get_encryption_context(room_id, seat)
        ).decode()
    except keystore.SecretDecryptionError:
        return ""


def get_shareable_token(tx: Transaction, context: NodeContext, room: GoalRoom, viewer: bytes, seat: int) -> str:
    """Return the token of a guest's private link, or "" unless *viewer* is this node's member or invited the guest."""
    party = messages.make_party_id(context.member_id, seat)
    if (
        room.get_active_participant(party) is None
        or party == viewer
        or (viewer[-1] != MEMBER_SEAT and viewer != room.participants[party].side)
    ):
        return ""
    return load_guest_token(tx, context, room.room_id, seat)


def get_subscription_id(room_id: bytes, seat: int) -> bytes:
    """Return the ID of a guest's email subscription."""
    return room_id + bytes([seat])


def _hash_token(token: str) -> bytes:
    return hashlib.sha256(b"coopnode/room-link/v1\0" + token.encode(errors="replace")).digest()


def _get_encryption_context(room_id: bytes, seat: int) -> str:
    return f"link of room {room_id.hex()} seat {seat}"
