"""Construction of a traveling purchaser problem from product matches.

The planner works only with indexes. `TripProblem` keeps what each index stands for, so that a plan can be mapped back
to shops and products.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from enum import StrEnum

from msgspec import Struct, structs

from coopnode.common import distances
from coopnode.common.distances import GeoPointE7, TravelMatrix
from coopnode.modules.shopping.match_models import SKIP_LINE, LineMatch, MatchedProduct, MatchReason, SellerOffer
from coopnode.modules.shopping.planner import time_windows
from coopnode.modules.shopping.planner.problem import (
    DeliveryRate,
    ItemDemand,
    PlanLimits,
    PlannerShop,
    PurchaserProblem,
    SupplyOffer,
    SupplyPriceTier,
    TravelCosts,
)
from coopnode.node.catalog.models import SearchLocation
from coopnode.node.catalog.shipping_terms import ShippingTerms

SERVICE_TIME_S = 300
"""Time per stop: parking, finding a few items and paying."""
HORIZON = timedelta(hours=14)
"""Longer than any shopping trip."""

# Limits on the shops considered: cheapest and nearest per line, those covering the most lines, and the total. Higher
# limits slow down planning and rarely improve the plan.
CHEAPEST = 8
NEAREST = 4
WIDEST_COVERAGE = 8
MAX_SHOPS = 40

# Penalty for not buying a list item: a multiple of its price plus a fixed amount.
_PENALTY_FACTOR = 5
_BASE_PENALTY_MINOR = 3_000

_LOOKAHEAD = timedelta(days=7)

# A shop counts as usable if it is open at some time in this window after departure.
_WINDOW_START_S = 2_400
_WINDOW_END_S = 4_500


class TravelVehicle(StrEnum):
    """The buyer's means of transport."""

    CAR = "car"
    BIKE = "bike"
    FOOT = "foot"


_SPEED_KMH = {TravelVehicle.CAR: 30, TravelVehicle.BIKE: 14, TravelVehicle.FOOT: 5}
_PER_KM_MINOR = {TravelVehicle.CAR: 30, TravelVehicle.BIKE: 5, TravelVehicle.FOOT: 0}
PER_HOUR_MINOR = 1_000
"""The value of an hour of the buyer's time, in modes that count it."""


class TripOptions(Struct, frozen=True):
    """The buyer's route options, all optional."""

    start: SearchLocation | None = None
    end: SearchLocation | None = None
    """None means returning to the start."""
    departure: datetime | None = None
    """The earliest local time at the start. None picks a time when the shops are open."""
    vehicle: TravelVehicle = TravelVehicle.CAR
    max_stops: int | None = None
    max_distance_m: int | None = None
    max_minutes: int | None = None
    budget_minor: int | None = None
    postcode: str = ""
    """Of the destination, if the buyer entered one."""


@dataclass(frozen=True, slots=True)
class TripSeller:
    """The seller details needed for planning."""

    member: str
    """Member ID in hex."""
    name: str
    place: SearchLocation | None
    opening_hours: str
    country: str
    shipping_terms: tuple[ShippingTerms, ...]
    address: str = ""

    offers_pickup: bool = True


@dataclass(frozen=True, slots=True)
class TripProblem:
    """The planner's input, together with the shops, offers and list lines that its integer indexes stand for."""

    problem: PurchaserProblem
    options: TripOptions
    departure: datetime
    currency: str
    matches: tuple[LineMatch, ...]
    """The match for each demand."""
    offers: tuple[tuple[MatchedProduct, SellerOffer], ...]
    sellers: tuple[TripSeller, ...]
    shipping_terms: tuple[tuple[ShippingTerms, ...], ...]
    """For each seller, the shipping methods that reach the buyer."""
    unavailable: tuple[LineMatch, ...]
    """Lines without an available, priced offer."""
    points: tuple[GeoPointE7, ...]
    """Coordinates of the places in `problem.travel`."""
    is_by_road: bool = False
    """Whether distances come from a routing server rather than an estimate."""
    is_pruned: bool = False
    """Whether shops were pruned to limit the problem size."""

    def with_road_distances(self, matrix: TravelMatrix) -> TripProblem:
        """Return a copy of the planning problem that uses the road distances in *matrix*."""
        travel = structs.replace(self.problem.travel, distances_m=matrix.distances_m, durations_s=matrix.durations_s)
        return replace(self, problem=replace(self.problem, travel=travel), is_by_road=True)


