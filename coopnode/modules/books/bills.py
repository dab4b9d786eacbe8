"""The ledger entries of commissions: sales for the storefront's owner, and expenses for the seller."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date

from msgspec.structs import asdict, replace

from coopnode.common.i18n import format_month, to_date, to_entered_date
from coopnode.modules.bills import service
from coopnode.modules.bills.tables import BillKey, BillRecord
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.treasury.bills import CLEARED_COMMISSION, FEE
from coopnode.shop.invoices.tax_ids import get_vat_country
from coopnode.shop.ledger.accounts import Account
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.periods import get_month_end
from coopnode.shop.ledger.taxes import split_combined_tax
from coopnode.shop.treasury.journal_books import ACCRUAL, add_bill


def iter_entries(tx: Transaction, context: NodeContext) -> Iterator[LedgerEntry]:
    """Yield the documents, the payments, and what is due without a document."""
    for key, balance in service.load_commissions(tx).items():
        yield _build_accrual(tx, context, key, balance.total_minor)
    for record in service.list_documents(tx, context):
        if record.key.charge != FEE:
            yield replace(_build_accrual(tx, context, record.key, -record.amount_minor), sent_ms=record.sent_ms)
            yield _build_document(tx, context, record)
    for record in service.list_payments(tx):
        key = record.key
        yield replace(
            _start_entry(tx, context, key, to_entered_date(record.at_ms, context.config.zone)),
            # The ID is the same if the payment is entered again after a restore.
            id=f"{key.reference} {key.creditor.hex()} {record.number} {record.amount_minor}",
            type="payment",
            sent_ms=record.sent_ms,
            paid_minor=record.amount_minor,
            payment_method="transfer",
            payment_id=key.reference,
        )


def get_entry_id(record: BillRecord) -> str:
    """Return the ID of the entries that book a commission's invoice or credit note."""
    return f"bill {record.thread_id.hex()}"


def _build_accrual(tx: Transaction, context: NodeContext, key: BillKey, amount_minor: int) -> LedgerEntry:
    entry = _start_entry(tx, context, key, get_month_end(key.month))
    return replace(
        entry, account=entry.account if entry.is_purchase else Account.COMMISSION_INCOME, net_minor=amount_minor
    )


def _start_entry(tx: Transaction, context: NodeContext, key: BillKey, day: date) -> LedgerEntry:
    is_owed = key.debtor == context.member_id
    return LedgerEntry(
        id=f"{key.reference} {key.creditor.hex()}",
        type=ACCRUAL,
        day=day,
        document_day=day,
        currency=key.currency,
        order_id=f"{key.reference} {key.creditor.hex()}" if is_owed else key.reference,
        party=CatalogReader(tx, context).get_member_name(key.creditor if is_owed else key.debtor),
        is_centrally_billed=key.charge == CLEARED_COMMISSION,
        account=Account.COMMISSION_EXPENSE if is_owed else Account.SALES,
        is_purchase=is_owed,
        description=format_month(key.month),
    )


def _build_document(tx: Transaction, context: NodeContext, record: BillRecord) -> LedgerEntry:
    zone = context.config.zone
    entry = _start_entry(tx, context, record.key, to_date(record.at_ms, zone))
    entry = replace(entry, id=get_entry_id(record), sent_ms=record.sent_ms)
    if invoice := service.find_invoice(tx, record):
        other = invoice.seller if entry.is_purchase else invoice.buyer
        home = invoice.seller.country
        country = (
            get_vat_country(invoice.buyer.vat_id) or invoice.buyer.country if record.tax_category == "AE" else home
        )
        entry = replace(entry, party=other.name, party_vat_id=other.vat_id, country=country, is_foreign=country != home)
        entry = replace(entry, due=str(to_date(invoice.due_ms, zone)) if invoice.due_ms else "")
    return split_combined_tax(
        add_bill(entry, record.key.month, asdict(record)), invoice.buyer.region if invoice else ""
    )
