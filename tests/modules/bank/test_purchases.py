"""Bert's books follow his own record of what he pays anna. His purchase is 9.50 EUR."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date
from itertools import permutations
from pathlib import Path
from typing import Any

import msgspec
import pytest

from coopnode.common.inputs import parse_date_ms
from coopnode.modules.bank import rpc_schemas as bank
from coopnode.modules.bank.csv_reader import CsvLayout
from coopnode.modules.bank.reader import read_statements
from coopnode.modules.books.rpc_schemas import CloseBooks
from coopnode.modules.books.service import ShopBooks
from coopnode.modules.trade_accounts.rpc_schemas import AddPrepaidCredit
from tests.modules.books.bookkeeping import set_time
from tests.modules.trade_accounts.trade_environment import set_terms
from tests.support.bank_files import camt, camt_entry
from tests.support.order_environment import OrderEnvironment, create_environment, run
from tests.support.rpc import rpc

DAYS = {"bank": "2027-03-29", "report": "2027-03-30", "seller": "2027-03-31"}


@pytest.fixture
def env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    env = create_environment(tmp_path)
    set_time(env, "2027-03-20T08:00Z")
    yield env
    env.net.close()


def as_buyer(env: OrderEnvironment, request_type: Any, **fields: Any) -> Any:
    return env.post.execute("bert", rpc(request_type), **fields)


def buy(env: OrderEnvironment, method: str = "invoice") -> tuple[str, str]:
    """Return the ID and invoice number of a purchase of March. It is then April."""
    order = env.buy(payment_method=method)
    env.send_event("anna", order, "shipment", status="delivered")
    number = env.send_event("anna", order, "invoice")["invoices"][0]["number"]
    set_time(env, "2027-04-03T08:00Z")
    return order, number


def import_entry(env: OrderEnvironment, amount_minor: int, text: str) -> tuple[int, int]:
    """Return how many transactions were recorded, and how many are to review."""
    statements = read_statements(camt(camt_entry(amount_minor, text, day=DAYS["bank"])), CsvLayout())
    report = as_buyer(env, bank.ImportBankStatements, statements=msgspec.to_builtins(statements))
    return report["matched_count"], report["review_count"]


def list_money(env: OrderEnvironment) -> list[tuple[str, int]]:
    context = env.net["bert"].context
    books = context.database.read(lambda tx: ShopBooks(tx, context, date.max))
    money = (entry for entry in books.entries if entry.order_id and entry.payment_method == "transfer")
    return [(str(entry.day), entry.paid_minor) for entry in money]


@pytest.mark.parametrize("sources", list(permutations(DAYS)), ids="-".join)
def test_payment_is_booked_once_on_the_best_known_day(env: OrderEnvironment, sources: tuple[str, ...]) -> None:
    order, number = buy(env)
    for count, source in enumerate(sources, 1):
        paid_ms = parse_date_ms(DAYS[source])
        if source == "bank":
            assert import_entry(env, -950, f"ANNA LTD {number}") == (1, 0)
        elif source == "seller":
            env.send_event("anna", order, "confirm_payment", amount_minor=950, paid_ms=paid_ms)
        elif not env.view_order("bert", order)["reported_paid"]["minor"]:
            env.send_event("bert", order, "report_payment", paid_ms=paid_ms)
        assert list_money(env) == [(min(DAYS[name] for name in sources[:count]), 950)]


def test_closed_period_keeps_the_payment_that_the_seller_confirms_later(env: OrderEnvironment) -> None:
    order, _number = buy(env)
    reference = env.view_order("bert", order)["payment"]["reference"]
    assert import_entry(env, -950, reference) == (1, 0)
    as_buyer(env, CloseBooks, period="2027-03")
    env.send_event("anna", order, "confirm_payment")
    for table in ("bank_transactions", "bank_allocations"):  # as after a restore
        env.net["bert"].context.write(lambda tx, name: tx.connection.execute(f"DELETE FROM {name}"), table)
    assert import_entry(env, -950, reference) == (1, 0)
    assert list_money(env) == [(DAYS["bank"], 950)]


def test_doubtful_payment_and_refund_are_assigned_and_undone(env: OrderEnvironment) -> None:
    order, number = buy(env)
    assert import_entry(env, -950, "Electricity") == (0, 0)
    for amount_minor in (-950, 200):
        assert import_entry(env, amount_minor, f"anna {number}" if amount_minor > 0 else number) == (0, 1)
        (transaction,) = as_buyer(env, bank.ListBankTransactions)["transactions"]
        (suggestion,) = transaction["suggestions"]
        as_buyer(env, bank.AssignBankTransaction, transaction=transaction["id"], order=suggestion["number"])
    env.send_event("anna", order, "confirm_payment")
    env.send_event("anna", order, "refund", amount_minor=200)
    assert sorted(list_money(env)) == [(DAYS["bank"], -200), (DAYS["bank"], 950)]
    as_buyer(env, bank.ReopenBankTransaction, transaction=transaction["id"])
    assert list_money(env) == [(DAYS["bank"], 950), ("2027-04-03", -200)]


@pytest.mark.parametrize("source", ["bank", "report"])
def test_prepaid_credit_is_not_taken_for_a_transfer(env: OrderEnvironment, source: str) -> None:
    set_terms(env, credit_limit="100")
    run(env, AddPrepaidCredit, customer="bert", amount="2.00")
    order, number = buy(env, "on_account")
    if source == "bank":
        assert import_entry(env, -750, f"anna {number}") == (1, 0)
    else:
        env.send_event("bert", order, "report_payment", paid_ms=parse_date_ms(DAYS[source]))
    assert list_money(env) == [(DAYS[source], 750)]
    env.send_event("anna", order, "confirm_payment")
    assert list_money(env) == [(DAYS[source], 750)]
