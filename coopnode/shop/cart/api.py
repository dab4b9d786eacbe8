"""Cart API: estimate a cart, check out, and track orders by access token.

Cookies and sessions are ignored, so API clients always order as guests. Cross-origin pages may request an estimate but
cannot check out, which would let them place orders for unsuspecting visitors.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import replace
from typing import get_args

import msgspec
from aiohttp import web

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import negotiate_locale, translate_message
from coopnode.node.server.api import catalog
from coopnode.node.server.api.routing import bind_operation, no_store_json_response, parse_json_body, parse_query
from coopnode.node.server.headers import download_response, mark_no_store
from coopnode.node.server.middleware.rate_limit import get_client_key
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import compute_quote_total
from coopnode.shop.cart import checkout as cart_checkout
from coopnode.shop.cart.checkout import CheckoutOrderView
from coopnode.shop.cart.checkout_service import build_destination, create_checkout_service, to_seller_order
from coopnode.shop.cart.endpoints import (
    CART_ESTIMATE,
    CHECKOUT,
    CHECKOUT_ORDERS,
    ORDER_EVENT,
    ORDER_INVOICE,
    TRANSFER_FILE,
)
from coopnode.shop.cart.models import CartItem, ShoppingCart
from coopnode.shop.cart.retries import identify_checkout, identify_event
from coopnode.shop.cart.schemas import CartEstimateRequest, CheckoutRequest, CheckoutResponse
from coopnode.shop.invoices.models import DocumentKind
from coopnode.shop.invoices.operations import load_document_file
from coopnode.shop.invoices.rpc_schemas import OrderDocumentFile
from coopnode.shop.orders.operations import check_version, load_order
from coopnode.shop.orders.schemas import (
    EVENT_DATA_EXAMPLES,
    BuyerAction,
    BuyerOrderSchema,
    InvoiceFileRequest,
    OrderEventRequest,
)
from coopnode.shop.orders.views import build_optional_price, build_taxes
from coopnode.shop.payments.providers import RETURN_PATH
from coopnode.shop.payments.schemas import TransferFileRequest
from coopnode.shop.payments.transfer_download import respond_with_transfer_file
from coopnode.shop.products.locations import locate_delivery, parse_location
from coopnode.shop.webhooks import idempotency


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the cart API routes."""
    node = services.node
    checkout = services.get(create_checkout_service)

    async def estimate_cart(request: web.Request) -> web.Response:
        """Return the estimated cost of a cart."""
        body = await parse_json_body(request, CartEstimateRequest)
        catalog.require_coop(node)
        items = [CartItem(bytes.fromhex(item.member), item.sku, item.quantity) for item in body.items]
        shipping_methods = {bytes.fromhex(member): name for member, name in body.shipping_methods.items()}
        cart = ShoppingCart(
            country=body.country,
            consolidate=body.consolidate,
            region=body.region,
            postcode=body.postcode,
            vat_id=body.vat_id,
        ).add_items(items, shipping_methods)
        location = parse_location(body.near)

        if body.discount_code:
            cart = await checkout.add_discount_code(request, cart, body.discount_code)

        estimate = await node.read(lambda tx: checkout.estimate_cart(tx, node.open_catalog(tx), cart, location))
        return no_store_json_response(estimate)

    async def place_orders(request: web.Request) -> web.Response:
        """Check out as a guest."""
        body = await parse_json_body(request, CheckoutRequest)
        catalog.require_coop(node)
        access_token, fingerprint = identify_checkout(node.context.env, body, request.headers.get("Idempotency-Key"))
        addresses = {"billing_address": body.billing_address, "shipping_address": body.shipping_address}
        customer = msgspec.to_builtins(body.customer) | msgspec.to_builtins(addresses)
        parse_location(body.near)  # The API takes only coordinates.
        sellers = (bytes.fromhex(order.member) for order in body.orders)
        location = await locate_delivery(node, sellers, body.near, body.shipping_address, get_client_key(request))
        destination = build_destination(body.country, location)
        destination["return_url"] = catalog.get_site_url(node) + RETURN_PATH
        if (languages := request.headers.get("Accept-Language", "")) not in ("", "*"):
            destination["language"] = negotiate_locale(languages)
        orders = [to_seller_order(order) for order in body.orders]
        # A repeated request must succeed even if the code has been withdrawn since.
        if body.discount_code and not await checkout.is_placed(access_token):
            keys = await checkout.find_discount_keys(request, (order.seller for order in orders), body.discount_code)
            orders = [
                replace(order, discount_key=order.discount_key or keys.get(order.seller, b"")) for order in orders
            ]
        await checkout.place_orders(request, access_token, orders, customer, destination, fingerprint=fingerprint)
        return await respond_with_orders(access_token)

    async def get_orders(request: web.Request) -> web.Response:
        """Return the status of a checkout's orders."""
        return await respond_with_orders(request.match_info["access_token"])

    async def post_order_event(request: web.Request) -> web.Response:
        """Add a buyer's event, such as a cancellation, to one of a checkout's orders."""
        access_token = request.match_info["access_token"]
        body = await parse_json_body(request, OrderEventRequest)
        fingerprint = identify_event(access_token, body, request.headers.get("Idempotency-Key"))
        is_new = await node.run_action(lambda tx: _submit_event_once(tx, node.context, access_token, body, fingerprint))
        response = await respond_with_orders(access_token)
        if not is_new:
            response.headers["Idempotent-Replayed"] = "true"
        return response

    async def get_invoice(request: web.Request) -> web.Response:
        """Return the file of an invoice or credit note."""
        query = parse_query(request, InvoiceFileRequest)
        access_token, order, number = (request.match_info[name] for name in ORDER_INVOICE.path_params)
        catalog.require_coop(node)

        def load(tx: Transaction) -> OrderDocumentFile:
            row = cart_checkout.get_checkout_order(tx, node.context, access_token, order, guests_only=True)
            kind = DocumentKind[query.kind.upper()]
            return load_document_file(tx, node.context, row.thread_id, kind, number, query.format)

        file = await node.read(load)
        return mark_no_store(download_response(file.content, file.filename, file.media_type))

    async def get_transfer_file(request: web.Request) -> web.Response:
        """Return a pain.001 file for a checkout's bank transfers."""
        body = await parse_json_body(request, TransferFileRequest)
        return await respond_with_transfer_file(node, request.match_info["access_token"], body, guests_only=True)

    async def respond_with_orders(access_token: str) -> web.Response:
        catalog.require_coop(node)

        def build(tx: Transaction) -> list[CheckoutOrderView]:
            views = cart_checkout.build_checkout_views(
                tx, node.context, node.open_catalog(tx), access_token, guests_only=True
            )
            return [_limit_to_api_actions(_include_selected_shipping(tx, view)) for view in views]

        views = await node.read(build)
        # Keep only the fields in the API schema; the web pages use more.
        orders = msgspec.convert(views, tuple[BuyerOrderSchema, ...], from_attributes=True)
        status_url = f"{catalog.get_site_url(node)}/order/{access_token}"
        return no_store_json_response(
            CheckoutResponse(
                access_token=access_token,
                status_url=status_url,
                orders=orders,
                joint_payment=cart_checkout.get_joint_payment(views),
            )
        )

    yield from bind_operation(CART_ESTIMATE, estimate_cart)
    yield from bind_operation(CHECKOUT, place_orders)
    yield from bind_operation(CHECKOUT_ORDERS, get_orders)
    yield from bind_operation(ORDER_INVOICE, get_invoice)
    yield from bind_operation(ORDER_EVENT, post_order_event)
    yield from bind_operation(TRANSFER_FILE, get_transfer_file)


