"""Template filters for shopping lists and trip plans."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from coopnode.common.money import format_money
from coopnode.modules.shopping import labels, trip_export
from coopnode.modules.shopping.match_models import LineMatch, SellerOffer
from coopnode.modules.shopping.trip_itinerary import ShoppingTrip
from coopnode.node.catalog.models import SearchLocation
from coopnode.shop.orders.quotes import PICKUP_METHOD_NAME


def format_optimality_gap(trip: ShoppingTrip) -> str:
    """Describe how close a shopping trip plan is to optimal. The plan must come from the exact solver."""
    assert trip.optimality is not None
    return labels.describe_optimality(trip.optimality, format_money(trip.optimality.gap_minor or 0, trip.currency))


def get_geo_uri(place: SearchLocation) -> str:
    """Return a geo URI (RFC 5870), which opens a phone's map app."""
    return f"geo:{','.join(trip_export.format_coordinates(place))}"


def get_list_cart_fields(matches: Sequence[LineMatch]) -> list[tuple[str, str]]:
    """Return the form fields that add the cheapest offer for each line of a shopping list to the cart."""
    offers = (match.cheapest_product.best_offer for match in matches if match.cheapest_product is not None)
    return [("add", _format_cart_item(offer, offer.quantity)) for offer in offers if offer.cost_minor is not None]


def get_plan_cart_fields(plan: ShoppingTrip) -> list[tuple[str, str]]:
    """Return the form fields that add a shopping trip plan's items to the cart, with its shipping or pickup choices."""
    shipping_fields = [
        ("shipping_method", f"{shipment.seller.member}:{shipment.shipping_terms.name}") for shipment in plan.deliveries
    ]
    shipping_sellers = {shipment.seller.member for shipment in plan.deliveries}
    shipping_fields += [
        ("shipping_method", f"{visit.seller.member}:{PICKUP_METHOD_NAME}")
        for visit in plan.visits
        if visit.seller.member not in shipping_sellers
    ]
    items = [item for visit in plan.visits for item in visit.items]
    items += [item for shipment in plan.deliveries for item in shipment.items]
    return [*shipping_fields, *(("add", _format_cart_item(item.offer, item.quantity)) for item in items)]


def _format_cart_item(offer: SellerOffer, quantity: int) -> str:
    return f"{offer.listing['member']}:{quantity * (offer.pack.bulk_quantity or 1)}:{offer.listing['sku']}"


FILTERS: dict[str, Callable[..., Any]] = {
    "drawbacks": labels.describe_drawbacks,
    "geo_uri": get_geo_uri,
    "item_quantity": labels.format_item_quantity,
    "list_cart_fields": get_list_cart_fields,
    "offer_quantity": labels.format_offer_quantity,
    "optimality_gap": format_optimality_gap,
    "plan_cart_fields": get_plan_cart_fields,
    "travel_mode": labels.get_mode_label,
    "unfulfilled_reason": labels.describe_unfulfilled,
}
