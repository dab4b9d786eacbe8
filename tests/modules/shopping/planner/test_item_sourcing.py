"""Check each shop's reported marginal value against a full re-evaluation."""

from __future__ import annotations

from random import Random

import pytest

from benchmarks.planning_problems import generate_problem
from coopnode.modules.shopping.planner.item_sourcing import (
    GreedySourcingSolver,
    KnapsackSourcingSolver,
    SingleSourceSolver,
    build_sourcing_solvers,
)
from coopnode.modules.shopping.planner.objective_weights import build_objective
from coopnode.modules.shopping.planner.problem import (
    ItemDemand,
    PlannerShop,
    PlanningMode,
    PurchaserProblem,
    SupplyOffer,
    SupplyPriceTier,
)


def make_scarce_problem(seed: int) -> PurchaserProblem:
    """Build six demands for equal packs that no single shop can cover."""
    rng = Random(seed)
    offers = [
        SupplyOffer(need, shop, 1, (SupplyPriceTier(1, rng.randrange(11)),), stock_quantity=rng.randrange(1, 16))
        for need in range(6)
        for shop in range(10)
    ]
    shops = tuple(PlannerShop(place=0) for _ in range(10))
    travel = generate_problem(1, 1, seed=0).travel
    return PurchaserProblem(tuple(ItemDemand(20 + need, 900) for need in range(6)), tuple(offers), shops, travel)


@pytest.mark.parametrize("seed", range(3))
def test_marginal_value_equals_cost_change(seed: int) -> None:
    rng = Random(seed)
    kinds = set()
    for problem in (make_scarce_problem(seed), generate_problem(12, 25, seed)):
        view = build_objective(problem, PlanningMode.BEST)
        for sourcing in build_sourcing_solvers(view, view.penalties):
            kinds.add(type(sourcing))
            for _ in range(12):
                open_mask = rng.getrandbits(len(sourcing.sellers)) if sourcing.sellers else 0
                result = sourcing.solve(open_mask)
                marginal_values = dict(result.savings)
                for index, seller in enumerate(sourcing.sellers):
                    other = sourcing.solve(open_mask ^ (1 << index))
                    assert marginal_values.get(seller, 0) == abs(other.cost - result.cost)
                    assert other is result or 1 << index <= result.highest_bit
    assert kinds == {SingleSourceSolver, GreedySourcingSolver, KnapsackSourcingSolver}