def build_trip_problem(
    matches: Sequence[LineMatch], get_seller: Callable[[str], TripSeller], options: TripOptions, now: datetime
) -> TripProblem:
    """Build the planner's input from the matched lines of a shopping list. *now* is the local time at the start."""
    matches = [match for match in matches if match.preference != SKIP_LINE]
    currency = _choose_currency(matches)
    plannable: list[LineMatch] = []
    choices: list[list[tuple[MatchedProduct, SellerOffer]]] = []
    for match in matches:
        if candidates := list(_iter_candidates(match, currency)):
            plannable.append(match)
            choices.append(candidates)
    pruned = _prune_sellers(choices)
    members = sorted({offer.listing["member"] for candidates in pruned for _, offer in candidates})
    sellers = tuple(map(get_seller, members))
    seller_index = {member: place for place, member in enumerate(members)}
    demands = tuple(_build_demand(match, candidates) for match, candidates in zip(plannable, pruned, strict=True))
    # Ignore the opening hours of shops that are too expensive for any plan.
    sellers_by_demand = [
        [
            sellers[seller_index[listed_offer.listing["member"]]]
            for _, listed_offer in candidates
            if listed_offer.outlay_minor <= demand.penalty_minor
        ]
        for demand, candidates in zip(demands, pruned, strict=True)
    ]
    departure = options.departure or find_departure_time(sellers_by_demand, now)
    offers = []
    chosen = []
    for demand, candidates in enumerate(pruned):
        for product, seller_offer in candidates:
            # One cent per rank breaks ties, so that three lamps at one price are the same model.
            rank = plannable[demand].acceptable_products.index(product)
            offers.append(_build_offer(demand, seller_index[seller_offer.listing["member"]], seller_offer, rank))
            chosen.append((product, seller_offer))
    travel, places, points = _build_travel_matrix(options, sellers)
    home = options.end or options.start
    shipping_terms = tuple(
        tuple(_iter_reachable_methods(seller, home, options.postcode, currency)) for seller in sellers
    )
    shops = tuple(
        _build_shop(seller, place, methods, departure)
        for seller, place, methods in zip(sellers, places, shipping_terms, strict=True)
    )
    costs = TravelCosts(_PER_KM_MINOR[options.vehicle], PER_HOUR_MINOR)
    limits = PlanLimits(
        options.max_stops,
        options.max_distance_m,
        None if options.max_minutes is None else options.max_minutes * 60,
        options.budget_minor,
    )
    return TripProblem(
        PurchaserProblem(demands, tuple(offers), shops, travel, costs, limits),
        options,
        departure,
        currency,
        tuple(plannable),
        tuple(chosen),
        sellers,
        shipping_terms,
        tuple(match for match in matches if match not in plannable),
        points,
        is_pruned=any(len(remaining) < len(candidates) for remaining, candidates in zip(pruned, choices, strict=True))
        or any(
            len(product.offers) < product.seller_count for match in plannable for product in match.acceptable_products
        ),
    )


def find_departure_time(sellers_by_demand: Sequence[Sequence[TripSeller]], now: datetime) -> datetime:
    """Return the earliest time from *now* on at which the most shopping list items are available in open shops.

    *sellers_by_demand* lists the sellers of each item.
    """
    windows: dict[str, Sequence[tuple[int, int]]] = {}
    for seller in {
        seller.member: seller for sellers in sellers_by_demand for seller in sellers if seller.place is not None
    }.values():
        spans = time_windows.compute_opening_windows(seller.opening_hours, now, _LOOKAHEAD, seller.country)
        windows[seller.member] = ((0, 2 * int(_LOOKAHEAD.total_seconds())),) if spans is None else spans
    best = 0
    best_coverage = -1
    for start_s in sorted({0, *(since for spans in windows.values() for since, _ in spans)}):
        # A shop about to close is of no use, but one that opens shortly is.
        first = start_s + _WINDOW_START_S
        last = start_s + _WINDOW_END_S
        open_members = {
            member for member, spans in windows.items() if any(since < last and until > first for since, until in spans)
        }
        coverage = sum(any(seller.member in open_members for seller in sellers) for sellers in sellers_by_demand)
        if coverage > best_coverage:
            best = start_s
            best_coverage = coverage
    return now + timedelta(seconds=best)


# Helpers


def _choose_currency(matches: Iterable[LineMatch]) -> str:
    """Return the currency in which most shopping list lines can be bought, since a plan uses only one.

    Each seller counts once per line, so that one large catalog cannot exclude all other sellers.
    """
    supply: dict[str, set[tuple[int, str]]] = defaultdict(set)
    for demand, match in enumerate(matches):
        for offer in (offer for product in match.acceptable_products for offer in product.offers):
            if price := offer.listing["price"]:
                supply[price["currency"]].add((demand, offer.listing["member"]))

    def weight(name: str) -> tuple[int, int]:
        return len(supply[name]), len({member for _, member in supply[name]})

    return max(sorted(supply), key=weight, default="")


def _iter_candidates(match: LineMatch, currency: str) -> Iterator[tuple[MatchedProduct, SellerOffer]]:
    for product in match.acceptable_products:
        for offer in product.offers:
            price = offer.listing["price"]
            if offer.is_available and price is not None and price["currency"] == currency:
                yield product, offer


