"""Tests for building a planning problem from list matches and turning the plan into a trip."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from datetime import datetime
from typing import Any
from xml.etree import ElementTree as ET

import pytest

from coopnode.modules.shopping import labels as shopping_labels
from coopnode.modules.shopping import problem_builder, trip_export
from coopnode.modules.shopping.match_models import LineMatch, SellerOffer
from coopnode.modules.shopping.parser.models import LineQuantity
from coopnode.modules.shopping.planner.plan import ShortfallReason
from coopnode.modules.shopping.planner.problem import PlanningMode
from coopnode.modules.shopping.planner.solve import solve_plan
from coopnode.modules.shopping.problem_builder import TravelVehicle, TripOptions, TripProblem, TripSeller
from coopnode.modules.shopping.trip_itinerary import ShoppingTrip, build_shopping_trip
from coopnode.node.catalog.listing_views import require_price
from coopnode.node.catalog.models import SearchLocation
from coopnode.node.catalog.shipping_terms import ShippingTerms
from tests.modules.shopping.builders import ShoppingScenario

pytestmark = pytest.mark.quick


FRIDAY = datetime(2027, 3, 12, 19, 0)  # noqa: DTZ001 - (local time)
HOME = SearchLocation(470_050_000, 83_050_000)
PARCEL = ShippingTerms(b"shipping/parcel", "parcel", 500, "EUR")


@pytest.fixture(scope="module")
def matches(shops: ShoppingScenario) -> list[LineMatch]:
    return [
        shops.match("flour", LineQuantity(2_000, "KGM")),
        shops.match("M8x40 bolts", LineQuantity(60_000, "C62")),
        shops.match("potatoes", LineQuantity(1_500, "KGM")),
        shops.match("printer toner"),
    ]


@pytest.fixture(scope="module")
def get_seller(shops: ShoppingScenario) -> Callable[..., TripSeller]:
    """Return a seller lookup. All shops are open on weekdays from 08:00 to 18:00."""

    def find(member: str, **fields: Any) -> TripSeller:
        details = shops.read(lambda _, catalog: catalog.get_member(bytes.fromhex(member)))
        place = details["profile"]["place"]
        defaults = {"opening_hours": "Mo-Fr 08:00-18:00", "country": "", "shipping_terms": (), **fields}
        return TripSeller(member, details["name"], SearchLocation(place["lat_e7"], place["lon_e7"]), **defaults)

    return find


def build_problem(matches: list[LineMatch], get_seller: Callable[..., TripSeller], **trip: Any) -> TripProblem:
    return problem_builder.build_trip_problem(matches, get_seller, TripOptions(HOME, **trip), FRIDAY)


def plan_trip(problem: TripProblem, mode: PlanningMode = PlanningMode.BEST) -> ShoppingTrip:
    return build_shopping_trip(problem, solve_plan(problem.problem, mode, iterations=300))


def test_trip_lists_stops_purchases_and_missing_items(
    matches: list[LineMatch], get_seller: Callable[..., TripSeller]
) -> None:
    trip = plan_trip(build_problem(matches, get_seller))
    purchases = {shopping_labels.format_trip_item(item) for visit in trip.visits for item in visit.items}
    assert purchases == {
        "2\u00a0× Wheat flour, 1 kg",
        "2\u00a0× Hexagon bolt M8 x 40, box of 50",
        "1.5\u00a0kg Potatoes",
    }
    assert (trip.paid_minor, trip.currency) == (320 + 1_098 + 180, "EUR")
    assert [(item.match.line.raw, item.reason) for item in trip.unfulfilled] == [
        ("printer toner", ShortfallReason.NO_OFFER)
    ]
    assert sum(visit.distance_m for visit in trip.visits) < trip.distance_m, "the total includes the return leg"


def test_shops_are_visited_during_opening_hours(
    matches: list[LineMatch], get_seller: Callable[..., TripSeller]
) -> None:
    trip = plan_trip(build_problem(matches, get_seller))
    assert trip.departure == datetime(2027, 3, 15, 8, 0), "planned on Friday evening; the shops reopen on Monday"  # noqa: DTZ001
    assert all(8 <= visit.arrival.hour < 18 for visit in trip.visits)
    early = plan_trip(build_problem(matches, get_seller, departure=datetime(2027, 3, 15, 7, 50)))  # noqa: DTZ001
    assert early.visits[0].arrival.hour == 8, "an early arrival waits for opening time"


@pytest.mark.parametrize(
    ("mill_hours", "wait_min"),
    [("24/7", 0), ("Mo-Fr 08:00-08:30", 60)],
    ids=["leave later", "the first shop closes"],
)
def test_trip_starts_later_instead_of_waiting(
    matches: list[LineMatch], get_seller: Callable[..., TripSeller], mill_hours: str, wait_min: int
) -> None:
    """The bolt shop opens at 09:30. All shops are at the buyer's door, and a stop takes five minutes."""

    def find(member: str) -> TripSeller:
        seller = replace(get_seller(member), place=HOME)
        return replace(seller, opening_hours=mill_hours if seller.name == "The Mill" else "Mo-Fr 09:30-18:00")

    eight = datetime(2027, 3, 15, 8, 0)  # noqa: DTZ001
    trip = plan_trip(build_problem(matches[1:3], find, departure=eight))
    assert [visit.seller.name for visit in trip.visits] == ["The Mill", "Bolts and More"]
    assert (trip.earliest_departure, f"{trip.return_time:%H:%M}") == (eight, "09:35")
    assert f"{trip.departure:%H:%M}" == f"{trip.visits[0].arrival:%H:%M}" == ("08:25" if wait_min else "09:25")
    assert [visit.wait_s for visit in trip.visits] == [0, 60 * wait_min]
    assert trip.duration_s == 60 * (10 + wait_min)


