"""The pricing module: lines, allowances, shipping and tax."""

from __future__ import annotations

from decimal import Decimal
from fractions import Fraction
from typing import Any

import pytest
from hypothesis import given

from coopnode.protocol.decimals import encode_decimal
from coopnode.protocol.orders.bodies import QuoteLine
from coopnode.protocol.orders.totals import OrderTotal, PricedItem, TaxCategory, compute_total, list_quoted_lines
from tests.conformance.reference import orders as reference
from tests.protocol.builders import FAST_SETTINGS
from tests.protocol.orders.strategies import QUOTE_LINES, SHIPPING_METHODS
from tests.protocol.orders.total_checks import assert_follows_en_16931


def make_line(unit_price_minor: int | str, tax_bp: int | str | None = None, **extra: Any) -> Any:
    return {"unit_price_minor": unit_price_minor, **({} if tax_bp is None else {"tax_bp": tax_bp}), **extra}


def list_subtotals(total: OrderTotal) -> list[tuple[str, int | str, int, int]]:
    return [
        (row.tax.category.value, encode_decimal(row.tax.rate_bp), row.net_minor, row.tax_minor)
        for row in total.subtotals
    ]


def test_gross_price_is_the_total() -> None:
    total = compute_total([(make_line(250, 700), 6)])
    assert (list_subtotals(total), total.total_minor) == ([("S", 700, 1_402, 98)], 1_500)


def test_tax_is_added_to_a_net_price() -> None:
    total = compute_total([(make_line(10_000, "887.5", tax_included=False), 2)])
    assert (total.net_minor, total.tax_minor, total.total_minor) == (20_000, 1_775, 21_775)


@pytest.mark.parametrize(
    ("line", "quantity", "amount_minor"),
    [
        (make_line(2_490, 700), Decimal("0.35"), 872),
        (make_line(380, 1_900, base_quantity=100), 250, 950),
        (make_line(380, 1_900, base_quantity=100), 1, 4),
        (make_line("2.5210084"), 10_000, 25_210),
    ],
)
def test_line_amount_is_rounded_once(line: QuoteLine, quantity: int | Decimal, amount_minor: int) -> None:
    assert compute_total([(line, quantity)]).total_minor == amount_minor


def test_tax_is_rounded_once_per_rate() -> None:
    cheap_line = make_line(10, 500, tax_included=False)
    assert compute_total([(cheap_line, 1)]).tax_minor == 1  # half a cent rounds up
    assert compute_total([(cheap_line, 1)] * 3).tax_minor == 2


def test_gross_total_that_no_net_amount_gives_has_a_rounding_amount() -> None:
    total = compute_total([(make_line(11_903, 1_900), 1)])
    assert (total.net_minor, total.tax_minor, total.rounding_minor, total.total_minor) == (10_003, 1_901, -1, 11_903)


def test_shipping_is_taxed_pro_rata() -> None:
    total = compute_total([(make_line(1_070, 700), 1), (make_line(1_190, 1_900), 1)], {"fee_minor": 595})
    assert [(share.tax.rate_bp, share.amount_minor, share.net_minor) for share in total.shipping] == [
        (700, 282, 264),
        (1_900, 313, 263),
    ]
    assert (total.tax_minor, total.total_minor) == (70 + 190 + 68, 2_855)


def test_unknown_tax_is_neither_zero_nor_exempt() -> None:
    total = compute_total([(make_line(100, 0), 1), (make_line(50), 1), (make_line(20, tax_category="E"), 1)])
    assert list_subtotals(total) == [("", 0, 50, 0), ("E", 0, 20, 0), ("Z", 0, 100, 0)]
    assert TaxCategory.UNKNOWN in [part.tax.category for part in total.subtotals]
    assert TaxCategory.UNKNOWN not in [
        part.tax.category for part in compute_total([(make_line(100, 0), 1), (make_line(50), 0)]).subtotals
    ]


def test_shipping_without_goods_has_unknown_tax() -> None:
    assert compute_total([], {"fee_minor": 100}).shipping[0].tax.category is TaxCategory.UNKNOWN


def test_allowance_is_per_unit_and_includes_tax() -> None:
    total = compute_total([(make_line(1_000, 1_900, tax_included=False, allowance_minor=150), 2)])
    assert (total.lines_net_minor, total.allowances_net_minor, total.total_minor) == (2_000, 252, 2_080)


def test_deposit_is_not_part_of_the_goods() -> None:
    lines = [(make_line(107, 700), 10), (make_line(119, 1_900, deposit=True), 10)]
    total = compute_total(lines, {"fee_minor": 107})
    assert (total.goods_net_minor, total.lines_net_minor, total.total_minor) == (1_000, 2_000, 2_367)
    assert [share.tax.rate_bp for share in total.shipping] == [700]


def test_net_price_and_discount_of_a_gross_line() -> None:
    (line,) = compute_total([(make_line(1_071, 1_900, list_price_minor=1_190), 3)]).lines
    assert (line.net_price_minor, line.discount_minor, line.net_minor) == (1_000, 300, 2_700)


@pytest.mark.parametrize("lines", [[], [(make_line(100, 700), 0)]])
def test_empty_order_totals_zero(lines: list[PricedItem]) -> None:
    total = compute_total(lines)
    assert (total.subtotals, total.total_minor) == ((), 0)


@FAST_SETTINGS
@given(QUOTE_LINES, SHIPPING_METHODS)
def test_total_matches_the_reference(lines: list[Any], method: Any) -> None:
    total = compute_total(list_quoted_lines(lines), method)
    rows = reference.compute_totals([(line, Fraction(line["quantity"])) for line in lines], method)
    assert list_subtotals(total) == [tuple(row[:4]) for row in rows]
    assert total.total_minor == reference.grand_total(rows)
    assert total.goods_net_minor == compute_total(list_quoted_lines(lines)).goods_net_minor
    assert_follows_en_16931(total)


@FAST_SETTINGS
@given(QUOTE_LINES)
def test_allowances_never_exceed_the_goods(lines: list[Any]) -> None:
    goods = [line | {"allowance_minor": 10**9} for line in lines if "deposit" not in line]
    total = compute_total(list_quoted_lines(goods))
    assert (total.total_minor, total.net_minor, total.tax_minor) == (0, 0, 0)
    assert_follows_en_16931(total)
