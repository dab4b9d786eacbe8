"""Inbound webhooks from external shop systems. A webhook only makes the shop's inventory feed run early."""

from __future__ import annotations

import hmac

from aiohttp import web

from coopnode.common.errors import NodeError, NotFoundError
from coopnode.inventory.feeds import credentials, webhooks
from coopnode.inventory.feeds import models as feed_models
from coopnode.node.runtime import NodeRuntime
from coopnode.storage import Transaction

PATH = "/webhooks/{token}"
MAX_WEBHOOK_BYTES = 8 * 1024 * 1024
"""Fits a product with 2,000 variants.

The body is read only to check its signature; shops disable webhooks that fail.
"""


def create_routes(node: NodeRuntime) -> list[web.RouteDef]:
    """Return the webhook route."""

    async def handle_webhook(request: web.Request) -> web.Response:
        """Verify an external shop's change notification and schedule a run of its inventory feed."""
        name, settings, secret = await node.read(lambda tx: find_feed(tx, request.match_info["token"]))
        is_signed = settings.kind in webhooks.SIGNATURE_HEADERS
        body = await (request.clone(client_max_size=MAX_WEBHOOK_BYTES) if is_signed else request).read()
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
        for row in tx.feeds.list_all():
            settings = feed_models.parse_feed_config(row.settings)
            if hmac.compare_digest(webhooks.get_webhook_token(node.context.keys, settings).encode(), token.encode()):
                secrets = credentials.decrypt_secrets(node.context, settings, row.secret)
                return row.name, settings, webhooks.get_webhook_secret(node.context.keys, settings, secrets.credentials)
        raise NotFoundError("Page not found.")

    return [web.post(PATH, handle_webhook)]
