"""The online withdrawal function, in two steps: name the order, then confirm the statement.

The statement needs the order's private link. Order numbers are consecutive and email addresses are no secret, so the
two together only have that link emailed to the buyer, and the response is the same whether or not they match.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.i18n import Message
from coopnode.common.money import parse_quantity_input
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.server.headers import mark_private
from coopnode.node.server.middleware.rate_limit import ClientRateLimiter, get_client_key
from coopnode.node.server.request_bodies import read_posted_form
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import encode_decimal
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.buyers.pages.session import BuyerAuth
from coopnode.shop.cart import checkout
from coopnode.shop.legal import withdrawals
from coopnode.shop.orders import loading
from coopnode.shop.orders.operations import load_order, load_order_view
from coopnode.shop.orders.tables.orders import OrderRow
from coopnode.shop.site import csrf
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.rendering import CART_PATH, ContextBuilder, render_page

PATH = f"{CART_PATH}/withdraw"
"""Below the cart, where the browser sends its list of orders. The footer links to the shorter /withdraw."""
MAX_LOOKUPS_PER_MINUTE = 6


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the routes of the withdrawal function."""
    node = services.node
    limiter = ClientRateLimiter(MAX_LOOKUPS_PER_MINUTE)
    buyer_auth = BuyerAuth(node)

    async def redirect(_request: web.Request) -> web.Response:
        """Open the withdrawal function."""
        return see_other(PATH)

    async def show_orders(request: web.Request) -> web.Response:
        """Offer this browser's orders, and a form to find another."""
        return await render_lookup(request, {}, FormErrors())

    async def render_lookup(
        request: web.Request, form: Mapping[str, str], errors: FormErrors, status: int = 200
    ) -> web.Response:
        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            orders = []
            for token in buyer_auth.list_recent_checkouts(tx, request):
                with suppress(NotFoundError):  # erased or expired
                    views = checkout.build_checkout_views(tx, node.context, catalog, token, guests_only=True)
                    orders += [(token, view) for view in views if "withdraw" in view.allowed_actions]
            return {"orders": orders, "form": form, "errors": errors}

        return await render(request, "shop/withdrawal_lookup.html", build, status)

    async def look_up(request: web.Request) -> web.Response:
        """Email the link to the order with this number and email address, if there is one."""
        form = await read_statement(request)
        errors = FormErrors()
        if limiter.acquire(get_client_key(request) or "", node.context.env.monotonic_ms()).wait_ms:
            errors[""] = Message("Too many actions. Wait a minute and try again.")
            return await render_lookup(request, form, errors, 429)
        number = form.get("number", "")[:100]
        email = form.get("email", "")
        rows = await node.read(lambda tx: withdrawals.find_guest_orders(tx, node.context, number, email))
        for row in rows:
            await node.write(withdrawals.queue_link_email, node.context, row, email)
        return await render_lookup(request, form, errors)

    async def show_statement(request: web.Request) -> web.Response:
        """Show the statement for the order of a private link, and the acknowledgments of earlier ones."""
        row = await find_order(request)

        def load_contact(tx: Transaction) -> dict[str, str]:
            customer = loading.load_guest_details(tx, node.context, row.thread_id, load_order(tx, row.thread_id))
            return {name: str(customer.get(name, "")) for name in ("name", "email")}

        return await render_statement(request, row, await node.read(load_contact), FormErrors())

    async def confirm_statement(request: web.Request) -> web.Response:
        """Submit the statement for the order of a private link."""
        form = await read_statement(request)
        errors = FormErrors()
        row = await find_order(request)
        with errors.catch():
            await submit(row, form, _parse_lines(form))
        return await render_statement(request, row, form, errors) if errors else see_other(request.path)

    async def submit(row: OrderRow, form: Mapping[str, str], lines: list[list[Any]] | None) -> None:
        def send(tx: Transaction) -> None:
            mailbox = MessageBox(tx, node.context)
            count = len(withdrawals.list_withdrawals(tx, load_order(tx, row.thread_id)))
            if form.get("earlier") != str(count - 1):  # not the second click of a double click
                withdrawals.submit_withdrawal(mailbox, row, form.get("name", ""), form.get("email", ""), lines)

        await node.run_action(send)

    async def render_statement(
        request: web.Request, row: OrderRow, form: Mapping[str, str], errors: FormErrors
    ) -> web.Response:
        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            order = load_order_view(MessageBox(tx, node.context), row.thread_id, OrderSide.BUYER)
            return {"order": order, "access_token": request.match_info["access_token"], "form": form, "errors": errors}

        return await render(request, "shop/withdrawal.html", build, 400 if errors else 200)

    async def render(request: web.Request, template: str, build: ContextBuilder, status: int) -> web.Response:
        shared = {"can_email": bool(node.context.config.smtp_server)}
        page = await render_page(
            node, request, template, lambda tx, catalog: build(tx, catalog) | shared, status=status
        )
        return mark_private(page)

    async def read_statement(request: web.Request) -> dict[str, str]:
        csrf.check_origin(request, node.context.config.public_url)
        return {
            name: " ".join(value.replace("\0", "").split())
            for name, value in (await read_posted_form(request)).to_dict().items()
        }

    async def find_order(request: web.Request) -> OrderRow:
        access_token = request.match_info["access_token"]
        order = request.match_info["order"]
        return await node.read(
            lambda tx: checkout.get_checkout_order(tx, node.context, access_token, order, guests_only=True)
        )

    yield web.get("/withdraw", redirect)
    yield web.get(PATH, show_orders)
    yield web.post(PATH, look_up)
    yield web.get("/order/{access_token}/{order}/withdraw", show_statement)
    yield web.post("/order/{access_token}/{order}/withdraw", confirm_statement)


def _parse_lines(form: Mapping[str, str]) -> list[list[Any]] | None:
    """Return the (line number, encoded quantity) that the form selects, or None for the whole order."""
    if form.get("scope") != "items":
        return None
    quantities = {
        int(name.removeprefix("quantity")): parse_quantity_input(text)
        for name, text in form.items()
        if text and re.fullmatch("quantity[0-9]{1,3}", name)
    }
    if not any(quantities.values()):
        raise InvalidInputError("Enter a quantity for at least one item, or choose the whole order.")
    return [[line, encode_decimal(quantity)] for line, quantity in quantities.items() if quantity]
