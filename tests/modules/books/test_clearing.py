"""Exports name the invoices that a payment pays. DATEV clears open items by that field."""

from __future__ import annotations

import csv
from collections.abc import Iterator
from decimal import Decimal
from pathlib import Path

import pytest

from coopnode.modules.books.rpc_schemas import CloseBooks
from tests.modules.books.bookkeeping import export, open_shop, sell_for_cash, set_time
from tests.support.order_environment import OrderEnvironment, run


@pytest.fixture
def env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    yield (shop := open_shop(tmp_path))
    shop.net.close()


def list_open_items(env: OrderEnvironment) -> dict[str, str]:
    """Return the balance of the customers' account by "Belegfeld 1"."""
    balances: dict[str, Decimal] = {}
    for row in csv.reader(export(env, "datev", "2027").decode("cp1252").splitlines()[2:], delimiter=";"):
        sign = (1 if row[1] == "S" else -1) * ((row[6] == "10000") - (row[7] == "10000"))
        balances[row[10]] = balances.get(row[10], 0) + sign * Decimal(row[0].replace(",", "."))
    return {number: str(balance) for number, balance in balances.items() if balance}


def test_counter_sale_clears_its_receipt(env: OrderEnvironment) -> None:
    sell_for_cash(env)
    assert list_open_items(env) == {}


def test_payments_clear_the_oldest_invoice_first(env: OrderEnvironment) -> None:
    order = env.buy(("PAN", 3))
    for index in range(3):
        env.send_event("anna", order, "shipment", lines=[[0, 1]])
        view = env.send_event("anna", order, "invoice", lines=[[0, 1]], includes_shipping=index == 0)
    first, second, third = (invoice["number"] for invoice in view["invoices"])
    unpaid = list_open_items(env)
    env.send_event("anna", order, "confirm_payment", amount_minor=int(Decimal(unpaid[first]) * 100) + 1_000)
    assert list_open_items(env) == {second: "1.90", third: "11.90"}
    set_time(env, "2027-04-02T08:00Z")
    run(env, CloseBooks, period="2027-03")
    env.send_event("anna", order, "confirm_payment", amount_minor=-500)
    assert list_open_items(env) == {second: "6.90", third: "11.90"}
    env.send_event("anna", order, "confirm_payment")
    assert list_open_items(env) == {}
