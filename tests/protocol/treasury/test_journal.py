"""Tests for the treasury journal: balances and reversals."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.treasury import journal
from coopnode.protocol.treasury.journal import JournalEntry, derive_entry_id
from tests.protocol.builders import raises_rejection

POLL = b"p" * 32


def make_journal_entry(kind: str, amount_minor: int = 100, **overrides: Any) -> JournalEntry:
    return journal.parse_journal_entry(
        {"kind": kind, "at_ms": 1, "amount_minor": amount_minor, "currency": "EUR", **overrides}
    )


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
    assert journal.sum_paid_fees(rows, "EUR", 0, 202611) == {b"a" * 20: 70}
    assert journal.sum_paid_fees(rows, "CHF", 0, 202611) == {}


DECEMBER_MS = 1_797_000_000_000
JANUARY_MS = 1_800_000_000_000


def test_payments_count_toward_the_year_they_are_for() -> None:
    rows = [
        make_journal_entry("fee", 500, at_ms=DECEMBER_MS, member=b"a" * 20),
        make_journal_entry("fee", 70, at_ms=JANUARY_MS, member=b"a" * 20, month=202612),
        make_journal_entry("patronage_refund", 100, at_ms=JANUARY_MS, member=b"b" * 20, month=202612),
    ]
    assert journal.sum_paid_fees(rows, "EUR", 202601, 202612) == {b"a" * 20: 570}
    assert journal.sum_paid_fees(rows, "EUR", 202701, 202712) == {}


def test_voted_budget_cannot_be_reused_next_year() -> None:
    rows = [make_journal_entry("expense", 60, poll=POLL, at_ms=at_ms) for at_ms in (DECEMBER_MS, JANUARY_MS)]
    assert journal.sum_spending(rows, "EUR", 202712) == {POLL: 120}
    assert journal.sum_spending(rows, "EUR", 202612) == {POLL: 60}


def test_entry_that_is_all_tax_is_a_tax_payment() -> None:
    rows = (
        make_journal_entry("contribution", 1_190, tax_minor=190),
        make_journal_entry("expense", 238, tax_minor=38),
        make_journal_entry("expense", 152, tax_minor=999),
        make_journal_entry("rebate", 60, tax_minor=10),
        make_journal_entry("share_payment", 9_000, tax_minor=9_000),
    )
    assert [row.is_tax_payment for row in rows] == [False, False, True, False, False]


@pytest.mark.parametrize("changes", [{"kind": "loan"}, {"amount_minor": 0}])
def test_invalid_journal_entry_is_rejected(changes: dict[str, Any]) -> None:
    with raises_rejection(RejectionReason.OUT_OF_RANGE):
        make_journal_entry(**{"kind": "fee", **changes})


def test_new_country_does_not_apply_to_the_past() -> None:
    details = dict.fromkeys(journal.ISSUER_FIELDS, "") | {"kind": "issuer"}
    rows = [
        (b"t", code.encode(), encode({**details, "country": code, "at_ms": at_ms}))
        for code, at_ms in (("DE", 2), ("AT", 4))
    ]
    built = journal.build_journal(rows, {b"t": [(0, 9)]})
    assert list(map(built.get_country, (1, 3, 4))) == ["", "DE", "AT"]


@pytest.mark.parametrize("tax", [-1, "19", 10**16])
def test_entry_with_an_invalid_tax_counts_as_in_release_0_3(tax: object) -> None:
    assert make_journal_entry("expense", tax_minor=tax).tax_minor == 0


@pytest.mark.parametrize(("stated", "expected_ms"), [(9, 9), (1, 5), ("late", 5)])
def test_entry_is_never_recorded_before_its_date(stated: object, expected_ms: int) -> None:
    record = {"kind": "patronage_refund", "at_ms": 5, "amount_minor": 1, "currency": "EUR", "recorded_ms": stated}
    assert journal.parse_journal_entry(record).recorded_ms == expected_ms
