"""What is charged, invoiced and paid. Only signed sales create a debt, never an invoice."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from datetime import UTC
from typing import Any, NamedTuple

import msgspec

from coopnode.common.i18n import to_date
from coopnode.modules.bills.tables import BillKey, BillRecord, BillTable
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook
from coopnode.protocol.messaging import messages
from coopnode.protocol.treasury import journal
from coopnode.protocol.treasury.bills import BILL, COMMISSION, DOCUMENT, FEE, FIELDS, PAID, RECEIVED
from coopnode.protocol.treasury.journal import JournalEntryKind
from coopnode.shop.invoices import archive, files
from coopnode.shop.invoices.models import DocumentFormat, DocumentKind, Invoice
from coopnode.shop.orders.sending import checking_input
from coopnode.shop.treasury import billing_statements, reports
from coopnode.shop.treasury.operations import publish_journal_records, require_treasurer
from coopnode.shop.treasury.totals import AccountingPeriod


class BillBalance(NamedTuple):
    """A charge according to this node."""

    total_minor: int = 0
    paid_minor: int = 0
    due_minor: int = 0
    """What the debtor has to transfer. For a fee, this is the whole statement."""
    is_cleared: bool = False
    """Whether the monthly statement nets it with other amounts."""


def load_commissions(tx: Transaction) -> dict[BillKey, BillBalance]:
    """Return the commissions that this member earns or owes."""
    totals = Counter[BillKey]()
    paid = Counter[BillKey]()
    for commissions in sum_commissions.run_installed(tx):
        totals.update(commissions)
    for payment in list_payments(tx):
        paid[payment.key] += payment.amount_minor
    return {
        key: BillBalance(totals[key], paid[key], totals[key] - paid[key])
        if key.charge == COMMISSION
        else BillBalance(totals[key], is_cleared=True)
        for key in (*totals, *paid)
    }


def load_balances(tx: Transaction, context: NodeContext, month: int) -> dict[BillKey, BillBalance]:
    """Return all members' fees for a month, and this member's commissions for all months."""
    run = billing_statements.load_statements(tx, context, AccountingPeriod(month, month))
    balances = load_commissions(tx)
    for (member_id, currency), row in run.statements.items():
        fee_minor = row.fee_minor - row.clawback_minor
        balances[BillKey(FEE, b"", member_id, month, currency)] = BillBalance(
            fee_minor, row.fee_paid_minor - row.clawback_minor, -row.outstanding_minor, row.balance_minor != -fee_minor
        )
    return balances


def list_creditors(tx: Transaction, context: NodeContext) -> list[bytes]:
    """Return for whom this member collects: themselves and, as treasurer, the co-op."""
    return [context.member_id, b""] if reports.is_treasurer(tx, context) else [context.member_id]


def list_payments(tx: Transaction) -> list[BillRecord]:
    """Return the payments of commissions. One that was entered again after a restore counts once."""
    records = [record for record in tx.table(BillTable).list_all() if record.event != DOCUMENT]
    return list({(record.key, record.number, record.amount_minor): record for record in records[::-1]}.values())


def list_documents(tx: Transaction, context: NodeContext) -> list[BillRecord]:
    """Return the invoices and credit notes, oldest first, with those known only from the co-op's journal."""
    records = [
        parse_record(value, b"", value["member"]) for value in reports.load_journal(tx, context).invoices.values()
    ]
    records += tx.table(BillTable).list_all()
    return list({(record.key, record.number): record for record in records if record.event == DOCUMENT}.values())


def parse_record(body: Mapping[str, Any], author: bytes, recipient: bytes, **more: Any) -> BillRecord:
    """Return the record in a validated message or journal record."""
    fields = {name: body[name] for name in FIELDS}
    creditor, debtor = (recipient, author) if body["event"] == PAID else (author, recipient)
    charge, month, currency = map(fields.pop, ("charge", "month", "currency"))
    key = BillKey(charge, b"" if charge == FEE else creditor, debtor, month, currency)
    return BillRecord(key, **fields, author=author, **more)


