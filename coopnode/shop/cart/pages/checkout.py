"""The checkout page: contact, address, delivery, payment and review in one form.

Every submission is priced again. If the result differs from what the buyer saw, the page comes back with their entries
and says what has changed. The form's access token makes a repeated submission harmless.
"""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Callable, Iterator, Sequence
from typing import ClassVar

from aiohttp import web
from msgspec.structs import replace
from yarl import URL

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.features import Providers
from coopnode.common.i18n import Message, get_locale, get_locale_tag
from coopnode.common.permissions import Permission
from coopnode.common.regions import list_countries
from coopnode.common.schemas import Json
from coopnode.node.catalog.models import SearchLocation
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.headers import mark_no_store
from coopnode.node.server.middleware.rate_limit import get_client_key
from coopnode.node.server.request_bodies import read_posted_form
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import parse_member_id
from coopnode.node.storage import Transaction
from coopnode.shop.buyers import saved_details, sign_in
from coopnode.shop.buyers.guests import hooks as guest_hooks
from coopnode.shop.buyers.pages.saved_pages import get_checkout_defaults
from coopnode.shop.buyers.pages.session import BuyerAuth
from coopnode.shop.buyers.sign_in import BuyerSession
from coopnode.shop.cart import checkout as cart_checkout
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.cart.checkout_service import (
    CheckoutService,
    build_destination,
    create_checkout_service,
    to_seller_order,
)
from coopnode.shop.cart.models import ShoppingCart
from coopnode.shop.cart.pages import checkout_form
from coopnode.shop.cart.pages.cart import CHECKOUT_PATH, load_cart, parse_shipping_methods, prepare_payment, save_cart
from coopnode.shop.cart.pages.checkout_form import CheckoutReview, ContractPartner
from coopnode.shop.discounts.pricing import open_catalog
from coopnode.shop.invoices import settings as invoice_settings
from coopnode.shop.legal import texts as legal_texts
from coopnode.shop.orders import addresses
from coopnode.shop.orders.buyer_automation import GUEST_SEAT, MEMBER_SEAT
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments.providers import RETURN_PATH
from coopnode.shop.products.locations import locate_delivery
from coopnode.shop.site import csrf, rendering
from coopnode.shop.site.admin.auth import AdminAuth
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.redirects import see_other

_ACCESS_TOKEN = re.compile("[A-Za-z0-9_-]{28}")


@dataclasses.dataclass
class CheckoutExtension:
    """A module's part in one request for the checkout. Any method may raise NodeError."""

    template: ClassVar[str] = ""
    """Extends and replaces `shop/checkout.html`."""
    node: NodeRuntime
    request: web.Request
    form: dict[str, str]
    buyer: BuyerSession | None
    is_member: bool

    def complete_form(self, tx: Transaction) -> None:
        """Change the form before the cart is priced."""

    def build_values(self, tx: Transaction, review: CheckoutReview) -> Json:
        """Return further values for the template."""
        return {}

    def check(self, tx: Transaction) -> None:
        """Refuse the form before anything is ordered."""

    def take_over(
        self, review: CheckoutReview, orders: Sequence[SellerOrderDraft], request_fields: Json
    ) -> Callable[[Transaction], object] | None:
        """Return what to run in place of a guest's checkout, under the same limits."""
        return None

    async def confirm(self, checkout_id: bytes) -> None:
        """Follow up on the checkout. A repeated submission calls it again."""


EXTENSIONS = Providers[type[CheckoutExtension]]("checkout")
"""Takes part in the checkout if the form field of its name is filled in, or the visitor's `BusinessBuyer` names it."""


@dataclasses.dataclass(slots=True)
class _CheckoutState:
    """One request's view of the checkout."""

    request: web.Request
    form: dict[str, str]
    cart: ShoppingCart
    """With the destination and delivery methods of the form."""
    location: SearchLocation | None
    is_member: bool
    buyer: BuyerSession | None
    """None unless a buyer with an account orders for themselves."""
    extensions: Sequence[CheckoutExtension]
    errors: FormErrors = dataclasses.field(default_factory=FormErrors)
    changes: Sequence[Message] = ()


