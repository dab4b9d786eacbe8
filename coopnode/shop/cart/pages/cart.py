"""The cart page. The cart is stored in a cookie scoped to these paths, so all other pages stay cacheable."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from urllib.parse import unquote

from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message, _
from coopnode.common.money import parse_quantity_input
from coopnode.common.regions import list_countries, parse_country
from coopnode.common.schemas import Json
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.headers import DOMAIN_STOREFRONT_KEY, mark_no_store
from coopnode.node.server.middleware.rate_limit import get_client_key
from coopnode.node.server.request_bodies import parse_form, read_posted_form
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.rpc import parse_member_id
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import Quantity
from coopnode.shop.cart import checkout as cart_checkout
from coopnode.shop.cart import large_carts
from coopnode.shop.cart import models as cart_models
from coopnode.shop.cart.checkout_service import create_checkout_service, wait_for_payment_links
from coopnode.shop.cart.estimate import find_campaign_keys
from coopnode.shop.cart.models import CartItem, ShoppingCart
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.cart.schemas import SellerCartSchema
from coopnode.shop.cart.tables import LargeCartTable
from coopnode.shop.payments.providers import RETURN_PATH
from coopnode.shop.products.locations import LocationLookup, has_geographic_data, look_up_location
from coopnode.shop.products.pages.catalog import find_alternatives
from coopnode.shop.site import csrf, rendering
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.frames import get_referral
from coopnode.shop.site.redirects import get_shopping_path, see_other

CHECKOUT_PATH = f"{rendering.CART_PATH}/checkout"
_CAMPAIGN_ID = re.compile("[0-9a-f]{32}")


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the cart routes."""
    node = services.node
    checkout = services.get(create_checkout_service)

    async def locate(request: web.Request, cart: ShoppingCart) -> LocationLookup:
        lookup = await look_up_location(node, cart.near, get_client_key(request))
        if (
            lookup.error
            and cart.near == cart.destination_postcode
            and not await node.read(has_geographic_data, node.context.config)
        ):
            return LocationLookup()  # lists of postal codes need no coordinates
        return lookup

    async def show_cart(request: web.Request) -> web.Response:
        """Show the cart with its estimated cost."""
        return await render_cart(request, await load_cart(node, request))

    async def render_cart(
        request: web.Request, cart: ShoppingCart, error: NodeError | None = None, code: str = ""
    ) -> web.Response:
        location = await locate(request, cart)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            estimate = checkout.estimate_cart(tx, catalog, cart, location.to_location())
            unavailable = [
                (part.member, line.sku)
                for part in estimate.seller_carts
                for line in part.lines
                if line.quantity < line.requested_quantity
            ]
            errors = FormErrors.of(error)
            if problem := _describe_discount_errors(estimate.seller_carts):
                errors.setdefault("discount_code", Message("{reason}", reason=problem))
            sellers = (SellerTerms(tx, node.context, seller) for seller in {item.seller for item in cart.items})
            return {
                "form": {"discount_code": code},
                "accepts_codes": "discount_code" in errors or any(seller.has_discount_codes for seller in sellers),
                "seller_carts": estimate.seller_carts,
                **_load_images(catalog, estimate.seller_carts),
                "delivery": estimate.consolidated_delivery,
                "totals": estimate.totals,
                "joint_payment": estimate.joint_payment,
                "cart": cart,
                "is_stored": bool(large_carts.get_token(_get_cookie(node, request))),
                "location": location,
                "alternatives": find_alternatives(services.search, tx, catalog, unavailable),
                "countries": list_countries(_get_seller_countries(catalog, estimate.seller_carts)),
                "accepts_guests": checkout.accepts_guests,
                "shopping_path": get_shopping_path(request),
                "added": request.query.get("done") == "added",
                "errors": errors,
            }

        return mark_no_store(
            await rendering.render_page(node, request, "shop/cart.html", build, status=error.status if error else 200)
        )

    async def add_to_cart(request: web.Request) -> web.Response:
        """Add items to the cart. Each `add` field is member:quantity:sku or "none"; `via` is the referrer."""
        csrf.check_origin(request, node.context.config.public_url)
        if request.method == "POST":
            form = await read_posted_form(request)
        else:
            form = parse_form(request.rel_url.raw_query_string.encode())
        chosen = (text for text in form.texts.get("add", ()) if text not in ("", "none"))
        items = [parse_cart_item(text) for text in cart_models.check_item_count(chosen)]
        quantity = form.get_text("quantity")
        if quantity and len(items) == 1:
            items = [CartItem(items[0].seller, items[0].sku, parse_quantity_input(quantity))]
        shipping_methods = dict(_parse_shipping_method(value) for value in form.texts.get("shipping_method", ()))
        via = cart_models.parse_referral(form.get_text("via")) or get_referral(request, node.context)
        return_params = {} if via is None or DOMAIN_STOREFRONT_KEY in request else {"via": str(via)}
        cart = (await load_cart(node, request)).add_items(items, shipping_methods, via)
        if near := form.get_text("near").strip()[:100]:  # a planned delivery may depend on it
            cart = replace(cart, near=near)
        path = form.get_text("return_path")
        response = see_other(unquote(path)) if path else see_other(rendering.CART_PATH, done="added", **return_params)
        if _CAMPAIGN_ID.fullmatch(campaign_id := request.query.get("campaign", "")):
            remember_campaign(node, request, response, campaign_id)
        return await save_cart(node, request, cart, response)

    async def update_cart(request: web.Request) -> web.Response:
        """Save the cart form's quantities and shipping choices, then redirect to the cart or to checkout."""
        csrf.check_origin(request, node.context.config.public_url)
        form = await read_posted_form(request)
        before = await load_cart(node, request)
        removed = form.get_text("remove")
        code = form.get_text("discount_code").strip()[:100]
        try:
            rows = cart_models.check_item_count(
                zip(form.texts.get("item", ()), form.texts.get("quantity", ()), strict=False)
            )
            items = [
                parse_cart_item(text, parse_quantity_input(quantity)) for text, quantity in rows if text != removed
            ]
            removed_code = form.get_text("remove_code")
            shipping_methods = {**before.shipping_methods, **parse_shipping_methods(form.to_dict())}
            fields = {name: form.get_text(name).strip()[:100] for name in ("near", "country", "region", "postcode")}
            after = ShoppingCart(
                (),
                shipping_methods,
                fields["country"] and parse_country(fields["country"]),
                fields["near"],
                "consolidate" in form.texts,
                before.referrals,
                fields["region"][:3],
                fields["postcode"][:16],
                {seller: key for seller, key in before.discount_keys.items() if seller.hex() != removed_code},
            ).with_items(items)
        except InvalidInputError as error:
            return await render_cart(request, before, error, code)
        response = see_other(CHECKOUT_PATH if form.get_text("next") == "checkout" else rendering.CART_PATH)
        try:
            after = await checkout.add_discount_code(request, after, code) if code else after
        except NodeError as error:
            response = await render_cart(request, after, error, code)
        if removed_code and _get_campaign_cookie_name(node) in request.cookies:
            remember_campaign(node, request, response, "")
        return await save_cart(node, request, after, response)

    yield web.get(rendering.CART_PATH, show_cart)
    yield web.post(rendering.CART_PATH, add_to_cart)
    # From a storefront embedded in another site.
    yield web.get(f"{rendering.CART_PATH}/add", add_to_cart, allow_head=False)
    yield web.post(f"{rendering.CART_PATH}/update", update_cart)


