"""Tests for checking listings against a list line, ranking them, and match confidence."""

from __future__ import annotations

from typing import Any, cast

import pytest

from coopnode.modules.shopping.match_scoring import MatchScore, score_listing
from coopnode.node.catalog.listing_views import ListingView

pytestmark = pytest.mark.quick


def score_title(text: str, title: str, /, **fields: Any) -> MatchScore:
    return score_listing([text], cast(ListingView, {"title": title, **fields}))


@pytest.mark.parametrize(
    ("text", "right", "wrong", "language"),
    [
        ("Norvik drill D18 with battery", "Norvik drill D18 with battery", "Battery for Norvik drill D18", "en"),
        ("battery for Norvik drill D18", "Battery for Norvik drill D18", "Norvik drill D18 with battery", "en"),
        ("Norvik drill", "Norvik drill D18 + battery", "Norvik drill battery", "en"),
        ("drill with battery", "Drill incl. battery", "Drill", "en"),
        ("drill with battery", "Drill with battery", "Drill without battery", "en"),
        ("case for Norvik phone", "Norvik phone case", "Case for Acme phone", "en"),
        ("Lampe mit Akku", "Lampe mit Akku", "Akku für Lampe", "de"),
        ("perceuse avec batterie", "Perceuse avec batterie", "Batterie pour perceuse", "fr"),
        ("Norvik Pro tool set", "Norvik Pro tool set", "Norvik Pro tool bag", "en"),
        ("Acme drill", "Acme drill", "Norvik drill", "en"),
        ("phone S24+", "Phone S24 Plus", "Phone S24", "en"),
        ("phone S24", "Phone S24", "Phone S24+", "en"),
        ("drill D18", "Drill D-18", "Drill D180", "en"),
        ("adapter VGA to HDMI", "VGA to HDMI adapter", "Adapter HDMI to VGA", "en"),
        ("Adapter USB-C auf USB-A", "Adapter USB-C auf USB-A", "Adapter USB-A auf USB-C", "de"),
        ("adapter USB-C to Lightning", "USB-C to Lightning adapter", "Lightning to USB-C adapter", "en"),
        ("converter 12V to 230V", "Converter 12 V to 230 V", "Converter 230 V to 12 V", "en"),
        ("USB-A cable", "USB-A cable", "USB-C cable", "en"),
        ("shirt size L", "Shirt, size L", "Shirt, size S", "en"),
        ("milk chocolate", "Milk chocolate", "Chocolate milk", "en"),
        ('ball valve 2"', "Ball valve brass 2 in.", 'Ball valve brass 1/2"', "en"),
        ('ball valve 1/2"', 'Ball valve 0.5"', 'Ball valve 2-1/2"', "en"),
        ("Spiralbohrer 5 mm", "Spiralbohrer HSS 5,0 mm", "Spiralbohrer HSS 2,5 mm", "de"),
        ("7 inch angle grinder", "Angle grinder 7 in. 15 Amp", "Angle grinder 5 in. 7 Amp", "en"),
        ("M8x50 bolt", "Bolt M8 x 50 mm", "Bolt M8 x 40, box of 50", "en"),
        ("screws 4x40", "Screws 4 x 40 mm", "Screws 40 x 4 mm", "en"),
        ("chocolate without nuts", "Chocolate, dark", "Chocolate with nuts", "en"),
        ("chocolate -nuts", "Nut-free chocolate", "Hazelnut chocolate", "en"),
        ("Schokolade ohne Nüsse", "Schokolade", "Schokolade mit Haselnüssen", "de"),
        ("chocolat sans noisettes", "Chocolat noir", "Chocolat aux noisettes", "fr"),
        ("gluten-free bread", "Bread without gluten", "Bread", "en"),
        ("sugar", "Sugar", "Cola without sugar", "en"),
        ("guitar strings", "Guitar strings, nylon", "Mozzarella String Snacks", "en"),
        ("fish sauce", "Thai fish sauce", "Fish fingers", "en"),
        ("oat milk", "Oat drink", "Whole milk", "en"),
        ("milk", "Vollmilch", "Hafermilch", "de"),
        ("bread", "Rye bread", "Bread knife", "en"),
        ("pain", "Pain complet", "Couteau à pain", "fr"),
        ("reading glasses +1.5", "Reading glasses +1.5", "Reading glasses -1.5", "en"),
        ("sleeping bag -10 °C", "Sleeping bag -10 °C", "Sleeping bag 10 °C", "en"),
        ("bulb 2700K", "Bulb 2700 K", "Bulb 6500 K", "en"),
        ("bulb 2700 K", "Bulb 2700K", "Bulb 6500K", "en"),
        ("C# primer", "C# primer", "C primer", "en"),
        ("taladro Rayo T2", "Taladro Rayo T2 con batería", "Batería para taladro Rayo T2", "es"),
        ("شاي بدون سكر", "شاي بدون سكر", "شاي مع سكر", "ar"),
        ("red shirt", "Shirt, cotton", "Shirt, blue", "en"),
        ("fresh salmon", "Salmon", "Smoked salmon", "en"),
    ],
)
def test_only_the_requested_product_is_bought(text: str, right: str, wrong: str, language: str) -> None:
    assert score_title(text, right, language=language).is_plausible
    score = score_title(text, wrong, language=language)
    assert not score.is_certain
    assert score.confidence < 40


