"""Receipts, document numbers and dates, and the month end. Amounts are worked out by hand."""

from __future__ import annotations

import io
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from xml.etree import ElementTree
from zipfile import ZipFile

import pytest

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.inputs import parse_date_ms
from coopnode.modules.books.rpc_schemas import CloseBooks, GetBookReport, MapAccount
from coopnode.modules.trade_accounts.rpc_schemas import IssueMonthlyInvoice
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.invoices.rpc_schemas import (
    CheckInvoice,
    ExportOrderDocument,
    IssueInvoice,
    SetInvoiceSettings,
    VoidInvoice,
)
from coopnode.shop.orders.amendments import drafts
from coopnode.shop.orders.automatic_texts import NOT_PAID
from coopnode.shop.orders.operations import send_order_event
from coopnode.shop.orders.rpc_schemas import EraseCustomerData
from coopnode.shop.orders.sending import send_event
from coopnode.shop.payments.recording import load_sale
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.taxes.rpc_schemas import RemoveTaxRate, SetTaxRate
from tests.modules.books.bookkeeping import (
    BERLIN,
    LISTINGS,
    PARIS,
    complete,
    export,
    open_shop,
    report,
    sell_for_cash,
    set_time,
)
from tests.modules.trade_accounts.trade_environment import load_invoice_file, set_terms, ship_orders
from tests.shop.invoices.en16931_rules import find_violations
from tests.support.message_recovery import back_up, restore
from tests.support.order_environment import ADDRESS, OrderEnvironment, run


@pytest.fixture
def env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    yield (shop := open_shop(tmp_path))
    shop.net.close()


def test_advance_bears_tax_until_the_goods_are_supplied(env: OrderEnvironment) -> None:
    order = sell_for_cash(env, is_paid=False, is_handed_over=False)
    env.send_event("anna", order, "confirm_payment", amount_minor=1_725)
    run(env, IssueInvoice, order=order)
    assert report(env, "result") == [("EUR", 0, 0, 0)]
    set_time(env, "2027-04-02T10:00Z")
    assert "once you record the delivery" in str(run(env, CloseBooks, period="2027-03")["warnings"])
    env.send_event("anna", order, "shipment", status="delivered")
    half = [("DE", "S", "19", 1_000, 190), ("DE", "S", "7", 500, 35)]
    assert report(env, "tax") == report(env, "tax", "2027-04") == half
    assert (report(env, "sales"), report(env, "sales", "2027-04")) == ([], [("EUR", 3_000, 450, 0, 3_450)])


def test_exported_advance_names_its_customer(env: OrderEnvironment) -> None:
    sell_for_cash(env, is_handed_over=False, customer={"name": "Ida Roth"})
    assert b"Ida Roth | advance" in export(env, "hledger")


def test_invoice_and_credit_note_are_booked_when_the_goods_moved(env: OrderEnvironment) -> None:
    run(env, SetShippingMethod, name="parcel", fee_minor=0, currency="EUR")
    order = env.buy(("PAN", 3))
    for month, action, quantity in (("04", "shipment", 1), ("05", "shipment", 2)):
        env.send_event("anna", order, action, lines=[[0, quantity]])
        set_time(env, f"2027-{month}-02T10:00Z")
    env.send_event("anna", order, "invoice")
    env.send_event("anna", order, "receive_return", lines=[[0, 1]])
    set_time(env, "2027-06-02T10:00Z")
    env.send_event("anna", order, "credit_note")
    taxes = [[row[-1] for row in report(env, "tax", f"2027-0{month}")] for month in "3456"]
    assert taxes == [[190], [380], [-190], []]


def test_voided_monthly_invoice_is_billed_again_by_hand(env: OrderEnvironment) -> None:
    set_terms(env, credit_limit="100", monthly_invoice=True)
    (order,) = ship_orders(env, [("PAN", 1)])
    run(env, IssueMonthlyInvoice, customer="bert")
    sales = report(env, "sales")
    run(env, VoidInvoice, order=order)
    assert run(env, IssueMonthlyInvoice, customer="bert")["numbers"] == ["INV-27-00003"]
    assert report(env, "sales") == sales


