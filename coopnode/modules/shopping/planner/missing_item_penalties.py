"""Capped penalties for leaving a shopping list item unbought, used to guide the local search.

Uncapped penalties often dwarf prices and travel costs, so the search would rank shops only by how many items they sell.
Each penalty is therefore capped just above the cost of a separate trip for that item, so that buying the item is still
cheaper than skipping it.
"""

from __future__ import annotations

from coopnode.modules.shopping.planner.objective_weights import PlanningObjective, compute_max_unit_cost_minor
from coopnode.modules.shopping.planner.route import END, FIRST_SELLER_NODE, START, PurchaserTour

SAFETY_FACTOR = 1.25
"""Margin on the trip cost, so that the item stays worthwhile when the search overestimates it."""
TIME_WINDOW_FACTOR = 3
"""Additional margin when time windows may force an inconvenient visit."""


def compute_search_penalties(objective: PlanningObjective, route: PurchaserTour) -> list[int]:
    """Return each list item's penalty per unit not bought, capped so that it does not dominate the local search."""
    limits = objective.problem.limits
    if any(limit is not None for limit in (limits.max_stops, limits.max_distance_m, limits.budget_minor)):
        # With limits, some demand may stay unmet, and the true penalties decide which.
        return list(objective.penalties)
    standalone_costs = [_get_standalone_cost(objective, route, seller) for seller in range(len(objective.sellers))]
    return [
        min(penalty, _get_sufficient_penalty(objective, demand, standalone_costs))
        if objective.offers_by_demand[demand]
        else penalty
        for demand, penalty in enumerate(objective.penalties)
    ]


def _get_standalone_cost(objective: PlanningObjective, route: PurchaserTour, seller: int) -> int:
    """Return the lowest cost of using only *seller*: a trip there, or a minimum order with its shipping fee."""
    channel = objective.sellers[seller]
    node = seller + FIRST_SELLER_NODE
    leg_costs = route.leg_costs
    costs = [objective.money_weight * (method.fee_minor + method.minimum_minor) for method in channel.deliveries]
    if channel.place is not None:
        trip_cost = route.compute_cost([START, node, END])
        if objective.problem.travel.start is None or objective.problem.travel.end is None:
            trip_cost += 2 * max(leg_costs[node])
        costs.append(trip_cost * TIME_WINDOW_FACTOR if route.is_constrained else trip_cost)
    return min(costs)


def _get_sufficient_penalty(objective: PlanningObjective, demand: int, standalone_costs: list[int]) -> int:
    """Return a penalty per missing unit that makes skipping the item cost more than buying it from extra sellers."""
    offers = objective.problem.offers
    required = objective.problem.demands[demand].amount
    supply: dict[int, int] = {}
    for seller, offer_index in objective.offers_by_demand[demand]:
        offer = offers[offer_index]
        stock = required if offer.stock_quantity is None else offer.stock_quantity * offer.pack_size
        supply[seller] = min(supply.get(seller, 0) + stock, required)
    unit_cost = 0
    covered = 0
    for ratio, amount in sorted((-(-standalone_costs[seller] // amount), amount) for seller, amount in supply.items()):
        unit_cost = ratio
        covered += amount
        if covered >= required:
            break
    prices = (compute_max_unit_cost_minor(offers[index], required) for _, index in objective.offers_by_demand[demand])
    return int(SAFETY_FACTOR * unit_cost) + objective.money_weight * max(prices) + 1
