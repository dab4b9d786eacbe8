"""Compute quotes: line prices and shipping options.

Reads the seller's records only; nothing is reserved or signed. Any item that cannot be supplied as requested is listed
in `unavailable` with the reason.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from fractions import Fraction
from math import ceil
from typing import cast

from coopnode.common.units import BaseUnit
from coopnode.node.catalog.models import SearchLocation
from coopnode.node.catalog.search.seller_ranking_factors import compute_distance_m
from coopnode.node.catalog.shipping_terms import ShippingTerms
from coopnode.node.catalog.unit_prices import get_listing_amount, get_quantity_step
from coopnode.protocol.catalog import discounts
from coopnode.protocol.catalog.discounts import DiscountBuyer, DiscountRule
from coopnode.protocol.catalog.listings import ListingDetails, ListingRecord
from coopnode.protocol.decimals import PRICE_PLACES, Quantity, decode_decimal, encode_decimal, round_to_places
from coopnode.protocol.limits import MAX_SHIPPING_METHODS, MAX_TITLE_BYTES
from coopnode.protocol.orders.bodies import (
    CommissionFields,
    QuoteBody,
    QuotedShipping,
    QuoteLine,
    RequestBody,
    omit_fields,
    select_fields,
)
from coopnode.protocol.orders.events import ShippingKind
from coopnode.protocol.orders.group_buys import FOR_GROUP_BUY
from coopnode.protocol.orders.models import sum_by_sku
from coopnode.protocol.orders.totals import (
    TaxCategory,
    compute_total,
    get_tax_rate,
    is_deposit,
    is_tax_included,
    list_quoted_lines,
)
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders.customer_accounts import AGREED_PRICE
from coopnode.shop.taxes.decision import TAX_FIELDS, TaxSituation, VatOptions, decide_tax

PICKUP_METHOD_NAME = "pick-up"
"""The name of the pickup shipping method."""
NO_SHIPPING_METHOD_NAME = "no-shipping"
"""The name of the only method of a quote that has no physical goods."""
AvailabilityLookup = Callable[[str], Quantity | None]
"""Maps a SKU to its available quantity, or None if stock is not tracked."""

UNKNOWN_SKU = "unknown_sku"
SELLER_AWAY = "seller_away"
"""Only in the estimate of a cart, since a seller who quotes is not away."""
NO_PRICE = "no_price"
SOLD_OUT = "sold_out"
LIMITED_STOCK = "limited_stock"
MINIMUM_QUANTITY = "minimum_quantity"
OTHER_CURRENCY = "other_currency"
QUANTITY_STEP = "quantity_step"
"""Reasons why a line differs from the request."""
NO_SHIPPING: QuotedShipping = {"name": NO_SHIPPING_METHOD_NAME, "kind": ShippingKind.NONE.value, "fee_minor": 0}
_COPIED_FIELDS = ("base_quantity", "fulfillment", "gtin", "pack_milli", "unit", "weight_g", "weight_tolerance_bp")
_TAX_FIELDS = ("exemption_reason", "tax_bp", "tax_category", "tax_included")


@dataclass(frozen=True, slots=True)
class QuoteDraft:
    """A quote before it is sent: the requested items that can be supplied, and the shipping options."""

    currency: str
    lines: tuple[QuoteLine, ...]
    unavailable: tuple[tuple[str, str], ...]
    shipping_methods: tuple[QuotedShipping, ...]
    commission: CommissionFields | None = None
    """The storefront that earns the lines' commissions."""

    @property
    def exemptions(self) -> list[str]:
        """Which of the UNCL 5305 categories G, K and AE its lines have, in that order."""
        categories = {line.get("tax_category") for line in self.lines}
        return [category for category in ("G", "K", "AE") if category in categories]

    def to_body(self, until_ms: int, reserved_until_ms: int | None) -> QuoteBody:
        """Return the quote as the body of the order event that is sent to the buyer."""
        body: QuoteBody = {
            "event": "quote",
            "currency": self.currency,
            "lines": list(self.lines),
            "shipping_methods": list(self.shipping_methods),
            "until_ms": until_ms,
        }
        if reserved_until_ms is not None:
            body["reserved_until_ms"] = reserved_until_ms
        if self.commission is not None:
            body["commission"] = self.commission
        for category in self.exemptions:
            if category == TaxCategory.EXPORT:
                body["export"] = True
            else:
                body.setdefault("tax_exemption", category)
        if self.unavailable:
            body["unavailable"] = [list(item) for item in self.unavailable]
        return body


