"""Tests for extracting items from pasted lists, recipes, emails and tables."""

from __future__ import annotations

import pytest

from coopnode.modules.shopping.parser.models import LineQuantity
from coopnode.modules.shopping.parser.parse import parse_list
from tests.modules.shopping.corpus import load_pasted_texts

pytestmark = pytest.mark.quick


def parse_items(text: str) -> list[str]:
    return [line.words for line in parse_list(text)]


EMAIL = """\
From: Ada <ada@example.org>
Subject: tonight

Hi Ben,

could you get these on the way home? We have guests at 7.

- 2 kg of potatoes
- [ ] ½ l cream
- [x] butter
milk, eggs and bread

Thanks!
Ada
--
12 Station Road, tel. 0123 456789
"""
RECIPE = """\
Pfannkuchen

Ein Rezept aus der Küche meiner Tante, das immer gelingt.

Zutaten (für 4 Personen):
250 g Mehl
3 Eier
1/2 l Milch
1 Prise Salz
Butter zum Braten

Zubereitung:
Mehl und Milch verrühren.
2 Stunden ruhen lassen.
"""
BARE_RECIPE = """\
Gâteau au yaourt

Une recette que les enfants savent faire sans aide, ou presque.

1 pot de yaourt
2 pots de sucre
3 œufs

Mélangez le tout et enfournez 30 minutes à 180 °C.

Bon appétit
"""

TITLE = ("Feed store, Tuesday", None)
"""This heading looks like an item, so it is parsed as one and the user has to remove it."""


@pytest.mark.parametrize(("name", "text", "items"), list(load_pasted_texts()))
def test_corpus_texts_yield_expected_items(name: str, text: str, items: list[tuple[str, LineQuantity | None]]) -> None:
    parsed = [(line.words, line.quantity) for line in parse_list(text)]
    assert parsed == ([TITLE, *items] if name == "a list for the farm" else items)


def test_email_yields_only_list_items() -> None:
    assert parse_items(EMAIL) == ["potatoes", "cream", "milk", "eggs", "bread"]


def test_recipe_yields_ingredients() -> None:
    assert parse_items(RECIPE) == ["Mehl", "Eier", "Milch", "Salz", "Butter"]


def test_recipe_without_headings_yields_ingredients() -> None:
    assert parse_items(BARE_RECIPE) == ["yaourt", "sucre", "œufs"]


def test_items_may_follow_heading_on_same_line() -> None:
    assert parse_items("Zutaten: 300 g Kartoffeln, Salz, 150 g Mehl, 125 ml Milch") == [
        "Kartoffeln",
        "Salz",
        "Mehl",
        "Milch",
    ]


def test_quoted_list_is_used_only_as_fallback() -> None:
    assert parse_items("> milk\n> 2 eggs") == ["milk", "eggs"]
    assert parse_items("also bread\n> milk\n> 2 eggs") == ["also bread"]


def test_checked_items_are_skipped_unless_all_are_checked() -> None:
    assert parse_items("☑ milk\n☐ eggs") == ["eggs"]
    assert parse_items("✓ milk\n✓ eggs") == ["milk", "eggs"]


@pytest.mark.parametrize(
    "table",
    [
        "item,qty\nflour,2\nlaid paper,5",
        "Artikel;Menge\nflour;2\nlaid paper;5",
        "flour\t2\nlaid paper\t5",
        "| qty | item |\n|---|---|\n| 2 | flour |\n| 5 | laid paper |",
    ],
)
def test_table_rows_become_lines(table: str) -> None:
    lines = parse_list(table)
    assert [(line.words, line.quantity and line.quantity.milli) for line in lines] == [
        ("flour", 2_000),
        ("laid paper", 5_000),
    ]
    assert all(line.raw in table for line in lines)


@pytest.mark.parametrize(
    ("text", "items"),
    [
        ("milk\t2\neggs\t12\nbread", ["milk", "eggs", "bread"]),
        ("milk;2\nbread\neggs;12", ["milk", "bread", "eggs"]),
        ("bread\nmilk|2\neggs|12", ["bread", "milk", "eggs"]),
        ("item,qty\nmilk,2\nbread\neggs,12", ["milk", "bread", "eggs"]),
        ("Saturday market\nitem,qty\nmilk,2\neggs,12", ["milk", "eggs"]),
        ("Shopping list:\nmilk\t2\neggs\t12", ["milk", "eggs"]),
        ("milk\t2\neggs\t12\nThanks!", ["milk", "eggs"]),
    ],
)
def test_line_without_delimiter_is_kept_unless_it_names_no_item(text: str, items: list[str]) -> None:
    assert parse_items(text) == items


