"""Hypothesis strategies for planning problems small enough for exhaustive search."""

from __future__ import annotations

from hypothesis import strategies as st

from coopnode.common.distances import UNREACHABLE, TravelMatrix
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


def optional(strategy: st.SearchStrategy[int]) -> st.SearchStrategy[int | None]:
    return st.one_of(st.none(), strategy)


@st.composite
def offers(draw: st.DrawFn, needs: int, shops: int) -> SupplyOffer:
    unit_price = draw(st.integers(0, 400))
    tiers = [SupplyPriceTier(1, unit_price)]
    if draw(st.integers(0, 3)) == 0:
        tiers.append(SupplyPriceTier(draw(st.integers(2, 3)), draw(st.integers(0, unit_price))))
    substitute = draw(st.booleans())
    return SupplyOffer(
        demand=draw(st.integers(0, needs - 1)),
        shop=draw(st.integers(0, shops - 1)),
        pack_size=draw(st.integers(1, 3)),
        price_tiers=tuple(tiers),
        min_quantity=draw(st.sampled_from((1, 1, 1, 2))),
        stock_quantity=draw(optional(st.integers(0, 3))),
        substitution_cost_minor=draw(st.integers(0, 100)) if substitute else 0,
    )


@st.composite
def shops(draw: st.DrawFn, places: int, sends: bool) -> PlannerShop:
    delivery = st.builds(
        DeliveryRate, st.integers(0, 300), optional(st.integers(0, 900)), st.sampled_from((0, 0, 200, 500))
    )
    hours = st.sampled_from((None, None, ((0, 2000),), ((500, 900), (1500, 4000)), ()))
    return PlannerShop(
        place=draw(optional(st.integers(0, places - 1))),
        windows_s=draw(hours),
        service_time_s=draw(st.integers(0, 300)),
        deliveries=tuple(draw(st.lists(delivery, max_size=2))) if sends else (),
    )


@st.composite
def problems(draw: st.DrawFn, *, sends: bool = True, limited: bool = True) -> PurchaserProblem:
    """Generate a problem with up to three shops, three demands and six offers."""
    needs = draw(st.lists(st.builds(ItemDemand, st.integers(1, 4), st.integers(0, 1500)), min_size=1, max_size=3))
    places = draw(st.integers(1, 4))
    drawn_shops = draw(st.lists(shops(places, sends), min_size=1, max_size=3))
    distance = st.sampled_from((*range(0, 3000, 250), UNREACHABLE))
    tables = [[[0 if a == b else draw(distance) for b in range(places)] for a in range(places)] for _ in range(2)]
    meters, seconds = (tuple(map(tuple, table)) for table in tables)
    ends = optional(st.integers(0, places - 1))
    limits = (
        st.builds(
            PlanLimits,
            max_stops=optional(st.integers(0, 2)),
            max_distance_m=optional(st.integers(0, 5000)),
            max_duration_s=optional(st.integers(0, 5000)),
            budget_minor=optional(st.integers(0, 1500)),
        )
        if limited
        else st.just(PlanLimits())
    )
    return PurchaserProblem(
        demands=tuple(needs),
        offers=tuple(draw(st.lists(offers(len(needs), len(drawn_shops)), max_size=6))),
        shops=tuple(drawn_shops),
        travel=TravelMatrix(meters, seconds, start=draw(ends), end=draw(ends)),
        costs=TravelCosts(draw(st.integers(0, 200)), draw(st.integers(0, 2000)), draw(st.integers(0, 100))),
        limits=draw(limits),
    )
