"""Compute quotes: line prices and shipping options.

Reads the seller's records only; nothing is reserved or signed. Any item that cannot be supplied as requested is listed
in `unavailable` with the reason.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from coopnode.catalog.models import SearchLocation
from coopnode.catalog.search.seller_ranking_factors import compute_distance_m
from coopnode.catalog.shipping_terms import ShippingTerms
from coopnode.protocol.catalog import discounts
from coopnode.protocol.catalog.discounts import DiscountBuyer
from coopnode.protocol.decimals import Quantity, encode_decimal
from coopnode.protocol.limits import MAX_SHIPPING_METHODS
from coopnode.protocol.orders.events import ShippingKind
from coopnode.protocol.orders.models import sum_by_sku
from coopnode.protocol.orders.totals import compute_line_amount, list_quoted_lines
from coopnode.sales.cart.pricing_inputs import SellerTerms
from coopnode.sales.invoices import tax_ids

QuoteFields = dict[str, Any]
PICKUP_METHOD_NAME = "pick-up"
"""The name of the pickup shipping method."""
AvailabilityLookup = Callable[[str], Quantity | None]
"""Maps a SKU to its available quantity, or None if stock is not tracked."""

UNKNOWN_SKU, NO_PRICE, SOLD_OUT, LIMITED_STOCK, MINIMUM_QUANTITY, OTHER_CURRENCY = (
    "unknown_sku",
    "no_price",
    "sold_out",
    "limited_stock",
    "minimum_quantity",
    "other_currency",
)
"""Reasons why a line differs from the request."""


@dataclass(frozen=True, slots=True)
class QuoteDraft:
    """A quote before it is sent: the requested items that can be supplied, and the shipping options."""

    currency: str
    lines: tuple[QuoteFields, ...]
    unavailable: tuple[tuple[str, str], ...]
    shipping_methods: tuple[QuoteFields, ...]
    commission: QuoteFields | None = None
    """The storefront that earns the lines' commissions."""
    exemption_category: str = ""
    """UNCL 5305 category if the buyer pays no tax; otherwise ""."""

    def to_body(self, until_ms: int, reserved_until_ms: int | None) -> QuoteFields:
        """Return the quote as the body of the order event that is sent to the buyer."""
        body: QuoteFields = {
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
        if self.exemption_category == tax_ids.EXPORT:
            body["export"] = True
        elif self.exemption_category:
            body["tax_exemption"] = self.exemption_category
        if self.unavailable:
            body["unavailable"] = [list(item) for item in self.unavailable]
        return body


def compute_quote(
    terms: SellerTerms,
    request: Mapping[str, Any],
    get_available: AvailabilityLookup,
    buyer: DiscountBuyer | None = None,
) -> QuoteDraft:
    """Compute a quote from the body of a buyer's quote request. *buyer* is None for a guest."""
    rules = [] if buyer is None else terms.list_discounts()
    referral = _get_referral(request, buyer)
    lines: list[QuoteFields] = []
    unavailable: list[tuple[str, str]] = []
    currency = ""
    for sku, quantity in sum_by_sku(request["items"]).items():
        listing = terms.get_listing(sku)
        if listing is None:
            unavailable.append((sku, UNKNOWN_SKU))
        elif "price_minor" not in listing:
            unavailable.append((sku, NO_PRICE))
        elif currency and listing["currency"] != currency:
            unavailable.append((sku, OTHER_CURRENCY))
        else:
            min_quantity, available = listing.get("min_quantity", 1), get_available(sku)
            if quantity < min_quantity:
                quantity = min_quantity
                unavailable.append((sku, MINIMUM_QUANTITY))
            if available is not None and available < quantity:
                unavailable.append((sku, LIMITED_STOCK if available >= min_quantity else SOLD_OUT))
                quantity = int(available)
            if quantity >= min_quantity:
                currency = listing["currency"]
                line = _build_line(sku, listing, quantity)
                if buyer is not None:
                    line = _apply_discount(
                        line, discounts.calculate_price(rules, buyer, sku, listing, quantity, terms.now_ms), listing
                    )
                if referral is not None and (rate_bp := terms.get_commission_bp(referral["member"], sku, listing)):
                    line["commission_bp"] = rate_bp
                lines.append(line)
    commission = referral if any("commission_bp" in quoted for quoted in lines) else None
    return QuoteDraft(
        currency,
        tuple(lines),
        tuple(unavailable),
        tuple(_list_shipping_methods(terms, request, lines, currency)),
        commission,
    )


def _get_referral(request: Mapping[str, Any], buyer: DiscountBuyer | None) -> QuoteFields | None:
    """Return the storefront that referred the buyer, or None if there is none or it is the buyer's own."""
    referral = request.get("referrer")
    if referral is None or (buyer is not None and buyer.member_id == referral["member"]):
        return None
    return {name: referral[name] for name in ("member", "storefront")}


def _build_line(sku: str, listing: Mapping[str, Any], quantity: Quantity) -> QuoteFields:
    min_quantity, unit_price_minor = 1, listing["price_minor"]
    for tier_quantity, price_minor in listing.get("price_tiers", ()):
        if quantity >= tier_quantity:
            min_quantity, unit_price_minor = tier_quantity, price_minor
    line = {
        "sku": sku,
        "title": listing["title"],
        "quantity": encode_decimal(quantity),
        "unit_price_minor": unit_price_minor,
    }
    if unit_price_minor < listing["price_minor"]:
        line |= {"list_price_minor": listing["price_minor"], "tier_quantity": min_quantity}
    copied_fields = ("gtin", "pack_milli", "tax_bp", "tax_included", "unit", "weight_g")
    return line | {name: listing[name] for name in copied_fields if name in listing}


def _apply_discount(line: QuoteFields, price: discounts.DiscountedPrice, listing: Mapping[str, Any]) -> QuoteFields:
    """Return the quote line priced with the buyer's member discount, if any, instead of a quantity discount."""
    if not price.rule_name:
        return line
    return {name: value for name, value in line.items() if name != "tier_quantity"} | {
        "unit_price_minor": price.unit_price_minor,
        "list_price_minor": listing["price_minor"],
        "discounts": [price.rule_name],
    }


# Shipping


def _list_shipping_methods(
    terms: SellerTerms, request: Mapping[str, Any], lines: list[QuoteFields], currency: str
) -> list[QuoteFields]:
    """Return the available shipping methods, cheapest first, with pickup last."""
    if not lines:
        return []
    profile = terms.get_profile()
    goods_minor = sum(compute_line_amount(*line) for line in list_quoted_lines(lines))
    distance = _get_distance_m(request.get("place"), profile.get("place"))
    methods = [
        _build_shipping_method(shipping_terms, goods_minor)
        for shipping_terms in terms.list_shipping_methods()
        if shipping_terms.currency == currency
        and goods_minor >= shipping_terms.minimum_minor
        and shipping_terms.can_ship_to(distance, request.get("country", ""), profile.get("country", ""))
    ]
    methods.sort(key=lambda method: (method["fee_minor"], method["name"]))
    pickup: QuoteFields = {"name": PICKUP_METHOD_NAME, "kind": ShippingKind.PICKUP.value, "fee_minor": 0}
    location = profile.get("address") or profile.get("name", "")
    return [*methods[: MAX_SHIPPING_METHODS - 1], pickup | ({"location": location} if location else {})]


def _build_shipping_method(shipping_terms: ShippingTerms, goods_minor: int) -> QuoteFields:
    is_free = shipping_terms.free_from_minor is not None and goods_minor >= shipping_terms.free_from_minor
    method: QuoteFields = {
        "name": shipping_terms.name or "delivery",
        "kind": ShippingKind.SHIP.value,
        "fee_minor": 0 if is_free else shipping_terms.fee_minor,
    }
    if shipping_terms.days is not None:
        method["days"] = list(shipping_terms.days)
    return method


def _get_distance_m(buyer: Mapping[str, int] | None, seller: Mapping[str, int] | None) -> int | None:
    if buyer is None or seller is None:
        return None
    return compute_distance_m(SearchLocation(buyer["lat_e7"], buyer["lon_e7"]), (seller["lat_e7"], seller["lon_e7"]))
