"""Divided rebates and share capital in the journal and on the statements."""

from __future__ import annotations

from fractions import Fraction

from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.treasury.journal import (
    JournalEntry,
    JournalEntryKind,
    RebateDivision,
    TreasuryJournal,
    sum_other_result,
)
from coopnode.protocol.treasury.sales_reports import AccountReconciliation
from coopnode.protocol.treasury.statements import build_statements


@given(
    amount_minor=st.integers(1, 10**15),
    purchases=st.dictionaries(st.binary(min_size=20, max_size=20), st.integers(1, 10**15), min_size=1),
)
def test_parts_add_up_and_are_no_income(amount_minor: int, purchases: dict[bytes, int]) -> None:
    division = RebateDivision(b"", 40 * DAY_MS, purchases)
    entries = [
        JournalEntry(JournalEntryKind.REBATE, 0, amount_minor, "EUR", division=division),
        JournalEntry(JournalEntryKind.SHARE_PAYMENT, 0, 250, "EUR", b"a" * 20),
    ]
    no_trade = AccountReconciliation({}, (), {})
    assert not build_statements({}, no_trade, entries, 197001, 197001).statements
    statements = build_statements({}, no_trade, entries, 197002, 197002).statements
    assert sum(statement.balance_minor for statement in statements.values()) == amount_minor
    for member_id, minor in purchases.items():
        exact = Fraction(amount_minor * minor, sum(purchases.values()))
        assert abs(statements[member_id, "EUR"].balance_minor - exact) < 1
    assert sum_other_result(TreasuryJournal(tuple(entries), None), "EUR", 1970) == 0
