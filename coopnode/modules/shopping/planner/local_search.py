"""Ruin-and-recreate local search for a shopping plan, with simulated annealing.

Each iteration removes a few sellers from the plan, greedily adds those that save more than their travel or delivery
cost, and improves the tour. On long tours, most iterations rebuild a region instead (`region_rebuild`).
Annealing restarts in rounds of doubling length, so the search need not know in advance how long it may run.
"""

from __future__ import annotations

from collections.abc import Callable
from math import log
from random import Random
from typing import NamedTuple

from msgspec import Struct

from coopnode.modules.shopping.planner.budget_relaxation import BudgetRelaxation, find_budget_relaxations
from coopnode.modules.shopping.planner.item_sourcing import DemandSourcing
from coopnode.modules.shopping.planner.objective_weights import PlanningObjective
from coopnode.modules.shopping.planner.region_rebuild import draw_region_size, rebuild_region
from coopnode.modules.shopping.planner.route import FIRST_SELLER_NODE, ImprovementEffort, PurchaserTour, TourSnapshot
from coopnode.modules.shopping.planner.seller_assignment import AllocationSnapshot
from coopnode.modules.shopping.planner.shipping_costs import AllocationCost, estimate_best_fee, find_cheapest_shipping

FIRST_ROUND_ITERATIONS = 250

# Temperatures at the start and end of a round, as a fraction of the best cost.
START_TEMPERATURE = 0.3
END_TEMPERATURE = 0.001

SHORT_TOUR_STOPS = 10
"""One stop matters less in a longer tour, so longer tours start cooler and are mostly changed by region."""
MIN_COOLING_RATIO = 10
"""A round ends at least this many times cooler than it starts."""
MAX_RUIN_SIZE = 12
"""Maximum number of sellers removed from the plan per iteration. Small numbers are more likely."""
RELAXATION_PERIOD = 40
"""Iterations after which the search switches to another budget surcharge (see `budget_relaxation`)."""
NOISE = 0.3
"""Maximum random discount on a seller's gain, so that repair does not always reopen the same ones."""
OPTIMISTIC_FEE_RATE = 0.3
"""Probability of assuming that an order can be topped up to reach a seller's lowest fee."""
PROMISING_RATIO = 1.01
"""Tours of solutions within this ratio of the best cost are improved thoroughly."""


class SearchSolution(Struct, frozen=True):
    """A choice of sellers, route and purchases found by the local search."""

    cost: int
    """In objective units."""
    stops: tuple[int, ...]
    """Sellers in visiting order."""
    shippers: tuple[int, ...]
    """Sellers that deliver."""
    sourcings: tuple[DemandSourcing, ...]


class _SearchSnapshot(NamedTuple):
    """A saved search state."""

    relaxation: BudgetRelaxation
    allocation: AllocationSnapshot
    route: TourSnapshot
    shippers: list[int]
    is_open: list[bool]


def run_local_search(objective: PlanningObjective, seed: int, should_continue: Callable[[int], bool]) -> SearchSolution:
    """Search for a shopping plan and return the best one found.

    *should_continue* is called with the iteration count before each iteration; False stops the search.
    """
    return _LocalSearch(objective, seed).run(should_continue)


