"""Tests for rebuilding a region of a long tour."""

from __future__ import annotations

import math
from itertools import combinations, pairwise
from random import Random

from coopnode.modules.shopping.planner.region_rebuild import rebuild_region, select_stops
from coopnode.modules.shopping.planner.route_improvement import build_neighbor_lists


def build_leg_costs(points: list[tuple[int, int]]) -> list[list[int]]:
    return [[round(math.dist(a, b)) for b in points] for a in points]


def test_selected_stops_are_the_best_subsequence() -> None:
    rng = Random(1)
    for _ in range(30):
        leg_costs = build_leg_costs([(rng.randrange(100), rng.randrange(100)) for _ in range(10)])
        prizes = {node: rng.randrange(80) for node in rng.sample(range(1, 9), 6)}
        costs = {}
        for omitted in (nodes for count in range(7) for nodes in combinations(prizes, count)):
            stops = tuple(node for node in range(10) if node not in omitted)
            costs[stops] = sum(leg_costs[a][b] for a, b in pairwise(stops)) + sum(prizes[node] for node in omitted)
        assert costs[tuple(select_stops(range(10), prizes, leg_costs))] == min(costs.values())


def test_shops_worth_a_detour_only_together_are_added() -> None:
    # The round trip costs about 200. Each shop saves 80, and all four save 320.
    leg_costs = build_leg_costs([(0, 0), (0, 0), (100, 0), (101, 0), (102, 0), (103, 0)])
    prizes = dict.fromkeys(range(2, 6), 80)
    nearest = build_neighbor_lists(leg_costs)
    rng = Random(1)
    proposals = {frozenset(rebuild_region([0, 1], prizes, leg_costs, nearest, rng)) for _ in range(20)}
    assert frozenset(range(6)) in proposals
    assert proposals <= {frozenset({0, 1}), frozenset(range(6))}