@dataclass(frozen=True, slots=True)
class UnmetMinimum:
    """A shipping method that would take an order if its goods were worth `missing_minor` more."""

    method: ShippingTerms
    missing_minor: int


def compute_quote(
    terms: SellerTerms,
    request: RequestBody,
    get_available: AvailabilityLookup,
    buyer: DiscountBuyer | None = None,
) -> QuoteDraft:
    """Compute a quote from the body of a buyer's quote request. *buyer* is None for a guest."""
    rules = [] if buyer is None else terms.list_discounts(buyer.member_id)
    referral = _get_referral(request, buyer)
    lines: list[QuoteLine] = []
    unavailable: list[tuple[str, str]] = []
    currency = ""
    for sku, requested in sum_by_sku(request["items"]).items():
        listing = terms.get_listing(sku)
        if listing is None:
            unavailable.append((sku, UNKNOWN_SKU))
        elif "price_minor" not in listing:
            unavailable.append((sku, NO_PRICE))
        elif currency and listing["currency"] != currency:
            unavailable.append((sku, OTHER_CURRENCY))
        else:
            if terms.is_for_staff:  # They can break a case, and enter what the scales show.
                is_divisible = "weight_tolerance_bp" in listing or get_quantity_step(listing) % 1
                listing = listing | {"min_quantity": 0, "quantity_step": "0.001" if is_divisible else 1}
            quantity, reasons = _fit_quantity(listing, requested, get_available(sku))
            unavailable += [(sku, reason) for reason in reasons]
            if quantity:
                currency = listing["currency"]
                line, *deposit = build_lines(sku, listing, quantity)
                if buyer is not None:
                    contract_rules = terms.get_contract(buyer.member_id).look_up(sku, listing)[0]
                    applicable = [*rules, *contract_rules]
                    price = discounts.calculate_price(applicable, buyer, sku, listing, quantity, terms.now_ms)
                    line = _state_as_agreed(_apply_discount(line, price, listing), price, contract_rules)
                if referral is not None and (rate_bp := terms.get_commission_bp(referral["member"], sku, listing)):
                    line["commission_bp"] = rate_bp
                lines += [line, *deposit]
    commission = referral if any("commission_bp" in quoted for quoted in lines) else None
    methods = list_shipping_methods(terms, request, list(map(terms.value_for_shipping, lines)), currency)
    return QuoteDraft(currency, tuple(lines), tuple(unavailable), tuple(methods), commission)


def _fit_quantity(
    listing: ListingDetails, requested: Quantity, available: Quantity | None
) -> tuple[Quantity, list[str]]:
    """Return the quantity that can be sold, which may be 0, and the reasons why it is not the requested one."""
    step = get_quantity_step(listing)
    min_quantity = listing.get("min_quantity", 0)
    quantity = ceil(Fraction(max(requested, min_quantity)) / Fraction(step)) * step
    reasons = []
    if quantity != requested:
        reasons.append(MINIMUM_QUANTITY if requested < min_quantity else QUANTITY_STEP)
    if available is None or quantity <= available:
        return quantity, reasons
    quantity = available // step * step
    if not quantity or quantity < min_quantity:
        return 0, [*reasons, SOLD_OUT]
    return quantity, [*reasons, LIMITED_STOCK]


def _get_referral(request: RequestBody, buyer: DiscountBuyer | None) -> CommissionFields | None:
    """Return the storefront that referred the buyer, or None if there is none or it is the buyer's own."""
    referral = request.get("referrer")
    if referral is None or (buyer is not None and buyer.member_id == referral["member"]):
        return None
    return {"member": referral["member"], "storefront": referral["storefront"]}


def build_lines(sku: str, listing: ListingRecord, quantity: Quantity) -> list[QuoteLine]:
    """Return the quote line for a quantity of a listing at its tier price, followed by its deposit if it has one."""
    min_quantity = 1
    unit_price_minor = listing["price_minor"]
    for tier_quantity, price_minor in listing.get("price_tiers", ()):
        if quantity >= tier_quantity:
            min_quantity = tier_quantity
            unit_price_minor = price_minor
    line: QuoteLine = {
        "sku": sku,
        "title": listing["title"],
        "quantity": encode_decimal(quantity),
        "unit_price_minor": unit_price_minor,
    }
    if unit_price_minor < listing["price_minor"]:
        line |= {"list_price_minor": listing["price_minor"], "tier_quantity": min_quantity}
    line |= cast("QuoteLine", select_fields(listing, *_COPIED_FIELDS, *_TAX_FIELDS))
    if not listing.get("deposit_minor"):
        return [line]
    deposit = select_fields(line, "sku", "quantity", *_TAX_FIELDS)
    title = f"Deposit: {listing['title']}".encode()[:MAX_TITLE_BYTES].decode(errors="ignore")
    return [line, deposit | {"title": title, "unit_price_minor": listing["deposit_minor"], "deposit": True}]


