"""Input model of the traveling purchaser problem: demands, offers, shops and travel costs.

All values are integers: minor units of one currency, meters and seconds. Objects refer to each other by index into the
tuples of `PurchaserProblem`.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from itertools import pairwise

from msgspec import Struct

from coopnode.common.distances import TravelMatrix


class InvalidProblemError(ValueError):
    """The planning problem is inconsistent, which indicates a bug in the caller."""


class PlanningMode(StrEnum):
    """What a shopping plan minimizes, such as cost, distance or the number of stops."""

    BEST = "best"
    """Money, distance, time and stops together, priced by `TravelCosts`."""
    CHEAPEST = "cheapest"
    """Money only: goods, delivery and the cost of the distance."""
    SHORTEST = "shortest"
    """Distance. Only items that cannot be picked up are delivered."""
    FEWEST_STOPS = "fewest_stops"
    """Number of stops. Only items that cannot be picked up are delivered."""
    DELIVERED = "delivered"
    """Money, with delivery only."""


@dataclass(frozen=True, slots=True)
class ItemDemand:
    """The required amount of one shopping list item."""

    amount: int
    """In a unit shared by all its offers, such as grams or pieces. At least 1."""
    penalty_minor: int
    """The penalty for not buying any of it, prorated for partial amounts. A plan omits an item that would cost more."""


class SupplyPriceTier(Struct, frozen=True):
    """The price per pack from a minimum quantity on."""

    min_quantity: int
    price_minor: int


@dataclass(frozen=True, slots=True)
class SupplyOffer:
    """One shop's offer for one shopping list item."""

    demand: int
    shop: int
    pack_size: int
    """In the demand's unit. At least 1."""
    price_tiers: tuple[SupplyPriceTier, ...]
    """By ascending quantity, starting at 1. The highest tier reached applies to all packs."""
    min_quantity: int = 1
    """Minimum order quantity in packs."""
    stock_quantity: int | None = None
    """Packs in stock. None is treated as unlimited."""
    substitution_cost_minor: int = 0
    """Per pack, its deposit and any loss of value. Part of the objective, but not of the price."""


class DeliveryRate(Struct, frozen=True):
    """The fee and thresholds of one shipping method."""

    fee_minor: int
    free_from_minor: int | None = None
    """Order value from which shipping is free."""
    minimum_minor: int = 0
    """Minimum order value."""


@dataclass(frozen=True, slots=True)
class PlannerShop:
    """A shop's location, time windows and shipping methods."""

    place: int | None = None
    """Index into the `TravelMatrix`. None if it cannot be visited."""
    windows_s: tuple[tuple[int, int], ...] | None = None
    """Sorted, non-touching (start, end) windows in seconds after departure.

    A stop must fit within one. None means always open; empty means closed.
    """
    service_time_s: int = 0
    """Duration of a stop."""
    deliveries: tuple[DeliveryRate, ...] = ()


class TravelCosts(Struct, frozen=True):
    """The buyer's cost of distance, time and stops, in minor units."""

    per_km_minor: int = 0
    per_hour_minor: int = 0
    """Applies to travel, service and waiting time."""
    per_stop_minor: int = 0


class PlanLimits(Struct, frozen=True):
    """Constraints on a shopping plan, such as a budget. None means no limit."""

    max_stops: int | None = None
    max_distance_m: int | None = None
    max_duration_s: int | None = None
    budget_minor: int | None = None
    """Covers goods and delivery fees, but not travel."""


@dataclass(frozen=True, slots=True)
class PurchaserProblem:
    """An instance of the traveling purchaser problem."""

    demands: tuple[ItemDemand, ...]
    offers: tuple[SupplyOffer, ...]
    shops: tuple[PlannerShop, ...]
    travel: TravelMatrix = field(default_factory=TravelMatrix)
    costs: TravelCosts = field(default_factory=TravelCosts)
    limits: PlanLimits = field(default_factory=PlanLimits)

    def validate(self) -> None:
        """Raise InvalidProblemError for the first inconsistency found."""
        size = len(self.travel.distances_m)
        if any(
            len(rows) != size for rows in (self.travel.durations_s, *self.travel.distances_m, *self.travel.durations_s)
        ):
            raise InvalidProblemError("the distance and duration matrices must be square and of equal size")
        for name, place in (("start", self.travel.start), ("end", self.travel.end)):
            if place is not None and not 0 <= place < size:
                raise InvalidProblemError(f"the {name} is place {place}, but there are only {size} places")
        if any(
            value < 0 for rows in (self.travel.distances_m, self.travel.durations_s) for row in rows for value in row
        ):
            raise InvalidProblemError("distances and durations must not be negative")
        if min(self.costs.per_km_minor, self.costs.per_hour_minor, self.costs.per_stop_minor) < 0:
            raise InvalidProblemError("travel costs must not be negative")
        for index, demand in enumerate(self.demands):
            if demand.amount < 1 or demand.penalty_minor < 0:
                raise InvalidProblemError(f"demand {index} has an amount below 1 or a negative penalty")
        for index, offer in enumerate(self.offers):
            self._check_offer(f"offer {index}", offer)
        for index, shop in enumerate(self.shops):
            self._check_shop(f"shop {index}", shop)

    def _check_offer(self, name: str, offer: SupplyOffer) -> None:
        if not (0 <= offer.demand < len(self.demands) and 0 <= offer.shop < len(self.shops)):
            raise InvalidProblemError(f"{name} refers to an unknown demand or shop")
        if (
            offer.pack_size < 1
            or offer.min_quantity < 1
            or (offer.stock_quantity or 0) < 0
            or offer.substitution_cost_minor < 0
        ):
            raise InvalidProblemError(f"{name} has a quantity or substitution cost that is too small")
        starts = [tier.min_quantity for tier in offer.price_tiers]
        if not starts or starts[0] != 1 or starts != sorted(set(starts)):
            raise InvalidProblemError(f"{name}: price tiers must start at one pack and be strictly ascending")
        if min(tier.price_minor for tier in offer.price_tiers) < 0:
            raise InvalidProblemError(f"{name} has a negative price")

    def _check_shop(self, name: str, shop: PlannerShop) -> None:
        if shop.place is not None and not 0 <= shop.place < len(self.travel.distances_m):
            raise InvalidProblemError(f"{name} is at a place outside the travel matrix")
        if shop.service_time_s < 0:
            raise InvalidProblemError(f"{name} has a negative service time")
        bounds = [bound for window in shop.windows_s or () for bound in window]
        if any(earlier >= later for earlier, later in pairwise(bounds)):
            raise InvalidProblemError(f"the time windows of {name} are not in order")
        for delivery in shop.deliveries:
            if min(delivery.fee_minor, delivery.minimum_minor, delivery.free_from_minor or 0) < 0:
                raise InvalidProblemError(f"{name} has a negative delivery fee or threshold")