@pytest.mark.parametrize(
    ("line", "title", "missing"),
    [
        ("wheat flour", "Flour, wheat, 1 kg", ()),
        ("brocolli", "Broccoli", ()),
        ("tomatos", "Tomatoes, 500 g", ()),
        ("popcorn", "Pop corn, salted", ()),
        ("Mehl", "Weizenmehl", ()),
        ("bay leaf", "Bay leaves", ()),
        ("bivalve", "Bivalves", ()),
        ("oat milk", "Milk", ("oat",)),
        ("lamp 9 W", "Lamp 4 W", ("9 w",)),
        ("chocolate without nuts", "Chocolate", ("-nuts",)),
    ],
)
def test_missing_words_are_reported(line: str, title: str, missing: tuple[str, ...]) -> None:
    assert score_title(line, title).comparison.missing_words == missing


def test_unknown_word_only_lowers_confidence() -> None:
    known = score_title("walnuts", "Walnuts 200 g")
    unknown = score_title("zorbled walnuts", "Walnuts 200 g")
    assert unknown.is_plausible
    assert unknown.confidence < known.confidence


def test_words_match_brand_tags_text_and_attributes() -> None:
    fields = {"brand": "Lumora", "tags": ["warm"], "text": "For ceilings.", "attributes": {"Base": "E27"}}
    assert score_title("lumora warm ceiling lamp e27", "Lamp", **fields).comparison.missing_words == ()


def test_other_fields_cannot_overrule_the_size_in_the_title() -> None:
    assert not score_title('valve 2"', 'Valve 1/2"', tags=['2"'], text='Also available in 2".').is_plausible


def test_product_code_must_contain_a_digit() -> None:
    assert score_title("KT-4711", "Brush", sku="kt4711").confidence == 100
    assert not score_title("coffee", "Filter coffee machine", sku="coffee").by_code


@pytest.mark.parametrize(("text", "title", "is_same"), [("luz", "Luces", True), ("taza", "Taco", False)])
def test_spanish_c_equals_z_only_where_it_sounds_alike(text: str, title: str, is_same: bool) -> None:
    assert score_title(text, title, language="es").is_certain is is_same


def test_synonym_is_reported() -> None:
    score = score_title("bread rolls", "Brötchen")
    assert score.is_plausible
    assert score.comparison.synonyms == ("Brötchen",)


def test_category_can_name_the_kind_of_product() -> None:
    title = "Carrot 'Nantes 2' - Packet, Organic"
    assert score_title("carrot seeds", title, category=["Garden", "Seeds"]).is_plausible
    assert not score_title("carrot seeds", title, category=["Vegetables and seeds"]).is_plausible


def test_plain_product_and_common_category_rank_first() -> None:
    listings: list[ListingView] = [
        {"title": "Tamarillo nectar", "category": ["Drinks"]},
        {"title": "Sugared tamarillos", "category": ["Candy"]},
        {"title": "Andean tamarillos", "category": ["Fruit"]},
        {"title": "Tamarillos", "category": ["Fruit"]},
    ]
    scores = [score_listing(["tamarillos"], listing) for listing in listings]
    assert sorted(range(4), key=lambda index: -scores[index].log_odds) == [3, 2, 1, 0]


@pytest.mark.parametrize(
    ("text", "title", "seller", "is_certain"),
    [
        ("bike lock", "Folding lock, 90 cm", "Bicycle Workshop", True),
        ("bicycle bell", "Bell, brass", "Ann's Bikes", True),
        ("bike lock", "Folding lock, 90 cm", "Hardware Store", False),
        ("bike lock", "Lock nut M5", "Bicycle Workshop", False),
        ("bike lock", "Door lock", "Bicycle Workshop", False),
        ("almond milk", "Milk", "Almond Tree Farm", False),
    ],
)
def test_sellers_trade_supplies_a_missing_noun(text: str, title: str, seller: str, is_certain: bool) -> None:
    assert score_title(text, title, member_name=seller).is_certain is is_certain
