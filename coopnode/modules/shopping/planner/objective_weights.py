"""The planner's cost function and eligible sellers for each planning mode, such as cheapest or shortest.

A mode is only a set of weights; every solver minimizes the weighted sum of money, distance and time. The sum is
measured in integer *objective units*, fine enough for exact weights per meter and second.
"""

from __future__ import annotations

from dataclasses import dataclass
from math import gcd

from msgspec import Struct

from coopnode.common.distances import UNREACHABLE
from coopnode.modules.shopping.planner.problem import DeliveryRate, PlanningMode, PurchaserProblem, SupplyOffer

UNITS_PER_MINOR = 1_800_000
"""Objective units (the planner's integer cost scale) per minor currency unit, before dividing by a common divisor.

Keeps costs per meter and per second integral, even at a hundredth of their weight.
"""
KM_PRIORITY_MINOR = 10_000
"""Extra cost per kilometer when distance has priority: ten meters equal one euro."""
STOP_PRIORITY_MINOR = 1_000_000
"""Extra cost per stop when the number of stops has priority."""


class PlannerSeller(Struct, frozen=True):
    """A shop as a source of goods by pickup, delivery or either."""

    shop: int
    place: int | None
    """None if it only delivers."""
    deliveries: tuple[DeliveryRate, ...]


@dataclass(frozen=True, slots=True)
class PlanningObjective:
    """The weights of the cost function that the planner minimizes, and which sellers supply each list item."""

    problem: PurchaserProblem
    mode: PlanningMode
    money_weight: int
    """Per minor unit paid for goods or delivery. All weights and penalties are in objective units."""
    meter_weight: int
    second_weight: int
    stop_weight: int
    penalties: tuple[int, ...]
    """For each list item, the cost per unit not bought."""
    divisor: int
    """The common divisor by which all weights were reduced."""
    sellers: tuple[PlannerSeller, ...]
    offers_by_demand: tuple[tuple[tuple[int, int], ...], ...]
    """(seller, offer) pairs for each demand."""
    surcharge: int = 0
    """Extra weight per minor unit spent. Used only by the local search under a tight budget."""

    def to_minor(self, units: int) -> int:
        """Convert a value of the planner's cost function to minor currency units, rounded to nearest."""
        return (2 * units * self.divisor + UNITS_PER_MINOR) // (2 * UNITS_PER_MINOR)

    def to_minor_floor(self, units: int) -> int:
        """Convert a value of the planner's cost function to minor currency units, rounded down."""
        return units * self.divisor // UNITS_PER_MINOR


def compute_price_minor(offer: SupplyOffer, quantity: int) -> int:
    """Return the total price of *quantity* packs of an offer."""
    unit_price = offer.price_tiers[0].price_minor
    for tier in offer.price_tiers:
        if tier.min_quantity > quantity:
            break
        unit_price = tier.price_minor
    return unit_price * quantity


