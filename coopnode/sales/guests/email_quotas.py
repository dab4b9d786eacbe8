"""Quotas per recipient, sender and site on email to addresses whose owners have not asked for it.

Such an email leaves the node only with a reservation. A form makes one in advance, so that it can show an error.
Otherwise it is made on sending, and an email over a quota waits. Each purpose has its own quotas, so that a flood of
one kind stops no other. Addresses and senders are stored only as keyed hashes.
"""

from __future__ import annotations

from enum import StrEnum
from functools import partial
from typing import NamedTuple

from coopnode.common.clients import current_client
from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.core import keystore
from coopnode.core.context import NodeContext
from coopnode.protocol.durations import DAY_MS, HOUR_MS
from coopnode.storage import Transaction

KEY_BYTES = 16
MAX_REPEATS_PER_HOUR = 5
_REPEAT = "repeat"
BASE_CHECKOUTS_PER_HOUR = 60
"""The quotas per sender and site grow in proportion if `guest_checkouts_per_hour` is higher than this."""


class EmailPurpose(StrEnum):
    """Why an unconfirmed address is emailed."""

    ORDER = "order"
    PAYMENT = "payment"
    """Payment details for an order that was placed on another member's site."""
    BILLING = "billing"
    WITHDRAWAL = "withdrawal"
    WITHDRAWAL_LINK = "withdrawal_link"
    SIGN_IN = "sign_in"
    INVITATION = "invitation"
    UPDATES = "updates"
    """A request for consent to updates about a goal room or a report."""


class EmailQuota(NamedTuple):
    """Numbers of emails: per day to one recipient, and per `window_ms` to all."""

    per_recipient_and_sender: int
    per_recipient: int
    per_sender: int
    per_site: int
    window_ms: int = HOUR_MS


QUOTAS = {
    EmailPurpose.ORDER: EmailQuota(3, 12, 30, 120),  # more than the site takes checkouts
    EmailPurpose.PAYMENT: EmailQuota(5, 12, 60, 300),
    EmailPurpose.BILLING: EmailQuota(40, 200, 120, 600),
    EmailPurpose.WITHDRAWAL: EmailQuota(7, 12, 20, 120),
    EmailPurpose.WITHDRAWAL_LINK: EmailQuota(5, 5, 20, 60),
    EmailPurpose.SIGN_IN: EmailQuota(3, 3, 30, 60),
    EmailPurpose.INVITATION: EmailQuota(3, 3, 20, 100, DAY_MS),
    EmailPurpose.UPDATES: EmailQuota(3, 3, 20, 60),
}
_UNRELATED_TO_ORDERS = (EmailPurpose.SIGN_IN, EmailPurpose.INVITATION, EmailPurpose.UPDATES)
"""These share one quota per recipient."""


class EmailQuotaError(NodeError):
    """The sender's or the site's quota is used up."""


def hash_address(context: NodeContext, address: str) -> str:
    """Return the key of a normalized address. Case, dots and a "+" suffix do not make it a different one."""
    name, _, host = address.casefold().rpartition("@")
    mailbox = name.partition("+")[0].replace(".", "")
    return keystore.derive_secret(context.keys, f"email address {mailbox}@{host}")[: 2 * KEY_BYTES]


def identify_client(context: NodeContext) -> str:
    """Return the current HTTP client as a sender; "" for this machine, which has no quota of its own."""
    client = current_client.get()
    return client and keystore.derive_secret(context.keys, f"email sender {client}")[: 2 * KEY_BYTES]


def reserve(tx: Transaction, context: NodeContext, purpose: EmailPurpose, address: str, sender: str) -> bool:
    """Count one email. Returns False if the address is blocked or has had too many, which the sender must not learn.

    Raises:
        EmailQuotaError: The sender or the site has sent too many. Nothing is counted.
    """
    table, quota, now_ms = tx.email_subscriptions, QUOTAS[purpose], context.env.now_ms()
    scale = max(1.0, context.config.guest_checkouts_per_hour / BASE_CHECKOUTS_PER_HOUR)
    total, by_sender = table.count_reservations([purpose], sender, now_ms - quota.window_ms)
    if total >= scale * quota.per_site or (sender and by_sender >= scale * quota.per_sender):
        message = Message(
            "Too many emails of this kind have been sent. Try again after {time:datetime}.",
            time=now_ms + quota.window_ms,
        )
        raise EmailQuotaError(message, status=429, code="too_many_emails").for_field("email")
    address_key = hash_address(context, address)
    purposes = _UNRELATED_TO_ORDERS if purpose in _UNRELATED_TO_ORDERS else (purpose,)
    total, by_sender = table.count_reservations(purposes, sender, now_ms - DAY_MS, address_key)
    is_limited = total >= quota.per_recipient or by_sender >= quota.per_recipient_and_sender
    if is_limited or table.is_blocked(address_key, now_ms):
        return False
    table.add_reservation(purpose, address_key, sender, now_ms)
    return True


def try_reserve(
    tx: Transaction, context: NodeContext, purpose: EmailPurpose, address: str, sender: str | None = None
) -> bool:
    """Like `reserve`, but return False for any quota. The default sender is the current client."""
    try:
        return reserve(tx, context, purpose, address, identify_client(context) if sender is None else sender)
    except EmailQuotaError:
        return False


def claim(tx: Transaction, context: NodeContext, purpose: EmailPurpose, address: str, sender: str, job_id: int) -> bool:
    """Return whether a job may send its email now, using up a reservation. Its retries use the same one."""
    use = partial(tx.email_subscriptions.use_reservation, purpose, hash_address(context, address), job_id)
    return use() or (try_reserve(tx, context, purpose, address, sender) and use())


def reserve_repeat(tx: Transaction, context: NodeContext, address: str, content: str) -> bool:
    """Count an email to an account's address. Returns False if it has had the same *content* too often this hour."""
    table, address_key, now_ms = tx.email_subscriptions, hash_address(context, address), context.env.now_ms()
    content_key = keystore.derive_secret(context.keys, f"email content {address} {content}")[: 2 * KEY_BYTES]
    if table.count_reservations([_REPEAT], content_key, now_ms - HOUR_MS, address_key)[1] >= MAX_REPEATS_PER_HOUR:
        return False
    table.add_reservation(_REPEAT, address_key, content_key, now_ms)
    return True
