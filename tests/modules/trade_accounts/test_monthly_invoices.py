"""Tests for the monthly invoice. The official validators check it in tests/conformance/einvoices."""

from __future__ import annotations

from decimal import Decimal
from xml.etree import ElementTree

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.books.rpc_schemas import GetBookReport
from coopnode.modules.trade_accounts.rpc_schemas import AddPrepaidCredit, GetCustomer, IssueMonthlyInvoice
from coopnode.modules.trade_accounts.views import count_tasks
from coopnode.shop.invoices import archive
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from tests.modules.bank.statements import import_files, list_transactions
from tests.modules.trade_accounts.trade_environment import (
    export_accounting,
    get_balances,
    load_invoice_file,
    set_terms,
    ship_orders,
)
from tests.shop.invoices.en16931_rules import find_violations
from tests.support import bank_files
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc


def start_next_month(env: OrderEnvironment) -> None:
    env.net.clock.tick(31 * 24 * 60)
    env.post.run_maintenance("anna")
    env.post.deliver_all()


def test_month_gets_one_invoice_with_each_purchase_order_number(env: OrderEnvironment) -> None:
    env.net.run_operation("anna", rpc(SetInvoiceSettings), automatic=True)
    set_terms(env, credit_limit="100", monthly_invoice=True)
    orders = ship_orders(env, *[[("flour", 1)]] * 3)
    unshipped = env.buy(("salt", 1))
    env.post.run_maintenance("anna")
    assert export_accounting(env) == []
    number = env.view_order("anna", orders[0])["number"]
    report = env.post.execute("anna", rpc(GetBookReport), period=number[:4])
    (warning,) = report["warnings"]
    assert "until their monthly invoice" in warning["id"]
    assert number in warning["values"]["names"]
    for _ in range(2):
        start_next_month(env)

    (content,) = {load_invoice_file(env, name, order) for name in ("anna", "bert") for order in orders}
    root = ElementTree.fromstring(content)
    assert find_violations(content.decode()) == []
    assert [element.text for element in root.iterfind("{*}InvoiceLine/{*}DocumentReference/{*}ID")] == [
        "PO-1",
        "PO-2",
        "PO-3",
    ]
    # Each order has 2.34 net and 0.16 tax, but 7 % of 7.02 is 0.49.
    totals = {element.tag.partition("}")[2]: element.text for element in root.iterfind("{*}LegalMonetaryTotal/*")}
    assert (root.findtext("{*}TaxTotal/{*}TaxAmount"), totals["PayableRoundingAmount"]) == ("0.49", "-0.01")
    assert totals["PayableAmount"] == "7.50"
    rows = export_accounting(env)
    assert {row["number"] for row in rows} == {root.findtext("{*}ID")}
    assert [sum(Decimal(row[name]) for row in rows) for name in ("tax", "gross")] == [Decimal("0.49"), Decimal("7.50")]
    assert env.view_order("bert", unshipped)["invoices"] == []
    assert get_balances(env) == {"balance": 850, "overdue": 750, "prepaid": 0, "available": 9_150}
    context = env.net["anna"].context
    assert context.database.read(count_tasks, context) == (0, 1)


def test_bank_import_spreads_payments_over_the_orders_after_a_credit_note(env: OrderEnvironment) -> None:
    set_terms(env, credit_limit="100", monthly_invoice=True)
    orders = ship_orders(env, [("flour", 2)], [("salt", 3)], [("flour", 4)])
    start_next_month(env)
    number = env.view_order("bert", orders[0])["invoices"][0]["number"]
    env.send_event("anna", orders[1], "receive_return", lines=[[0, 3]])
    env.send_event("anna", orders[1], "credit_note")
    credit_note = ElementTree.fromstring(load_invoice_file(env, "bert", orders[1], "credit-note"))
    assert credit_note.findtext(".//{*}InvoiceDocumentReference/{*}ID") == number
    reference = ElementTree.fromstring(load_invoice_file(env, "bert", orders[2])).findtext(".//{*}PaymentID") or ""
    for amount_minor, statuses in (
        (1_800, ["unpaid", "", "unpaid"]),  # too much, so it is left for review
        (600, ["paid", "", "partly_paid"]),
        (900, ["paid", "", "paid"]),
    ):
        import_files(env, bank_files.camt(bank_files.camt_entry(amount_minor, reference)))
        assert [env.view_order("bert", order)["payment"]["status"] for order in orders] == statuses
    assert [row["review_reason"] for row in list_transactions(env)] == ["other_amount"]
    assert get_balances(env)["balance"] == 0


