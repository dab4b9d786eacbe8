"""Unsubscribing from all email to guests, and double opt-in for goal rooms and reports.

A *subscription* covers one checkout, one report, or one guest in one goal room. Its state is enforced when an email is
sent. Email about an order needs no consent; `email_quotas` limits its abuse.
"""

from __future__ import annotations

import hmac
from base64 import urlsafe_b64decode, urlsafe_b64encode
from enum import StrEnum
from typing import NamedTuple

from coopnode.common.errors import NotFoundError
from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import derive_secret
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.buyers.guests import email_quotas
from coopnode.shop.buyers.guests.email_quotas import KEY_BYTES, EmailPurpose
from coopnode.shop.notifications.tables.email_subscriptions import EmailConsent, EmailSubscriptionTable
from coopnode.shop.notifications.tables.notifications import DeliveryChannel, NotificationTable

CONSENT_REQUEST_EVENT = "email_opt_in"
"""The kind of notification that asks for consent."""
BLOCK_MS = 365 * DAY_MS
"""How long an address is not asked again after its owner has refused."""
_TAG_SEPARATOR = "~"
_TAG_BYTES = 8


class EmailLinkPurpose(StrEnum):
    """What a link in an email permits. The values are URL path segments."""

    CONFIRM = "confirm"
    UNSUBSCRIBE = "unsubscribe"
    """Mail providers follow this link, so it gives no access to the order or room."""


class EmailSubscription(NamedTuple):
    """A subscription and the keyed hash of its address."""

    subscription_id: bytes
    address_key: str


def identify_subscription(context: NodeContext, subscription_id: bytes, address: str) -> EmailSubscription:
    """Return the subscription of a normalized address."""
    return EmailSubscription(subscription_id, email_quotas.hash_address(context, address))


def request_consent(
    tx: Transaction, context: NodeContext, subscription_id: bytes, address: str, thread_id: bytes, scope: str
) -> None:
    """Queue the request for consent as a notification under *thread_id* and *scope*.

    Does nothing if this node sends no email, or if the address is empty, blocked or was asked too often. Raises
    EmailQuotaError.
    """
    if not context.config.smtp_server or not address:
        return
    address_key = email_quotas.hash_address(context, address)
    sender = email_quotas.identify_client(context)
    if email_quotas.reserve(tx, context, EmailPurpose.UPDATES, address, sender):
        tx.table(EmailSubscriptionTable).add(subscription_id, address_key, EmailConsent.PENDING)
        channels = frozenset({DeliveryChannel.EMAIL})
        tx.table(NotificationTable).add(thread_id, scope, CONSENT_REQUEST_EVENT, context.env.now_ms(), channels, sender)


def confirm_subscription(tx: Transaction, subscription: EmailSubscription) -> None:
    """Record the consent of the address's owner."""
    tx.table(EmailSubscriptionTable).set_consent(subscription.subscription_id, EmailConsent.CONFIRMED)


def unsubscribe(tx: Transaction, context: NodeContext, subscription: EmailSubscription, code: str) -> None:
    """End a subscription. If it was never confirmed, someone else may have entered the address, so block it.

    An old disk can make up a valid *code* for any address. So without a stored subscription, a block needs a link that
    was made with the current signing key.
    """
    table = tx.table(EmailSubscriptionTable)
    if table.get_consent(subscription.subscription_id) in (EmailConsent.CONFIRMED, EmailConsent.WITHDRAWN):
        table.set_consent(subscription.subscription_id, EmailConsent.WITHDRAWN)
    elif table.has_address(*subscription) or _has_current_tag(context, code):
        table.block_address(subscription.address_key, context.env.now_ms() + BLOCK_MS)


def purge_expired(tx: Transaction, now_ms: int) -> None:
    """Delete the requests and blocks that no longer limit anything."""
    tx.table(EmailSubscriptionTable).delete_expired(now_ms - DAY_MS, now_ms)


def make_link_path(
    context: NodeContext, purpose: EmailLinkPurpose, subscription: EmailSubscription, tag: str = ""
) -> str:
    """Return the URL path of a link in an email. It ends in an authenticated code.

    A link that confirms can carry a *tag*, which `find_subscription_page` checks so that the link can be revoked.
    """
    code = _make_code(context, purpose, subscription) + (_TAG_SEPARATOR + tag if tag else "")
    return f"/email/{purpose}/{_add_tag(context, code) if purpose is EmailLinkPurpose.UNSUBSCRIBE else code}"


def verify_link_code(context: NodeContext, purpose: EmailLinkPurpose, code: str) -> EmailSubscription:
    """Return the subscription that a link's code names. Raises NotFoundError."""
    code = code.partition(_TAG_SEPARATOR)[0]
    try:
        data = urlsafe_b64decode(code.encode("ascii") + b"==")[:-KEY_BYTES]
    except ValueError:
        data = b""
    subscription = EmailSubscription(data[KEY_BYTES:], data[:KEY_BYTES].hex())
    if not hmac.compare_digest(_make_code(context, purpose, subscription).encode(), code.encode(errors="replace")):
        raise NotFoundError("This link is invalid or has expired.")
    return subscription


def get_link_tag(code: str) -> str:
    """Return the unverified tag in a link's code, or ""."""
    return code.partition(_TAG_SEPARATOR)[2]


def _add_tag(context: NodeContext, code: str) -> str:
    tag = hmac.digest(context.keys.signing_seed, b"email link " + code.encode(), "sha256")
    return code + _TAG_SEPARATOR + tag[:_TAG_BYTES].hex()


def _has_current_tag(context: NodeContext, code: str) -> bool:
    expected = _add_tag(context, code.partition(_TAG_SEPARATOR)[0])
    return hmac.compare_digest(expected.encode(), code.encode(errors="replace"))


def _make_code(context: NodeContext, purpose: EmailLinkPurpose, subscription: EmailSubscription) -> str:
    data = bytes.fromhex(subscription.address_key) + subscription.subscription_id
    mac = bytes.fromhex(derive_secret(context.keys, f"email link {purpose} {data.hex()}"))[:KEY_BYTES]
    return urlsafe_b64encode(data + mac).decode().rstrip("=")
