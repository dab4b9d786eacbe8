"""Geometry for `macros/charts.html`. Positions are percentages, so that text keeps its size on any screen."""

from __future__ import annotations

import math
from collections.abc import Iterable
from decimal import Decimal


def get_axis_end(values: Iterable[int | Decimal]) -> int:
    """Return a round number that no value exceeds, and whose half is a whole number."""
    highest = max(2, math.ceil(max(values, default=0)))
    step: int = max(2, 10 ** (len(str(highest)) - 1))
    return step * -(-highest // step)


def place_on_ring(index: int, count: int) -> tuple[float, float]:
    """Return (x, y) for one of *count* evenly spaced points around the center, leaving room for labels."""
    angle = math.tau * (index + 0.5) / count if count > 1 else math.tau / 4
    return round(50 + 34 * math.sin(angle), 1), round(50 - 38 * math.cos(angle), 1)
