"""Entry point of the built-in heuristic solver, and construction of the final plan for every solver.

The heuristic is always available but cannot prove optimality; `cp_sat` can continue from its plan. A solver only
chooses sellers and purchases. Costs, times and the reasons for unbought items are computed here.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from coopnode.modules.shopping.planner.item_sourcing import PurchaseLot, compute_shortfalls
from coopnode.modules.shopping.planner.local_search import run_local_search
from coopnode.modules.shopping.planner.objective_weights import PlanningObjective, build_objective
from coopnode.modules.shopping.planner.plan import (
    DemandShortfall,
    PlannedDelivery,
    PlannedPurchase,
    PlannedStop,
    PurchasePlan,
    ShortfallReason,
)
from coopnode.modules.shopping.planner.problem import PlanLimits, PlanningMode, PurchaserProblem
from coopnode.modules.shopping.planner.route import END, FIRST_SELLER_NODE, START, PurchaserTour
from coopnode.modules.shopping.planner.shipping_costs import find_cheapest_shipping

DEFAULT_ITERATIONS = 2000
"""Enough for thirty lines and a few dozen shops."""


def solve_plan(
    problem: PurchaserProblem,
    mode: PlanningMode,
    *,
    iterations: int = DEFAULT_ITERATIONS,
    time_limit_ms: int | None = None,
    clock_ms: Callable[[], int] = int,
    seed: int = 1,
) -> PurchasePlan:
    """Return the best plan found within *iterations* and *time_limit_ms*.

    A plan always exists; demand that cannot be met is listed with a reason. Without a time limit, the result is
    deterministic for a seed, apart from `elapsed_ms`. Raises InvalidProblemError.
    """
    problem.validate()
    started_ms = clock_ms()
    objective = build_objective(problem, mode)

    def should_continue(completed: int) -> bool:
        return completed < iterations and (time_limit_ms is None or clock_ms() - started_ms < time_limit_ms)

    solution = run_local_search(objective, seed, should_continue)
    lots = [lot for sourcing in solution.sourcings for lot in sourcing.lots]
    result = build_plan(objective, solution.stops, solution.shippers, lots, engine="search")
    return replace(result, elapsed_ms=clock_ms() - started_ms)


def build_plan(
    objective: PlanningObjective,
    stops: tuple[int, ...],
    shippers: tuple[int, ...],
    lots: list[PurchaseLot],
    engine: str,
) -> PurchasePlan:
    """Build the shopping plan that visits *stops* in order and has *shippers* deliver.

    The route through *stops* must be feasible. The plan's lower bound (`bound_minor`) is left unset.
    """
    problem = objective.problem
    sellers = objective.sellers
    route = PurchaserTour(objective)
    tour = [START, *(seller + FIRST_SELLER_NODE for seller in stops), END]
    schedule = route.compute_schedule(tour)
    assert schedule is not None  # Both engines return feasible tours.
    planned_stops = []
    for seller, arrive_s, wait_s in zip(stops, schedule.arrive_s, schedule.wait_s, strict=True):
        leave_s = arrive_s + wait_s + problem.shops[sellers[seller].shop].service_time_s
        planned_stops.append(PlannedStop(sellers[seller].shop, arrive_s, wait_s, leave_s))
    orders = []
    for seller in shippers:
        goods = sum(lot.price_minor for lot in lots if lot.seller == seller)
        shipping = find_cheapest_shipping(sellers[seller].deliveries, goods)
        assert shipping is not None
        orders.append(PlannedDelivery(sellers[seller].shop, shipping[1], goods, shipping[0]))
    goods = sum(lot.price_minor for lot in lots)
    fees = sum(order.fee_minor for order in orders)
    shortfalls = compute_shortfalls(problem, lots)
    substitution_cost = sum(lot.quantity * problem.offers[lot.offer].substitution_cost_minor for lot in lots)
    units = objective.money_weight * (goods + fees + substitution_cost) + sum(
        penalty * unmet for penalty, unmet in zip(objective.penalties, shortfalls, strict=True)
    )
    purchases = (PlannedPurchase(lot.offer, lot.quantity, lot.price_minor, lot.seller in shippers) for lot in lots)
    return PurchasePlan(
        mode=objective.mode,
        stops=tuple(planned_stops),
        purchases=tuple(sorted(purchases, key=lambda purchase: purchase.offer)),
        orders=tuple(sorted(orders, key=lambda order: order.shop)),
        shortfalls=tuple(
            DemandShortfall(demand, unmet, _explain_shortfall(objective, route, demand, stops))
            for demand, unmet in enumerate(shortfalls)
            if unmet
        ),
        goods_minor=goods,
        delivery_minor=fees,
        distance_m=schedule.distance_m,
        duration_s=schedule.duration_s,
        cost_minor=objective.to_minor(units + route.compute_cost(tour)),
        bound_minor=None,
        is_optimal=False,
        engine=engine,
        elapsed_ms=0,
    )


def _explain_shortfall(
    objective: PlanningObjective, route: PurchaserTour, demand: int, stops: tuple[int, ...]
) -> ShortfallReason:
    problem = objective.problem
    offers = [offer for offer in problem.offers if offer.demand == demand]
    if not offers:
        return ShortfallReason.NO_OFFER
    in_stock = [offer for offer in offers if offer.stock_quantity is None or offer.stock_quantity >= offer.min_quantity]
    if not in_stock:
        return ShortfallReason.SOLD_OUT
    supply = objective.offers_by_demand[demand]
    reachable = [
        (seller, offer_index)
        for seller, offer_index in supply
        if seller in stops
        or objective.sellers[seller].deliveries
        or route.compute_schedule([START, seller + FIRST_SELLER_NODE, END]) is not None
    ]
    if not reachable:
        return ShortfallReason.OUT_OF_REACH
    if all(offer.stock_quantity is not None for offer in in_stock) and problem.demands[demand].amount > sum(
        (offer.stock_quantity or 0) * offer.pack_size for offer in in_stock
    ):
        return ShortfallReason.SOLD_OUT
    # If it is worth its price, only a limit can have excluded it.
    is_affordable = any(
        problem.offers[offer_index].price_tiers[-1].price_minor * objective.money_weight
        < objective.penalties[demand] * problem.offers[offer_index].pack_size
        for seller, offer_index in reachable
    )
    has_limits = problem.limits != PlanLimits()
    return ShortfallReason.OUT_OF_REACH if is_affordable and has_limits else ShortfallReason.TOO_EXPENSIVE
