"""Reports whether the exact solver proved a shopping plan optimal, and otherwise how far off it may be.

That gap is measured in the planner's cost function, which may include distance and time. It is an amount of money only
in planning modes that minimize money.
"""

from __future__ import annotations

from enum import StrEnum

from msgspec import Struct

from coopnode.modules.shopping.planner.plan import PurchasePlan
from coopnode.modules.shopping.planner.problem import PlanningMode
from coopnode.modules.shopping.problem_builder import TripProblem

MONETARY_MODES = (PlanningMode.BEST, PlanningMode.CHEAPEST, PlanningMode.DELIVERED)


class OptimalityStatus(StrEnum):
    """The result of trying to prove a plan optimal."""

    OPTIMAL = "optimal"
    """No better plan exists."""
    BOUNDED = "bounded"
    """The optimality gap is known."""
    UNKNOWN = "unknown"
    """The time limit was reached without a useful bound."""
    NO_SOLVER = "no_solver"
    """OR-Tools is not installed."""


class OptimalityReport(Struct, frozen=True):
    """How close to optimal a shopping plan is."""

    mode: PlanningMode
    status: OptimalityStatus
    gap_minor: int | None = None
    """If BOUNDED, the most by which another plan could improve the objective."""
    gap_bp: int | None = None
    """The possible improvement relative to the plan's cost, in basis points, rounded up."""
    is_pruned: bool = False
    """Whether some shops were left out to keep the problem small, so that the result holds only for the rest."""


def assess_optimality(trip_problem: TripProblem, plan: PurchasePlan, *, has_solver: bool) -> OptimalityReport:
    """Report the optimality of *plan* after the exact solver has run."""
    mode = plan.mode
    if not has_solver:
        return OptimalityReport(mode, OptimalityStatus.NO_SOLVER)
    if plan.is_optimal:
        return OptimalityReport(mode, OptimalityStatus.OPTIMAL, is_pruned=trip_problem.is_pruned)
    if plan.bound_minor is None or mode not in MONETARY_MODES:
        return OptimalityReport(mode, OptimalityStatus.UNKNOWN)
    demands = trip_problem.problem.demands
    # Exclude penalties for unmet demand, which would make any gap look small.
    penalty = sum(
        demands[shortfall.demand].penalty_minor * shortfall.amount // demands[shortfall.demand].amount
        for shortfall in plan.shortfalls
    )
    gap = plan.cost_minor - plan.bound_minor
    cost = plan.cost_minor - penalty
    if not 0 < gap < cost:
        return OptimalityReport(mode, OptimalityStatus.UNKNOWN)
    return OptimalityReport(mode, OptimalityStatus.BOUNDED, gap, -(-10_000 * gap // cost), trip_problem.is_pruned)
