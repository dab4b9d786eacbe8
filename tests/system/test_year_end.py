"""Three members' books and the co-op's across a year end: one history worked out by hand, and random ones."""

from __future__ import annotations

import csv
import shutil
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, date, timedelta
from io import BytesIO
from pathlib import Path
from random import Random
from typing import Any
from zipfile import ZipFile

import pytest

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import to_date
from coopnode.common.inputs import parse_date_ms
from coopnode.modules.bills.rpc_schemas import IssueBill, ListBills
from coopnode.modules.books.closings import CLOSED_AT_KEY, CLOSED_DAY_KEY
from coopnode.modules.books.rpc_schemas import CloseBooks, ExportBooks, GetBookReport
from coopnode.modules.group_buys.rpc_schemas import ReceiveDelivery
from coopnode.modules.ownership.rpc_schemas import GetAnnualReport
from coopnode.modules.storefronts.rpc_schemas import GrantLicense
from coopnode.modules.trade_accounts.rpc_schemas import AddPrepaidCredit, IssueMonthlyInvoice
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.state.hooks import node_started
from coopnode.protocol.treasury.sales_reports import AccountEntry, AccountKey, GroupBuyFees, SalesTotal
from coopnode.shop.invoices.rpc_schemas import VoidInvoice
from coopnode.shop.orders.rpc_schemas import WriteOffOrder
from coopnode.shop.treasury.reports import compute_clawbacks, compute_refunds
from coopnode.shop.treasury.rpc_schemas import (
    ExportJournal,
    GetStatement,
    GetTreasuryReport,
    MarkStatementPaid,
    RecordJournalEntry,
    ReverseJournalEntry,
)
from tests.modules.bills import billing_coop
from tests.modules.books.bookkeeping import BERLIN, complete, sell_for_cash, set_time
from tests.modules.trade_accounts.trade_environment import set_terms, ship_orders
from tests.shop.treasury.departures import leave
from tests.shop.treasury.raw_records import publish_rows
from tests.shop.treasury.treasury_coop import FLOUR, appoint_treasurer, publish_all_accounts, set_policy
from tests.support.message_recovery import back_up, restore
from tests.system.trading_year import COOP, TradingYear

pytestmark = [pytest.mark.batch, pytest.mark.skipif(not shutil.which("hledger"), reason="hledger is not installed")]

PANS = [{"sku": "PAN", "quantity": 10}]
"""119.00 with 19 %."""
MEMBERS = ("anna", "bert", "cara")
ALWAYS = "2027-01-01..2028-12-31"
MONTHS = ("2027-12", "2028-01", "2028-02")


@pytest.fixture
def year(tmp_path: Path) -> Iterator[TradingYear]:
    yield (trading := TradingYear.create(tmp_path))
    trading.env.net.close()


def test_year_end(year: TradingYear) -> None:
    env = year.env
    assert env.view_order("anna", sell_for_cash(env, items=PANS))["invoices"][0]["number"] == "INV-27-00001"
    advance = sell_for_cash(env, items=PANS, is_handed_over=False)
    debt = env.buy(("PAN", 10))
    set_terms(env, credit_limit="2000", monthly_invoice=True)
    (on_account,) = ship_orders(env, [("PAN", 10)])
    for action in ("shipment", "invoice"):
        env.send_event("anna", debt, action)
    for order in (debt, on_account):
        env.send_event("bert", order, "receive")
    gift = year.record("contribution", "50", name="Bank")
    year.divide_rebate("30")
    year.receive_juice()

    set_time(env, "2028-01-15T09:00Z")
    publish_all_accounts(env.post)
    with pytest.raises(InvalidInputError, match="2027-00004"):
        year.run("anna", CloseBooks, period="2027")
    with pytest.raises(InvalidInputError, match="until you invoice them: anna 2027-12"):
        year.run(COOP, CloseBooks, period="2027")
    year.run("anna", IssueMonthlyInvoice, customer="bert")
    assert year.run("anna", WriteOffOrder, order=debt, date="2027-12-31")["payment"]["status"] == "written_off"
    assert [env.view_order(name, debt)["history"][-1]["action"] for name in MEMBERS[:2]] == ["write_off", "receive"]
    assert env.view_order("bert", debt)["balance_due"]["minor"] == 11_900
    year.run("cara", ReverseJournalEntry, entry=gift, reason="Returned")
    typo = year.record("contribution", "999", name="Bank", date="2027-12-30")
    year.run("cara", ReverseJournalEntry, entry=typo, reason="Typo", backdate=True)
    assert "Valley eG 2027-12" in str(year.run("anna", GetBookReport)["warnings"])
    year.issue_bills("cara", "2027-12")
    closed = {name: year.export(name, "2027") for name in (*MEMBERS, COOP)}
    for name in closed:
        year.run(name, CloseBooks, period="2027")

    set_time(env, "2028-01-15T18:00Z")
    env.send_event("anna", advance, "shipment", status="delivered")
    env.send_event("anna", debt, "confirm_payment", amount_minor=5_950, paid_ms=parse_date_ms("2027-12-30"))
    assert "2028-01-01" in str(env.view_order("anna", debt)["warnings"])
    year.run("bert", ReceiveDelivery, group_buy="far", prices={"juice": "3"}, paid="2028-01-10")
    year.record("contribution", "7", name="Bank", date="2027-12-30")
    year.record("expense", "3.80", tax_amount="3.80", name="Tax office")
    for name in ("anna", "bert"):
        year.run("cara", MarkStatementPaid, member=name, period="2027-12", date="2028-01-14")
    assert {name: year.export(name, "2027") for name in closed} == closed
    check_figures(year)


