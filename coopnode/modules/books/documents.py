"""A period's documents as a ZIP file for the accountant."""

from __future__ import annotations

import io
from collections.abc import Callable, Iterator
from functools import partial
from zipfile import ZIP_DEFLATED, ZipFile, ZipInfo

from coopnode.common.errors import NotFoundError
from coopnode.common.i18n import Message, to_date
from coopnode.modules.bills.service import list_documents, load_attachment
from coopnode.modules.bills.tables import BillRecord
from coopnode.modules.books.bills import get_entry_id
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.protocol.treasury.bills import FEE
from coopnode.shop.invoices.models import DocumentFormat
from coopnode.shop.invoices.operations import load_document_file
from coopnode.shop.invoices.tables import IssuedInvoiceTable
from coopnode.shop.ledger.entries import CUTOFF, LedgerEntry
from coopnode.shop.ledger.exports import LedgerExport, write_list
from coopnode.shop.ledger.periods import DateRange
from coopnode.shop.orders.tables.orders import OrderTable

_ALL_ROWS = 2**31 - 1
_FileLoader = Callable[[DocumentFormat], tuple[str, bytes]]
"""Returns the name and content of one of a document's files. Raises NotFoundError."""


def write_zip(
    tx: Transaction,
    context: NodeContext,
    sales: LedgerExport,
    entries: list[LedgerEntry],
    warnings: list[Message],
    *,
    is_coop: bool,
) -> bytes:
    """Return the documents that were booked or issued in a period, and its *sales* as a list.

    Adds a warning for each document that is gone.
    """
    booked = [entry for entry in sales.period.select(entries) if entry.number and entry.type != CUTOFF]
    documents = list(_iter_bills(tx, context, booked, is_coop=is_coop))
    documents += () if is_coop else _iter_order_documents(tx, context, booked, sales.period)
    with ZipFile(output := io.BytesIO(), "w") as archive:
        for directory, load in documents:
            for file_format in (DocumentFormat.PDF, DocumentFormat.UBL):
                try:
                    name, content = load(file_format)
                    archive.writestr(ZipInfo(directory + name), content, ZIP_DEFLATED)
                except NotFoundError as error:
                    warnings += [error.message] if file_format is DocumentFormat.PDF else []  # a receipt has no XML
        archive.writestr(ZipInfo("sales.csv"), write_list(sales).encode("utf-8-sig"), ZIP_DEFLATED)
        if warnings:
            archive.writestr(ZipInfo("warnings.txt"), "\n".join(map(str, warnings)))
    return output.getvalue()


def _iter_order_documents(
    tx: Transaction, context: NodeContext, booked: list[LedgerEntry], period: DateRange
) -> Iterator[tuple[str, _FileLoader]]:
    def load(thread_id: bytes, kind: str, number: str, file_format: DocumentFormat) -> tuple[str, bytes]:
        file = load_document_file(tx, context, thread_id, kind, number, file_format)
        return file.filename, file.content

    # By the seller, who is empty for this shop, and the number. A monthly invoice has several orders.
    documents = {}
    for entry in booked:
        if entry.order:
            kind = "credit-note" if entry.type == "credit_note" else "invoice"
            thread_id = bytes.fromhex(entry.order_id)
            documents[_identify_seller(tx, thread_id) if entry.is_purchase else b"", entry.number] = thread_id, kind
    # An invoice that is booked in another period would leave a gap in this one's numbers.
    for row in tx.table(IssuedInvoiceTable).list_after(-1, "", "", _ALL_ROWS):
        if period.first <= to_date(row.issued_ms, context.config.zone) <= period.last:
            documents.setdefault((b"", row.number), (row.thread_id, row.kind.replace("_", "-")))
    for (seller, number), (thread_id, kind) in documents.items():
        yield _get_purchase_prefix(thread_id) if seller else "", partial(load, thread_id, kind, number)


def _identify_seller(tx: Transaction, thread_id: bytes) -> bytes:
    """Return a purchase's seller, or the thread's ID if the order is gone. Names on invoices are not unique."""
    row = tx.table(OrderTable).get(thread_id, OrderSide.BUYER)
    return thread_id if row is None else row.member_id


def _iter_bills(
    tx: Transaction, context: NodeContext, booked: list[LedgerEntry], *, is_coop: bool
) -> Iterator[tuple[str, _FileLoader]]:
    def load(record: BillRecord, file_format: DocumentFormat) -> tuple[str, bytes]:
        if attachment := load_attachment(tx, record.thread_id, file_format):
            return attachment
        raise NotFoundError("Document {number} is not stored here. It was erased, or never sent.", number=record.number)

    entry_ids = {entry.id for entry in booked}
    numbers = {(entry.number, entry.is_purchase) for entry in booked if not entry.order}
    for record in list_documents(tx, context) if context.coop else ():
        is_purchase = record.key.creditor != (b"" if is_coop else context.member_id)
        if record.key.charge == FEE:  # Fees are booked from the co-op's journal, which has only the number.
            is_booked = (record.number, is_purchase) in numbers
        else:  # Each issuer counts from 1, so the number is not enough.
            is_booked = get_entry_id(record) in entry_ids
        if is_booked:
            yield _get_purchase_prefix(record.thread_id) if is_purchase else "", partial(load, record)


def _get_purchase_prefix(thread_id: bytes) -> str:
    return f"purchases/{thread_id.hex()[:8]}-"  # Two sellers may use the same number.
