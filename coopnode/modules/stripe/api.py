"""Inbound webhooks from Stripe.

A webhook's content is never trusted. It only makes the node ask the sender's API sooner than it would have.
"""

from __future__ import annotations

import asyncio
import re

from aiohttp import web

from coopnode.common.errors import NodeError, NotFoundError
from coopnode.modules.stripe import service
from coopnode.node.server.request_bodies import read_body
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.shop.orders.tables.orders import OrderTable


def create_routes(services: WebServices) -> list[web.RouteDef]:
    """Return the webhook routes."""
    node = services.node

    async def handle_stripe_webhook(request: web.Request) -> web.Response:
        """Verify a Stripe event and have the order that it concerns checked with Stripe."""
        credentials = await node.read(service.load_credentials, node.context)
        if credentials is None or not credentials.webhook_secret:
            raise NotFoundError("Page not found.")
        body = await read_body(request)
        signature = request.headers.get("Stripe-Signature", "")
        order_id = await asyncio.to_thread(_verify_stripe_event, body, signature, credentials.webhook_secret)
        if order_id is None:
            raise NodeError("Invalid or expired signature. Check the webhook's signing secret.", status=401)

        def request_check(tx: Transaction) -> None:
            if tx.table(OrderTable).get_receivable(bytes.fromhex(order_id)) is not None:
                service.request_check(tx, node.context, bytes.fromhex(order_id))

        if re.fullmatch("[0-9a-f]{32}", order_id):  # the account may also serve other shops
            await node.run_action(request_check)
        return web.Response(status=204)

    return [web.post(service.WEBHOOK_PATH, handle_stripe_webhook)]


def _verify_stripe_event(body: bytes, signature: str, secret: str) -> str | None:
    from coopnode.modules.stripe import gateway

    return gateway.verify_webhook(body, signature, secret)
