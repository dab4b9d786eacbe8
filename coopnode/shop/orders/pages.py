"""Order status pages, reached through a private link that covers all orders of one checkout.

The link is a bearer token, so the pages are never cached or indexed. Orders placed by the node's own member also
require a login.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from functools import partial
from typing import Any

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.i18n import translate_message
from coopnode.common.money import parse_quantity_input
from coopnode.common.permissions import Permission
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.runtime import audit
from coopnode.node.server.headers import download_response, mark_no_store, mark_private
from coopnode.node.server.request_bodies import read_posted_form
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import encode_decimal
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.shop.buyers.guests import hooks as guest_hooks
from coopnode.shop.buyers.pages.session import SIGN_IN_PATH, BuyerAuth
from coopnode.shop.buyers.tables.buyer_accounts import BuyerAccountTable
from coopnode.shop.cart import checkout
from coopnode.shop.cart.checkout import CheckoutOrderView
from coopnode.shop.cart.checkout_service import AWAITING_SELLER
from coopnode.shop.cart.pages.cart import prepare_payment
from coopnode.shop.invoices.archive import is_collective, list_ignored
from coopnode.shop.invoices.pages import render_document
from coopnode.shop.orders import descriptions as order_descriptions
from coopnode.shop.orders import order_file
from coopnode.shop.orders.operations import check_version, load_order
from coopnode.shop.orders.tables.orders import GUEST_SIDE, OrderRow
from coopnode.shop.payments.providers import RETURN_PATH
from coopnode.shop.payments.schemas import TransferFileRequest
from coopnode.shop.payments.transfer_download import respond_with_transfer_file
from coopnode.shop.products.home_sites import get_home_site
from coopnode.shop.products.pages.catalog import find_alternatives
from coopnode.shop.site import csrf
from coopnode.shop.site.admin.auth import AdminAuth, read_form
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.frames import get_referral
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.rendering import get_return_cookie_name, render_page

BUYER_EVENT_KINDS = frozenset(
    (
        OrderEventKind.PLACE_ORDER,
        OrderEventKind.CANCEL,
        OrderEventKind.ACCEPT_AMENDMENT,
        OrderEventKind.REJECT_AMENDMENT,
        OrderEventKind.RECEIVE,
        OrderEventKind.REQUEST_RETURN,
        OrderEventKind.DISPUTE,
        OrderEventKind.CLOSE_DISPUTE,
        OrderEventKind.REPORT_PAYMENT,
        OrderEventKind.REQUEST_PAYMENT_LINK,
        OrderEventKind.COMMENT,
    )
)


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the order page routes."""
    node = services.node
    auth = AdminAuth(node)
    buyer_auth = BuyerAuth(node)

    async def show_orders(request: web.Request) -> web.Response:
        """Show the status of a checkout's orders, or at `/pay` only how to pay them."""
        access_token = request.match_info["access_token"]
        if (redirect := await check_access(request, access_token)) is not None:
            return redirect
        return await render_orders(request, access_token)

    async def render_orders(request: web.Request, access_token: str, error_message: str = "") -> web.Response:
        left_in_cart = request.query.get("remaining", "")
        template = "shop/pay.html" if request.path.endswith(("/pay", "/transfers")) else "shop/order_status.html"
        session = await buyer_auth.find_session(request)
        email = "" if session is None else session.user.email

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            orders = checkout.build_checkout_views(tx, node.context, catalog, access_token)
            first = checkout.list_checkout_orders(tx, node.context, access_token)[0]
            checkout_id = first.cart_id or b""
            purchase = guest_hooks.find_business_checkout.run_until_result(tx, checkout_id)
            unavailable = [(order.member, sku) for order in orders for sku in _list_unavailable_skus(order)]
            return {
                "orders": orders,
                "joint": checkout.get_joint_payment(orders),
                "checkout_id": checkout_id,
                "referral": get_referral(request, node.context)
                or checkout.find_referral(tx, node.context, access_token),
                "unavailable_lines": {order.id: _get_unavailable_lines(order) for order in orders},
                "alternatives": find_alternatives(services.search, tx, catalog, unavailable),
                "find_seller_site": partial(find_seller_site, tx, catalog),
                "page_path": f"/order/{access_token}",
                "is_pending": any(map(_is_pending, orders)),
                "just_paid": request.query.get("paid", ""),
                "is_guest": first.side == GUEST_SIDE and purchase is None,
                "purchase": purchase,
                "can_accept": purchase is None or purchase.can_accept_change(tx, node.context, email),
                "remaining": int(left_in_cart) if re.fullmatch("[0-9]{1,3}", left_in_cart) else None,
                "is_in_account": tx.table(BuyerAccountTable).has_checkout(checkout_id),
                "retention_days": node.context.config.guest_retention_days,
                "errors": FormErrors.of(error_message),
            }

        return mark_private(await render_page(node, request, template, build, status=400 if error_message else 200))

    def find_seller_site(tx: Transaction, catalog: CatalogReader, member: str) -> str:
        """Return the URL of the site that another seller runs, where a buyer can check who they pay; "" if none."""
        site = get_home_site(tx, node, catalog, bytes.fromhex(member))
        return site.url if site.operator == member != node.context.member_id.hex() else ""

    async def return_from_provider(request: web.Request) -> web.Response:
        """Take a buyer who comes back from a payment provider to their payment page.

        The provider and the seller know this URL, so the access token comes from a cookie instead.
        """
        access_token = request.cookies.get(get_return_cookie_name(node.context.member_id), "")
        paid = request.query.get("paid", "")
        if re.fullmatch("[A-Za-z0-9_-]+", access_token):
            return mark_no_store(see_other(f"/order/{access_token}/pay", **({"paid": paid} if paid else {})))
        return mark_no_store(await render_page(node, request, "shop/payment_return.html", {}))

    async def post_order_event(request: web.Request) -> web.Response:
        """Add a buyer's event, such as a cancellation, to one of a checkout's orders."""
        csrf.check_origin(request, node.context.config.public_url)
        access_token = request.match_info["access_token"]
        form = (await read_posted_form(request)).to_dict()
        if (redirect := await check_access(request, access_token, Permission.PURCHASING_WRITE)) is not None:
            return redirect

        session = await buyer_auth.find_session(request)

        def add_event(tx: Transaction) -> None:
            kind, fields = _parse_buyer_event(form)
            thread_id = form.get("order", "")
            user_id = None if session is None else session.user.user_id
            if "lines" in fields and "version" in form:  # The buyer has counted from the quantities on their page.
                row = checkout.get_checkout_order(tx, node.context, access_token, thread_id)
                check_version(load_order(tx, row.thread_id), _parse_int(form["version"]))
            checkout.submit_buyer_event(tx, node.context, access_token, thread_id, kind, fields, user_id=user_id)

        try:
            await node.run_action(add_event)
        except NodeError as error:
            if error.status == 404:
                raise
            message = translate_message(error)
            if error.code in set(RejectionReason):
                message = order_descriptions.describe_rejection(RejectionReason(error.code))
            return await render_orders(request, access_token, message)
        if (await node.read(checkout.list_checkout_orders, node.context, access_token))[0].side != GUEST_SIDE:
            await auth.record_action(request, "orders.post_buyer_event", audit.describe_target(form))
        response = mark_no_store(see_other(f"{request.path}#{form['order']}"))
        if form["action"] in (OrderEventKind.PLACE_ORDER, OrderEventKind.REQUEST_PAYMENT_LINK):
            await prepare_payment(node, request, response, access_token)
        return response

    async def download_transfers(request: web.Request) -> web.Response:
        """Download a pain.001 file for all bank transfers of a checkout."""
        csrf.check_origin(request, node.context.config.public_url)
        access_token = request.match_info["access_token"]
        form = await read_form(request)
        if (redirect := await check_access(request, access_token)) is not None:
            return redirect
        account = TransferFileRequest(**{name: form.get(name, "") for name in TransferFileRequest.__struct_fields__})
        try:
            return await respond_with_transfer_file(node, access_token, account, guests_only=False)
        except InvalidInputError as error:
            return await render_orders(request, access_token, translate_message(error))

    async def erase_customer_data(request: web.Request) -> web.Response:
        """Erase a guest's personal data."""
        csrf.check_origin(request, node.context.config.public_url)
        access_token = request.match_info["access_token"]
        if (redirect := await check_access(request, access_token)) is not None:  # A refusal shows the orders.
            return redirect
        try:
            await node.run_action(lambda tx: checkout.erase_guest_data(tx, node.context, access_token))
        except InvalidInputError as error:
            return await render_orders(request, access_token, translate_message(error))
        return mark_no_store(see_other("/cart/erased"))

    async def show_erased(request: web.Request) -> web.Response:
        """Confirm that the guest's data was erased."""
        return mark_no_store(await render_page(node, request, "shop/data_erased.html", {}))

    async def download_order_record(request: web.Request) -> web.Response:
        """Download an order's signed record, which can be verified on its own."""
        access_token = request.match_info["access_token"]
        order = request.match_info["order"]
        if (redirect := await check_access(request, access_token)) is not None:
            return redirect
        # Read on the writer thread, so its block is already committed.
        coop = await node.write(lambda _: node.context.require_coop())

        def build(tx: Transaction) -> bytes:
            return order_file.export_order_record(
                tx, coop, checkout.get_payable_id(tx, node.context, access_token, order)
            )

        return download_response(await node.read(build), f"order-{order[:8]}.coopnode", "application/octet-stream")

    async def show_verify_form(request: web.Request) -> web.Response:
        """Show the form for uploading a downloaded order file to verify its signatures."""
        return await render_verification(request, None, "")

    async def verify_order_record(request: web.Request) -> web.Response:
        """Verify an uploaded order record and show its contents. Nothing is stored."""
        csrf.check_origin(request, node.context.config.public_url)
        file = (await read_posted_form(request)).get_file("file")
        data = file.file.read() if isinstance(file, web.FileField) else b""
        coop = await node.write(lambda _: node.context.require_coop())
        try:
            order = await node.read(lambda tx: order_file.verify_order_record(coop, node.open_catalog(tx), data))
        except InvalidInputError as error:
            return await render_verification(request, None, translate_message(error))
        return await render_verification(request, order, "")

    async def render_verification(request: web.Request, order: Json | None, error_message: str) -> web.Response:
        values = {"order": order, "errors": FormErrors.of(error_message)}
        status = 400 if error_message else 200
        return mark_no_store(await render_page(node, request, "shop/verify_order.html", values, status=status))

    async def show_document(request: web.Request) -> web.StreamResponse:
        """Show one of an order's documents, or download it with `format=ubl`."""
        access_token = request.match_info["access_token"]
        order = request.match_info["order"]
        if (redirect := await check_access(request, access_token)) is not None:
            return redirect

        session = await buyer_auth.find_session(request)

        def find_thread_id(tx: Transaction) -> bytes:
            row = checkout.get_checkout_order(tx, node.context, access_token, order)
            if request.match_info["kind"] == "invoice" and session is not None:
                _check_invoice_access(tx, row, request.match_info["number"], session.user.email)
            return row.thread_id

        return mark_private(await render_document(node, request, find_thread_id, f"/order/{access_token}#{order}"))

    async def check_access(
        request: web.Request, access_token: str, permission: Permission = Permission.PURCHASING_READ
    ) -> web.Response | None:
        """Return a redirect if the visitor must sign in to see a checkout's orders. Raises NotFoundError.

        Guest orders need only the access token. Orders placed by this node's member also need *permission*, and
        a company's need one of its users, so that the link is of no use to someone who has left.
        """
        order_rows = await node.read(checkout.list_checkout_orders, node.context, access_token)
        if purchase := await node.read(guest_hooks.find_business_checkout.run_until_result, order_rows[0].cart_id):
            session = await buyer_auth.find_session(request)
            if session is None:
                return mark_no_store(see_other(SIGN_IN_PATH, next=f"/order/{access_token}"))
            if not await node.read(purchase.can_view, session.user.user_id):
                raise NotFoundError("Order not found.")
        is_allowed = order_rows[0].side == GUEST_SIDE or await auth.is_allowed(request, permission)
        return None if is_allowed else mark_no_store(see_other("/login"))

    yield web.get("/order/verify", show_verify_form)
    yield web.post("/order/verify", verify_order_record)
    yield web.get(RETURN_PATH, return_from_provider)
    yield web.get("/order/{access_token}", show_orders)
    yield web.get("/order/{access_token}/pay", show_orders)
    yield web.post("/order/{access_token}/pay", post_order_event)
    yield web.post("/order/{access_token}", post_order_event)
    yield web.post("/order/{access_token}/transfers", download_transfers)
    yield web.post("/order/{access_token}/erase", erase_customer_data)
    yield web.get("/order/{access_token}/{order}/file", download_order_record)
    yield web.get("/order/{access_token}/{order}/{kind:order|confirmation}", show_document)
    yield web.get("/order/{access_token}/{order}/{kind:packing-slip|invoice|credit-note}/{number}", show_document)
    yield web.get("/cart/erased", show_erased)


