"""Quotas per recipient, sender and site on email to addresses whose owners have not asked for it.

Such an email leaves the node only with a reservation. A form makes one in advance, so that it can show an error.
Otherwise it is made on sending, and an email over a quota waits. Each purpose has its own quotas, so that a flood of
one kind stops no other, and each sender gets only a share of them; see `common.quotas`. Addresses and senders are
stored only as keyed hashes.
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import StrEnum
from functools import partial
from typing import NamedTuple

from coopnode.common.clients import NAMED, Party, current_client, list_parties, pseudonymize
from coopnode.common.config import DEFAULT_GUEST_CHECKOUTS_PER_HOUR
from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.common.quotas import Quota
from coopnode.node.state import refusals
from coopnode.node.state.context import NodeContext
from coopnode.node.state.refusals import RefusalKind
from coopnode.node.state.vault import derive_secret
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS, HOUR_MS
from coopnode.shop.notifications.tables.email_subscriptions import EmailSubscriptionTable

KEY_BYTES = 16
MAX_REPEATS_PER_HOUR = 5
_REPEAT = "repeat"


class EmailPurpose(StrEnum):
    """Why an unconfirmed address is emailed."""

    ORDER = "order"
    ORDER_UPDATE = "order_update"
    ORDER_RECEIPT = "order_receipt"
    """Confirms a guest's cancellation or return request. Anyone can cause these, unlike a seller's updates."""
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
    """Numbers of emails, in total and from one sender: per day to one recipient, and per `window_ms` to all."""

    recipient: Quota
    site: Quota
    """Grows in proportion if `guest_checkouts_per_hour` is higher than its default."""
    window_ms: int = HOUR_MS


QUOTAS = {
    EmailPurpose.ORDER: EmailQuota(Quota(32, 8), Quota(4_000, 200)),  # what guests and accounts can check out together
    EmailPurpose.ORDER_RECEIPT: EmailQuota(Quota(32, 8), Quota(2_000, 100)),
    # The sender of these three is a member: the seller, or the site through which all of a shop's orders may come.
    # Updates wait for their confirmation, so the orders that strangers can place in a day do not use these up.
    EmailPurpose.ORDER_UPDATE: EmailQuota(Quota(600, 150), Quota(40_000, 10_000)),
    EmailPurpose.PAYMENT: EmailQuota(Quota(12, 5), Quota(3_000, 1_000)),
    EmailPurpose.BILLING: EmailQuota(Quota(200, 40), Quota(3_000, 1_000)),
    EmailPurpose.WITHDRAWAL: EmailQuota(Quota(28, 7), Quota(120, 20)),
    EmailPurpose.WITHDRAWAL_LINK: EmailQuota(Quota(20, 5), Quota(120, 20)),
    EmailPurpose.SIGN_IN: EmailQuota(Quota(12, 3), Quota(2_000, 100)),
    EmailPurpose.INVITATION: EmailQuota(Quota(3, 3), Quota(100, 20), DAY_MS),
    EmailPurpose.UPDATES: EmailQuota(Quota(12, 3), Quota(200, 20)),
}
_UNRELATED_TO_ORDERS = (EmailPurpose.SIGN_IN, EmailPurpose.INVITATION, EmailPurpose.UPDATES)
"""These share one quota per recipient."""


class EmailQuotaError(NodeError):
    """The sender's or the site's quota is used up."""


def hash_address(context: NodeContext, address: str) -> str:
    """Return the key of a normalized address. Case and a "+" suffix do not make it a different one."""
    name, _, host = address.casefold().rpartition("@")
    mailbox = name.partition("+")[0]
    return derive_secret(context.keys, f"email address {mailbox}@{host}")[: 2 * KEY_BYTES]


def _hash_recipient(context: NodeContext, address: str) -> str:
    """Return the key for quotas, which also ignores dots. A block must not: at many hosts, that is another person."""
    name, _, host = address.rpartition("@")
    return hash_address(context, f"{name.replace('.', '')}@{host}")


def identify_client(context: NodeContext) -> str:
    """Return the current HTTP client as a sender; "" for this machine, which has no quota of its own."""
    return pseudonymize(
        current_client.get(), lambda name: derive_secret(context.keys, f"email sender {name}")[:KEY_BYTES]
    )


def reserve(tx: Transaction, context: NodeContext, purpose: EmailPurpose, address: str, sender: str) -> bool:
    """Count one email. Returns False if the address is blocked or has had too many, which the sender must not learn.

    Raises:
        EmailQuotaError: The sender or the site has sent too many. Nothing is counted.
    """
    table = tx.table(EmailSubscriptionTable)
    quota = QUOTAS[purpose]
    now_ms = context.env.now_ms()
    parties = list_parties(sender)
    scale = max(1.0, context.config.guest_checkouts_per_hour / DEFAULT_GUEST_CHECKOUTS_PER_HOUR)
    site_quota = Quota(int(scale * quota.site.total), int(scale * quota.site.per_client))
    if not _has_room(tx, site_quota, [purpose], parties, now_ms - quota.window_ms):
        message = Message(
            "Too many emails of this kind have been sent. Try again after {time:datetime}.",
            time=now_ms + quota.window_ms,
        )
        raise EmailQuotaError(message, status=429, code="too_many_emails").for_field("email")
    address_key = _hash_recipient(context, address)
    purposes = _UNRELATED_TO_ORDERS if purpose in _UNRELATED_TO_ORDERS else (purpose,)
    parties = parties or (Party(sender, NAMED),)  # For a recipient, this machine is a sender like any other.
    has_room = _has_room(tx, quota.recipient, purposes, parties, now_ms - DAY_MS, address_key)
    if not has_room or table.is_blocked(hash_address(context, address), now_ms):
        return False
    table.add_reservation(purpose, address_key, sender, now_ms)
    return True


def _has_room(
    tx: Transaction,
    quota: Quota,
    purposes: Sequence[str],
    parties: Sequence[Party],
    since_ms: int,
    address_key: str = "",
) -> bool:
    senders = [party.name for party in parties]
    total, *counts = tx.table(EmailSubscriptionTable).count_reservations(purposes, senders, since_ms, address_key)
    return quota.allows(total, zip(parties, counts, strict=True))


def try_reserve(
    tx: Transaction, context: NodeContext, purpose: EmailPurpose, address: str, sender: str | None = None
) -> bool:
    """Like `reserve`, but return False for any quota. The default sender is the current client.

    Since the sender sees no error, the owner is told if the site's quota or the sender's share of it was the cause.
    """
    try:
        return reserve(tx, context, purpose, address, identify_client(context) if sender is None else sender)
    except EmailQuotaError:
        refusals.record_refusal(tx, context, RefusalKind.EMAILS)
        return False


def claim(tx: Transaction, context: NodeContext, purpose: EmailPurpose, address: str, sender: str, job_id: int) -> bool:
    """Return whether a job may send its email now, using up a reservation. Its retries use the same one."""
    use = partial(tx.table(EmailSubscriptionTable).use_reservation, purpose, _hash_recipient(context, address), job_id)
    return use() or (try_reserve(tx, context, purpose, address, sender) and use())


def reserve_repeat(tx: Transaction, context: NodeContext, address: str, content: str) -> bool:
    """Count an email to an account's address. Returns False if it has had the same *content* too often this hour."""
    table = tx.table(EmailSubscriptionTable)
    address_key = _hash_recipient(context, address)
    now_ms = context.env.now_ms()
    content_key = derive_secret(context.keys, f"email content {address} {content}")[: 2 * KEY_BYTES]
    if table.count_reservations([_REPEAT], [content_key], now_ms - HOUR_MS, address_key)[1] >= MAX_REPEATS_PER_HOUR:
        return False
    table.add_reservation(_REPEAT, address_key, content_key, now_ms)
    return True