def build_objective(problem: PurchaserProblem, mode: PlanningMode) -> PlanningObjective:
    """Return the cost function that the planner minimizes for *problem* in the given planning *mode*."""
    costs = problem.costs
    meter_weight = costs.per_km_minor * 1800
    second_weight = costs.per_hour_minor * 500
    stop_weight = costs.per_stop_minor * UNITS_PER_MINOR
    if mode is PlanningMode.CHEAPEST:
        # A hundredth of the weight, so that ties go to the faster plan.
        second_weight = second_weight // 100
        stop_weight = stop_weight // 100
    elif mode is PlanningMode.SHORTEST:
        meter_weight += KM_PRIORITY_MINOR * 1800
    elif mode is PlanningMode.FEWEST_STOPS:
        stop_weight += STOP_PRIORITY_MINOR * UNITS_PER_MINOR
    sellers, offers_by_demand = _build_sellers(problem, mode)
    max_trip_cost = (
        _compute_max_trip_cost(problem, meter_weight, second_weight) + stop_weight
        if mode in (PlanningMode.SHORTEST, PlanningMode.FEWEST_STOPS)
        else 0
    )
    penalties = []
    for demand, supply in zip(problem.demands, offers_by_demand, strict=True):
        penalty = -(-demand.penalty_minor * UNITS_PER_MINOR // demand.amount)
        if max_trip_cost:
            # Make every available item worth the trip, or the shortest trip would be staying home.
            max_unit_cost = max(
                (compute_max_unit_cost_minor(problem.offers[offer], demand.amount) for _, offer in supply), default=0
            )
            penalty += max_unit_cost * UNITS_PER_MINOR + max_trip_cost // min(
                (problem.offers[offer].pack_size for _, offer in supply), default=1
            )
        penalties.append(penalty)
    divisor = gcd(meter_weight, second_weight, stop_weight, *penalties, UNITS_PER_MINOR)
    return PlanningObjective(
        problem,
        mode,
        money_weight=UNITS_PER_MINOR // divisor,
        meter_weight=meter_weight // divisor,
        second_weight=second_weight // divisor,
        stop_weight=stop_weight // divisor,
        penalties=tuple(penalty // divisor for penalty in penalties),
        divisor=divisor,
        sellers=sellers,
        offers_by_demand=offers_by_demand,
    )


def compute_max_unit_cost_minor(offer: SupplyOffer, required: int) -> int:
    """Return the highest possible cost per required unit of an item under an offer, in minor units, rounded up.

    The cost includes the unused part of a pack or of a minimum order.
    """
    quantity = offer.min_quantity
    pack_cost = offer.price_tiers[0].price_minor + offer.substitution_cost_minor
    return max(
        -(-pack_cost * quantity // min(offer.pack_size * quantity, required)),
        -(-pack_cost // (required % offer.pack_size or offer.pack_size)),
    )


def _compute_max_trip_cost(problem: PurchaserProblem, meter_weight: int, second_weight: int) -> int:
    """Return an upper bound on the cost of a round trip to any place."""
    furthest, longest = (
        max((value for row in table for value in row if value != UNREACHABLE), default=0)
        for table in (problem.travel.distances_m, problem.travel.durations_s)
    )
    service_s = max((shop.service_time_s for shop in problem.shops), default=0)
    return 2 * furthest * meter_weight + (2 * longest + service_s) * second_weight


def _build_sellers(
    problem: PurchaserProblem, mode: PlanningMode
) -> tuple[tuple[PlannerSeller, ...], tuple[tuple[tuple[int, int], ...], ...]]:
    """Return the sellers that the planning mode may use, and the usable offers for each shopping list item.

    In the modes that minimize distance or stops, a shop's pickup and delivery count as two sellers, and delivery is
    used only for items that no shop offers for pickup.
    """
    allows_pickup = problem.limits.max_stops != 0 and mode is not PlanningMode.DELIVERED
    usable = {
        index: offer
        for index, offer in enumerate(problem.offers)
        if offer.stock_quantity is None or offer.stock_quantity >= offer.min_quantity
    }
    places = [shop.place if allows_pickup and shop.windows_s != () else None for shop in problem.shops]
    pickup_demands = {offer.demand for offer in usable.values() if places[offer.shop] is not None}
    split_channels = mode in (PlanningMode.SHORTEST, PlanningMode.FEWEST_STOPS)
    sellers: dict[PlannerSeller, int] = {}
    offers_by_demand: list[list[tuple[int, int]]] = [[] for _ in problem.demands]
    for offer_index, offer in usable.items():
        is_delivery = split_channels and offer.demand not in pickup_demands
        place = None if is_delivery else places[offer.shop]
        methods = () if split_channels and not is_delivery else problem.shops[offer.shop].deliveries
        if place is not None or methods:
            seller = sellers.setdefault(PlannerSeller(offer.shop, place, methods), len(sellers))
            offers_by_demand[offer.demand].append((seller, offer_index))
    return tuple(sellers), tuple(tuple(supply) for supply in offers_by_demand)