def test_trip_starts_when_all_items_are_available(
    matches: list[LineMatch], get_seller: Callable[..., TripSeller]
) -> None:
    """The mill is closed on Mondays and is the only source of potatoes."""

    def find(member: str) -> TripSeller:
        seller = get_seller(member)
        return replace(seller, opening_hours="Tu-Sa 06:30-13:00") if seller.name == "The Mill" else seller

    problem = problem_builder.build_trip_problem(matches, find, TripOptions(HOME), datetime(2027, 3, 15, 9, 0))  # noqa: DTZ001
    assert problem.departure == datetime(2027, 3, 16, 8, 0)  # noqa: DTZ001
    trip = plan_trip(problem)
    assert {visit.seller.name for visit in trip.visits} >= {"The Mill", "Bolts and More"}
    late = problem_builder.build_trip_problem(matches, find, TripOptions(HOME), datetime(2027, 3, 16, 12, 45))  # noqa: DTZ001
    assert late.departure == datetime(2027, 3, 17, 8, 0), "the mill closes in 15 minutes"  # noqa: DTZ001


def test_shipped_items_need_no_visit(matches: list[LineMatch], get_seller: Callable[..., TripSeller]) -> None:
    problem = build_problem(matches, lambda member: get_seller(member, shipping_terms=(PARCEL,)))
    trip = plan_trip(problem, PlanningMode.DELIVERED)
    assert not trip.visits
    assert trip.delivery_minor == 500 * len(trip.deliveries) > 0
    assert {parcel.shipping_terms for parcel in trip.deliveries} == {PARCEL}
    near = ShippingTerms(b"x", "bike", 100, "EUR", within_m=500)
    assert not any(build_problem(matches, lambda member: get_seller(member, shipping_terms=(near,))).shipping_terms), (
        "outside the delivery area"
    )
    other = ShippingTerms(b"x", "parcel", 100, "CHF")
    assert not any(build_problem(matches, lambda member: get_seller(member, shipping_terms=(other,))).shipping_terms), (
        "the fee is in another currency"
    )


