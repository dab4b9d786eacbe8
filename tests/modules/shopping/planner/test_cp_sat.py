"""Tests for the optional CP-SAT solver."""

from __future__ import annotations

import pytest
from hypothesis import HealthCheck, given, settings

from benchmarks.planning_problems import generate_problem
from coopnode.modules.shopping.planner.cp_sat import solve_exactly
from coopnode.modules.shopping.planner.problem import PlanningMode, PurchaserProblem
from coopnode.modules.shopping.planner.solve import solve_plan
from tests.modules.shopping.planner.oracle import assert_valid_plan, optimal_cost
from tests.modules.shopping.planner.strategies import problems

pytest.importorskip("ortools", reason="OR-Tools is not installed: pip install '.[planner]'")


@settings(max_examples=40, deadline=None, suppress_health_check=[HealthCheck.too_slow], derandomize=True)
@given(problems())
def test_proven_optimum_matches_exhaustive_search(problem: PurchaserProblem) -> None:
    initial = solve_plan(problem, PlanningMode.BEST, iterations=1)
    plan = solve_exactly(problem, PlanningMode.BEST, initial, seconds=60)
    assert_valid_plan(problem, plan)
    assert plan.is_optimal
    assert plan.bound_minor == plan.cost_minor
    assert abs(plan.cost_minor - optimal_cost(problem)) <= 1


@pytest.mark.parametrize("mode", list(PlanningMode))
def test_optimality_is_proven_in_every_mode(mode: PlanningMode) -> None:
    problem = generate_problem(6, 5, seed=3, hours=True)
    initial = solve_plan(problem, mode, iterations=200)
    plan = solve_exactly(problem, mode, initial, seconds=60)
    assert_valid_plan(problem, plan)
    assert plan.is_optimal
    assert plan.engine == "cp-sat"
    assert plan.cost_minor <= initial.cost_minor


def test_problem_with_huge_costs_keeps_initial_plan() -> None:
    problem = generate_problem(3, 2, seed=1)
    oversized = PurchaserProblem(
        problem.demands, problem.offers, problem.shops, problem.travel, problem.costs, problem.limits
    )
    oversized = PurchaserProblem(
        tuple(type(need)(need.amount, 10**15) for need in oversized.demands),
        oversized.offers,
        oversized.shops,
        oversized.travel,
        oversized.costs,
    )
    initial = solve_plan(oversized, PlanningMode.BEST, iterations=5)
    assert solve_exactly(oversized, PlanningMode.BEST, initial, seconds=1) == initial
