"""The "Your orders" page: the checkouts that a guest made in this browser.

Their access tokens are kept in a cookie, so the node stores nothing that links one checkout to another.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress

from aiohttp import web

from coopnode.catalog.queries import CatalogCache, CatalogReader
from coopnode.common.errors import NotFoundError
from coopnode.common.schemas import Json
from coopnode.node.runtime import NodeRuntime
from coopnode.sales.cart import checkout
from coopnode.storage import Transaction
from coopnode.web.middleware import csrf
from coopnode.web.middleware.redirects import see_other
from coopnode.web.rendering.templates import CART_PATH, get_orders_cookie_name, render_page

PATH = f"{CART_PATH}/orders"
MAX_CHECKOUTS = 20
COOKIE_MAX_AGE_S = 180 * 86_400
_ACCESS_TOKEN = re.compile("[A-Za-z0-9_-]{20,64}")


def create_routes(node: NodeRuntime, catalog_cache: CatalogCache) -> Iterator[web.RouteDef]:
    """Return the routes of the order history."""

    async def show_history(request: web.Request) -> web.Response:
        """List the guest orders placed in this browser, newest first."""

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            checkouts = []
            for token in load_tokens(node, request):
                with suppress(NotFoundError):  # erased or expired
                    orders = checkout.build_checkout_views(tx, node.context, catalog, token, guests_only=True)
                    placed_at_ms = checkout.list_checkout_orders(tx, token)[0].created_at_ms
                    checkouts.append({"path": f"/order/{token}", "placed_at_ms": placed_at_ms, "orders": orders})
            return {"checkouts": checkouts}

        response = await render_page(node, catalog_cache, request, "shop/order_history.html", build)
        response.headers.update({"Cache-Control": "no-store", "X-Robots-Tag": "noindex"})
        return response

    async def forget_history(request: web.Request) -> web.Response:
        """Remove the list from this browser. The orders and their links remain."""
        csrf.check_origin(request, node.context.config.public_url)
        response = see_other(PATH)
        _save_tokens(node, request, response, ())
        return response

    yield web.get(PATH, show_history)
    yield web.post(f"{PATH}/forget", forget_history)


def remember_checkout(node: NodeRuntime, request: web.Request, response: web.Response, access_token: str) -> None:
    """Add a guest's checkout to the browser's history. The request's path must be below `CART_PATH`."""
    _save_tokens(node, request, response, list(dict.fromkeys([access_token, *load_tokens(node, request)])))


def load_tokens(node: NodeRuntime, request: web.Request) -> list[str]:
    """Return the access tokens of the browser's checkouts. The request's path must be below `CART_PATH`."""
    cookie = request.cookies.get(get_orders_cookie_name(node.context.member_id), "")
    return [token for token in cookie.split(".")[:MAX_CHECKOUTS] if _ACCESS_TOKEN.fullmatch(token)]


def _save_tokens(node: NodeRuntime, request: web.Request, response: web.Response, tokens: Sequence[str]) -> None:
    response.set_cookie(
        get_orders_cookie_name(node.context.member_id),
        ".".join(tokens[:MAX_CHECKOUTS]),
        max_age=COOKIE_MAX_AGE_S if tokens else 0,
        path=CART_PATH,
        httponly=True,
        samesite="Lax",
        secure=csrf.is_https(request, node.context.config.public_url),
    )