def test_repriced_monthly_invoice_is_replaced_at_once(env: OrderEnvironment) -> None:
    set_terms(env, credit_limit="100", monthly_invoice=True)
    run(env, SetInvoiceSettings, automatic=True)
    (order,) = ship_orders(env, [("PAN", 1)])
    run(env, IssueMonthlyInvoice, customer="bert")

    def reprice(tx: Transaction, context: NodeContext) -> None:
        sale = load_sale(tx, context, bytes.fromhex(order))
        draft = drafts.set_prices(sale, {0: {"unit_price_minor": 1_000}})
        send_event(MessageBox(tx, context), sale, OrderSide.SELLER, drafts.build_event(sale, draft, "Cheaper") or {})

    env.post.execute("anna", reprice)
    assert [row["total"]["minor"] for row in env.view_order("anna", order)["invoices"]] == [1_190 + 595, 1_000]


@pytest.mark.parametrize("method", ["e-Transfer", "Interac e-Transfer", "Wire transfer", "ACH", "Bacs"])
def test_local_names_for_a_transfer_share_the_bank_account(env: OrderEnvironment, method: str) -> None:
    order = sell_for_cash(env, is_paid=False)
    env.send_event("anna", order, "confirm_payment", method=method)
    assert b"Assets:Cash and bank:Bank transfer" in export(env, "hledger")


def test_one_mapping_serves_all_layouts(env: OrderEnvironment) -> None:
    sell_for_cash(env, items=[{"sku": "PAN", "quantity": 1}])
    with pytest.raises(
        InvalidInputError, match=r"Cash \(`assets:money:cash`\), .*Tax payable:Germany:19% .*Income:Sales"
    ):
        export(env, "xero")
    for account, name in (("sales", "Sales"), ("revenue", "=1+1")):
        with pytest.raises(InvalidInputError, match=r"no (valid )?account"):
            run(env, MapAccount, account=account, name=name)
    for account, name, number in (
        ("revenue", "Goods", "200"),
        ("assets:money:cash", "Till", "90"),
        ("liabilities:tax", "VAT", "820"),
    ):
        run(env, MapAccount, account=account, name=name, number=number)
    # The headings are those of the vendors' guides to importing journals.
    assert export(env, "xero").decode().splitlines()[:2] == [
        "*Narration,*Date,Description,*AccountCode,*TaxRate,*Amount,"
        "TrackingName1,TrackingOption1,TrackingName2,TrackingOption2",
        "coopnode 2027-03-31 EUR,31 Mar 2027,Till,90,Tax Exempt,11.90,,,,",
    ]
    assert export(env, "quickbooks").decode().splitlines() == [
        "Journal No.,Journal Date,Account Name,Description,Debits,Credits",
        "CN-20270331-EUR,31/03/2027,Till,Assets:Cash and bank:Cash,11.90,",
        "CN-20270331-EUR,31/03/2027,VAT,Liabilities:Tax payable:Germany:19%,,1.90",
        "CN-20270331-EUR,31/03/2027,Goods,Income:Sales:Taxable:Germany:19%,,10.00",
    ]
    assert b"Goods  -10.00 EUR" in export(env, "hledger")
    assert b"-10.00,EUR,Goods,200" in export(env, "journal")
    assert b";90;10000;" in export(env, "datev")


@pytest.mark.parametrize("automatic", [False, True])
def test_cash_sale_counts_once_when_an_invoice_replaces_its_receipt(env: OrderEnvironment, automatic: bool) -> None:
    run(env, SetInvoiceSettings, automatic=automatic)
    order = sell_for_cash(env)
    if not automatic:
        run(env, IssueInvoice, order=order)
    taxes = [("DE", "S", "19", 2_000, 380), ("DE", "S", "7", 1_000, 70)]
    assert (report(env, "tax"), report(env, "payments")) == (taxes, [("cash", 3_450)])
    with pytest.raises(NotFoundError, match="only as a PDF"):
        load_invoice_file(env, "anna", order)
    assert "street" in run(env, CheckInvoice, order=order)["gaps"]["buyer"]
    with pytest.raises(InvalidInputError, match="billing details"):
        run(env, IssueInvoice, order=order, billing={"address": {"city": "Berlin"}})
    run(env, IssueInvoice, order=order, billing={"address": BERLIN})
    assert find_violations(load_invoice_file(env, "anna", order).decode()) == []
    assert (report(env, "tax"), report(env, "balance")) == (taxes, [])
    assert sorted(ZipFile(io.BytesIO(export(env, "zip"))).namelist()) == [
        *("credit-note-INV-27-00002.pdf", "invoice-INV-27-00001.pdf"),
        *("invoice-INV-27-00003.pdf", "invoice-INV-27-00003.xml", "sales.csv", "warnings.txt"),
    ]


