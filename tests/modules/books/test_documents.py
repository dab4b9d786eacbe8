"""The ZIP file of a period's documents. Every seller counts from 1, so their numbers collide."""

from __future__ import annotations

from collections.abc import Iterator
from io import BytesIO
from pathlib import Path
from zipfile import ZipFile

import pytest

from coopnode.modules.books.operations import export_books
from coopnode.modules.books.rpc_schemas import ExportBooks
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.rpc_schemas import BuyItems
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.modules.books.bookkeeping import open_shop
from tests.support.order_environment import CUSTOMER, FLOUR, INVOICE_SETTINGS, OrderEnvironment
from tests.support.rpc import rpc


@pytest.fixture
def env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    yield (shop := open_shop(tmp_path, "cleo"))
    shop.net.close()


@pytest.mark.parametrize("legal_name", ["Hill Farm", INVOICE_SETTINGS["name"]])
def test_invoices_of_two_sellers_with_one_number_are_both_included(env: OrderEnvironment, legal_name: str) -> None:
    env.post.execute("cleo", rpc(AddListing), sku="flour", listing=FLOUR, quantity_milli=50_000)
    env.post.execute("cleo", rpc(SetShippingMethod), name="parcel", fee_minor=0, currency="EUR")
    env.post.execute("cleo", rpc(SetInvoiceSettings), **INVOICE_SETTINGS | {"name": legal_name})
    limit = {"max_total_minor": 100_000, "currency": "EUR"}
    expected = []
    for seller in ("anna", "cleo"):
        member = env.net[seller].member_id.hex()
        fields = {"member": member, "items": [["flour", 3]], "customer": CUSTOMER, "price_limit": limit}
        order = env.post.execute("bert", rpc(BuyItems), **fields)["id"]
        env.send_event(seller, order, "shipment")
        env.send_event(seller, order, "invoice")
        expected.append(f"purchases/{order[:8]}-invoice-INV-27-00001.pdf")
    bert = env.net["bert"].context
    file = bert.database.read(export_books, bert, ExportBooks("2027-03", "zip"))
    names = [name for name in ZipFile(BytesIO(file.content)).namelist() if name.endswith(".pdf")]
    assert sorted(names) == sorted(expected)
    (warning,) = file.warnings
    assert "Close it and export again" in str(warning)
