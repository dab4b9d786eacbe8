"""A shopping tour that keeps its cost up to date as stops are inserted and removed, and checks time windows.

The cost is the detour compared with going directly from start to end, so an empty tour costs nothing. Travel costs may
differ by direction.
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum
from functools import cached_property
from itertools import pairwise
from random import Random
from typing import NamedTuple

from coopnode.common.distances import UNREACHABLE
from coopnode.modules.shopping.planner.objective_weights import PlanningObjective
from coopnode.modules.shopping.planner.route_improvement import build_neighbor_lists, improve_tour

# Indexes of the tour's start and end in the route graph. Seller 0 has index 2, and so on.
START = 0
END = 1

FIRST_SELLER_NODE = 2
MAX_NEW_LEGS = 100
"""Once the tour has gained this many new edges, clearing the insertion cache is cheaper than updating it."""


class ImprovementEffort(Enum):
    """Effort spent on improving a tour, in perturbations per stop."""

    LOW = 0.05
    MEDIUM = 0.5
    """Applied once per set of stops."""
    HIGH = 10


class TourSchedule(NamedTuple):
    """The arrival times, waiting times and totals of a tour."""

    arrive_s: list[int]
    """At each stop."""
    wait_s: list[int]
    duration_s: int
    distance_m: int


class _Insertion(NamedTuple):
    """The cheapest place in the tour to insert a stop that it does not yet include."""

    added_cost: int
    before: int
    after: int
    legs_seen: int
    """Length of `PurchaserTour._new_legs` when this was computed; later edges have not been considered."""


class TourSnapshot(NamedTuple):
    """The saved state of a `PurchaserTour`."""

    stops: list[int]
    cost: int
    wait_cost: int
    insertion_cache: tuple[dict[int, _Insertion], dict[int, int], list[tuple[int, int]]]


class PurchaserTour:
    """The ordered stops of a trip, from START to END."""

    def __init__(self, objective: PlanningObjective) -> None:
        travel = objective.problem.travel
        limits = objective.problem.limits
        shops = objective.problem.shops
        places = [travel.start, travel.end, *(seller.place for seller in objective.sellers)]

        def restrict(table: Sequence[Sequence[int]]) -> list[list[int]]:
            # Without a start or end, the first or last leg is free.
            return [[0 if a is None or b is None else table[a][b] for b in places] for a in places]

        self.distances_m = restrict(travel.distances_m)
        self.durations_s = restrict(travel.durations_s)
        self.leg_costs = [
            [
                distance_m * objective.meter_weight + duration_s * objective.second_weight
                for distance_m, duration_s in zip(*rows, strict=True)
            ]
            for rows in zip(self.distances_m, self.durations_s, strict=True)
        ]
        """In objective units."""
        self.service_time_s = [0, 0, *(shops[seller.shop].service_time_s for seller in objective.sellers)]
        self.stop_costs = [
            0,
            0,
            *(
                objective.stop_weight + duration_s * objective.second_weight
                for duration_s in self.service_time_s[FIRST_SELLER_NODE:]
            ),
        ]
        """In objective units."""
        self.windows_s = [None, None, *(shops[seller.shop].windows_s for seller in objective.sellers)]
        self._second_weight = objective.second_weight
        maximums = limits.max_duration_s, limits.max_distance_m
        self._max_duration_s, self._max_distance_m = (
            UNREACHABLE - 1 if limit is None else min(limit, UNREACHABLE - 1) for limit in maximums
        )
        blocked = any(UNREACHABLE in row for row in (*self.distances_m, *self.durations_s))
        self.is_constrained = blocked or maximums != (None, None) or any(self.windows_s)
        self._is_asymmetric = any(
            row[index] != self.leg_costs[index][to] for to, row in enumerate(self.leg_costs) for index in range(to)
        )
        self.max_stops = len(objective.sellers) if limits.max_stops is None else limits.max_stops
        self.stops = [START, END]
        self.cost = 0
        """In objective units, including waiting."""
        self._wait_cost = 0
        self._insertions: dict[int, _Insertion] = {}
        """Cached best insertions, valid while stops are only inserted and removed."""
        self._successors: dict[int, int] = {}
        """The next node after each stop."""
        self._new_legs: list[tuple[int, int]] = []
        """Legs created since the cache was cleared, in order."""
        self._dirty: list[int] = []
        """Stops whose neighbors have changed since the last improvement pass."""
        self._improved_sets: set[frozenset[int]] = set()
        """Sets of stops that have already been improved thoroughly."""

    @cached_property
    def neighbors(self) -> list[list[int]]:
        """For each node, all other nodes, nearest first."""
        return build_neighbor_lists(self.leg_costs)

    @property
    def is_freely_ordered(self) -> bool:
        """Whether every order of the stops is feasible and costs the same in both directions."""
        return not (self.is_constrained or self._is_asymmetric)

    def is_reachable(self, a: int, b: int) -> bool:
        """Return whether there is a route from *a* to *b*."""
        return self.distances_m[a][b] != UNREACHABLE and self.durations_s[a][b] != UNREACHABLE

    def compute_schedule(self, stops: Sequence[int]) -> TourSchedule | None:
        """Return the schedule for *stops*, or None if it violates a time window or limit."""
        if len(stops) == FIRST_SELLER_NODE:
            return TourSchedule([], [], 0, 0)
        elapsed_s = distance_m = 0
        arrive_s = []
        wait_s = []
        previous = stops[0]
        for node in stops[1:]:
            elapsed_s += self.durations_s[previous][node]
            distance_m += self.distances_m[previous][node]
            previous = node
            arrive_s.append(elapsed_s)
            windows = self.windows_s[node]
            service_s = self.service_time_s[node]
            wait = 0
            if windows is not None:
                for begin, until in windows:
                    if max(begin, elapsed_s) + service_s <= until:
                        wait = max(begin - elapsed_s, 0)
                        break
                else:
                    return None
            wait_s.append(wait)
            elapsed_s += wait + service_s
        if elapsed_s > self._max_duration_s or distance_m > self._max_distance_m:
            return None
        return TourSchedule(arrive_s[:-1], wait_s[:-1], elapsed_s, distance_m)

    def compute_cost(self, stops: Sequence[int]) -> int:
        """Return how much more visiting *stops* costs than going directly from the trip's start to its end."""
        legs = sum(self.leg_costs[a][b] for a, b in pairwise(stops)) - self.leg_costs[START][END]
        wait_cost = self._compute_wait_cost(stops) if self.is_constrained else 0
        return legs + sum(self.stop_costs[node] for node in stops) + (wait_cost or 0)

    def _compute_wait_cost(self, stops: Sequence[int]) -> int | None:
        """Return the cost of waiting for shops to open along *stops*, or None if the tour is infeasible."""
        schedule = self.compute_schedule(stops)
        return None if schedule is None else sum(schedule.wait_s) * self._second_weight

    def find_insertion(self, node: int, cost_limit: int) -> tuple[int, int] | None:
        """Find the cheapest place in the tour to insert the stop *node*, at a cost below *cost_limit*.

        Return (added cost, preceding stop).
        """
        if self.is_constrained:
            return self._find_feasible_insertion(node, cost_limit)
        leg_costs = self.leg_costs
        legs = self._successors
        from_node = leg_costs[node]
        cached = self._insertions.get(node)
        if cached is not None and legs.get(cached.before) == cached.after:
            # Only legs created since then can be cheaper.
            added, before, after, legs_seen = cached
            for a, b in self._new_legs[legs_seen:]:
                if legs.get(a) == b and (cost := leg_costs[a][node] + from_node[b] - leg_costs[a][b]) < added:
                    added = cost
                    before = a
                    after = b
        else:
            if not legs:
                legs.update(pairwise(self.stops))
            added, before, after = min(
                [(leg_costs[a][node] + from_node[b] - leg_costs[a][b], a, b) for a, b in legs.items()]
            )
        self._insertions[node] = _Insertion(added, before, after, len(self._new_legs))
        return (added, before) if added < cost_limit else None

    def _find_feasible_insertion(self, node: int, cost_limit: int) -> tuple[int, int] | None:
        leg_costs = self.leg_costs
        stops = self.stops
        from_node = leg_costs[node]
        for added, index in sorted(
            [
                (leg_costs[a][node] + from_node[b] - leg_costs[a][b], index)
                for index, (a, b) in enumerate(pairwise(stops), 1)
            ]
        ):
            if added - self._wait_cost >= cost_limit:
                break
            wait_cost = self._compute_wait_cost([*stops[:index], node, *stops[index:]])
            if wait_cost is not None and added + wait_cost - self._wait_cost < cost_limit:
                return added + wait_cost - self._wait_cost, stops[index - 1]
        return None

    def _set_stops(self, stops: list[int]) -> None:
        """Replace the tour's stops. If they changed, clear the cached cheapest insertion points."""
        if stops != self.stops:
            self._clear_insertion_cache()
        self.stops = stops

    def replace_stops(self, stops: list[int], cost: int) -> None:
        """Switch a freely ordered tour to *stops*, whose *cost* is that from `compute_cost`."""
        self._set_stops(stops)
        self.cost = cost

    def _clear_insertion_cache(self) -> None:
        self._insertions = {}
        self._successors = {}
        self._new_legs = []

    def insert(self, node: int, before: int) -> None:
        """Insert *node* after the predecessor returned by `find_insertion`."""
        index = self.stops.index(before) + 1
        after = self.stops[index]
        leg_costs = self.leg_costs
        self.stops.insert(index, node)
        if self._successors:
            self._successors[before] = node
            self._successors[node] = after
            self._new_legs += [(before, node), (node, after)]
        self._dirty += [before, after, node]
        self.cost += leg_costs[before][node] + leg_costs[node][after] - leg_costs[before][after] + self.stop_costs[node]
        self._update_wait_cost()

    def get_removal_saving(self, index: int) -> int:
        """Return the travel cost saved by removing the stop at *index*, ignoring waiting times."""
        before, node, after = self.stops[index - 1 : index + 2]
        return (
            self.leg_costs[before][node]
            + self.leg_costs[node][after]
            - self.leg_costs[before][after]
            + self.stop_costs[node]
        )

    def remove(self, index: int) -> int:
        """Remove the stop at *index* from the tour and return its node number."""
        self.cost -= self.get_removal_saving(index)
        node = self.stops.pop(index)
        if self._successors:
            before, after = self.stops[index - 1 : index + 1]
            self._successors[before] = after
            del self._successors[node]
            self._new_legs.append((before, after))
        self._dirty += self.stops[index - 1 : index + 1]
        self._update_wait_cost()
        return node

    def is_feasible(self) -> bool:
        """Return whether the tour meets all time windows and limits.

        Removing a stop can make it infeasible only if travel violates the triangle inequality.
        """
        return not self.is_constrained or self.compute_schedule(self.stops) is not None

    def _update_wait_cost(self) -> None:
        if self.is_constrained:
            wait_cost = self._compute_wait_cost(self.stops) or 0
            self.cost += wait_cost - self._wait_cost
            self._wait_cost = wait_cost

    def snapshot(self) -> TourSnapshot:
        """Return the current state for `restore`."""
        if len(self._new_legs) > MAX_NEW_LEGS:
            self._clear_insertion_cache()
        cache = dict(self._insertions), dict(self._successors), self._new_legs[:]
        return TourSnapshot(self.stops[:], self.cost, self._wait_cost, cache)

    def restore(self, snapshot: TourSnapshot) -> None:
        """Reset the tour to a state saved by `snapshot`. The same snapshot can be restored again."""
        self.stops = snapshot.stops[:]
        self.cost = snapshot.cost
        self._wait_cost = snapshot.wait_cost
        insertions, legs, new = snapshot.insertion_cache
        self._insertions = dict(insertions)
        self._successors = dict(legs)
        self._new_legs = new[:]
        self._dirty.clear()

    def _accept_if_better(self, stops: list[int], gain: int) -> bool:
        """Switch the tour to *stops* if they are feasible and *gain*, the travel cost saved, exceeds the added waiting
        cost.
        """
        if self.is_constrained:
            wait_cost = self._compute_wait_cost(stops)
            if wait_cost is None or gain <= wait_cost - self._wait_cost:
                return False
            gain -= wait_cost - self._wait_cost
            self._wait_cost = wait_cost
        self._set_stops(stops)
        self.cost -= gain
        return True

    def improve(self, rng: Random, effort: ImprovementEffort = ImprovementEffort.LOW) -> None:
        """Search for a cheaper order of the stops."""
        if effort is ImprovementEffort.MEDIUM:
            stop_set = frozenset(self.stops)
            if stop_set in self._improved_sets:
                return
            self._improved_sets.add(stop_set)
        if not self.is_freely_ordered:
            self._run_two_opt()
            if effort is not ImprovementEffort.LOW:
                self._run_or_opt()
            return
        tries = round(effort.value * len(self.stops))
        in_tour = set(self.stops)
        dirty = [node for node in self._dirty if node in in_tour]
        self._dirty.clear()
        stops, saved = improve_tour(self.stops, self.leg_costs, self.neighbors, dirty, rng, tries)
        self._set_stops(stops)
        self.cost -= saved

    def _run_two_opt(self) -> None:
        """Reverse segments until no reversal improves the tour (2-opt)."""
        leg_costs = self.leg_costs
        improved = True
        while improved:
            improved = False
            stops = self.stops
            reversal_costs = self._get_reversal_costs(stops)
            for i in range(len(stops) - 3):
                a = stops[i]
                b = stops[i + 1]
                from_a = leg_costs[a]
                from_b = leg_costs[b]
                first = leg_costs[a][b]
                for j in range(i + 2, len(stops) - 1):
                    c = stops[j]
                    d = stops[j + 1]
                    gain = first + leg_costs[c][d] - from_a[c] - from_b[d] - reversal_costs[j] + reversal_costs[i + 1]
                    if gain > 0 and self._accept_if_better([*stops[: i + 1], *stops[j:i:-1], *stops[j + 1 :]], gain):
                        improved = True
                        break
                if improved:
                    break

    def _get_reversal_costs(self, stops: list[int]) -> list[int]:
        """Return prefix sums of how much more each leg of the tour costs when traveled in the opposite direction."""
        if not self._is_asymmetric:
            return [0] * len(stops)
        leg_costs = self.leg_costs
        prefix_sums = [0]
        for a, b in pairwise(stops):
            prefix_sums.append(prefix_sums[-1] + leg_costs[b][a] - leg_costs[a][b])
        return prefix_sums

    def _run_or_opt(self) -> None:
        """Relocate segments of up to three stops, in either direction, until none improves (Or-opt)."""
        improved = True
        while improved:
            improved = any(
                self._relocate_segment(length, index)
                for length in (1, 2, 3)
                for index in range(1, len(self.stops) - length)
            )

    def _relocate_segment(self, length: int, index: int) -> bool:
        leg_costs = self.leg_costs
        stops = self.stops
        segment = stops[index : index + length]
        rest = stops[:index] + stops[index + length :]
        before = stops[index - 1]
        first = segment[0]
        last = segment[-1]
        after = stops[index + length]
        freed = leg_costs[before][first] + leg_costs[last][after] - leg_costs[before][after]
        if freed <= 0:
            return False
        reversal_cost = self._get_reversal_costs(segment)[-1]
        best = 0
        best_position = 0
        direction = 1
        for position in range(1, len(rest)):
            a = leg_costs[rest[position - 1]]
            b = rest[position]
            slack = freed + a[b]
            if (gain := slack - a[first] - leg_costs[last][b]) > best:
                best = gain
                best_position = position
                direction = 1
            if (gain := slack - a[last] - leg_costs[first][b] - reversal_cost) > best:
                best = gain
                best_position = position
                direction = -1
        return best > 0 and self._accept_if_better(
            [*rest[:best_position], *segment[::direction], *rest[best_position:]], best
        )
