"""Checkout service for the web pages and API: cart estimates, order placement and guest limits.

Guests are anonymous, and each order creates work for a seller. Their orders are therefore limited by a `GuestQuota`.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, nullcontext
from dataclasses import replace
from typing import Any

import msgspec
from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message
from coopnode.node.catalog.models import SearchLocation
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.middleware.rate_limit import ClientRateLimiter, get_client_key
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto.discount_codes import derive_code_key
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.buyers.guest_quota import GuestQuota
from coopnode.shop.cart import checkout, estimate
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.cart.models import ShoppingCart, StorefrontReferral, validate_item_quantity
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.cart.schemas import CartEstimateResponse, SellerOrderInput
from coopnode.shop.discounts import codes
from coopnode.shop.orders import buyer_automation
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.webhooks import idempotency

SELLER_WAIT_MS = 4_000
"""How long checkout waits for sellers to respond. Most do within a second."""
POLL_INTERVAL_S = 0.1
MAX_CODES_PER_MINUTE = 10
AWAITING_SELLER = (OrderStatus.REQUESTED, OrderStatus.ORDERED)
"""Statuses in which the seller's node must respond."""


class CheckoutService:
    """Estimates carts and places orders for a node's visitors."""

    def __init__(self, node: NodeRuntime) -> None:
        self._node = node
        self._code_limiter = ClientRateLimiter(MAX_CODES_PER_MINUTE)
        self._code_lock = asyncio.Lock()
        exceeded = Message("Too many orders were placed in the last hour. Try again later. Your cart has been kept.")
        disabled = Message("This site does not accept guest orders. Try another member's site.")
        self._guest_quota = GuestQuota(node, exceeded, disabled=disabled)
        self._account_quota = GuestQuota(node, exceeded, disabled=disabled)
        """For buyers who are signed in, so that no anonymous visitor can turn them away."""

    @property
    def accepts_guests(self) -> bool:
        """Whether guests may order here."""
        return self._node.context.config.guest_checkouts_per_hour > 0

    def estimate_cart(
        self, tx: Transaction, catalog: CatalogReader, cart: ShoppingCart, location: SearchLocation | None
    ) -> CartEstimateResponse:
        """Return a cart's cost per seller and in total, at the prices that `catalog` shows."""
        destination = build_destination(cart.country, location) | {
            "region": cart.region.upper(),
            "postcode": cart.destination_postcode,
            "vat_id": cart.vat_id,
        }
        parts = estimate.estimate_cart(tx, self._node.context, cart, destination, customer_id=catalog.customer_id)
        route = None
        if location is not None and len(parts) > 1:
            locations = dict(self._node.indexer.locations)
            routes = estimate.consolidate_cart.run_installed(
                tx, self._node.context, catalog, parts, destination, locations
            )
            route = next(filter(None, routes), None)
        if route is not None and cart.consolidate:
            parts = route.estimates
        totals = Counter(estimate.sum_by_currency(parts))
        if route is not None and cart.consolidate:
            totals[route.delivery.cost.currency] += route.delivery.cost.minor
        joint_payment = None
        if catalog.customer_id != self._node.context.member_id:
            delivery = route.delivery if route is not None and cart.consolidate else None
            joint_payment = estimate.offer_joint_payment.run_until_result(tx, self._node.context, parts, delivery)
        return CartEstimateResponse(
            joint_payment=joint_payment,
            seller_carts=tuple(estimate.build_seller_cart(part, catalog) for part in parts),
            consolidated_delivery=None if route is None else route.delivery,
            totals=tuple(PriceSchema.from_minor(minor, currency) for currency, minor in totals.items()),
        )

    async def add_discount_code(self, request: web.Request, cart: ShoppingCart, code: str) -> ShoppingCart:
        """Return the cart with a code for each seller that has it. Raises NodeError for the field `discount_code`."""
        keys = await self.find_discount_keys(request, (item.seller for item in cart.items), code)
        return replace(cart, discount_keys={**cart.discount_keys, **keys})

    async def find_discount_keys(self, request: web.Request, sellers: Iterable[bytes], code: str) -> dict[bytes, bytes]:
        """Return a code's key for each of the sellers who has it. Raises NodeError as `add_discount_code` does."""
        node = self._node
        client = get_client_key(request)
        if client and self._code_limiter.acquire(client, node.context.env.monotonic_ms()).wait_ms:
            error = NodeError("Too many requests. Wait a moment and try again.", status=429, code="too_many_requests")
            raise error.for_field("discount_code")
        sellers = list(dict.fromkeys(sellers))[: checkout.MAX_SELLERS_PER_CHECKOUT]
        keys = {}

        def has_code(tx: Transaction, seller: bytes, key: bytes | None) -> bool:
            terms = SellerTerms(tx, node.context, seller)
            return terms.has_discount_codes if key is None else codes.find_terms(terms, key) is not None

        for seller in sellers:
            if await node.read(has_code, seller, None):
                async with self._code_lock:  # One at a time bounds the memory, and leaves the other cores to the shop.
                    key = await asyncio.to_thread(derive_code_key, code, seller)
                if await node.read(has_code, seller, key):
                    keys[seller] = key
        if not keys:
            raise InvalidInputError(codes.UNKNOWN_CODE).for_field("discount_code")
        return keys

    async def is_placed(self, access_token: str) -> bool:
        """Return whether a checkout has orders already."""
        cart_id = checkout.hash_access_token(access_token)
        return bool(await self._node.read(lambda tx: tx.table(OrderTable).list_by_cart(cart_id)))

    async def place_orders(
        self,
        request: web.Request,
        access_token: str,
        seller_orders: Sequence[SellerOrderDraft],
        customer: Mapping[str, Any],
        destination: Mapping[str, Any],
        *,
        seat: int = buyer_automation.GUEST_SEAT,
        verified_email: str = "",
        fingerprint: idempotency.RequestFingerprint | None = None,
    ) -> None:
        """Send an order to each seller and wait briefly for their responses.

        Raises NodeError if a guest limit is reached or *fingerprint* reuses a key, or InvalidInputError.
        """
        node = self._node

        def place(tx: Transaction) -> bool:
            if fingerprint:
                idempotency.claim_key(tx, fingerprint, node.context.env.now_ms())
            return checkout.check_out(
                tx,
                node.context,
                access_token,
                seller_orders,
                customer,
                destination,
                seat=seat,
                verified_email=verified_email,
            )

        if await self.is_placed(access_token):
            if fingerprint:  # Refuse another request under the same key.
                await node.read(idempotency.find_previous, fingerprint, node.context.env.now_ms())
            return
        if seat != buyer_automation.GUEST_SEAT:
            await self._run_checkout(access_token, place, nullcontext())
            return
        quota = self._account_quota if verified_email else self._guest_quota
        # Otherwise one checkout could bring a seller twenty orders for the price of one.
        orders_per_seller = max(Counter(order.seller for order in seller_orders).values(), default=1)
        await self._run_checkout(access_token, place, quota.acquire(request, orders_per_seller))

    async def run_account_checkout(
        self, request: web.Request, access_token: str, place: Callable[[Transaction], object]
    ) -> None:
        """Run *place* within the limits for buyers' accounts. If it returns a true value, wait for the sellers."""
        await self._run_checkout(access_token, place, self._account_quota.acquire(request))

    async def _run_checkout(
        self, access_token: str, place: Callable[[Transaction], object], quota: AbstractAsyncContextManager[None]
    ) -> None:
        async with quota:
            is_placed = await self._node.run_action(place)
        if is_placed:
            await _wait_while(self._node, lambda tx: _is_response_expected(tx, self._node.context, access_token))


