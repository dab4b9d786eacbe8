"""Book commissions earned as sales, and invoices for fees and commissions owed as purchases."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from coopnode.common.i18n import to_date, to_entered_date
from coopnode.common.money import format_tax_rate
from coopnode.modules.bills import service
from coopnode.modules.bills.tables import BillRecord
from coopnode.modules.books.rpc_schemas import BookEntry
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.treasury.bills import CLEARED_COMMISSION, DOCUMENT
from coopnode.shop.invoices.tax_ids import get_vat_country

ID_PREFIX = "bill "


def iter_entries(tx: Transaction, context: NodeContext, is_seller: bool) -> Iterator[BookEntry]:
    """Yield the documents and payments of one side."""
    for record in (*service.list_documents(tx, context), *service.list_payments(tx)) if context.coop else ():
        key = record.key
        day = to_entered_date(record.at_ms, context.config.zone)
        if (key.creditor if is_seller else key.debtor) != context.member_id or not record.thread_id:
            continue
        party = CatalogReader(tx, context).get_member_name(key.debtor if is_seller else key.creditor or record.author)
        entry = BookEntry(ID_PREFIX + record.thread_id.hex(), "payment", day, day, key.currency, record.sent_ms)
        entry = replace(
            entry, order_id=key.reference, party=party, is_centrally_billed=key.charge == CLEARED_COMMISSION
        )
        if record.event == DOCUMENT:
            yield _build_document(tx, context, record, entry, is_seller)
        else:  # the ID is the same if it is entered again after a restore
            entry = replace(entry, id=f"{key.reference} {key.creditor.hex()} {record.number} {record.amount_minor}")
            yield replace(entry, paid_minor=record.amount_minor, payment_method="transfer", payment_id=key.reference)


def _build_document(
    tx: Transaction, context: NodeContext, record: BillRecord, entry: BookEntry, is_seller: bool
) -> BookEntry:
    day = to_date(record.at_ms, zone := context.config.zone)
    if invoice := service.find_invoice(tx, record):
        other = invoice.buyer if is_seller else invoice.seller
        home = invoice.seller.country
        country = (
            get_vat_country(invoice.buyer.vat_id) or invoice.buyer.country if record.tax_category == "AE" else home
        )
        entry = replace(entry, party=other.name, party_vat_id=other.vat_id, country=country, is_foreign=country != home)
        entry = replace(entry, due=str(to_date(invoice.due_ms, zone)) if is_seller and invoice.due_ms else "")
    return replace(
        entry,
        type="credit_note" if record.credits else "invoice",
        day=day,
        document_day=day,
        number=record.number,
        invoice=record.credits or record.number,
        tax_category=record.tax_category,
        tax_percent=format_tax_rate(record.tax_bp),
        net_minor=record.net_minor,
        tax_minor=record.tax_minor,
        rounding_minor=record.amount_minor - record.net_minor - record.tax_minor,
    )
