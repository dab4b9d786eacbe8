"""Tests for local route improvement."""

from __future__ import annotations

from itertools import pairwise, permutations
from math import hypot
from random import Random

import pytest

from coopnode.modules.shopping.planner.route_improvement import build_neighbor_lists, improve_tour


def random_distances(size: int, seed: int) -> list[list[int]]:
    rng = Random(seed)
    places = [(rng.randrange(1000), rng.randrange(1000)) for _ in range(size)]
    return [[int(hypot(a - c, b - d)) for c, d in places] for a, b in places]


def route_length(route: tuple[int, ...] | list[int], distances: list[list[int]]) -> int:
    return sum(distances[a][b] for a, b in pairwise(route))


@pytest.mark.parametrize("seed", range(4))
def test_route_of_eight_becomes_optimal(seed: int) -> None:
    distances = random_distances(8, seed)
    route = list(range(8))
    improved, saved = improve_tour(route, distances, build_neighbor_lists(distances), route[:], Random(1), 40)
    assert route_length(improved, distances) == route_length(route, distances) - saved
    assert route_length(improved, distances) == min(
        route_length((0, *middle, 7), distances) for middle in permutations(range(1, 7))
    )


def test_stops_and_endpoints_are_preserved() -> None:
    distances = random_distances(60, 9)
    route = list(range(60))
    improved, saved = improve_tour(route, distances, build_neighbor_lists(distances), route[:], Random(1), 60)
    assert (improved[0], improved[-1], sorted(improved)) == (0, 59, route)
    assert route_length(improved, distances) == route_length(route, distances) - saved
    assert saved > 0.6 * route_length(route, distances)