def test_single_seller_cannot_dictate_currency(matches: list[LineMatch], get_seller: Callable[..., TripSeller]) -> None:
    flour = matches[0]
    product = flour.acceptable_products[0]
    offer = product.offers[0]
    gold = replace(offer, listing=offer.listing | {"price": {**require_price(offer.listing), "currency": "XAU"}})
    flooded = replace(flour, products=(*flour.products, *[replace(product, offers=(gold,))] * 50))
    assert build_problem([flooded, *matches[1:]], get_seller).currency == "EUR"


def test_single_seller_cannot_inflate_item_value(
    matches: list[LineMatch], get_seller: Callable[..., TripSeller]
) -> None:
    flour = matches[0]
    product = flour.acceptable_products[0]
    normal = [replace(product.offers[0], listing=product.offers[0].listing | {"member": name * 40}) for name in "abc"]
    inflated = [*normal[:2], replace(normal[2], cost_minor=10**12)]

    def find(member: str) -> TripSeller:
        mill = get_seller(product.offers[0].listing["member"])
        return replace(mill, member=member, opening_hours="24/7" if member[0] == "c" else "Mo-Fr 08:00-18:00")

    def problem_for(offers: list[SellerOffer]) -> TripProblem:
        match = replace(flour, products=(replace(product, offers=tuple(offers)),))
        return problem_builder.build_trip_problem([match], find, TripOptions(HOME), FRIDAY)

    assert problem_for(inflated).problem.demands == problem_for(normal).problem.demands
    monday = datetime(2027, 3, 15, 8, 0)  # noqa: DTZ001
    assert (problem_for(normal).departure, problem_for(inflated).departure) == (FRIDAY, monday), (
        "the trip is not planned around the overpriced shop's hours"
    )


def test_stop_and_budget_limits_are_respected(matches: list[LineMatch], get_seller: Callable[..., TripSeller]) -> None:
    trip = plan_trip(build_problem(matches, get_seller, max_stops=1))
    assert len(trip.visits) == 1
    assert ShortfallReason.OUT_OF_REACH in {item.reason for item in trip.unfulfilled}
    assert plan_trip(build_problem(matches, get_seller, budget_minor=600)).paid_minor <= 600


def test_walking_takes_longer(matches: list[LineMatch], get_seller: Callable[..., TripSeller]) -> None:
    assert (
        plan_trip(build_problem(matches, get_seller, vehicle=TravelVehicle.FOOT)).duration_s
        > 2 * plan_trip(build_problem(matches, get_seller)).duration_s
    )


def test_large_seller_set_is_reduced_to_best_candidates(matches: list[LineMatch]) -> None:
    (product, offer) = next((product, offer) for product in matches[0].acceptable_products for offer in product.offers)

    def make_candidate(number: int) -> tuple[Any, Any]:
        listing = offer.listing | {"member": f"{number:040x}"}
        return product, replace(offer, listing=listing, cost_minor=1_000 - number, distance_m=number)

    (selected,) = problem_builder._prune_sellers([[make_candidate(number) for number in range(200)]])
    members = {int(item.listing["member"], 16) for _, item in selected}
    assert {0, 1, 2, 3, 196, 197, 198, 199} <= members, "the nearest and the cheapest"
    assert len(members) <= problem_builder.CHEAPEST + problem_builder.NEAREST + problem_builder.WIDEST_COVERAGE
    assert problem_builder._prune_sellers([[make_candidate(1)]]) == [[make_candidate(1)]]


def test_trip_exports_to_gpx_and_icalendar(matches: list[LineMatch], get_seller: Callable[..., TripSeller]) -> None:
    trip = plan_trip(build_problem(matches, get_seller))
    route = ET.fromstring(trip_export.export_gpx(trip, HOME, None))
    names = [item.text for item in route.iter("{http://www.topografix.com/GPX/1/1}name")]
    assert (names[0], names[-1], len(names)) == ("Start", "Home", len(trip.visits) + 2)
    calendar = trip_export.export_icalendar(trip, 1_804_852_800_000)
    assert calendar.count("BEGIN:VEVENT") == len(trip.visits)
    assert f"DTSTART:{trip.visits[0].arrival:%Y%m%dT%H%M%S}\r\n" in calendar
    assert all(len(line.encode()) <= 75 for line in calendar.split("\r\n"))
