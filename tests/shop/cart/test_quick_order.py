"""Parsing the lines of a quick order."""

from __future__ import annotations

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.shop.cart import quick_order


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("A 1\n\nM8 x 40  12\nB,2\nC\nD 0,5", [("A", "1"), ("M8 x 40", "12"), ("B", "2"), ("C", "1"), ("D", "0,5")]),
        ("A 7\t3\tAnna\nB; 4\nC,2,Anna", [("A 7", "3", "Anna"), ("B", "4"), ("C", "2", "Anna")]),
        ("Order form\nMenge;Titel;EAN;Artikelnummer\n2;x;123;\n;y;;A\n3;z;456;B", [("123", "2"), ("B", "3")]),
        ("sku,qty,pack\nA,2,6\nB,,6\nC,0,12", [("A", "2")]),
        ('Order form\nsku,name,qty,note\nA,Apples,2\nB,"Beans, dried","1,5",room 4', [("A", "2"), ("B", "1,5")]),
        ("qty,sku\n2,M8 x 40", [("M8 x 40", "2")]),
        ("sku;qty\nA 2,5", [("A", "2,5")]),
        ('"sku","name","qty"\nA,Apples,2', [("A", "2")]),
        ("sku,qty\nA,2,5\nB 3", [("A", "2,5"), ("B", "3")]),
        ("sku;qty\nA;0,00\nB;0.0\nC;0,05\nD;10", [("C", "0,05"), ("D", "10")]),
    ],
)
def test_pasted_lines(text: str, expected: list[tuple[str, ...]]) -> None:
    lines = quick_order.parse_text(text)
    for parsed in (lines, quick_order.parse_text("\n".join(map(str, lines)))):
        assert [tuple(filter(None, (line.code, line.quantity, line.seller))) for line in parsed] == expected


@pytest.mark.parametrize(
    ("text", "error"),
    [(" \n", "at least one"), ("sku,amount\nA,x", "no column"), ("A 1\n" * 1_001, "at most")],
    ids=repr,
)
def test_unusable_text(text: str, error: str) -> None:
    with pytest.raises(InvalidInputError, match=error):
        quick_order.parse_text(text)
