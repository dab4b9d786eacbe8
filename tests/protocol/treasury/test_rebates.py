"""Divided rebates and share capital in the journal and on the statements."""

from __future__ import annotations

from fractions import Fraction

from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.treasury.journal import JournalEntry, JournalEntryKind, RebateDivision


@given(
    amount_minor=st.integers(1, 10**15),
    purchases=st.dictionaries(st.binary(min_size=20, max_size=20), st.integers(1, 10**15), min_size=1),
)
def test_parts_add_up(amount_minor: int, purchases: dict[bytes, int]) -> None:
    division = RebateDivision(b"", 40 * DAY_MS, purchases)
    assert JournalEntry(JournalEntryKind.REBATE, 0, amount_minor, "EUR").divide_rebate() == {}
    parts = JournalEntry(JournalEntryKind.REBATE, 0, amount_minor, "EUR", division=division).divide_rebate()
    assert sum(parts.values()) == amount_minor
    for member_id, minor in purchases.items():
        exact = Fraction(amount_minor * minor, sum(purchases.values()))
        assert abs(parts[member_id] - exact) < 1
