"""Tests for a company's trade accounts, and for taking them to another home node."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec
import pytest

from coopnode.accounts.companies import suppliers, transfer
from coopnode.common.errors import NodeError
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.sales.customers import views
from coopnode.sales.customers.rpc_schemas import AddPrepaidCredit, GetCustomer, IssueMonthlyInvoice
from coopnode.storage import Transaction
from tests.support.companies import ADDRESS, get_user
from tests.support.notifications import list_queued_emails
from tests.support.rpc import rpc
from tests.unit.accounts.companies.company_environment import (
    ADMIN,
    RITA,
    CompanyEnvironment,
    create_company_environment,
)
from tests.unit.sales.customers.trade_environment import load_invoice_file, set_terms


@pytest.fixture
def env(tmp_path: Path) -> Iterator[CompanyEnvironment]:
    environment = create_company_environment(tmp_path, others=("cora",))
    context = environment.shop.net["bert"].context
    context.config = replace(context.config, smtp_server="localhost:25")
    environment.act(suppliers.apply_to_sellers, environment.user_ids[ADMIN], ["anna"])
    set_terms(environment.shop, ADDRESS.name, credit_limit="20", monthly_invoice=True)
    yield environment
    environment.shop.net.close()


def list_suppliers(env: CompanyEnvironment) -> list[Any]:
    customer_id = env.company.customer_id
    return env.call(
        lambda tx, context: views.build_account_list(tx, context, tx.trade_accounts.list_by_customer(customer_id))
    ).accounts


def buy(env: CompanyEnvironment, quantity: int, **fields: Any) -> Any:
    known = {order["id"] for order in env.list_sales()}
    env.buy_flour(ADMIN, quantity, **fields)
    return next(order for order in env.list_sales() if order["id"] not in known)


def test_administrator_applies_and_is_told_of_the_decision(env: CompanyEnvironment) -> None:
    emails = env.call(lambda tx, _: list_queued_emails(tx))
    assert sorted((email.address, email.subject) for email in emails) == [
        (ADMIN, "Your application for a trade account has been sent to anna."),
        (ADMIN, "anna has approved your trade account."),
    ]
    with pytest.raises(NodeError, match="Administrator"):
        env.act(suppliers.apply_to_sellers, env.user_ids[RITA], ["cora"])
    files = [path for path in env.shop.net.get_data_dir("cora").path.rglob("*") if path.is_file()]
    assert not any(ADDRESS.name.encode() in path.read_bytes() for path in files)


def test_monthly_invoice_names_the_company_and_its_purchase_orders(env: CompanyEnvironment) -> None:
    orders = [buy(env, 2, purchase_order_number=number)["id"] for number in ("K-17", "K-18")]
    for order in orders:
        env.shop.send_event("anna", order, "shipment")
    env.shop.post.execute("anna", rpc(IssueMonthlyInvoice), customer=ADDRESS.name)
    invoice = load_invoice_file(env.shop, "bert", orders[1]).decode()
    assert all(f">{text}<" in invoice for text in (ADDRESS.name, "K-17", "K-18"))
    assert [(row.number, row.amount.minor) for row in list_suppliers(env)[0].terms.invoices] == [("2027-00001", 1_000)]


@pytest.mark.parametrize("new_home", ["cora", "anna"])
def test_terms_and_balance_follow_a_move_and_the_old_node_loses_them(env: CompanyEnvironment, new_home: str) -> None:
    env.shop.post.execute("anna", rpc(AddPrepaidCredit), customer=ADDRESS.name, amount="1")
    buy(env, 4)
    archive = msgspec.msgpack.decode(
        env.call(transfer.export_company, env.user_ids[ADMIN]), type=transfer.CompanyArchive
    )
    moved = replace(env, home=new_home)
    moved.user_ids = {ADMIN: moved.call(get_user, ADMIN).user_id}
    moved.act(transfer.import_company, moved.user_ids[ADMIN], archive)
    (supplier,) = list_suppliers(moved)
    assert (supplier.status, supplier.terms.balance.minor, supplier.terms.available.minor) == ("approved", 900, 1_100)

    assert buy(env, 1)["payment"]["method"]["name"] != "on_account"
    env.act(_announce, env)  # with the old sequence number
    assert env.shop.net.run_operation("anna", rpc(GetCustomer), customer=ADDRESS.name)["home_name"] == new_home
    assert [buy(moved, 4)["status"] for _ in range(2)] == ["accepted", "ordered"]
    env.act(transfer.close_company, env.user_ids[ADMIN])
    assert list_suppliers(env) == []


def _announce(tx: Transaction, context: NodeContext, env: CompanyEnvironment) -> tuple[None, PostCommit]:
    mailbox = MessageBox(tx, context)
    suppliers.announce_home(mailbox, env.company, ())
    return None, mailbox.post_commit
