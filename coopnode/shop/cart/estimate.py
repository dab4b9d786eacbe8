"""Estimate a cart's cost from the sellers' published records, without network requests.

It uses the same pricing code as the seller's node, so it matches the quote unless prices or stock change in between.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, cast

import msgspec

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message, translate_message
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema, UnitPriceSchema
from coopnode.node.catalog.search.seller_ranking_factors import MemberLocations
from coopnode.node.catalog.unit_prices import describe_sale_unit, get_measure_unit
from coopnode.node.p2p import remote_catalogs
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook
from coopnode.protocol.catalog.discounts import DiscountBuyer
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.catalog.records import DIGITAL
from coopnode.protocol.decimals import decode_decimal
from coopnode.protocol.orders.bodies import QuotedShipping, QuoteLine, RequestBody
from coopnode.protocol.orders.events import ShippingKind
from coopnode.protocol.orders.totals import (
    OrderTotal,
    compute_line_amount,
    compute_total,
    is_deposit,
    list_quoted_lines,
)
from coopnode.protocol.treasury import statements
from coopnode.shop.buyers.guests.hooks import find_company_vat_id
from coopnode.shop.cart.models import CartItem, ShoppingCart
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.cart.schemas import (
    CartLineSchema,
    ConsolidatedDeliverySchema,
    GoodsDescription,
    SellerCartSchema,
    UnmetMinimumSchema,
)
from coopnode.shop.discounts import codes
from coopnode.shop.invoices.settings import load_invoice_settings
from coopnode.shop.orders import addresses, customer_accounts, quotes, reservations, seen_goods, tax_exemptions
from coopnode.shop.orders.customer_accounts import CustomerTerms
from coopnode.shop.orders.views import build_optional_price, build_shipping_option, build_taxes
from coopnode.shop.payments import methods as payment_methods
from coopnode.shop.payments.schemas import JointPaymentOfferSchema, PaymentOptionSchema
from coopnode.shop.shipping import delivery_days
from coopnode.shop.shipping.schemas import DeliveryDaysSchema
from coopnode.shop.taxes.decision import follows_eu_rules
from coopnode.shop.taxes.held_orders import expects_hold
from coopnode.shop.taxes.models import REGIONAL_TAX_COUNTRIES

RecordBody = Mapping[str, Any]


class EstimateLine(msgspec.Struct, frozen=True):
    """One cart item and its availability."""

    item: CartItem
    listing: ListingRecord | None
    """None if the listing is not known on this node."""
    quoted: QuoteLine | None
    """The expected quote line; None if the item cannot be ordered."""
    unavailable_reason: str = ""
    """Why the line differs from the request; one of the quote's reason codes."""
    deposit: QuoteLine | None = None
    """The quote line for its deposit."""


@dataclass(frozen=True, slots=True)
class SellerEstimate:
    """One seller's items in one currency, which become a separate order."""

    seller: bytes
    currency: str
    lines: tuple[EstimateLine, ...]
    shipping_methods: tuple[QuotedShipping, ...]
    """Cheapest first, pickup last."""
    method_index: int = 0
    """Index of the selected shipping method."""
    offers_shipping: bool = False
    """Whether the seller ships at all, even if not to this destination or for this amount."""
    needs_location: bool = False
    unmet_minimums: tuple[quotes.UnmetMinimum, ...] = ()
    collector_id: bytes | None = None
    """The member that collects and delivers the goods on a pickup route."""
    payment_methods: tuple[PaymentOptionSchema, ...] = ()
    taxed_lines: tuple[tuple[QuoteLine, ...], ...] = ((), ())
    """The quote's lines if the goods are picked up, and if they are shipped. Their tax can differ."""
    tax_depends_on: tuple[str, ...] = ()
    has_unknown_tax: bool = False
    """Whether the order would wait for the seller to add a tax rate, so that its total is not final."""
    fixed_days: Mapping[str, DeliveryDaysSchema] = field(default_factory=dict)
    """By the name of the shipping method."""
    exemption_reason: str = ""
    """Why this customer is charged no tax; empty if they are."""
    is_seller_exempt: bool = False

    discount_key: bytes = b""
    """Set, like `discount_code`, only if the code applies."""
    discount_code: str = ""
    discount_error: Message | None = None

    @property
    def can_be_ordered(self) -> bool:
        """Whether any item can be ordered, and can reach the buyer."""
        return bool(self.shipping_methods) and any(line.quoted is not None for line in self.lines)

    def compute_total(self, method_index: int) -> OrderTotal:
        """Return the total with the given shipping method."""
        method = self.shipping_methods[method_index] if self.shipping_methods else None
        is_shipped = method is not None and method["kind"] == ShippingKind.SHIP
        return compute_total(list_quoted_lines(self.taxed_lines[is_shipped]), method)

    @property
    def total(self) -> OrderTotal:
        """The total with the selected shipping method."""
        return self.compute_total(self.method_index)