def test_payment_of_a_supplier_bill_can_be_corrected(year: TradingYear) -> None:
    def list_payments() -> list[tuple[str, str, str]]:
        rows = csv.DictReader(year.export("bert", ALWAYS, "purchases").removeprefix("\ufeff").splitlines())
        return [(row["date"], row["invoice"], row["paid"]) for row in rows if row["type"] == "payment"]

    set_time(year.env, "2027-12-20T09:00Z")
    year.receive_juice()
    set_time(year.env, "2028-01-15T09:00Z")
    year.run("bert", ReceiveDelivery, group_buy="far", paid="2028-01-03")
    year.run("bert", ReceiveDelivery, group_buy="far", paid="2027-12-30")
    assert list_payments() == [("2027-12-30", "FF-1", "23.80")]
    year.run("bert", ReceiveDelivery, group_buy="far", invoice="FF-2")
    assert list_payments() == [("2027-12-30", "FF-2", "23.80")]

    year.run("bert", CloseBooks, period="2027", incomplete=True)
    year.run("bert", ReceiveDelivery, group_buy="far", paid="2028-01-04")
    assert list_payments() == [("2027-12-30", "FF-2", "23.80")]


def test_rebate_that_is_reversed_after_the_closing_leaves_its_statement(year: TradingYear) -> None:
    rebate = year.divide_rebate("30")
    set_time(year.env, "2028-02-03T09:00Z")
    year.run(COOP, CloseBooks, period="2027", incomplete=True)
    year.run("cara", ReverseJournalEntry, entry=rebate, reason="Wrong report")
    statements = (year.run("anna", GetStatement, period=month)["statements"][0] for month in ("2027-12", "2028-02"))
    assert [row["balance"]["minor"] for row in statements] == [1_000, -1_000]
    year.divide_rebate("30")
    (statement,) = year.run("anna", GetStatement, period="2028-02")["statements"]
    assert [item["amount"]["minor"] for item in statement["sections"][0]["items"]] == [-1_000, 1_000]


def test_tax_payment_stays_covered_when_later_input_tax_exceeds_it(year: TradingYear) -> None:
    def list_flagged() -> list[int]:
        (totals,) = year.run("cara", GetTreasuryReport, period="2028")["currencies"]
        return [entry["amount"]["minor"] for entry in totals["excess_entries"]]

    set_time(year.env, "2028-01-10T09:00Z")
    year.record("contribution", "119", tax_amount="19", name="Bank")
    year.record("expense", "19", tax_amount="19", name="Tax office")
    set_time(year.env, "2028-02-10T09:00Z")
    year.record("expense", "238", tax_amount="38", name="Printer", allow_excess=True)
    assert list_flagged() == [23_800]
    year.record("expense", "1", tax_amount="1", name="Tax office", allow_excess=True)
    assert sorted(list_flagged()) == [100, 23_800]


@pytest.mark.parametrize("tax", ["1500", "1499"])
def test_treasurer_cannot_free_money_by_calling_it_tax(year: TradingYear, tax: str) -> None:
    set_time(year.env, "2028-01-10T09:00Z")
    year.record("contribution", "1500", tax_amount=tax, name="Church")
    year.record("contribution", "119", tax_amount="19", name="Bank")
    for amount, payee in (("100", {"name": "A cousin"}), ("19", {"member": "cara"})):
        with pytest.raises(InvalidInputError):
            year.record("expense", amount, tax_amount=amount, **payee)
    year.record("expense", "19", tax_amount="19", name="Tax office")
    year.record("expense", "100", tax_amount="100", name="A cousin", allow_excess=True)
    (totals,) = year.run("cara", GetTreasuryReport, period="2028")["currencies"]
    assert 10_000 in [entry["amount"]["minor"] for entry in totals["excess_entries"]]


@pytest.mark.parametrize("payee", ["Tax office", "Print shop", ""])
def test_members_see_which_expenses_needed_no_vote_because_they_are_tax(year: TradingYear, payee: str) -> None:
    set_time(year.env, "2028-01-10T09:00Z")
    year.record("contribution", "119", tax_amount="19", name="Bank")
    year.record("expense", "19", tax_amount="19", name=payee, description="Leaflets")
    year.record("expense", "11.90", tax_amount="1.90", name="Printer", allow_excess=True)
    (totals,) = year.run("bert", GetTreasuryReport, period="2028")["currencies"]
    kinds = {entry["payee"]: entry["kind"] for entry in totals["entries"]}
    assert kinds == {"Bank": "contribution", payee: "tax_payment", "Printer": "expense"}
    cash_book = year.run("bert", ExportJournal, format="csv", period="2028")["text"]
    assert f"2028-01-10,tax_payment,{payee},-19.00,EUR,Leaflets" in cash_book
    assert "2028-01-10,expense,Printer,-11.90" in cash_book


