"""Builds and signs webhook deliveries as in Standard Webhooks 1.0 (https://www.standardwebhooks.com).

An order is loaded again for each attempt. A late retry therefore never carries an older state than an earlier delivery,
nor customer data that has been erased since the event.
"""

from __future__ import annotations

import base64
import hmac
from contextlib import suppress
from datetime import UTC, datetime, timedelta

import msgspec

from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import SecretDecryptionError, decrypt_secret
from coopnode.node.storage import Transaction
from coopnode.shop.webhooks.tables.webhooks import WebhookEndpointRow, WebhookEvent

RETRY_DELAYS_S = (5, 5 * 60, 30 * 60, *(hours * 3_600 for hours in (2, 5, 10, 14, 20, 24)))
"""The specification's example schedule: ten attempts within about three days."""


class SignedRequest(msgspec.Struct, frozen=True):
    """A POST request that is ready to be sent."""

    url: str
    headers: dict[str, str]
    body: bytes


def build_request(
    tx: Transaction, context: NodeContext, endpoint: WebhookEndpointRow, event: WebhookEvent
) -> SignedRequest:
    """Return the request for an attempt now. Raises SecretDecryptionError, or NodeError if the order is unreadable."""
    from coopnode.shop.webhooks import webhooks

    now_ms = context.env.now_ms()
    body = _encode_payload(tx, context, event)
    keys = [decrypt_secret(context.keys, endpoint.secret, webhooks.SECRET_LABEL)]
    if endpoint.previous_secret is not None and now_ms < endpoint.previous_until_ms:
        with suppress(SecretDecryptionError):  # which may be why it was rotated
            keys.append(decrypt_secret(context.keys, endpoint.previous_secret, webhooks.SECRET_LABEL))
    timestamp = str(now_ms // 1_000)
    content = f"{event.event_id}.{timestamp}.".encode() + body
    signatures = (base64.b64encode(hmac.digest(key, content, "sha256")).decode() for key in keys)
    headers = {
        "Content-Type": "application/json",
        "webhook-id": event.event_id,
        "webhook-timestamp": timestamp,
        "webhook-signature": " ".join(f"v1,{signature}" for signature in signatures),
    }
    return SignedRequest(endpoint.url, headers, body)


def _encode_payload(tx: Transaction, context: NodeContext, event: WebhookEvent) -> bytes:
    timestamp = datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=event.created_at_ms)
    if event.thread_id is not None:
        from coopnode.shop.webhooks import orders, schemas

        order = orders.load_admin_order(tx, context, orders.find_sale(tx, event.thread_id.hex()))
        return msgspec.json.encode(schemas.OrderWebhookPayload(type=event.event_type, timestamp=timestamp, data=order))
    data = msgspec.json.decode(event.data)
    text = data.get("text", f"{context.config.name}: {event.event_type}")  # chat services display this field
    return msgspec.json.encode({"type": event.event_type, "timestamp": timestamp, "data": data, "text": text})
