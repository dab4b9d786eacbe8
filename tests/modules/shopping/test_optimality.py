"""Tests for reporting a plan's optimality gap."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime

import pytest

from coopnode.modules.shopping import labels as shopping_labels
from coopnode.modules.shopping.optimality import OptimalityReport, OptimalityStatus, assess_optimality
from coopnode.modules.shopping.planner.plan import DemandShortfall, PurchasePlan, ShortfallReason
from coopnode.modules.shopping.planner.problem import ItemDemand, PlanningMode, PurchaserProblem
from coopnode.modules.shopping.problem_builder import TripOptions, TripProblem

pytestmark = pytest.mark.quick


NOON = datetime(2027, 3, 12, 12)  # noqa: DTZ001 - (local time)
TRIP_PROBLEM = TripProblem(
    PurchaserProblem((ItemDemand(4, 8_000),), (), ()), TripOptions(), NOON, "EUR", (), (), (), (), (), ()
)
PLAN = PurchasePlan(
    PlanningMode.BEST, (), (), (), (), 0, 0, 0, 0, 2_000, 1_980, is_optimal=False, engine="cp-sat", elapsed_ms=0
)


def assess(plan: PurchasePlan, problem: TripProblem = TRIP_PROBLEM, *, has_solver: bool = True) -> OptimalityReport:
    return assess_optimality(problem, plan, has_solver=has_solver)


def test_proven_plan_is_reported_as_optimal() -> None:
    result = assess(replace(PLAN, is_optimal=True, bound_minor=2_000))
    assert (result.status, result.gap_minor) == (OptimalityStatus.OPTIMAL, None)
    assert shopping_labels.describe_optimality(result, "") == "This is the best possible plan."
    cheapest = assess(replace(PLAN, mode=PlanningMode.CHEAPEST, is_optimal=True))
    assert shopping_labels.describe_optimality(cheapest, "") == "This is the cheapest possible plan."


def test_lower_bound_gives_maximum_saving() -> None:
    result = assess(PLAN)
    assert (result.status, result.gap_minor, result.gap_bp) == (OptimalityStatus.BOUNDED, 20, 100)
    assert "could save at most 0.20 EUR (1.0 %)" in shopping_labels.describe_optimality(result, "0.20 EUR")


def test_missing_item_penalty_is_excluded_from_gap() -> None:
    """Half of the demand is unmet, which adds a 40 EUR penalty that nobody pays."""
    plan = replace(
        PLAN, cost_minor=6_000, bound_minor=5_980, shortfalls=(DemandShortfall(0, 2, ShortfallReason.SOLD_OUT),)
    )
    assert assess(plan).gap_bp == 100


@pytest.mark.parametrize(
    "plan",
    [replace(PLAN, bound_minor=None), replace(PLAN, bound_minor=0), replace(PLAN, mode=PlanningMode.SHORTEST)],
    ids=["no_bound", "a_bound_that_says_nothing", "weights_that_are_no_money"],
)
def test_no_gap_is_reported_without_usable_bound(plan: PurchasePlan) -> None:
    assert assess(plan).status is OptimalityStatus.UNKNOWN
    assert "not enough time to rule one out" in shopping_labels.describe_optimality(assess(plan), "")


def test_missing_solver_is_reported() -> None:
    result = assess(replace(PLAN, bound_minor=None, engine="search"), has_solver=False)
    assert result.status is OptimalityStatus.NO_SOLVER
    assert "cannot check whether one exists" in shopping_labels.describe_optimality(result, "")


def test_shop_preselection_is_disclosed() -> None:
    problem = replace(TRIP_PROBLEM, is_pruned=True)
    assert "Only the shops with" in shopping_labels.describe_optimality(
        assess(replace(PLAN, is_optimal=True), problem), ""
    )
    assert "Only the shops with" not in shopping_labels.describe_optimality(assess(PLAN), "")
