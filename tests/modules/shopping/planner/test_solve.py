"""Tests for the planner's feasibility and its quality against exhaustive search."""

from __future__ import annotations

from dataclasses import replace

import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st
from msgspec import structs

from benchmarks.planning_problems import generate_problem
from coopnode.common.distances import TravelMatrix
from coopnode.modules.shopping.planner.plan import DemandShortfall, PurchasePlan, ShortfallReason
from coopnode.modules.shopping.planner.problem import (
    DeliveryRate,
    ItemDemand,
    PlanLimits,
    PlannerShop,
    PlanningMode,
    PurchaserProblem,
    SupplyOffer,
    SupplyPriceTier,
    TravelCosts,
)
from coopnode.modules.shopping.planner.solve import solve_plan
from tests.modules.shopping.planner.oracle import assert_valid_plan, optimal_cost, plan_cost
from tests.modules.shopping.planner.strategies import problems

SLOW = settings(max_examples=60, deadline=None, suppress_health_check=[HealthCheck.too_slow], derandomize=True)


@SLOW
@given(problems())
def test_every_plan_is_feasible(problem: PurchaserProblem) -> None:
    for mode in PlanningMode:
        plan = solve_plan(problem, mode, iterations=60)
        assert_valid_plan(problem, plan)
    plan = solve_plan(problem, PlanningMode.BEST, iterations=60)
    assert abs(plan_cost(problem, plan) - plan.cost_minor) <= 1
    assert plan.cost_minor >= optimal_cost(problem) - 1


@SLOW
@given(problems(sends=False, limited=False))
def test_small_unconstrained_problems_are_solved_exactly(problem: PurchaserProblem) -> None:
    assert abs(solve_plan(problem, PlanningMode.BEST, iterations=200).cost_minor - optimal_cost(problem)) <= 1


