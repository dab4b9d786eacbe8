"""Prices including shipping. The expected totals are worked out by hand."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from coopnode.node.catalog.shipping_terms import ShippingTerms
from coopnode.shop.shipping.delivered_price import estimate_delivered_price

TAPE: Any = {"sku": "tape", "title": "Tape", "price": {"minor": 1_000, "currency": "EUR"}, "tax_bp": 1_900}
PARCEL = ShippingTerms(b"parcel", "Parcel", 500, "EUR")
BIKE = ShippingTerms(b"bike", "Cargo bike", 200, "EUR", within_m=5_000)


@pytest.mark.parametrize(
    ("fields", "terms", "total_minor"),
    [
        ({}, {}, 1_500),
        ({"tax_included": False}, {}, 1_190 + 500),
        ({}, {"tax_included": False}, 1_000 + 595),
        ({"deposit_minor": 25}, {}, 1_525),
        ({"min_quantity": 3, "price_tiers": [[3, 900]]}, {}, 2_700 + 500),
        ({"weight_g": 2_500}, {"weight_rates": ((2_000, 800),)}, 1_800),
        ({}, {"free_from_minor": 1_000}, 1_000),
        ({}, {"minimum_minor": 1_001}, None),
        ({}, {"currency": "CHF"}, None),
        ({}, {"countries": ("FR",)}, None),
        ({"price": None}, {}, None),
    ],
)
def test_total_follows_the_listing_and_the_shipping_terms(
    fields: dict[str, Any], terms: dict[str, Any], total_minor: int | None
) -> None:
    delivered = estimate_delivered_price(TAPE | fields, [replace(PARCEL, **terms)], "DE", None)
    assert (delivered and delivered.total_minor) == total_minor


@pytest.mark.parametrize(("distance_m", "method"), [(None, PARCEL), (5_001, PARCEL), (5_000, BIKE)])
def test_local_delivery_counts_only_if_it_reaches_the_buyer(distance_m: int | None, method: ShippingTerms) -> None:
    delivered = estimate_delivered_price(TAPE, [PARCEL, BIKE], "DE", distance_m)
    assert delivered is not None
    assert delivered.method == method
