"""The planner's solution: stops, purchases, deliveries and items that could not be bought.

Shops, offers and list items are indexes into the `PurchaserProblem`. `cost_minor` is the value that the planner
minimizes, so a better plan may spend more money.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from msgspec import Struct

from coopnode.modules.shopping.planner.problem import PlanningMode


class ShortfallReason(StrEnum):
    """Why a plan does not buy the full amount of a list item."""

    NO_OFFER = "no_offer"
    """No shop offers it."""
    SOLD_OUT = "sold_out"
    """Total stock is too low, or below the minimum order quantity."""
    OUT_OF_REACH = "out_of_reach"
    """The limits, opening hours or mode rule it out."""
    TOO_EXPENSIVE = "too_expensive"
    """Buying it would cost more than the penalty for leaving it out."""


class PlannedStop(Struct, frozen=True):
    """A visit to a shop. Times are seconds after departure."""

    shop: int
    arrive_s: int
    wait_s: int
    """Time spent waiting for the shop to open."""
    leave_s: int


class PlannedPurchase(Struct, frozen=True):
    """A quantity of packs from one offer."""

    offer: int
    quantity: int
    price_minor: int
    """For the whole quantity."""
    delivered: bool


class PlannedDelivery(Struct, frozen=True):
    """An order shipped by one shop."""

    shop: int
    method: int
    """Index into the shop's `deliveries`."""
    goods_minor: int
    fee_minor: int


class DemandShortfall(Struct, frozen=True):
    """The part of a list item's required amount that the plan does not buy."""

    demand: int
    amount: int
    """In the demand's unit."""
    reason: ShortfallReason


@dataclass(frozen=True, slots=True)
class PurchasePlan:
    """A feasible shopping plan: what to buy where, and the route. It may have no stops or purchases."""

    mode: PlanningMode
    stops: tuple[PlannedStop, ...]
    """In visiting order."""
    purchases: tuple[PlannedPurchase, ...]
    """Sorted by offer."""
    orders: tuple[PlannedDelivery, ...]
    """Sorted by shop."""
    shortfalls: tuple[DemandShortfall, ...]
    """Sorted by demand."""
    goods_minor: int
    delivery_minor: int
    distance_m: int
    duration_s: int
    """Total duration, including service and waiting times."""
    cost_minor: int
    """The objective value under the mode's weights, rounded."""
    bound_minor: int | None
    """A lower bound on `cost_minor` for any plan, if known."""
    is_optimal: bool
    """Whether the plan is proven optimal."""
    engine: str
    """Either "search" or "cp-sat"."""
    elapsed_ms: int
    """Solver run time."""