def _describe_discount_errors(parts: Iterable[SellerCartSchema]) -> str:
    texts = (
        _("{label}: {value}", label=part.member_name, value=part.discount_error)
        for part in parts
        if part.discount_error
    )
    return " ".join(dict.fromkeys(texts))


async def load_cart(node: NodeRuntime, request: web.Request) -> ShoppingCart:
    """Return the cart that the request's cookie holds or refers to, with the codes of the buyer's campaign."""
    cookie = _get_cookie(node, request)
    if large_carts.get_token(cookie):
        cart = await node.read(large_carts.load_large_cart, cookie)
    else:
        cart = cart_models.decode_cart(cookie)
    if campaign_id := get_campaign_id(node, request):
        keys = await node.read(find_campaign_keys.run_until_result, node.context, campaign_id, cart)
        # A link never displaces a code that the buyer has entered.
        cart = replace(cart, discount_keys={**(keys or {}), **cart.discount_keys})
    return cart


def get_campaign_id(node: NodeRuntime, request: web.Request) -> str:
    """Return the ID of the campaign that the buyer has followed, unchecked, or ""."""
    return request.cookies.get(_get_campaign_cookie_name(node), "")


def remember_campaign(node: NodeRuntime, request: web.Request, response: web.Response, campaign_id: str) -> None:
    """Apply a campaign's code to whatever the buyer puts in the cart, or stop that if *campaign_id* is empty.

    It has a cookie of its own, because pages outside the cart's path cannot read the cart.
    """
    _set_cookie(
        node, request, response, _get_campaign_cookie_name(node), campaign_id, path="/", is_kept=bool(campaign_id)
    )