def test_table_may_have_unit_and_note_columns() -> None:
    (line,) = parse_list("Produkt\tAnzahl\tEinheit\tPreis\nSchrauben M6x20\t50\tStück\tmax 10 €")
    assert (line.words, line.note) == ("Schrauben M6x20", "max 10 €")


@pytest.mark.parametrize(
    ("text", "items"),
    [
        ("milk, eggs, bread", ["milk", "eggs", "bread"]),
        ("2 kg flour, 1 l milk", ["flour", "milk"]),
        ("Milch; Eier; Brot", ["Milch", "Eier", "Brot"]),
        ("sel et poivre", ["sel", "poivre"]),
        ("could you bring 2 kg flour and some milk?", ["flour", "milk"]),
        ("Dairy: milk, cheese (any), eggs", ["milk", "cheese", "eggs"]),
        ("bread, sliced cheese, shirt, blue, size L, ham", ["bread", "sliced cheese", "shirt, blue, size L", "ham"]),
        ("shirt, blue", ["shirt, blue"]),
        ("2 onions, finely chopped", ["onions"]),
        ("bolts M8x40, zinc, 50 pieces", ["bolts M8x40, zinc"]),
        ("fish and chips", ["fish and chips"]),
        ("1,5 kg Kartoffeln", ["Kartoffeln"]),
    ],
)
def test_line_is_split_only_when_unambiguous(text: str, items: list[str]) -> None:
    assert parse_items(text) == items


def test_prose_yields_no_items() -> None:
    assert parse_items("Hello!\nWe will be late on Friday, so please start without us.\nBest wishes\nAda") == []


def test_long_product_name_is_not_treated_as_prose() -> None:
    long_name = "Hexagon bolt M10 x 100 mm, steel 8.8, zinc plated, with nut and washer, box of 25"
    assert len(parse_list(f"{long_name}\nCook Top Daily Cleaner\nmilk")) == 3
    assert parse_items("Bake the bread until golden and leave it to cool.\nmilk") == ["milk"]


@pytest.mark.parametrize("separator", [" ", ",", ";", "\t"])
def test_barcode_followed_by_number_is_a_quantity(separator: str) -> None:
    """If joined with the quantity, one barcode in ten would form another valid barcode."""
    lines = parse_list(f"4006381333931{separator}5\n9783161484100{separator}2\n")
    assert [(line.code, line.words, line.quantity) for line in lines] == [
        ("4006381333931", "", LineQuantity(5_000, "C62")),
        ("9783161484100", "", LineQuantity(2_000, "C62")),
    ]


def test_quoted_cell_may_contain_commas() -> None:
    (screws, milk) = parse_list('item,qty\n"Screws, wood 4x40",200\n"Milk, whole",2\n')
    assert (screws.words, screws.quantity) == ("Screws, wood 4x40", LineQuantity(200_000, "C62"))
    assert milk.words == "Milk, whole"


def test_zero_width_characters_are_ignored() -> None:
    (flour, powder) = parse_list("\ufeff2 kg flour\n1 Pck. Back\u00adpulver")
    assert (flour.words, flour.quantity) == ("flour", LineQuantity(2_000, "KGM"))
    assert powder.words == "Backpulver"


def test_text_around_items_is_ignored() -> None:
    text = "Tu peux prendre :\n- du pain\net si tu as le temps, des piles AA (x4).\n\nMerci beaucoup pour tout !\nMarc"
    assert parse_items(text) == ["pain", "piles AA"]
    assert parse_items("2 cups flour\n2. Mix flour and salt; cut in butter.\nPrep: 30 min | Serves 8") == ["flour"]


def test_parsing_stops_after_item_limit() -> None:
    assert 100 < len(parse_list("2 kg flour\n" * 1_000, 100)) < 1_000
    assert len(parse_list("- [x] flour\n" * 500 + "milk", 100)) == 1
