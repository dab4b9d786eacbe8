"""Tests for mapping recipe portions to the products that shops sell."""

from __future__ import annotations

import pytest

from coopnode.modules.shopping.parser.models import LineQuantity
from coopnode.modules.shopping.parser.parse import parse_line
from coopnode.modules.shopping.recipe_lines import list_readings, to_product_line

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("text", "words", "pieces"),
    [
        ("3 cloves garlic", "garlic", None),
        ("2 large cloves garlic", "garlic", None),
        ("2.5cm/1in piece fresh ginger", "fresh ginger", None),
        ("2 Zehe/n Knoblauch", "Knoblauch", None),
        ("3 bay leaves", "bay leaves", None),
        ("Finely grated zest and juice of 2 limes", "limes", 2),
        ("2 große Zehen Knoblauch", "Knoblauch", None),
        ("3 garlic cloves", "garlic", None),
        ("2 gousses d'ail", "ail", None),
        ("3 Knoblauchzehen", "Knoblauch", None),
        ("4 tranches de jambon", "jambon", None),
        ("1 head of lettuce", "lettuce", 1),
        ("2 loaves of rye bread", "rye bread", 2),
        ("3 Stangen Lauch", "Lauch", 3),
        ("juice of 1 lemon", "lemon", 1),
        ("Saft von 2 Zitronen", "Zitronen", 2),
        ("le jus d'un citron", "citron", 1),
        ("jus d'orange", "jus d'orange", None),
        ("head torch", "head torch", None),
        ("stick blender", "stick blender", None),
        ("whole cloves", "whole cloves", None),
        ("2 kg slices", "slices", 0),
        ("M8x40 bolts x 50", "M8x40 bolts", 50),
    ],
)
def test_portion_maps_to_whole_product(text: str, words: str, pieces: int | None) -> None:
    line = parse_line(text)
    assert line is not None
    product = to_product_line(line)
    assert (product.raw, product.words) == (text, words)
    assert product.quantity == {None: None, 0: LineQuantity(2_000, "KGM")}.get(
        pieces, LineQuantity(1_000 * (pieces or 0), "C62")
    )


@pytest.mark.parametrize(
    ("text", "readings"),
    [
        ("400 g chopped tomatoes", ["chopped tomatoes", "tomatoes"]),
        ("100 g finely chopped walnuts", ["walnuts"]),
        ("1 cup peeled and diced apples", ["peeled and diced apples", "apples"]),
        ("3 egg yolks", ["egg yolks", "egg"]),
        ("1 l chicken or vegetable stock", ["chicken stock", "vegetable stock"]),
        ("2 tbsp butter or olive oil", ["butter", "olive oil"]),
        ("50 g fein gehackte Mandeln", ["Mandeln"]),
        ("2 oignons finement émincés", ["oignons"]),
        ("chocolate (no nuts)", ["chocolate (no nuts)"]),
    ],
)
def test_readings_go_from_literal_to_plain(text: str, readings: list[str]) -> None:
    line = parse_line(text)
    assert line is not None
    assert list_readings(line) == readings
