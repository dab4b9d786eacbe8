"""Shipping weights and distances."""

from __future__ import annotations

import pytest

from coopnode.common.measures import DISTANCE, WEIGHT, Measure

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("country", ["DE", "US"])
@pytest.mark.parametrize("measure", [WEIGHT, DISTANCE], ids=["weight", "distance"])
def test_formatted_limit_parses_to_the_same_limit(measure: Measure, country: str) -> None:
    limits = [1, 454, 1_000, 1_125, 2_500, 31_499]
    assert [measure.parse_limit(measure.format_limit(limit, country), country) for limit in limits] == limits
