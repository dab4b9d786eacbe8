"""Tests for the environment's random number helpers."""

from __future__ import annotations

import pytest

from coopnode.common.environment import Environment
from tests.support.randomness import seeded_random_bytes

pytestmark = pytest.mark.quick


def test_random_integer_covers_inclusive_range() -> None:
    world = Environment(random_bytes=seeded_random_bytes("numbers"))
    assert {world.random_int(3, 7) for _ in range(200)} == {3, 4, 5, 6, 7}
    assert world.random_int(5, 5) == 5
