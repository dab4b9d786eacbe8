"""Invoices, credit notes and reminders reach the billing address with their PDF."""

from __future__ import annotations

import zlib
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from coopnode.modules.companies import removal, suppliers
from coopnode.modules.companies.tables import CompanyTable
from coopnode.modules.trade_accounts.rpc_schemas import IssueMonthlyInvoice
from coopnode.shop.invoices import archive
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.notifications.channels import EmailChannel
from tests.modules.companies.company_environment import ADMIN, RITA, CompanyEnvironment, create_company_environment
from tests.modules.trade_accounts.trade_environment import load_invoice_file, set_terms
from tests.support.companies import ADDRESS
from tests.support.email_text import get_text
from tests.support.notifications import take_due_emails
from tests.support.rpc import rpc

BILLING = "payables@canteen.example"


@pytest.fixture
def env(tmp_path: Path) -> Iterator[CompanyEnvironment]:
    environment = create_company_environment(tmp_path)
    context = environment.shop.net["bert"].context
    context.config = replace(context.config, smtp_server="smtp://localhost", email="bert@example.org")
    yield environment
    environment.shop.net.close()


def take_attachments(env: CompanyEnvironment) -> list[tuple[str, bytes]]:
    """Return the recipient and content of each PDF in the emails that bert's node sends."""
    context = env.shop.net["bert"].context
    messages = map(EmailChannel(context).build_email, context.write(take_due_emails, context, "https://bert.example"))
    parts = [(message["To"], part) for message in messages for part in message.iter_attachments()]
    return sorted((to, part.get_content()) for to, part in parts if part.get_content_type() == "application/pdf")


@pytest.mark.parametrize("recipients", [[BILLING, RITA], [BILLING]], ids=["company", "member"])
def test_billing_address_gets_each_document(env: CompanyEnvironment, recipients: list[str]) -> None:
    if RITA in recipients:
        env.call(lambda tx, _: tx.table(CompanyTable).save(replace(env.company, email=BILLING)))
        env.buy_flour(RITA, 4)
    else:
        env.shop.net.run_operation("bert", rpc(SetInvoiceSettings), email=BILLING)
        env.shop.buy()
    order = env.list_sales()[0]["id"]
    for action, kind in (("invoice", "invoice"), ("payment_reminder", "invoice"), ("credit_note", "credit-note")):
        env.shop.send_event("anna", order, action, **{"lines": [[0, 1]]} if action == "credit_note" else {})
        issued = load_invoice_file(env.shop, "anna", order, kind, "pdf")
        assert take_attachments(env) == [(address, issued) for address in recipients]


def test_mail_program_cannot_block_the_billing_address_with_one_click(env: CompanyEnvironment) -> None:
    env.call(lambda tx, _: tx.table(CompanyTable).save(replace(env.company, email=BILLING)))
    env.buy_flour(RITA, 4)
    env.shop.send_event("anna", env.list_sales()[0]["id"], "invoice")
    context = env.shop.net["bert"].context
    messages = map(EmailChannel(context).build_email, context.write(take_due_emails, context, "https://bert.example"))
    (message,) = (message for message in messages if message["To"] == BILLING)
    assert ("List-Unsubscribe" in message, "List-Unsubscribe-Post" in message) == (True, False)


@pytest.mark.parametrize("is_monthly", [False, True], ids=["requester has left", "monthly invoice"])
def test_administrator_stands_in_for_a_missing_billing_address(env: CompanyEnvironment, *, is_monthly: bool) -> None:
    env.call(lambda tx, _: tx.table(CompanyTable).save(replace(env.company, email="")))
    env.act(suppliers.apply_to_sellers, env.user_ids[ADMIN], ["anna"])
    set_terms(env.shop, ADDRESS.name, credit_limit="20", monthly_invoice=is_monthly)
    env.buy_flour(RITA, 2)
    order = env.list_sales()[0]["id"]
    env.shop.send_event("anna", order, "shipment")
    if is_monthly:
        env.shop.post.execute("anna", rpc(IssueMonthlyInvoice), customer=ADDRESS.name)
    else:
        env.call(removal.remove_user, env.company.account_id, RITA)
        env.shop.send_event("anna", order, "invoice")
    assert [address for address, _pdf in take_attachments(env)] == [ADMIN]