class ConsolidatedCart(msgspec.Struct, frozen=True):
    """One delivery for several sellers' goods, and the cart's estimates if the buyer chooses it."""

    delivery: ConsolidatedDeliverySchema
    estimates: tuple[SellerEstimate, ...]


def estimate_cart(
    tx: Transaction,
    context: NodeContext,
    cart: ShoppingCart,
    destination: RecordBody,
    *,
    customer_id: bytes | None = None,
    ignore_holidays: bool = False,
    ignore_stock: bool = False,
) -> tuple[SellerEstimate, ...]:
    """Return per-seller estimates in cart order. *destination* holds the address fields of a quote request.

    *customer_id* is the member or company that buys, whose discounts, contract prices and tax exemption apply.
    *ignore_holidays* prices an order that is placed once the seller is back.
    *ignore_stock* prices all items, even those that are sold out.
    """
    estimates: list[SellerEstimate] = []
    destination = {**_add_region(destination), "named_taxes": True}
    if customer_id == context.member_id:
        destination = {**destination, "vat_id": load_invoice_settings(tx).vat_id}
    elif customer_id is not None:
        destination = {**destination, "vat_id": find_company_vat_id.run_until_result(tx, customer_id) or ""}
    for seller in dict.fromkeys(item.seller for item in cart.items):
        items = [item for item in cart.items if item.seller == seller]
        terms = SellerTerms(tx, context, seller)
        if ignore_holidays:
            terms.holidays = []
        buyer = None if customer_id is None else terms.get_discount_buyer(customer_id)
        method = cart.shipping_methods.get(seller, "")
        billing_place = _add_region(cart.billing_place)
        place = cast("RequestBody", destination)
        parts = _estimate_seller(
            tx, context, terms, items, place, method, buyer, billing_place, ignore_stock=ignore_stock
        )
        key = cart.discount_keys.get(seller)
        estimates += (_apply_discount_code(terms, part, key) if key and part.currency else part for part in parts)
    return tuple(estimates)


def _add_region(place: RecordBody) -> RequestBody:
    if place.get("country") in REGIONAL_TAX_COUNTRIES and not place.get("region"):
        place = {**place, "region": addresses.find_region(place["country"], place.get("postcode", ""))}
    return cast("RequestBody", place)


def _apply_discount_code(terms: SellerTerms, estimate: SellerEstimate, key: bytes) -> SellerEstimate:
    """Return an estimate with a code's discount, or with the reason why it does not apply."""
    if (found := codes.find_terms(terms, key)) and found.skus:
        covered = [line for line in estimate.lines if found.covers(line.item.sku)]
        if covered and all(line.quoted is None for line in covered):
            reason = Message("The code {name} is for products that are not available now.", name=found.code)
            return replace(estimate, discount_error=reason)
    is_shipped = any(
        method["kind"] == ShippingKind.SHIP for method in estimate.shipping_methods[estimate.method_index :][:1]
    )
    taxed_lines = list(estimate.taxed_lines)
    code = ""
    for index, lines in enumerate(estimate.taxed_lines):
        try:
            code, taxed_lines[index] = codes.apply_code(terms, key, lines, estimate.currency)
        except InvalidInputError as error:
            if index == is_shipped:
                return replace(estimate, discount_error=error.message)
    return replace(estimate, taxed_lines=tuple(taxed_lines), discount_key=key, discount_code=code)


