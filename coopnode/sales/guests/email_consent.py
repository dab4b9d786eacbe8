"""Double opt-in and unsubscribing for all email to guests.

Anyone can type any address, so a guest's address gets one request for consent, without the guest's text, and nothing
else until its owner confirms, except sign-in links and emails about a withdrawal. A *subscription* covers one
checkout, one report, or one guest in one goal room. The notification scheduler enforces its state when it sends.
"""

from __future__ import annotations

import hmac
from base64 import urlsafe_b64decode, urlsafe_b64encode
from enum import StrEnum
from typing import NamedTuple

from coopnode.common.config import is_email_address
from coopnode.common.errors import NotFoundError
from coopnode.core import keystore
from coopnode.core.context import NodeContext
from coopnode.protocol.governance.charter import DAY_MS
from coopnode.storage import Transaction
from coopnode.storage.tables.email_subscriptions import EmailConsent
from coopnode.storage.tables.notifications import DeliveryChannel

CONSENT_REQUEST_EVENT = "email_opt_in"
"""The kind of notification that asks for consent."""
MAX_REQUESTS_PER_DAY = 3
"""Limit on requests to one address, over all features."""
MAX_EMAILS_PER_DAY = 8
"""Limit on requests and acknowledgments of withdrawal together. The law requires the latter even without consent."""
BLOCK_MS = 365 * DAY_MS
"""How long an address is not asked again after its owner has refused."""
_KEY_BYTES = 16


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
    """Return the subscription of an address. Case and a "+" suffix do not make an address a different one."""
    name, _, host = address.casefold().rpartition("@")
    key = keystore.derive_secret(context.keys, f"email address {name.partition('+')[0]}@{host}")
    return EmailSubscription(subscription_id, key[: 2 * _KEY_BYTES])


def request_consent(
    tx: Transaction, context: NodeContext, subscription_id: bytes, address: str, thread_id: bytes, scope: str
) -> None:
    """Queue the request for consent as a notification under *thread_id* and *scope*.

    Does nothing if this node sends no email, or if the address is invalid, blocked or was asked too often.
    """
    if not context.config.smtp_server or not is_email_address(address):
        return
    if admit_first_email(tx, context, subscription_id, address):
        address_key = identify_subscription(context, subscription_id, address).address_key
        tx.email_subscriptions.add(subscription_id, address_key, EmailConsent.PENDING)
        channels = frozenset({DeliveryChannel.EMAIL})
        tx.notifications.add(thread_id, scope, CONSENT_REQUEST_EVENT, context.env.now_ms(), channels)


def admit_first_email(tx: Transaction, context: NodeContext, subscription_id: bytes, address: str) -> bool:
    """Return whether an unconfirmed address may get one more email, and if so count it."""
    table, now_ms = tx.email_subscriptions, context.env.now_ms()
    address_key = identify_subscription(context, subscription_id, address).address_key
    is_limited = table.count_requests(address_key, now_ms - DAY_MS) >= MAX_REQUESTS_PER_DAY
    if not is_limited and not table.is_blocked(address_key, now_ms):
        table.record_request(address_key, subscription_id, now_ms)
        return True
    return False


def reserve_receipt(tx: Transaction, context: NodeContext, address: str, max_per_day: int = MAX_EMAILS_PER_DAY) -> bool:
    """Count an email that needs no consent. Return False if the address is blocked or has had too many emails."""
    table, now_ms = tx.email_subscriptions, context.env.now_ms()
    address_key = identify_subscription(context, b"", address).address_key
    if table.is_blocked(address_key, now_ms) or table.count_requests(address_key, now_ms - DAY_MS) >= max_per_day:
        return False
    table.record_request(address_key, context.env.random_bytes(_KEY_BYTES), now_ms)
    return True


def confirm_subscription(tx: Transaction, subscription: EmailSubscription) -> None:
    """Record the consent of the address's owner."""
    tx.email_subscriptions.set_consent(subscription.subscription_id, EmailConsent.CONFIRMED)


def unsubscribe(tx: Transaction, context: NodeContext, subscription: EmailSubscription) -> None:
    """End a subscription. If it was never confirmed, someone else may have entered the address, so block it."""
    table = tx.email_subscriptions
    if table.get_consent(subscription.subscription_id) in (EmailConsent.CONFIRMED, EmailConsent.WITHDRAWN):
        table.set_consent(subscription.subscription_id, EmailConsent.WITHDRAWN)
    else:
        table.block_address(subscription.address_key, context.env.now_ms() + BLOCK_MS)


def purge_expired(tx: Transaction, now_ms: int) -> None:
    """Delete the requests and blocks that no longer limit anything."""
    tx.email_subscriptions.delete_expired(now_ms - DAY_MS, now_ms)


def make_link_path(context: NodeContext, purpose: EmailLinkPurpose, subscription: EmailSubscription) -> str:
    """Return the URL path of a link in an email. It ends in an authenticated code."""
    return f"/email/{purpose}/{_make_code(context, purpose, subscription)}"


def verify_link_code(context: NodeContext, purpose: EmailLinkPurpose, code: str) -> EmailSubscription:
    """Return the subscription that a link's code names. Raises NotFoundError."""
    try:
        data = urlsafe_b64decode(code.encode("ascii") + b"==")[:-_KEY_BYTES]
    except ValueError:
        data = b""
    subscription = EmailSubscription(data[_KEY_BYTES:], data[:_KEY_BYTES].hex())
    if not hmac.compare_digest(_make_code(context, purpose, subscription).encode(), code.encode(errors="replace")):
        raise NotFoundError("This link is invalid or has expired.")
    return subscription


def _make_code(context: NodeContext, purpose: EmailLinkPurpose, subscription: EmailSubscription) -> str:
    data = bytes.fromhex(subscription.address_key) + subscription.subscription_id
    mac = bytes.fromhex(keystore.derive_secret(context.keys, f"email link {purpose} {data.hex()}"))[:_KEY_BYTES]
    return urlsafe_b64encode(data + mac).decode().rstrip("=")