def test_invoice_number_finds_only_its_own_order(env: OrderEnvironment) -> None:
    first = env.buy()
    second = env.buy()
    number = env.send_event("anna", second, "invoice")["invoices"][0]["number"]
    assert env.view_order("anna", number.lower())["id"] == second
    assert [row["id"] for row in env.list_orders("anna", query=number)["orders"]] == [second]
    for taken in (number, "2027-00002"):
        with pytest.raises(InvalidInputError, match="already in use"):
            env.send_event("anna", first, "invoice", number=taken)
    set_terms(env, credit_limit="100", monthly_invoice=True)
    ship_orders(env, [("PAN", 1)], [("PAN", 1)])
    (monthly,) = run(env, IssueMonthlyInvoice, customer="bert")["numbers"]
    with pytest.raises(InvalidInputError, match="is a monthly invoice"):
        env.view_order("anna", monthly)
    assert run(env, ExportOrderDocument, order=monthly, kind="invoice")["number"] == monthly


def test_invoice_number_means_that_invoice_and_not_the_orders_latest(env: OrderEnvironment) -> None:
    order = env.buy(("PAN", 2))
    env.send_event("anna", order, "invoice", lines=[[0, 1]])
    first, second = (row["number"] for row in env.send_event("anna", order, "invoice")["invoices"])
    assert run(env, ExportOrderDocument, order=first, kind="invoice")["number"] == first
    run(env, VoidInvoice, order=first)
    note = ElementTree.fromstring(load_invoice_file(env, "anna", order, "credit-note"))
    assert note.findtext("{*}BillingReference/{*}InvoiceDocumentReference/{*}ID") == first
    number = note.findtext("{*}ID")
    with pytest.raises(NodeError):
        run(env, VoidInvoice, order=number)
    run(env, VoidInvoice, order=second)
    assert run(env, ExportOrderDocument, order=number, kind="credit-note")["number"] == number


def test_dates_are_the_shops_and_a_payment_has_its_own(env: OrderEnvironment) -> None:
    order = env.buy(("PAN", 1))
    set_time(env, "2027-12-31T23:30Z")
    env.send_event("anna", order, "invoice")
    assert b"<cbc:IssueDate>2028-01-01<" in load_invoice_file(env, "bert", order)
    assert b">20280101<" in load_invoice_file(env, "bert", order, file_format="cii")
    assert report(env, "documents", "2028-Q1")[0][:2] == ("INV-28-00001", "2028-01-01")
    with pytest.raises(InvalidInputError, match="future"):
        env.send_event("anna", order, "confirm_payment", paid_ms=parse_date_ms("2028-01-02"))
    env.send_event("anna", order, "confirm_payment", paid_ms=parse_date_ms("2027-11-30"))
    assert report(env, "payments", "2027-11") == [("transfer", 1_785)]


@pytest.mark.parametrize("steps", [[[[0, 1]], [[1, 1]], []], [[]], [[[1, 1]], [], []]])
def test_goods_outside_vat_get_their_own_invoice(env: OrderEnvironment, steps: list[Any]) -> None:
    order = env.buy(("GIFT", 1), ("PAN", 1))
    for lines in steps:
        view = env.send_event("anna", order, "invoice", **{"lines": lines} if lines else {})
        assert find_violations(load_invoice_file(env, "anna", order).decode()) == []
    assert sum(invoice["total"]["minor"] for invoice in view["invoices"]) == 3_785
    assert report(env, "tax") == [("DE", "O", "0", 2_000, 0), ("DE", "S", "19", 1_500, 285)]


def test_closed_month_has_every_sale_and_never_changes(env: OrderEnvironment) -> None:
    cash = sell_for_cash(env)
    unpaid = env.buy(("PAN", 1))
    env.send_event("anna", unpaid, "shipment")
    env.send_event("anna", env.buy(), "shipment", status="ready")  # not a sale yet
    with pytest.raises(InvalidInputError, match="only after"):
        run(env, CloseBooks, period="2027-03")
    set_time(env, "2027-04-03T10:00Z")
    with pytest.raises(InvalidInputError, match="books: 1"):
        run(env, CloseBooks, period="2027-03")
    complete(env)
    closed = run(env, CloseBooks, period="2027-03")
    files = (export(env, "journal"), export(env, "zip"))
    assert (report(env, "sales", ""), report(env, "balance")) == ([("EUR", 4_500, 735, 0, 5_235)], [("EUR", 1_785)])

    env.send_event("anna", unpaid, "confirm_payment", paid_ms=parse_date_ms("2027-03-20"))
    env.send_event("anna", cash, "refund", amount_minor=345)
    run(env, VoidInvoice, order=unpaid)
    complete(env, "2027-04")
    run(env, EraseCustomerData, order=unpaid)
    assert (run(env, GetBookReport), (export(env, "journal"), export(env, "zip"))) == (closed, files)
    assert report(env, "payments", "2027-04") == [("cash", -345), ("transfer", 1_785)]
    assert (report(env, "sales", "2027-04"), report(env, "balance", "2027")) == ([("EUR", -300, -45, 0, -345)], [])


