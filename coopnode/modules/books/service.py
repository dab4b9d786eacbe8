"""Derive the books from the orders' signed events. Closed periods are read from their stored copy instead."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from datetime import date, timedelta
from decimal import Decimal

from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.i18n import to_date, to_entered_date
from coopnode.common.money import format_tax_rate
from coopnode.common.schemas import Json
from coopnode.modules.books import bills, closings
from coopnode.modules.books.rpc_schemas import BookedTax, BookEntry
from coopnode.modules.books.tables import BookTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import SERVICE
from coopnode.protocol.decimals import Quantity
from coopnode.protocol.orders import invoices
from coopnode.protocol.orders.events import OrderEventKind, PaymentKind, ShipmentStatus, ShippingKind
from coopnode.protocol.orders.models import OrderEvent, OrderInvoice, OrderState
from coopnode.protocol.orders.totals import TaxCategory, TaxSubtotal, get_tax_rate
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.invoices import archive, collective, issuing, tax_ids
from coopnode.shop.invoices.models import DocumentTax
from coopnode.shop.orders import customer_accounts, loading
from coopnode.shop.orders.tables.orders import OrderFilter, OrderTable
from coopnode.shop.payments import status

CLOSED_DAY_KEY = "books_closed_day"
"""The key in `meta` of the last closed day's ordinal."""
_METHODS = {"pickup": "cash", "door": "cash", "invoice": "transfer", "bank transfer": "transfer", "": "other"}
_CORRECTIONS = (OrderEventKind.AMEND, OrderEventKind.ACCEPT_AMENDMENT, OrderEventKind.CANCEL, OrderEventKind.WITHDRAW)


class Books(Struct):
    """All entries up to a day, oldest first."""

    entries: list[BookEntry]
    undocumented: list[str]
    event_counts: dict[bytes, int]
    """Of the orders that have nothing to book after that day."""
    differs_from_closing: bool = False


def load_books(tx: Transaction, context: NodeContext, last_day: date, side: OrderSide = OrderSide.SELLER) -> Books:
    """Return the books of sales, or the entries for purchases, which are never closed."""
    is_seller = side is OrderSide.SELLER
    books = Books([], [], {})
    open_day = date.fromordinal(is_seller * tx.meta.get_int(CLOSED_DAY_KEY) + 1)
    derived = list(_iter_prepaid_entries(tx, context)) if is_seller else []
    derived += bills.iter_entries(tx, context, is_seller)
    restored = closings.list_closings(tx, context, only_restored=True) if is_seller else []
    closed_counts = tx.table(BookTable).get_event_counts() if is_seller else {}
    for row in tx.table(OrderTable).search(OrderFilter(side), 2**31 - 1, sort="date") if last_day >= open_day else ():
        count = row.own_event_count + row.notified_count
        if closed_counts.get(row.thread_id) == count or not (
            order := loading.reduce_thread(load_thread(tx, row.thread_id))
        ):
            continue
        derived += (entries := list(_iter_order_entries(tx, context, row.thread_id, order, is_seller)))
        if is_seller and find_missing_document(context, order, last_day):
            books.undocumented.append(order.number)
        elif (
            all(entry.day <= last_day for entry in entries)
            and not any(line.uninvoiced for line in order.lines)
            and not find_missing_document(context, order, date.max)
        ):
            books.event_counts[row.thread_id] = count
    by_id = {entry.id: replace(entry, day=closings.get_booking_day(entry, restored, open_day)) for entry in derived}
    by_id |= {entry.id: entry for entry in (tx.table(BookTable).list_entries() if is_seller else ())}
    books.entries = [entry for entry in by_id.values() if entry.day <= last_day]
    books.entries.sort(key=lambda entry: (entry.day, entry.sent_ms, entry.id))
    for closing in (closing for closing in restored if closing.ordinal <= last_day.toordinal()):
        books.differs_from_closing = closing.digest != closings.compute_digest(books.entries, closing.ordinal)
    return books


