"""RPC operations on fee and commission invoices."""

from __future__ import annotations

from functools import partial

from msgspec import Struct
from msgspec.structs import asdict, replace

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.modules.bills import issuing, service
from coopnode.modules.bills import rpc_schemas as schemas
from coopnode.modules.bills.tables import BillKey, BillRecord
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.state.shop_country import use_shop_locale
from coopnode.node.storage import Transaction
from coopnode.protocol.treasury import journal
from coopnode.protocol.treasury.bills import FEE
from coopnode.shop.invoices.bank_details import shorten_reference
from coopnode.shop.invoices.models import DocumentFormat
from coopnode.shop.invoices.rpc_schemas import InvoiceSettings
from coopnode.shop.invoices.settings import validate_settings
from coopnode.shop.orders.seller_automation import require_recovered
from coopnode.shop.treasury import reports
from coopnode.shop.treasury.operations import parse_statement_period, publish_journal_records, require_treasurer


def list_bills(tx: Transaction, context: NodeContext, request: schemas.ListBills) -> schemas.BillList:
    """Return the charges that this member owes or collects."""
    month = parse_statement_period(request.period, context.env.now_ms()).last
    catalog = CatalogReader(tx, context)
    creditors = service.list_creditors(tx, context)
    documents = service.list_documents(tx, context)
    views = []
    for key, balance in sorted(_load_balances(tx, context, month, documents).items()):
        if key.creditor not in creditors and key.debtor != context.member_id:
            continue
        own = [row for row in documents if row.key == key]
        price = partial(PriceSchema.from_minor, currency=key.currency)
        left_minor = balance.total_minor - sum(row.amount_minor for row in own)
        if (own or left_minor) if key.month == month else (own and left_minor):
            views.append(
                schemas.BillView(
                    key.reference,
                    issuing.get_title(key),
                    catalog.get_member_name(key.creditor) if key.creditor else context.require_state().name,
                    catalog.get_member_name(key.debtor),
                    price(balance.total_minor),
                    price(left_minor),
                    None if balance.is_cleared else price(balance.due_minor),
                    [
                        schemas.BillDocumentView(
                            row.thread_id.hex(), row.number, price(row.amount_minor), price(row.tax_minor)
                        )
                        for row in own
                    ],
                    issuing.get_defaults(tx, context, key, documents) if key.creditor in creditors else {},
                )
            )
    return schemas.BillList(month, views, dict(reports.load_journal(tx, context).issuer) if b"" in creditors else None)


def issue_bill(tx: Transaction, context: NodeContext, request: schemas.IssueBill) -> schemas.IssuedBills:
    """Issue the documents that bring the invoiced sum to the charge, or to zero."""
    require_recovered(mailbox := MessageBox(tx, context))
    reference = request.reference.strip().upper()
    documents = service.list_documents(tx, context)
    month = parse_statement_period(f"{reference[:4]}-{reference[4:6]}", context.env.now_ms()).last
    balances = _load_balances(tx, context, month, documents)
    creditors = service.list_creditors(tx, context)
    named = (key for key in balances if reference in (key.reference, shorten_reference(key.reference, key.currency)))
    if len(keys := [key for key in named if key.creditor in creditors]) != 1:
        raise NotFoundError("You collect no fee or commission '{text}'.", text=truncate_input(reference))
    key = keys[0]
    balance = balances[keys[0]]
    entered = _get_texts(request)
    numbers = []
    own = [row for row in documents if row.key == key]
    left_minor = (0 if request.void else balance.total_minor) - sum(row.amount_minor for row in own)
    # A return reduces the fee of its own month, which then corrects an earlier month's invoice.
    related = [row for row in documents if row.key._replace(month=month) == key]
    earlier = [row for row in related if row.key.month < month]
    with use_shop_locale(mailbox.tx, context):
        if left_minor > 0:
            fields = issuing.get_defaults(mailbox.tx, mailbox.context, key, documents) | entered
            numbers.append(issuing.issue_document(mailbox, key, left_minor, balance, fields))
        for invoice in (own if request.void else earlier + own)[::-1]:
            credited_minor = sum(row.amount_minor for row in related if row.credits == invoice.number)
            rest = replace(invoice, amount_minor=invoice.amount_minor + credited_minor)
            if (minor := min(-left_minor, rest.amount_minor)) > 0:
                fields = issuing.get_defaults(mailbox.tx, mailbox.context, key, [invoice]) | (
                    {} if invoice.thread_id else entered
                )
                numbers.append(issuing.issue_document(mailbox, key, minor, balance, fields, rest))
                left_minor += minor
    if not numbers:
        raise InvalidInputError("There is nothing to invoice or credit.")
    return schemas.IssuedBills(numbers)


def set_coop_details(tx: Transaction, context: NodeContext, request: schemas.SetCoopDetails) -> schemas.BillList:
    """Change the details that are given."""
    require_treasurer(tx, context)
    details = {**reports.load_journal(tx, context).issuer, **_get_texts(request)}
    valid = validate_settings(replace(InvoiceSettings(), **details))
    publish_journal_records(
        tx, context, {"kind": journal.ISSUER} | {name: getattr(valid, name) for name in journal.ISSUER_FIELDS}
    )
    return list_bills(tx, context, schemas.ListBills())


def export_bill(tx: Transaction, context: NodeContext, request: schemas.ExportBill) -> schemas.BillFile:
    """Return an archived file."""
    documents = service.list_documents(tx, context)
    ids = [row.thread_id for row in documents if request.document in (row.number, row.thread_id.hex())]
    text = truncate_input(request.document)
    if len(ids) > 1:
        raise NotFoundError("Several documents have the number '{text}'. Use the ID.", text=text)
    if not ids or not (file := service.load_attachment(tx, ids[0], DocumentFormat(request.format))):
        raise NotFoundError("This node has no file for '{text}'. Ask the member who issued it.", text=text)
    return schemas.BillFile(*file)


def _load_balances(
    tx: Transaction, context: NodeContext, month: int, documents: list[BillRecord]
) -> dict[BillKey, service.BillBalance]:
    keys = (row.key for row in documents if row.key.month == month or row.key.charge != FEE)
    return dict.fromkeys(keys, service.BillBalance()) | service.load_balances(tx, context, month)


def _get_texts(request: Struct) -> dict[str, str]:
    texts = {name: " ".join(value.split()) for name, value in asdict(request).items() if isinstance(value, str)}
    for name, text in texts.items():
        if not text.isprintable() or len(text.encode()) > journal.MAX_DETAIL_BYTES:
            raise InvalidInputError("Invalid input: {detail}.", detail=name)
    return texts


OPERATIONS = (
    query(schemas.ListBills, list_bills),
    mutation(schemas.IssueBill, issue_bill),
    mutation(schemas.SetCoopDetails, set_coop_details),
    query(schemas.ExportBill, export_bill),
)
