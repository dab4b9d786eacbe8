"""Tests that monthly statements balance, whatever members report and in whatever order."""

from __future__ import annotations

import hashlib
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.treasury import journal, sales_reports, statements
from coopnode.protocol.treasury.journal import JournalEntry, JournalEntryKind
from coopnode.protocol.treasury.models import RecognizedSale
from coopnode.protocol.treasury.sales_reports import AccountEntry, AccountKey, BilledAmounts
from coopnode.protocol.treasury.statements import MemberStatement, StatementDiscrepancy, StatementRun, match_reports
from tests.protocol.builders import FAST_SETTINGS
from tests.support.reconciliation import book_fees, book_trade

ANNA, BERT, CARA = MEMBERS = tuple(name * 20 for name in (b"a", b"b", b"c"))
NOVEMBER_MS = 1_795_000_000_000
MONTH = 202611
Ledgers = dict[bytes, dict[AccountKey, AccountEntry]]


def make_sale(number: int, seller: bytes, buyer: bytes, billed_minor: int, currency: str = "EUR") -> RecognizedSale:
    sale_id = hashlib.sha256(str(number).encode()).digest()
    billed_minor = 0 if seller == buyer else billed_minor
    return RecognizedSale(sale_id, seller, buyer, seller == buyer, NOVEMBER_MS, currency, 900, 18, billed_minor)


def make_ledgers(*sales: RecognizedSale) -> Ledgers:
    return {member_id: sales_reports.build_account(member_id, sales) for member_id in MEMBERS}


def run_billing(ledgers: Ledgers, *journal_entries: JournalEntry) -> StatementRun:
    booked = book_fees(ledgers)
    for entry in journal_entries:
        statement = booked.setdefault((entry.member_id or b"", entry.currency), MemberStatement())
        if entry.kind in journal.FEE_KINDS:
            statement.fee_paid_minor += entry.signed_minor
        else:
            statement.net_paid_minor += entry.signed_minor
    return book_trade(ledgers, booked, MONTH)


def sum_fees(run: StatementRun, currency: str) -> int:
    return sum(row.fee_minor for (_, code), row in run.statements.items() if code == currency)


def make_journal_entry(
    kind: JournalEntryKind, amount_minor: int, member: bytes = ANNA, **overrides: Any
) -> JournalEntry:
    fields = {"kind": kind.value, "amount_minor": amount_minor, "member": member, "currency": "EUR", "month": MONTH}
    return journal.parse_journal_entry({"at_ms": NOVEMBER_MS, **fields, **overrides})


sales_lists = st.lists(
    st.tuples(
        st.sampled_from(MEMBERS), st.sampled_from(MEMBERS), st.integers(-5_000, 50_000), st.sampled_from(["EUR", "CHF"])
    ),
    max_size=20,
).map(lambda rows: [make_sale(number, *row) for number, row in enumerate(rows)])


@FAST_SETTINGS
@given(sales_lists, sales_lists, st.permutations(MEMBERS))
def test_balances_and_fees_sum_to_zero_despite_false_reports(
    sales: list[RecognizedSale], invented_sales: list[RecognizedSale], order: list[bytes]
) -> None:
    ledgers = make_ledgers(*sales)
    ledgers[BERT] = sales_reports.build_account(BERT, invented_sales)
    result = run_billing({member_id: ledgers[member_id] for member_id in order})
    assert result == run_billing(ledgers), "the result must not depend on member order"
    for currency in ("EUR", "CHF"):
        balances = [
            statement.balance_minor
            for (_, row_currency), statement in result.statements.items()
            if row_currency == currency
        ]
        assert sum(balances) + sum_fees(result, currency) == 0


@FAST_SETTINGS
@given(sales_lists)
def test_honest_statements_have_no_discrepancies_and_can_be_settled(sales: list[RecognizedSale]) -> None:
    ledgers = make_ledgers(*sales)
    result = run_billing(ledgers)
    assert result.discrepancies == ()
    journal_entries = [
        make_journal_entry(kind, minor, member, currency=currency)
        for (member, currency), statement in result.statements.items()
        for kind, minor in statement.get_settlement_entries()
    ]
    after = run_billing(ledgers, *journal_entries)
    assert all(
        statement.outstanding_minor == 0 and not statement.get_settlement_entries()
        for statement in after.statements.values()
    )
    for currency in ("EUR", "CHF"):
        balance_minor = sum(entry.signed_minor for entry in journal_entries if entry.currency == currency)
        paid = journal.sum_paid_fees(journal_entries, currency, 0, journal.MAX_MONTH)
        assert balance_minor == paid.total() == sum_fees(result, currency)


def test_statement_has_agreed_amounts_and_reports_the_remainder() -> None:
    sales = [make_sale(1, ANNA, BERT, 1_000), make_sale(2, ANNA, BERT, 500), make_sale(3, ANNA, BERT, -200)]
    ledgers = make_ledgers(*sales)
    ledgers[BERT] = sales_reports.build_account(BERT, sales[:1])
    result = run_billing(ledgers)
    assert [line.billed for line in result.lines] == [BilledAmounts(1_000, 0)]
    (remainder,) = result.discrepancies
    assert (remainder.seller, remainder.seller_report, remainder.buyer_report) == (
        ANNA,
        BilledAmounts(1_500, 200),
        BilledAmounts(1_000, 0),
    )
    assert run_billing(make_ledgers(*sales)).statements[BERT, "EUR"].balance_minor == -1_300


