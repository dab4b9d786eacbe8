"""Tests for the exact allocation of year-end patronage refunds."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.treasury import refunds
from coopnode.protocol.treasury.sales_reports import MemberTotals
from tests.unit.protocol.builders import FAST_SETTINGS

ANNA, BERT, CARA = (name * 20 for name in (b"a", b"b", b"c"))
SUMS = {
    ANNA: MemberTotals(patronage_sales_minor=3_000, patronage_purchases_minor=1_000),
    BERT: MemberTotals(patronage_sales_minor=1_000, patronage_purchases_minor=3_000),
}


@pytest.mark.parametrize(
    ("key", "parts"),
    [
        ("sales", {ANNA: 600, BERT: 200}),
        ("purchases", {ANNA: 200, BERT: 600}),
        ("trade", {ANNA: 400, BERT: 400}),
        ("equal", {ANNA: 267, BERT: 267, CARA: 266}),
        ("none", {}),
    ],
)
def test_voted_key_determines_allocation(key: str, parts: dict[bytes, int]) -> None:
    result = refunds.allocate_surplus(1_000, SUMS, [BERT, CARA, ANNA], {"refund_basis": key, "reserve_bp": 2_000})
    assert result.shares == parts
    assert result.reserve_minor == 1_000 - sum(parts.values())


@FAST_SETTINGS
@given(
    st.integers(-(10**9), 10**9),
    st.sampled_from(["sales", "purchases", "trade", "equal"]),
    st.integers(0, 10_000),
    st.dictionaries(
        st.sampled_from([ANNA, BERT, CARA]), st.builds(MemberTotals, st.integers(-99, 10**6), st.integers(0, 99))
    ),
)
def test_surplus_is_conserved_and_shares_are_positive(
    surplus_minor: int, key: str, reserve_bp: int, sums: dict[bytes, MemberTotals]
) -> None:
    policy: dict[str, int | str] = {"refund_basis": key, "reserve_bp": reserve_bp}
    result = refunds.allocate_surplus(surplus_minor, sums, [ANNA, BERT, CARA], policy)
    assert result.reserve_minor + sum(result.shares.values()) == surplus_minor
    assert all(part > 0 for part in result.shares.values())


def test_surplus_goes_to_reserve_if_nobody_qualifies() -> None:
    result = refunds.allocate_surplus(1_000, {}, [ANNA, BERT], {"refund_basis": "sales", "reserve_bp": 2_000})
    assert (result.reserve_minor, result.shares) == (1_000, {})
