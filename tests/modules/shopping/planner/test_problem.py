"""Tests for validating planning problems."""

from __future__ import annotations

from dataclasses import replace

import pytest
from msgspec import structs

from coopnode.common.distances import TravelMatrix
from coopnode.modules.shopping.planner.problem import (
    DeliveryRate,
    InvalidProblemError,
    ItemDemand,
    PlannerShop,
    PurchaserProblem,
    SupplyOffer,
    SupplyPriceTier,
    TravelCosts,
)

NEED = ItemDemand(amount=1000, penalty_minor=500)
OFFER = SupplyOffer(demand=0, shop=0, pack_size=500, price_tiers=(SupplyPriceTier(1, 120), SupplyPriceTier(10, 100)))
SHOP = PlannerShop(
    place=1, windows_s=((0, 3600), (7200, 9000)), service_time_s=300, deliveries=(DeliveryRate(490, 5000, 1000),)
)
TRAVEL = TravelMatrix(((0, 900), (900, 0)), ((0, 200), (200, 0)), start=0, end=0)
VALID = PurchaserProblem((NEED,), (OFFER,), (SHOP,), TRAVEL)


def test_valid_problem_passes() -> None:
    VALID.validate()
    PurchaserProblem((), (), ()).validate()


@pytest.mark.parametrize(
    ("problem", "message"),
    [
        (replace(VALID, travel=structs.replace(TRAVEL, durations_s=((0, 1),))), "square"),
        (replace(VALID, travel=structs.replace(TRAVEL, start=2)), "start"),
        (
            replace(VALID, travel=structs.replace(TRAVEL, distances_m=((0, -1), (1, 0)))),
            "distances and durations must not be negative",
        ),
        (replace(VALID, costs=TravelCosts(per_km_minor=-1)), "travel costs must not be negative"),
        (replace(VALID, demands=(replace(NEED, amount=0),)), "demand 0"),
        (replace(VALID, offers=(replace(OFFER, shop=1),)), "unknown demand or shop"),
        (replace(VALID, offers=(replace(OFFER, pack_size=0),)), "too small"),
        (replace(VALID, offers=(replace(OFFER, price_tiers=(SupplyPriceTier(2, 5),)),)), "must start at one pack"),
        (
            replace(VALID, offers=(replace(OFFER, price_tiers=(SupplyPriceTier(1, -5),)),)),
            "offer 0 has a negative price",
        ),
        (replace(VALID, shops=(replace(SHOP, place=7),)), "outside the travel matrix"),
        (replace(VALID, shops=(replace(SHOP, service_time_s=-1),)), "negative service time"),
        (replace(VALID, shops=(replace(SHOP, windows_s=((0, 9), (9, 20))),)), "not in order"),
        (replace(VALID, shops=(replace(SHOP, deliveries=(DeliveryRate(-1),)),)), "delivery"),
    ],
    ids=lambda value: value.replace(" ", "_") if isinstance(value, str) else "bad",
)
def test_invalid_problem_is_rejected(problem: PurchaserProblem, message: str) -> None:
    with pytest.raises(InvalidProblemError, match=message):
        problem.validate()
