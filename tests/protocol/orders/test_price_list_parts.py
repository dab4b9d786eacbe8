"""Tests for dividing a contract price list into parts."""

from __future__ import annotations

import pytest

from coopnode.protocol.orders import price_lists
from coopnode.protocol.orders.price_lines import PriceLine

pytestmark = pytest.mark.quick


def test_lines_are_split_into_valid_parts_in_order() -> None:
    lines = [PriceLine(f"S{number}", 1, 100 + number) for number in range(price_lists.MAX_PART_LINES + 1)]
    parts = price_lists.encode_parts(lines)
    for part in parts:
        price_lists.check_part(part)
    assert list(map(price_lists.decode_part, parts)) == [lines[:-1], lines[-1:]]
    assert price_lists.encode_parts([]) == []