class _LocalSearch:
    def __init__(self, objective: PlanningObjective, seed: int) -> None:
        self._objective = objective
        self._rng = Random(seed)  # noqa: S311  - seeded for reproducibility
        self._route = PurchaserTour(objective)
        self._relaxations = [BudgetRelaxation(objective)]
        self._use_relaxation(self._relaxations[0])
        self._shippers: list[int] = []
        self._open = [False] * len(objective.sellers)
        self._slack = 2 * objective.meter_weight
        """Rounding to meters can make a detour this much shorter than the direct leg."""
        # Demand beyond all stock costs the same in every plan, so it is excluded from the temperature scale.
        self._fixed_cost = sum(
            penalty * _compute_shortage(objective, demand) for demand, penalty in enumerate(objective.penalties)
        )

    def run(self, should_continue: Callable[[int], bool]) -> SearchSolution:
        best = self._build_solution(self._evaluator.evaluate(self._allocation, ()))
        assert best is not None  # Buying nothing is always feasible.
        if not self._objective.sellers:
            return best
        self._noise = 0.0
        budget = self._objective.problem.limits.budget_minor
        if budget is not None and self._estimate_spending(self._relaxation) > budget:
            self._relaxations = find_budget_relaxations(self._objective, self._estimate_spending)
            self._switch_relaxation(0)
        best = self._keep_better(self._recreate(), best)
        self._route.improve(self._rng, ImprovementEffort.MEDIUM)
        best = self._keep_better(self._recreate(), best)
        self._noise = NOISE
        current_cost = best.cost
        snapshot = self._snapshot()
        best_snapshot = snapshot
        iterations = 0
        round_length = FIRST_ROUND_ITERATIONS
        while True:
            stop_count = len(best.stops)
            for step in range(round_length):
                if not should_continue(iterations):
                    return best
                iterations += 1
                if len(self._relaxations) > 1 and not iterations % RELAXATION_PERIOD:
                    self._switch_relaxation(iterations // RELAXATION_PERIOD)
                    snapshot = self._snapshot()
                temperature = (best.cost - self._fixed_cost) * _get_temperature(stop_count, step / round_length)
                # Draw the acceptance threshold first, so that hopeless candidates need no full evaluation.
                threshold = current_cost - int(temperature * log(1 - self._rng.random()))
                is_regional = self._should_rebuild_region()
                if not is_regional:
                    self._ruin()
                elif not self._rebuild_region(threshold - current_cost):
                    continue
                evaluation = self._recreate(threshold)
                if evaluation is None or evaluation.cost + self._route.cost > threshold:
                    self._restore(snapshot)
                    continue
                if not is_regional and evaluation.cost + self._route.cost < best.cost * PROMISING_RATIO:
                    self._route.improve(self._rng, ImprovementEffort.MEDIUM)
                current_cost = evaluation.cost + self._route.cost
                snapshot = self._snapshot()
                if current_cost < best.cost and (solution := self._keep_better(evaluation, best)) is not best:
                    best = solution
                    best_snapshot = snapshot
            round_length *= 2
            # Restart from the best solution, after improving its tour with high effort.
            self._restore(best_snapshot)
            self._route.improve(self._rng, ImprovementEffort.HIGH)
            best = self._keep_better(self._recreate(), best)
            current_cost = best.cost
            snapshot = self._snapshot()
            best_snapshot = snapshot

    def _build_solution(self, evaluation: AllocationCost | None) -> SearchSolution | None:
        if evaluation is None or not self._route.is_feasible():
            return None
        return SearchSolution(
            evaluation.cost + self._route.cost,
            tuple(node - FIRST_SELLER_NODE for node in self._route.stops[1:-1]),
            tuple(self._shippers),
            tuple(evaluation.sourcings),
        )

    def _keep_better(self, evaluation: AllocationCost | None, best: SearchSolution) -> SearchSolution:
        solution = self._build_solution(evaluation)
        return best if solution is None or solution.cost >= best.cost else solution

    # Budget

    def _use_relaxation(self, relaxation: BudgetRelaxation) -> None:
        self._relaxation = relaxation
        self._allocation = relaxation.allocation
        self._evaluator = relaxation.evaluator

    def _switch_relaxation(self, turn: int) -> None:
        """Switch to the next artificial price surcharge, keeping the plan's sellers. Surcharges help to meet the
        budget.
        """
        self._use_relaxation(self._relaxations[turn % len(self._relaxations)])
        self._relaxation.set_open_sellers([seller for seller, is_open in enumerate(self._open) if is_open])

    def _estimate_spending(self, relaxation: BudgetRelaxation) -> int:
        """Estimate what a greedy plan spends, in minor units, without enforcing the budget.

        The plan is built with the artificial price surcharge of *relaxation*, which discourages spending.
        """
        while len(self._route.stops) > FIRST_SELLER_NODE:
            self._remove_stop(1)
        for seller in self._shippers:
            self._toggle_sellers(seller)
        self._shippers.clear()
        self._use_relaxation(relaxation)
        while self._open_best_seller(set()):
            pass
        fees = [
            find_cheapest_shipping(self._objective.sellers[shipper].deliveries, self._allocation.sales[shipper])
            for shipper in self._shippers
        ]
        goods = sum([lot.price_minor for sourcing in self._allocation.sourcings for lot in sourcing.lots])
        return goods + sum([fee[0] for fee in fees if fee])

    def _drop_idle_stops(self, evaluation: AllocationCost) -> bool:
        """Remove stops where nothing is bought after cuts to meet the budget. Return whether there were any."""
        if self._objective.problem.limits.budget_minor is None:
            return False
        useful = {lot.seller + FIRST_SELLER_NODE for sourcing in evaluation.sourcings for lot in sourcing.lots}
        idle = [index for index, node in enumerate(self._route.stops[1:-1], 1) if node not in useful]
        for index in reversed(idle):
            self._remove_stop(index)
        return bool(idle)

    # One iteration

    def _should_rebuild_region(self) -> bool:
        stop_count = len(self._route.stops) - FIRST_SELLER_NODE
        return (
            stop_count > SHORT_TOUR_STOPS
            and self._route.is_freely_ordered
            and self._rng.random() > (SHORT_TOUR_STOPS / stop_count) ** 2
        )

    def _rebuild_region(self, allowance: int) -> bool:
        """Rebuild the tour around a random shop, unless that is estimated to add more than *allowance* to the cost.

        Return whether the plan changed.
        """
        route = self._route
        savings = self._allocation.savings
        sellers = self._objective.sellers
        center = FIRST_SELLER_NODE + self._rng.randrange(len(sellers))
        prizes = {
            node: savings[seller] - route.stop_costs[node]
            for node in (center, *route.neighbors[center][: draw_region_size(self._rng)])
            if (seller := node - FIRST_SELLER_NODE) >= 0
            and sellers[seller].place is not None
            and seller not in self._shippers
        }
        if not prizes:
            return False
        stops = rebuild_region(route.stops, prizes, route.leg_costs, route.neighbors, self._rng)
        if stops == route.stops or len(stops) - FIRST_SELLER_NODE > route.max_stops:
            return False
        toggled = [node - FIRST_SELLER_NODE for node in set(stops).symmetric_difference(route.stops)]
        cost = route.compute_cost(stops)
        lost_savings = sum(savings[seller] if self._open[seller] else -savings[seller] for seller in toggled)
        if cost - route.cost + lost_savings > allowance:
            return False
        route.replace_stops(stops, cost)
        self._toggle_sellers(*toggled)
        return True

    def _ruin(self) -> None:
        stops = self._route.stops
        shippers = self._shippers
        uniform = self._rng.random
        open_count = len(stops) - FIRST_SELLER_NODE + len(shippers)
        if not open_count:  # Two shops may be worth a trip that neither is alone, so start with any.
            self._open_best_seller(set(), -(2**62))
            return
        count = 1 + int(uniform() ** 2 * min(MAX_RUIN_SIZE, open_count))
        if len(stops) - FIRST_SELLER_NODE >= count and uniform() < 0.5:
            index = 1 + int(uniform() * (len(stops) - FIRST_SELLER_NODE - count + 1))
            self._toggle_sellers(*(self._route.remove(index) - FIRST_SELLER_NODE for _ in range(count)))
            return
        for _ in range(count):
            pick = int(uniform() * (len(stops) - FIRST_SELLER_NODE + len(shippers)))
            if pick < len(shippers):
                self._toggle_sellers(shippers.pop(pick))
            else:
                self._remove_stop(pick - len(shippers) + 1)

    def _recreate(self, threshold: int | None = None) -> AllocationCost | None:
        """Add worthwhile sellers to the plan and return its cost, or None if it is infeasible or above *threshold*."""
        rejected: set[int] = set()
        filled = False
        while True:
            while not filled and self._open_best_seller(rejected):
                pass
            self._route.improve(self._rng)
            self._close_unprofitable()
            if (
                threshold is not None
                and self._evaluator.estimate_cost(self._allocation, self._shippers) + self._route.cost > threshold
            ):
                return None
            evaluation = self._evaluator.evaluate(self._allocation, self._shippers, self._route.stops)
            if evaluation is None or (evaluation.below_minimum is None and not self._drop_idle_stops(evaluation)):
                return evaluation
            if evaluation.below_minimum is None:
                filled = True
                continue
            rejected.add(evaluation.below_minimum)
            self._shippers.remove(evaluation.below_minimum)
            self._toggle_sellers(evaluation.below_minimum)

    def _open_best_seller(self, rejected: set[int], min_saving: int = 0) -> bool:
        """Add the seller with the largest net saving to the plan, and return whether there was one."""
        savings = self._allocation.savings
        is_open = self._open
        route = self._route
        best = min_saving
        choice: tuple[int, int | None] = (-1, None)
        is_full = len(route.stops) - FIRST_SELLER_NODE >= route.max_stops
        closed = [(saved, seller) for seller, saved in enumerate(savings) if saved > 0 and not is_open[seller]]
        for saved, seller in sorted(closed, reverse=True):
            if saved + self._slack <= best:
                break
            noise_factor = 1 - self._noise * self._rng.random() if self._noise else 1
            channel = self._objective.sellers[seller]
            if channel.deliveries and seller not in rejected:
                gain = int((saved - self._estimate_fee(seller)) * noise_factor)
                if gain > best:
                    best = gain
                    choice = (seller, None)
            if channel.place is not None and not is_full:
                node = seller + FIRST_SELLER_NODE
                saved -= route.stop_costs[node]
                insertion = route.find_insertion(node, saved - best)
                if insertion is not None and (gain := int((saved - insertion[0]) * noise_factor)) > best:
                    best = gain
                    choice = (seller, insertion[1])
        seller, before = choice
        if seller < 0:
            return False
        if before is not None:
            route.insert(seller + FIRST_SELLER_NODE, before)
        else:
            self._shippers.append(seller)
        self._toggle_sellers(seller)
        return True

    def _estimate_fee(self, seller: int) -> int:
        """Estimate the shipping fee of *seller*, in the units of the planner's cost function."""
        methods = self._objective.sellers[seller].deliveries
        goods = self._allocation.sales[seller]
        shipping = find_cheapest_shipping(methods, goods)
        if shipping is None or (self._noise and self._rng.random() < OPTIMISTIC_FEE_RATE):
            return estimate_best_fee(methods, goods) * self._relaxation.money_weight
        return shipping[0] * self._relaxation.money_weight

    def _close_unprofitable(self) -> None:
        """Remove sellers from the plan that cost more than they save."""
        savings = self._allocation.savings
        stops = self._route.stops
        index = 1
        while index < len(stops) - 1:
            if savings[stops[index] - FIRST_SELLER_NODE] < self._route.get_removal_saving(index):
                self._remove_stop(index)
                index = 1
            else:
                index += 1
        for seller in [seller for seller in self._shippers if not savings[seller]]:
            self._shippers.remove(seller)
            self._toggle_sellers(seller)

    def _remove_stop(self, index: int) -> None:
        self._toggle_sellers(self._route.remove(index) - FIRST_SELLER_NODE)

    def _toggle_sellers(self, *sellers: int) -> None:
        for seller in sellers:
            self._open[seller] = not self._open[seller]
        self._allocation.toggle_sellers(*sellers)

    def _snapshot(self) -> _SearchSnapshot:
        return _SearchSnapshot(
            self._relaxation, self._allocation.snapshot(), self._route.snapshot(), self._shippers[:], self._open[:]
        )

    def _restore(self, snapshot: _SearchSnapshot) -> None:
        self._use_relaxation(snapshot.relaxation)
        self._allocation.restore(snapshot.allocation)
        self._route.restore(snapshot.route)
        self._shippers = snapshot.shippers[:]
        self._open = snapshot.is_open[:]


def _compute_shortage(objective: PlanningObjective, demand: int) -> int:
    """Return the amount of a list item that all sellers together cannot supply."""
    shortage = objective.problem.demands[demand].amount
    for _, offer_index in objective.offers_by_demand[demand]:
        offer = objective.problem.offers[offer_index]
        if offer.stock_quantity is None:
            return 0
        shortage -= offer.stock_quantity * offer.pack_size
    return max(shortage, 0)


def _get_temperature(stop_count: int, progress: float) -> float:
    """Return the temperature as a fraction of the best cost. *progress* runs from 0 to 1 within a round."""
    start = START_TEMPERATURE * (SHORT_TOUR_STOPS / max(stop_count, SHORT_TOUR_STOPS)) ** 2
    end = min(END_TEMPERATURE, start / MIN_COOLING_RATIO)
    return float(start * (end / start) ** progress)
