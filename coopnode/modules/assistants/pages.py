"""The UCP permalink and its review page. Neither changes the cart or names a referrer."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.schemas import Json
from coopnode.modules.assistants import permalinks
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.headers import DOMAIN_STOREFRONT_KEY, mark_no_store, mark_private
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.shop.cart.pages.quick_order import price_matches
from coopnode.shop.cart.quick_order import QuickOrderMatches
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.rendering import render_page

REVIEW_PATH = "/cart/review"


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the permalink routes."""
    node = services.node

    async def open_permalink(request: web.Request) -> web.Response:
        """Redirect a UCP permalink to its review page. Query parameters are dropped."""
        items = request.match_info.get("items")
        return mark_no_store(see_other(REVIEW_PATH, items=items) if items else see_other("/cart"))

    async def review_items(request: web.Request) -> web.Response:
        """Show a permalink's `items` at current prices, with a button that adds them to the cart."""
        if request.get(DOMAIN_STOREFRONT_KEY):  # its owner would earn the commission
            raise web.HTTPNotFound
        items = permalinks.parse_items(request.query.get("items", ""))

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            catalog.prefetch_listings(item.key for item in items)
            listed = [item for item in items if catalog.get_listing(*item.key)]
            values = price_matches(tx, node, catalog, QuickOrderMatches(listed))
            return values | {"missing_count": len(items) - len(listed)}

        return mark_private(await render_page(node, request, "shop/permalink.html", build))

    yield web.get("/buy", open_permalink)
    yield web.get("/buy/{items}", open_permalink)
    yield web.get(REVIEW_PATH, review_items)