def _apply_discount(line: QuoteLine, price: discounts.DiscountedPrice, listing: ListingRecord) -> QuoteLine:
    """Return the quote line priced with the buyer's own price, if any, instead of a quantity discount."""
    if not price.rule_name:
        return line
    return omit_fields(line, "tier_quantity") | {
        "unit_price_minor": encode_decimal(price.unit_price_minor),
        "list_price_minor": listing["price_minor"],
        "discounts": [price.rule_name],
    }


def _state_as_agreed(line: QuoteLine, price: discounts.DiscountedPrice, rules: Iterable[DiscountRule]) -> QuoteLine:
    """Quote a contract price net or gross as it was agreed, so that it holds at whatever rate the buyer is taxed."""
    base_quantity = line.get("base_quantity", 1)
    for rule in (rule for rule in rules if AGREED_PRICE in rule and rule["name"] == price.rule_name):
        if rule["unit_price_minor"] * base_quantity == price.unit_price_minor:
            converted = convert_line(line, tax_included=not is_tax_included(line))
            return converted | {
                "unit_price_minor": encode_decimal(rule[AGREED_PRICE] * base_quantity),
                "list_price_minor": round(decode_decimal(converted["list_price_minor"])),
            }
    return line


def convert_line(line: QuoteLine, *, tax_included: bool) -> QuoteLine:
    """Return a line with gross or net prices, which keep enough decimals for its amount to be rounded only once."""
    converted = line | {"tax_included": tax_included}
    if tax_included != is_tax_included(line):
        net_share = get_tax_rate(line).to_net(1)
        factor = 1 / net_share if tax_included else net_share
        for name in ("unit_price_minor", "list_price_minor"):
            if name in line:
                converted[name] = encode_decimal(round_to_places(Fraction(line[name]) * factor, PRICE_PLACES))
    return converted


# Shipping


def is_physical(line: QuoteLine) -> bool:
    """Return whether a quote line is goods that must be shipped or picked up."""
    return not is_deposit(line) and "fulfillment" not in line


def compute_shipping_fee(method: ShippingTerms, lines: list[QuoteLine]) -> int | None:
    """Return a method's fee in minor units, or None if it does not take these goods."""
    return method.get_fee_minor(*_measure_goods(method, lines))


def _measure_goods(method: ShippingTerms, lines: list[QuoteLine]) -> tuple[int, int]:
    """Return the value in minor units and the weight in grams that count toward a method's thresholds.

    Its thresholds include tax if its rates do, however each of the goods is priced.
    """
    goods = [(line, quantity) for line, quantity in list_quoted_lines(lines) if is_physical(line)]
    total = compute_total(goods if method.minimum_minor or method.free_from_minor else ())
    weight_g = ceil(sum(_get_weight_g(line) * Fraction(quantity) for line, quantity in goods))
    return (total.total_minor if method.tax_included else total.net_minor), weight_g


def list_shipping_methods(
    terms: SellerTerms, request: RequestBody, lines: list[QuoteLine], currency: str
) -> list[QuotedShipping]:
    """Return the available shipping methods, cheapest first, with pickup last. There may be none."""
    if not lines:
        return []
    if not any(map(is_physical, lines)):
        return [NO_SHIPPING.copy()]
    reaching = _list_reaching_methods(terms, request, currency)
    if any(method.minimum_minor or method.free_from_minor for method in reaching):
        lines = [_apply_destination_rate(terms, request, line) for line in lines]
    methods = [
        _build_shipping_method(shipping_terms, fee_minor)
        for shipping_terms in reaching
        if (fee_minor := compute_shipping_fee(shipping_terms, lines)) is not None
    ]
    methods.sort(key=lambda method: (method["fee_minor"], method["name"]))
    pickups = [build_pickup_method(terms)] if terms.offers_pickup else []
    # Version 0.3, which sends no `named_taxes`, would take any pickup for the one at the shop.
    if request.get("named_taxes") and FOR_GROUP_BUY not in request:
        pickups += [
            {"name": place.name, "kind": ShippingKind.PICKUP.value, "fee_minor": 0, "location": place.address}
            for place in terms.offered_places
        ]
    return methods[: MAX_SHIPPING_METHODS - len(pickups)] + pickups


