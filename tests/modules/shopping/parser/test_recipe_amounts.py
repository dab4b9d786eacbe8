"""Tests for amounts stated twice and for preparation notes in recipe lines."""

from __future__ import annotations

import pytest

from coopnode.modules.shopping.parser.models import LineQuantity
from coopnode.modules.shopping.parser.parse import parse_list

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("text", "words", "milli", "unit"),
    [
        ("225g/8oz butter", "butter", 225_000, "GRM"),
        ("1.5kg/3lb 5oz flour", "flour", 1_500, "KGM"),
        ("3lb 8oz/1.6kg flour", "flour", 3_500, "LBR"),
        ("500ml/18fl oz milk", "milk", 500_000, "MLT"),
        ("300ml/½ pint stock", "stock", 300_000, "MLT"),
        ("1 cup / 125 g flour", "flour", 250_000, "MLT"),
        ("900g-1.2kg/2-2½lb chicken", "chicken", 1_200, "KGM"),
        ("2 x 400g/14oz tins tomatoes", "tomatoes", 800_000, "GRM"),
        ("2 EL/30 g Zucker", "Zucker", 30_000, "MLT"),
        ("25 cl / 1 tasse de lait", "lait", 25_000, "CLT"),
        ("молоко 2 л", "молоко", 2_000, "LTR"),
        ("1 charger 12V/24V", "charger 12V/24V", 1_000, "C62"),
        ("2 tomatoes, seeds removed", "tomatoes", 2_000, "C62"),
        ("2 onions, about 300 g", "onions", 2_000, "C62"),
        ("1 pepper, stemmed, seeded, and cut into 4 pieces", "pepper", 1_000, "C62"),
        ("4 carrots peeled and cut into 8 sticks", "carrots", 4_000, "C62"),
        ("1 cup herbs, such as mint, dill, and parsley", "herbs", 250_000, "MLT"),
        ("2 boneless, skinless chicken breasts", "boneless, skinless chicken breasts", 2_000, "C62"),
        ("2 Tomaten, Kerne entfernt", "Tomaten", 2_000, "C62"),
        ("3 pommes, épluchées et coupées en 4", "pommes", 3_000, "C62"),
    ],
)
def test_recipe_line_is_one_item_with_one_amount(text: str, words: str, milli: int, unit: str) -> None:
    assert [(line.words, line.quantity) for line in parse_list(text)] == [(words, LineQuantity(milli, unit))]