def test_tax_refund_does_not_lower_what_may_be_paid_later(year: TradingYear) -> None:
    set_time(year.env, "2028-01-10T09:00Z")
    year.record("contribution", "500", name="Church")
    year.record("expense", "238", tax_amount="38", name="Printer", allow_excess=True)
    year.record("contribution", "38", tax_amount="38", name="Tax office")
    set_time(year.env, "2028-02-10T09:00Z")
    year.record("contribution", "119", tax_amount="19", name="Bank")
    year.record("expense", "19", tax_amount="19", name="Tax office")
    (totals,) = year.run("cara", GetTreasuryReport, period="2028")["currencies"]
    assert [entry["amount"]["minor"] for entry in totals["excess_entries"]] == [23_800]


def test_members_open_year_follows_the_coops_closing(year: TradingYear) -> None:
    sell_for_cash(year.env, items=PANS)
    publish_all_accounts(year.env.post)
    rebate = year.divide_rebate("30")
    set_time(year.env, "2028-01-08T09:00Z")
    year.run(COOP, CloseBooks, period="2027", incomplete=True)
    before = year.export("anna", "2027")
    with pytest.raises(InvalidInputError, match="2027 are closed"):
        year.run("cara", ReverseJournalEntry, entry=rebate, reason="Wrong", backdate=True)
    year.issue_bills("cara", "2027-12")
    late = year.run("cara", RecordJournalEntry, kind="fee", amount="5.95", member="anna", date="2027-12-30")
    assert "2028-01-01" in str(late["warning"])
    assert year.export("anna", "2027") == before
    assert year.ask_hledger("anna", ALWAYS)["Assets:Co-op clearing account"] == 1_000


def test_what_is_entered_in_january_leaves_deliveries_in_december(year: TradingYear) -> None:
    env = year.env
    limit = {"max_total_minor": 11_900, "currency": "EUR", "shipping_method": "pick-up", "payment_method": "pickup"}
    orders = [env.buy(("PAN", 10), price_limit=limit) for _ in range(7)]
    received, completed, handed_over, packed, in_january, unpacked, shipped = orders
    for order in orders[:5]:
        env.send_event("anna", order, "shipment", status="ready")
    for order in (received, handed_over):
        env.send_event("bert", order, "receive")
    env.send_event("anna", completed, "complete")

    set_time(env, "2028-01-04T09:00Z")
    for order in (received, completed):
        env.send_event("anna", order, "confirm_payment")
    env.send_event("anna", handed_over, "shipment", shipment=1, status="delivered")
    for order, day in ((packed, "2027-12-31"), (unpacked, "2027-12-31"), (in_january, "2028-01-01")):
        env.send_event("anna", order, "confirm_payment", paid_ms=parse_date_ms(day))
    for day in ("2026-12-31", "2028-01-05"):
        with pytest.raises(InvalidInputError, match="shipping date"):
            env.send_event("anna", shipped, "shipment", shipped_ms=parse_date_ms(day))
    env.send_event("anna", shipped, "shipment", shipped_ms=parse_date_ms("2027-12-31"))
    complete(env, ALWAYS)
    assert [year.ask_hledger("anna", period)["Income"] for period in ("2027", "2028")] == [-60_000, -10_000]
    assert year.ask_hledger("bert", "2027")["Expenses:Purchases"] == 60_000


def test_top_up_has_its_own_date_unless_that_is_closed(year: TradingYear) -> None:
    set_terms(year.env, credit_limit="0")
    set_time(year.env, "2028-01-04T09:00Z")
    year.run("anna", AddPrepaidCredit, customer="bert", amount="50", date="2027-12-31")
    assert year.ask_hledger("bert", "2027")["Assets:Prepaid credit"] == 5_000
    year.run("anna", CloseBooks, period="2027")
    year.run("anna", AddPrepaidCredit, customer="bert", amount="50", date="2027-12-31")
    assert [year.ask_hledger("anna", period)["Assets"] for period in ("2027", ALWAYS)] == [5_000, 10_000]


def test_rounding_stays_with_its_rate(year: TradingYear) -> None:
    for sku, price_minor, tax_bp in (("TEA", 1_070, 700), ("MUG", 1_400, 1_900)):
        year.run(
            "anna",
            AddListing,
            sku=sku,
            listing={**FLOUR, "price_minor": price_minor, "tax_bp": tax_bp},
            quantity_milli=10**6,
        )
    sell_for_cash(year.env, items=[{"sku": sku, "quantity": 1} for sku in ("TEA", "MUG")])
    sales = year.export("anna", "2027", "sales")
    assert "10.00,0.70,0.00,10.70" in sales
    assert "11.76,2.23,0.01,14.00" in sales


def test_statement_lists_items_that_cancel_out(year: TradingYear) -> None:
    year.env.send_event("anna", sell_for_cash(year.env, items=PANS), "receive_return", lines=[[0, 10]])
    (statement,) = year.run("anna", GetStatement, period="2027-12")["statements"]
    assert sorted(item["amount"]["minor"] for item in statement["sections"][0]["items"]) == [-595, 595]


def test_report_names_the_order_that_is_on_next_years_statement(year: TradingYear) -> None:
    set_policy(year.env.net, "central_billing", "yes")
    set_time(year.env, "2027-12-29T09:00Z")
    order = year.env.buy(("PAN", 10))
    for action in ("shipment", "invoice"):
        year.env.send_event("anna", order, action)
    set_time(year.env, "2028-01-03T09:00Z")
    year.env.send_event("bert", order, "receive")
    for name, amount in (("anna", "119.00"), ("bert", "-119.00")):
        assert f"2027-00001 ({amount} EUR)" in str(year.run(name, GetBookReport, period="2027")["warnings"])
        assert "clearing account" not in str(year.run(name, GetBookReport, period="2028")["warnings"])