def _submit_event_once(
    tx: Transaction,
    context: NodeContext,
    access_token: str,
    body: OrderEventRequest,
    fingerprint: idempotency.RequestFingerprint | None,
) -> bool:
    """Send a buyer's event, or return False if its key has been used for it before. Raises NodeError."""
    now_ms = context.env.now_ms()
    if fingerprint and idempotency.find_previous(tx, fingerprint, now_ms):
        return False
    thread_id = cart_checkout.get_payable_id(tx, context, access_token, body.order, guests_only=True)
    order = load_order(tx, thread_id)
    check_version(order, body.expected_version)
    try:
        cart_checkout.submit_buyer_event(
            tx, context, access_token, body.order, OrderEventKind(body.action), body.data, guests_only=True
        )
    except InvalidInputError as error:
        if error.code != RejectionReason.WRONG_SHAPE:
            raise
        example = json.dumps(EVENT_DATA_EXAMPLES[body.action])
        reason = f"{translate_message(error)} Example of `data` for {body.action}: {example}"
        raise InvalidInputError("{reason}", reason=reason, code=error.code) from error
    # A request without effect stores no key, so that the guest's quota of events also limits their keys.
    if fingerprint and len(load_order(tx, thread_id).history) > len(order.history):
        idempotency.claim_key(tx, fingerprint, now_ms)
    return True


def _limit_to_api_actions(view: CheckoutOrderView) -> CheckoutOrderView:
    """Keep the actions that the API takes and that have something to act on."""
    is_applicable = {
        "receive": any(not shipment.received for shipment in view.shipments),
        "request_return": any(line.returnable for line in view.lines),
        "close_dispute": bool(view.dispute) or any(line.returning for line in view.lines),
        "request_payment_link": view.payment.link_status != "",
    }
    actions = [
        action for action in view.allowed_actions if action in get_args(BuyerAction) and is_applicable.get(action, True)
    ]
    return msgspec.structs.replace(view, allowed_actions=actions)


def _include_selected_shipping(tx: Transaction, view: CheckoutOrderView) -> CheckoutOrderView:
    """Give a quote the total that `place_order` agrees to. The pages show one beside each shipping method instead."""
    if view.status != "quoted" or view.quote is None or view.quote.selected_method is None:
        return view
    quote = load_order(tx, bytes.fromhex(view.id)).quote
    assert quote is not None, "its view has one"
    total = compute_quote_total(quote, view.quote.selected_method)
    return msgspec.structs.replace(
        view, total=build_optional_price(total.total_minor, view.currency), taxes=build_taxes(total, view.currency)
    )
