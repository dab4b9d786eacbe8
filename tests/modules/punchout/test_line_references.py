"""A seller's documents cite the lines of the buyer's purchase order."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from lxml import etree

from coopnode.modules.punchout import cxml_reader, purchase_orders
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders import purchase_order_lines
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.conformance.einvoices import schematron
from tests.modules.companies.company_environment import ADMIN, CompanyEnvironment, create_company_environment
from tests.shop.invoices.documents import export_file
from tests.shop.invoices.en16931_rules import find_violations
from tests.support import cxml
from tests.support.order_environment import FLOUR, INVOICE_SETTINGS
from tests.support.rpc import rpc


@pytest.fixture
def env(tmp_path: Path) -> Iterator[CompanyEnvironment]:
    """Besides Anna's flour (2.50 with 7 %), Cleo sells milk (1.00 net, deposit 0.25) and ships for 5.00 net."""
    env = create_company_environment(tmp_path, ("cleo",))
    milk = {"title": "Milk", "price_minor": 100, "deposit_minor": 25, "tax_included": False, "tax_bp": 1_900}
    env.shop.net.run_operation("cleo", rpc(AddListing), sku="milk", listing=FLOUR | milk, quantity_milli=50_000)
    env.shop.net.run_operation("cleo", rpc(SetShippingMethod), name="van", fee_minor=595, currency="EUR")
    env.shop.net.run_operation("cleo", rpc(SetInvoiceSettings), **INVOICE_SETTINGS)
    yield env
    env.shop.net.close()


def place_orders(env: CompanyEnvironment) -> list[str]:
    """Send one purchase order, and return the IDs of Anna's and Cleo's orders."""
    anna, cleo = (env.shop.net[name].member_id.hex() for name in ("anna", "cleo"))
    items = (
        cxml.write_item(10, anna, "flour", 4, "2.34"),
        cxml.write_item(20, cleo, "milk", 6, "1.00"),
        cxml.write_item(30, cleo, "DEPOSIT:milk", 6, "0.25"),
        cxml.write_item(40, cleo, "SHIPPING:van", 1, "5.00"),
        cxml.write_item(50, anna, "flour", 2, "2.34"),
    )
    document = cxml_reader.parse_document(cxml.write_request(cxml.write_order("".join(items))).encode())
    envelope, _secret, element = cxml_reader.read_request(document)
    env.act(purchase_orders.receive_order, env.company, cxml_reader.read_order(element, envelope), {})
    return [env.shop.list_orders(name, side="seller")["orders"][0]["id"] for name in ("anna", "cleo")]


def read_lines(xml: bytes, tag: str, *paths: str) -> list[tuple[Any, ...]]:
    lines = etree.fromstring(xml).iter("{*}" + tag)
    return [tuple(line.findtext(".//{*}" + path.replace("/", "/{*}")) for path in paths) for line in lines]


def issue(env: CompanyEnvironment, seller: str, order: str, event: str, **fields: Any) -> list[tuple[Any, ...]]:
    """Issue a document, check it, and return the cited number, quantity and net amount of each line."""
    env.shop.send_event(seller, order, event, **fields)
    number = env.shop.view_order(seller, order)[f"{event}s"][-1]["number"]
    ubl, cii = (export_file(env.shop, seller, order, event.replace("_", "-"), number, name) for name in ("ubl", "cii"))
    assert find_violations(ubl.decode()) == []
    tag, quantity = (
        ("InvoiceLine", "InvoicedQuantity") if event == "invoice" else ("CreditNoteLine", "CreditedQuantity")
    )
    lines = read_lines(ubl, tag, "OrderLineReference/LineID", quantity, "LineExtensionAmount")
    assert len(set(read_lines(ubl, tag, "ID"))) == len(lines)
    paths = "BuyerOrderReferencedDocument/LineID", "BilledQuantity", "LineTotalAmount"
    assert read_lines(cii, "IncludedSupplyChainTradeLineItem", *paths) == lines
    return lines


def test_each_seller_cites_its_own_lines(env: CompanyEnvironment) -> None:
    flour, milk = place_orders(env)
    assert issue(env, "anna", flour, "invoice") == [("10", "4", "9.35"), ("50", "2", "4.67")]
    assert issue(env, "cleo", milk, "invoice") == [("20", "6", "6.00"), ("30", "6", "1.50"), ("40", "1", "5.00")]
    order = export_file(env.shop, "anna", flour, "order")
    assert read_lines(order, "LineItem", "ID", "Quantity") == [("10", "4"), ("50", "2")]


def test_partial_documents_bill_each_line_once(env: CompanyEnvironment) -> None:
    order, _milk = place_orders(env)

    def issue_quantities(event: str, **fields: Any) -> list[tuple[Any, ...]]:
        return [line[:2] for line in issue(env, "anna", order, event, **fields)]

    slips = []
    for number in (1, 2):
        env.shop.send_event("anna", order, "shipment", lines=[[0, 3]])
        slip = export_file(env.shop, "anna", order, "packing-slip", str(number))
        slips.append(read_lines(slip, "DespatchLine", "LineID", "DeliveredQuantity", "OutstandingQuantity"))
    assert slips == [[("10", "3", "1")], [("10", "1", None), ("50", "2", None)]]

    assert issue_quantities("invoice", lines=[[0, 3]]) == [("10", "3")]
    assert issue_quantities("invoice") == [("10", "1"), ("50", "2")]
    first = env.shop.view_order("anna", order)["invoices"][0]["number"]
    env.shop.send_event("anna", order, "receive_return", lines=[[0, 1]])
    assert issue_quantities("credit_note") == [("50", "1")]
    assert issue_quantities("credit_note", invoice=first, lines=[[0, 3]]) == [("10", "3")]
    assert issue_quantities("invoice") == [("10", "3")]


def test_typed_purchase_order_number_has_no_lines_to_cite(env: CompanyEnvironment) -> None:
    env.buy_flour(ADMIN, 2, purchase_order_number="4711")
    assert issue(env, "anna", env.list_sales()[0]["id"], "invoice") == [(None, "2", "4.67")]


@pytest.mark.parametrize("rows", [7, [["10", "goods", "flour", "NaN"]], [["10", "goods", "flour", 3]] * 2])
def test_malformed_lines_are_ignored(env: CompanyEnvironment, monkeypatch: pytest.MonkeyPatch, rows: object) -> None:
    monkeypatch.setattr(purchase_order_lines, "encode_lines", lambda _lines: rows)
    assert issue(env, "anna", place_orders(env)[0], "invoice") == [(None, "6", "14.02")]


@pytest.mark.batch
def test_invoices_pass_the_official_rules(env: CompanyEnvironment) -> None:
    for seller, order in zip(("anna", "cleo"), place_orders(env), strict=True):
        issue(env, seller, order, "invoice")
        number = env.shop.view_order(seller, order)["invoices"][0]["number"]
        ubl, cii = (export_file(env.shop, seller, order, "invoice", number, name) for name in ("ubl", "cii"))
        assert schematron.check_ubl(ubl) + schematron.check_cii(cii) == []
