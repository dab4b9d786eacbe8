"""Totals of lines that have several taxes."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given

from coopnode.protocol.orders.totals import compute_total, get_listing_tax_rate, list_quoted_lines, needs_named_taxes
from tests.conformance.adapters import orders as ours
from tests.conformance.reference import orders as reference
from tests.protocol.orders.strategies import CITY, GST, NAMED_TAX_LINES, PST, SHIPPING_METHODS, STATE


def make_line(price_minor: int, *taxes: Any) -> Any:
    return {"quantity": 1, "unit_price_minor": price_minor, "tax_included": False, "taxes": list(taxes)}


@pytest.mark.parametrize(
    ("lines", "fee_minor", "expected"),
    [
        ([make_line(110, GST, PST)], 0, {"GST": 6, "PST": 8}),  # 12 % would give 13
        ([make_line(110, GST), make_line(110, GST, PST)], 0, {"GST": 11, "PST": 8}),
        ([make_line(125, STATE, CITY)], 0, {"State": 8, "City": 2}),  # 7.81 and 2.5 would give 11
        ([make_line(10_000, STATE, CITY) | {"markdown_minor": 1_000}], 0, {"State": 563, "City": 180}),
        ([make_line(10_000, GST, PST)], 1_000, {"GST": 550, "PST": 700}),
        ([make_line(100, STATE), make_line(9_000, GST) | {"unshipped": True}], 1_500, {"State": 100, "GST": 450}),
    ],
)
def test_each_tax_is_rounded_by_its_own_rule(lines: list[Any], fee_minor: int, expected: dict[str, int]) -> None:
    total = compute_total(list_quoted_lines(lines), {"fee_minor": fee_minor, "tax_included": False})
    assert {part.tax.name: part.tax_minor for part in total.itemized_taxes} == expected
    assert total.total_minor == total.net_minor + sum(expected.values())


@given(NAMED_TAX_LINES, SHIPPING_METHODS)
def test_totals_equal_the_reference(lines: list[Any], method: Any) -> None:
    inputs = {
        "lines": [lines[0] | {"allowance_minor": 500, "markdown_minor": 70}, *lines[1:]],
        "shipping_method": method,
    }
    assert ours.op_order_total(inputs) == reference.op_order_total(inputs)


@pytest.mark.parametrize(
    ("taxes", "has_fee", "expected"),
    [
        ([[STATE, CITY]], True, False),
        ([[GST, PST]], False, True),
        ([[GST, PST | {"tax_bp": 0}]], True, False),
        ([[PST]], False, False),
        ([[PST]], True, True),
        ([[GST], [GST | {"place": "CA-AB"}]], False, True),
    ],
)
def test_one_rate_suffices_unless_rounding_or_shipping_differs(taxes: list[Any], has_fee: bool, expected: bool) -> None:
    assert needs_named_taxes([make_line(1, *row) for row in taxes], has_shipping_fee=has_fee) == expected


def test_listing_has_no_named_taxes() -> None:
    listing: Any = {"tax_bp": 700, "taxes": "an unknown field, which nobody has validated"}
    assert get_listing_tax_rate(listing).rate_bp == 700