def _prune_sellers(
    choices: Sequence[Sequence[tuple[MatchedProduct, SellerOffer]]],
) -> list[list[tuple[MatchedProduct, SellerOffer]]]:
    """Drop sellers that a good plan is unlikely to use, if there are many."""
    coverage: dict[str, set[int]] = defaultdict(set)
    for demand, candidates in enumerate(choices):
        for _, offer in candidates:
            coverage[offer.listing["member"]].add(demand)
    widest = set(sorted(coverage, key=lambda member: (-len(coverage[member]), member))[:WIDEST_COVERAGE])
    picked: list[set[str]] = []
    for candidates in choices:
        cheap = sorted(candidates, key=lambda candidate: candidate[1].outlay_minor)[:CHEAPEST]
        near = sorted(candidates, key=lambda candidate: candidate[1].distance_m or 0)[:NEAREST]
        picked.append({offer.listing["member"] for _, offer in (*cheap, *near)})
    pick_counts = Counter(member for members in picked for member in members)
    best = (
        set(sorted(pick_counts, key=lambda member: (-pick_counts[member] - len(coverage[member]), member))[:MAX_SHOPS])
        | widest
    )
    # Keep the sellers of rare items.
    allowed = [best if best & members else members for members in picked]
    return [
        [candidate for candidate in candidates if candidate[1].listing["member"] in members]
        for candidates, members in zip(choices, allowed, strict=True)
    ]


def _build_offer(demand: int, shop: int, seller_offer: SellerOffer, rank: int) -> SupplyOffer:
    pack = seller_offer.pack
    # A deposit counts against an offer, but not toward a minimum order or free shipping.
    surcharge_minor = rank + seller_offer.deposit_minor * seller_offer.lot_size // seller_offer.quantity
    stock_quantity = seller_offer.stock_quantity
    if (lot_size := seller_offer.lot_size) > 1:
        price = SupplyPriceTier(1, seller_offer.cost_minor or 0)
        lot_count = stock_quantity and stock_quantity // lot_size
        return SupplyOffer(demand, shop, pack.size * lot_size, (price,), 1, lot_count, surcharge_minor)
    tiers = tuple(
        SupplyPriceTier(tier.min_quantity, -(-tier.price_minor // pack.base_quantity)) for tier in pack.price_tiers
    )
    return SupplyOffer(demand, shop, pack.size, tiers, pack.min_quantity, stock_quantity, surcharge_minor)


def _build_demand(match: LineMatch, candidates: Sequence[tuple[MatchedProduct, SellerOffer]]) -> ItemDemand:
    """Build the planner's input for one shopping list line.

    The penalty for not buying the item is based on the sellers' median price.
    """
    costs: dict[str, int] = {}
    for _, offer in candidates:
        member = offer.listing["member"]
        cost = offer.outlay_minor
        costs[member] = min(cost, costs.get(member, cost))
    median = sorted(costs.values())[len(costs) // 2]
    # Kilograms say nothing about a number of bottles, so such a product is bought once.
    amount = 1 if MatchReason.OTHER_MEASURE in candidates[0][0].reasons else match.required.amount
    return ItemDemand(amount, _PENALTY_FACTOR * median + _BASE_PENALTY_MINOR)


def _build_travel_matrix(
    options: TripOptions, sellers: Sequence[TripSeller]
) -> tuple[TravelMatrix, list[int | None], tuple[GeoPointE7, ...]]:
    """Return the travel matrix, each seller's index in it, and the coordinates of all places."""
    ends = [place for place in (options.start, options.end) if place is not None]
    points = [GeoPointE7(place.lat_e7, place.lon_e7) for place in ends]
    places: list[int | None] = []
    for seller in sellers:
        places.append(len(points) if seller.place is not None and seller.offers_pickup else None)
        if seller.place is not None and seller.offers_pickup:
            points.append(GeoPointE7(seller.place.lat_e7, seller.place.lon_e7))
    matrix = distances.estimate_travel_matrix(points, speed_kmh=_SPEED_KMH[options.vehicle])
    start = None if options.start is None else 0
    travel = structs.replace(matrix, start=start, end=start if options.end is None else len(ends) - 1)
    return travel, places, tuple(points)


def _build_shop(
    seller: TripSeller, place: int | None, shipping_terms: Sequence[ShippingTerms], departure: datetime
) -> PlannerShop:
    windows = time_windows.compute_opening_windows(seller.opening_hours, departure, HORIZON, seller.country)
    deliveries = tuple(
        DeliveryRate(method.fee_minor, method.free_from_minor, method.minimum_minor) for method in shipping_terms
    )
    return PlannerShop(place, windows, SERVICE_TIME_S, deliveries)


def _iter_reachable_methods(
    seller: TripSeller, home: SearchLocation | None, postcode: str, currency: str
) -> Iterator[ShippingTerms]:
    distance_m = None
    if home is not None and seller.place is not None:
        ends = (GeoPointE7(place.lat_e7, place.lon_e7) for place in (home, seller.place))
        distance_m = distances.haversine_m(*ends)
    for method in seller.shipping_terms:
        if method.currency == currency and method.can_ship_to(distance_m, "", seller.country, postcode or None):
            yield method
