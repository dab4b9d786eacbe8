"""Tests for shopping lists in a farm shop, which sells by weight and charges deposits."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from coopnode.modules.shopping import labels, problem_builder, views
from coopnode.modules.shopping.match_models import LineMatch
from coopnode.modules.shopping.planner.problem import PlanningMode
from coopnode.modules.shopping.planner.solve import solve_plan
from coopnode.modules.shopping.trip_itinerary import build_shopping_trip
from coopnode.node.catalog.shipping_terms import ShippingTerms
from tests.modules.shopping.builders import ShoppingScenario, open_scenario
from tests.support.sample_coop import profile_record
from tests.support.web_harness import LocalCoop, listing_record

UNLABELED = {
    "Kartoffeln": "Kartoffeln festkochend",
    "Apfelsaft": "Apfelsaft naturtrüb 1 l",
    "Joghurt": "Joghurt natur 500 g Glas",
}
"""Titles of listings that name no language, as when they are entered by hand."""


def make_record(sku: str, title: str, price_minor: int, **fields: Any) -> Any:
    return listing_record(sku, title, language="de", price_minor=price_minor, currency="EUR", **fields)


def create_coop(path: Path) -> LocalCoop:
    coop = LocalCoop(path)
    farm, rival = coop.create("Hofladen", "Imkerei")
    rival.publish_records(
        [
            profile_record("Imkerei", 480_000_000, country="DE"),
            *(listing_record(text, title, price_minor=200, currency="EUR") for text, title in UNLABELED.items()),
        ]
    )
    farm.publish_records(
        [
            make_record("gouda", "Gouda jung", 1_590, unit="KGM"),
            make_record("berg", "Bergkäse", 2_490, unit="KGM", pack_milli=1_000),
            make_record("tomate", "Tomaten", 490, unit="KGM"),
            make_record("seil", "Seil", 120, unit="MTR", quantity_step=1),
            make_record("mehl", "Weizenmehl 1 kg", 150, unit="KGM"),
            make_record("milch", "Vollmilch 3,8 %, 1 l", 169, unit="C62", deposit_minor=15),
            make_record("eier10", "Eier Freiland, 10 Stück", 420, unit="C62"),
            make_record("eier6", "Eier Freiland, 6 Stück", 270, unit="C62"),
            make_record("honig", "Waldhonig 500 g", 800),
            make_record("niete", "Blindniete", 400, base_quantity=1_000),
        ]
    )
    rival.publish_records([make_record("honig", "Waldhonig 500 g", 1, deposit_minor=999)])
    rival.publish_records([make_record("niete", "Blindniete", 950, unit="C62", pack_milli=1_000_000)])
    coop.sync()
    return coop


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ShoppingScenario]:
    with open_scenario(tmp_path_factory.mktemp("farm"), create_coop) as scenario:
        yield scenario


@pytest.mark.parametrize(
    ("text", "quantity", "cost_minor", "is_doubtful"),
    [
        ("6 Scheiben Gouda", "1 kg", 1_590, True),
        ("1 Stück Bergkäse", "1 kg", 2_490, True),
        ("2 Stück Gouda", "2 kg", 3_180, True),
        ("2 Packungen Gouda", "2 kg", 3_180, True),
        ("Gouda", "1 kg", 1_590, True),
        ("3 Rollen Seil", "3 m", 360, True),
        ("200 g Gouda", "200 g", 318, False),
        ("4 Tomaten", "400 g", 196, False),
        ("2 Weizenmehl", "2 ×", 300, False),
        ("Milch 2", "2 ×", 338, False),
        ("2 Eier Freiland 10 Stück", "2 ×", 840, False),
    ],
)
def test_count_is_never_silently_read_as_a_measure(
    shop: ShoppingScenario, text: str, quantity: str, cost_minor: int, is_doubtful: bool
) -> None:
    match = shop.match_text(text)
    assert match.proposed_product is not None
    offer = match.proposed_product.best_offer
    shown = labels.format_offer_quantity(offer).replace("\u00a0", " ")
    assert (shown, offer.cost_minor, match.is_doubtful) == (quantity, cost_minor, is_doubtful)


@pytest.mark.parametrize("text", UNLABELED)
def test_title_without_a_language_is_read_in_that_of_its_seller(shop: ShoppingScenario, text: str) -> None:
    match = shop.match_text(text)
    assert match.proposed_product is not None
    assert (match.proposed_product.best_offer.listing["title"], match.is_doubtful) == (UNLABELED[text], False)


def test_price_moved_into_the_deposit_wins_neither_list_nor_plan(shop: ShoppingScenario) -> None:
    match = shop.match_text("2 Waldhonig")
    offers = views.serialize_line_match(match).products[0].offers
    assert [(offer.member_name, offer.deposit and offer.deposit.minor) for offer in offers] == [
        ("Hofladen", None),
        ("Imkerei", 1_998),
    ]
    assert plan_delivery(match) == [("Hofladen", 2, 1_600)]


def test_price_per_thousand_is_not_rounded_per_piece(shop: ShoppingScenario) -> None:
    match = shop.match_text("2000 Blindnieten")
    offers = [offer for product in match.products for offer in product.offers]
    assert [offer.cost_minor for offer in offers] == [800, 1_900]
    assert plan_delivery(match) == [("Hofladen", 2_000, 800)]


def plan_delivery(match: LineMatch) -> list[tuple[str, int, int]]:
    """Return the seller, quantity and price of each purchase in the cheapest plan."""
    parcel = ShippingTerms(b"shipping/parcel", "parcel", 500, "EUR")
    trip = problem_builder.build_trip_problem(
        [match],
        lambda member: problem_builder.TripSeller(member, "", None, "", "DE", (parcel,)),
        problem_builder.TripOptions(),
        datetime(2027, 3, 12),  # noqa: DTZ001 - (local time)
    )
    plan = build_shopping_trip(trip, solve_plan(trip.problem, PlanningMode.DELIVERED, iterations=20))
    items = [item for delivery in plan.deliveries for item in delivery.items]
    return [(item.offer.listing["member_name"], item.quantity, item.price_minor) for item in items]
