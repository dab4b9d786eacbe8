"""Generate realistic shopping-planner problems, deterministic for given sizes and seed.

Shops are clustered in a few towns and have their own pack sizes, price tiers and limited stock. Half of them deliver.
"""

from __future__ import annotations

from math import hypot
from random import Random

from coopnode.common.distances import TravelMatrix
from coopnode.modules.shopping.planner.problem import (
    DeliveryRate,
    ItemDemand,
    PlanLimits,
    PlannerShop,
    PurchaserProblem,
    SupplyOffer,
    SupplyPriceTier,
    TravelCosts,
)

COSTS = TravelCosts(per_km_minor=30, per_hour_minor=1000, per_stop_minor=100)


def generate_problem(
    sellers: int, lines: int, seed: int, *, hours: bool = False, limits: PlanLimits | None = None
) -> PurchaserProblem:
    """Return a problem with *lines* items, each offered by some of *sellers* shops."""
    rng = Random(seed)
    towns = [(rng.randrange(20_000), rng.randrange(20_000)) for _ in range(1 + sellers // 8)]

    def random_point() -> tuple[int, int]:
        x, y = rng.choice(towns)
        return x + round(rng.gauss(0, 1500)), y + round(rng.gauss(0, 1500))

    points = [random_point() for _ in range(sellers + 1)]
    meters = tuple(tuple(round(1.3 * hypot(a - c, b - d)) for c, d in points) for a, b in points)
    seconds = tuple(tuple(round(distance_m * 3.6 / 30) for distance_m in row) for row in meters)
    needs = []
    offers = []
    for need in range(lines):
        unit, required_amount = rng.choice([(250, 1000), (250, 500), (1, 1), (1, 6), (1, 2), (100, 2000), (500, 1000)])
        value_minor = rng.randrange(100, 2000)
        needs.append(ItemDemand(required_amount, penalty_minor=value_minor * 3 + 500))
        for shop in sorted(rng.sample(range(sellers), max(1, round(sellers * rng.uniform(0.1, 0.5))))):
            offers.append(_random_offer(rng, need, shop, unit, required_amount, value_minor))
    return PurchaserProblem(
        demands=tuple(needs),
        offers=tuple(offers),
        shops=tuple(
            PlannerShop(
                place=number,
                windows_s=_random_opening_hours(rng) if hours else None,
                service_time_s=rng.choice((300, 600, 900)),
                deliveries=_random_deliveries(rng),
            )
            for number in range(sellers)
        ),
        travel=TravelMatrix(meters, seconds, start=sellers, end=sellers),
        costs=COSTS,
        limits=limits or PlanLimits(),
    )


def _random_offer(rng: Random, need: int, shop: int, unit: int, required_amount: int, value_minor: int) -> SupplyOffer:
    pack_size = unit * rng.choice((1, 1, 2, 4)) if unit > 1 else rng.choice((1, 1, 1, 1, 2))
    price = max(1, round(value_minor * rng.uniform(0.7, 1.4) * pack_size / required_amount))
    tiers = [SupplyPriceTier(1, price)]
    if rng.random() < 0.2:
        tiers.append(SupplyPriceTier(rng.choice((3, 5, 10)), max(1, price * 85 // 100)))
    substitute = rng.random() < 0.1
    return SupplyOffer(
        need,
        shop,
        pack_size,
        tuple(tiers),
        min_quantity=2 if rng.random() < 0.05 else 1,
        stock_quantity=rng.randrange(1, 5) if rng.random() < 0.3 else None,
        substitution_cost_minor=price // 5 if substitute else 0,
    )


def _random_deliveries(rng: Random) -> tuple[DeliveryRate, ...]:
    if rng.random() < 0.5:
        return ()
    free_from_minor = rng.choice((None, 3000, 5000, 8000))
    return (DeliveryRate(rng.randrange(290, 990, 100), free_from_minor, rng.choice((0, 0, 1000, 2000))),)


def _random_opening_hours(rng: Random) -> tuple[tuple[int, int], ...] | None:
    """Return opening hours in seconds after 09:00, when the trip starts."""
    return rng.choice((None, ((0, 32_400),), ((3_600, 10_800), (18_000, 32_400)), ((0, 10_800),)))