def test_incomplete_settings_draw_no_number_and_are_retried(env: OrderEnvironment) -> None:
    set_terms(env, credit_limit="100", monthly_invoice=True)
    with pytest.raises(InvalidInputError, match="No shipped order"):
        env.post.execute("anna", rpc(IssueMonthlyInvoice), customer="bert")
    (order,) = ship_orders(env, [("flour", 2)])
    env.net.run_operation("anna", rpc(SetInvoiceSettings), tax_number="")
    start_next_month(env)
    with pytest.raises(InvalidInputError, match="VAT ID or tax number"):
        env.post.execute("anna", rpc(IssueMonthlyInvoice), customer="bert")
    env.net.run_operation("anna", rpc(SetInvoiceSettings), tax_number="181/815/08155")
    start_next_month(env)
    assert [invoice["number"] for invoice in env.view_order("bert", order)["invoices"]] == ["INV-27-00001"]


def test_order_paid_from_prepaid_credit_is_listed_until_it_is_invoiced(env: OrderEnvironment) -> None:
    set_terms(env, monthly_invoice=True)
    env.post.execute("anna", rpc(AddPrepaidCredit), customer="bert", amount="20")
    ship_orders(env, [("flour", 2)])
    (order,) = env.net.run_operation("anna", rpc(GetCustomer), customer="bert")["orders"]
    assert (order["balance"]["minor"], order["awaits_invoice"]) == (0, True)
    env.post.execute("anna", rpc(IssueMonthlyInvoice), customer="bert")
    assert env.net.run_operation("anna", rpc(GetCustomer), customer="bert")["orders"] == []


def test_invoice_that_is_too_large_to_send_is_split(env: OrderEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(archive, "render_private_part", lambda invoice: {"ubl": bytes(300_000 * len(invoice.lines))})
    set_terms(env, credit_limit="100", monthly_invoice=True)
    ship_orders(env, *[[("flour", 1)]] * 3)
    run = env.post.execute("anna", rpc(IssueMonthlyInvoice), customer="bert")
    assert (run["numbers"], run["problems"]) == (["INV-27-00001", "INV-27-00002"], [])


def issue_invoice(env: OrderEnvironment) -> None:
    env.post.execute("anna", rpc(IssueMonthlyInvoice), customer="bert")


def top_up(env: OrderEnvironment, amount: str) -> None:
    env.post.execute("anna", rpc(AddPrepaidCredit), customer="bert", amount=amount)


def list_open_amounts(env: OrderEnvironment) -> list[tuple[str, int]]:
    invoices = env.net.run_operation("anna", rpc(GetCustomer), customer="bert")["terms"]["invoices"]
    return [(invoice["number"], invoice["amount"]["minor"]) for invoice in invoices]


@pytest.mark.parametrize(("amount", "balance_minor"), [("7.50", 750), ("10", 500)])
def test_top_up_pays_the_invoice_before_goods_that_are_still_to_come(
    env: OrderEnvironment, amount: str, balance_minor: int
) -> None:
    set_terms(env, credit_limit="100", monthly_invoice=True)
    env.buy(("flour", 1))
    partly_shipped = env.buy(("flour", 3))
    env.send_event("anna", partly_shipped, "shipment", lines=[[0, 1]])
    ship_orders(env, [("flour", 2)])
    issue_invoice(env)
    assert list_open_amounts(env) == [("INV-27-00001", 750)]
    top_up(env, amount)
    assert list_open_amounts(env) == []
    assert (get_balances(env)["balance"], get_balances(env)["prepaid"]) == (balance_minor, 0)


def test_top_up_pays_the_invoice_that_is_due_first(env: OrderEnvironment) -> None:
    set_terms(env, credit_limit="100", monthly_invoice=True)
    back_order = env.buy(("flour", 4))
    ship_orders(env, [("flour", 2)])
    start_next_month(env)
    env.send_event("anna", back_order, "shipment")
    issue_invoice(env)
    top_up(env, "5")
    assert list_open_amounts(env) == [("INV-27-00002", 1_000)]


def test_credit_from_a_return_pays_the_invoice_before_an_older_order(env: OrderEnvironment) -> None:
    set_terms(env, credit_limit="100", monthly_invoice=True)
    (paid,) = ship_orders(env, [("flour", 2)])
    top_up(env, "5")
    env.buy(("flour", 4))
    ship_orders(env, [("flour", 2)])
    issue_invoice(env)
    env.send_event("anna", paid, "receive_return", lines=[[0, 2]])
    assert list_open_amounts(env) == []
    assert get_balances(env)["balance"] == 1_000
