"""Named taxes and exemption certificates, from the order to the report."""

from __future__ import annotations

import csv
from collections import Counter
from dataclasses import replace
from decimal import Decimal

import pytest

from coopnode.common.authors import use_permissions
from coopnode.common.errors import InvalidInputError
from coopnode.common.inputs import parse_date_ms
from coopnode.common.permissions import ROLE_PERMISSIONS, Role
from coopnode.modules.books.rpc_schemas import CloseBooks, ExportBooks, GetBookReport, MapAccount
from coopnode.modules.trade_accounts.rpc_schemas import AddTaxExemption, RemoveTaxExemption, SetCustomerTerms
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.rpc_schemas import CreateOrder
from coopnode.shop.taxes.rpc_schemas import RemoveTaxRate, SetTaxRate
from tests.modules.books.bookkeeping import complete, report
from tests.shop.taxes import sample_shops
from tests.shop.taxes.sample_shops import buy, charge, get_day, invoice, move_shop
from tests.support.order_environment import OrderEnvironment, run

env = sample_shops.env
texas = sample_shops.texas
columbia = sample_shops.columbia


def test_invoices_and_report_keep_gst_and_pst_apart(columbia: OrderEnvironment) -> None:
    document = invoice(columbia, "CA V8W 1A1")
    assert [(row.label[:7], row.amount[-4:]) for row in document.totals[1:3]] == [
        ("GST 5 %", "5.50"),
        ("PST 7 %", "7.70"),
    ]
    assert document.notes == ["GST: 123456782RT0001", "PST: PST-1234-5678"]
    assert invoice(columbia, "CA M5V 2T6").notes == ["GST: 123456782RT0001"]
    assert invoice(columbia, "US 98101").notes[0] == "Tax-free export."
    run(columbia, SetCustomerTerms, customer="bert", status="approved")
    run(columbia, AddTaxExemption, customer="bert", place="ca-bc", certificate="R-1")
    assert "CA-BC exemption certificate R-1" in invoice(columbia, "CA V8W 1A1").notes
    year = get_day(columbia, 0)[:4]
    rows = run(columbia, GetBookReport, period=year)["tables"]["jurisdictions"]["rows"]
    assert [(*row["labels"], *(amount["minor"] for amount in row["amounts"])) for row in rows] == [
        ("CA", "GST", 22_000, 0, 1_100),
        ("CA-BC", "PST", 11_000, 11_000, 770),
        ("CA-ON", "HST", 11_000, 0, 1_430),
    ]
    assert [row["texts"] for row in rows] == [
        ["Canada", "GST · 123456782RT0001"],
        ["British Columbia", "PST · PST-1234-5678"],
        ["Ontario", "HST"],
    ]
    assert report(columbia, "tax_due", year) == [("CA", 2_530, 0, 2_530, 2_530), ("CA-BC", 770, 0, 770, 770)]
    assert b"liabilities:tax:CA-BC:PST,-7.70" in run(columbia, ExportBooks, period=year)["content"]


@pytest.mark.parametrize("rows", [[("GST", "5"), ("PST", "7")], [("", "5"), ("", "7")], [("GST + PST", "12")]])
def test_gst_that_was_entered_for_a_province_is_federal(env: OrderEnvironment, rows: list[tuple[str, str]]) -> None:
    move_shop(env, "CA", "V6B 1A1")
    for priority, (name, percent) in enumerate(rows, 1):
        run(env, SetTaxRate, destination="CA-BC", percent=percent, name=name, priority=priority, registration="1")
    invoice(env, "CA V8W 1A1")
    year = get_day(env, 0)[:4]
    assert report(env, "tax_due", year) == [("CA", 550, 0, 550, 550), ("CA-BC", 770, 0, 770, 770)]


