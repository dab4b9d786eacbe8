"""Tests for tokens and measures."""

from __future__ import annotations

import pytest

from coopnode.node.catalog.search.measures import Measure, parse_measure
from coopnode.node.catalog.search.tokenizer import tokenize

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("0.5 l, 0,5L, 1/2 Liter, ½ l, 50cl, 500 ml", "500ml " * 6),
        ('2" 2 in. 2-inch 2″ 2 Zoll', "50.8mm " * 5),
        ('1-1/2" 1 1/2 in 1½"', "38.1mm " * 3),
        ("16 oz 1 lb", "453.592g " * 2),
        ("24 in. 2 ft. 2'", "609.6mm " * 3),
        ("Bohrer 2,5 mm", "bohrer 2.5mm"),
        ("1,500 kg 1.500 g 1,500 W 1.375 in 12,000 BTU", "1500g 1500g 1500w 34.925mm 12000 btu"),
        ("6x20mm 6 x 1 l 2x4", "6mm 20mm 6 1000ml 2 4"),
        ("7 in. 15 Amp 16A 18-Volt 3,5% 4.5 cu. ft.", "177.8mm 15amp 16amp 18v 3.5% 127426ml"),
        ("3 in 1 oil, 2 large eggs, 5 a day", "3 in 1 oil 2 large eggs 5 a day"),
        ("S24+ 128 GB D18 3D KT-PMP204 007 salt+pepper", "s24+ 128gb d18 3d kt pmp204 007 salt pepper"),
        ("Men's Acme™ Lápiz", "men acme tm lapiz"),
        ("молоко 2 л", "молоко 2000ml"),
        ("زيت الزيتون عَسَل ٥", "زيت زيتون عسل 5"),
        ("서울우유 牛乳", "서 울 우 유 牛 乳"),
        ("茶 500克 2公斤 1克拉 أرز ٥ كغ", "茶 500g 2000g 1 克 拉 ارز 5000g"),
        ("1/0 0/0", "1 0 0 0"),
    ],
)
def test_tokenize(text: str, expected: str) -> None:
    assert tokenize(text) == expected.split()


def test_parse_measure() -> None:
    assert [parse_measure(token) for token in tokenize("Oil 0,75 l 12 3D")] == [None, Measure(750, "ml"), None, None]
