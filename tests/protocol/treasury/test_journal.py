"""Tests for the treasury journal: balances and reversals."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.treasury import journal
from coopnode.protocol.treasury.journal import INCOME_KINDS, JournalEntry, JournalEntryKind, derive_entry_id
from tests.protocol.builders import FAST_SETTINGS, raises_rejection

POLL = b"p" * 32


def make_journal_entry(kind: str, amount_minor: int = 100, **overrides: Any) -> JournalEntry:
    return journal.parse_journal_entry(
        {"kind": kind, "at_ms": 1, "amount_minor": amount_minor, "currency": "EUR", **overrides}
    )


@FAST_SETTINGS
@given(st.lists(st.tuples(st.sampled_from(list(JournalEntryKind)), st.integers(1, 10**9)), max_size=30))
def test_balance_is_income_minus_expenses(rows: list[tuple[JournalEntryKind, int]]) -> None:
    totals = journal.summarize_journal([make_journal_entry(kind.value, amount) for kind, amount in rows], "EUR")
    assert totals.balance_minor == sum(amount if kind in INCOME_KINDS else -amount for kind, amount in rows)


def test_reversal_voids_a_payment_once_and_cannot_be_reversed() -> None:
    def reverse(key: bytes, at_ms: int) -> dict[str, Any]:
        return {"kind": "reversal", "at_ms": at_ms, "reverses": derive_entry_id(author, key), "description": "typo"}

    author = b"t" * 20
    gift = {"kind": "contribution", "at_ms": 1, "amount_minor": 5, "currency": "EUR"}
    account = {"kind": "bank_account", "at_ms": 2, "name": "Co-op", "iban": "X" * 22, "bic": ""}
    values = {
        b"a": gift,
        b"b": gift,
        b"invalid": gift | {"kind": []},
        b"account": account,
        b"first": reverse(b"a", 2),
        b"second": reverse(b"a", 3),
        b"undo": reverse(b"first", 4),
        b"after the term": reverse(b"b", 10),
    }
    built = journal.build_journal([(author, key, encode(value)) for key, value in values.items()], {author: [(0, 9)]})
    assert [entry.reversal and entry.reversal.at_ms for entry in built.entries] == [2, None]
    assert (built.valid_entries, built.bank_account) == ([built.entries[1]], account)


def test_totals_are_per_currency_and_fees_per_member() -> None:
    rows = [
        make_journal_entry("fee", 70, member=b"a" * 20, month=202611),
        make_journal_entry("fee", 30),
        make_journal_entry("patronage_refund", 10, currency="CHF"),
    ]
    totals = journal.summarize_journal(rows, "EUR")
    assert (totals.balance_minor, totals.fees_paid) == (100, {b"a" * 20: 70})
    assert journal.summarize_journal(rows, "CHF").balance_minor == -10


DECEMBER_MS = 1_797_000_000_000
JANUARY_MS = 1_800_000_000_000


def test_payments_count_toward_the_year_they_are_for() -> None:
    rows = [
        make_journal_entry("fee", 500, at_ms=DECEMBER_MS, member=b"a" * 20),
        make_journal_entry("fee", 70, at_ms=JANUARY_MS, member=b"a" * 20, month=202612),
        make_journal_entry("patronage_refund", 100, at_ms=JANUARY_MS, member=b"b" * 20, month=202612),
    ]
    before = journal.summarize_journal(rows, "EUR", 202601, 202612)
    assert (before.balance_minor, before.fees_paid) == (500, {b"a" * 20: 570})
    after = journal.summarize_journal(rows, "EUR", 202701, 202712)
    assert (after.balance_minor, after.fees_paid) == (470, {})


def test_voted_budget_cannot_be_reused_next_year() -> None:
    rows = [make_journal_entry("expense", 60, poll=POLL, at_ms=at_ms) for at_ms in (DECEMBER_MS, JANUARY_MS)]
    totals = journal.summarize_journal(rows, "EUR", 202701, 202712)
    assert totals.spent_by_poll == {POLL: 120}


@pytest.mark.parametrize("changes", [{"kind": "loan"}, {"amount_minor": 0}])
def test_invalid_journal_entry_is_rejected(changes: dict[str, Any]) -> None:
    with raises_rejection(RejectionReason.OUT_OF_RANGE):
        make_journal_entry(**{"kind": "fee", **changes})