def test_report_shows_the_number_of_gst_that_was_entered_for_a_province(env: OrderEnvironment) -> None:
    move_shop(env, "CA", "V6B 1A1")
    run(env, SetTaxRate, destination="CA-BC", percent="5", name="GST", registration="123456782RT0001")
    run(env, SetTaxRate, destination="CA-BC", percent="7", name="PST", priority=2)
    invoice(env, "CA V8W 1A1")
    rows = run(env, GetBookReport, period=get_day(env, 0)[:4])["tables"]["jurisdictions"]["rows"]
    assert [row["texts"] for row in rows] == [["Canada", "GST · 123456782RT0001"], ["British Columbia", "PST"]]


def test_certificates_and_rates_hold_for_their_place_and_days(texas: OrderEnvironment) -> None:
    run(texas, SetCustomerTerms, customer="bert", status="approved")
    certificate = {"customer": "bert", "place": "US-TX", "certificate": "320"}
    with pytest.raises(InvalidInputError, match="past"):
        run(texas, AddTaxExemption, **certificate, last_day=get_day(texas, -1))
    run(texas, AddTaxExemption, **certificate, last_day=get_day(texas, 0))
    run(texas, SetCustomerTerms, customer="bert", payment_days=10)
    run(texas, SetTaxRate, destination="US-CA", percent="8", name="State", first_day=get_day(texas, 1), replace=True)
    status = run(texas, SetTaxRate, destination="US-NY", percent="4", last_day=get_day(texas, 0))
    assert "valid only until" in str(status["warnings"])
    places = "US 79901", "US 95814", "US 10001"
    assert [charge(texas, "drill", place) for place in places] == [{}, {"State": 725}, {"": 440}]
    run(texas, SetTaxRate, destination="US-TX", percent="0", name="Local", priority=2)
    texas.net.clock.tick(24 * 60)
    assert [charge(texas, "drill", place) for place in places] == [{"State": 688}, {"State": 880}, None]
    assert run(texas, RemoveTaxExemption, customer="bert", place="US-TX")["exemptions"] == []


def test_sale_without_a_local_rate_is_reported(texas: OrderEnvironment) -> None:
    invoice(texas, "US 77002")
    run(texas, RemoveTaxRate, destination="US-TX", is_all=True)
    run(texas, SetTaxRate, destination="US-TX", percent="6.25", name="State")
    invoice(texas, "US 79901")
    run(texas, SetTaxRate, destination="US-TX", percent="2", name="Austin", postcode="787", priority=2)
    year = get_day(texas, 0)[:4]
    assert f"{year}-00002" in str(run(texas, GetBookReport, period=year)["warnings"])
    warnings = run(texas, SetTaxRate, destination="US-TX", percent="0", name="Local", priority=2)["warnings"]
    assert sorted(row["values"]["name"] for row in warnings) == ["19", "5", "7", "clothing"], "classes without rows"
    assert "local tax" not in str(run(texas, GetBookReport, period=year)["warnings"])


@pytest.mark.parametrize("is_closed", [False, True])
def test_exempt_shop_sees_its_sales_by_state(texas: OrderEnvironment, is_closed: bool) -> None:
    run(texas, SetInvoiceSettings, exemption_reason="Small business")
    for sku, where, method in (
        ("drill", "US 77002", "parcel"),
        ("drill", "US 95814", "parcel"),
        ("drill", "US 95814", "pick-up"),
        ("repair", "US 95814", "no-shipping"),
        ("ebook", "US 10001", "no-shipping"),
        ("drill", "DE 10115", "parcel"),
    ):
        order = buy(texas, sku, where, method)["id"]
        texas.send_event("anna", order, "shipment", status="delivered")
        texas.send_event("anna", order, "invoice")
    period = f"{get_day(texas, 0)}..{get_day(texas, 0)}"
    if is_closed:
        texas.net.clock.tick(24 * 60)
        run(texas, CloseBooks, period=period)
    assert report(texas, "jurisdictions", period) == [
        ("DE", "", 0, 11_000, 0),
        ("US-CA", "", 0, 11_000, 0),
        ("US-NY", "", 0, 10_000, 0),
        ("US-TX", "", 0, 31_000, 0),
    ]


