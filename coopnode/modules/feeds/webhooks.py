"""Authentication of inbound feed webhooks.

The payload is never used: a webhook only triggers a normal sync, so a forged one can do no more than that. Each feed
has an unguessable URL. WooCommerce and Shopify also sign their requests.
"""

from __future__ import annotations

import hmac
from base64 import b64encode
from collections.abc import Mapping

from coopnode.modules.feeds.models import FeedConfig, FeedKind
from coopnode.node.state.keystore import MemberKeys
from coopnode.node.state.vault import derive_secret

SIGNATURE_HEADERS = {FeedKind.WOOCOMMERCE: "X-WC-Webhook-Signature", FeedKind.SHOPIFY: "X-Shopify-Hmac-Sha256"}
"""The header that carries the base64 HMAC-SHA256 of the body."""
PING_PREFIX = b"webhook_id="
"""The start of the unsigned test request that WooCommerce sends when a webhook is saved."""


def get_webhook_token(keys: MemberKeys, feed: FeedConfig) -> str:
    """Return the token in a feed's webhook URL, derived from the member's keys and the feed's name."""
    return derive_secret(keys, f"webhook token {feed.name}")[:32]


def get_webhook_secret(keys: MemberKeys, feed: FeedConfig, credentials: str) -> str:
    """Return the secret that signs a feed's webhooks, or "" if they are unsigned or it is unknown."""
    if feed.kind is FeedKind.WOOCOMMERCE:
        return derive_secret(keys, f"webhook secret {feed.name}")[:48]
    # Shopify signs an app's webhooks with its client secret.
    return credentials.partition(":")[2] if feed.kind is FeedKind.SHOPIFY else ""


def verify_webhook(feed: FeedConfig, secret: str, headers: Mapping[str, str], body: bytes) -> bool:
    """Return whether a webhook's signature is valid. Always true for sources that do not sign webhooks."""
    header_name = SIGNATURE_HEADERS.get(feed.kind)
    if header_name is None:
        return True
    signature = b64encode(hmac.digest(secret.encode(), body, "sha256"))
    return bool(secret) and hmac.compare_digest(signature, headers.get(header_name, "").encode())
