"""Anna sells 200.00 net through bert's storefront: 23.80 commission, and a fee of 11.90. Cara is the treasurer."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from io import BytesIO
from pathlib import Path
from typing import Any
from xml.etree import ElementTree
from zipfile import ZipFile

import msgspec
import pytest

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.modules.bank.rpc_schemas import AssignBankTransaction, ListBankTransactions, ReopenBankTransaction
from coopnode.modules.bills import service
from coopnode.modules.bills.rpc_schemas import IssueBill, ListBills, SetCoopDetails
from coopnode.modules.bills.tables import BillKey, BillRecord, BillTable
from coopnode.modules.books.operations import export_books
from coopnode.modules.books.rpc_schemas import CloseBooks, ExportBooks, GetBookReport
from coopnode.modules.ownership.rpc_schemas import DivideRebate
from coopnode.modules.storefronts.rpc_schemas import MarkCommissionsPaid
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.guests.emails import decode_email
from coopnode.shop.invoices.emails import iter_attachments
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.treasury.journal_books import JournalBooks
from coopnode.shop.treasury.reports import load_journal
from coopnode.shop.treasury.rpc_schemas import ExportJournal, GetStatement, RecordJournalEntry, SetTreasuryAccount
from tests.modules.bills.billing_coop import (
    CONTACT,
    COOP_IBAN,
    MONTH,
    PARTY,
    download,
    get_bill,
    issue,
    open_coop,
    pay,
    sell,
)
from tests.modules.books.bookkeeping import set_time
from tests.shop.treasury.treasury_coop import appoint_treasurer, publish_all_accounts, set_policy
from tests.support.message_recovery import back_up, restore
from tests.support.order_environment import INVOICE_SETTINGS, OrderEnvironment
from tests.support.rpc import rpc


@pytest.fixture
def env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    yield (coop := open_coop(tmp_path))
    coop.net.close()


def read_totals(env: OrderEnvironment, number: str) -> list[str | None]:
    root = ElementTree.fromstring(download(env, "anna", number))
    return [root.findtext(f".//{{*}}{name}") for name in ("TaxExclusiveAmount", "TaxAmount", "PayableAmount")]


def test_commission_is_invoiced_emailed_paid_booked_and_credited(env: OrderEnvironment) -> None:
    order = sell(env)
    anna = env.net["anna"].context
    bert = env.net["bert"].context
    anna.config = replace(anna.config, smtp_server="smtp://localhost")
    for fields, message in ((PARTY, "Enter the tax"), ({"tax": "19"}, "billing details")):
        with pytest.raises(InvalidInputError, match=message):
            issue(env, "bert", **fields)
    assert (number := issue(env, "bert", tax="19", **PARTY)) == "COM-27-00001"
    assert read_totals(env, number) == ["20.00", "3.80", "23.80"]
    (job,) = anna.database.read(lambda tx: tx.jobs.list_latest(9, kind="email"))
    files = anna.database.read(
        lambda tx: list(iter_attachments(MessageBox(tx, anna), job.subject_id, decode_email(job).event_id))
    )
    assert files == [("invoice-COM-27-00001.pdf", download(env, "bert", number, "pdf"))]
    pay(env, "bert", 2_380, "com 27 00001")
    env.send_event("anna", order, "receive_return", lines=[[0, 10]])
    assert read_totals(env, issue(env, "bert")) == ["10.00", "1.90", "11.90"]
    tables = env.post.execute("bert", rpc(GetBookReport), period=MONTH)["tables"]
    sums = [[price["minor"] for price in tables[name]["rows"][0]["amounts"]] for name in ("tax", "payments", "balance")]
    assert sums == [[1_000, 190], [2_380], [-1_190]]
    file = bert.database.read(lambda tx: export_books(tx, bert, ExportBooks(MONTH, format="zip")))
    assert ZipFile(BytesIO(file.content)).read(files[0][0]) == files[0][1]
    assert (
        b"20.00,3.80"
        in anna.database.read(lambda tx: export_books(tx, anna, ExportBooks(MONTH, format="purchases"))).content
    )


def test_archive_omits_another_issuers_invoice_with_the_same_number(env: OrderEnvironment) -> None:
    sell(env)
    first = issue(env, "bert", tax="19", **PARTY)
    set_time(env, "2027-02-10 10:00Z")
    env.post.execute("cara", rpc(SetInvoiceSettings), **INVOICE_SETTINGS | CONTACT)
    sell(env, referrer="cara", buyer="bert")
    bills = env.post.execute("cara", rpc(ListBills), period="2027-02")["bills"]
    (reference,) = (bill["reference"] for bill in bills if bill["reference"].startswith("202702C"))
    assert env.post.execute("cara", rpc(IssueBill), reference=reference, tax="19", **PARTY)["numbers"] == [first]
    anna = env.net["anna"].context
    for month in (MONTH, "2027-02"):
        file = anna.database.read(partial(export_books, context=anna, request=ExportBooks(month, format="zip")))
        assert sum(name.endswith(f"{first}.pdf") for name in ZipFile(BytesIO(file.content)).namelist()) == 1


def test_fee_is_invoiced_once_in_the_name_of_the_coop(env: OrderEnvironment) -> None:
    sell(env)
    reference = get_bill(env, "cara")["reference"]
    with pytest.raises(NotFoundError):
        env.post.execute("bert", rpc(IssueBill), reference=reference)
    with pytest.raises(NodeError, match="Only the treasurer"):
        env.post.execute("bert", rpc(SetCoopDetails), city="Rome")
    issue(env, "cara", tax="7", **PARTY)
    assert read_totals(env, issue(env, "cara", void=True, tax="19")) == ["11.12", "0.78", "11.90"]
    assert read_totals(env, number := issue(env, "cara", tax="19")) == ["10.00", "1.90", "11.90"]
    assert all(text in download(env, "anna", number).decode() for text in ("Valley eG", "Hall 1", COOP_IBAN, reference))
    assert (
        "Tax payable:Germany:19%  -1.90 EUR" in env.post.execute("bert", rpc(ExportJournal), format="hledger")["text"]
    )
    offices: Any = env.net["bert"].context.require_state().offices
    offices["treasurer"] += ((env.net["bert"].member_id, 2**50),)
    with pytest.raises(InvalidInputError, match="nothing to invoice"):
        env.post.execute("bert", rpc(IssueBill), reference=reference, tax="19", **PARTY)


def test_treasurer_invoices_their_own_fee(env: OrderEnvironment) -> None:
    sell(env)
    offices: Any = env.net["anna"].context.require_state().offices
    offices["treasurer"] += ((env.net["anna"].member_id, 2**50),)
    result = env.post.execute("anna", rpc(IssueBill), reference=get_bill(env, "cara")["reference"], tax="19", **PARTY)
    assert read_totals(env, *result["numbers"]) == ["10.00", "1.90", "11.90"]


@pytest.mark.parametrize(("name", "minor"), [("bert", 2_380), ("cara", 1_190)])
def test_only_an_exact_transfer_is_booked_unaided(env: OrderEnvironment, name: str, minor: int) -> None:
    sell(env)
    pay(env, name, 500, reference := get_bill(env, name)["reference"])
    pay(env, name, minor, reference, COOP_IBAN if name == "bert" else INVOICE_SETTINGS["iban"])
    pay(env, name, -minor, reference)
    ids = {row["review_reason"]: row["id"] for row in env.post.execute(name, rpc(ListBankTransactions))["transactions"]}
    assert ids.keys() == {"other_amount", "other_account", "unexpected_debit"}
    with pytest.raises(InvalidInputError, match="Have it marked as paid"):
        env.post.execute(name, rpc(AssignBankTransaction), transaction=ids["unexpected_debit"], order=reference)
    env.post.execute(name, rpc(AssignBankTransaction), transaction=ids["other_amount"], order=reference)
    pay(env, name, minor - 500, reference.lower().replace("-", " "))
    assert get_bill(env, name)["outstanding"]["minor"] == 0
    env.post.execute(name, rpc(ReopenBankTransaction), transaction=ids["other_amount"])
    assert get_bill(env, name)["outstanding"]["minor"] == 500


def test_central_billing_asks_for_no_second_payment(env: OrderEnvironment) -> None:
    set_policy(env.net, "central_billing", "yes")
    sell(env, is_direct=False)
    for name in ("bert", "cara"):
        assert b">97</cbc:PaymentMeansCode>" in download(env, "anna", issue(env, name, tax="19", **PARTY))
    pay(env, "cara", 21_400, env.post.execute("cara", rpc(GetStatement), period=MONTH)["statements"][0]["number"])
    assert env.post.execute("cara", rpc(GetStatement), period=MONTH)["statements"][0]["outstanding"]["minor"] == 0


def test_invoices_and_payments_survive_a_restore(env: OrderEnvironment) -> None:
    sell(env)
    back_up(env, "bert")
    pdf = download(env, "bert", number := issue(env, "bert", tax="19", **PARTY), "pdf")
    pay(env, "bert", 2_380, number)
    restore(env, "bert")
    pay(env, "bert", 2_380, number)
    assert [get_bill(env, "bert")[name]["minor"] for name in ("uninvoiced", "outstanding")] == [0, 0]
    assert env.post.execute("bert", rpc(ListBankTransactions))["transactions"] == []
    assert download(env, "bert", number, "pdf") == pdf


def test_claims_change_no_debt(env: OrderEnvironment) -> None:
    sell(env)
    env.post.execute("anna", rpc(MarkCommissionsPaid), member="bert", owed=True)
    assert get_bill(env, "bert")["outstanding"]["minor"] == 2_380

    def forge(tx: Transaction, context: NodeContext) -> None:
        for charge in ("fee", "commission"):
            key = BillKey(charge, context.member_id, env.net["cara"].member_id, 202701, "EUR")
            service.send_record(MessageBox(tx, context), BillRecord(key, "document", "1", context.env.now_ms(), 999))

    env.post.execute("bert", forge)
    assert env.net["cara"].context.database.read(lambda tx: tx.table(BillTable).list_all()) == []


def test_invoice_is_paid_as_issued_after_the_commission_has_grown(env: OrderEnvironment) -> None:
    env.send_event("anna", order := sell(env, is_direct=False), "confirm_payment", amount_minor=5_350)
    number = issue(env, "bert", tax="19", **PARTY)
    env.send_event("anna", order, "confirm_payment", amount_minor=16_050)
    for text in (number, f"{number} again"):
        pay(env, "bert", 595, text)
        assert get_bill(env, "bert")["outstanding"]["minor"] == 1_785
    assert read_totals(env, issue(env, "bert")) == ["15.00", "2.85", "17.85"]


@pytest.mark.parametrize("euros", [5, 30])
def test_fee_invoice_is_paid_as_issued_after_a_rebate(env: OrderEnvironment, euros: int) -> None:
    sell(env)
    number = issue(env, "cara", tax="19", **PARTY)
    entry = env.post.execute(
        "cara", rpc(RecordJournalEntry), kind="rebate", amount=str(euros), currency="EUR", name="Works"
    )
    env.post.execute("cara", rpc(DivideRebate), rebate=entry["id"], report="anna,10", total="10")
    pay(env, "cara", 1_190, number)
    (statement,) = env.post.execute("anna", rpc(GetStatement), period=MONTH)["statements"]
    assert statement["outstanding"]["minor"] == 100 * euros


def test_voiding_leaves_earlier_months_alone(env: OrderEnvironment) -> None:
    def bill(month: str, **fields: Any) -> list[str]:
        reference = get_bill(env, "cara")["reference"].replace("202701", month, 1)
        return list(
            env.post.execute("cara", rpc(IssueBill), reference=reference, tax="19", **PARTY, **fields)["numbers"]
        )

    for month in ("202701", "202702"):
        order = sell(env)
        bill(month)
        env.net.clock.tick(25 * 24 * 60)
    env.send_event("anna", order, "refund", amount_minor=10_700)
    publish_all_accounts(env.post)
    bill("202703")
    assert [read_totals(env, number)[2] for number in bill("202702", void=True)] == ["5.95"]


def test_partial_credit_notes_add_up_to_the_invoice(env: OrderEnvironment) -> None:
    order = sell(env)
    parts = []
    assert read_totals(env, issue(env, "bert", tax="21", **PARTY)) == ["19.67", "4.13", "23.80"]
    for quantity in (1, 1, 1, 17):  # rounded one by one, the tax would be 3 * 0.21 + 3.51 = 4.14
        env.send_event("anna", order, "receive_return", lines=[[0, quantity]])
        parts.append([int(str(text).replace(".", "")) for text in read_totals(env, issue(env, "bert"))])
    assert list(map(sum, zip(*parts, strict=True))) == [1_967, 413, 2_380]


@pytest.mark.parametrize(("name", "minor"), [("bert", 2_380), ("cara", 1_190)])
def test_transfer_from_before_a_restore_waits(env: OrderEnvironment, name: str, minor: int) -> None:
    sell(env)
    back_up(env, name)
    restore(env, name)
    appoint_treasurer(env.net, "cara")
    pay(env, name, minor, reference := get_bill(env, name)["reference"])
    (row,) = env.post.execute(name, rpc(ListBankTransactions))["transactions"]
    env.post.execute(name, rpc(AssignBankTransaction), transaction=row["id"], order=reference, not_assigned_before=True)
    assert (row["review_reason"], get_bill(env, name)["outstanding"]["minor"]) == ("before_restore", 0)


def test_new_treasurer_is_told_where_earlier_invoices_are(env: OrderEnvironment) -> None:
    sell(env)
    number = issue(env, "cara", tax="7", **PARTY)
    appoint_treasurer(env.net, "bert")
    with pytest.raises(NotFoundError, match="Ask the member who issued it"):
        download(env, "bert", number)


def test_american_coop_invoices_with_and_without_an_account(env: OrderEnvironment) -> None:
    party = {"name": "Lone Star", "address": "1 Elm St", "postcode": "78701", "city": "Austin", "country": "US"}
    env.net.clock.tick(1)
    env.post.execute("cara", rpc(SetCoopDetails), **party, vat_id="")
    env.post.execute("cara", rpc(SetTreasuryAccount), account={"name": "", "iban": ""})
    sell(env)
    assert b"PayeeFinancialAccount" not in download(env, "anna", issue(env, "cara", tax="0", **party))
    issue(env, "cara", void=True)
    env.net.clock.tick(1)
    account = {"name": "Co-op", "iban": "", "routing_number": "111000025", "account_number": "00123456"}
    env.post.execute("cara", rpc(SetTreasuryAccount), account=account)
    xml = download(env, "anna", issue(env, "cara"), "cii").decode()
    assert all(f">{text}<" in xml for text in ("TX", "111000025", "00123456"))
    bill = get_bill(env, "cara")
    pay(env, "cara", bill["total"]["minor"], bill["reference"].replace("-", ""), "XXXX3456")
    assert get_bill(env, "cara")["outstanding"]["minor"] == 0


def test_coop_books_a_fee_as_gst_unless_it_was_closed_without_names(env: OrderEnvironment) -> None:
    canada = PARTY | {"country": "CA", "postcode": "V6B 1A1", "vat_id": ""}
    env.post.execute("cara", rpc(SetCoopDetails), **canada, tax_number="123456782RT0001")
    sell(env)
    env.net.clock.tick(40 * 24 * 60)
    issue(env, "cara", tax="5", **canada)
    env.post.execute("cara", rpc(CloseBooks), period=MONTH, coop=True, incomplete=True)
    context = env.net["cara"].context
    journal = context.write(load_journal, context)
    earlier = msgspec.structs.replace(journal.closings[0], names_taxes=False)
    journals = journal, msgspec.structs.replace(journal, closings=(earlier,))
    assert [JournalBooks(records, bytes.hex).recorded[0].taxes[0].name for records in journals] == ["GST", ""]
