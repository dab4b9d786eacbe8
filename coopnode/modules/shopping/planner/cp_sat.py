"""Optional exact solver (CP-SAT) that proves a shopping plan optimal or bounds its optimality gap.

Requires OR-Tools (the `planner` extra). It runs on one thread with the strongest linear relaxation, which
is fastest on these problems. It uses the same cost function as the local search, so their results are directly
comparable.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from importlib.util import find_spec
from itertools import pairwise
from typing import TYPE_CHECKING, Any

from msgspec import Struct

from coopnode.modules.shopping.planner.item_sourcing import PurchaseLot
from coopnode.modules.shopping.planner.objective_weights import PlanningObjective, build_objective, compute_price_minor
from coopnode.modules.shopping.planner.plan import PurchasePlan
from coopnode.modules.shopping.planner.problem import PlanningMode, PurchaserProblem, SupplyOffer
from coopnode.modules.shopping.planner.route import END, FIRST_SELLER_NODE, START, PurchaserTour
from coopnode.modules.shopping.planner.solve import build_plan

if TYPE_CHECKING:
    from ortools.sat.python import cp_model

MAX_OBJECTIVE = 2**58
"""Larger sums would overflow the solver. Only absurd prices come close."""


class SolverUnavailableError(Exception):
    """OR-Tools is not installed."""


def is_solver_available() -> bool:
    """Return whether OR-Tools is installed, without importing it."""
    return find_spec("ortools") is not None


def _import_cp_model() -> Any:
    try:
        from ortools.sat.python import cp_model
    except ImportError as error:
        raise SolverUnavailableError(
            "OR-Tools is not installed; run `pip install -r requirements/planner.lock`"
        ) from error
    return cp_model


def solve_exactly(
    problem: PurchaserProblem,
    mode: PlanningMode,
    plan: PurchasePlan,
    *,
    seconds: float,
    clock_ms: Callable[[], int] = int,
    seed: int = 1,
) -> PurchasePlan:
    """Run the CP-SAT solver for up to *seconds*. Return *plan* or a better one, with a lower bound on the cost.

    *plan* must belong to this problem and mode. It is returned without a bound if the solver finds nothing. Raises
    SolverUnavailableError.
    """
    cp_model = _import_cp_model()
    started_ms = clock_ms()
    objective = build_objective(problem, mode)
    model = _CpSatModel(objective, cp_model, plan)
    if model.upper_bound > MAX_OBJECTIVE:
        return plan
    solver = cp_model.CpSolver()
    solver.parameters.num_workers = 1
    solver.parameters.linearization_level = 2
    solver.parameters.random_seed = seed
    solver.parameters.max_time_in_seconds = seconds
    status = solver.solve(model.model)
    elapsed_ms = plan.elapsed_ms + clock_ms() - started_ms
    if status not in (cp_model.OPTIMAL, cp_model.FEASIBLE):
        return replace(plan, elapsed_ms=elapsed_ms)
    best = model.extract_plan(solver)
    if best.cost_minor >= plan.cost_minor:
        best = plan
    bound = objective.to_minor_floor(round(solver.best_objective_bound))
    is_optimal = status == cp_model.OPTIMAL
    return replace(
        best,
        bound_minor=best.cost_minor if is_optimal else min(bound, best.cost_minor),
        is_optimal=is_optimal,
        engine="cp-sat",
        elapsed_ms=elapsed_ms,
    )


class _OfferVariables(Struct, frozen=True):
    """The decision variables for one offer, split by price tier."""

    seller: int
    offer: int
    by_tier: tuple[Any, ...]
    price: Any
    """Total in minor units."""
    quantity: Any


class _SolutionHints:
    """A plan expressed in sellers and route nodes, used to warm-start the solver."""

    def __init__(self, objective: PlanningObjective, plan: PurchasePlan) -> None:
        visitable = {
            seller.shop: seller_index
            for seller_index, seller in enumerate(objective.sellers)
            if seller.place is not None
        }
        shipping_sellers = {
            seller.shop: seller_index for seller_index, seller in enumerate(objective.sellers) if seller.deliveries
        }
        self.visit_start_s = {visitable[stop.shop]: stop.arrive_s + stop.wait_s for stop in plan.stops}
        """Service start time by seller."""
        self.shippers = {shipping_sellers[order.shop] for order in plan.orders}
        deliveries = {(shipping_sellers[order.shop], order.method): order for order in plan.orders}
        self.free = {
            (seller_index, method)
            for (seller_index, method), order in deliveries.items()
            if (threshold := objective.sellers[seller_index].deliveries[method].free_from_minor) is not None
            and order.goods_minor >= threshold
        }
        self.paid = deliveries.keys() - self.free
        self.quantities = {purchase.offer: purchase.quantity for purchase in plan.purchases}
        self.shortfalls = {shortfall.demand: shortfall.amount for shortfall in plan.shortfalls}
        self.legs = set(
            pairwise([START, *(seller_index + FIRST_SELLER_NODE for seller_index in self.visit_start_s), END])
        )
        self.duration_s = plan.duration_s
        self.wait_s = sum(stop.wait_s for stop in plan.stops)


class _CpSatModel:
    """The shopping trip problem as a CP-SAT model, with the same cost function as the local search."""

    def __init__(self, objective: PlanningObjective, cp_model: Any, plan: PurchasePlan) -> None:
        self._objective = objective
        self._cp = cp_model
        self._hints = hints = _SolutionHints(objective, plan)
        self.model: cp_model.CpModel = cp_model.CpModel()
        self._route = PurchaserTour(objective)
        self._visits: list[Any] = [
            0 if seller.place is None else self._new_bool(f"go{seller_index}", seller_index in hints.visit_start_s)
            for seller_index, seller in enumerate(objective.sellers)
        ]
        self._ships: list[Any] = [0] * len(objective.sellers)
        self._offer_variables: list[_OfferVariables] = []
        self.upper_bound = 0
        """An upper bound on every sum in the model."""
        self._costs: list[Any] = []
        self._paid: list[Any] = []
        self._sold: list[list[Any]] = [[] for _ in objective.sellers]
        self._add_demands()
        self._add_deliveries()
        self._add_circuit()
        budget = objective.problem.limits.budget_minor
        if budget is not None:
            self.model.add(sum(self._paid) <= budget)
        self.model.minimize(sum(self._costs))

    def _new_bool(self, name: str, hint: bool) -> Any:
        """Return a new Boolean variable with a warm-start *hint*."""
        return self._new_int(1, name, int(hint))

    def _new_int(self, upper_bound: int, name: str, hint: int) -> Any:
        variable = self.model.new_int_var(0, upper_bound, name)
        self.model.add_hint(variable, hint)
        return variable

    def _add_cost(self, weight: int, expression: Any, upper_bound: int = 1) -> None:
        self._costs.append(weight * expression)
        self.upper_bound += abs(weight) * upper_bound

    # Purchases

    def _add_demands(self) -> None:
        problem = self._objective.problem
        hints = self._hints
        self._ships = [
            self._new_bool(f"send{seller_index}", seller_index in hints.shippers) if seller.deliveries else 0
            for seller_index, seller in enumerate(self._objective.sellers)
        ]
        for seller, visit, send in zip(self._objective.sellers, self._visits, self._ships, strict=True):
            if seller.place is not None and seller.deliveries:
                self.model.add(visit + send <= 1)
        has_thresholds = any(
            method.minimum_minor or method.free_from_minor
            for seller in self._objective.sellers
            for method in seller.deliveries
        )
        for index, (demand, supply) in enumerate(zip(problem.demands, self._objective.offers_by_demand, strict=True)):
            supplied = [
                self._add_offer(seller, offer, problem.offers[offer], demand.amount) for seller, offer in supply
            ]
            unmet = self._new_int(demand.amount, f"left{index}", hints.shortfalls.get(index, 0))
            self.model.add(unmet + sum(supplied) >= demand.amount)
            if has_thresholds:
                self._forbid_surplus(supply, sum(supplied), demand.amount)
            self._add_cost(self._objective.penalties[index], unmet, demand.amount)

    def _forbid_surplus(self, supply: tuple[tuple[int, int], ...], supplied: Any, required: int) -> None:
        """Forbid buying more packs than needed just to reach a minimum order or free shipping."""
        for variables in self._offer_variables[len(self._offer_variables) - len(supply) :]:
            offer = self._objective.problem.offers[variables.offer]
            if len(offer.price_tiers) == 1 and variables.by_tier:
                literal = self._new_bool(f"some{variables.offer}", variables.offer in self._hints.quantities)
                self.model.add(variables.quantity == 0).only_enforce_if(literal.negated())
                self.model.add(supplied <= required - 1 + offer.pack_size * offer.min_quantity).only_enforce_if(literal)

    def _add_offer(self, seller: int, index: int, offer: SupplyOffer, required: int) -> Any:
        """Add an offer's variables to the model, and return the expression for the amount that it supplies."""
        full = max(-(-required // offer.pack_size), offer.min_quantity)
        # Exceed the demand only where a price tier makes that cheaper.
        starts = [tier.min_quantity for tier in offer.price_tiers]
        last = max(
            full,
            *(start for start in starts if compute_price_minor(offer, start) < compute_price_minor(offer, full)),
            0,
        )
        last = last if offer.stock_quantity is None else min(last, offer.stock_quantity)
        is_open = self._visits[seller] + self._ships[seller]
        by_tier = []
        price = 0
        quantity = 0
        chosen = []
        for tier, next_start in zip(offer.price_tiers, [*starts[1:], last + 1], strict=True):
            low = max(tier.min_quantity, offer.min_quantity)
            high = min(next_start - 1, last)
            if low > high:
                continue

            bought = self._hints.quantities.get(index, 0)
            bought = bought if low <= bought <= high else 0
            count = self._new_int(high, f"packs{index}from{low}", bought)
            if low > 1 or len(starts) > 1:
                literal = self._new_bool(f"take{index}from{low}", bought > 0)
                self.model.add(count <= high * literal)
                self.model.add(count >= low * literal)
                chosen.append(literal)
            self.model.add(count <= high * is_open)
            by_tier.append(count)
            price = price + tier.price_minor * count
            quantity = quantity + count
        if chosen:
            self.model.add(sum(chosen) <= is_open)
        upper_bound = compute_price_minor(offer, 1) * last
        self._add_cost(
            self._objective.money_weight,
            price + offer.substitution_cost_minor * quantity,
            upper_bound + offer.substitution_cost_minor * last,
        )
        self._paid.append(price)
        self._sold[seller].append(price)
        self._offer_variables.append(_OfferVariables(seller, index, tuple(by_tier), price, quantity))
        return offer.pack_size * quantity

    def _add_deliveries(self) -> None:
        for seller_index, (seller, send) in enumerate(zip(self._objective.sellers, self._ships, strict=True)):
            choices = []
            thresholds = []
            for index, method in enumerate(seller.deliveries):
                paid = self._new_bool(f"fee{seller_index}by{index}", (seller_index, index) in self._hints.paid)
                choices.append(paid)
                thresholds.append(method.minimum_minor * paid)
                self._add_cost(self._objective.money_weight * method.fee_minor, paid)
                self._paid.append(method.fee_minor * paid)
                if method.free_from_minor is not None:
                    free = self._new_bool(f"free{seller_index}by{index}", (seller_index, index) in self._hints.free)
                    choices.append(free)
                    thresholds.append(max(method.minimum_minor, method.free_from_minor) * free)
            if choices:
                self.model.add(sum(choices) == send)
                # At most one option is chosen, so the sum is its threshold.
                self.model.add(sum(self._sold[seller_index]) >= sum(thresholds))

    # Routing

    def _add_circuit(self) -> None:
        """Add the route constraint: one circuit through the start, where a self-loop marks a seller as not visited."""
        objective = self._objective
        route = self._route
        visitable = [seller_index for seller_index, seller in enumerate(objective.sellers) if seller.place is not None]
        at_home = self._new_bool("at_home", not self._hints.visit_start_s)
        arcs: list[tuple[int, int, Any]] = [(0, 0, at_home)]
        legs: list[tuple[int, int, Any]] = []
        for a in [START, *(seller_index + FIRST_SELLER_NODE for seller_index in visitable)]:
            for b in [END, *(seller_index + FIRST_SELLER_NODE for seller_index in visitable)]:
                if a == b or (a, b) == (START, END) or not route.is_reachable(a, b):
                    continue
                literal = self._new_bool(f"from{a}to{b}", (a, b) in self._hints.legs)
                legs.append((a, b, literal))
                arcs.append((max(a - 1, 0), max(b - 1, 0), literal))
        for seller_index in visitable:
            arcs.append((seller_index + 1, seller_index + 1, self._visits[seller_index].negated()))
            self.model.add_implication(self._visits[seller_index], at_home.negated())
            self._add_cost(route.stop_costs[seller_index + FIRST_SELLER_NODE], self._visits[seller_index])
        self.model.add_circuit(_renumber_nodes(arcs))
        self._add_cost(-route.leg_costs[START][END], at_home.negated())
        for a, b, literal in legs:
            self._add_cost(route.leg_costs[a][b], literal)
        self._legs = legs
        limits = objective.problem.limits
        if limits.max_stops is not None:
            self.model.add(sum(self._visits) <= limits.max_stops)
        if limits.max_distance_m is not None:
            self.model.add(sum(route.distances_m[a][b] * literal for a, b, literal in legs) <= limits.max_distance_m)
        if limits.max_duration_s is not None or any(route.windows_s):
            self._add_time_windows(visitable)

    def _add_time_windows(self, visitable: list[int]) -> None:
        """Add the time window constraints and the cost of waiting."""
        route = self._route
        limit = self._objective.problem.limits.max_duration_s
        latest = [until for windows in route.windows_s for _, until in windows or ()]
        total = sum(max(row[FIRST_SELLER_NODE:], default=0) for row in route.durations_s) + sum(route.service_time_s)
        horizon = max(latest, default=0) + total if limit is None else limit
        begins: dict[int, Any] = {START: 0}
        for seller_index in visitable:
            node = seller_index + FIRST_SELLER_NODE
            service_s = route.service_time_s[node]
            windows = route.windows_s[node]
            intervals = (
                [(0, horizon)] if windows is None else [(a, b - service_s) for a, b in windows if b - service_s >= a]
            )
            if not intervals:
                self.model.add(self._visits[seller_index] == 0)
                intervals = [(0, 0)]
            domain = self._cp.Domain.from_intervals(intervals)
            begins[node] = self.model.new_int_var_from_domain(domain, f"begin{seller_index}")
            self.model.add_hint(begins[node], self._hints.visit_start_s.get(seller_index, intervals[0][0]))
        end = self._new_int(horizon, "end", self._hints.duration_s)
        for a, b, literal in self._legs:
            arrival = begins[a] + route.service_time_s[a] + route.durations_s[a][b]
            self.model.add((end if b == END else begins[b]) >= arrival).only_enforce_if(literal)
        # Travel and service time are already costed; the remaining time is waiting.
        busy = sum(route.durations_s[a][b] * literal for a, b, literal in self._legs)
        busy += sum(
            route.service_time_s[seller_index + FIRST_SELLER_NODE] * self._visits[seller_index]
            for seller_index in visitable
        )
        wait_s = self._new_int(horizon, "waited", self._hints.wait_s)
        self.model.add(wait_s >= end - busy)
        self._add_cost(self._objective.second_weight, wait_s, horizon)

    # Solution

    def extract_plan(self, solver: Any) -> PurchasePlan:
        """Build the shopping plan from the CP-SAT solver's solution."""
        lots = []
        for variables in self._offer_variables:
            if quantity := solver.value(variables.quantity):
                lots.append(PurchaseLot(variables.seller, variables.offer, quantity, solver.value(variables.price)))
        successors = {a: b for a, b, literal in self._legs if solver.value(literal)}
        stops = []
        node = successors.get(START, END)
        while node != END:
            stops.append(node - FIRST_SELLER_NODE)
            node = successors[node]
        useful = {lot.seller for lot in lots}
        shippers = tuple(
            seller_index
            for seller_index, send in enumerate(self._ships)
            if seller_index in useful and solver.value(send)
        )
        return build_plan(self._objective, tuple(stops), shippers, lots, engine="cp-sat")


def _renumber_nodes(arcs: list[tuple[int, int, Any]]) -> list[tuple[int, int, Any]]:
    """Renumber the nodes of *arcs* consecutively from 0, as the solver requires."""
    order = {node: index for index, node in enumerate(sorted({node for arc in arcs for node in arc[:2]}))}
    return [(order[a], order[b], literal) for a, b, literal in arcs]
