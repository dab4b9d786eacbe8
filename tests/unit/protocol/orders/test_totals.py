"""Order totals: goods, shipping and tax."""

from __future__ import annotations

from fractions import Fraction
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.orders.totals import RateSubtotal, compute_total
from tests.conformance.reference import orders
from tests.unit.protocol.builders import FAST_SETTINGS

RATES = st.sampled_from([None, 0, 550, 700, 1900, 10_000])


def make_line(unit_price_minor: int, tax_bp: int | None = None, **extra: Any) -> dict[str, Any]:
    return {"unit_price_minor": unit_price_minor, **({} if tax_bp is None else {"tax_bp": tax_bp}), **extra}


def test_tax_inclusive_price_is_the_total() -> None:
    totals = compute_total([(make_line(250, 700), 6)])
    assert totals.rates == (RateSubtotal(700, 1_402, 98),)
    assert totals.total_minor == 1_500


def test_tax_is_added_to_tax_exclusive_price() -> None:
    totals = compute_total([(make_line(399, 1_900, tax_included=False), 2)])
    assert (totals.net_minor, totals.tax_minor, totals.total_minor) == (798, 152, 950)


def test_tax_is_rounded_once_per_rate() -> None:
    cheap_line = make_line(10, 500, tax_included=False)
    assert compute_total([(cheap_line, 1)]).tax_minor == 1  # half a cent rounds up
    assert compute_total([(cheap_line, 1)] * 3).tax_minor == 2
    assert compute_total([(cheap_line, 3)]) == compute_total([(cheap_line, 1)] * 3)


def test_shipping_is_taxed_at_its_own_rate() -> None:
    totals = compute_total([(make_line(100, 700), 1)], {"fee_minor": 119, "tax_bp": 1_900})
    assert totals.rates == (RateSubtotal(700, 93, 7), RateSubtotal(1_900, 100, 19))
    assert compute_total([(make_line(100, 700), 1)], {"fee_minor": 0, "tax_bp": 1_900}).total_minor == 100


def test_lines_without_tax_rate_are_grouped_first() -> None:
    assert compute_total([(make_line(100, 0), 1), (make_line(50), 1)]).rates == (
        RateSubtotal(None, 50, 0),
        RateSubtotal(0, 100, 0),
    )


@pytest.mark.parametrize("lines", [[], [(make_line(100, 700), 0)]])
def test_empty_order_totals_zero(lines: list[tuple[dict[str, Any], int]]) -> None:
    totals = compute_total(lines)
    assert (totals.rates, totals.total_minor) == ((), 0)


LINES = st.lists(
    st.tuples(
        st.builds(
            lambda minor, rate, included: make_line(minor, rate, tax_included=included),
            st.integers(0, 10**6),
            RATES,
            st.booleans(),
        ),
        st.integers(0, 1_000),
    ),
    max_size=8,
)


@FAST_SETTINGS
@given(LINES, st.integers(0, 10_000), RATES)
def test_totals_match_reference_and_exact_arithmetic(
    lines: list[tuple[dict[str, Any], int]], fee_minor: int, rate: int
) -> None:
    shipping_method = {"fee_minor": fee_minor, **({} if rate is None else {"tax_bp": rate})}
    totals = compute_total(lines, shipping_method)
    assert [[item.tax_bp, item.net_minor, item.tax_minor] for item in totals.rates] == orders.compute_totals(
        lines, shipping_method
    )
    included = sum(item["unit_price_minor"] * quantity for item, quantity in lines if item["tax_included"]) + fee_minor
    tax_exclusive = [
        (item["unit_price_minor"] * quantity, item.get("tax_bp", 0))
        for item, quantity in lines
        if not item["tax_included"]
    ]
    exact = included + sum(Fraction(amount * (10_000 + tax_bp), 10_000) for amount, tax_bp in tax_exclusive)
    assert abs(totals.total_minor - exact) <= Fraction(len(totals.rates), 2)
    assert totals.total_minor == totals.net_minor + totals.tax_minor
    assert all(item.net_minor >= 0 <= item.tax_minor for item in totals.rates)
