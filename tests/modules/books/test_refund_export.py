"""A refund in the order, its credit note and the accounting export."""

from __future__ import annotations

import csv
import io
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.shop.invoices.rpc_schemas import ExportOrderDocument
from coopnode.shop.orders.rpc_schemas import ExportOrders
from tests.modules.trade_accounts.trade_environment import export_accounting
from tests.shop.orders.amending import stock_shop
from tests.support.order_environment import ADDRESS, OrderEnvironment, create_environment
from tests.support.rpc import rpc


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    """Anna has 100 of each listing. Shipping costs 5.95, is free from 100.00 and needs 10.00."""
    env = create_environment(tmp_path)
    stock_shop(env)
    yield env
    env.net.close()


def pick_up(shop: OrderEnvironment, *items: tuple[str, int | str]) -> str:
    limit = {"max_total_minor": 10**6, "currency": "EUR", "shipping_method": "pick-up"}
    return shop.buy(*items, price_limit=limit, customer={"name": "Clara Muster", "billing_address": ADDRESS})


def export(shop: OrderEnvironment, *columns: str, accounting: bool) -> list[tuple[str, ...]]:
    text = shop.net.run_operation("anna", rpc(ExportOrders))["csv"]
    rows = export_accounting(shop) if accounting else csv.DictReader(io.StringIO(text))
    return [tuple(row[name] for name in columns) for row in rows]


def test_refunding_an_amount_lowers_the_price_and_is_credited(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("PAN", 1))
    for action in ("confirm_payment", "shipment", "invoice"):
        shop.send_event("anna", order, action)

    def download() -> list[Any]:
        kinds = ("invoice", "confirmation")
        return [shop.net.run_operation("bert", rpc(ExportOrderDocument), order=order, kind=kind) for kind in kinds]

    issued = download()
    assert shop.send_event("anna", order, "refund", amount_minor=300)["next_action"] == "credit_note"
    assert shop.send_event("anna", order, "credit_note")["next_action"] == ""
    view = shop.view_order("bert", order)
    assert (view["balance_due"]["minor"], view["payment"]["status"], view["total"]["minor"]) == (0, "paid", 890)
    assert download() == issued
    assert export(shop, "type", "net", "tax", "gross", "paid", accounting=True) == [
        ("payment", "", "", "", "11.90"),
        ("invoice", "10.00", "1.90", "11.90", ""),
        ("refund", "", "", "", "-3.00"),
        ("credit_note", "-2.52", "-0.48", "-3.00", ""),
    ]
    assert export(shop, "sku", "amount", accounting=False)[:2] == [("PAN", "11.90"), ("discount", "-3.00")]
    assert shop.send_event("anna", order, "receive_return", lines=[[0, 1]])["balance_due"]["minor"] == -890