@SLOW
@given(
    st.integers(1, 400),
    # Pack size, price, minimum quantity, stock and shipping fee.
    st.lists(
        st.tuples(
            st.sampled_from((1, 1, 2, 6, 10)),
            st.integers(10, 500),
            st.integers(1, 3),
            st.none() | st.integers(3, 300),
            st.sampled_from((0, 500)),
        ),
        min_size=2,
        max_size=4,
    ),
)
@example(6, [(1, 300, 1, 4, 500), (1, 400, 1, 50, 500)])
def test_plan_never_costs_more_than_one_seller(amount: int, rows: list[tuple[int, int, int, int | None, int]]) -> None:
    problem = make_delivery_problem(amount, rows)
    plan = solve_plan(problem, PlanningMode.DELIVERED, iterations=60)
    for size, price, minimum, stock, fee in rows:
        packs = max(-(-amount // size), minimum)
        if stock is None or packs <= stock:
            assert not plan.shortfalls
            assert plan.cost_minor <= packs * price + fee


@pytest.mark.parametrize(
    ("amount", "rows", "quantities"),
    [
        (100, [(1, 100, 1, 60, 0), (1, 200, 2, None, 0)], [60, 40]),
        (75_000, [(1_000, 100, 1, 60, 500), (500, 100, 1, 1_000, 500)], [60, 30]),
        (200, [(1, 100, 1, 70, 0), (1, 150, 2, 57, 0), (1, 200, 2, None, 0)], [70, 57, 73]),
    ],
)
def test_second_seller_supplies_exactly_the_rest(
    amount: int, rows: list[tuple[int, int, int, int | None, int]], quantities: list[int]
) -> None:
    plan = solve_plan(make_delivery_problem(amount, rows), PlanningMode.DELIVERED, iterations=60)
    assert [purchase.quantity for purchase in plan.purchases] == quantities


def make_delivery_problem(amount: int, rows: list[tuple[int, int, int, int | None, int]]) -> PurchaserProblem:
    """Return a problem with one indispensable item, and a shop that ships it for each row."""
    offers = tuple(
        SupplyOffer(0, shop, size, (SupplyPriceTier(1, price),), minimum, stock)
        for shop, (size, price, minimum, stock, _) in enumerate(rows)
    )
    shops = tuple(PlannerShop(deliveries=(DeliveryRate(fee),)) for *_, fee in rows)
    return PurchaserProblem((ItemDemand(amount, amount * 10_000),), offers, shops)


# Scenario: a baker 1 km and a farm shop 5 km from home, on one road

HOME, BAKER, FARM = range(3)
STREET = TravelMatrix(
    ((0, 1000, 5000), (1000, 0, 4000), (5000, 4000, 0)), ((0, 120, 600), (120, 0, 480), (600, 480, 0)), HOME, HOME
)
BREAD = ItemDemand(1, 2000)
EGGS = ItemDemand(10, 2000)


def make_problem(*offers: SupplyOffer, **changes: object) -> PurchaserProblem:
    shops = (
        PlannerShop(place=BAKER, service_time_s=300),
        PlannerShop(place=FARM, service_time_s=300, deliveries=(DeliveryRate(400, 2000),)),
    )
    problem = PurchaserProblem((BREAD, EGGS), offers, shops, STREET, TravelCosts(30, 1000, 100))
    return replace(problem, **changes)  # type: ignore[arg-type]


def make_offer(shop: int, need: int, price: int, *, stock: int | None = None, minimum: int = 1) -> SupplyOffer:
    return SupplyOffer(
        need, shop, 10 if need else 1, (SupplyPriceTier(1, price),), min_quantity=minimum, stock_quantity=stock
    )


ALL_OFFERS = (make_offer(0, 0, 350), make_offer(0, 1, 500), make_offer(1, 0, 300), make_offer(1, 1, 250))


def visited_shops(plan: PurchasePlan) -> list[int]:
    return [stop.shop for stop in plan.stops]


@pytest.mark.parametrize(
    ("mode", "stops", "orders"),
    [
        (PlanningMode.BEST, [], 1),  # The farm is 300 cheaper but adds 8 km, and it ships for 400.
        (PlanningMode.CHEAPEST, [1], 0),
        (PlanningMode.SHORTEST, [0], 0),
        (PlanningMode.FEWEST_STOPS, [0], 0),
        (PlanningMode.DELIVERED, [], 1),
    ],
)
def test_each_mode_gives_expected_plan(mode: PlanningMode, stops: list[int], orders: int) -> None:
    plan = solve_plan(make_problem(*ALL_OFFERS), mode, iterations=50)
    assert (visited_shops(plan), len(plan.orders), plan.shortfalls) == (stops, orders, ())


def test_shortest_mode_still_buys_the_items() -> None:
    worthless = (ItemDemand(1, 0), ItemDemand(10, 0))
    assert visited_shops(
        solve_plan(make_problem(*ALL_OFFERS, demands=worthless), PlanningMode.SHORTEST, iterations=50)
    ) == [0]
    assert (
        visited_shops(solve_plan(make_problem(*ALL_OFFERS, demands=worthless), PlanningMode.BEST, iterations=50)) == []
    )


def test_shortest_mode_ships_items_without_pickup() -> None:
    farm = PlannerShop(deliveries=(DeliveryRate(400),))
    problem = make_problem(make_offer(0, 0, 350), make_offer(1, 0, 1), make_offer(1, 1, 250))
    plan = solve_plan(replace(problem, shops=(problem.shops[0], farm)), PlanningMode.SHORTEST, iterations=50)
    assert [(purchase.offer, purchase.delivered) for purchase in plan.purchases] == [(0, False), (2, True)]


def test_visit_fits_within_opening_hours() -> None:
    def with_hours(*open_s: tuple[int, int]) -> PurchasePlan:
        problem = make_problem(make_offer(0, 0, 350))
        return solve_plan(
            replace(problem, shops=(replace(problem.shops[0], windows_s=open_s), problem.shops[1])), PlanningMode.BEST
        )

    (stop,) = with_hours((600, 900)).stops
    assert (stop.arrive_s, stop.wait_s, stop.leave_s) == (120, 480, 900)
    assert not with_hours((600, 899)).stops
    assert with_hours((0, 419), (500, 800)).stops[0].wait_s == 380


@pytest.mark.parametrize(
    ("problem", "reason"),
    [
        (make_problem(), ShortfallReason.NO_OFFER),
        (make_problem(make_offer(0, 0, 350, stock=0)), ShortfallReason.SOLD_OUT),
        (make_problem(make_offer(0, 0, 350, stock=1, minimum=2)), ShortfallReason.SOLD_OUT),
        (make_problem(make_offer(0, 0, 5000)), ShortfallReason.TOO_EXPENSIVE),
        (make_problem(make_offer(0, 0, 350), limits=PlanLimits(max_distance_m=1999)), ShortfallReason.OUT_OF_REACH),
        (make_problem(make_offer(0, 0, 350), limits=PlanLimits(max_duration_s=539)), ShortfallReason.OUT_OF_REACH),
        (make_problem(make_offer(0, 0, 350), limits=PlanLimits(max_stops=0)), ShortfallReason.OUT_OF_REACH),
        (make_problem(make_offer(0, 0, 350), limits=PlanLimits(budget_minor=349)), ShortfallReason.OUT_OF_REACH),
    ],
    ids=["no_offer", "sold_out", "low_stock", "too_expensive", "far", "long", "no_stops", "budget"],
)
def test_missing_item_has_reason(problem: PurchaserProblem, reason: ShortfallReason) -> None:
    assert solve_plan(problem, PlanningMode.BEST, iterations=50).shortfalls[0] == DemandShortfall(0, 1, reason)


def test_free_goods_do_not_break_the_search_for_a_minimum_order() -> None:
    free = SupplyOffer(0, 0, 1, (SupplyPriceTier(1, 17), SupplyPriceTier(3, 0)))
    offers = free, SupplyOffer(0, 1, 2, (SupplyPriceTier(1, 375),)), make_offer(1, 1, 79)
    shop = PlannerShop(deliveries=(DeliveryRate(0, minimum_minor=500),))
    problem = PurchaserProblem((ItemDemand(3, 4_000), BREAD), offers, (shop, shop))
    assert_valid_plan(problem, solve_plan(problem, PlanningMode.BEST, iterations=60))


def test_limits_are_inclusive() -> None:
    limits = PlanLimits(max_stops=1, max_distance_m=2000, max_duration_s=540, budget_minor=350)
    assert visited_shops(
        solve_plan(make_problem(make_offer(0, 0, 350), limits=limits), PlanningMode.BEST, iterations=50)
    ) == [0]


def test_demand_is_partially_covered() -> None:
    few = SupplyOffer(1, 0, 1, (SupplyPriceTier(1, 20),), stock_quantity=4)
    plan = solve_plan(make_problem(few, demands=(BREAD, ItemDemand(10, 5000))), PlanningMode.BEST, iterations=50)
    assert plan.purchases[0].quantity == 4
    assert plan.shortfalls[1] == DemandShortfall(1, 6, ShortfallReason.SOLD_OUT)


def test_order_is_consolidated_for_free_shipping() -> None:
    offers = (make_offer(0, 0, 900), make_offer(1, 0, 1000), make_offer(1, 1, 1000))
    problem = make_problem(*offers, demands=(ItemDemand(1, 9000), ItemDemand(10, 9000)))
    shops = (
        replace(problem.shops[0], place=None, deliveries=(DeliveryRate(0),)),
        replace(problem.shops[1], place=None),
    )
    plan = solve_plan(replace(problem, shops=shops), PlanningMode.BEST, iterations=50)
    assert [(order.shop, order.goods_minor, order.fee_minor) for order in plan.orders] == [(1, 2000, 0)]


def test_only_detour_counts_when_start_and_end_differ() -> None:
    travel = structs.replace(STREET, start=FARM, end=HOME)
    problem = replace(
        make_problem(make_offer(0, 0, 350), travel=travel), demands=(BREAD,), costs=TravelCosts(per_km_minor=30)
    )
    plan = solve_plan(problem, PlanningMode.BEST, iterations=50)
    assert (plan.distance_m, plan.cost_minor) == (5000, 350)


def test_search_is_deterministic_and_never_worsens() -> None:
    problem = generate_problem(15, 10, seed=2, hours=True)
    plans = [solve_plan(problem, PlanningMode.BEST, iterations=steps) for steps in (1, 100, 100, 400)]
    assert plans[1] == plans[2]
    costs = [plan.cost_minor for plan in plans]
    assert costs == sorted(costs, reverse=True)


@pytest.mark.parametrize(
    ("shops", "lines", "seed", "budget", "optimum"),
    [(9, 7, 0, 5_953, 13_606), (8, 6, 3, 5_671, 11_444), (8, 9, 6, 3_694, 26_927), (6, 8, 9, 1_757, 21_061)],
)
def test_tight_budget_is_allocated_near_optimally(shops: int, lines: int, seed: int, budget: int, optimum: int) -> None:
    """The optima are solver-proven. A search that checked the budget only at the end was up to 30 % worse."""
    problem = generate_problem(shops, lines, seed, limits=PlanLimits(budget_minor=budget))
    plan = solve_plan(problem, PlanningMode.BEST, iterations=200)
    assert_valid_plan(problem, plan)
    assert optimum - 1 <= plan.cost_minor <= optimum * 1.01


def test_injected_clock_ends_search() -> None:
    ticks = iter(range(0, 10_000, 10))
    plan = solve_plan(
        generate_problem(15, 10, seed=2),
        PlanningMode.BEST,
        iterations=10**9,
        time_limit_ms=200,
        clock_ms=lambda: next(ticks),
    )
    assert 200 <= plan.elapsed_ms <= 220


def test_second_pack_is_bought_for_remainder() -> None:
    """Sixty bolts take two boxes of fifty, even though most of the second is surplus."""
    travel = TravelMatrix(((0, 1_000), (1_000, 0)), ((0, 100), (100, 0)), start=0, end=0)
    offer = SupplyOffer(demand=0, shop=0, pack_size=50, price_tiers=(SupplyPriceTier(1, 549),), stock_quantity=20)
    problem = PurchaserProblem(
        (ItemDemand(60, 8_490),), (offer,), (PlannerShop(place=1, service_time_s=300),), travel, TravelCosts(30, 1_000)
    )
    assert [purchase.quantity for purchase in solve_plan(problem, PlanningMode.BEST).purchases] == [2]