async def wait_for_payment_links(node: NodeRuntime, access_token: str) -> None:
    """Wait until the sellers have sent the payment links for a checkout, up to `SELLER_WAIT_MS`."""
    await _wait_while(node, lambda tx: checkout.is_link_expected(tx, node.context, access_token))


async def _wait_while(node: NodeRuntime, is_expected: Callable[[Transaction], bool]) -> None:
    deadline_ms = node.context.env.monotonic_ms() + SELLER_WAIT_MS
    while node.context.env.monotonic_ms() < deadline_ms:
        if not await node.read(is_expected):
            return
        await asyncio.sleep(POLL_INTERVAL_S)


def _is_response_expected(tx: Transaction, context: NodeContext, access_token: str) -> bool:
    """Return whether a checkout still awaits a response from a seller who is not known to be offline."""
    thread_ids = [
        order.thread_id
        for order in checkout.list_checkout_orders(tx, context, access_token)
        if order.status in AWAITING_SELLER and not _is_held(load_order(tx, order.thread_id))
    ]
    return any(
        not any(message.attempts for message in tx.messages.list_unacknowledged(thread_id)) for thread_id in thread_ids
    )


def _is_held(order: OrderState) -> bool:
    """Return whether the seller has answered a placed order without deciding on it."""
    return order.status is OrderStatus.ORDERED and order.history[-1].side is OrderSide.SELLER


def build_destination(country: str, location: SearchLocation | None) -> dict[str, Any]:
    """Return the buyer's country and location rounded to about 1 km, from which sellers price shipping."""
    destination: dict[str, Any] = {"country": country} if country else {}
    if location is not None:
        # 0.01 degrees is about 1 km: enough to price shipping without revealing the address.
        destination["place"] = {"lat_e7": round(location.lat_e7, -5), "lon_e7": round(location.lon_e7, -5)}
    return destination


def to_seller_order(order: SellerOrderInput) -> SellerOrderDraft:
    """Convert one order of a checkout request to the internal format."""
    collector = bytes.fromhex(order.collector) if order.collector else None
    # No quote meets a negative limit, which only keeps the buyer's choice of shipping.
    price_limit = PriceLimit(-1, "", order.shipping_method) if order.shipping_method and not collector else None
    if order.max_total is not None:
        price_limit = PriceLimit(
            order.max_total.minor,
            order.max_total.currency,
            order.shipping_method,
            collector,
            seen_lines=msgspec.to_builtins(order.goods),
        )
    items = tuple((item.sku, validate_item_quantity(item.quantity)) for item in order.items)
    stops = tuple((bytes.fromhex(stop.member), stop.weight_g) for stop in order.stops)
    via = order.referrer
    referrer = None if via is None else StorefrontReferral(bytes.fromhex(via.member), via.storefront)
    return SellerOrderDraft(
        bytes.fromhex(order.member),
        items,
        price_limit,
        stops,
        referrer,
        order.payment_method,
        delivery_date=order.delivery_date,
        discount_key=bytes.fromhex(order.discount_key),
        note=order.note,
    )


def create_checkout_service(services: WebServices) -> CheckoutService:
    """Create the service. Pass this to `WebServices.get`, so that the pages and the API share one quota."""
    return CheckoutService(services.node)
