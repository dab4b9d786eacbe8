"""Check that a route's cached insertion costs stay correct as stops change."""

from __future__ import annotations

from itertools import pairwise
from random import Random

import pytest

from benchmarks.planning_problems import generate_problem
from coopnode.modules.shopping.planner import route as planner_route
from coopnode.modules.shopping.planner.objective_weights import build_objective
from coopnode.modules.shopping.planner.problem import PlanningMode
from coopnode.modules.shopping.planner.route import FIRST_SELLER_NODE, PurchaserTour


@pytest.mark.parametrize("limit", [3, 100])
def test_cheapest_insertion_is_found_after_random_changes(monkeypatch: pytest.MonkeyPatch, limit: int) -> None:
    monkeypatch.setattr(planner_route, "MAX_NEW_LEGS", limit)
    view = build_objective(generate_problem(20, 5, seed=1), PlanningMode.BEST)
    rng = Random(1)
    route = PurchaserTour(view)
    distances = route.leg_costs
    snapshot = route.snapshot()
    for _ in range(400):
        unvisited = [
            node for node in range(FIRST_SELLER_NODE, FIRST_SELLER_NODE + len(view.sellers)) if node not in route.stops
        ]
        for node in rng.sample(unvisited, min(5, len(unvisited))):
            cheapest = min(distances[a][node] + distances[node][b] - distances[a][b] for a, b in pairwise(route.stops))
            insertion = route.find_insertion(node, 1 << 100)
            assert insertion is not None
            assert insertion[0] == cheapest
        roll = rng.random()
        if roll < 0.5 and unvisited:
            node = unvisited[0]
            insertion = route.find_insertion(node, 1 << 100)
            assert insertion is not None
            route.insert(node, insertion[1])
        elif roll < 0.8 and len(route.stops) > FIRST_SELLER_NODE:
            route.remove(rng.randrange(1, len(route.stops) - 1))
        elif roll < 0.85:
            snapshot = route.snapshot()
        elif roll < 0.9:
            route.restore(snapshot)
        else:
            route.improve(rng)
        assert route.cost == route.compute_cost(route.stops)
