"""Iterated local search for symmetric tours, using 2-opt and Or-opt with neighbor lists.

Each perturbation swaps two adjacent segments (a double bridge), repairs the tour around them, and is kept if the tour
is no longer. Only stops near a change are examined.
"""

from __future__ import annotations

from itertools import islice
from random import Random

NEIGHBOR_COUNT = 7
"""Size of each stop's candidate neighbor list."""
MAX_SEGMENT_LENGTH = 8
MIN_TOUR_LENGTH = 8
"""Including start and end. Shorter tours are left unchanged."""


def build_neighbor_lists(leg_costs: list[list[int]]) -> list[list[int]]:
    """Return, for each node, all other nodes sorted by distance."""
    return [
        sorted((b for b in range(len(leg_costs)) if b != a), key=row.__getitem__) for a, row in enumerate(leg_costs)
    ]


def improve_tour(
    tour: list[int], leg_costs: list[list[int]], nearest: list[list[int]], dirty: list[int], rng: Random, tries: int
) -> tuple[list[int], int]:
    """Return the stops of *tour* in a cheaper order, and the cost saved. The endpoints stay fixed.

    *leg_costs* must be symmetric, and *nearest* must hold the neighbor lists built from it. The tour is first optimized
    around the recently changed stops in *dirty*, then randomly perturbed *tries* times.
    """
    if len(tour) < MIN_TOUR_LENGTH:
        return tour, 0
    neighbors = _NeighborLists(tour, nearest)
    best = list(tour)
    saved = _optimize_locally(best, leg_costs, neighbors, dirty)
    length = min(MAX_SEGMENT_LENGTH, (len(tour) - 2) // 2)
    for _ in range(tries):
        first = 1 + int(rng.random() * length)
        second = 1 + int(rng.random() * length)
        index = 1 + int(rng.random() * (len(tour) - 1 - first - second))
        middle = index + first
        end = index + first + second
        a = best[index - 1]
        b = best[index]
        c = best[middle - 1]
        d = best[middle]
        e = best[end - 1]
        f = best[end]
        gain = leg_costs[a][b] + leg_costs[c][d] + leg_costs[e][f] - leg_costs[a][d] - leg_costs[e][b] - leg_costs[c][f]
        changed = best[:index] + best[middle:end] + best[index:middle] + best[end:]
        gain += _optimize_locally(changed, leg_costs, neighbors, [a, b, c, d, e, f])
        if gain >= 0:
            best = changed
            saved += gain
    return best, saved


class _NeighborLists(dict[int, list[int]]):
    """Lazily computed nearest neighbors among the stops of a tour."""

    def __init__(self, tour: list[int], nearest: list[list[int]]) -> None:
        self._in_tour = set(tour)
        self._nearest = nearest

    def __missing__(self, node: int) -> list[int]:
        in_tour = self._in_tour
        neighbors = self[node] = list(
            islice((other for other in self._nearest[node] if other in in_tour), NEIGHBOR_COUNT)
        )
        return neighbors


def _optimize_locally(tour: list[int], leg_costs: list[list[int]], neighbors: _NeighborLists, dirty: list[int]) -> int:
    """Improve a tour in place around the recently changed stops in *dirty*, and return the cost saved."""
    positions = {node: index for index, node in enumerate(tour)}
    last = len(tour) - 1
    saved = 0
    while dirty:
        node = dirty.pop()
        move = _find_two_opt_move(tour, leg_costs, neighbors[node], positions, node, last) or _find_or_opt_move(
            tour, leg_costs, neighbors[node], positions, node, last
        )
        if not move:
            continue
        gain, low, segment = move
        tour[low : low + len(segment)] = segment
        for index, stop in enumerate(segment, low):
            positions[stop] = index
        saved += gain
        dirty += [node, tour[low - 1], segment[0], segment[-1], tour[low + len(segment)]]
    return saved


_Move = tuple[int, int, list[int]]
"""(gain, start index, replacement stops)."""


def _find_two_opt_move(
    tour: list[int], leg_costs: list[list[int]], neighbors: list[int], positions: dict[int, int], node: int, last: int
) -> _Move | None:
    """Find a segment reversal that makes *node* adjacent to a near stop (2-opt)."""
    index = positions[node]
    from_node = leg_costs[node]
    for step, end in ((1, last), (-1, 0)):  # Replace the legs after both stops, or those before them.
        if index == end:
            continue
        adjacent = tour[index + step]
        for other in neighbors:
            slack = from_node[adjacent] - from_node[other]
            if slack <= 0:
                break
            if (other_index := positions[other]) != end:
                beyond = tour[other_index + step]
                if (gain := slack + leg_costs[other][beyond] - leg_costs[adjacent][beyond]) > 0:
                    low = min(index, other_index) + (step > 0)
                    return gain, low, tour[low : low + abs(index - other_index)][::-1]
    return None


def _find_or_opt_move(
    tour: list[int], leg_costs: list[list[int]], neighbors: list[int], positions: dict[int, int], node: int, last: int
) -> _Move | None:
    """Find an Or-opt move that relocates up to three consecutive stops, ending at *node*, next to a nearby stop."""
    index = positions[node]
    for length in (1, 2, 3):
        for low in {index, index - length + 1}:
            high = low + length - 1
            if low < 1 or high >= last:
                continue
            first = tour[low]
            end = tour[high]
            freed = (
                leg_costs[tour[low - 1]][first]
                + leg_costs[end][tour[high + 1]]
                - leg_costs[tour[low - 1]][tour[high + 1]]
            )
            far = end if node == first else first
            for other in neighbors:
                slack = freed - leg_costs[node][other]
                if slack <= 0:
                    break
                other_index = positions[other]
                if low <= other_index <= high:
                    continue
                # Put *node* next to *other*, and the segment's far end next to either neighbor of *other*.
                for side in (other_index - 1, other_index + 1):
                    if not 0 <= side <= last or low <= side <= high:
                        continue
                    gain = slack - leg_costs[far][tour[side]] + leg_costs[other][tour[side]]
                    if gain > 0:
                        segment = tour[low : high + 1]
                        # Orient the segment to follow the earlier of its two new neighbors.
                        if (side < other_index) == (far == end) and length > 1:
                            segment.reverse()
                        if other_index > high:
                            border = min(other_index, side)
                            return gain, low, tour[high + 1 : border + 1] + segment
                        border = max(other_index, side)
                        return gain, border, segment + tour[border:low]
    return None