def check_figures(year: TradingYear) -> None:
    """Three sales and an advance of 100.00 each bear a fee of 23.80, of which 3.80 is tax."""
    old, new = (year.get_tables("anna", period) for period in ("2027", "2028"))
    assert (old["tax"], new["tax"][0][3:]) == ([("Germany", "Taxable", "19", 40_000, 7_600)], (0, 0))
    assert (old["bad_debts"][0][4:], new["bad_debts"][0][4:]) == ((10_000, 0, 1_900), (0, 5_000, -950))
    assert (old["result"], new["result"]) == ([("EUR", 31_000, 12_000, 19_000)], [("EUR", 15_000, 0, 15_000)])
    assert (new["balance"], new["advances"]) == ([("EUR", 11_900)], [])
    old, new = (year.get_tables("bert", period) for period in ("2027", "2028"))
    # The monthly invoice came in January, and with it the right to deduct 19.00.
    assert (old["purchases"][0][3:], new["purchases"][0][3:]) == (
        (22_000, 4_180, -1_900, 2_280),
        (1_000, 190, 1_900, 2_090),
    )
    assert year.get_tables("anna", "2027")["tax_due"] == [("Germany", 7_600, 0, 7_600, 5_700)]
    balances = year.ask_hledger(COOP, ALWAYS)
    assert not any(account.startswith("Liabilities:Tax") for account in balances)
    assert year.get_tables(COOP, "2028")["tax_due"] == []
    assert year.export("anna", "2028", "journal").count("Valley eG,assets:money") == 1
    assert year.export(COOP, "2028", "journal").count("anna,assets:treasury") == 1
    assert year.get_tables("bert", ALWAYS)["pending_input_tax"] == []
    assert "Assets:Treasury  80.00 EUR" in year.export(COOP, "2028").split("\n\n")[1]
    assert year.run("bert", ExportJournal, period="2028")["text"] == year.export(COOP, "2028")
    for period, change_minor in (("2027", 8_000), ("2028", 2_700 - 8_000)):
        rows = year.run("bert", GetTreasuryReport, period=period)["currencies"][0]["entries"]
        amounts = (row["amount"]["minor"] * (1 if row["is_income"] else -1) for row in rows if not row["is_void"])
        assert sum(amounts) == change_minor
    assert "FF-1,,Far Foods" in year.export("bert", "2027", "purchases")
    assert year.ask_hledger("bert", "2028", "payee:Valley")["Assets:Cash and bank"] == 2_000
    names = ("fees", "contributions", "result", "tax", "held", "balance")
    assert [[year.get_annual_figures(period)[name] for name in names] for period in ("2027", "2028")] == [
        [2_000, 5_000, 7_000, 380, 3_000, 8_000],
        [0, -4_300, -4_300, 0, 0, 2_700],
    ]
    for row in ('119,00;"S";;;;;10000;1718', '119,00;"H";;;;;10000;2406', '3,80;"H";;;;;10001;1570'):
        assert row in year.export("anna", "2027", "datev")


def test_restore_in_mid_month_changes_no_closed_period(year: TradingYear) -> None:
    env = year.env
    env.send_event("anna", debt := env.buy(("PAN", 10)), "shipment")
    env.send_event("bert", debt, "receive")
    publish_all_accounts(env.post)
    back_up(env, "anna")
    set_time(env, "2028-01-02T09:00Z")
    complete(env, "2027")
    year.run("anna", CloseBooks, period="2027")
    year.issue_bills("cara", "2027-12")
    year.record("fee", "5.95", member="anna", date="2027-12-30")
    before = [year.ask_hledger("anna", period) for period in ("2027", "2028")]
    restore(env, "anna")
    assert [year.ask_hledger("anna", period) for period in ("2027", "2028")] == before
    year.run("anna", WriteOffOrder, order=debt, date="2027-12-31")
    assert year.ask_hledger("anna", "2027") == before[0]


def test_member_who_leaves_is_charged_once(year: TradingYear) -> None:
    sell_for_cash(year.env, items=PANS)
    publish_all_accounts(year.env.post)
    set_time(year.env, "2028-01-02T09:00Z")
    year.run(COOP, CloseBooks, period="2027", incomplete=True)
    year.issue_bills("cara", "2027-12")
    leave(year.env.post, "anna")
    appoint_treasurer(year.env.net, "cara")
    assert not year.env.net["bert"].context.require_state().is_member(year.env.net["anna"].member_id)
    assert [year.get_annual_figures(period)["fees"] for period in ("2027", "2028")] == [595, -95]
    assert year.ask_hledger("anna", ALWAYS)["Assets:Co-op clearing account"] == -595


def test_former_member_is_told_that_their_books_lack_the_last_payment(year: TradingYear) -> None:
    def is_warned(member: str) -> bool:
        return "You have left" in str(year.run(member, GetBookReport, period="2028-01")["warnings"])

    sell_for_cash(year.env, items=PANS)
    publish_all_accounts(year.env.post)
    assert not is_warned("anna")
    leave(year.env.post, "anna")
    set_time(year.env, "2028-01-10T09:00Z")
    year.run("cara", MarkStatementPaid, member="anna", period="2027-12")
    assert year.ask_hledger("anna", ALWAYS)["Assets:Co-op clearing account"] == -595
    assert is_warned("anna")


