"""Tests for manual and automatic invoices and credit notes, their numbering and tax exemptions."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from stdnum.eu.vat import MEMBER_STATES

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.shop.invoices import tax_ids
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings, VoidInvoice
from coopnode.shop.invoices.tax_ids import EU_COUNTRIES
from coopnode.shop.orders import numbering
from coopnode.shop.orders.rpc_schemas import EraseCustomerData
from tests.shop.invoices import en16931_rules
from tests.shop.invoices.documents import export_file, update_settings
from tests.support import order_environment
from tests.support.order_environment import SALT, OrderEnvironment
from tests.support.rpc import rpc

INVOICE_SETTINGS = {
    "name": "Anna's Mill",
    "address": "Mill Street 1",
    "postcode": "10115",
    "city": "Berlin",
    "country": "de",
    "vat_id": "DE 136695976",
    "iban": "DE89 3704 0044 0532 0130 00",
    "note": "Thank you!",
}


@pytest.fixture
def order_env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    environment = order_environment.create_environment(tmp_path)
    yield environment
    environment.net.close()


def export_document(market: OrderEnvironment, name: str, order: str, kind: str, number: str = "") -> str:
    return export_file(market, name, order, kind, number).decode()


def list_documents(market: OrderEnvironment, order: str) -> list[tuple[str, str]]:
    return [(item["kind"], item["number"]) for item in market.view_order("bert", order)["documents"]]


def test_invoice_includes_seller_and_bank_details(order_env: OrderEnvironment) -> None:
    settings = update_settings(order_env, **INVOICE_SETTINGS)
    assert (settings["iban"], settings["vat_id"], settings["missing_fields"]) == (
        "DE89370400440532013000",
        "DE136695976",
        [],
    )
    order = order_env.buy()
    order_env.send_event("anna", order, "invoice")
    xml = export_document(order_env, "anna", order, "invoice")
    assert en16931_rules.find_violations(xml) == []
    for expected in (">Anna's Mill<", ">DE89370400440532013000<", ">Thank you!<", ">Clara Muster<"):
        assert expected in xml


def test_both_sides_generate_identical_documents(order_env: OrderEnvironment) -> None:
    update_settings(order_env, **INVOICE_SETTINGS)
    order = order_env.buy()
    order_env.send_event("anna", order, "shipment", lines=[[0, 3]])
    order_env.send_event("anna", order, "invoice")
    assert list_documents(order_env, order) == [
        ("order", ""),
        ("confirmation", ""),
        ("packing-slip", "1"),
        ("invoice", "INV-27-00001"),
    ]
    for kind, number in list_documents(order_env, order):
        assert export_document(order_env, "anna", order, kind, number) == export_document(
            order_env, "bert", order, kind, number
        )


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"iban": "DE00 1234"}, "is not a valid IBAN"),
        ({"bic": "X"}, "is not a valid BIC"),
        ({"vat_id": "136695976"}, "two-letter country code"),
        ({"peppol": "DE136695976"}, "is not a valid Peppol ID"),
        ({"exemption_code": "small"}, "is not a valid exemption code"),
        ({"tax_free_eu_sales": "everything"}, "'goods', 'services' or empty"),
        ({"tax_free_eu_sales": "goods"}, "require an EU VAT ID"),
        ({"payment_days": 400}, "between 0 and 365 days"),
        ({"prefix": "a b"}, "letters, digits"),
        ({"country": "Atlantis"}, "Atlantis"),
        ({"vat_id": "DE123456789"}, "wrong check digit"),
        ({"peppol": "9930:DE123456789"}, "wrong check digit"),
        ({"tax_number": "12/34"}, "not a valid tax number for DE"),
        ({"retention_years": 0}, "between 1 and 30 years"),
        ({"color": "red"}, "unknown field 'color'"),
        ({"payment_days": "soon"}, "Expected 'int .* at '..payment_days'"),
    ],
)
def test_invalid_invoice_settings_are_rejected(
    order_env: OrderEnvironment, fields: dict[str, Any], message: str
) -> None:
    with pytest.raises(InvalidInputError, match=message):
        update_settings(order_env, **fields)


def test_rejected_invoice_leaves_no_gap_in_numbering(order_env: OrderEnvironment) -> None:
    order = order_env.buy()
    other = order_env.buy()
    order_env.send_event("anna", order, "invoice", lines=[[0, 1]])
    with pytest.raises(InvalidInputError, match="5 exceeds the remaining quantity"):
        order_env.send_event("anna", order, "invoice", lines=[[0, 5]])
    order_env.send_event("anna", other, "invoice")
    order_env.send_event("anna", order, "invoice")
    numbers = [
        item["number"]
        for item in (*order_env.view_order("anna", order)["invoices"], *order_env.view_order("anna", other)["invoices"])
    ]
    assert sorted(numbers) == ["INV-27-00001", "INV-27-00002", "INV-27-00003"]


def test_restored_database_does_not_reuse_numbers(order_env: OrderEnvironment) -> None:
    order = order_env.buy()
    order_env.send_event("anna", order, "invoice")
    context = order_env.net["anna"].context
    context.write(lambda tx: tx.meta.set_int("number invoice 2027", 0))  # Simulate an old backup.
    order_env.send_event("bert", order, "comment", text="Thanks!")
    assert (
        context.write(
            lambda tx: numbering.allocate_number(
                tx, numbering.INVOICE_SERIES, context.env.now_ms(), context.config.zone
            )
        )
        == "27-00002"
    )


def test_restarted_node_issues_invoices_without_a_peer(order_env: OrderEnvironment) -> None:
    order = order_env.buy()
    order_env.net.offline.add("anna")
    order_env.net.stop("anna")
    order_env.net.start("anna")
    order_env.send_event("anna", order, "invoice")
    assert [invoice["number"] for invoice in order_env.view_order("anna", order)["invoices"]] == ["INV-27-00001"]


def test_invalid_profile_does_not_consume_a_number(order_env: OrderEnvironment) -> None:
    order_env.net.run_operation("anna", rpc(SetProfile), profile={"name": "Anna", "email": "-"})
    update_settings(order_env, automatic=True)
    order = order_env.buy()
    order_env.send_event("anna", order, "shipment")
    assert list_documents(order_env, order)[-1] == ("invoice", "INV-27-00001")


def test_invoice_is_issued_automatically_on_shipment(order_env: OrderEnvironment) -> None:
    update_settings(order_env, automatic=True, prefix="A-")
    order = order_env.buy()
    assert list_documents(order_env, order) == [("order", ""), ("confirmation", "")]
    order_env.send_event("anna", order, "shipment", lines=[[0, 2]])
    order_env.send_event("anna", order, "shipment")
    invoices = order_env.view_order("bert", order)["invoices"]
    assert [(item["number"], item["total"]["minor"]) for item in invoices] == [
        ("A-27-00001", 500),
        ("A-27-00002", 450),
    ]
    order_env.send_event("anna", order, "receive_return", lines=[[1, 1]])
    assert list_documents(order_env, order)[-1] == ("credit-note", "A-27-00003")


def test_seller_learns_why_an_automatic_invoice_was_skipped(order_env: OrderEnvironment) -> None:
    update_settings(order_env, automatic=True, vat_id="", tax_number="")
    order_env.send_event("anna", order := order_env.buy(), "shipment")
    assert "Complete your invoice settings" in str(order_env.view_order("anna", order)["warnings"])
    assert not order_env.view_order("bert", order)["warnings"]


def test_manually_credited_items_are_not_invoiced_again(order_env: OrderEnvironment) -> None:
    update_settings(order_env, automatic=True)
    order = order_env.buy()
    order_env.send_event("anna", order, "shipment")
    order_env.send_event("anna", order, "credit_note", lines=[[0, 1]])  # One bag was torn, and the buyer keeps it.
    order_env.send_event("bert", order, "receive")
    assert [kind for kind, _ in list_documents(order_env, order)].count("invoice") == 1


def test_invoice_is_voided_and_reissued(order_env: OrderEnvironment) -> None:
    update_settings(order_env, automatic=True)
    order = order_env.buy()
    order_env.send_event("anna", order, "shipment")
    order_env.send_event("anna", order, "credit_note", lines=[[0, 1]])
    order_env.post.execute("anna", rpc(VoidInvoice), order=order, text="The address was wrong.")
    with pytest.raises(InvalidInputError, match="already been fully credited"):
        order_env.post.execute("anna", rpc(VoidInvoice), order=order)
    with pytest.raises(InvalidInputError, match="no such invoice"):
        order_env.post.execute("anna", rpc(VoidInvoice), order=order, invoice="7")
    update_settings(order_env, city="Bern")
    order_env.send_event("anna", order, "invoice")
    details = order_env.view_order("bert", order)
    assert [item["total"]["minor"] for item in (*details["invoices"], *details["credit_notes"])] == [950, 950, 250, 700]
    assert ">Bern<" in export_document(order_env, "bert", order, "invoice")


def test_exempt_seller_cannot_invoice_taxed_goods(order_env: OrderEnvironment) -> None:
    order = order_env.buy()
    update_settings(order_env, exemption_reason="Small business, no VAT is charged.", automatic=True)
    order_env.send_event("anna", order, "shipment")
    assert list_documents(order_env, order)[-1] == (
        "packing-slip",
        "1",
    )  # The shipment goes out, but no invoice is issued automatically.
    with pytest.raises(InvalidInputError, match="this order includes tax"):
        order_env.send_event("anna", order, "invoice")


@pytest.mark.parametrize(
    ("tax_free_eu_sales", "code", "reason"),
    [("goods", "K", "Intra-Community supply"), ("services", "AE", "Reverse charge")],
)
def test_eu_business_order_is_tax_exempt_and_needs_manual_acceptance(
    order_env: OrderEnvironment, tax_free_eu_sales: str, code: str, reason: str
) -> None:
    update_settings(order_env, **INVOICE_SETTINGS, tax_free_eu_sales=tax_free_eu_sales, peppol="9930:DE136695976")
    order_env.net.run_operation("bert", rpc(SetInvoiceSettings), vat_id="ATU13585627", peppol="9914:ATU13585627")
    kind = {"fulfillment": "service"} if tax_free_eu_sales == "services" else {}
    for sku, listing in (("a", order_environment.FLOUR), ("b", SALT)):
        order_env.net.run_operation("anna", rpc(AddListing), sku=sku, listing=listing | kind)
    address = order_environment.ADDRESS | {"country": "AT"}
    order = order_env.buy(("a", 3), ("b", 2), customer={"shipping_address": address, "billing_address": address})
    details = order_env.view_order("anna", order)
    assert (details["status"], details["tax_exemption"], details["vat_id"]) == ("ordered", code, "ATU13585627")
    assert details["total"]["minor"] == 701 + 168, "7.50 and 2.00 without 7 and 19 %"
    order_env.send_event("anna", order, "accept")
    order_env.send_event("anna", order, "invoice")
    xml = export_document(order_env, "anna", order, "invoice")
    assert en16931_rules.find_violations(xml) == []
    for expected in (f">{reason}<", f"<cbc:ID>{code}<", 'schemeID="9930">DE136695976<', 'schemeID="9914">ATU13585627<'):
        assert expected in xml
    assert xml == export_document(order_env, "bert", order, "invoice")


def test_export_outside_the_eu_is_tax_exempt(order_env: OrderEnvironment) -> None:
    update_settings(order_env, **INVOICE_SETTINGS, tax_free_exports=True)
    price_limit = {"max_total_minor": 950, "currency": "EUR", "shipping_method": "parcel"}
    order = order_env.buy(data={"country": "CH"}, price_limit=price_limit)
    details = order_env.view_order("anna", order)
    assert (details["status"], details["tax_exemption"], details["total"]["minor"]) == (
        "accepted",
        "G",
        701 + 168,
    )
    order_env.send_event("anna", order, "invoice")
    xml = export_document(order_env, "bert", order, "invoice")
    assert en16931_rules.find_violations(xml) == []
    assert "VATEX-EU-G" in xml


def test_invoice_mixes_reverse_charge_and_taxed_lines(order_env: OrderEnvironment) -> None:
    update_settings(order_env, **INVOICE_SETTINGS, reverse_charge_tag="scrap")
    order_env.net.run_operation("anna", rpc(AddListing), sku="salt", listing=SALT | {"tags": ["scrap"]})
    order_env.net.run_operation("bert", rpc(SetInvoiceSettings), vat_id="DE123456788")
    order = order_env.buy()
    order_env.send_event("anna", order, "accept")
    order_env.send_event("anna", order, "invoice")
    xml = export_document(order_env, "anna", order, "invoice")
    assert en16931_rules.find_violations(xml) == []
    assert "<cbc:ID>AE<" in xml
    assert order_env.view_order("anna", order)["total"]["minor"] == 3 * 250 + 2 * 84


@pytest.mark.parametrize("fields", [{}, {"data": {"vat_id": "ATU13585627"}}])
def test_erasing_customer_data_removes_the_vat_id(order_env: OrderEnvironment, fields: dict[str, Any]) -> None:
    if not fields:
        order_env.net.run_operation("bert", rpc(SetInvoiceSettings), vat_id="ATU13585627")
    order = order_env.buy(**fields)
    order_env.send_event("anna", order, "invoice")
    assert "ATU13585627" in export_document(order_env, "anna", order, "invoice")
    order_env.net.run_operation("anna", rpc(EraseCustomerData), order=order, force=True)
    messages = order_env.net["anna"].context.database.read(lambda tx: tx.messages.list_thread(bytes.fromhex(order)))
    assert not any(b"ATU13585627" in item for item in messages)
    assert order_env.view_order("anna", order)["vat_id"] == ""


@pytest.mark.parametrize("vat_id", ["DE123456788", ""])
def test_domestic_and_private_buyers_pay_tax(order_env: OrderEnvironment, vat_id: str) -> None:
    update_settings(order_env, **INVOICE_SETTINGS, tax_free_eu_sales="goods")
    order_env.net.run_operation("bert", rpc(SetInvoiceSettings), vat_id=vat_id)
    details = order_env.view_order("anna", order_env.buy())
    assert (details["status"], details["tax_exemption"], details["total"]["minor"]) == ("accepted", "", 950)


def test_unregistered_seller_invoices_outside_the_scope_of_vat(order_env: OrderEnvironment) -> None:
    update_settings(order_env, tax_number="", exemption_reason="Not registered for VAT.")
    for sku in ("flour", "salt"):
        order_env.net.run_operation(
            "anna",
            rpc(AddListing),
            sku=sku,
            listing={"title": sku, "price_minor": 100, "currency": "EUR"},
        )
    order_env.net.run_operation("bert", rpc(SetInvoiceSettings), vat_id="ATU13585627")
    order = order_env.buy()
    order_env.send_event("anna", order, "invoice")
    xml = export_document(order_env, "anna", order, "invoice")
    assert en16931_rules.find_violations(xml) == []
    assert "VATEX-EU-O" in xml


def test_missing_or_unknown_document_is_reported(order_env: OrderEnvironment) -> None:
    order = order_env.buy()
    with pytest.raises(NotFoundError, match="has no document"):
        export_document(order_env, "anna", order, "invoice")
    with pytest.raises(InvalidInputError, match="Choose one of: order, confirmation"):
        export_document(order_env, "anna", order, "letter")


def test_peppol_needs_are_asked_for_before_a_number_is_drawn(order_env: OrderEnvironment) -> None:
    update_settings(order_env, **INVOICE_SETTINGS)
    address = {"name": "Works", "street": "Lime Street 2", "postcode": "10115", "city": "Berlin", "country": "DE"}
    order = order_env.buy(
        customer=order_environment.CUSTOMER | {"name": "Works", "vat_id": "DE123456788", "billing_address": address}
    )
    with pytest.raises(InvalidInputError, match="invoice settings: email address, phone number"):
        order_env.send_event("anna", order, "invoice")
    update_settings(order_env, email="anna@example.org", phone="+49 30 0000000")
    order_env.send_event("anna", order, "invoice")
    xml = export_file(order_env, "bert", order, "invoice", "INV-27-00001", "peppol")
    assert b'<cbc:EndpointID schemeID="9930">DE123456788<' in xml


def test_consumer_invoice_is_issued_but_refused_for_peppol(order_env: OrderEnvironment) -> None:
    order = order_env.buy()
    order_env.send_event("anna", order, "invoice")
    with pytest.raises(InvalidInputError, match="customer gave neither a Peppol ID"):
        export_file(order_env, "anna", order, "invoice", file_format="peppol")
    assert "<cbc:CustomizationID>urn:cen.eu:en16931:2017<" in export_document(order_env, "anna", order, "invoice")


def test_invalid_ids_from_the_buyers_node_do_not_block_the_invoice(
    order_env: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as modified_node:
        for name in ("parse_vat_id", "parse_peppol_id"):
            modified_node.setattr(tax_ids, name, str)
        order = order_env.buy(customer=order_environment.CUSTOMER | {"vat_id": "DE123456789", "peppol": "0000:1"})
    order_env.send_event("anna", order, "invoice")
    assert "DE123456789" not in export_document(order_env, "anna", order, "invoice")


def test_eu_countries_are_those_of_stdnum() -> None:
    assert set(map(str.upper, MEMBER_STATES)) == EU_COUNTRIES | {"XI"}


@pytest.mark.parametrize("account", [{}, {"sort_code": "200000", "account_number": "55779911"}])
def test_unpaid_order_is_invoiced_without_an_iban(order_env: OrderEnvironment, account: dict[str, str]) -> None:
    update_settings(order_env, **INVOICE_SETTINGS | {"iban": ""} | account)
    order = order_env.buy()
    order_env.send_event("anna", order, "invoice")
    xml = export_document(order_env, "bert", order, "invoice")
    assert en16931_rules.find_violations(xml) == []
    assert all(f"<cbc:ID>{value}<" in xml for value in account.values())


def test_deposit_is_in_the_language_of_the_invoice(order_env: OrderEnvironment) -> None:
    context = order_env.net["anna"].context
    context.config = dataclasses.replace(context.config, language="de")
    listing = {"title": "Saft", "price_minor": 250, "currency": "EUR", "tax_bp": 1_900, "deposit_minor": 15}
    order_env.net.run_operation("anna", rpc(AddListing), sku="juice", listing=listing)
    order = order_env.buy(("juice", 1))
    order_env.send_event("anna", order, "invoice")
    assert ">Pfand: Saft<" in export_document(order_env, "bert", order, "invoice")


def test_credit_note_needs_an_invoice(order_env: OrderEnvironment) -> None:
    with pytest.raises(InvalidInputError, match="this order has no invoice"):
        order_env.send_event("anna", order_env.buy(), "credit_note")


def test_exempt_shop_charges_no_tax_although_a_product_has_a_rate(order_env: OrderEnvironment) -> None:
    update_settings(order_env, exemption_reason="Small business")
    order = order_env.buy(("flour", 2))
    order_env.send_event("anna", order, "invoice")
    view = order_env.view_order("bert", order)
    assert (view["total"]["minor"], len(view["invoices"])) == (500, 1)