def _check_invoice_access(tx: Transaction, row: OrderRow, number: str, email: str) -> None:
    """Raise NodeError (403) if an invoice can state colleagues' orders that a company's user may not see."""
    purchase = guest_hooks.find_business_checkout.run_until_result(tx, row.cart_id)
    if purchase is None or purchase.can_view_collective_invoices(tx, email):
        return
    order = load_order(tx, row.thread_id)
    if any(issued.number == number and is_collective(issued) for issued in (*order.invoices, *list_ignored(tx, order))):
        raise NodeError("This monthly invoice is for your whole company, so ask accounts payable about it.", status=403)


def _is_pending(order: CheckoutOrderView) -> bool:
    """Return whether the seller's node is expected to respond shortly."""
    if order.joint_payment and order.joint_payment.payment.link_status == "preparing":
        return True
    return order.status in AWAITING_SELLER or order.is_waiting_for_stops or order.payment.link_status == "preparing"


def _get_unavailable_lines(order: CheckoutOrderView) -> list[Json]:
    """Return the order lines that the seller's pending quote marks as fully or partly unavailable."""
    if order.quote is None or order.status != "quoted":
        return []
    titles = {item.sku: item.title for item in order.requested_items}
    units = {item.sku: item.unit_label for item in order.requested_items}
    quantities = {line.sku: line.quantity for line in order.lines}
    return [
        {
            "sku": sku,
            "title": titles.get(sku, sku),
            "quantity": quantities.get(sku, 0),
            "unit_label": units.get(sku, ""),
            "reason": reason,
        }
        for sku, reason in order.quote.unavailable
    ]