class _CheckoutPage:
    def __init__(self, node: NodeRuntime, service: CheckoutService) -> None:
        self._node = node
        self._service = service
        self._auth = AdminAuth(node)
        self._buyer_auth = BuyerAuth(node)

    async def show(self, request: web.Request) -> web.Response:
        """Show the checkout form."""
        is_member = await self._auth.is_allowed(request, Permission.PURCHASING_WRITE)
        context = self._node.context
        form = await self._node.read(_get_defaults, context, await load_cart(self._node, request), is_member)
        if not is_member and (buyer := await self._buyer_auth.find_session(request)):
            form |= await self._node.read(get_checkout_defaults, buyer, request)
        form["access_token"] = cart_checkout.generate_access_token(context.env)
        return await self._render(await self._load_state(request, form, is_member=is_member))

    async def submit(self, request: web.Request) -> web.Response:
        """Place the orders or, with `update`, only price the form's choices."""
        node = self._node
        csrf.check_origin(request, node.context.config.public_url)
        form = {name: value.strip() for name, value in (await read_posted_form(request)).to_dict().items()}
        # A form that was filled in for the business must not become a guest's order if the permission has gone.
        is_member = csrf.CSRF_FIELD in form or await self._auth.is_allowed(request, Permission.PURCHASING_WRITE)
        if is_member:
            await self._auth.require_form(request, form.get(csrf.CSRF_FIELD, ""), Permission.PURCHASING_WRITE)
        if not _ACCESS_TOKEN.fullmatch(form.get("access_token", "")):
            raise InvalidInputError(checkout_form.INVALID_FORM)
        state = await self._load_state(request, form, is_member=is_member)

        def load_review(tx: Transaction) -> CheckoutReview | None:
            # In the same snapshot, or the second click of a double click would find the first one's goods sold out.
            cart_id = cart_checkout.hash_access_token(form["access_token"])
            if tx.table(OrderTable).list_by_cart(cart_id) or guest_hooks.find_business_checkout.run_until_result(
                tx, cart_id
            ):
                return None
            customer_id = rendering.load_customer_id(tx, node, rendering.get_visitor(request, node))
            return self._build_review(tx, open_catalog(tx, node.context, node.catalog_cache, customer_id), state)

        review = await node.read(load_review)
        if review is None:
            return await self._confirm(state)
        is_update = "update" in form
        methods = parse_shipping_methods(form)
        state.changes = checkout_form.list_changes(review, form, methods, compare_totals=not is_update)
        if is_update or state.changes:
            form |= checkout_form.renumber_payment_methods(review, form)
            return await self._render(state, 200 if is_update else 409)
        try:
            await self._place_orders(state, review)
        except NodeError as error:
            state.errors[""] = error.message
            return await self._render(state, error.status)
        return await self._render(state, 400) if state.errors else await self._confirm(state)

    async def _load_state(self, request: web.Request, form: dict[str, str], *, is_member: bool) -> _CheckoutState:
        buyer = None if is_member else await self._buyer_auth.find_session(request)
        required = buyer and buyer.business and buyer.business.checkout_extension
        extensions = [
            create(self._node, request, form, buyer, is_member)
            for name in EXTENSIONS.list_names()
            if (form.get(name) or name == required) and (create := EXTENSIONS.find(name))
        ]
        for extension in extensions:
            await self._node.read(extension.complete_form)
        cart = await load_cart(self._node, request)
        own_id = self._node.context.member_id
        if is_member:  # members cannot buy from themselves, so their own items stay in the cart
            cart = cart.remove_items(item.key for item in cart.items if item.seller == own_id)
        cart = dataclasses.replace(
            cart,
            shipping_methods={**cart.shipping_methods, **parse_shipping_methods(form)},
            vat_id=form.get("vat_id", ""),
        )
        if (country := form.get("shipping_country", "")) in addresses.list_country_codes():
            region = form.get("shipping_region", "")[:3]
            postcode = form.get("shipping_postcode", "")[:16]
            cart = dataclasses.replace(cart, country=country, region=region, postcode=postcode)
        if form.get("billing_street") and form.get("billing_country") in addresses.list_country_codes():
            place = {name: form.get(f"billing_{name}", "")[:16].upper() for name in ("country", "region", "postcode")}
            cart = dataclasses.replace(cart, billing_place=place)
        address = PostalAddress(postcode=form.get("shipping_postcode", ""), city=form.get("shipping_city", ""))
        sellers = (item.seller for item in cart.items)
        location = await locate_delivery(self._node, sellers, cart.near, address, get_client_key(request))
        return _CheckoutState(request, form, cart, location, is_member, buyer, extensions)

    def _build_review(self, tx: Transaction, catalog: CatalogReader, state: _CheckoutState) -> CheckoutReview:
        estimate = self._service.estimate_cart(tx, catalog, state.cart, state.location)
        route = estimate.consolidated_delivery if state.cart.consolidate else None
        members = [part.member for part in estimate.seller_carts] + ([route.member] if route else [])
        partners = {member: _load_partner(tx, self._node.context, catalog, bytes.fromhex(member)) for member in members}
        dates = {key: state.form.get(f"delivery_date_{key}", "") for key in (*members, "route")}
        return CheckoutReview(
            estimate.seller_carts, route, estimate.totals, partners, state.cart.referrals, dates, estimate.joint_payment
        )

    async def _render(self, state: _CheckoutState, status: int = 200) -> web.Response:
        if not state.cart.items:
            return see_other(rendering.CART_PATH)
        config = self._node.context.config

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            review = self._build_review(tx, catalog, state)
            values = {
                "review": review,
                "form": state.form,
                "errors": state.errors,
                "changes": state.changes,
                "cart": state.cart,
                "chosen_methods": {seller.hex(): name for seller, name in parse_shipping_methods(state.form).items()},
                "countries": list_countries(addresses.list_country_codes()),
                "get_address_rules": addresses.get_address_rules,
                "is_member": state.is_member,
                "buyer": state.buyer and state.buyer.user,
                "saved_addresses": saved_details.list_addresses(tx, state.buyer.buying_account_id)
                if state.buyer
                else {},
                "retention_days": config.guest_retention_days,
                "can_email": bool(config.smtp_server) and not state.is_member,
            }
            for extension in state.extensions:
                values |= extension.build_values(tx, review)
            return values

        template = next(filter(None, (extension.template for extension in state.extensions)), "shop/checkout.html")
        page = await rendering.render_page(self._node, state.request, template, build, status=status)
        return mark_no_store(page)

    async def _place_orders(self, state: _CheckoutState, review: CheckoutReview) -> None:
        """Order what the buyer has reviewed, unless the form has errors. Raises NodeError."""
        form = state.form
        request = state.request
        for extension in state.extensions:
            await self._node.read(extension.check)
        orders = [
            to_seller_order(
                replace(
                    order,
                    payment_method=review.get_payment_method(form, index, order),
                    note=form.get(f"note_{order.member}", ""),
                    # Without a total, the buyer chooses on the quote's page, and extensions expect no price limit.
                    shipping_method=order.shipping_method if order.max_total else "",
                )
            )
            for index, order in enumerate(review.build_orders())
        ]
        scheme = "https" if csrf.is_https(request, self._node.context.config.public_url) else "http"
        public_url = URL(self._node.context.config.public_url)
        prefix = public_url.path.rstrip("/") if public_url.host == request.url.host else ""  # a hosted member's path
        details = build_destination(state.cart.country, state.location) | {
            "language": get_locale_tag(),
            "return_url": f"{scheme}://{request.host}{prefix}{RETURN_PATH}",  # where the browser has its cookies
        }
        for extension in state.extensions:
            if place := extension.take_over(review, orders, details):
                await self._service.run_account_checkout(request, form["access_token"], place)
                return
        customer = checkout_form.parse_customer(
            form, state.errors, needs_address=review.needs_address, is_guest=not state.is_member
        )
        if state.errors:
            return
        seat = MEMBER_SEAT if state.is_member else GUEST_SEAT
        email = "" if state.buyer is None else state.buyer.user.email
        await self._service.place_orders(
            request, form["access_token"], orders, customer, details, seat=seat, verified_email=email
        )
        if state.is_member:
            await self._auth.record_action(request, "cart.place_orders")

    async def _confirm(self, state: _CheckoutState) -> web.Response:
        """Take the ordered items out of the cart, and redirect to the order page or the payment page."""
        node = self._node
        request = state.request
        access_token = state.form["access_token"]
        remaining = (await load_cart(node, request)).remove_items(
            (parse_member_id(order.member), item.sku)
            for order in checkout_form.parse_orders(state.form)
            for item in order.items
        )
        checkout_id = cart_checkout.hash_access_token(access_token)
        if purchase := await node.read(guest_hooks.find_business_checkout.run_until_result, checkout_id):
            for extension in state.extensions:
                await extension.confirm(checkout_id)
            response = see_other(purchase.path, remaining=str(len(remaining.items)))
            return await save_cart(node, request, remaining, response)
        must_pay = await node.read(cart_checkout.is_payment_expected, node.context, access_token)
        response = see_other(f"/order/{access_token}{'/pay' if must_pay else ''}", remaining=str(len(remaining.items)))
        await save_cart(node, request, remaining, response)
        if not state.is_member:
            await self._buyer_auth.remember_checkout(request, response, access_token)
        for extension in state.extensions:
            await extension.confirm(checkout_id)
        await prepare_payment(node, request, response, access_token)
        return response


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the checkout routes."""
    node = services.node
    page = _CheckoutPage(node, services.get(create_checkout_service))

    async def handle(request: web.Request) -> web.Response:
        """Show or submit the checkout. A visitor from a procurement system orders there instead."""
        token = rendering.get_visitor(request, node).buyer_token
        business = await node.read(sign_in.find_business, node.context, token) if token else None
        if business and business.transfer_path:
            return see_other(business.transfer_path)
        return await (page.submit if request.method == "POST" else page.show)(request)

    yield web.get(CHECKOUT_PATH, handle)
    yield web.post(CHECKOUT_PATH, handle)


def _load_partner(tx: Transaction, context: NodeContext, catalog: CatalogReader, member_id: bytes) -> ContractPartner:
    member = catalog.get_member(member_id)
    return ContractPartner(
        member["name"],
        ", ".join(member["profile"].get("address", "").splitlines()),
        legal_texts.select_texts(legal_texts.load_texts(tx, context, member_id), get_locale()),
        member.get("absence", ""),
        legal_texts.follows_eu_law(tx, context, member_id),
    )


def _get_defaults(tx: Transaction, context: NodeContext, cart: ShoppingCart, is_member: bool) -> dict[str, str]:
    """Return the form's initial values: the cart's destination, or else the country that all its sellers are in."""
    if context.coop is None:
        return {}
    catalog = CatalogReader(tx, context)
    countries = {catalog.get_member(item.seller)["profile"].get("country", "") for item in cart.items} - {""}
    defaults = {
        "shipping_city": "" if any(map(str.isdigit, cart.near)) else cart.near,
        "shipping_region": cart.region.upper(),
        "shipping_postcode": cart.destination_postcode,
        "shipping_country": cart.country or (countries.pop() if len(countries) == 1 else ""),
    }
    if defaults["shipping_country"] not in addresses.list_country_codes():
        defaults["shipping_country"] = ""
    return defaults | _get_member_details(tx, context, catalog) if is_member else defaults


def _get_member_details(tx: Transaction, context: NodeContext, catalog: CatalogReader) -> dict[str, str]:
    """Return the business details of this node's member."""
    business = invoice_settings.get_issuer(tx, context, invoice_settings.load_invoice_settings(tx))
    details = {
        "name": business.name or catalog.get_member_name(context.member_id),
        "email": business.email,
        "phone": business.phone,
        "shipping_street": business.address,
        "shipping_postcode": business.postcode,
        "shipping_region": business.region,
        "shipping_city": business.city,
        "shipping_country": business.country,
    }
    return {name: value for name, value in details.items() if value}