def sum_by_currency(estimates: Iterable[SellerEstimate]) -> dict[str, int]:
    """Return grand totals in minor units by currency."""
    totals: Counter[str] = Counter()
    for estimate in estimates:
        if estimate.can_be_ordered:
            totals[estimate.currency] += estimate.total.total_minor
    return dict(totals)


def build_seller_cart(estimate: SellerEstimate, catalog: CatalogReader) -> SellerCartSchema:
    """Return the cost estimate for one seller's part of a cart, as the API and the cart page show it."""
    currency = estimate.currency
    total = estimate.total
    goods = [seen_goods.from_listing(row.item.sku, row.listing) for row in estimate.lines if row.listing]
    return SellerCartSchema(
        member=estimate.seller.hex(),
        member_name=catalog.get_member_name(estimate.seller),
        absence=catalog.visibility.absences.get(estimate.seller, ""),
        currency=currency,
        needs_quote=any(
            _is_unknown(catalog, estimate.seller, row.item.sku) for row in estimate.lines if row.listing is None
        ),
        lines=tuple(_build_line(row, estimate) for row in estimate.lines),
        goods=msgspec.convert(goods, tuple[GoodsDescription, ...]),
        shipping_methods=tuple(
            build_shipping_option(
                method, estimate.compute_total(index).total_minor, currency, estimate.fixed_days.get(method["name"])
            )
            for index, method in enumerate(estimate.shipping_methods)
        ),
        selected_method=estimate.method_index,
        payment_methods=estimate.payment_methods,
        offers_shipping=estimate.offers_shipping,
        needs_location=estimate.needs_location,
        unmet_minimums=() if estimate.collector_id else tuple(map(_build_unmet_minimum, estimate.unmet_minimums)),
        collector=None if estimate.collector_id is None else estimate.collector_id.hex(),
        total=build_optional_price(total.total_minor, currency) if estimate.can_be_ordered else None,
        tax=build_optional_price(total.tax_minor, currency) if estimate.can_be_ordered else None,
        taxes=build_taxes(total, currency) if estimate.can_be_ordered else (),
        has_unknown_tax=estimate.has_unknown_tax,
        tax_depends_on=estimate.tax_depends_on,
        exemption_reason=estimate.exemption_reason,
        discount_key=estimate.discount_key.hex(),
        discount_code=estimate.discount_code,
        discount=build_optional_price(-sum(share.amount_minor for share in total.allowances), currency)
        if estimate.discount_code
        else None,
        discount_error=translate_message(estimate.discount_error or ""),
    )


def _build_unmet_minimum(unmet: quotes.UnmetMinimum) -> UnmetMinimumSchema:
    method = unmet.method
    return UnmetMinimumSchema(
        name=quotes.get_method_name(method),
        minimum=PriceSchema.from_minor(method.minimum_minor, method.currency),
        missing=PriceSchema.from_minor(unmet.missing_minor, method.currency),
        tax_included=method.tax_included,
    )


def _build_line(row: EstimateLine, estimate: SellerEstimate) -> CartLineSchema:
    currency = estimate.currency
    line = row.quoted or {}
    item = row.item
    listing = row.listing or {}
    quantity = decode_decimal(line.get("quantity", 0))
    return CartLineSchema(
        sku=item.sku,
        title=listing.get("title", item.sku),
        unit=get_measure_unit(listing),
        unit_label=describe_sale_unit(listing),
        requested_quantity=item.quantity,
        quantity=quantity,
        unavailable_reason=row.unavailable_reason,
        unit_price=UnitPriceSchema.from_line(line, currency) if line else None,
        amount=build_optional_price(compute_line_amount(line, quantity), currency) if line else None,
        tax_included=estimate.is_seller_exempt or not tax_exemptions.has_tax_added(line),
        discounts=tuple(line.get("discounts", ())),
        tier_quantity=line.get("tier_quantity"),
        deposit=build_optional_price(compute_line_amount(row.deposit, quantity), currency) if row.deposit else None,
        weight_tolerance_bp=line.get("weight_tolerance_bp"),
    )


