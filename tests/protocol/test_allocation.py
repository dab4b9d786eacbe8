"""Allocating an amount exactly, down to the last minor unit."""

from __future__ import annotations

from fractions import Fraction

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol import allocation
from coopnode.protocol.errors import InternalError
from tests.protocol.builders import FAST_SETTINGS

amounts = st.integers(0, 10**9)


@FAST_SETTINGS
@given(amounts, st.lists(st.integers(0, 10**6), min_size=1, max_size=12))
def test_parts_sum_to_total_and_are_within_one_unit_of_share(total: int, weights: list[int]) -> None:
    parts = allocation.allocate_by_weight(total, weights)
    assert sum(parts) == total
    total_weight = sum(weights)
    for part, weight in zip(parts, weights, strict=True):
        share = Fraction(total * weight, total_weight) if total_weight else Fraction(total, len(weights))
        assert abs(part - share) < 1


def test_leftover_units_go_to_largest_remainders() -> None:
    assert allocation.allocate_by_weight(100, [1, 1, 1]) == [34, 33, 33]
    assert allocation.allocate_by_weight(10, [5, 3, 3]) == [4, 3, 3]
    assert allocation.allocate_by_weight(7, [0, 0]) == [4, 3]


def test_invalid_arguments_raise_internal_error() -> None:
    for weights in ([], [1, -1]):
        with pytest.raises(InternalError):
            allocation.allocate_by_weight(5, weights)