def test_return_to_an_exempt_shop_counts_in_the_province_of_its_sale(env: OrderEnvironment) -> None:
    move_shop(env, "CA", "V6B 1A1", exemption_reason="Small supplier")
    order = buy(env, "drill coat", "CA M5V 2T6")["id"]
    env.send_event("anna", order, "shipment", status="delivered")
    env.send_event("anna", order, "invoice")
    env.send_event("anna", order, "receive_return", lines=[[0, 1]])
    year = get_day(env, 0)[:4]
    complete(env, year)
    assert report(env, "jurisdictions", year) == [("CA-ON", "", 0, 11_000, 0)]


def test_download_sold_at_the_counter_is_paid_in_cash(texas: OrderEnvironment) -> None:
    run(texas, CreateOrder, items=[{"sku": "ebook", "quantity": 1}], is_paid=True, is_handed_over=True)
    (row,) = run(texas, GetBookReport, period=get_day(texas, 0)[:4])["tables"]["payments"]["rows"]
    assert row["labels"] == ["cash"]


def test_australian_documents(env: OrderEnvironment) -> None:
    move_shop(env, "AU", "2000")
    run(env, SetTaxRate, destination="AU", percent="10", name="GST", registration="51824753556")
    assert invoice(env, "AU 3000").title.startswith("Tax invoice")
    assert ("Currency", "USD") in invoice(env, "NZ 1010").facts


def test_untaxed_class_counts_as_exempt_in_each_jurisdiction(texas: OrderEnvironment) -> None:
    for priority in (1, 2):
        run(
            texas, SetTaxRate, destination="US-TX", percent="0", name="Clothes", tax_class="clothing", priority=priority
        )
    texas.send_event("anna", buy(texas, "coat", "US 77002")["id"], "invoice")
    rows = run(texas, GetBookReport, period=get_day(texas, 0)[:4])["tables"]["jurisdictions"]["rows"]
    assert {row["labels"][1]: row["amounts"][1]["minor"] for row in rows} == {"State": 11_000, "Houston Local": 11_000}


def test_norwegian_shop_asks_where_it_cannot_know(env: OrderEnvironment) -> None:
    move_shop(env, "NO", "0150")
    gross = {"price_minor": 12_500, "currency": "USD", "tax_bp": 2_500, "tax_included": True}
    for sku, fields in (("keg", {"deposit_minor": 2_000}), ("song", {"fulfillment": "digital"})):
        run(env, AddListing, sku=sku, listing={"title": sku, **gross, **fields})
    assert buy(env, "song", "FR 75001", "no-shipping")["status"] == buy(env, "keg", "NO 5003")["status"] == "ordered"
    run(env, SetTaxRate, destination="NO", percent="0", tax_class="deposit")
    for place in ("NO 9170", "FR 75001"):
        assert [line["amount"]["minor"] for line in buy(env, "keg", place)["lines"]] == [10_000, 2_000]
    env.send_event("anna", buy(env, "keg", "NO 5003")["id"], "confirm_payment")
    year = get_day(env, 0)[:4]
    assert (report(env, "tax", year), "without tax" in str(run(env, GetBookReport, period=year))) == ([], True)
    run(env, SetInvoiceSettings, advance_tax="payment")
    assert [row[:3] for row in report(env, "taxed_advances", year)] == [("NO", "S", "25"), ("NO", "Z", "0")]


def test_zero_rated_advance_is_in_the_return_of_its_payment_only(env: OrderEnvironment) -> None:
    move_shop(env, "GB", "SW1A 1AA")
    run(env, SetInvoiceSettings, vat_id="GB980780684")
    run(env, AddListing, sku="oats", listing={"title": "Oats", "price_minor": 900, "currency": "USD", "tax_bp": 0})
    order = run(env, CreateOrder, items=[{"sku": "oats", "quantity": 1}], is_paid=True, is_handed_over=False)["id"]
    months = get_day(env, 0)[:7], get_day(env, 31)[:7]
    env.net.clock.tick(31 * 24 * 60)
    env.send_event("anna", order, "shipment")
    env.send_event("anna", order, "invoice")
    assert report(env, "tax", months[0]) == report(env, "taxed_advances", months[0]) == [("GB", "Z", "0", 900, 0)]
    assert not any(row[3] for row in report(env, "tax", months[1]))
    assert b"9.00" in run(env, ExportBooks, period=months[0], format="sales")["content"]


