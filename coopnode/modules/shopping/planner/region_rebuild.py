"""A large-neighborhood move that rebuilds one region of a long tour.

Adding one shop at a time never reaches a group of shops that is worth a detour only as a whole. This move treats each
shop's current saving as a fixed prize, as in the prize-collecting traveling salesman problem: it inserts shops
generously, reorders the tour and keeps the best subsequence. No purchases are recomputed, so a proposal is cheap, and
the caller evaluates only the promising ones exactly.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import pairwise
from random import Random

from coopnode.modules.shopping.planner.route_improvement import improve_tour

# In shops. Sizes are drawn log-uniformly.
MIN_REGION_SIZE = 4
MAX_REGION_SIZE = 48

MAX_OPTIMISM = 3.0
"""A shop is inserted on trial if its detour costs up to this multiple of its prize."""
PRIZE_NOISE = 0.25
"""Maximum relative error added to a prize, so that repeated proposals differ."""


def draw_region_size(rng: Random) -> int:
    """Return the number of shops in the next region."""
    return round(MIN_REGION_SIZE * float((MAX_REGION_SIZE / MIN_REGION_SIZE) ** rng.random()))


def rebuild_region(
    tour: Sequence[int], prizes: Mapping[int, int], leg_costs: list[list[int]], nearest: list[list[int]], rng: Random
) -> list[int]:
    """Return a tour that may differ from *tour* in which nodes of a region it visits, and in their order.

    *prizes* has the net saving of visiting each node of the region, from its center outward. *leg_costs* must be
    symmetric, and *nearest* must hold the neighbor lists built from it.
    """
    region = list(prizes)
    removed = set(region[: int(rng.random() * len(region))])
    stops = [node for node in tour if node not in removed]
    optimism = 1 + (MAX_OPTIMISM - 1) * rng.random()
    visited = set(stops)
    center, *others = region
    rng.shuffle(others)
    is_forced = rng.random() < 0.5
    for node in (center, *others):
        if node not in visited and prizes[node] > 0:
            row = leg_costs[node]
            detours = [row[a] + row[b] - leg_costs[a][b] for a, b in pairwise(stops)]
            if (detour := min(detours)) < optimism * prizes[node] or (is_forced and node == center):
                stops.insert(detours.index(detour) + 1, node)
    stops = _reorder(stops, tour, leg_costs, nearest, rng)
    bias = 1 + PRIZE_NOISE * rng.uniform(-1, 1)
    noisy = {node: int(prize * (bias + PRIZE_NOISE * rng.uniform(-1, 1))) for node, prize in prizes.items()}
    return _reorder(select_stops(stops, noisy, leg_costs), stops, leg_costs, nearest, rng)


def select_stops(stops: Sequence[int], prizes: Mapping[int, int], leg_costs: list[list[int]]) -> list[int]:
    """Return the subsequence of *stops* with the lowest travel cost less prizes, by dynamic programming.

    Only nodes in *prizes* may be left out. The first and last stop must not be among them.
    """
    costs = [0]
    predecessors = [0]
    last_required = 0
    for index in range(1, len(stops)):
        node = stops[index]
        cost = costs[-1] + leg_costs[stops[index - 1]][node]
        predecessor = index - 1
        for earlier in range(last_required, index - 1):
            if (shortcut := costs[earlier] + leg_costs[stops[earlier]][node]) < cost:
                cost = shortcut
                predecessor = earlier
        if node in prizes:
            cost -= prizes[node]
        else:
            last_required = index
        costs.append(cost)
        predecessors.append(predecessor)
    indexes = [len(stops) - 1]
    while indexes[-1]:
        indexes.append(predecessors[indexes[-1]])
    return [stops[index] for index in reversed(indexes)]


def _reorder(
    stops: list[int], previous: Sequence[int], leg_costs: list[list[int]], nearest: list[list[int]], rng: Random
) -> list[int]:
    """Optimize the order of *stops* around the legs that the *previous* tour did not have."""
    known_legs = set(pairwise(previous))
    dirty = {node for leg in pairwise(stops) if leg not in known_legs for node in leg}
    return improve_tour(stops, leg_costs, nearest, list(dirty), rng, tries=0)[0] if dirty else stops
