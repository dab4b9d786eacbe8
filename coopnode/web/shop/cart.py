"""Cart and checkout pages.

The cart is stored in a cookie scoped to these paths, so all other pages stay cacheable. The checkout form carries the
items and totals that the buyer saw; a higher price or a missing item requires the buyer's confirmation.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from typing import Any

import msgspec
from aiohttp import web
from msgspec.structs import replace

from coopnode.accounts.permissions import Permission
from coopnode.catalog.queries import CatalogCache, CatalogReader
from coopnode.catalog.schemas import PriceSchema
from coopnode.catalog.search_service import SearchService
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import get_locale, translate_message
from coopnode.common.money import parse_quantity_input
from coopnode.common.regions import list_countries, parse_country
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.core.rpc import parse_member_id
from coopnode.node.runtime import NodeRuntime
from coopnode.protocol.decimals import Quantity
from coopnode.protocol.limits import MAX_NAME_BYTES
from coopnode.sales import addresses
from coopnode.sales.cart import checkout as cart_checkout
from coopnode.sales.cart import models as cart_models
from coopnode.sales.cart.models import CartItem, ShoppingCart, StorefrontReferral
from coopnode.sales.invoices import settings as invoice_settings
from coopnode.sales.orders import buyer_automation
from coopnode.sales.payments.stripe_account import RETURN_PATH
from coopnode.sales.schemas import (
    ConsolidatedDeliverySchema,
    MoneyInput,
    OrderItemInput,
    PickupStopInput,
    PostalAddress,
    SellerCartSchema,
    SellerOrderInput,
    StorefrontRefInput,
)
from coopnode.storage import Transaction
from coopnode.web.admin.auth import AdminAuth
from coopnode.web.middleware import csrf
from coopnode.web.middleware.rate_limit import get_client_key
from coopnode.web.middleware.redirects import see_other
from coopnode.web.rendering.templates import CART_PATH, get_cart_cookie_name, get_return_cookie_name, render_page
from coopnode.web.services.checkout import CheckoutService, build_destination, to_seller_order, wait_for_payment_links
from coopnode.web.services.locations import LocationLookup, look_up_location
from coopnode.web.shop.catalog import filter_in_stock, find_alternative_offers
from coopnode.web.shop.order_history import remember_checkout
from coopnode.web.shop.storefronts import get_storefront_path

CART_COOKIE_MAX_AGE_S = 30 * 86_400
"""How long the browser keeps an untouched cart."""
CHECKOUT_PATH = f"{CART_PATH}/checkout"
CONTACT_FIELDS = ("name", "email", "phone", "vat_id", "peppol")
ADDRESS_KINDS = ("shipping", "billing")
MAX_ALTERNATIVE_LOOKUPS = 5
"""Number of unavailable items for which alternative sellers are looked up."""
_ORDERS_DECODER = msgspec.json.Decoder(tuple[SellerOrderInput, ...])


def create_routes(node: NodeRuntime, catalog_cache: CatalogCache, checkout: CheckoutService) -> Iterator[web.RouteDef]:
    """Return the cart and checkout routes."""
    auth = AdminAuth(node, catalog_cache)

    @cache
    def get_search_service() -> SearchService:
        return SearchService(node.indexer, node.context)

    async def locate(request: web.Request, cart: ShoppingCart) -> LocationLookup:
        return await look_up_location(node, catalog_cache, cart.near, get_client_key(request))

    async def show_cart(request: web.Request) -> web.Response:
        """Show the cart with its estimated cost."""
        return await render_cart(request, load_cart(request))

    async def render_cart(request: web.Request, cart: ShoppingCart, error_message: str = "") -> web.Response:
        via = cart_models.parse_referral(request.query.get("via", ""))
        location = await locate(request, cart)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            estimate = checkout.estimate_cart(tx, catalog, cart, location.to_location())
            return {
                "seller_carts": estimate.seller_carts,
                **_load_images(catalog, estimate.seller_carts),
                "delivery": estimate.consolidated_delivery,
                "totals": estimate.totals,
                "cart": cart,
                "location": location,
                "alternatives": find_alternatives(tx, catalog, estimate.seller_carts),
                "countries": list_countries(_get_seller_countries(catalog, estimate.seller_carts)),
                "accepts_guests": checkout.accepts_guests,
                "added": request.query.get("done") == "added",
                "shop_path": "/" if via is None else get_storefront_path(via.member_id, via.storefront),
                "error_message": error_message,
            }

        return mark_no_store(
            await render_page(
                node, catalog_cache, request, "shop/cart.html", build, status=400 if error_message else 200
            )
        )

    def find_alternatives(
        tx: Transaction, catalog: CatalogReader, parts: Sequence[SellerCartSchema]
    ) -> Mapping[tuple[str, str], list[Json]]:
        """Return other sellers' offers for items that are fully or partly unavailable."""
        unavailable = [
            (part.member, line.sku) for part in parts for line in part.lines if line.quantity < line.requested_quantity
        ]
        return {
            key: filter_in_stock(find_alternative_offers(get_search_service(), tx, catalog, *key))
            for key in unavailable[:MAX_ALTERNATIVE_LOOKUPS]
        }

    async def add_to_cart(request: web.Request) -> web.Response:
        """Add items to the cart. Each `add` field is member:quantity:sku; `via` is the referring storefront."""
        csrf.check_origin(request, node.context.config.public_url)
        form = await request.post()
        items = [_parse_item(str(value)) for value in form.getall("add", ())]
        quantity = str(form.get("quantity", ""))
        if quantity and len(items) == 1:
            items = [CartItem(items[0].seller, items[0].sku, parse_quantity_input(quantity))]
        shipping_methods = dict(_parse_shipping_method(str(value)) for value in form.getall("shipping_method", ()))
        via = cart_models.parse_referral(str(form.get("via", "")))
        return_params = {} if via is None else {"via": str(via)}
        return save_cart(
            request,
            load_cart(request).add_items(items, shipping_methods, via),
            see_other(CART_PATH, done="added", **return_params),
        )

    async def update_cart(request: web.Request) -> web.Response:
        """Save the cart form's quantities and shipping choices, then redirect to the cart or to checkout."""
        csrf.check_origin(request, node.context.config.public_url)
        form, before = await request.post(), load_cart(request)
        removed = str(form.get("remove", ""))
        try:
            rows = zip(form.getall("item", ()), form.getall("quantity", ()), strict=False)
            items = [
                _parse_item(str(item_text), parse_quantity_input(str(quantity)))
                for item_text, quantity in rows
                if item_text != removed
            ]
            shipping_methods = {
                **before.shipping_methods,
                **dict(_parse_shipping_method(str(form[name])) for name in form if name.startswith("shipping_method")),
            }
            fields = {name: str(form.get(name, "")).strip()[:100] for name in ("near", "country", "region", "postcode")}
            after = ShoppingCart(
                (),
                shipping_methods,
                fields["country"] and parse_country(fields["country"]),
                fields["near"],
                "consolidate" in form,
                before.referrals,
                fields["region"][:3],
                fields["postcode"][:16],
            ).with_items(items)
            return save_cart(request, after, see_other(CHECKOUT_PATH if form.get("next") == "checkout" else CART_PATH))
        except InvalidInputError as error:
            return await render_cart(request, before, translate_message(error))

    # Checkout

    async def show_checkout(request: web.Request) -> web.Response:
        """Show the order summary and the customer details form."""
        return await render_checkout(request, {}, "")

    async def render_checkout(
        request: web.Request, submitted: Mapping[str, str], error_message: str, status: int = 400
    ) -> web.Response:
        cart, is_member = load_cart(request), await auth.is_allowed(request, Permission.PURCHASING_WRITE)
        if is_member:  # members cannot buy from themselves, so their own items stay in the cart
            cart = cart.remove_items(item.key for item in cart.items if item.seller == node.context.member_id)
        location = await locate(request, cart)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            estimate = checkout.estimate_cart(tx, catalog, cart, location.to_location())
            parts = [part for part in estimate.seller_carts if part.total or part.needs_quote]
            city = "" if any(map(str.isdigit, cart.near)) else cart.near
            pickup_route = estimate.consolidated_delivery if cart.consolidate else None
            countries = [cart.country] if cart.country else _get_seller_countries(catalog, parts)
            defaults = {
                "shipping_city": city,
                "shipping_region": cart.region.upper(),
                "shipping_postcode": cart.postcode,
                "shipping_country": countries[0] if len(countries) == 1 else "",
            }
            if is_member:
                defaults |= _get_member_details(tx, node.context, catalog)
            return {
                "delivery": estimate.consolidated_delivery,
                "totals": estimate.totals,
                "seller_carts": parts,
                "orders": msgspec.json.encode(_build_orders(parts, pickup_route, cart.referrals)).decode(),
                "access_token": cart_checkout.generate_access_token(node.context.env),
                "customer": submitted or defaults,
                "countries": list_countries(addresses.list_country_codes()),
                "payment_choices": [submitted.get(f"payment_method{index}", "") for index in range(len(parts))],
                "delivered": list(map(_is_delivered, parts)),
                "needs_address": any(map(_is_delivered, parts)),
                "cart": cart,
                "retention_days": node.context.config.guest_retention_days,
                "can_email": bool(node.context.config.smtp_server) and not is_member,
                "error_message": error_message,
            }

        if not cart.items:
            return see_other(CART_PATH)
        return mark_no_store(
            await render_page(
                node, catalog_cache, request, "shop/checkout.html", build, status=status if error_message else 200
            )
        )

    async def place_orders(request: web.Request) -> web.Response:
        """Place the orders and redirect to the order status page."""
        csrf.check_origin(request, node.context.config.public_url)
        form = {name: str(value).strip() for name, value in (await request.post()).items()}
        cart, seat = load_cart(request), buyer_automation.GUEST_SEAT
        # A form that was filled in for the business must not become a guest's order if the permission has gone.
        if csrf.CSRF_FIELD in form or await auth.is_allowed(request, Permission.PURCHASING_WRITE):
            await auth.require_form(request, form.get(csrf.CSRF_FIELD, ""), Permission.PURCHASING_WRITE)
            seat = buyer_automation.MEMBER_SEAT
        try:
            orders = [
                replace(order, payment_method=form.get(f"payment_method{index}", "")[:MAX_NAME_BYTES])
                for index, order in enumerate(_parse_orders(form.get("orders", "")))
            ]
            customer = _parse_customer(form)
            location = (await locate(request, cart)).to_location()
            details = {**build_destination(cart.country, location), "language": get_locale()}
            details["return_url"] = _get_origin(request, node.context.config.public_url) + RETURN_PATH
            await checkout.place_orders(
                request,
                form.get("access_token", ""),
                [to_seller_order(order) for order in orders],
                customer,
                details,
                seat=seat,
            )
        except NodeError as error:
            return await render_checkout(request, form, translate_message(error), error.status)
        if seat == buyer_automation.MEMBER_SEAT:
            await auth.record_action(request, "cart.place_orders")
        remaining = cart.remove_items(
            (parse_member_id(order.member), item.sku) for order in orders for item in order.items
        )
        must_pay = await node.read(cart_checkout.is_payment_expected, node.context, form["access_token"])
        next_path = f"/order/{form['access_token']}{'/pay' if must_pay else ''}"
        response = save_cart(request, remaining, see_other(next_path, remaining=str(len(remaining.items))))
        if seat == buyer_automation.GUEST_SEAT:
            remember_checkout(node, request, response, form["access_token"])
        await prepare_payment(node, request, response, form["access_token"])
        return response

    # Cart cookie

    def load_cart(request: web.Request) -> ShoppingCart:
        """Return the cart from the request's cookie."""
        return cart_models.decode_cart(request.cookies.get(get_cart_cookie_name(node.context.member_id), ""))

    def save_cart(request: web.Request, cart: ShoppingCart, response: web.Response) -> web.Response:
        """Set the cart cookie on the response."""
        response.set_cookie(
            get_cart_cookie_name(node.context.member_id),
            cart_models.encode_cart(cart),
            max_age=CART_COOKIE_MAX_AGE_S if cart.items else 0,
            path=CART_PATH,
            httponly=True,
            samesite="Lax",
            secure=csrf.is_https(request, node.context.config.public_url),
        )
        return mark_no_store(response)

    yield web.get(CART_PATH, show_cart)
    yield web.post(CART_PATH, add_to_cart)
    yield web.post(f"{CART_PATH}/update", update_cart)
    yield web.get(CHECKOUT_PATH, show_checkout)
    yield web.post(CHECKOUT_PATH, place_orders)