def test_buyers_books_have_prepaid_credit_a_taxed_rebate_and_the_invoice(year: TradingYear) -> None:
    set_terms(year.env, credit_limit="0")
    year.run("anna", AddPrepaidCredit, customer="bert", amount="1000")
    ship_orders(year.env, [("PAN", 10)])
    complete(year.env, "2027")
    year.divide_rebate("35.70", tax_amount="5.70")
    balances = year.ask_hledger("bert", "2027")
    names = ("Assets:Cash and bank", "Assets:Prepaid credit", "Assets:Input tax", "Income")
    assert [balances[name] for name in names] == [-100_000, 88_100, 1_900 - 380, -2_000]
    assert year.get_annual_figures("2027")["tax"] == 0
    assert '5,70;"S";;;;;1360;1776' in year.export(COOP, "2027", "datev")
    assert year.get_tables("bert", "2027")["purchases"] == [("Germany", "Taxable", "19", 8_000, 1_520, 0, 1_520)]
    file = ZipFile(BytesIO(year.run("bert", ExportBooks, period="2027", format="zip")["content"]))
    assert sum(name.startswith("purchases/") for name in file.namelist()) == 2


@pytest.mark.parametrize(("last_day", "account"), [(date(2027, 12, 10), "Expenses"), (date(2027, 12, 31), "Equity")])
def test_purchase_in_a_period_that_release_0_3_closed_is_carried_over(
    year: TradingYear, last_day: date, account: str
) -> None:
    year.receive_juice()
    set_time(year.env, "2028-01-02T09:00Z")
    bert = year.env.net["bert"].context
    bert.write(lambda tx: tx.meta.set_int(CLOSED_DAY_KEY, last_day.toordinal()))
    bert.write(lambda tx: tx.meta.set_int(CLOSED_AT_KEY, bert.env.now_ms()))
    closed = f"2027-12-01..{last_day}"
    assert (year.export("bert", closed), "FF-1" in year.export("bert", closed, "purchases")) == ("", True)
    balances = year.ask_hledger("bert", ALWAYS)
    assert balances[account] + balances["Assets:Input tax"] == -balances["Liabilities"] == 2_380


def test_patronage_refund_follows_the_closed_year_and_a_statement_its_month(year: TradingYear) -> None:
    set_policy(year.env.net, "refund_basis", "sales")
    set_policy(year.env.net, "reserve_bp", 0)
    sell_for_cash(year.env, items=PANS)
    year.issue_bills("cara", "2027-12")
    year.record("expense", "2.38", tax_amount="0.38", name="Printer", allow_excess=True)
    year.record("contribution", "1", member="anna")
    year.record("share_payment", "90", member="anna", allow_excess=True)
    year.record("payout", "7", member="anna", period="2027-11", allow_excess=True)
    year.divide_rebate("30")
    set_time(year.env, "2028-01-20T09:00Z")
    year.env.net.run_checks(*year.env.net.get_online_names())
    year.run(COOP, CloseBooks, period="2027")
    assert year.run("cara", MarkStatementPaid, member="anna", period="2027-11")["amount"]["minor"] == -700
    assert year.run("cara", MarkStatementPaid, member="anna", period="2027-12")["amount"]["minor"] == 1_000 - 595
    year.record("expense", "3", name="Late", date="2027-12-30", allow_excess=True)
    context = year.env.net["bert"].context
    assert list(context.database.read(compute_refunds, context, 2027, "EUR").values()) == [400]
    assert year.run("bert", GetAnnualReport)["year"] == 2027
    assert "share_payment" not in year.export("anna", "2027", "purchases")
    ((month, invoice, *rest),) = year.get_tables(COOP, "2027")["receivables"]
    assert (month, invoice[-8:], rest) == ("2027-12", "27-00001", ["anna", "2028-01-14", 595])


def test_patronage_refund_has_no_tax_and_a_returned_fee_leaves_its_clawback(year: TradingYear) -> None:
    set_policy(year.env.net, "refund_basis", "sales")
    set_policy(year.env.net, "reserve_bp", 2_000)
    order = sell_for_cash(year.env, items=PANS)
    year.issue_bills("cara", "2027-12")
    year.record("contribution", "290", name="Bank")
    fee = year.record("fee", "5.95", member="anna")
    set_time(year.env, "2028-01-20T09:00Z")
    context = year.env.net["bert"].context
    assert list(context.database.read(compute_refunds, context, 2027, "EUR").values()) == [400]
    assert year.run("bert", GetAnnualReport)["refunds_due"]["EUR"]["minor"] == 400
    year.record("patronage_refund", "4", member="anna", period="2027")
    year.env.send_event("anna", order, "receive_return", lines=[[0, 5]])
    publish_all_accounts(year.env.post)
    clawbacks = context.database.read(compute_clawbacks, context, 2027, "EUR")
    assert clawbacks.total() in (200, 201)
    (statement,) = year.run("anna", GetStatement, period="2028-01")["statements"]
    assert [section["kind"] for section in statement["sections"]] == ["fees", "clawback"]
    (summary,) = year.run("bert", GetStatement, period="2028-01")["currencies"]
    assert (summary["coop_fees"]["minor"], summary["clawbacks"]["minor"]) == (-297, clawbacks.total())
    year.issue_bills("cara", "2028-01")
    set_time(year.env, "2028-02-02T09:00Z")
    year.run(COOP, CloseBooks, period="2028-01", incomplete=True)
    # Half of the fee is credited, with half of its tax.
    figures = year.get_annual_figures("2028")
    assert [figures[name] for name in ("fees", "tax", "refunds")] == [-250, 48, clawbacks.total() - 400]
    assert year.ask_hledger("anna", "2028")["Income:Patronage refunds"] == figures["refunds"]
    assert ";1360;4984;" in year.export(COOP, "2028", "datev")
    year.run("cara", ReverseJournalEntry, entry=fee, reason="Returned by the bank")
    assert context.database.read(compute_clawbacks, context, 2027, "EUR") == clawbacks


