"""Prices including shipping, for comparing sellers' offers before the buyer has entered an address."""

from __future__ import annotations

from collections.abc import Iterable
from math import ceil

from msgspec import Struct

from coopnode.node.catalog.listing_views import ListingView, to_priced_record
from coopnode.node.catalog.shipping_terms import ShippingTerms
from coopnode.node.catalog.unit_prices import get_quantity_step
from coopnode.protocol.decimals import ExactNumber
from coopnode.protocol.orders.bodies import QuotedShipping
from coopnode.protocol.orders.totals import compute_total, list_quoted_lines
from coopnode.shop.orders import quotes


class DeliveredPrice(Struct, frozen=True):
    """What one unit of a listing, or its minimum quantity, costs with tax, deposit and shipping."""

    quantity: ExactNumber
    method: ShippingTerms
    total_minor: int


def estimate_delivered_price(
    listing: ListingView, methods: Iterable[ShippingTerms], seller_country: str, distance_m: int | None
) -> DeliveredPrice | None:
    """Price a listing, as `CatalogReader` returns it, with its cheapest shipping within the seller's country.

    Returns None if it has no price, or if no method is known to deliver so small an order to this buyer.
    """
    if not (price := listing["price"]):
        return None
    step = get_quantity_step(listing)
    quantity = ceil(listing.get("min_quantity", 1) / step) * step
    lines = quotes.build_lines(listing["sku"], to_priced_record(listing), quantity)
    prices = []
    for method in methods:
        fee_minor = quotes.compute_shipping_fee(method, lines)
        if fee_minor is None or method.currency != price["currency"]:
            continue
        if method.can_ship_to(distance_m, seller_country, seller_country):
            shipping: QuotedShipping = {"fee_minor": fee_minor, "tax_included": method.tax_included}
            total = compute_total(list_quoted_lines(lines), shipping)
            prices.append(DeliveredPrice(quantity, method, total.total_minor))
    return min(prices, key=lambda delivered: delivered.total_minor, default=None)
