"""Ways to spend more at one seller in order to reach a minimum order or free shipping.

A more expensive pack can lower the total cost if it lifts the order over such a threshold. Extra packs are never bought
just to reach one.
"""

from __future__ import annotations

from itertools import product
from math import prod

from coopnode.modules.shopping.planner.item_sourcing import (
    DemandSourcing,
    PurchaseLot,
    compute_lot_cost,
    sample_quantities,
)
from coopnode.modules.shopping.planner.objective_weights import PlanningObjective, compute_price_minor
from coopnode.modules.shopping.planner.problem import SupplyOffer

MAX_COMBINATIONS = 500
"""With more combinations of one seller's offers for a demand, none are tried."""


def enumerate_top_ups(objective: PlanningObjective, demand: int, seller: int, penalty: int) -> list[DemandSourcing]:
    """Return ways to buy a list item from *seller* alone that help to reach a minimum order or free shipping.

    Only the best trade-offs between order value and cost are returned. *penalty* is the cost per unit not bought.
    """
    required = objective.problem.demands[demand].amount
    offers = [
        (offer_index, objective.problem.offers[offer_index])
        for other, offer_index in objective.offers_by_demand[demand]
        if other == seller
    ]
    counts = [{0, *sample_quantities(offer, required)} for _, offer in offers]
    if prod(map(len, counts)) > MAX_COMBINATIONS:
        return []
    candidates = []
    for combination in product(*counts):
        lots = tuple(
            PurchaseLot(seller, offer_index, count, compute_price_minor(offer, count))
            for (offer_index, offer), count in zip(offers, combination, strict=True)
            if count
        )
        supplied = sum([objective.problem.offers[lot.offer].pack_size * lot.quantity for lot in lots])
        if lots and all(_is_needed(objective.problem.offers[lot.offer], supplied, required) for lot in lots):
            paid = sum([lot.price_minor for lot in lots])
            cost = sum([compute_lot_cost(objective, lot) for lot in lots]) + max(required - supplied, 0) * penalty
            candidates.append((-paid, cost + objective.surcharge * paid, lots))
    candidates.sort()
    front: list[DemandSourcing] = []
    for _, cost, lots in candidates:
        if not front or cost < front[-1].cost:
            front.append(DemandSourcing(cost, lots, [], []))
    return front


def _is_needed(offer: SupplyOffer, supplied: int, required: int) -> bool:
    """Return whether buying the amount *supplied* from an offer makes sense, even if it exceeds *required*.

    True if buying less would not be enough, or if price tiers can make more packs cheaper.
    """
    return len(offer.price_tiers) > 1 or supplied - offer.pack_size * offer.min_quantity < required
