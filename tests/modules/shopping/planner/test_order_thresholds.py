"""Tests for choosing more expensive packs to reach a minimum order value."""

from __future__ import annotations

from dataclasses import replace

from coopnode.modules.shopping.planner.objective_weights import PlanningObjective, build_objective
from coopnode.modules.shopping.planner.order_thresholds import enumerate_top_ups
from coopnode.modules.shopping.planner.problem import (
    DeliveryRate,
    ItemDemand,
    PlannerShop,
    PlanningMode,
    PurchaserProblem,
    SupplyOffer,
    SupplyPriceTier,
)
from coopnode.modules.shopping.planner.solve import solve_plan
from tests.modules.shopping.planner.oracle import assert_valid_plan, optimal_cost

CHEAP = SupplyOffer(0, 0, 3, (SupplyPriceTier(1, 300),))
EXPENSIVE = SupplyOffer(0, 0, 1, (SupplyPriceTier(1, 250),))


def order_values(view: PlanningObjective, wanted_minor: int = 2_000) -> list[int]:
    unit_value = view.money_weight * wanted_minor // view.problem.demands[0].amount
    return [sum(lot.price_minor for lot in option.lots) for option in enumerate_top_ups(view, 0, 0, unit_value)]


def make_problem(*offers: SupplyOffer, minimum: int = 0) -> PurchaserProblem:
    return PurchaserProblem(
        (ItemDemand(3, 2_000),), offers, (PlannerShop(deliveries=(DeliveryRate(100, minimum_minor=minimum),)),)
    )


def test_options_do_not_cover_demand_twice() -> None:
    assert order_values(build_objective(make_problem(CHEAP, EXPENSIVE), PlanningMode.BEST)) == [750, 300], (
        "1,050 would mean buying twice the demand"
    )


def test_options_respect_stock() -> None:
    assert order_values(
        build_objective(make_problem(CHEAP, replace(EXPENSIVE, stock_quantity=2)), PlanningMode.BEST)
    ) == [500, 300]
    assert order_values(build_objective(make_problem(replace(EXPENSIVE, stock_quantity=0)), PlanningMode.BEST)) == []


def test_expensive_pack_is_chosen_to_reach_minimum_order() -> None:
    instance = make_problem(CHEAP, EXPENSIVE, minimum=600)
    plan = solve_plan(instance, PlanningMode.BEST, iterations=20)
    assert_valid_plan(instance, plan)
    assert plan.goods_minor == 750
    assert plan.cost_minor == optimal_cost(instance)