def test_early_invoice_is_taxed_at_once_but_is_revenue_on_delivery(columbia: OrderEnvironment) -> None:
    order = buy(columbia, "drill", "CA V8W 1A1")["id"]
    columbia.send_event("anna", order, "invoice")
    months = get_day(columbia, 0)[:7], get_day(columbia, 31)[:7]
    columbia.net.clock.tick(31 * 24 * 60)
    assert "record the delivery" in str(run(columbia, CloseBooks, period=months[0])["warnings"])
    columbia.send_event("anna", order, "shipment")
    assert [[row[-1] for row in report(columbia, "tax_due", month)] for month in months] == [[550, 770], []]
    assert [report(columbia, "result", month)[0][-1] for month in months] == [0, 11_000]
    assert report(columbia, "balance", months[0])[0][-1] == 12_320


def test_zero_rated_sales_are_not_exempt(env: OrderEnvironment) -> None:
    move_shop(env, "GB", "BA1 1AA", vat_id="GB980780684")
    run(env, AddListing, sku="loaf", listing={"title": "Loaf", "price_minor": 300, "currency": "USD", "tax_bp": 0})
    env.send_event("anna", buy(env, "loaf", "GB BA11AA")["id"], "invoice")
    ((*_, taxable, zero_rated, exempt, tax),) = report(env, "jurisdictions", get_day(env, 0)[:4])
    assert (taxable, zero_rated, exempt, tax) == (0, 1_300, 0, 0)


def test_british_invoice_has_net_prices_and_its_export_a_warning(env: OrderEnvironment) -> None:
    move_shop(env, "GB", "BA1 1AA", vat_id="GB980780684")
    wine = {"title": "Wine", "price_minor": 1_200, "currency": "USD", "tax_bp": 2_000, "tax_included": True}
    run(env, AddListing, sku="wine", listing=wine)
    assert "12.00" not in str(invoice(env, "GB BA11AA", "wine").items)
    file = run(env, ExportBooks, period=get_day(env, 0)[:4], format="quickbooks")
    assert "no tax codes" in str(file["warnings"])


def test_xero_derives_the_booked_vat_and_turnover_from_its_rates(env: OrderEnvironment) -> None:
    move_shop(env, "GB", "BA1 1AA", vat_id="GB980780684")
    products: dict[str, dict[str, object]] = {
        "gum": {"tax_bp": 2_000},
        "coal": {"tax_bp": 500},
        "loaf": {"tax_bp": 0},
        "stamp": {"tax_category": "E", "exemption_reason": "Postal services"},
    }
    for sku, tax in products.items():
        run(
            env,
            AddListing,
            sku=sku,
            listing={"title": sku, "price_minor": 99, "currency": "USD", "tax_included": True} | tax,
        )
        for _ in range(10):
            run(env, CreateOrder, items=[{"sku": sku, "quantity": 1}], is_paid=True, is_handed_over=True)
    for account in ("revenue", "assets:money"):  # The tax needs no account.
        run(env, MapAccount, account=account, number="200")
    file = run(env, ExportBooks, period=get_day(env, 0)[:4], format="xero")
    amounts = Counter[str]()
    for row in csv.DictReader(file["content"].decode().splitlines()):
        amounts[row["*TaxRate"]] -= int(Decimal(row["*Amount"]) * 100)
    assert amounts.total() == 0
    # The VAT fractions of HMRC's Notice 700. Each receipt has 0.17 or 0.05 of VAT.
    assert (amounts["20% (VAT on Income)"] / 6, amounts["5% (VAT on Income)"] / 21) == (170, 50)
    assert amounts["Exempt Income"] == 990
    turnover = -amounts["No VAT"] - 220
    assert turnover == sum(row[3] for row in report(env, "tax", get_day(env, 0)[:4]))
    assert "tax inclusive" in str(file["warnings"])
    assert "no tax codes" not in str(file["warnings"])


