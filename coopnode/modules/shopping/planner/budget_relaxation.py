"""Lagrangian relaxation of a shopping plan's budget constraint.

Under a tight budget, the search adds an artificial surcharge to all prices, chosen so that plans spend about the
budget. Plans are still compared by their cost without the surcharge.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace

from coopnode.modules.shopping.planner.objective_weights import PlanningObjective
from coopnode.modules.shopping.planner.seller_assignment import PurchaseAllocation
from coopnode.modules.shopping.planner.shipping_costs import AllocationEvaluator

SURCHARGE_SCALES = (1.0, 0.5, 0.8, 1.3)
"""The search cycles through these multiples of the surcharge.

Packs are indivisible, so no single value suits all plans.
"""

# Search for the surcharge, as a multiple of prices: start at 0.5 and quadruple until spending fits the budget.
INITIAL_MULTIPLIER = 0.5
MULTIPLIER_GROWTH = 4
MAX_EXPANSIONS = 5

BISECTION_STEPS = 3


class BudgetRelaxation:
    """An assignment of purchases to sellers with a *surcharge* on prices, to steer spending to the budget."""

    def __init__(self, objective: PlanningObjective, surcharge: int = 0) -> None:
        relaxed = replace(objective, surcharge=surcharge) if surcharge else objective
        self.surcharge = surcharge
        self.money_weight = objective.money_weight + surcharge
        self.allocation = PurchaseAllocation(relaxed, objective.penalties)
        self.evaluator = AllocationEvaluator(relaxed)
        self._empty = self.allocation.snapshot()

    def set_open_sellers(self, sellers: Sequence[int]) -> None:
        """Reset the allocation so that it buys from exactly these sellers."""
        self.allocation.restore(self._empty)
        for seller in sellers:
            self.allocation.toggle_sellers(seller)


def find_budget_relaxations(
    objective: PlanningObjective, estimate_spending: Callable[[BudgetRelaxation], int]
) -> list[BudgetRelaxation]:
    """Find, by bisection, how much dearer all prices must appear for the planner to spend about its budget.

    Return a `BudgetRelaxation` for each of several surcharges near that value. *estimate_spending* returns what a
    greedy plan spends with a given surcharge, in minor units.
    """
    budget = objective.problem.limits.budget_minor
    assert budget is not None
    low = 0.0
    high = INITIAL_MULTIPLIER
    for _ in range(MAX_EXPANSIONS):
        if estimate_spending(BudgetRelaxation(objective, int(objective.money_weight * high))) <= budget:
            break
        low = high
        high = high * MULTIPLIER_GROWTH
    for _ in range(BISECTION_STEPS):
        middle = (low + high) / 2
        if estimate_spending(BudgetRelaxation(objective, int(objective.money_weight * middle))) <= budget:
            high = middle
        else:
            low = middle
    return [BudgetRelaxation(objective, int(objective.money_weight * high * scale)) for scale in SURCHARGE_SCALES]
