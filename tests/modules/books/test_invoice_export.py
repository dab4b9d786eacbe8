"""Invoices and their payments in the accounting export."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from tests.modules.trade_accounts.trade_environment import export_accounting
from tests.support.order_environment import OrderEnvironment, create_environment
from tests.support.rpc import rpc

CEDAR = {"name": "Cedar GmbH", "address": "Lime Street 2", "postcode": "10115", "city": "Berlin", "country": "DE"}


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    env = create_environment(tmp_path)
    env.net.run_operation("bert", rpc(SetInvoiceSettings), **CEDAR, vat_id="DE123456788")
    yield env
    env.net.close()


def buy_and_invoice(shop: OrderEnvironment, **customer: Any) -> str:
    order = shop.buy(customer=customer)
    shop.send_event("anna", order, "invoice")
    return order


def test_accounting_export_has_numbers_tax_by_rate_and_payments(shop: OrderEnvironment) -> None:
    order = buy_and_invoice(shop)
    shop.send_event("anna", order, "confirm_payment", method="cash")
    shop.send_event("anna", order, "cancel", lines=[[1, 1]])
    shop.send_event("anna", order, "credit_note")
    shop.send_event("anna", order, "refund")
    for name, side, party in (("anna", "seller", "Cedar GmbH"), ("bert", "buyer", "Anna's Mill")):
        rows = export_accounting(shop, name, "sales" if side == "seller" else "purchases")
        columns = ("type", "number", "invoice", "tax_percent", "net", "tax", "gross", "paid")
        assert [tuple(row[column] for column in columns) for row in rows] == [
            ("invoice", "INV-27-00001", "INV-27-00001", "7", "7.01", "0.49", "7.50", ""),
            ("invoice", "INV-27-00001", "INV-27-00001", "19", "1.68", "0.32", "2.00", ""),
            ("payment", "", "INV-27-00001", "", "", "", "", "9.50"),
            ("credit_note", "INV-27-00002", "INV-27-00001", "19", "-0.84", "-0.16", "-1.00", ""),
            ("refund", "", "INV-27-00001", "", "", "", "", "-1.00"),
        ]
        assert {row["party"] for row in rows} == {party}