def mark_no_store(response: web.Response) -> web.Response:
    """Forbid caching, even by the browser, which may be shared."""
    response.headers["Cache-Control"] = "no-store"
    return response


async def prepare_payment(node: NodeRuntime, request: web.Request, response: web.Response, access_token: str) -> None:
    """If a checkout is paid in advance, wait briefly for its payment links and let the browser find its way back."""
    if await node.read(cart_checkout.is_payment_expected, node.context, access_token):
        await wait_for_payment_links(node, access_token)
        response.set_cookie(
            get_return_cookie_name(node.context.member_id),
            access_token,
            path=RETURN_PATH,
            httponly=True,
            samesite="Lax",
            secure=csrf.is_https(request, node.context.config.public_url),
        )


def _get_origin(request: web.Request, public_url: str) -> str:
    """Return the address at which the visitor's browser, and so its cookies, know this site."""
    return f"{'https' if csrf.is_https(request, public_url) else 'http'}://{request.host}"


# Form parsing


def _parse_item(text: str, quantity: Quantity | None = None) -> CartItem:
    """Parse member:quantity:sku. Raises InvalidInputError."""
    member, _unused, rest = text.partition(":")
    quantity_text, _unused, sku = rest.partition(":")
    return CartItem(parse_member_id(member), sku, parse_quantity_input(quantity_text) if quantity is None else quantity)


