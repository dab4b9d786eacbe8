"""Store invoices and credit notes as they were issued, and keep them for their retention period.

The files travel in the private part of the message that issues them. The seller's signature covers that part's hash, so
both nodes hold the same bytes, can prove it, and can recover them from each other after restoring a backup. Nothing is
ever rendered again. See protocol/spec/orders.md, section 2.2.
"""

from __future__ import annotations

import zlib
from collections.abc import Mapping
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any

import msgspec

from coopnode.common.errors import NotFoundError
from coopnode.node.p2p.messaging.send_receive import decode_stored_message
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.messaging import messages
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderInvoice, OrderState
from coopnode.protocol.orders.totals import compute_total
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.invoices import files, settings
from coopnode.shop.invoices.models import DocumentFormat, Invoice

MODEL_KEY = "model"
MAX_FILE_BYTES = 16 * 1024 * 1024
"""Limit on a decompressed file, since it may come from another node."""
DOCUMENT_EVENTS = (OrderEventKind.INVOICE, OrderEventKind.CREDIT_NOTE)


def render_private_part(invoice: Invoice) -> dict[str, bytes]:
    """Render an invoice in all formats, as the private part of its event."""
    formats = [DocumentFormat.PDF] if invoice.is_receipt else list(DocumentFormat)
    rendered = {file_format.value: files.render_file(invoice, file_format) for file_format in formats}
    return {key: zlib.compress(data) for key, data in {**rendered, MODEL_KEY: msgspec.json.encode(invoice)}.items()}


def load_file(tx: Transaction, issued: OrderInvoice, key: str) -> bytes:
    """Return one of the files of an invoice or credit note. Raises NotFoundError if it was erased or never sent."""
    private = _load_private_part(tx, issued)
    if key not in private and private.keys() == {MODEL_KEY, DocumentFormat.PDF}:
        raise NotFoundError("A receipt exists only as a PDF. For an e-invoice, it must be replaced with an invoice.")
    if not (data := unpack_file(private, key)):
        raise _not_stored_error(issued)
    return data


def unpack_file(private: Mapping[str, Any], key: str) -> bytes:
    """Return a file from a private part, or b"" if it is missing, damaged or too large."""
    decompressor = zlib.decompressobj()
    try:
        data = decompressor.decompress(private[key], MAX_FILE_BYTES)
    except (KeyError, TypeError, zlib.error):
        return b""
    return data if decompressor.eof else b""


def load_invoice(tx: Transaction, issued: OrderInvoice) -> Invoice:
    """Return the model of an invoice or credit note as it was issued.

    Raises NotFoundError if it is not stored, or if its number or total is not that of the signed event.
    """
    try:
        invoice = msgspec.json.decode(load_file(tx, issued, MODEL_KEY), type=Invoice)
    except (msgspec.DecodeError, RecursionError):
        raise _not_stored_error(issued) from None
    if (invoice.number, invoice.totals.total_minor) != (issued.number, issued.document_total_minor):
        raise NotFoundError(
            "Document {number} does not match the order. Ask the seller about it.", number=issued.number
        )
    return invoice


def unpack_model(private: Mapping[str, Any]) -> Invoice | None:
    """Return the model of the document in a private part, or None if it is missing or damaged."""
    try:
        return msgspec.json.decode(unpack_file(private, MODEL_KEY), type=Invoice)
    except (msgspec.DecodeError, RecursionError):
        return None


def list_ignored(tx: Transaction, order: OrderState) -> list[OrderInvoice]:
    """Return the documents that were issued but do not count, because another copy of the shop changed the order.

    They have a total, but no lines.
    """
    numbers = {issued.number for issued in (*order.invoices, *order.credit_notes)}
    ignored = []
    for event in order.history:
        is_document = event.side is OrderSide.SELLER and event.kind in DOCUMENT_EVENTS
        if not is_document or event.body["number"] in numbers:
            continue
        body = event.body
        issued = OrderInvoice(
            message_id=event.message.message_id,
            number=body["number"],
            issued_ms=body["issued_ms"],
            lines=(),
            includes_shipping=False,
            total=compute_total([]),
            body=body,
            credited_invoice=body.get("invoice", ""),
        )
        if model := unpack_model(_load_private_part(tx, issued)):
            ignored.append(replace(issued, total=replace(issued.total, rounding_minor=model.totals.total_minor)))
    return ignored


def find_invoice(tx: Transaction, issued: OrderInvoice) -> Invoice | None:
    """Like `load_invoice`, but return None instead of raising."""
    try:
        return load_invoice(tx, issued)
    except NotFoundError:
        return None


def list_retained(tx: Transaction, context: NodeContext, order: OrderState) -> dict[bytes, int]:
    """Return when the retention period ends, by message ID, for each invoice and credit note that is still in it.

    The period starts at the end of the year of issue.
    """
    now_ms = context.env.now_ms()
    years = settings.load_invoice_settings(tx).retention_years
    retained = {}
    for issued in (*order.invoices, *order.credit_notes, *list_ignored(tx, order)):
        year = datetime.fromtimestamp(min(issued.issued_ms, now_ms) / 1_000, context.config.zone).year
        until_ms = int(datetime(year + years + 1, 1, 1, tzinfo=UTC).timestamp()) * 1_000
        if until_ms > now_ms:
            retained[issued.message_id] = until_ms
    return retained


def is_collective(issued: OrderInvoice) -> bool:
    """Return whether a document is a collective invoice, whose files can state other orders too."""
    return not issued.credited_invoice and "collective" in issued.body


def _load_private_part(tx: Transaction, issued: OrderInvoice) -> dict[str, Any]:
    """Return the private part with a document's files. Those of a collective invoice are with its first order."""
    collective = issued.body["collective"] if is_collective(issued) else {}
    own = tx.messages.get(issued.message_id)
    stored = tx.messages.get(collective["document"]) if "document" in collective else own
    if own is None or stored is None:
        return {}
    event = decode_stored_message(own.data)
    message = decode_stored_message(stored.data)
    has_same_parties = (message.author, message.recipients) == (event.author, event.recipients)
    if not has_same_parties or message.body.get("number") != issued.number:
        return {}
    return messages.decode_private_part(message, stored.private)


def _not_stored_error(issued: OrderInvoice) -> NotFoundError:
    return NotFoundError("Document {number} is not stored here. It was erased, or never sent.", number=issued.number)