def test_year_that_release_0_3_has_divided_keeps_its_refunds(year: TradingYear) -> None:
    net = year.env.net
    context = net["bert"].context
    set_policy(net, "refund_basis", "sales")
    set_policy(net, "reserve_bp", 0)
    sell_for_cash(year.env, items=PANS)
    shares = AccountEntry(SalesTotal(2_000, 0, 1), group_buy_fees=GroupBuyFees(119))
    publish_rows(net, "anna", ("account", AccountKey(202712, "EUR", context.member_id).to_key(), shares.to_value()))
    year.issue_bills("cara", "2027-12")
    year.record("fee", "7.14", member="anna")
    typo = year.record("expense", "3", name="Printer", allow_excess=True)
    set_time(year.env, "2028-01-20T09:00Z")
    dated = {"at_ms": context.env.now_ms()}
    reversal = {"kind": "reversal", "reverses": bytes.fromhex(typo), "description": "Typo"}
    publish_rows(net, "cara", ("journal", b"reversal", dated | reversal))
    assert list(context.database.read(compute_refunds, context, 2027, "EUR").values()) == [500 + 100]
    refund = {"kind": "patronage_refund", "amount_minor": 595, "currency": "EUR", "month": 202712}
    publish_rows(net, "cara", ("journal", b"refund", dated | refund | {"member": net["anna"].member_id}))
    assert list(context.database.read(compute_refunds, context, 2027, "EUR").values()) == [595]


def test_fee_invoice_that_is_replaced_moves_no_input_tax(year: TradingYear) -> None:
    sell_for_cash(year.env, items=PANS)
    year.issue_bills("cara", "2027-12")
    set_time(year.env, "2028-02-03T09:00Z")
    year.run("anna", CloseBooks, period="2027")
    (bill,) = year.run("cara", ListBills, period="2027-12")["bills"]
    year.run("cara", IssueBill, reference=bill["reference"], void=True)
    year.issue_bills("cara", "2027-12")
    assert [year.ask_hledger("anna", month)["Assets:Input tax"] for month in MONTHS] == [95, 0, 0]


def test_return_on_the_day_of_a_late_payment_is_no_recovery(year: TradingYear) -> None:
    debt = year.env.buy(("PAN", 10))
    for action in ("shipment", "invoice"):
        year.env.send_event("anna", debt, action)
    year.run("anna", WriteOffOrder, order=debt)
    set_time(year.env, "2028-01-20T09:00Z")
    year.env.send_event("anna", debt, "receive_return", lines=[[0, 2]])
    year.env.send_event("anna", debt, "confirm_payment")
    complete(year.env, "2028")
    assert year.get_tables("anna", "2028")["bad_debts"][0][4:] == (-2_000, 8_000, -1_900)


@pytest.mark.parametrize("state", ["open", "closed", "restored"])
def test_undone_write_off_is_receivable_again(year: TradingYear, state: str) -> None:
    debt = year.env.buy(("PAN", 10))
    for action in ("shipment", "invoice"):
        year.env.send_event("anna", debt, action)
    year.run("anna", WriteOffOrder, order=debt)
    back_up(year.env, "anna")
    set_time(year.env, "2028-01-20T09:00Z")
    if state != "open":
        year.run("anna", CloseBooks, period="2027")
    if state == "restored":
        restore(year.env, "anna")
    set_time(year.env, "2028-01-21T09:00Z")

    def list_receivables() -> list[int]:
        return [year.ask_hledger("anna", month)["Assets:Accounts receivable"] for month in MONTHS]

    assert year.run("anna", WriteOffOrder, order=debt, undo=True)["payment"]["status"] == "overdue"
    expected = [11_900, 0] if state == "open" else [0, 11_900]
    assert list_receivables() == [*expected, 0]
    set_time(year.env, "2028-02-02T09:00Z")
    year.run("anna", CloseBooks, period="2028-01")
    assert list_receivables() == [*expected, 0]
    year.run("anna", WriteOffOrder, order=debt)
    assert list_receivables() == [*expected, -11_900]


def test_closing_names_a_member_who_was_off_at_the_years_end(year: TradingYear) -> None:
    year.env.net.offline.add("bert")
    set_time(year.env, "2028-01-05T09:00Z")
    year.env.net.run_checks(*year.env.net.get_online_names())
    with pytest.raises(InvalidInputError, match=r"more sales to report: bert\."):
        year.run(COOP, CloseBooks, period="2027")
    assert year.run(COOP, CloseBooks, period="2027", incomplete=True)["warnings"] == []