def _parse_shipping_method(text: str) -> tuple[bytes, str]:
    """Parse a shipping method given as "member:name"."""
    member, _unused, name = text.partition(":")
    return parse_member_id(member), name


def _parse_orders(text: str) -> tuple[SellerOrderInput, ...]:
    try:
        return _ORDERS_DECODER.decode(text)
    except (msgspec.DecodeError, RecursionError):
        raise InvalidInputError("The form was invalid and nothing was ordered. Open your cart and try again.") from None


def _parse_customer(form: Mapping[str, str]) -> dict[str, Any]:
    """Parse the customer's details and addresses. Raises InvalidInputError if the name is empty."""
    if not form.get("name"):
        raise InvalidInputError("Enter your name.")
    customer: dict[str, Any] = {name: form[name] for name in CONTACT_FIELDS if form.get(name)}
    for kind in ADDRESS_KINDS:
        customer[f"{kind}_address"] = {
            name: form.get(f"{kind}_{name}", "").replace("\r\n", "\n") for name in PostalAddress.__struct_fields__
        }
    return customer


# Template context


def _is_delivered(part: SellerCartSchema) -> bool:
    """Return whether one seller's part of the cart is delivered to the buyer rather than picked up."""
    methods = part.shipping_methods
    return bool(part.collector or (methods and methods[part.selected_method].kind != "pickup"))


