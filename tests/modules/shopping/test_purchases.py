"""Tests for what is proposed for a line, in a shop whose cheaper products have similar titles."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.modules.shopping.match_models import LinePreference, MatchReason
from coopnode.modules.shopping.product_kinds import differ_only_in_pack
from tests.modules.shopping.builders import ShoppingScenario, open_scenario
from tests.support.web_harness import LocalCoop, listing_record

STOCK = {
    "en": (
        *("Battery for Norvik drill D18", "Norvik drill D18 with battery"),
        *("Norvik Pro tool bag", "Norvik Pro tool box", "Norvik Pro tool set"),
        *("Norvik phone S24 128 GB black", "Norvik phone S24+ 128 GB black"),
        *("Adapter HDMI to VGA", "Adapter VGA to HDMI", "HDMI cable 1 m", "HDMI cable 2 m"),
        *('Ball valve brass 1/2"', 'Ball valve brass 1-1/2"', 'Ball valve brass 2-1/2"', 'Ball valve brass 2"'),
        *("German-English dictionary", "English-German dictionary", "Dumbbell 2.5 kg"),
        *("Chocolate with nuts", "Chocolate, dark", "Wheat flour 1 kg", "Butter 250 g", "Walnuts 200 g", "Garlic"),
        *("Tomatoes", "Chopped tomatoes 400 g", "Icing sugar 250 g", "Carrots 1 kg", "Rice 1 lb", "Honey 250 g"),
        *("Eggs, 10 pack", "Sugar-free cola 1 l", "Cola 1 l", "Red peppers", "Black pepper 50 g"),
        *("Velta laptop X12", "Velta laptop X13"),
        *("Steel Lawn Roller", "3 in. Deck Screws (5 lb.-Pack)", "Hammer holster"),
        *("Chili flakes 40 g", "Roquefort 150 g", "Semi skimmed milk 1 l", "Brush for pools", "Wooden brush"),
        *("Roofing nail 1 kg", "Rivet 4 mm, box", "Grommet (250 per bag)", "Toy shovel"),
        *("Raspberries 125 g", "Corn flakes cereal 500 g"),
        *("Ginger Organic Min 150g", "Zesto Kombucha Ginger 330ml", "Zesto Kombucha Ginger 750ml"),
        *("Aloe Handwash 250ml", "Family Bar Soap 4x100g", "Bar Soap 100g", "Olive Bar Soap 100g"),
        *(f"{kind} wrench" for kind in ("Basin", "Strap", "Torque", "Impact", "Lug", "Crowfoot")),
    ),
    "es": ("Dulce de leche 400 g", "Leche entera 1 l"),
    "zh": ("巧克力牛奶", "牛奶 1升"),
    "de": (
        *("Old Barrel Honey 35% 0,7l", "Bärwald Honig 35% 0,7l", "Waldhof Flüssiger Honig 500g"),
        *("Quella Apfel 0,75l", "Apfel Elstar 1kg", "Quella Birne 1l", "Leiter Wandhaken"),
        *(
            "Zorba 1 l",
            "Zorba 200 g",
            "Haferkleie 500 g",
            "Zinksalbe 45 g",
            "Soja Drink 1 l",
            "Pflanzenmargarine 500 g",
        ),
        *("Spiralbohrer HSS 2,5 mm", "Spiralbohrer HSS 5,5 mm", "Spiralbohrer HSS 5 mm", "Mandeln 200 g"),
    ),
    "fr": (
        "Sauce Worcestershire",
        "Oignons 1 kg",
        "Semoule 500 g",
        "Citrons x4",
        "Poulet fermier",
        "Filets de poulet x2",
    ),
    "ar": ("حليب 1 لتر",),
    "ru": ("Молоко 1 л",),
}
"""In order of rising price."""


def create_coop(path: Path) -> LocalCoop:
    coop = LocalCoop(path)
    (shop,) = coop.create("General Store")
    shop.publish_records(
        [
            listing_record(f"{language}-{index}", title, language=language, price_minor=100 + index, currency="EUR")
            for language, titles in STOCK.items()
            for index, title in enumerate(titles)
        ]
    )
    # A wrong barcode makes these two one product.
    shop.publish_records(
        [
            listing_record(sku, title, language="en", gtin="2010000000014", price_minor=price, currency="EUR")
            for sku, title, price in (
                ("lens", "Lens for Acme camera C7", 90),
                ("camera", "Acme camera C7 with lens", 900),
            )
        ]
    )
    return coop


@pytest.fixture(scope="module")
def store(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ShoppingScenario]:
    with open_scenario(tmp_path_factory.mktemp("store"), create_coop) as scenario:
        yield scenario


@pytest.mark.parametrize(
    ("text", "quantity", "title"),
    [
        ("1 Norvik drill D18 with battery", 1, "Norvik drill D18 with battery"),
        ("1 Norvik drill D18", 1, "Norvik drill D18 with battery"),
        ("1 battery for Norvik drill D18", 1, "Battery for Norvik drill D18"),
        ("1 Acme camera C7 with lens", 1, "Acme camera C7 with lens"),
        ("1 Norvik Pro tool set", 1, "Norvik Pro tool set"),
        ("1 Norvik phone S24+ 128 GB black", 1, "Norvik phone S24+ 128 GB black"),
        ("1 Adapter VGA to HDMI", 1, "Adapter VGA to HDMI"),
        ("HDMI cable 2 m", 1, "HDMI cable 2 m"),
        ('1 ball valve 2"', 1, 'Ball valve brass 2"'),
        ('1 ball valve (2")', 1, 'Ball valve brass 2"'),
        ("1 English-German dictionary", 1, "English-German dictionary"),
        ("3 Spiralbohrer 5 mm", 3, "Spiralbohrer HSS 5 mm"),
        ("1.5kg/3lb 5oz flour", 2, "Wheat flour 1 kg"),
        ("225g/8oz butter", 1, "Butter 250 g"),
        ("3 sticks butter", 2, "Butter 250 g"),
        ("100 g finely chopped walnuts", 1, "Walnuts 200 g"),
        ("2 large cloves garlic", 1, "Garlic"),
        ("800 g chopped tomatoes", 2, "Chopped tomatoes 400 g"),
        ("2 cups flour", 1, "Wheat flour 1 kg"),
        ("6 cups flour", 1, "Wheat flour 1 kg"),
        ("4 tsp icing sugar", 1, "Icing sugar 250 g"),
        ("1 cup honey", 2, "Honey 250 g"),
        ("3 carrots", 1, "Carrots 1 kg"),
        ("2 lb rice", 2, "Rice 1 lb"),
        ("3 EL fein gehackte Mandeln", 1, "Mandeln 200 g"),
        ("2 gros oignons émincés", 1, "Oignons 1 kg"),
        ("4 c. à soupe de semoule", 1, "Semoule 500 g"),
        ("Velta laptop X13", 1, "Velta laptop X13"),
        ("2 velta laptops x13", 2, "Velta laptop X13"),
        ("Velta laptop X13 x2", 2, "Velta laptop X13"),
        ("Garlic X2", 2, "Garlic"),
        ("12 eggs", 2, "Eggs, 10 pack"),
        ("cola", 1, "Cola 1 l"),
        ("1 tsp pepper", 1, "Black pepper 50 g"),
        ("torque wrench", 1, "Torque wrench"),
        ("Sojamilch", 1, "Soja Drink 1 l"),
        ("blue cheese", 1, "Roquefort 150 g"),
        ("brush", 1, "Wooden brush"),
        ("cornflakes", 1, "Corn flakes cereal 500 g"),
        ("Pflanzenmagarine", 1, "Pflanzenmargarine 500 g"),
        ("2 filets de poulet", 1, "Filets de poulet x2"),
        ("Honig", 1, "Honey 250 g"),
        ("6 Äpfel", 1, "Apfel Elstar 1kg"),
        ("2 butter", 2, "Butter 250 g"),
        ("3 packs deck screws", 3, "3 in. Deck Screws (5 lb.-Pack)"),
        ("20 x Red peppers", 20, "Red peppers"),
        ("6 citrons", 2, "Citrons x4"),
        ("حليب 2 لتر", 2, "حليب 1 لتر"),
        ("leche", 1, "Leche entera 1 l"),
        ("牛奶", 1, "牛奶 1升"),
        ("молоко 2 л", 2, "Молоко 1 л"),
    ],
)
def test_plan_buys_what_the_line_names(store: ShoppingScenario, text: str, quantity: int, title: str) -> None:
    (product,) = store.match_text(text).acceptable_products
    assert [(offer.quantity, offer.listing["title"]) for offer in product.offers] == [(quantity, title)]


@pytest.mark.parametrize(
    "text",
    [
        '1 ball valve 3"',
        "1 Norvik Pro tool belt",
        "1 HDMI cable 3 m",
        "2 dumbbells 5 kg",
        "1 Norvik phone S25",
        "Velta laptop X14",
        "paint roller",
        "saucisses",
        "hammer",
        "Leiter",
        "Birnen",
        "skimmed milk",
        "Haferkekse",
        "raspberry or other fruit vinegar",
    ],
)
def test_similar_product_is_shown_but_not_bought(store: ShoppingScenario, text: str) -> None:
    match = store.match_text(text)
    assert match.products
    assert match.acceptable_products == ()


def test_converted_amount_is_marked_as_an_estimate(store: ShoppingScenario) -> None:
    assert MatchReason.SIZE_ESTIMATED in store.match_text("2 cups flour").products[0].reasons


@pytest.mark.parametrize(
    ("text", "title"),
    [
        ("chocolate without nuts", "Chocolate, dark"),
        ("100 g zorbled walnuts", "Walnuts 200 g"),
        ("2 tomatoes, seeds removed", "Tomatoes"),
        ("2 peppers", "Red peppers"),
        ("50 deck screws 3 in", "3 in. Deck Screws (5 lb.-Pack)"),
        ("4 deck screws", "3 in. Deck Screws (5 lb.-Pack)"),
        ("10 roofing nails", "Roofing nail"),
        ("40 rivets", "Rivet"),
        ("20 grommets", "Grommet"),
        ("shovel", "Toy shovel"),
        ("ginger", ""),
        ("Zorba", "Zorba"),
        ("Gorgonzola", "Roquefort"),
        ("chili powder", "Chili flakes"),
        ("Zinkcreme", "Zinksalbe"),
    ],
)
def test_doubtful_line_stands_out_and_buys_one_pack(store: ShoppingScenario, text: str, title: str) -> None:
    match = store.match_text(text)
    assert match.is_doubtful or match.choices
    chosen = store.match_line(
        match.line, LinePreference(only=frozenset({(match.proposed_product or match.choices[0]).number}))
    )
    (product,) = chosen.acceptable_products
    assert product.best_offer.listing["title"].startswith(title)
    assert (product.best_offer.quantity, chosen.choices) == (1, ())


@pytest.mark.parametrize(
    ("text", "title"), [("ginger", "Ginger Organic Min 150g"), ("hand soap", "Aloe Handwash 250ml")]
)
def test_other_meaning_is_one_tap_away(store: ShoppingScenario, text: str, title: str) -> None:
    assert title in [product.best_offer.listing["title"] for product in store.match_text(text).alternatives]


RIVALS = {
    "Honey": 9_000,
    "Wildflower honey 500 g": 400,
    "Postcard": 300,
    "A4 paper": 400,
    "Sugar 1 g": 5,
    "Sugar 500 g": 105,
    "Sugar 1 kg": 205,
    "Sugar 25 kg": 2_000,
    "Brown sugar 500 g": 100,
    "Milk 10 ml": 5,
    "Milk 1 l": 105,
    "Saffron 1 g": 500,
    "Saffron 100 g": 30_000,
    **{
        f"{brand} Ground Coffee 250g": 400 - len(brand)
        for brand in ("Alvaro", "Bellmont", "Corvin", "Darlow", "Elmira", "Galdo")
    },
}


@pytest.fixture(scope="module", params=[1, 3], ids=["one seller", "three sellers"])
def rivals(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ShoppingScenario]:
    def create_rivals(path: Path) -> LocalCoop:
        coop = LocalCoop(path)
        shops = coop.create(*("First", "Second", "Third")[: request.param])
        records = [
            listing_record("A4-paper" if title == "Postcard" else str(index), title, price_minor=price, currency="EUR")
            for index, (title, price) in enumerate(RIVALS.items())
        ]
        for index, shop in enumerate(shops):
            shop.publish_records(records[index :: len(shops)])
        coop.sync()
        return coop

    with open_scenario(tmp_path_factory.mktemp("rivals"), create_rivals) as scenario:
        yield scenario


@pytest.mark.parametrize(
    ("text", "titles"),
    [
        ("ground coffee", ["Bellmont Ground Coffee 250g"]),
        ("sugar", ["Sugar 500 g", "Sugar 1 kg", "Sugar 25 kg"]),
        ("1 g sugar", ["Sugar 1 g"]),
        ("milk", ["Milk 1 l"]),
        ("saffron", ["Saffron 1 g", "Saffron 100 g"]),
        ("A4 paper", ["A4 paper"]),
    ],
)
def test_one_product_is_proposed_in_suitable_packs(rivals: ShoppingScenario, text: str, titles: list[str]) -> None:
    match = rivals.match_text(text)
    assert [product.best_offer.listing["title"] for product in match.acceptable_products] == titles
    assert not match.is_doubtful


def test_bare_title_at_a_high_price_is_marked(rivals: ShoppingScenario) -> None:
    match = rivals.match_text("honey")
    assert match.is_doubtful
    assert match.alternatives[0].best_offer.listing["title"] == "Wildflower honey 500 g"


@pytest.mark.parametrize(
    ("title", "other", "is_same"),
    [
        ("Wheat flour 1 kg", "Flour, wheat, 2 lb bag", True),
        ("Bolt M8 x 40, box of 50", "Bolt M8 x 40, box of 100", True),
        ("Bolt M8 x 40, box of 50", "Bolt M8 x 50, box of 40", False),
        ("Milk 3.5% 1 l", "Milk 1.5% 1 l", False),
        ("Vitamin C 500 mg", "Vitamin C 100 mg", False),
        ("Milk chocolate", "Chocolate milk", False),
        ("Chocolate with nuts", "Chocolate without nuts", False),
        ("Tomatoes", "Sun-dried tomatoes", False),
    ],
)
def test_plan_may_change_only_the_pack(title: str, other: str, is_same: bool) -> None:
    assert differ_only_in_pack({"title": title}, {"title": other}) is is_same