def test_year_has_the_goods_of_an_absent_seller_and_the_fee_that_accrued_unattended(year: TradingYear) -> None:
    env = year.env
    env.send_event("anna", order := env.buy(("PAN", 10)), "shipment")
    env.net.offline.add("anna")
    set_time(env, "2028-01-05T09:00Z")
    assert year.ask_hledger("anna", "2027")["Expenses"] == 595
    year.run("bert", CloseBooks, period="2027")
    assert year.ask_hledger("bert", "2027")["Expenses"] == 10_000

    env.net.offline.clear()
    anna = env.net["anna"].context
    anna.peer_clock_base_ms = 0
    env.net.run_operation("anna", lambda tx, _: node_started.run(tx, anna))
    assert year.get_annual_figures("2027")["fees"] == 595
    env.send_event("anna", order, "invoice")
    names = ("Expenses", "Assets:Input tax", "Liabilities")
    balances = (year.ask_hledger("bert", period) for period in ("2027", "2028"))
    assert [[row[name] for name in names] for row in balances] == [[10_000, 0, -10_000], [0, 1_900, -1_900]]


@pytest.mark.parametrize("corrected", ["", "2027-12-05"])
def test_input_tax_waits_for_the_suppliers_invoice(year: TradingYear, corrected: str) -> None:
    year.receive_juice()
    set_time(year.env, "2028-01-09T09:00Z")
    year.run("bert", ReceiveDelivery, group_buy="far", invoice_date="2028-01-05")
    year.run("bert", CloseBooks, period="2027")
    year.run("bert", ReceiveDelivery, group_buy="far", invoice_date=corrected)
    year.run("bert", CloseBooks, period="2028-01-01..2028-01-08")
    assert [year.ask_hledger("bert", period)["Assets:Input tax"] for period in ("2027", "2028")] == [0, 380]


def test_treasurers_entry_has_their_local_date(year: TradingYear) -> None:
    appoint_treasurer(year.env.net, "anna")  # in Berlin
    set_time(year.env, "2027-12-31T23:30Z")
    year.run("anna", RecordJournalEntry, kind="contribution", amount="7", name="Bank")
    assert [year.get_annual_figures(period)["result"] for period in ("2027", "2028")] == [0, 700]


class RandomHistory:
    """Takes random steps. The nodes refuse some of them, which must then change nothing."""

    def __init__(self, year: TradingYear, seed: int) -> None:
        self.year = year
        self.rng = Random(seed)
        self.orders = [sell_for_cash(year.env)]
        self.records = [year.divide_rebate("10")]
        self.closed: dict[tuple[str, str], tuple[str, Any]] = {}
        self.succeeded = Counter[str]()

    def step(self) -> None:
        action = self.rng.choices((self.order, self.advance_order, self.record, self.bill), (2, 10, 2, 2))[0]
        with suppress(NodeError):
            action()
            self.succeeded[action.__name__] += 1
        self.year.env.net.clock.tick(self.rng.randint(0, 900))

    def get_past_day(self) -> str:
        today = to_date(self.year.env.net["anna"].context.env.now_ms(), UTC)
        return str(max(date(2027, 12, 1), today - timedelta(days=self.rng.choice((0, 0, 20)))))

    def order(self) -> None:
        env = self.year.env
        items = [(sku, self.rng.randint(1, 3)) for sku in self.rng.sample(("PAN", "FLOUR", "MILK"), 2)]
        if (draw := self.rng.random()) < 0.6:
            self.orders.append(env.buy(*items, customer={"name": "Cafe", "shipping_address": BERLIN}))
        elif draw < 0.8:
            self.orders.append(sell_for_cash(env, is_handed_over=False))
        else:
            self.orders.append(billing_coop.sell(env))  # through bert's storefront

    def advance_order(self) -> None:
        order = self.rng.choice(self.orders[-4:])
        one = {"lines": [[0, 1]]}
        part = {"amount_minor": self.rng.randint(1, 900), "paid_ms": parse_date_ms(self.get_past_day())}
        steps: list[tuple[Any, dict[str, Any]]] = [
            *((action, {}) for action in ("shipment", "invoice", "credit_note", "confirm_payment", VoidInvoice)),
            *((action, one) for action in ("shipment", "cancel", "receive_return")),
            ("confirm_payment", part | {"payment_id": "sent twice"}),
            ("refund", part),
            (WriteOffOrder, {"date": self.get_past_day()}),
            (WriteOffOrder, {"undo": True}),
        ]
        action, fields = self.rng.choice(steps)
        if isinstance(action, str):
            self.year.env.send_event("anna", order, action, **fields)
        else:
            self.year.run("anna", action, order=order, **fields)

    def record(self) -> None:
        amount = f"{self.rng.randint(100, 9_999) / 100:.2f}"
        kind = self.rng.choice(("contribution", "expense", "share_payment", "patronage_refund", "rebate", "", ""))
        if kind == "rebate":
            self.records.append(self.year.divide_rebate(amount))
        elif kind:
            fields = {"member": self.rng.choice(MEMBERS), "date": self.get_past_day(), "allow_excess": True}
            self.records.append(self.year.record(kind, amount, **fields))
        else:
            self.year.run("cara", ReverseJournalEntry, entry=self.rng.choice(self.records), reason="Typo")

    def bill(self) -> None:
        day = self.get_past_day()
        self.year.issue_bills(self.rng.choice(("bert", "cara")), day[:7])
        self.year.run("bert", ReceiveDelivery, group_buy="far", freight=str(self.rng.randint(0, 3)), paid=day)
        self.year.run("cara", MarkStatementPaid, member=self.rng.choice(MEMBERS[:2]), period=day[:7])

    def close(self, month: str) -> None:
        complete(self.year.env, month)
        for name in (*self.rng.sample(MEMBERS, 2), COOP):
            self.year.run(name, CloseBooks, period=month, incomplete=True)
            self.closed[name, month] = self.read(name, month)

    def read(self, name: str, month: str) -> tuple[str, Any]:
        figures = self.year.get_annual_figures("2027") if name == COOP else self.year.get_tables(name, month)
        return self.year.export(name, month), figures