def _build_orders(
    parts: Sequence[SellerCartSchema],
    route: ConsolidatedDeliverySchema | None,
    referrals: Mapping[bytes, StorefrontReferral],
) -> list[SellerOrderInput]:
    """Build one order per seller at the prices that the buyer saw.

    `route` is an optional service in which one member collects all the goods and delivers them together. It adds one
    more order, for that member's delivery fee.
    """
    orders = [_build_order(part, referrals.get(bytes.fromhex(part.member))) for part in parts]
    if route is not None:
        orders.append(
            SellerOrderInput(
                member=route.member,
                items=(OrderItemInput(sku=route.name, quantity=1),),
                max_total=_to_money_input(route.cost),
                shipping_method=route.name,
                stops=tuple(PickupStopInput(member=stop.member, weight_g=stop.weight_g) for stop in route.stops),
            )
        )
    return orders


def _build_order(part: SellerCartSchema, referral: StorefrontReferral | None) -> SellerOrderInput:
    return SellerOrderInput(
        member=part.member,
        items=tuple(
            OrderItemInput(sku=line.sku, quantity=line.quantity or line.requested_quantity)
            for line in part.lines
            if line.quantity or part.needs_quote
        ),
        max_total=None if part.needs_quote or part.total is None else _to_money_input(part.total),
        shipping_method=part.shipping_methods[part.selected_method].name if part.shipping_methods else "",
        collector=part.collector or "",
        referrer=None
        if referral is None
        else StorefrontRefInput(member=referral.member_id.hex(), storefront=referral.storefront),
    )


def _to_money_input(price: PriceSchema) -> MoneyInput:
    return MoneyInput(minor=price.minor, currency=price.currency)


def _get_member_details(tx: Transaction, context: NodeContext, catalog: CatalogReader) -> dict[str, str]:
    """Return the business details of this node's member, to prefill the checkout form."""
    business = invoice_settings.get_issuer(tx, context, invoice_settings.load_invoice_settings(tx))
    details = {
        "name": business.name or catalog.get_member_name(context.member_id),
        "email": business.email,
        "phone": business.phone,
        "shipping_street": business.address,
        "shipping_postcode": business.postcode,
        "shipping_city": business.city,
        "shipping_country": business.country,
    }
    return {name: value for name, value in details.items() if value}


def _load_images(catalog: CatalogReader, seller_carts: Sequence[SellerCartSchema]) -> Json:
    """Return what the cart page needs to show images: `logos` by seller and `listings` by (seller, SKU)."""
    logos, listings = {}, {}
    for seller_cart in seller_carts:
        member, member_id = seller_cart.member, bytes.fromhex(seller_cart.member)
        logos[member] = catalog.get_member(member_id)["profile"].get("logo")
        listings |= {(member, line.sku): catalog.get_listing(member_id, line.sku) for line in seller_cart.lines}
    return {"logos": logos, "listings": listings}


def _get_seller_countries(catalog: CatalogReader, parts: Sequence[SellerCartSchema]) -> list[str]:
    """Return the countries of the cart's sellers, offered to the buyer as destinations."""
    countries = {catalog.get_member(bytes.fromhex(part.member))["profile"].get("country", "") for part in parts}
    return sorted(countries - {""})