@pytest.mark.parametrize(("percent", "oss"), [("20", (992, 198)), ("19", (1_000, 190))])
def test_oss_and_ec_sales_follow_each_line(env: OrderEnvironment, percent: str, oss: tuple[int, int]) -> None:
    run(env, SetShippingMethod, name="parcel", fee_minor=0, currency="EUR", countries=["FR"])
    run(env, SetTaxRate, destination="FR", percent=percent, replace=True)
    customer = {"name": "Cèdre", "shipping_address": PARIS}
    orders = [env.buy(("PAN", 1), ("FIT", 1), customer=customer | more) for more in ({}, {"vat_id": "FR40303265045"})]
    env.send_event("anna", orders[1], "accept")
    run(env, RemoveTaxRate, destination="FR")
    for order in (*orders, env.buy(("PAN", 1), customer=customer)):  # the last is taxed at home
        env.send_event("anna", order, "invoice")
    assert report(env, "oss") == [("FR", percent, *oss)]
    assert report(env, "tax")[0] == ("DE", "S", "19", 11_000, 2_090)
    assert report(env, "ec_sales") == [("FR40303265045", "AE", 10_000), ("FR40303265045", "K", 1_000)]


@pytest.mark.parametrize(
    ("vat_id", "tax_free"), [("DE811907980", "goods"), ("DE811907980", "services"), ("FR40303265045", "services")]
)
def test_taxed_sale_to_a_business_is_no_distance_sale(env: OrderEnvironment, vat_id: str, tax_free: str) -> None:
    run(env, SetInvoiceSettings, tax_free_eu_sales=tax_free)
    run(env, SetShippingMethod, name="parcel", fee_minor=0, currency="EUR", countries=["FR"])
    run(env, SetTaxRate, destination="FR", percent="20", replace=True)
    order = env.buy(("PAN", 1), customer={"name": "Cèdre", "shipping_address": PARIS, "vat_id": vat_id})
    env.send_event("anna", order, "invoice")
    assert report(env, "tax") == [("DE", "S", "19", 1_000, 190)]
    assert report(env, "oss") == []


def test_datev_has_a_tax_key_for_foreign_vat(env: OrderEnvironment) -> None:
    run(env, SetShippingMethod, name="parcel", fee_minor=0, currency="EUR", countries=["FR"])
    run(env, SetTaxRate, destination="FR", percent="20", replace=True)
    order = env.buy(("PAN", 1), customer={"name": "Cèdre", "shipping_address": PARIS})
    for event in ("shipment", "invoice", "confirm_payment"):
        env.send_event("anna", order, event)
    rows = [line.split(";") for line in export(env, "datev").decode("cp1252").splitlines()[2:]]
    assert sorted((row[0], *row[7:9], *row[39:41]) for row in rows) == [
        ("11,90", "10000", "", '""', ""),
        ("11,90", "8320", '"10"', '"FR"', "20"),
    ]


def test_datev_has_the_published_layout_and_guesses_no_account(env: OrderEnvironment) -> None:
    sell_for_cash(env, customer={"name": "Bo", "billing_address": ADDRESS | {"name": '=Mül";ler'}})
    header, *rows = (line.split(";") for line in export(env, "datev").decode("cp1252").splitlines())
    assert (header[:5], len(header)) == (['"EXTF"', "700", "21", '"Buchungsstapel"', "13"], 31)
    assert header[10:16] == ["1001", "7", "20270101", "4", "20270301", "20270331"]
    assert {len(row) for row in rows} == {125}
    assert [";".join(row[:14]) for row in rows[1:]] == [
        '34,50;"S";;;;;1000;10000;;0103;"INV-27-00001";;;"2027-00001"',
        '10,70;"S";;;;;10000;8300;;0103;"INV-27-00001";;;"Mül ler"',
        '23,80;"S";;;;;10000;8400;;0103;"INV-27-00001";;;"Mül ler"',
    ]
    set_terms(env, credit_limit="100", exemption_reason="Diplomatic mission")
    env.send_event("anna", env.buy(), "invoice")
    with pytest.raises(InvalidInputError, match="Sales:Tax-exempt"):
        export(env, "datev")


