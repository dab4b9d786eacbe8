"""Terms that wholesale catalogs attach to a price: its period, order limits and surcharges."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import date
from decimal import Decimal
from math import ceil
from typing import cast

from coopnode.common.i18n import Message
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports.models import DatedPrice


@dataclass(frozen=True, slots=True)
class PricePeriod:
    """The result of `build_pricing` and when it applies. A period without bounds holds the regular price."""

    pricing: ListingRecord
    valid_from: date | None = None
    valid_until: date | None = None
    is_sale: bool = False


def split_periods(
    periods: Iterable[PricePeriod], *, base_quantity: int | None = 1
) -> tuple[ListingRecord, tuple[DatedPrice, ...]]:
    """Return the listing fields of the regular price, and the dated prices.

    `base_quantity` applies to dated prices that state none; None means that of the product.
    """
    regular: ListingRecord = {}
    dated = []
    for period in periods:
        pricing = period.pricing
        if pricing and (period.valid_from or period.valid_until):
            dated.append(
                DatedPrice(
                    pricing["price_minor"],
                    pricing["currency"],
                    period.valid_from,
                    period.valid_until,
                    pricing.get("tax_included"),
                    pricing.get("base_quantity", base_quantity),
                    tuple((quantity, price) for quantity, price in pricing.get("price_tiers", ())),
                    period.is_sale,
                )
            )
            if "min_quantity" in pricing:
                regular.setdefault("min_quantity", pricing["min_quantity"])
        elif "price_minor" not in regular:
            regular |= pricing
    return regular, tuple(dated)


def build_order_limits(pricing: ListingRecord, minimum: Decimal, step: Decimal = Decimal(1)) -> ListingRecord:
    """Return `min_quantity` and `quantity_step` where they exceed 1. The minimum also covers the first price tier."""
    limits = {
        "min_quantity": max(ceil(minimum), pricing.get("min_quantity", 1)),
        "quantity_step": int(step) if step == int(step) else 1,
    }
    return cast(ListingRecord, {name: value for name, value in limits.items() if value > 1})


def describe_unread_terms(name: str) -> Message:
    """Return the doubt about a file with surcharges or discounts in the element or record `name`."""
    return Message("The file has surcharges or discounts ({name}) that are not applied to the prices.", name=name)
