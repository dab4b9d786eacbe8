"""Tests for a company's trade accounts, and for taking them to another home node."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec
import pytest

from coopnode.common.errors import NodeError
from coopnode.modules.companies import removal, suppliers, transfer, users
from coopnode.modules.companies.tables import CompanyRole, CompanyTable, CompanyUserRow
from coopnode.modules.punchout import service as connections
from coopnode.modules.punchout.models import PunchOutError
from coopnode.modules.trade_accounts import accounts, views
from coopnode.modules.trade_accounts.rpc_schemas import (
    AddPrepaidCredit,
    DecideCustomerMove,
    GetCustomer,
    IssueMonthlyInvoice,
    SetCustomerTerms,
)
from coopnode.modules.trade_accounts.tables import TradeAccountTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.trade_accounts import TradeMessageType
from coopnode.shop.buyers.guests.rpc_schemas import BlockBuyer
from tests.modules.companies.company_environment import ADMIN, RITA, CompanyEnvironment, create_company_environment
from tests.modules.trade_accounts.trade_environment import load_account, load_invoice_file, set_terms
from tests.support.companies import ADDRESS, get_user
from tests.support.members import built_once
from tests.support.notifications import list_queued_emails
from tests.support.rpc import rpc


@built_once
def create_company_with_terms(directory: Path) -> CompanyEnvironment:
    environment = create_company_environment(directory, others=("cora",))
    context = environment.shop.net["bert"].context
    context.config = replace(context.config, smtp_server="localhost:25")
    environment.act(suppliers.apply_to_sellers, environment.user_ids[ADMIN], ["anna"])
    set_terms(environment.shop, ADDRESS.name, credit_limit="20", monthly_invoice=True)
    return environment


@pytest.fixture
def env(tmp_path: Path) -> Iterator[CompanyEnvironment]:
    environment = create_company_with_terms(tmp_path)
    yield environment
    environment.shop.net.close()


def list_suppliers(env: CompanyEnvironment) -> list[Any]:
    customer_id = env.company.customer_id
    return env.call(
        lambda tx, context: views.build_account_list(
            tx, context, tx.table(TradeAccountTable).list_by_customer(customer_id)
        )
    ).accounts


def buy(env: CompanyEnvironment, quantity: int, **fields: Any) -> Any:
    known = {order["id"] for order in env.list_sales()}
    env.buy_flour(ADMIN, quantity, **fields)
    return next(order for order in env.list_sales() if order["id"] not in known)


def export(env: CompanyEnvironment) -> transfer.CompanyArchive:
    return msgspec.msgpack.decode(env.call(transfer.export_company, env.user_ids[ADMIN]), type=transfer.CompanyArchive)


def import_on(env: CompanyEnvironment, home: str, archive: transfer.CompanyArchive) -> CompanyEnvironment:
    env.shop.net.clock.tick(1)
    moved = replace(env, home=home)
    moved.user_ids = {ADMIN: moved.call(get_user, ADMIN).user_id}
    moved.act(transfer.import_company, moved.user_ids[ADMIN], archive)
    return moved


def has_terms(env: CompanyEnvironment) -> bool:
    return bool(buy(env, 1)["payment"]["method"]["name"] == "on_account")


def confirm_as_seller(env: CompanyEnvironment, site: str) -> None:
    env.shop.post.execute("anna", rpc(DecideCustomerMove), customer=ADDRESS.name, site=site)


def list_subjects(env: CompanyEnvironment) -> list[str]:
    return [email.subject for email in env.call(lambda tx, _: list_queued_emails(tx)) if email.address == ADMIN]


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
    assert [(row.number, row.amount.minor) for row in list_suppliers(env)[0].terms.invoices] == [
        ("INV-27-00001", 1_000)
    ]


@pytest.mark.parametrize("new_home", ["cora", "anna"])
def test_terms_and_balance_follow_a_move_and_the_old_node_loses_them(env: CompanyEnvironment, new_home: str) -> None:
    env.shop.post.execute("anna", rpc(AddPrepaidCredit), customer=ADDRESS.name, amount="1")
    buy(env, 4)
    moved = import_on(env, new_home, export(env))
    env.act(suppliers.confirm_move, env.user_ids[ADMIN], env.shop.net[new_home].member_id.hex())
    assert f"Your trade account has moved to the site of {new_home}." in list_subjects(env)
    (supplier,) = list_suppliers(moved)
    assert (supplier.status, supplier.terms.balance.minor, supplier.terms.available.minor) == ("approved", 900, 1_100)

    assert buy(env, 1)["payment"]["method"]["name"] != "on_account"
    env.act(_announce, env)  # with the old sequence number
    assert env.shop.net.run_operation("anna", rpc(GetCustomer), customer=ADDRESS.name)["home_name"] == new_home
    assert [buy(moved, 4)["status"] for _ in range(2)] == ["accepted", "ordered"]
    env.act(transfer.close_company, env.user_ids[ADMIN])
    assert list_suppliers(env) == []


@pytest.mark.parametrize("site", ["cora", "anna"])
def test_export_brings_no_terms_and_a_new_key_revokes_it(env: CompanyEnvironment, site: str) -> None:
    archive = export(env)
    thief = import_on(env, site, archive)

    def confirm_own_move(tx: Transaction, context: NodeContext) -> None:
        mailbox = MessageBox(tx, context)
        (row,) = tx.table(TradeAccountTable).list_by_customer(env.company.customer_id)
        accounts.send_instruction(mailbox, row, TradeMessageType.CONFIRM, candidate=context.member_id)

    thief.act(confirm_own_move)
    assert (has_terms(thief), has_terms(env)) == (False, True)
    assert "Your company account was imported on another site" in list_subjects(env)
    assert f"Someone asks to move this trade account to the site of {site}." in list_subjects(env)

    env.act(transfer.replace_key, env.user_ids[ADMIN])
    for home in ("bert", site):  # not even an import on the home node brings the old key back
        import_on(env, home, archive)
    with pytest.raises(NodeError, match="no open request"):
        confirm_as_seller(env, site)
    assert (has_terms(thief), has_terms(env)) == (False, True)
    thief.act(transfer.close_company, thief.user_ids[ADMIN])
    moved = import_on(env, site, export(env))
    confirm_as_seller(env, site)
    assert (has_terms(moved), has_terms(env)) == (True, False)


@pytest.mark.parametrize("site", ["cora", "anna"])
@pytest.mark.parametrize("is_key_replaced", [False, True])
def test_declined_application_from_an_export_does_not_shut_the_company_out(
    env: CompanyEnvironment, site: str, is_key_replaced: bool
) -> None:
    def apply(applicant: CompanyEnvironment) -> tuple[str, str]:
        env.shop.net.clock.tick(1)
        applicant.act(suppliers.apply_to_sellers, applicant.user_ids[ADMIN], ["cora"])
        customer = env.shop.net.run_operation("cora", rpc(GetCustomer), customer=ADDRESS.name)
        return customer["home_name"], customer["status"]

    thief = import_on(env, site, export(env))
    apply(thief)
    if is_key_replaced:
        for company in (env, thief):
            env.shop.net.clock.tick(1)
            company.act(transfer.replace_key, company.user_ids[ADMIN])
    assert apply(env) == (site, "pending")
    env.shop.post.execute("cora", rpc(SetCustomerTerms), customer=ADDRESS.name, status="declined")
    assert apply(env) == ("bert", "pending")
    assert apply(thief) == ("bert", "pending")
    env.shop.post.execute("cora", rpc(SetCustomerTerms), customer=ADDRESS.name, status="approved")
    account = load_account(env.shop, "bert", env.shop.net["cora"].member_id, env.company.customer_id)
    assert (account.home, account.status) == (env.shop.net["bert"].member_id, "approved")


def test_export_does_not_revive_the_terms_of_a_closed_company(env: CompanyEnvironment) -> None:
    archive = export(env)
    env.act(transfer.close_company, env.user_ids[ADMIN])
    revived = import_on(env, "bert", archive)
    assert not has_terms(revived)
    confirm_as_seller(env, "bert")
    assert has_terms(revived)


def test_key_that_is_replaced_during_a_move_counts(env: CompanyEnvironment) -> None:
    archive = export(env)
    moved = import_on(env, "cora", archive)
    moved.act(transfer.replace_key, moved.user_ids[ADMIN])
    confirm_as_seller(env, "cora")
    import_on(env, "anna", archive)
    with pytest.raises(NodeError, match="no open request"):
        confirm_as_seller(env, "anna")


def test_restored_seller_recovers_the_move_and_the_new_key(env: CompanyEnvironment) -> None:
    net = env.shop.net
    post = env.shop.post
    archive = export(env)
    net.back_up("anna", "before")
    net.start("anna")
    net.connect("anna")
    moved = import_on(env, "cora", archive)
    confirm_as_seller(env, "cora")
    moved.act(transfer.replace_key, moved.user_ids[ADMIN])
    net.publish_listings("anna", {"new": "Published after the backup"})
    net.connect("anna")
    net.stop("anna")
    net.restore("anna", "before")
    net.start("anna")
    net.connect("anna")
    for _ in range(3):
        post.publish_contacts()
        post.run_maintenance()
        post.deliver_all()
        net.clock.tick(1)
    import_on(env, "bert", archive)
    customer = net.run_operation("anna", rpc(GetCustomer), customer=ADDRESS.name)
    assert (customer["home_name"], customer["candidate"]) == ("cora", "")


def test_blocked_company_cannot_order_on_its_terms(env: CompanyEnvironment) -> None:
    env.shop.post.execute("anna", rpc(BlockBuyer), buyer=ADDRESS.name)
    assert buy(env, 1)["status"] == "rejected"


@pytest.mark.parametrize("is_removed", [True, False])
def test_requests_invitations_and_punchout_secret_end_with_the_role(env: CompanyEnvironment, is_removed: bool) -> None:
    def set_roles(tx: Transaction, context: NodeContext, by: str, email: str, roles: CompanyRole) -> None:
        users.save_user(tx, context, users.require_access(tx, env.user_ids[by]), CompanyUserRow(0, email, roles, 0))

    account_id = env.company.account_id
    secret = "a shared secret"
    for by, email in ((ADMIN, RITA), (RITA, "private@example.org"), (ADMIN, "new@example.org")):
        env.call(set_roles, by, email, users.ALL_ROLES)
    env.call(
        connections.save_connection,
        env.user_ids[RITA],
        connections.ConnectionSettings("id", "https://erp.example", secret),
    )
    env.call(connections.authenticate, "id", secret)
    purchase = env.buy_flour(RITA, 1)
    if is_removed:
        env.call(removal.remove_user, account_id, RITA)
    else:
        env.call(set_roles, ADMIN, RITA, CompanyRole.ACCOUNTS_PAYABLE)
    rows = env.call(lambda tx, _: tx.table(CompanyTable).list_users(account_id))
    assert [row.email for row in rows if row.user_id is None] == ["new@example.org"]
    with pytest.raises(NodeError, match="already been decided"):
        env.decide(ADMIN, purchase)
    for attempt in (secret, ""):
        with pytest.raises(PunchOutError):
            env.call(connections.authenticate, "id", attempt)
    assert "PunchOut is paused" in list_subjects(env)


def _announce(tx: Transaction, context: NodeContext, env: CompanyEnvironment) -> None:
    mailbox = MessageBox(tx, context)
    suppliers.announce_home(mailbox, env.company, ())


def test_seller_cannot_flood_a_companys_inbox(env: CompanyEnvironment) -> None:
    subject = "anna has changed the terms of your trade account."
    for limit in range(1, 9):
        set_terms(env.shop, ADDRESS.name, credit_limit=str(limit))
    assert list_subjects(env).count(subject) == 5
    env.call(transfer.report_export, env.user_ids[ADMIN])
    assert "has exported" in list_subjects(env)[-1]
    env.shop.net.clock.tick(61)
    set_terms(env.shop, ADDRESS.name, credit_limit="9")
    assert list_subjects(env).count(subject) == 6


def test_application_through_a_blocked_site_is_declined(env: CompanyEnvironment) -> None:
    for is_blocked, status in ((True, "declined"), (False, "pending")):
        env.shop.post.execute("cora", rpc(BlockBuyer), buyer="bert", is_blocked=is_blocked)
        env.act(suppliers.apply_to_sellers, env.user_ids[ADMIN], ["cora"])
        for node in ("bert", "cora"):
            assert (
                load_account(env.shop, node, env.shop.net["cora"].member_id, env.company.customer_id).status == status
            )
