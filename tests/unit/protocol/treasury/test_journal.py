"""Tests for the treasury journal: balances and detection of unauthorized spending."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.treasury import journal
from coopnode.protocol.treasury.journal import INCOME_KINDS, JournalEntry, JournalEntryKind
from tests.unit.protocol.builders import FAST_SETTINGS, raises_rejection

POLL = b"p" * 32


def make_journal_entry(kind: str, amount_minor: int = 100, **overrides: Any) -> JournalEntry:
    return journal.parse_journal_entry(
        {"kind": kind, "at_ms": 1, "amount_minor": amount_minor, "currency": "EUR", **overrides}
    )


@FAST_SETTINGS
@given(st.lists(st.tuples(st.sampled_from(list(JournalEntryKind)), st.integers(1, 10**9)), max_size=30))
def test_balance_is_income_minus_expenses(rows: list[tuple[JournalEntryKind, int]]) -> None:
    totals = journal.summarize_journal([make_journal_entry(kind.value, amount) for kind, amount in rows], "EUR", {})
    assert totals.balance_minor == sum(amount if kind in INCOME_KINDS else -amount for kind, amount in rows)


def test_spending_is_authorized_up_to_voted_amount() -> None:
    within_budget = [make_journal_entry("expense", 60, poll=POLL, at_ms=moment) for moment in (2, 1)]
    over_budget, unauthorized = (
        make_journal_entry("expense", 1, poll=POLL, at_ms=3),
        make_journal_entry("expense", 1, at_ms=4),
    )
    budgets = {POLL: (120, "EUR")}
    assert journal.summarize_journal(within_budget, "EUR", budgets).unapproved == ()
    assert journal.summarize_journal([unauthorized, over_budget, *within_budget], "EUR", budgets).unapproved == (
        over_budget,
        unauthorized,
    )
    assert len(journal.summarize_journal(within_budget, "EUR", {POLL: (120, "CHF")}).unapproved) == 2


def test_totals_are_per_currency_and_fees_per_member() -> None:
    rows = [
        make_journal_entry("fee", 70, member=b"a" * 20, month=202611),
        make_journal_entry("fee", 30),
        make_journal_entry("patronage_refund", 10, currency="CHF"),
    ]
    totals = journal.summarize_journal(rows, "EUR", {})
    assert (totals.balance_minor, totals.fees_paid) == (100, {b"a" * 20: 70})
    assert journal.summarize_journal(rows, "CHF", {}).balance_minor == -10


DECEMBER_MS, JANUARY_MS = 1_797_000_000_000, 1_800_000_000_000


def test_payments_count_toward_the_year_they_are_for() -> None:
    rows = [
        make_journal_entry("fee", 500, at_ms=DECEMBER_MS, member=b"a" * 20),
        make_journal_entry("fee", 70, at_ms=JANUARY_MS, member=b"a" * 20, month=202612),
        make_journal_entry("patronage_refund", 100, at_ms=JANUARY_MS, member=b"b" * 20, month=202612),
    ]
    before = journal.summarize_journal(rows, "EUR", {}, 202601, 202612)
    assert (before.balance_minor, before.surplus_minor) == (500, 500)
    assert (before.fees_paid, before.refunded) == ({b"a" * 20: 570}, {b"b" * 20: 100})
    after = journal.summarize_journal(rows, "EUR", {}, 202701, 202712)
    assert (after.balance_minor, after.surplus_minor, after.fees_paid, after.refunded) == (470, 70, {}, {})


def test_voted_budget_cannot_be_reused_next_year() -> None:
    rows = [make_journal_entry("expense", 60, poll=POLL, at_ms=at_ms) for at_ms in (DECEMBER_MS, JANUARY_MS)]
    totals = journal.summarize_journal(rows, "EUR", {POLL: (100, "EUR")}, 202701, 202712)
    assert (totals.unapproved, totals.spent_by_poll) == ((rows[1],), {POLL: 120})


@pytest.mark.parametrize("changes", [{"kind": "loan"}, {"amount_minor": 0}])
def test_invalid_journal_entry_is_rejected(changes: dict[str, Any]) -> None:
    with raises_rejection(RejectionReason.OUT_OF_RANGE):
        make_journal_entry(**{"kind": "fee", **changes})