def _list_unavailable_skus(order: CheckoutOrderView) -> list[str]:
    if order.status == "rejected":
        return [item.sku for item in order.requested_items]
    return [line["sku"] for line in _get_unavailable_lines(order)]


def _parse_buyer_event(form: Mapping[str, str]) -> tuple[OrderEventKind, dict[str, Any]]:
    """Parse a buyer's order form into the kind and data of an order event. Raises InvalidInputError."""
    name = form.get("action", "")
    if name not in BUYER_EVENT_KINDS:
        raise InvalidInputError("The form was invalid and nothing was changed. Reload the page and try again.")
    kind = OrderEventKind(name)
    text = form.get("text", "").replace("\r\n", "\n").strip()
    if kind is OrderEventKind.PLACE_ORDER:
        number, _unused, minor = form.get("shipping_method", "").partition(":")
        return kind, {
            "shipping_method": _parse_int(number),
            "total_minor": _parse_int(minor),
            "quote": form.get("quote", ""),
            **({"delivery_date": form["delivery_date"]} if form.get("delivery_date") else {}),
        } | ({"payment_method": _parse_int(form["payment_method"])} if "payment_method" in form else {})
    if kind in (OrderEventKind.ACCEPT_AMENDMENT, OrderEventKind.REJECT_AMENDMENT):
        return kind, {"amendment": form.get("amendment", "")}
    if kind in (OrderEventKind.COMMENT, OrderEventKind.DISPUTE) and not text:
        raise InvalidInputError("Enter a message.")
    data: dict[str, Any] = {}
    if text:
        data["reason" if kind in (OrderEventKind.CANCEL, OrderEventKind.REQUEST_RETURN) else "text"] = (
            text[:500] if kind is OrderEventKind.CANCEL else text
        )
    if kind is OrderEventKind.REQUEST_RETURN:
        data["lines"] = _parse_lines(form)
        if not data["lines"] or not text:
            raise InvalidInputError("Enter the quantity to return and a reason.")
    if kind is OrderEventKind.CANCEL and (lines := _parse_lines(form)) is not None:
        if not lines:  # Zeros must not cancel the whole order.
            raise InvalidInputError("Enter the quantity to cancel.")
        data["lines"] = lines
    if kind is OrderEventKind.RECEIVE and form.get("shipment"):
        data["shipment"] = _parse_int(form["shipment"])
    return kind, data


def _parse_lines(form: Mapping[str, str]) -> list[list[int | str]] | None:
    """Return an event's `lines` from a form's quantity fields, or None if all are empty."""
    rows = [
        (int(field.removeprefix("quantity")), parse_quantity_input(quantity))
        for field, quantity in form.items()
        if re.fullmatch("quantity[0-9]{1,4}", field) and quantity.strip()
    ]
    return [[line, encode_decimal(quantity)] for line, quantity in rows if quantity] if rows else None


def _parse_int(text: str) -> int:
    digits = text.strip()
    if not (digits.isascii() and digits.isdigit() and len(digits) <= 15):
        raise InvalidInputError("Enter the quantity as a whole number, such as 3.")
    return int(digits)
