"""Inbound webhooks from external shop systems.

A webhook's content is never trusted. It only makes the node ask the sender's API sooner than it would have.
"""

from __future__ import annotations

import hmac

from aiohttp import web

from coopnode.common.errors import NodeError, NotFoundError
from coopnode.modules.feeds import credentials, webhooks
from coopnode.modules.feeds import models as feed_models
from coopnode.modules.feeds.service import get_scheduler
from coopnode.modules.feeds.tables import FeedTable
from coopnode.node.server.request_bodies import MAX_BODY_BYTES, read_body
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction

PATH = "/webhooks/{token:[0-9a-f]{32}}"
MAX_WEBHOOK_BYTES = 8 * 1024 * 1024
"""Fits a product with 2,000 variants.

The body is read only to check its signature; shops disable webhooks that fail.
"""


def create_routes(services: WebServices) -> list[web.RouteDef]:
    """Return the webhook routes."""
    node = services.node

    async def handle_webhook(request: web.Request) -> web.Response:
        """Verify an external shop's change notification and schedule a run of its inventory feed."""
        name, settings, secret = await node.read(lambda tx: find_feed(tx, request.match_info["token"]))
        is_signed = settings.kind in webhooks.SIGNATURE_HEADERS
        body = await read_body(request, MAX_WEBHOOK_BYTES if is_signed else MAX_BODY_BYTES)
        if not webhooks.verify_webhook(settings, secret, request.headers, body):
            if settings.kind is feed_models.FeedKind.WOOCOMMERCE and body.startswith(webhooks.PING_PREFIX):
                return web.Response(status=204)
            raise NodeError("Invalid signature. Enter the webhook secret again in your shop system.", status=401)
        get_scheduler(node).wake(name)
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

    return [web.post(PATH, handle_webhook)]