def list_unmet_minimums(terms: SellerTerms, request: RequestBody, quote: QuoteDraft) -> list[UnmetMinimum]:
    """Return the methods that a result of `compute_quote` lacks only because of their minimum, nearest first."""
    methods = [method for method in _list_reaching_methods(terms, request, quote.currency) if method.minimum_minor]
    if not methods or not any(map(is_physical, quote.lines)):
        return []
    lines = [_apply_destination_rate(terms, request, terms.value_for_shipping(line)) for line in quote.lines]
    unmet = []
    for method in methods:
        goods_minor, weight_g = _measure_goods(method, lines)
        # Buying more does not help an order that is also too heavy.
        if goods_minor < method.minimum_minor and method.get_fee_minor(method.minimum_minor, weight_g) is not None:
            unmet.append(UnmetMinimum(method, method.minimum_minor - goods_minor))
    return sorted(unmet, key=lambda minimum: minimum.missing_minor)


def _list_reaching_methods(terms: SellerTerms, request: RequestBody, currency: str) -> list[ShippingTerms]:
    """Return the seller's shipping methods in this currency that reach the request's destination."""
    profile = terms.get_profile()
    distance_m = 0 if terms.is_for_staff else _get_distance_m(request.get("place"), profile.get("place"))
    seller_country = profile.get("country", "")
    return [
        method
        for method in terms.list_shipping_methods()
        if method.currency == currency
        and method.can_ship_to(distance_m, request.get("country", ""), seller_country, request.get("postcode"))
    ]


def is_pickup_name(terms: SellerTerms, name: str) -> bool:
    """Return whether a shipping method's name stands for pickup, at the shop or at another of the seller's places."""
    return name == PICKUP_METHOD_NAME or any(place.name == name for place in terms.pickup_places)


def is_pickup_place(method: QuotedShipping) -> bool:
    """Return whether a quoted method is pickup elsewhere than at the shop, where no carrier would come."""
    return method["kind"] == ShippingKind.PICKUP and method["name"] != PICKUP_METHOD_NAME


def _apply_destination_rate(terms: SellerTerms, request: RequestBody, line: QuoteLine) -> QuoteLine:
    """Return a line with the rate that a consumer pays at the destination, for comparing it with a threshold.

    A tax-free sale keeps the listing's rate, because its prices, fees and thresholds all become net at that rate.
    """
    if not terms.tax_table.places:
        return line
    default_bp = terms.get_default_tax({}).get("tax_bp")
    situation = TaxSituation(VatOptions(), terms.tax_table, request, is_shipped=True, default_bp=default_bp)
    fields = decide_tax(situation, line, terms.get_listing(line["sku"]) or {})
    if "tax_bp" not in fields or "tax_category" in fields:
        return line
    return omit_fields(line, *TAX_FIELDS) | fields


def build_pickup_method(terms: SellerTerms) -> QuotedShipping:
    """Return the shipping method for collecting goods from the seller."""
    profile = terms.get_profile()
    pickup: QuotedShipping = {"name": PICKUP_METHOD_NAME, "kind": ShippingKind.PICKUP.value, "fee_minor": 0}
    location = profile.get("address") or profile.get("name", "")
    return pickup | {"location": location} if location else pickup


def get_method_name(shipping_terms: ShippingTerms) -> str:
    """Return the name under which quotes offer a shipping method, whose record need not have one."""
    return shipping_terms.name or "delivery"


def _build_shipping_method(shipping_terms: ShippingTerms, fee_minor: int) -> QuotedShipping:
    method: QuotedShipping = {
        "name": get_method_name(shipping_terms),
        "kind": ShippingKind.SHIP.value,
        "fee_minor": fee_minor,
    }
    if shipping_terms.days is not None:
        method["days"] = list(shipping_terms.days)
    return method if shipping_terms.tax_included else method | {"tax_included": False}


def _get_weight_g(line: QuoteLine) -> Fraction:
    """Return the weight of one unit of sale: as stated, or else that of its contents, or else 0."""
    amount = get_listing_amount(line)
    if "weight_g" in line or amount is None or amount[0] is not BaseUnit.KILOGRAM:
        return Fraction(line.get("weight_g", 0))
    return Fraction(amount[1], 1_000)


def _get_distance_m(buyer: Mapping[str, int] | None, seller: Mapping[str, int] | None) -> int | None:
    if buyer is None or seller is None:
        return None
    return compute_distance_m(SearchLocation(buyer["lat_e7"], buyer["lon_e7"]), (seller["lat_e7"], seller["lon_e7"]))
