"""Template filters for shopping lists and trip plans."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from coopnode.common.money import format_milli, format_money
from coopnode.modules.shopping import labels, trip_export
from coopnode.modules.shopping.cart_pricing import build_cart_item, build_trip_cart
from coopnode.modules.shopping.match_models import SellerOffer
from coopnode.modules.shopping.models import get_line_quantity
from coopnode.modules.shopping.parser.models import ShoppingListLine
from coopnode.modules.shopping.trip_itinerary import ShoppingTrip
from coopnode.node.catalog.models import SearchLocation
from coopnode.shop.cart.models import CartItem


def format_optimality_gap(trip: ShoppingTrip) -> str:
    """Describe how close a shopping trip plan is to optimal. The plan must come from the exact solver."""
    assert trip.optimality is not None
    return labels.describe_optimality(trip.optimality, format_money(trip.optimality.gap_minor or 0, trip.currency))


def get_geo_uri(place: SearchLocation) -> str:
    """Return a geo URI (RFC 5870), which opens a phone's map app."""
    return f"geo:{','.join(trip_export.format_coordinates(place))}"


def format_cart_offer(offer: SellerOffer) -> str:
    """Return an offer as member:quantity:sku, or "" if its price is on request."""
    return "" if offer.cost_minor is None else _format_cart_item(build_cart_item(offer))


def format_line_quantity(line: ShoppingListLine) -> tuple[str, str]:
    """Return the value of a line's quantity field, and the symbol of its unit, if that has one."""
    quantity = get_line_quantity(line)
    return format_milli(quantity.milli), labels.get_line_unit_symbol(quantity.unit)


def get_plan_cart_fields(plan: ShoppingTrip) -> list[tuple[str, str]]:
    """Return the form fields that add a shopping trip plan's items to the cart, with its shipping or pickup choices."""
    cart = build_trip_cart(plan)
    return [
        *(("shipping_method", f"{seller.hex()}:{name}") for seller, name in cart.shipping_methods.items()),
        *(("add", _format_cart_item(item)) for item in cart.items),
    ]


def _format_cart_item(item: CartItem) -> str:
    return f"{item.seller.hex()}:{item.quantity}:{item.sku}"


FILTERS: dict[str, Callable[..., Any]] = {
    "cart_offer": format_cart_offer,
    "drawbacks": labels.describe_drawbacks,
    "geo_uri": get_geo_uri,
    "item_quantity": labels.format_item_quantity,
    "line_quantity": format_line_quantity,
    "offer_quantity": labels.format_offer_quantity,
    "optimality_gap": format_optimality_gap,
    "plan_cart_fields": get_plan_cart_fields,
    "travel_mode": labels.get_mode_label,
    "unfulfilled_reason": labels.describe_unfulfilled,
}