def send_record(mailbox: MessageBox, record: BillRecord, private: Mapping[str, bytes] | None = None) -> bytes:
    """Sign a record, send it to the other side, and return its thread ID. Raises NodeError."""
    key = record.key
    fields = record.key._asdict() | msgspec.structs.asdict(record)
    body = {name: fields[name] for name in FIELDS}
    other = key.creditor if record.event == PAID else key.debtor
    party = messages.make_party_id(other, int(other == mailbox.context.member_id))  # the treasurer's own fee
    with checking_input():
        thread_id = mailbox.create_thread_id(BILL, other)
        mailbox.send(BILL, body, thread_id=thread_id, to=[party], private=private)
    if key.charge == FEE:  # so that no other treasurer invoices it again
        invoice = find_invoice(mailbox.tx, msgspec.structs.replace(record, thread_id=thread_id))
        buyer = {"vat_id": invoice.buyer.vat_id, "region": invoice.buyer.region} if invoice else {}
        publish_journal_records(mailbox.tx, mailbox.context, body | buyer | {"kind": journal.INVOICE, "member": other})
    return thread_id


def record_payment(mailbox: MessageBox, key: BillKey, amount_minor: int, at_ms: int, source: str = "manual") -> None:
    """Record money for a commission or a statement. For a statement, a negative amount undoes all from *source*."""
    tx = mailbox.tx
    context = mailbox.context
    if key.charge != FEE:
        count = sum(payment.key == key and payment.number.startswith(source) for payment in list_payments(tx))
        event = RECEIVED if key.creditor == context.member_id else PAID
        send_record(mailbox, BillRecord(key, event, f"{source}/{count}", at_ms, amount_minor))
        return
    require_treasurer(tx, context)
    if amount_minor < 0:
        values: list[dict[str, Any]] = [
            {"kind": journal.REVERSAL, "reverses": entry.entry_id, "description": source, "backdated": False}
            for entry in reports.load_journal(tx, context).valid_entries
            if (entry.record.get("description"), entry.member_id, entry.month) == (source, key.debtor, key.month)
        ]
    else:
        balance = load_balances(tx, context, key.month)[key]
        fee_minor = balance.total_minor - balance.paid_minor
        fee_minor = fee_minor if amount_minor >= balance.due_minor else max(0, min(fee_minor, amount_minor))
        period = AccountingPeriod(key.month, key.month)
        funding = billing_statements.load_funding(
            tx, context, period, billing_statements.load_statements(tx, context, period)
        )
        fee_minor = funding[key.debtor, key.currency].limit_fee(fee_minor, amount_minor)
        parts = {JournalEntryKind.FEE: fee_minor, JournalEntryKind.PAYMENT: amount_minor - fee_minor}
        parts |= {JournalEntryKind.FEE_REFUND: -fee_minor, JournalEntryKind.PAYOUT: fee_minor - amount_minor}
        fields = {"currency": key.currency, "member": key.debtor, "month": key.month, "description": source}
        fields |= {"at_ms": at_ms} if reports.is_treasurer(tx, context, at_ms) else {"day": str(to_date(at_ms, UTC))}
        values = [fields | {"kind": kind.value, "amount_minor": minor} for kind, minor in parts.items() if minor > 0]
    if values:
        publish_journal_records(tx, context, *values)


def load_file(tx: Transaction, thread_id: bytes, name: str) -> bytes:
    """Return one of a document's files as it was issued, or b"" if it is not stored."""
    message = load_thread(tx, thread_id).first_message
    if message is None or message.kind != BILL or (stored := tx.messages.get(message.message_id)) is None:
        return b""
    return archive.unpack_file(messages.decode_private_part(message, stored.private), name)


def find_invoice(tx: Transaction, record: BillRecord) -> Invoice | None:
    """Return a document's model, or None if it is missing or invalid."""
    try:
        return msgspec.json.decode(load_file(tx, record.thread_id, archive.MODEL_KEY), type=Invoice)
    except (msgspec.DecodeError, RecursionError):
        return None


def load_attachment(
    tx: Transaction, thread_id: bytes, file_format: DocumentFormat = DocumentFormat.PDF
) -> tuple[str, bytes] | None:
    """Return the name and content of a document's file, or None."""
    message = load_thread(tx, thread_id).first_message
    content = load_file(tx, thread_id, file_format)
    if message is None or not content.startswith(b"%PDF-" if file_format is DocumentFormat.PDF else b"<"):
        return None
    kind = DocumentKind.CREDIT_NOTE if message.body["credits"] else DocumentKind.INVOICE
    return files.get_filename(kind, "", message.body["number"], file_format), content


def list_attachments(mailbox: MessageBox, thread_id: bytes) -> list[tuple[str, bytes]]:
    """Return the files for a document's email."""
    return [file] if (file := load_attachment(mailbox.tx, thread_id)) else []


@Hook
def sum_commissions(tx: Transaction) -> Counter[BillKey]:  # type: ignore[empty-body]
    """Return the commissions that are due between two members for each month, in minor units."""
