"""API schemas for shipping methods and delivery days."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta

from coopnode.common.schemas import ApiResponse, TimestampMs, describe_field
from coopnode.node.catalog.schemas import PriceSchema

ShippingMethodName = Annotated[
    str, Meta(max_length=120, description="Its name; empty for the cheapest delivery to the address, or else pickup.")
]
ShippingKindName = Annotated[
    Literal["ship", "pickup", "hub", "none"],
    describe_field(
        "ship: shipped. pickup: picked up by the buyer. hub: delivered by another member. "
        "none: only services and digital goods."
    ),
]


class DeliveryDaysSchema(ApiResponse, frozen=True, kw_only=True):
    """The days on which a shipping method is available."""

    dates: Annotated[tuple[str, ...], describe_field("YYYY-MM-DD in the seller's time zone, earliest first.")]
    hours: str
    cutoff_ms: Annotated[TimestampMs | None, describe_field("In a cart: when orders for the first date close.")] = None
    time_zone: Annotated[str, describe_field("In a cart: the seller's IANA time zone.")] = ""


class ShippingOptionSchema(ApiResponse, frozen=True, kw_only=True):
    """An available shipping method."""

    name: str
    kind: ShippingKindName
    fee: PriceSchema
    total: Annotated[PriceSchema, describe_field("Goods plus shipping.")]
    days: Annotated[tuple[int, int] | None, describe_field("Minimum and maximum delivery time in days.")] = None
    location: Annotated[str, describe_field("Pickup location.")] = ""
    delivery_days: Annotated[DeliveryDaysSchema | None, describe_field("Null unless it has fixed days.")] = None
