"""Inbound webhooks from external shop systems and from Stripe.

A webhook's content is never trusted. It only makes the node ask the sender's API sooner than it would have.
"""

from __future__ import annotations

import asyncio
import hmac
import re

from aiohttp import web

from coopnode.common.errors import NodeError, NotFoundError
from coopnode.core.post_commit import PostCommit
from coopnode.modules.feeds import credentials, webhooks
from coopnode.modules.feeds import models as feed_models
from coopnode.modules.feeds.tables import FeedTable
from coopnode.modules.stripe import account as stripe_account
from coopnode.node.runtime import NodeRuntime
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.storage import Transaction
from coopnode.web.request_bodies import (
    MAX_BODY_BYTES,
    read_body,
)

PATH = "/webhooks/{token}"
MAX_WEBHOOK_BYTES = 8 * 1024 * 1024
"""Fits a product with 2,000 variants.

The body is read only to check its signature; shops disable webhooks that fail.
"""


def create_routes(node: NodeRuntime) -> list[web.RouteDef]:
    """Return the webhook routes."""

    async def handle_webhook(request: web.Request) -> web.Response:
        """Verify an external shop's change notification and schedule a run of its inventory feed."""
        name, settings, secret = await node.read(lambda tx: find_feed(tx, request.match_info["token"]))
        is_signed = settings.kind in webhooks.SIGNATURE_HEADERS
        body = await read_body(request, MAX_WEBHOOK_BYTES if is_signed else MAX_BODY_BYTES)
        if not webhooks.verify_webhook(settings, secret, request.headers, body):
            if settings.kind is feed_models.FeedKind.WOOCOMMERCE and body.startswith(webhooks.PING_PREFIX):
                return web.Response(status=204)
            raise NodeError("Invalid signature. Enter the webhook secret again in your shop system.", status=401)
        node.feeds.wake(name)
        return web.Response(status=204)

    def find_feed(tx: Transaction, token: str) -> tuple[str, feed_models.FeedConfig, str]:
        """Return the name, settings and signing secret of the inventory feed with this webhook token.

        Raises NotFoundError.
        """
        for row in tx.table(FeedTable).list_all():
            settings = feed_models.parse_feed_config(row.settings)
            if hmac.compare_digest(webhooks.get_webhook_token(node.context.keys, settings).encode(), token.encode()):
                secrets = credentials.decrypt_secrets(node.context, settings, row.secret)
                return row.name, settings, webhooks.get_webhook_secret(node.context.keys, settings, secrets.credentials)
        raise NotFoundError("Page not found.")

    async def handle_stripe_webhook(request: web.Request) -> web.Response:
        """Verify a Stripe event and have the order that it concerns checked with Stripe."""
        account = await node.read(stripe_account.load_credentials, node.context)
        if account is None or not account.webhook_secret:
            raise NotFoundError("Page not found.")
        body, signature = await read_body(request), request.headers.get("Stripe-Signature", "")
        order_id = await asyncio.to_thread(_verify_stripe_event, body, signature, account.webhook_secret)
        if order_id is None:
            raise NodeError("Invalid or expired signature. Check the webhook's signing secret.", status=401)

        def request_check(tx: Transaction) -> tuple[None, PostCommit]:
            mailbox = MessageBox(tx, node.context)
            if tx.orders.get(bytes.fromhex(order_id), OrderSide.SELLER) is not None:
                stripe_account.request_check(mailbox, bytes.fromhex(order_id))
            return None, mailbox.post_commit

        if re.fullmatch("[0-9a-f]{32}", order_id):  # the account may also serve other shops
            await node.run_action(request_check)
        return web.Response(status=204)

    return [web.post(stripe_account.WEBHOOK_PATH, handle_stripe_webhook), web.post(PATH, handle_webhook)]


def _verify_stripe_event(body: bytes, signature: str, secret: str) -> str | None:
    from coopnode.modules.stripe import gateway as stripe_gateway

    return stripe_gateway.verify_webhook(body, signature, secret)
