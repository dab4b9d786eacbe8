"""The interface and factory for connectors, the API clients for external systems such as Shopify.

Connectors do no I/O: they are generators that yield HTTP requests and receive the responses.
"""

from __future__ import annotations

from typing import Protocol

from coopnode.modules.feeds import odoo, shopify, woocommerce
from coopnode.modules.feeds.connector_protocol import ConnectorSteps
from coopnode.modules.feeds.credentials import build_auth_headers
from coopnode.modules.feeds.models import FeedConfig, FeedKind


class ShopConnector(Protocol):
    """Connector for an external system that manages a member's stock."""

    def fetch_listings(self, default_currency: str, cursor: str = "") -> ConnectorSteps:
        """Read all listings and return a sync cursor, or "" if the shop does not support incremental sync.

        Given a `cursor`, read only the products changed since then, each with all of its variants. Raises
        FullSyncRequiredError if an incremental sync is not enough, for example after a product was deleted.
        """

    def adjust_stock(self, remote_id: str, location: str, change: int, idempotency_key: str) -> ConnectorSteps:
        """Change a product's stock at `location` by `change` pieces (negative for a sale).

        Each `idempotency_key` is applied once. Returns the new total of all locations, or "" if stock is not tracked.
        """


def create_connector(feed: FeedConfig, secret: str) -> ShopConnector:
    """Return the connector for a feed."""
    if feed.kind is FeedKind.SHOPIFY:
        return shopify.ShopifyConnector(feed, secret)
    if feed.kind is FeedKind.ODOO:
        return odoo.OdooConnector(feed, build_auth_headers(secret))
    return woocommerce.WooCommerceConnector(feed, secret)