def test_settlement_separates_the_fee_from_the_rest() -> None:
    ledgers = make_ledgers(make_sale(1, ANNA, BERT, 1_000))
    statement = run_billing(ledgers).statements[ANNA, "EUR"]
    assert (statement.balance_minor, statement.outstanding_minor) == (982, 982)
    assert statement.get_settlement_entries() == [(JournalEntryKind.FEE, 18), (JournalEntryKind.PAYOUT, 1_000)]
    paid = run_billing(
        ledgers, make_journal_entry(JournalEntryKind.FEE, 30), make_journal_entry(JournalEntryKind.PAYMENT, 5)
    ).statements[ANNA, "EUR"]
    assert (paid.outstanding_minor, paid.get_settlement_entries()) == (
        1_017,
        [(JournalEntryKind.FEE_REFUND, 12), (JournalEntryKind.PAYOUT, 1_005)],
    ), "the overpayment is paid back"


def test_billed_amounts_round_trip_through_record() -> None:
    ((_, entry),) = make_ledgers(make_sale(1, ANNA, BERT, 1_000), make_sale(2, BERT, ANNA, -300))[ANNA].items()
    assert (entry.billed_sales, entry.billed_purchases) == (BilledAmounts(1_000, 0), BilledAmounts(0, 300))
    assert sales_reports.parse_account_entry(entry.to_value()) == entry


def test_central_billing_is_off_until_voted_for() -> None:
    assert not statements.is_central_billing_enabled({})
    assert statements.is_central_billing_enabled({"central_billing": "yes"})


def test_buyer_cannot_omit_a_charge_and_collect_its_reversal() -> None:
    seller = b"s" * 20
    buyer = b"b" * 20
    accounts = {
        seller: {
            AccountKey(202611, "EUR", buyer): AccountEntry(billed_sales=BilledAmounts(900, 0)),
            AccountKey(202612, "EUR", buyer): AccountEntry(billed_sales=BilledAmounts(50, 900)),
        },
        buyer: {AccountKey(202612, "EUR", seller): AccountEntry(billed_purchases=BilledAmounts(50, 900))},
    }
    run = book_trade(accounts, {}, 202612)
    assert (run.lines, run.discrepancies) == ((), ())


billed_amounts = st.builds(BilledAmounts, st.integers(0, 9), st.integers(0, 9))


@FAST_SETTINGS
@given(st.lists(st.tuples(billed_amounts, billed_amounts), min_size=1, max_size=4))
def test_neither_side_is_billed_beyond_its_own_report(reports: list[tuple[BilledAmounts, BilledAmounts]]) -> None:
    months = dict(enumerate(reports, 202601))
    accounts = {
        ANNA: {AccountKey(month, "EUR", BERT): AccountEntry(billed_sales=row[0]) for month, row in months.items()},
        BERT: {AccountKey(month, "EUR", ANNA): AccountEntry(billed_purchases=row[1]) for month, row in months.items()},
    }
    lines, _ = match_reports(accounts, 202601)
    for line in lines:
        sold, bought = months[line.month]
        assert min(0, sold.net_minor) <= line.billed.net_minor <= max(0, bought.net_minor)


@pytest.mark.parametrize(("paid_minor", "expected"), [(-100, True), (100, False), (0, False)])
def test_missing_report_reopens_only_a_payout_that_it_would_undo(paid_minor: int, expected: bool) -> None:
    missing = StatementDiscrepancy(202701, "EUR", b"seller", b"buyer", BilledAmounts(100, 0), BilledAmounts(0, 0))
    run = StatementRun({(b"seller", "EUR"): MemberStatement(net_paid_minor=paid_minor)}, (), (missing,))
    assert run.is_reopened(b"seller", "EUR") is expected


def test_collected_money_is_no_sale_as_far_as_both_report_it() -> None:
    collected = RecognizedSale(b"c" * 32, ANNA, BERT, True, NOVEMBER_MS, "EUR", 250, 5, 300)
    ledgers = make_ledgers(make_sale(1, ANNA, BERT, 1_000), collected)
    ((key, entry),) = ledgers[BERT].items()
    for changes, expected in (({}, (1_000, 300)), ({"collected_purchases": "invalid"}, (1_300, 0))):
        ledgers[BERT][key] = sales_reports.parse_account_entry(entry.to_value() | changes)
        (line,) = run_billing(ledgers).lines
        assert (line.sold.net_minor, line.collected.net_minor) == expected


def test_receipt_binds_only_once_all_members_have_upgraded() -> None:
    assert statements.build_quote_fields({"rules_version": 2}) == {}
    assert statements.build_quote_fields({"central_billing": "yes"}) == {"on_statement": True}
    assert statements.build_quote_fields({"central_billing": "yes", "rules_version": 2})["binding_receipt"]
