"""Invoices and other order documents: printable pages, UBL files and invoice settings."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from tests.shop.invoices import en16931_rules
from tests.shop.invoices.invoiced_orders import (
    CUSTOMER,
    ORDER_TOKEN,
    apply_order_action,
    create_order,
    latest_document_number,
    place_guest_order,
)
from tests.support.admin_session import AdminSession, log_in_admin
from tests.support.html_pages import parse_page
from tests.support.order_environment import INVOICE_SETTINGS
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, running_node

pytestmark = pytest.mark.also_hosted

IBAN = "DE89 3704 0044 0532 0130 00"


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    local_coop = LocalCoop(tmp_path)
    local_coop.create("Anna's Mill")
    yield local_coop
    local_coop.close()


@pytest.fixture
async def member(coop: LocalCoop) -> AsyncIterator[AdminSession]:
    async with running_node(coop.shops[0]) as node:
        yield await log_in_admin(node)


async def save_invoice_settings(member: AdminSession, **fields: str) -> Any:
    return await member.post_form(
        "/admin/invoice-settings",
        **(INVOICE_SETTINGS | {"name": "Mill GmbH", "payment_days": "14", "iban": IBAN} | fields),
    )


async def test_invoice_is_available_as_page_and_ubl(member: AdminSession) -> None:
    assert (await save_invoice_settings(member, country="de", vat_id="DE136695976")).status == 303
    order = await create_order(member.node)
    await apply_order_action(member.node, order, "invoice")
    number = await latest_document_number(member.node, order, "invoice")
    page = parse_page(await member.get(f"/admin/orders/{order}/invoice/{number}"))
    for expected in ("Mill GmbH", "Clara <b>Muster</b>", IBAN, "€132.83", "regular price €2.50", "Payment due by"):
        assert expected in page.text
    assert ("svg", {"viewbox": "0 0 135 135", "class": "segno"}) in page.tags
    file = await member.get(f"/admin/orders/{order}/invoice/{number}?format=ubl")
    assert file.headers["Content-Disposition"] == f'attachment; filename="invoice-{number}.xml"'
    assert en16931_rules.find_violations(file.text) == []


async def test_reverse_charge_invoice_states_the_exemption(
    member: AdminSession, monkeypatch: pytest.MonkeyPatch
) -> None:
    await save_invoice_settings(member, country="de", vat_id="DE136695976", tax_free_eu_sales="goods")
    monkeypatch.setitem(CUSTOMER, "vat_id", "ATU 13585627")
    order = await create_order(member.node)
    assert "check that VAT ID ATU13585627 belongs to it" in parse_page(await member.get(f"/admin/orders/{order}")).text
    await apply_order_action(member.node, order, "accept")
    await apply_order_action(member.node, order, "invoice")
    document_path = f"/admin/orders/{order}/invoice/{await latest_document_number(member.node, order, 'invoice')}"
    text = parse_page(await member.get(document_path)).text
    for expected in ("VAT-exempt intra-Community supply", "Your VAT ID", "ATU13585627", "€112.93"):
        assert expected in text
    assert en16931_rules.find_violations((await member.get(f"{document_path}?format=ubl")).text) == []


async def test_order_on_statement_has_no_payment_details(member: AdminSession, monkeypatch: pytest.MonkeyPatch) -> None:
    await save_invoice_settings(member, country="de", vat_id="DE136695976")
    monkeypatch.setattr(OrderState, "is_centrally_billed", True)
    order = await create_order(member.node)
    assert (
        "on the co-op statement for the month of delivery"
        in parse_page(await member.get(f"/admin/orders/{order}")).text
    )
    await apply_order_action(member.node, order, "shipment")
    await apply_order_action(member.node, order, "complete")
    assert "This order is on the co-op statement for 20" in parse_page(await member.get(f"/admin/orders/{order}")).text
    await apply_order_action(member.node, order, "invoice")
    document_path = f"/admin/orders/{order}/invoice/{await latest_document_number(member.node, order, 'invoice')}"
    text = parse_page(await member.get(document_path)).text
    assert ("No separate payment is needed" in text, IBAN in text, "Payment due" in text) == (True, False, False)
    assert en16931_rules.find_violations((await member.get(f"{document_path}?format=ubl")).text) == []


async def test_paid_invoice_does_not_ask_for_payment_again(member: AdminSession) -> None:
    order = await create_order(member.node)
    await apply_order_action(member.node, order, "invoice")
    path = f"/admin/orders/{order}/invoice/{await latest_document_number(member.node, order, 'invoice')}"
    texts = ("Scan with your banking app", "Nothing is left to pay")
    page = parse_page(await member.get(path))
    assert [text in page.text for text in texts] == [True, False]
    await apply_order_action(member.node, order, "confirm_payment")
    page = parse_page(await member.get(path))
    assert [text in page.text for text in texts] == [False, True]


async def test_invoice_can_be_voided(member: AdminSession) -> None:
    order = await create_order(member.node)
    await apply_order_action(member.node, order, "invoice")
    number = await latest_document_number(member.node, order, "invoice")
    document_path = f"/admin/orders/{order}/invoice/{number}"
    assert ("button", {"class": "danger"}) in parse_page(await member.get(document_path)).tags
    assert ("button", {"class": "danger"}) not in parse_page(await member.get(f"{document_path}?side=buyer"), 404).tags
    assert (await member.post_form(f"{document_path}/void")).status == 303
    assert await latest_document_number(member.node, order, "credit-note") > number


async def test_each_document_type_has_a_page(member: AdminSession) -> None:
    await save_invoice_settings(member, automatic="on")
    order = await create_order(member.node)
    await apply_order_action(member.node, order, "shipment", carrier="Post", tracking_number="99")
    await apply_order_action(member.node, order, "receive_return", lines=[[0, 2]])
    invoice, credit = [await latest_document_number(member.node, order, kind) for kind in ("invoice", "credit-note")]
    for path, expected in (
        ("order", "Flour"),
        ("confirmation", "Order confirmation 20"),
        ("packing-slip/1", "Packing slip 1"),
        (f"invoice/{invoice}", "Scan with your banking app"),
        (f"credit-note/{credit}", f"Invoice {invoice}"),
    ):
        page = parse_page(await member.get(f"/admin/orders/{order}/{path}"))
        assert expected in page.text
        assert ("a", {"href": f"/admin/orders/{order}"}) in page.tags
    assert (
        "€" not in parse_page(await member.get(f"/admin/orders/{order}/packing-slip/1")).text
    )  # the shipment may be a gift


async def test_invoice_number_may_contain_a_slash(member: AdminSession) -> None:
    order = await create_order(member.node)
    await apply_order_action(member.node, order, "invoice", number="RE/7 ä")
    (document_path,) = [
        attributes["href"]
        for _, attributes in parse_page(await member.get(f"/admin/orders/{order}")).tags
        if "RE%2F" in str(attributes)
    ]
    assert "Invoice RE/7 ä" in parse_page(await member.get(str(document_path))).text


async def test_admin_documents_require_login(member: AdminSession) -> None:
    order = await create_order(member.node)
    response = await member.node.get(f"/admin/orders/{order}/confirmation")
    assert (response.status, response.headers["Location"].startswith("/login")) == (303, True)
    assert (await member.get(f"/admin/orders/{order}/invoice/7")).status == 404


async def test_guest_accesses_documents_with_order_token(member: AdminSession) -> None:
    await save_invoice_settings(member, automatic="on", vat_id="DE136695976")
    order = await create_order(member.node)
    await apply_order_action(member.node, order, "shipment")
    number = await latest_document_number(member.node, order, "invoice")
    document_path = f"/order/{ORDER_TOKEN}/{order}/invoice/{number}"
    assert ("a", {"href": document_path}) in parse_page(await member.node.get(f"/order/{ORDER_TOKEN}")).tags
    response = await member.node.get(document_path)
    assert "Payment due by" in parse_page(response).text
    assert (response.headers["Cache-Control"], response.headers["X-Robots-Tag"]) == ("no-store", "noindex")
    assert en16931_rules.find_violations((await member.node.get(f"{document_path}?format=ubl")).text) == []
    for invalid_path in (
        f"/order/{ORDER_TOKEN}/{'0' * 32}/invoice/{number}",
        f"/order/another/{order}/invoice/{number}",
    ):
        assert (await member.node.get(invalid_path)).status == 404


async def test_invalid_invoice_settings_show_errors(member: AdminSession) -> None:
    response = await save_invoice_settings(member, iban="DE00 1234", city="Berlin")
    page = parse_page(response, 400)
    assert "'DE00 1234' is not a valid IBAN" in page.text
    assert any(tag == "input" and attributes.get("value") == "Berlin" for tag, attributes in page.tags)
    assert "as a whole number" in parse_page(await save_invoice_settings(member, payment_days="soon"), 400).text


async def test_settings_page_lists_missing_fields(member: AdminSession) -> None:
    assert (
        "also enter: Address, Postal code, City, Country, Tax number"
        in parse_page(await member.get("/admin/invoice-settings")).text
    )
    await save_invoice_settings(member)
    assert "also enter" not in parse_page(await member.get("/admin/invoice-settings")).text


async def test_missing_details_are_asked_for(member: AdminSession, monkeypatch: pytest.MonkeyPatch) -> None:
    await create_order(member.node)
    await member.node.perform(
        rpc(AddListing), sku="tin", listing={"title": "Tin", "price_minor": 1_190, "currency": "EUR"}
    )
    monkeypatch.delitem(CUSTOMER, "billing_address")
    monkeypatch.setattr("tests.shop.invoices.invoiced_orders.ORDER_TOKEN", "another-link")
    order = await member.node.perform(place_guest_order)
    path = f"/admin/orders/{order}/new-invoice"
    response = await member.post_form(f"/admin/orders/{order}", action="invoice", side="seller")
    assert response.headers["Location"] == path
    text = parse_page(await member.get(path)).text
    assert ("billing details: street address, postal code, city, country" in text, "Tax on tin" in text) == (True, True)
    form = {
        "billing_street": "Elm 3",
        "billing_postcode": "1010",
        "billing_city": "Wien",
        "billing_country": "AT",
        "sku1": "tin",
    }
    assert "either a tax rate or" in parse_page(await member.post_form(path, **form), 400).text
    assert (await member.post_form(path, **form, rate1="19")).status == 303
    number = await latest_document_number(member.node, order, "invoice")
    text = parse_page(await member.get(f"/admin/orders/{order}/invoice/{number}")).text
    assert (number[-5:], "1010 Wien" in text, "€1.90 tax (19 % on €10.00)" in text) == ("00001", True, True)
    assert number in (await member.post_form("/admin/books/export", period="2020-01-01..2099-12-31")).text


async def test_month_end_issues_a_receipt_that_an_invoice_replaces(
    member: AdminSession, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delitem(CUSTOMER, "billing_address")
    path = f"/admin/orders/{await create_order(member.node)}"
    period = "2020-01-01..2099-12-31"
    assert "Nothing is booked" in parse_page(await member.get("/admin/books")).text
    await member.post_form(path, action="shipment", side="seller", status="delivered")
    assert (
        "Issue missing documents" in parse_page(await member.post_form("/admin/books/close", period=period), 400).text
    )
    location = (await member.post_form("/admin/books/complete", period=period)).headers["Location"]
    text = parse_page(await member.get(location)).text
    assert ("Tax by rate and country" in text, "can still change" in text) == (True, True)
    download = await member.post_form("/admin/books/export", period="2020-01-01..2020-01-15")
    assert "2020-01-15_provisional" in download.headers["Content-Disposition"]
    await member.post_form(path, action="confirm_payment", side="seller", paid_on="2020-01-31")
    location = (await member.post_form("/admin/books/close", period="2020-01")).headers["Location"]
    text = parse_page(await member.get(location)).text
    assert ("Closed until" in text, "Cash" in text, "can still change" in text) == (True, True, False)
    form = {"period": "2020", "format": "datev", "consultant": "1001", "client": "1", "chart": "04", "currency": ""}
    assert (await member.post_form("/admin/books/export", **form)).status == 200
    mapping = {"name:assets:money:cash": "Till", "number:assets:money:cash": "1601", "coop": ""}
    location = (await member.post_form("/admin/books/accounts", **mapping)).headers["Location"]
    assert 'value="1601"' in (await member.get(location)).text
    assert ";1601;" in (await member.post_form("/admin/books/export", **form)).text
    assert "Replace receipt with invoice" in (await member.get(path)).text
    assert (await member.get(f"{path}/new-invoice")).status == 200
    address = {"billing_street": "Elm 3", "billing_postcode": "1010", "billing_city": "Wien", "billing_country": "AT"}
    assert (await member.post_form(f"{path}/new-invoice", **address)).status == 303
    assert "Replace receipt with invoice" not in (await member.get(path)).text


async def test_late_certificate_is_entered_for_chosen_items(member: AdminSession) -> None:
    order = await create_order(member.node)
    await member.node.perform(rpc(SetInvoiceSettings), country="US", postcode="78701", tax_number="")
    path = f"/admin/orders/{order}/exemption"
    skus = re.findall(r'name="skus"[^>]*value="([^"]+)"', (await member.get(path)).text)
    assert "None of these items" in parse_page(await member.post_form(path, certificate="320"), 400).text
    assert (await member.post_form(path, certificate="320", skus=skus[0])).status == 303
    assert "exemption certificate 320" in parse_page(await member.get(f"/admin/orders/{order}?side=seller")).text
