"""A month of 500 orders on two nodes: hledger, the report, DATEV and the issued documents agree to the cent."""

from __future__ import annotations

import csv
import shutil
import subprocess
import sys
from decimal import Decimal
from itertools import groupby
from pathlib import Path
from random import Random
from typing import Any

import pytest

from coopnode.modules.books.rpc_schemas import CloseBooks
from coopnode.modules.trade_accounts.rpc_schemas import AddPrepaidCredit, IssueMonthlyInvoice
from coopnode.shop.discounts.rpc_schemas import SetDiscountCode
from coopnode.shop.invoices.rpc_schemas import IssueInvoice, SetInvoiceSettings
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
from tests.modules.trade_accounts.trade_environment import set_terms
from tests.shop.orders.amending import amend
from tests.support.order_environment import ADDRESS, OrderEnvironment, run

pytestmark = pytest.mark.batch

CUSTOMERS: list[dict[str, Any]] = [
    *({"shipping_address": address} for address in (BERLIN, PARIS, PARIS | ADDRESS)),
    {"shipping_address": PARIS, "vat_id": "FR40303265045"},
]


def sell(env: OrderEnvironment, rng: Random, *, is_on_account: bool) -> str:
    """Take one order through to its end, and leave some of its documents to the month end."""
    customer = rng.choice(CUSTOMERS)
    is_cash = rng.random() < 0.4
    skus = [sku for sku in LISTINGS if sku != "FIT" or customer["shipping_address"]["country"] != "CH"]
    items = {sku: rng.randint(1, 3) for sku in rng.sample(skus, rng.randint(2, 3))}
    if is_cash:
        rows = [{"sku": sku, "quantity": count} for sku, count in items.items()]
        code = rng.choice(("", "SPRING"))
        order = sell_for_cash(env, items=rows, discount_code=code, is_paid=False, is_handed_over=False)
    else:
        order = env.buy(*items.items(), customer={"name": "Cèdre"} | customer, data={"requires_shipping": True})
        if "vat_id" in customer:
            env.send_event("anna", order, "accept")
    if "CHEESE" in items:
        amend(env, order, ("CHEESE", f"{items['CHEESE']}.0{rng.randint(1, 8)}3"))
    env.send_event("anna", order, "shipment")
    if is_on_account and not is_cash:
        return order
    if rng.random() < 0.7:
        env.send_event("anna", order, "invoice")
        if is_cash and rng.random() < 0.1:
            run(env, IssueInvoice, order=order, billing={"address": BERLIN})
    if is_cash or rng.random() < 0.7:
        env.send_event("anna", order, "confirm_payment")
        if rng.random() < 0.15:
            env.send_event("anna", order, "refund", amount_minor=rng.randint(50, 500))
    elif rng.random() < 0.2:
        env.send_event("anna", order, "receive_return", lines=[[0, 1]])
    return order


def ask_hledger(journal_csv: bytes, *queries: str) -> list[Decimal]:
    """Return the balance for each query. hledger refuses a journal with an unbalanced transaction."""
    rows = csv.DictReader(journal_csv.decode("utf-8-sig").splitlines())
    journal = ""
    for (day, number), postings in groupby(rows, lambda row: (row["date"], row["transaction"])):
        journal += f"{day} {number}\n" + "".join(f"  {row['account']}  {row['amount']}\n" for row in postings)
    commands = (["hledger", "-f", "-", "balance", query] for query in queries)
    return [Decimal(subprocess.check_output(command, input=journal, text=True).split()[-1]) for command in commands]


@pytest.mark.skipif(not shutil.which("hledger"), reason="hledger is not installed")
@pytest.mark.timeout(1_500)
def test_journal_report_and_documents_agree(tmp_path: Path) -> None:
    env = open_shop(tmp_path)
    rng = Random(0)
    orders = []
    run(env, SetInvoiceSettings, tax_free_exports=True)
    run(env, SetDiscountCode, code="SPRING", percent="12.5")
    for number in range(500):
        if number == 400:
            set_terms(env, credit_limit="100000", monthly_invoice=True)
            run(env, AddPrepaidCredit, customer="bert", amount="500")
        orders.append(sell(env, rng, is_on_account=number >= 400))
        env.net.clock.tick(85)
    assert run(env, IssueMonthlyInvoice, customer="bert")["numbers"]
    set_time(env, "2027-04-02T09:00Z")
    complete(env)
    run(env, CloseBooks, period="2027-03")

    (tmp_path / "documents.zip").write_bytes(export(env, "zip"))
    script = [sys.executable, str(Path(__file__).with_name("sum_documents.py")), str(tmp_path / "documents.zip")]
    net, tax, total = map(Decimal, subprocess.check_output(script, text=True).split())
    views = [env.view_order("anna", order) for order in orders]
    assert 100 * total == sum(view["total"]["minor"] for view in views), "every sale is there once"
    owed = total - Decimal(sum(view["paid"]["minor"] - view["refunded"]["minor"] for view in views)) / 100

    queries = ("^revenue:..?:", "^liabilities:tax", "^assets:receivable")
    assert ask_hledger(export(env, "journal"), *queries) == [-net, -tax, owed]
    assert report(env, "sales") == [("EUR", 100 * net, 100 * tax, 100 * (total - net - tax), 100 * total)]
    assert report(env, "balance") == [("EUR", 100 * owed)]
    assert {row[1] for row in report(env, "tax")} == {"S", "O", "K", "AE", "G"}
    assert [row[0] for row in report(env, "payments")] == ["cash", "prepaid_credit", "transfer"]
    (tmp_path / "EXTF_03.csv").write_bytes(datev := export(env, "datev"))
    assert owed == sum(
        Decimal(row[0].replace(",", ".")) * {"S": 1, "H": -1}[row[1]] * ((row[6] == "10000") - (row[7] == "10000"))
        for row in csv.reader(datev.decode("cp1252").splitlines()[2:], delimiter=";")
    )
    env.net.close()
