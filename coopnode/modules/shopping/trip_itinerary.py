"""The planner's result as a shopping trip with real shops and products, for display and export.

Times are local to the starting point.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from datetime import datetime, timedelta

from msgspec import Struct

from coopnode.modules.shopping.match_models import LineMatch, MatchedProduct, SellerOffer
from coopnode.modules.shopping.optimality import OptimalityReport
from coopnode.modules.shopping.planner.plan import PlannedStop, PurchasePlan, ShortfallReason
from coopnode.modules.shopping.planner.problem import PlanningMode, PurchaserProblem
from coopnode.modules.shopping.problem_builder import TripProblem, TripSeller
from coopnode.node.catalog.shipping_terms import ShippingTerms


class TripItem(Struct, frozen=True):
    """A product to buy on a shopping trip, with its quantity and price."""

    match: LineMatch
    offer: SellerOffer
    quantity: int
    price_minor: int
    """For the whole quantity."""

    @property
    def product(self) -> MatchedProduct:
        """The matched product that the offer belongs to."""
        return next(product for product in self.match.products if self.offer in product.offers)

    @property
    def replaced_product(self) -> MatchedProduct | None:
        """The product that was shown for the line, if this item is another pack of it with another title."""
        shown = self.match.proposed_product
        if shown is None or self.offer in shown.offers:
            return None
        return None if shown.best_offer.listing["title"] == self.offer.listing["title"] else shown


class TripVisit(Struct, frozen=True):
    """A pickup stop at a shop."""

    seller: TripSeller
    arrival: datetime
    """The opening time, if the buyer would otherwise arrive earlier."""
    departure: datetime
    wait_s: int
    """Time spent waiting for the shop to open, before `arrival`."""
    distance_m: int
    """From the previous place. 0 if the trip starts here."""
    items: tuple[TripItem, ...]


class TripDelivery(Struct, frozen=True):
    """An order to be shipped by one shop."""

    seller: TripSeller
    shipping_terms: ShippingTerms
    fee_minor: int
    items: tuple[TripItem, ...]


class UnfulfilledItem(Struct, frozen=True):
    """A shopping list item that the plan does not buy in full."""

    match: LineMatch
    reason: ShortfallReason
    remainder: int = 0
    """If part of it is bought, the amount that is not, in the unit of `RequiredAmount.amount`."""

    @property
    def is_partial(self) -> bool:
        """Whether part of it is bought."""
        return self.remainder > 0


class ShoppingTrip(Struct, frozen=True):
    """A complete plan of pickups and deliveries."""

    mode: PlanningMode
    currency: str
    earliest_departure: datetime
    """The time from which the trip was planned."""
    departure: datetime
    """Later than `earliest_departure` if that avoids waiting for a shop to open."""
    return_time: datetime
    visits: tuple[TripVisit, ...]
    deliveries: tuple[TripDelivery, ...]
    unfulfilled: tuple[UnfulfilledItem, ...]
    goods_minor: int
    delivery_minor: int
    distance_m: int
    duration_s: int
    is_by_road: bool
    """Whether distances come from a routing server rather than straight lines."""
    optimality: OptimalityReport | None = None
    """None if the exact solver was not run."""
    added_tax_minor: int = 0
    """On net prices."""
    deposit_minor: int = 0
    discount_minor: int = 0
    """What a campaign's code takes off the goods."""

    @property
    def paid_minor(self) -> int:
        """The total paid to the shops."""
        return self.goods_minor - self.discount_minor + self.delivery_minor + self.deposit_minor + self.added_tax_minor

    def is_same_trip(self, other: ShoppingTrip) -> bool:
        """Return whether both plans buy the same goods in the same way, possibly in the opposite direction."""

        def summarize(trip: ShoppingTrip) -> tuple[object, ...]:
            pickups = {visit.seller.member: visit.items for visit in trip.visits}
            return pickups, trip.deliveries, trip.distance_m, trip.duration_s

        return summarize(self) == summarize(other)


def build_shopping_trip(
    trip_problem: TripProblem, plan: PurchasePlan, optimality: OptimalityReport | None = None
) -> ShoppingTrip:
    """Convert the planner's result, which uses integer indexes, to a trip with real shops and products."""
    items: dict[tuple[int, bool], tuple[TripItem, ...]] = defaultdict(tuple)
    for purchase in plan.purchases:  # Offers, and therefore purchases, are in the order of the shopping list.
        supply = trip_problem.problem.offers[purchase.offer]
        _, offer = trip_problem.offers[purchase.offer]
        quantity = purchase.quantity * offer.lot_size
        item = TripItem(trip_problem.matches[supply.demand], offer, quantity, purchase.price_minor)
        items[supply.shop, purchase.delivered] += (item,)
    previous_place = trip_problem.problem.travel.start
    visits = []
    delay_s = unabsorbed_s = find_departure_delay_s(trip_problem.problem, plan.stops)
    for stop in plan.stops:
        wait_s = max(0, stop.wait_s - unabsorbed_s)
        unabsorbed_s = max(0, unabsorbed_s - stop.wait_s)
        place = trip_problem.problem.shops[stop.shop].place
        assert place is not None, "a visited shop has a location"
        distance_m = 0 if previous_place is None else trip_problem.problem.travel.distances_m[previous_place][place]
        arrival = trip_problem.departure + timedelta(seconds=stop.arrive_s + stop.wait_s + unabsorbed_s)
        departure = trip_problem.departure + timedelta(seconds=stop.leave_s + unabsorbed_s)
        visits.append(
            TripVisit(trip_problem.sellers[stop.shop], arrival, departure, wait_s, distance_m, items[stop.shop, False])
        )
        previous_place = place
    deliveries = [
        TripDelivery(
            trip_problem.sellers[order.shop],
            trip_problem.shipping_terms[order.shop][order.method],
            order.fee_minor,
            items[order.shop, True],
        )
        for order in plan.orders
    ]
    unfulfilled = [
        UnfulfilledItem(
            trip_problem.matches[shortfall.demand],
            shortfall.reason,
            shortfall.amount if shortfall.amount < trip_problem.problem.demands[shortfall.demand].amount else 0,
        )
        for shortfall in plan.shortfalls
    ]
    return ShoppingTrip(
        plan.mode,
        trip_problem.currency,
        trip_problem.departure,
        trip_problem.departure + timedelta(seconds=delay_s),
        trip_problem.departure + timedelta(seconds=plan.duration_s),
        tuple(visits),
        tuple(deliveries),
        (*unfulfilled, *(UnfulfilledItem(match, ShortfallReason.NO_OFFER) for match in trip_problem.unavailable)),
        plan.goods_minor,
        plan.delivery_minor,
        plan.distance_m,
        plan.duration_s - delay_s,
        trip_problem.is_by_road,
        optimality,
    )


def find_departure_delay_s(problem: PurchaserProblem, stops: Sequence[PlannedStop]) -> int:
    """Return how much later, in seconds, a trip can start without ending later or missing a closing time.

    This is the route's forward time slack (Savelsbergh 1992), limited to its waiting time and rounded down to minutes.
    """
    waited_s = 0
    limits_s = []
    for stop in stops:
        waited_s += stop.wait_s
        if windows := problem.shops[stop.shop].windows_s:
            closes_s = next(end for _, end in windows if end >= stop.leave_s)
            limits_s.append(waited_s + closes_s - stop.leave_s)
    return min([waited_s, *limits_s]) // 60 * 60