def _get_campaign_cookie_name(node: NodeRuntime) -> str:
    return f"{rendering.get_cart_cookie_name(node.context.member_id)}_campaign"


def _get_cookie(node: NodeRuntime, request: web.Request) -> str:
    return request.cookies.get(rendering.get_cart_cookie_name(node.context.member_id), "")


async def save_cart(
    node: NodeRuntime, request: web.Request, cart: ShoppingCart, response: web.Response, *, keep_empty: bool = False
) -> web.Response:
    """Set the cart cookie on the response, and store the items of a cart that is too large for it.

    An empty cart's cookie is deleted, and with it the destination, unless *keep_empty*.
    """
    cookie = cart_models.encode_cart(cart)
    token = large_carts.get_token(_get_cookie(node, request))
    if len(cookie) > large_carts.MAX_COOKIE_CHARS:
        is_guest = await rendering.find_customer_id(node, request) is None
        cookie = await node.write(large_carts.save_large_cart, node.context, cart, token, is_guest=is_guest)
    elif token:
        await node.write(lambda tx: tx.table(LargeCartTable).delete(token))
    name = rendering.get_cart_cookie_name(node.context.member_id)
    _set_cookie(node, request, response, name, cookie, path=rendering.CART_PATH, is_kept=bool(cart.items) or keep_empty)
    return response


def _set_cookie(
    node: NodeRuntime, request: web.Request, response: web.Response, name: str, value: str, *, path: str, is_kept: bool
) -> None:
    response.set_cookie(
        name,
        value,
        max_age=large_carts.CART_MAX_AGE_S if is_kept else 0,
        path=path,
        httponly=True,
        samesite="Lax",
        secure=csrf.is_https(request, node.context.config.public_url),
    )
    mark_no_store(response)


async def prepare_payment(node: NodeRuntime, request: web.Request, response: web.Response, access_token: str) -> None:
    """If a checkout is paid in advance, wait briefly for its payment links and let the browser find its way back."""
    if await node.read(cart_checkout.is_payment_expected, node.context, access_token):
        await wait_for_payment_links(node, access_token)
        response.set_cookie(
            rendering.get_return_cookie_name(node.context.member_id),
            access_token,
            path=RETURN_PATH,
            httponly=True,
            samesite="Lax",
            secure=csrf.is_https(request, node.context.config.public_url),
        )


# Form parsing


def parse_cart_item(text: str, quantity: Quantity | None = None) -> CartItem:
    """Parse member:quantity:sku. Raises InvalidInputError."""
    member, _unused, rest = text.partition(":")
    quantity_text, _unused, sku = rest.partition(":")
    return CartItem(parse_member_id(member), sku, parse_quantity_input(quantity_text) if quantity is None else quantity)


def _parse_shipping_method(text: str) -> tuple[bytes, str]:
    """Parse a shipping method given as "member:name"."""
    member, _unused, name = text.partition(":")
    return parse_member_id(member), name


def parse_shipping_methods(form: Mapping[str, object]) -> dict[bytes, str]:
    """Return the shipping methods that a form's radio buttons choose, by seller. Raises NotFoundError."""
    return dict(_parse_shipping_method(str(form[name])) for name in form if name.startswith("shipping_method"))


def _load_images(catalog: CatalogReader, seller_carts: Sequence[SellerCartSchema]) -> Json:
    """Return what the cart page needs to show images: `logos` by seller and `listings` by (seller, SKU)."""
    logos: Json = {}
    listings: dict[tuple[str, str], ListingView | None] = {}
    for seller_cart in seller_carts:
        member = seller_cart.member
        member_id = bytes.fromhex(seller_cart.member)
        logos[member] = catalog.get_member(member_id)["profile"].get("logo")
        listings |= {(member, line.sku): catalog.get_listing(member_id, line.sku) for line in seller_cart.lines}
    return {"logos": logos, "listings": listings}


def _get_seller_countries(catalog: CatalogReader, parts: Sequence[SellerCartSchema]) -> list[str]:
    """Return the countries of the cart's sellers, offered to the buyer as destinations."""
    countries = {catalog.get_member(bytes.fromhex(part.member))["profile"].get("country", "") for part in parts}
    return sorted(countries - {""})
