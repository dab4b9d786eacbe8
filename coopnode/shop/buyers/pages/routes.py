"""The routes of all account pages, and "Your orders": the checkouts in the account, and a guest's in this browser."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress

from aiohttp import web

from coopnode.common.errors import NotFoundError
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.api.catalog import parse_int_param
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.shop.buyers import order_history
from coopnode.shop.buyers.pages import saved_pages, settings_pages, sign_in_pages
from coopnode.shop.buyers.pages.session import ACCOUNT_PATH, BuyerAuth
from coopnode.shop.buyers.sign_in import BuyerSession
from coopnode.shop.buyers.tables.buyer_accounts import BuyerAccountTable
from coopnode.shop.cart import checkout
from coopnode.shop.site.admin.auth import Form
from coopnode.shop.site.redirects import see_other

PAGE_SIZE = 10
MAX_PAGE = 10_000


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the routes under `/account`."""
    node = services.node
    auth = BuyerAuth(node)
    yield from sign_in_pages.create_routes(auth)
    yield from _create_order_routes(auth)
    yield from saved_pages.create_address_routes(auth)
    yield from settings_pages.create_routes(auth)


def _create_order_routes(auth: BuyerAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the order history."""
    node = auth.node

    def build_checkouts(tx: Transaction, catalog: CatalogReader, access_tokens: Iterable[str]) -> list[Json]:
        checkouts = []
        for token in access_tokens:
            with suppress(NotFoundError):  # erased or expired
                orders = checkout.build_checkout_views(tx, node.context, catalog, token, guests_only=True)
                placed_at_ms = checkout.list_checkout_orders(tx, node.context, token)[0].created_at_ms
                checkouts.append({"path": f"/order/{token}", "placed_at_ms": placed_at_ms, "orders": orders})
        return checkouts

    async def show_history(request: web.Request) -> web.Response:
        """List the orders, newest first, and offer a guest to sign in."""
        session = await auth.find_session(request)
        page = parse_int_param(request, "page", 1, 1, MAX_PAGE)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            tokens = []
            total = 0
            if session is not None:
                account_id = session.user.account_id
                rows = slice((page - 1) * PAGE_SIZE, page * PAGE_SIZE)
                tokens = order_history.list_access_tokens(tx, node.context, account_id, rows)
                total = len(tx.table(BuyerAccountTable).list_checkouts(account_id))
            return {
                "account_checkouts": build_checkouts(tx, catalog, tokens),
                "browser_checkouts": build_checkouts(tx, catalog, auth.load_browser_checkouts(request)),
                "page": page,
                "page_size": PAGE_SIZE,
                "total": total,
            }

        return await auth.render(request, session, "orders", build)

    async def add_browser_orders(request: web.Request, session: BuyerSession, _form: Form) -> web.Response:
        """Move all of this browser's orders to the account."""
        await node.write(order_history.add_checkouts, node.context, session.user, auth.load_browser_checkouts(request))
        return await forget_browser_orders(request)

    async def forget_browser_orders(request: web.Request) -> web.Response:
        """Remove the list from this browser. The orders and their links remain."""
        await auth.read_form(request)
        response = see_other(ACCOUNT_PATH)
        auth.save_browser_checkouts(request, response, ())
        return response

    yield web.get(ACCOUNT_PATH, show_history)
    yield auth.form_route(f"{ACCOUNT_PATH}/orders/add", add_browser_orders, page=ACCOUNT_PATH)
    yield web.post(f"{ACCOUNT_PATH}/orders/forget", forget_browser_orders)