@pytest.mark.parametrize(
    "seed", [pytest.param(seed, marks=() if seed in (0, 1, 6) else pytest.mark.long) for seed in range(30)]
)
def test_random_history(year: TradingYear, seed: int) -> None:
    is_central = seed % 3 == 1
    set_policy(year.env.net, "central_billing", "yes" if is_central else "no")
    year.run("anna", AddListing, sku="rye", listing=FLOUR, quantity_milli=10**8)
    year.run("anna", GrantLicense, commission_bp=1_190)
    year.receive_juice()
    history = RandomHistory(year, seed)
    for index, month in enumerate(MONTHS):
        set_time(year.env, f"{month}-02T09:00Z")
        for step in range(45):
            history.step()
            if index and step == 10:
                history.close(MONTHS[index - 1])
    complete(year.env, ALWAYS)
    publish_all_accounts(year.env.post)

    assert history.succeeded.total() > 50
    assert {key: history.read(*key) for key in history.closed} == history.closed
    assert len({year.export(COOP, ALWAYS, reader=name) for name in MEMBERS}) == 1
    for name in ("anna", "bert", COOP):
        check_reports(year, name, history.rng.choice(MONTHS))
    figures = year.get_annual_figures("2027")
    balances = year.ask_hledger(COOP, "2027")
    assert figures["result"] == -balances["Income"] - balances["Expenses"]
    parts = ("capital", "held", "tax", "reserves", "unpaid_fees")
    assert figures["balance"] == balances["Assets:Treasury"] == sum(figures[name] for name in parts)
    check_debts(year, history.orders)


def check_reports(year: TradingYear, name: str, month: str) -> None:
    tables = year.get_tables(name, month)
    changes = year.ask_hledger(name, month)
    assert tables["result"][0][1:3] == (-changes["Income"], changes["Expenses"])
    assert sum(row[-1] for row in tables["tax"]) == -changes["Liabilities:Tax payable"]
    assert sum(row[-1] for row in tables["purchases"]) == changes["Assets:Input tax"]
    assert sum(row[-1] for row in tables["bad_debts"]) == changes["Assets:Tax on bad debts"]
    if name != COOP:
        assert sum(row[1] for row in tables["sales"]) == -changes["Income:Sales"]
    for account, change in changes.items():
        rows = [row for row in tables["accounts"] if f"{row[0]}:".replace(": ", ":").startswith(f"{account}:")]
        assert sum(row[2] - row[3] for row in rows) == change, account


def check_debts(year: TradingYear, orders: list[str]) -> None:
    """Compare both sides of each debt, and the orders and statements, which do not come from the ledger."""
    sold = year.ask_hledger("anna", ALWAYS, "note:^(invoice|receipt|credit note|payment|refund) 202.-0....$")
    views = [year.env.view_order("anna", order) for order in orders]
    invoiced = sum(row["total"]["minor"] for view in views for row in view["invoices"])
    invoiced -= sum(row["total"]["minor"] for view in views for row in view["credit_notes"])
    assert -sold["Income"] - sold["Liabilities:Tax payable"] == invoiced
    assert sold["Assets:Cash and bank"] == sum(view["paid"]["minor"] - view["refunded"]["minor"] for view in views)

    numbers = "|".join(row["number"] for row in year.env.list_orders("bert", side="buyer", status="all")["orders"])
    # Their orders, and the commissions, which are noted with their month.
    query = f"note:^(invoice|credit note|payment|refund|accrual) ({numbers}|202.-..)$", "not:payee:Valley"
    sides = [year.ask_hledger(name, ALWAYS, *query) for name in ("anna", "bert")]
    debts = ("Assets:Accounts receivable", "Liabilities:Trade payables", "Assets:Co-op clearing account")
    assert sum(side[account] for side in sides for account in debts) == 0

    for name in ("anna", "bert"):
        claim = year.ask_hledger(name, ALWAYS, "payee:Valley")["Assets:Co-op clearing account"]
        coop = year.ask_hledger(COOP, ALWAYS, f"payee:{name}")
        statements = [row for month in MONTHS for row in year.run(name, GetStatement, period=month)["statements"]]
        assert (
            sum(row["outstanding"]["minor"] for row in statements)
            == -coop["Assets:Accounts receivable"] - coop["Liabilities:Members"]
        )
        signs = {"outstanding": 1, "sold": -1, "sales_credits": 1, "bought": 1, "purchase_credits": -1}
        assert claim == sum(sign * row[field]["minor"] for row in statements for field, sign in signs.items())