@pytest.mark.parametrize("loses_a_sale", [False, True])
def test_closing_survives_a_restore(env: OrderEnvironment, loses_a_sale: bool) -> None:
    set_time(env, "2027-03-31T10:00Z")
    back_up(env, "anna")
    env.send_event("anna", order := env.buy(("PAN", 1)), "shipment")
    if loses_a_sale:
        sell_for_cash(env)  # no other member has a copy
    set_time(env, "2027-04-01T10:00Z")
    complete(env)
    run(env, CloseBooks, period="2027-03")
    journal = export(env, "journal")
    env.net.clock.tick(1)
    env.send_event("anna", order, "confirm_payment", paid_ms=parse_date_ms("2027-03-31"))
    restore(env, "anna")
    result = run(env, GetBookReport)
    assert (result["closed_until"], "Not all entries" in str(result["warnings"])) == ("2027-03-31", loses_a_sale)
    assert (export(env, "journal") != journal) == loses_a_sale
    assert (report(env, "payments"), report(env, "payments", "2027-04")) == ([], [("transfer", 1_785)])


def test_receivable_with_only_a_receipt_names_the_customer(env: OrderEnvironment) -> None:
    sell_for_cash(env, is_paid=False, customer={"name": "Bo Other"})
    complete(env)
    assert [(row[2], row[-1]) for row in report(env, "receivables")] == [("Bo Other", 3_450)]
    assert b"Bo Other" not in export(env, "journal")


def test_completing_a_month_issues_one_invoice_for_a_monthly_customer(env: OrderEnvironment) -> None:
    set_terms(env, credit_limit="100", monthly_invoice=True)
    ship_orders(env, [("PAN", 1)], [("PAN", 1)])
    set_time(env, "2027-04-03T10:00Z")
    complete(env)
    assert [row[:2] for row in report(env, "documents")] == [("INV-27-00001", "2027-04-03")]


def test_late_payment_of_a_debt_that_release_0_3_closed_is_recovered(env: OrderEnvironment) -> None:
    env.send_event("anna", order := env.buy(("PAN", 1)), "shipment")
    env.send_event("anna", order, "invoice")
    context = env.net["anna"].context
    event = OrderSide.SELLER, OrderEventKind.RECEIVE_RETURN, {"lines": [[0, 1]], "text": NOT_PAID}
    context.write(lambda tx: send_order_event(MessageBox(tx, context), bytes.fromhex(order), *event))
    complete(env)
    view = env.send_event("anna", order, "confirm_payment", amount_minor=1_785)
    assert (view["payment"]["status"], view["balance_due"]["minor"], report(env, "advances")) == ("paid", 0, [])
    assert (report(env, "result")[0][1], report(env, "tax_due")[0][-1]) == (1_500, 285)
    assert env.send_event("anna", order, "confirm_payment", amount_minor=5)["balance_due"]["minor"] == -5


def test_weighed_goods_keep_their_net_price_on_the_invoice(env: OrderEnvironment) -> None:
    listing = {"title": "Crate", "currency": "EUR", "price_minor": 1_000, "tax_bp": 700, "tax_included": False}
    run(env, AddListing, sku="CRATE", listing=listing, quantity_milli=10**6)
    run(
        env,
        AddListing,
        sku="BRIE",
        listing=LISTINGS["CHEESE"] | {"title": "Brie", "currency": "EUR", "quantity_step": "0.001"},
        quantity_milli=10**6,
    )
    env.send_event("anna", order := env.buy(("BRIE", "0.372"), ("CRATE", 1)), "invoice")
    assert b">23.27</cbc:PriceAmount>" in load_invoice_file(env, "anna", order)


@pytest.mark.parametrize("is_invoiced", [False, True])
def test_shipping_fee_can_be_kept_when_everything_comes_back(env: OrderEnvironment, is_invoiced: bool) -> None:
    order = env.buy(("PAN", 1), price_limit={"max_total_minor": 1_785, "currency": "EUR", "shipping_method": "parcel"})
    env.send_event("anna", order, "shipment")
    if is_invoiced:
        env.send_event("anna", order, "invoice")
    env.send_event("anna", order, "receive_return", lines=[[0, 1]], keep_shipping=True)
    complete(env)
    assert [env.view_order(name, order)["balance_due"]["minor"] for name in ("anna", "bert")] == [595, 595]
    assert report(env, "sales")[0][-4:] == (500, 95, 0, 595)