@pytest.mark.parametrize("requester", [RITA, ADMIN])
def test_monthly_invoice_reaches_only_those_who_see_all_orders(env: CompanyEnvironment, requester: str) -> None:
    env.call(lambda tx, _: tx.table(CompanyTable).save(replace(env.company, email=BILLING)))
    env.act(suppliers.apply_to_sellers, env.user_ids[ADMIN], ["anna"])
    set_terms(env.shop, ADDRESS.name, credit_limit="20", monthly_invoice=True)
    env.buy_flour(requester, 2)
    order = env.list_sales()[0]["id"]
    env.shop.send_event("anna", order, "shipment")
    recipients = [BILLING] if requester == RITA else [ADMIN, BILLING]
    env.shop.post.execute("anna", rpc(IssueMonthlyInvoice), customer=ADDRESS.name)
    assert [address for address, _pdf in take_attachments(env)] == recipients
    env.shop.send_event("anna", order, "payment_reminder")
    assert [address for address, _pdf in take_attachments(env)] == recipients


@pytest.mark.parametrize(("start", "size"), [(b"MZ", 9), (b"%PDF-", 5_000_000)])
def test_seller_cannot_have_other_files_sent(
    env: CompanyEnvironment, monkeypatch: pytest.MonkeyPatch, start: bytes, size: int
) -> None:
    monkeypatch.setattr(archive, "render_private_part", lambda _: {"pdf": zlib.compress(start + bytes(size))})
    env.shop.send_event("anna", env.shop.buy(), "invoice")
    assert take_attachments(env) == []
    monkeypatch.undo()
    env.shop.send_event("anna", env.shop.buy(), "invoice")
    assert [to for to, _content in take_attachments(env)] == ["bert@example.org"]


def take_billing_text(env: CompanyEnvironment) -> str:
    """Return the text of the only email to the billing address."""
    context = env.shop.net["bert"].context
    messages = map(EmailChannel(context).build_email, context.write(take_due_emails, context, "https://bert.example"))
    (text,) = (get_text(message) for message in messages if message["To"] == BILLING)
    return text


def test_email_states_what_is_left_to_pay(env: CompanyEnvironment) -> None:
    env.call(lambda tx, _: tx.table(CompanyTable).save(replace(env.company, email=BILLING)))
    env.buy_flour(RITA, 4)
    order = env.list_sales()[0]["id"]
    env.shop.send_event("anna", order, "invoice")
    assert "-00001: €10.00\nPurchase order number: PO-00001\nAmount due: €10.00\nDue date: " in take_billing_text(env)
    env.shop.send_event("anna", order, "credit_note", lines=[[0, 1]])
    assert "-00002: €2.50\nCredit for: INV-" in take_billing_text(env)
    env.shop.send_event("anna", order, "payment_reminder")
    assert "Amount due: €7.50" in take_billing_text(env)


def test_monthly_invoice_is_announced_with_its_whole_total(env: CompanyEnvironment) -> None:
    env.call(lambda tx, _: tx.table(CompanyTable).save(replace(env.company, email=BILLING)))
    env.act(suppliers.apply_to_sellers, env.user_ids[ADMIN], ["anna"])
    set_terms(env.shop, ADDRESS.name, credit_limit="100", monthly_invoice=True)
    env.buy_flour(RITA, 1)
    env.buy_flour(RITA, 2)
    for sale in env.list_sales():
        env.shop.send_event("anna", sale["id"], "shipment")
    env.shop.post.execute("anna", rpc(IssueMonthlyInvoice), customer=ADDRESS.name)
    text = take_billing_text(env)
    assert ("-00001: €7.50\nDue date: " in text, "order" in text) == (True, False)
