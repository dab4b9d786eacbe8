"""A guest confirms an order through a link that is sent to their own address.

The shop's staff can see a guest's private link, so it alone must not bind the guest. The emailed link carries the
order's form, encrypted. It works until it expires or the private link is reset.
"""

from __future__ import annotations

from base64 import urlsafe_b64decode, urlsafe_b64encode

import msgspec

from coopnode.common.errors import InvalidInputError
from coopnode.modules.goal_rooms.notifications import get_notification_scope
from coopnode.modules.goal_rooms.tables import RoomGuestRow
from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import SecretDecryptionError, decrypt_secret, encrypt_secret
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.buyers.guests import email_quotas
from coopnode.shop.buyers.guests.email_quotas import EmailPurpose
from coopnode.shop.notifications.tables.notifications import DeliveryChannel, NotificationTable

CONFIRMATION_EVENT = "confirm_order"
VALID_DAYS = 3


class PendingOrder(msgspec.Struct, frozen=True, array_like=True):
    """The fields of an `accept_offer` action that awaits its confirmation."""

    fields: dict[str, str]
    until_ms: int


def request_confirmation(tx: Transaction, context: NodeContext, guest: RoomGuestRow, fields: dict[str, str]) -> None:
    """Queue the email to the address in *fields*. Raises NodeError if it cannot be sent."""
    now_ms = context.env.now_ms()
    sender = email_quotas.identify_client(context)
    if not email_quotas.reserve(tx, context, EmailPurpose.ORDER, fields["email"], sender):
        raise InvalidInputError("We cannot email this address now. Use an earlier email, or contact the seller.")
    content = msgspec.msgpack.encode(PendingOrder(fields, now_ms + VALID_DAYS * DAY_MS))
    ciphertext = encrypt_secret(context.keys, content, _get_label(guest), context.env.random_bytes)
    tx.table(NotificationTable).add(
        guest.room_id,
        get_notification_scope(guest.seat),
        CONFIRMATION_EVENT,
        now_ms,
        frozenset({DeliveryChannel.EMAIL}),
        sender,
        event_id=urlsafe_b64encode(ciphertext).decode().rstrip("="),
    )


def read_code(context: NodeContext, guest: RoomGuestRow, code: str) -> dict[str, str] | None:
    """Return the fields in the code of an emailed link, or None if it is invalid or has expired."""
    try:
        content = decrypt_secret(context.keys, urlsafe_b64decode(code + "=="), _get_label(guest))
    except (SecretDecryptionError, ValueError):
        return None
    order = msgspec.msgpack.decode(content, type=PendingOrder)
    return order.fields if context.env.now_ms() <= order.until_ms else None


def _get_label(guest: RoomGuestRow) -> str:
    return f"order of room guest {guest.token_hash.hex()}"