def find_missing_document(
    context: NodeContext, order: OrderState, last_day: date
) -> tuple[OrderEventKind, Json] | None:
    """Return the kind and fields of the next document for what happened by a day."""
    zone = context.config.zone
    now_ms = context.env.now_ms()
    issued_ms = [issued.body.get("booked_ms", issued.issued_ms) for issued in (*order.invoices, *order.credit_notes)]
    if invoices.list_invoices_to_credit(order):
        causes = status.iter_events(order, *_CORRECTIONS, OrderEventKind.RECEIVE_RETURN)
        at_ms = min(now_ms, max([*issued_ms, *(event.message.sent_at_ms for event in causes)]))
        return (OrderEventKind.CREDIT_NOTE, {"booked_ms": at_ms}) if to_date(at_ms, zone) <= last_day else None
    if status.is_invoiced_monthly(order):  # not yet due for this month
        last_day = min(last_day, to_date(now_ms, zone).replace(day=1) - timedelta(days=1))
    quantities = [-line.returned - line.invoiced for line in order.lines]
    times_ms = []
    for at_ms, lines in _iter_supplies(order):
        if to_date(at_ms, zone) <= last_day:
            times_ms.append(at_ms)
            for number, quantity in lines:
                quantities[number] += quantity
    rows = issuing.encode_lines({n: min(quantities[n], line.uninvoiced) for n, line in enumerate(order.lines)})
    has_fee = invoices.can_invoice_shipping(order)
    if not times_ms or not (rows or (has_fee and not any(line.uninvoiced for line in order.lines))):
        return None
    # What replaces a credited invoice belongs with the credit note, or the sale would count twice until then.
    at_ms = max(times_ms + issued_ms[len(order.invoices) :])
    fields: Json = {"booked_ms": at_ms, "includes_shipping": has_fee, **({"lines": rows} if rows else {})}
    return (OrderEventKind.INVOICE, fields) if to_date(at_ms, zone) <= last_day else None


def _iter_supplies(order: OrderState) -> Iterator[tuple[int, Iterable[tuple[int, Quantity]]]]:
    """Yield when which quantities reached the buyer or a carrier. Payment at the counter implies the handover."""
    is_paid = status.get_payment_status(order) == "paid"
    if is_paid and status.get_payment_kind(order) is PaymentKind.PICKUP:
        *_earlier, payment = status.iter_events(order, OrderEventKind.CONFIRM_PAYMENT)
        yield payment.message.sent_at_ms, enumerate(line.supplied for line in order.lines)
    events = list(status.iter_events(order, OrderEventKind.SHIPMENT))
    for shipment in order.shipments:
        own = [event for event in events if event.body["shipment"] == shipment.number]
        sent = [event for event in own if event.body["status"] != ShipmentStatus.READY]
        if sent or is_paid or shipment.received or order.status in (OrderStatus.RECEIVED, OrderStatus.COMPLETED):
            yield (sent or own)[0].message.sent_at_ms, shipment.lines


def _iter_prepaid_entries(tx: Transaction, context: NodeContext) -> Iterator[BookEntry]:
    counts = Counter[str]()
    for row in customer_accounts.get_accounts(tx).list_prepaid_entries(context, CatalogReader(tx, context)):
        key = f"{row.at_ms} {row.amount_minor} {row.currency}"
        day = to_entered_date(row.at_ms, context.config.zone)
        counts[key] += 1
        kind = "credit_top_up" if row.amount_minor > 0 else "credit_repayment"
        entry = BookEntry(f"{key} {counts[key]}", kind, day, day, row.currency, row.at_ms, party=row.customer_name)
        yield replace(entry, paid_minor=row.amount_minor, payment_method="transfer", payment_id=row.reference)


def _iter_order_entries(
    tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState, is_seller: bool
) -> Iterator[BookEntry]:
    documents = {issued.message_id: issued for issued in (*order.invoices, *order.credit_notes)}
    base = BookEntry("", "", date.min, date.min, order.currency, order_id=thread_id.hex(), order=order.number)
    base = replace(base, is_centrally_billed=order.is_centrally_billed)
    for event in order.history:
        message = event.message
        base = replace(
            base, id=f"{base.order_id} {message.number:03} {message.message_id.hex()[:16]}", sent_ms=message.sent_at_ms
        )
        if issued := documents.get(message.message_id):
            for entry in _iter_document_entries(tx, context, order, issued, base, is_seller):
                yield entry
                base = replace(base, party=entry.party, invoice=entry.invoice)
        elif event.reason is None and event.kind in (OrderEventKind.CONFIRM_PAYMENT, OrderEventKind.REFUND):
            yield _build_payment(context, order, event, base)