@pytest.mark.parametrize("has_credit_note", [False, True])
def test_later_cancellation_leaves_the_tax_on_invoiced_shipping(
    columbia: OrderEnvironment, has_credit_note: bool
) -> None:
    order = buy(columbia, "drill", "CA V8W 1A1")["id"]
    columbia.send_event("anna", order, "invoice")
    month = get_day(columbia, 0)[:7]
    columbia.net.clock.tick(31 * 24 * 60)
    columbia.send_event("anna", order, "cancel")
    if has_credit_note:
        columbia.send_event("anna", order, "credit_note")
    assert report(columbia, "tax_due", month) == [("CA", 550, 0, 550, 550), ("CA-BC", 770, 0, 770, 770)]


def test_entered_shipping_date_is_the_shops_day(texas: OrderEnvironment) -> None:
    texas.net["anna"].context.config = replace(texas.net["anna"].context.config, time_zone="America/Chicago")
    order = buy(texas, "drill", "US 77002")["id"]
    day = get_day(texas, 2)
    texas.net.clock.tick(4 * 24 * 60)
    texas.send_event("anna", order, "shipment", shipped_ms=parse_date_ms(day))
    texas.send_event("anna", order, "invoice")
    assert report(texas, "sales", f"{day}..{day}")[0][1] == 11_000
    with pytest.raises(InvalidInputError, match="has left already"):
        texas.send_event("anna", order, "shipment", shipment=1, shipped_ms=parse_date_ms(day))


def test_address_entered_for_a_pickup_is_billed(columbia: OrderEnvironment) -> None:
    address = {"street": "2 Elm", "postcode": "V8W1A1", "city": "Victoria", "region": "BC", "country": "CA"}
    customer = {"name": "Reseller", "phone": "250 555 0100", "shipping_address": address}
    order = run(columbia, CreateOrder, items=[{"sku": "drill", "quantity": 5}], customer=customer, is_handed_over=True)
    columbia.send_event("anna", order["id"], "invoice")
    assert order["customer"]["billing_address"]["street"] == "2 Elm"
    assert b"Reseller" in run(columbia, ExportBooks, period=get_day(columbia, 0)[:4])["content"]


def test_invoice_with_a_bare_rate_is_booked_under_its_tax(env: OrderEnvironment) -> None:
    order = buy(env, "seat", "CA V8W 1A1", "pick-up")["id"]
    run(env, SetInvoiceSettings, country="CA", postcode="V6B 1A1", tax_number="123456782RT0001")
    env.send_event("anna", order, "confirm_payment")
    env.send_event("anna", order, "invoice")
    run(env, SetTaxRate, destination="CA", percent="5", name="GST")
    assert report(env, "jurisdictions", get_day(env, 0)[:4]) == [("CA", "GST", 10_000, 0, 500)]


@pytest.mark.parametrize("is_paid", [False, True])
def test_backdated_counter_sale_is_not_booked_today(texas: OrderEnvironment, is_paid: bool) -> None:
    sale = {"items": [{"sku": "drill", "quantity": 1}], "is_paid": is_paid, "is_handed_over": True}
    with pytest.raises(InvalidInputError, match="in the past"):
        run(texas, CreateOrder, delivery_date=get_day(texas, -2), **sale)
    assert run(texas, CreateOrder, delivery_date=get_day(texas, 0), **sale)["number"].endswith("00001")


def test_sales_list_names_the_certificate(texas: OrderEnvironment) -> None:
    items = [{"sku": "drill", "quantity": 1}]
    with use_permissions(ROLE_PERMISSIONS[Role.CASHIER]):
        run(texas, CreateOrder, items=items, certificate="320", is_paid=True, is_handed_over=True)
    content = run(texas, ExportBooks, period=get_day(texas, 0)[:4], format="sales")["content"]
    assert content.count(b",US-TX exemption certificate 320") == 1