def _estimate_seller(
    tx: Transaction,
    context: NodeContext,
    seller_terms: SellerTerms,
    items: Sequence[CartItem],
    destination: RequestBody,
    method_name: str,
    buyer: DiscountBuyer | None,
    billing_place: RequestBody,
    *,
    ignore_stock: bool,
) -> Iterable[SellerEstimate]:
    seller = seller_terms.member_id
    can_sell = context.is_seller(seller) and seller_terms.visibility.shows_member(seller)
    seller_terms.prefetch(item.sku for item in items if can_sell)
    listings = {item.sku: seller_terms.get_listing(item.sku) if can_sell else None for item in items}
    # An order has one currency. Items without a price go with the first.
    currencies = list(
        dict.fromkeys(listing["currency"] for listing in listings.values() if listing and "price_minor" in listing)
    )
    shipping_terms = seller_terms.list_shipping_methods() if can_sell else ()
    customer_id = None if buyer is None else buyer.member_id
    account = None if customer_id is None else customer_accounts.get_accounts(tx).find_terms(seller, customer_id)
    if account is not None and account.home != context.member_id:
        account = None  # the company has moved to another site
    exemption_reason = tax_exemptions.get_exemption_reason(account, destination)
    is_closed = can_sell and (seller_terms.is_on_holiday or not seller_terms.visibility.takes_orders(seller))
    for currency in currencies or [""]:
        currency_items = [item for item in items if _get_currency(listings[item.sku], currencies) == currency]
        orderable = [item for item in currency_items if listings[item.sku] is not None and not is_closed]
        requested = [[item.sku, item.quantity] for item in orderable]
        quoted = quotes.compute_quote(
            seller_terms,
            {"items": requested, **destination},
            lambda sku: (
                None if ignore_stock else reservations.get_available_quantity(tx, context, seller_terms, sku, b"")
            ),
            buyer,
        )
        unmet_minimums = tuple(quotes.list_unmet_minimums(seller_terms, destination, quoted))
        number = next(
            (number for number, method in enumerate(quoted.shipping_methods) if method["name"] == method_name), 0
        )
        residence = destination | billing_place if _has_digital_goods(quoted) else destination
        taxed = [
            tax_exemptions.apply_tax(
                seller_terms, place | {"requires_shipping": value}, quoted, account, is_shipped=value
            )
            for value, place in ((False, residence), (True, destination))
        ]
        by_method = [taxed[method["kind"] == ShippingKind.SHIP] for method in quoted.shipping_methods]
        methods = tuple(draft.shipping_methods[index] for index, draft in enumerate(by_method))
        quoted = replace(by_method[number] if by_method else quoted, shipping_methods=methods)
        lines = {(line["sku"], is_deposit(line)): line for line in quoted.lines}
        unavailable = dict(quoted.unavailable)
        unavailable |= {item.sku: quotes.UNKNOWN_SKU for item in currency_items if listings[item.sku] is None}
        if is_closed:
            unavailable = {item.sku: quotes.SELLER_AWAY for item in currency_items}
        rows = []
        for item in currency_items:
            goods = lines.get((item.sku, False))
            deposit = lines.get((item.sku, True))
            rows.append(EstimateLine(item, listings[item.sku], goods, unavailable.get(item.sku, ""), deposit))
        is_unshipped = any(method["kind"] == ShippingKind.NONE for method in quoted.shipping_methods)
        tax_fields = _list_tax_fields(seller_terms, quoted, destination.get("country", ""), is_unshipped=is_unshipped)
        offers_shipping = not is_unshipped and any(shipping.currency == currency for shipping in shipping_terms)
        can_collect = not is_unshipped and (seller_terms.offers_pickup or bool(seller_terms.offered_places))
        yield SellerEstimate(
            seller,
            currency,
            tuple(rows),
            quoted.shipping_methods,
            number,
            offers_shipping,
            needs_location=offers_shipping and "place" not in destination and any(m.within_m for m in shipping_terms),
            unmet_minimums=unmet_minimums,
            payment_methods=_list_payment_options(context, seller_terms, currency, account, customer_id, can_collect),
            taxed_lines=tuple(draft.lines for draft in taxed),
            fixed_days=delivery_days.list_offered_days(seller_terms),
            tax_depends_on=() if exemption_reason or seller_terms.charges_no_tax else tuple(tax_fields),
            has_unknown_tax=expects_hold(seller_terms, quoted.lines),
            exemption_reason=exemption_reason,
            is_seller_exempt=seller_terms.charges_no_tax,
        )