def _build_payment(context: NodeContext, order: OrderState, event: OrderEvent, base: BookEntry) -> BookEntry:
    body = event.body
    is_refund = event.kind is OrderEventKind.REFUND
    day = to_entered_date(body.get("paid_ms", base.sent_ms), context.config.zone)
    chosen = status.get_method_kind(order.payment_method) if order.payment_method else ""
    method = " ".join(body.get("method", chosen).lower().split())
    return replace(
        base,
        type="refund" if is_refund else "payment",
        day=day,
        document_day=day,
        currency=body.get("currency", order.currency),
        paid_minor=-body["amount_minor"] if is_refund else body["amount_minor"],
        payment_method=_METHODS.get(method, method),
        payment_id=body.get("payment_id", ""),
    )


def _iter_document_entries(
    tx: Transaction, context: NodeContext, order: OrderState, issued: OrderInvoice, base: BookEntry, is_seller: bool
) -> Iterator[BookEntry]:
    """Yield one entry for each tax and country. The first one carries the rounding amount."""
    body = issued.body
    zone = context.config.zone
    corrections = {}
    home = body.get("seller", {}).get("country", "")
    destination = (order.request or {}).get("country", "")
    if document := archive.find_invoice(tx, issued):
        other = document.buyer if is_seller else document.seller
        zone = document.zone
        base = replace(base, party=other.name, party_vat_id=other.vat_id)
        corrections = collective.get_tax_corrections(document, base.order_id)
    if issued.credited_invoice:
        document_type = "credit_note"
    elif body.get("receipt"):
        document_type = "receipt"
    else:
        document_type = "invoice"
    base = replace(
        base,
        type=document_type,
        day=to_date(body.get("booked_ms", issued.issued_ms), zone),
        document_day=to_date(issued.issued_ms, zone),
        number=issued.number,
        invoice=issued.credited_invoice or issued.number,
        due="" if issued.credited_invoice or "due_ms" not in body else str(to_date(body["due_ms"], zone)),
    )
    business = tax_ids.get_vat_country(base.party_vat_id) or base.party_vat_id[:2]
    countries = {"K": business, "AE": business, "G": destination}
    sign = -1 if issued.credited_invoice else 1
    rounding_minor = issued.total.rounding_minor
    for index, (tax_country, part) in enumerate(_split_by_country(order, issued)):
        category = part.tax.category
        percent = format_tax_rate(part.tax.rate_bp)
        country = countries.get(category, tax_country or home)
        correction = corrections.pop(DocumentTax(category, Decimal(percent)), 0)
        yield replace(
            base,
            id=f"{base.id} {index}",
            country=country,
            is_foreign=country != home,
            tax_category=category.value,
            tax_percent=percent,
            named_taxes=tuple(
                BookedTax(share.tax.place, share.tax.name, format_tax_rate(share.tax.rate_bp), sign * share.tax_minor)
                for share in part.parts
            ),
            net_minor=sign * part.net_minor,
            tax_minor=sign * (part.tax_minor + correction),
            rounding_minor=sign * ((0 if index else rounding_minor) - correction),
        )


def _split_by_country(order: OrderState, issued: OrderInvoice) -> Iterator[tuple[str, TaxSubtotal]]:
    """Yield the subtotals with the quote's `tax_country`, or with "" for services and collected goods."""
    country = (order.quote or {}).get("tax_country", "")
    local = (SERVICE,) if (order.shipping_method or {}).get("kind") == ShippingKind.SHIP else (SERVICE, None)
    rates = {get_tax_rate(line.quoted) for line in order.lines if line.quoted.get("fulfillment") not in local}
    for part in issued.total.subtotals:
        if part.parts:
            yield part.parts[0].tax.place[:2], part
            continue
        is_taxable = part.tax.category in (TaxCategory.STANDARD, TaxCategory.ZERO_RATED)
        if not (country and is_taxable and part.tax in rates):
            yield "", part
            continue
        lines = (
            line for line in issued.total.lines if line.tax == part.tax and line.quoted.get("fulfillment") in local
        )
        net_minor = sum(line.net_minor - line.allowance_net_minor for line in lines)
        tax_minor = part.tax.compute_tax(net_minor)
        if net_minor:
            yield "", TaxSubtotal(part.tax, net_minor, tax_minor)
        yield country, TaxSubtotal(part.tax, part.net_minor - net_minor, part.tax_minor - tax_minor)