def _has_digital_goods(quote: quotes.QuoteDraft) -> bool:
    return any(line.get("fulfillment") == DIGITAL for line in quote.lines)


def _list_tax_fields(terms: SellerTerms, quote: quotes.QuoteDraft, country: str, *, is_unshipped: bool) -> list[str]:
    """Return the parts of the buyer's address that the tax depends on, with `country` if even a pickup needs them."""
    table = terms.tax_table
    names = table.list_required_fields(country or table.origin.country)
    if _has_digital_goods(quote) and (table.places or not follows_eu_rules(table.origin)):
        return ["country", *names]
    return [] if is_unshipped else names


def _list_payment_options(
    context: NodeContext,
    terms: SellerTerms,
    currency: str,
    account: CustomerTerms | None,
    customer_id: bytes | None,
    can_collect: bool,
) -> tuple[PaymentOptionSchema, ...]:
    is_guest = customer_id != context.member_id
    if not currency or (not is_guest and statements.is_central_billing_enabled(context.require_state().policy)):
        return ()
    announced = payment_methods.list_announced_methods(terms)
    methods = payment_methods.filter_methods(announced, currency, is_guest=is_guest, can_collect=can_collect)
    offered = payment_methods.apply_trade_terms(methods, account, currency)
    return msgspec.convert(offered, tuple[PaymentOptionSchema, ...], from_attributes=True)


def _get_currency(listing: ListingRecord | None, currencies: Sequence[str]) -> str:
    if listing is not None and "price_minor" in listing:
        return str(listing["currency"])
    return currencies[0] if currencies else ""


def _is_unknown(catalog: CatalogReader, seller: bytes, sku: str) -> bool:
    """Return whether a missing listing may exist after all, because no node that stores it could be asked."""
    is_offline = remote_catalogs.get_lookups() is None
    return catalog.is_remote(seller) and (is_offline or remote_catalogs.is_unreachable(seller, sku))


@Hook
def find_campaign_keys(
    tx: Transaction, context: NodeContext, campaign_id: str, cart: ShoppingCart
) -> dict[bytes, bytes] | None:
    """Return the keys of a campaign's discount code for a cart, by seller. *campaign_id* comes from a cookie."""


@Hook
def consolidate_cart(
    tx: Transaction,
    context: NodeContext,
    catalog: CatalogReader,
    estimates: Sequence[SellerEstimate],
    destination: RecordBody,
    locations: MemberLocations,
) -> ConsolidatedCart | None:
    """Return the best way to deliver several sellers' parts of a cart together, if there is one."""


@Hook
def offer_joint_payment(
    tx: Transaction,
    context: NodeContext,
    estimates: Sequence[SellerEstimate],
    delivery: ConsolidatedDeliverySchema | None,
) -> JointPaymentOfferSchema | None:
    """Return how a guest can pay this site once for several parts of a cart and their chosen *delivery*."""
