"""When an order's goods were supplied, and so when its documents are booked and which are missing. Pure."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from contextlib import suppress
from datetime import date, tzinfo
from itertools import takewhile
from typing import NamedTuple, cast

from coopnode.common.i18n import to_date, to_entered_ms
from coopnode.common.schemas import Json
from coopnode.protocol.decimals import Quantity, decode_decimal
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.orders import invoices
from coopnode.protocol.orders.bodies import EventBody
from coopnode.protocol.orders.events import OrderEventKind, PaymentKind, ShipmentStatus
from coopnode.protocol.orders.models import OrderEvent, OrderInvoice, OrderShipment, OrderState
from coopnode.protocol.orders.totals import OrderTotal
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.invoices import issuing
from coopnode.shop.invoices.tax_ids import EU_COUNTRIES
from coopnode.shop.ledger.periods import ONE_DAY, get_month, get_month_end
from coopnode.shop.payments import status

_CORRECTIONS = (
    *(OrderEventKind.AMEND, OrderEventKind.ACCEPT_AMENDMENT, OrderEventKind.RECEIVE_RETURN),
    *(OrderEventKind.CANCEL, OrderEventKind.WITHDRAW),
)
_DATED_EVENTS = (OrderEventKind.INVOICE, OrderEventKind.CREDIT_NOTE, OrderEventKind.RECEIVE_RETURN)
_TAXED_ON_DELIVERY = frozenset({*EU_COUNTRIES, "US"})
"""Directive 2006/112/EC, Article 63, and the sale under a sales tax. Elsewhere, an earlier invoice sets the date."""


class DatedQuantity(NamedTuple):
    """A part of an order line, and its tax date."""

    at_ms: int
    line: int
    quantity: Quantity
    is_final: bool = True
    """False for goods that are invoiced and await delivery. They count as of now, so no past month has them."""


def is_taxed_on_invoice(order: OrderState) -> bool:
    """Return whether an invoice before the delivery sets the tax date."""
    return any(row.body.get("seller", {}).get("country") not in _TAXED_ON_DELIVERY for row in order.invoices)


def date_documents(
    order: OrderState, zone: tzinfo, now_ms: int, *, by_invoice: bool = False
) -> dict[bytes, list[DatedQuantity]]:
    """Return the dated quantities of each invoice and credit note, by its message ID. None has an empty list.

    Invoices and returns use up deliveries, oldest first. A credit note makes its quantities available again from
    its own date, so that an invoice which replaces another is booked together with the credit note.
    With *by_invoice*, nothing is dated after its invoice.
    """
    supplies = list(_iter_supplies(order, zone))
    credit_times = {note.message_id: _get_credit_ms(order, note) for note in order.credit_notes}
    credited = (DatedQuantity(credit_times[note.message_id], *row) for note in order.credit_notes for row in note.lines)
    available = defaultdict[int, deque[DatedQuantity]](deque)
    for part in sorted((*supplies, *credited)):
        available[part.line].append(part)
    documents = {issued.message_id: issued for issued in (*order.invoices, *order.credit_notes)}
    by_number: dict[str, list[DatedQuantity]] = {}
    latest_ms = 0
    for event in status.iter_events(order, *_DATED_EVENTS):
        issued = documents.get(event.message.message_id)
        if issued is None:
            for line, quantity in event.body.get("lines", ()):
                _use_up(available[line], DatedQuantity(now_ms, line, decode_decimal(quantity)))
            continue
        if issued.credited_invoice:
            parts = [
                DatedQuantity(max(credit_times[issued.message_id], min(by_number[issued.credited_invoice]).at_ms), 0, 0)
            ]
        else:
            wanted = (DatedQuantity(now_ms, *row, is_final=False) for row in issued.lines)
            parts = [part for row in wanted for part in _use_up(available[row.line], row)]
            # An invoice for shipping alone goes with the document before it.
            parts = parts or [DatedQuantity(latest_ms or issued.issued_ms, 0, 0)]
            if by_invoice:
                parts = [part._replace(at_ms=min(part.at_ms, issued.issued_ms)) for part in parts]
        by_number[issued.number] = parts
        latest_ms = max(parts).at_ms
    return {message_id: by_number[issued.number] for message_id, issued in documents.items()}


def find_missing_document(
    order: OrderState, last_day: date, zone: tzinfo, now_ms: int
) -> tuple[OrderEventKind, Json] | None:
    """Return the kind and fields of the next document for what happened by a day."""
    if invoices.list_invoices_to_credit(order):
        causes = status.iter_events(order, *_CORRECTIONS)
        at_ms = min(now_ms, max((event.message.sent_at_ms for event in causes), default=now_ms))
        return (OrderEventKind.CREDIT_NOTE, {"booked_ms": at_ms}) if to_date(at_ms, zone) <= last_day else None
    has_fee = invoices.can_invoice_shipping(order)
    has_goods = any(line.uninvoiced for line in order.lines)
    if not (has_goods or has_fee):
        return None
    if status.is_invoiced_monthly(order):  # not yet due for this month
        last_day = min(last_day, to_date(now_ms, zone).replace(day=1) - ONE_DAY)
    supplies = [part for part in _iter_supplies(order, zone) if to_date(part.at_ms, zone) <= last_day]
    quantities = [-line.returned - line.invoiced for line in order.lines]
    for part in supplies:
        quantities[part.line] += part.quantity
    rows = issuing.encode_lines({n: min(quantities[n], line.uninvoiced) for n, line in enumerate(order.lines)})
    if not supplies or (has_goods and not rows):
        return None
    at_ms = max([max(supplies).at_ms, *(_get_credit_ms(order, note) for note in order.credit_notes)])
    fields: Json = {"booked_ms": at_ms, "includes_shipping": has_fee, **({"lines": rows} if rows else {})}
    return (OrderEventKind.INVOICE, fields) if to_date(at_ms, zone) <= last_day else None


def iter_uninvoiced(order: OrderState, zone: tzinfo, now_ms: int) -> Iterator[tuple[int, OrderTotal]]:
    """Yield the time and the total of each invoice that is missing for a month's deliveries."""
    for month in sorted({get_month(to_date(part.at_ms, zone)) for part in _iter_supplies(order, zone)}):
        match find_missing_document(order, get_month_end(month), zone, now_ms):
            case OrderEventKind.INVOICE, fields:
                number = f"\0{month}"  # No real invoice has it.
                body = {**fields, "event": OrderEventKind.INVOICE.value, "number": number, "issued_ms": now_ms}
                with suppress(ProtocolError):
                    order = invoices.apply_invoice(order, cast(EventBody, body), b"")
                    yield fields["booked_ms"], order.invoices[-1].total


def _use_up(available: deque[DatedQuantity], wanted: DatedQuantity) -> list[DatedQuantity]:
    """Remove and return a quantity from the front of a queue. What the queue lacks keeps the date of *wanted*."""
    parts = []
    left = wanted.quantity
    while left:
        part = available.popleft() if available else wanted._replace(quantity=left)
        if part.quantity > left:
            available.appendleft(part._replace(quantity=part.quantity - left))
        parts.append(part._replace(quantity=min(left, part.quantity)))
        left -= parts[-1].quantity
    return parts


def _get_credit_ms(order: OrderState, note: OrderInvoice) -> int:
    """Return when the goods came back or the price fell. A note that voids an invoice has no such cause."""
    events = status.iter_events(order, OrderEventKind.CREDIT_NOTE, *_CORRECTIONS)
    earlier = takewhile(lambda event: event.message.message_id != note.message_id, events)
    causes_ms = [event.message.sent_at_ms for event in earlier if event.kind in _CORRECTIONS]
    stated_ms: int = min(note.issued_ms, note.body.get("booked_ms", note.issued_ms))
    return min(stated_ms, causes_ms[-1]) if causes_ms and "lines" not in note.body else stated_ms


def _iter_supplies(order: OrderState, zone: tzinfo) -> Iterator[DatedQuantity]:
    """Yield when which quantities reached the buyer or a carrier.

    The earliest evidence counts, so that what is entered later does not postpone a sale.
    """
    is_paid = status.get_payment_status(order) in ("paid", "refund_due", "refunded")
    paid_ms = _find_pickup_payment_ms(order, zone) if is_paid else None
    events = list(status.iter_events(order, OrderEventKind.SHIPMENT))
    for shipment in order.shipments:
        own = [event for event in events if event.body["shipment"] == shipment.number]
        evidence_ms = list(_iter_receipt_times(order, shipment, own[0]))
        if sent := [event for event in own if event.body["status"] != ShipmentStatus.READY]:
            yield from _date_lines(min([status.get_shipped_ms(order, sent[0]), *evidence_ms]), shipment.lines)
        elif is_paid or shipment.received or order.status in (OrderStatus.RECEIVED, OrderStatus.COMPLETED):
            if paid_ms is not None:
                evidence_ms.append(paid_ms)
            ready_ms = status.get_shipped_ms(order, own[0])
            yield from _date_lines(max(ready_ms, min(evidence_ms, default=0)), shipment.lines)
    # Who was to pay at pickup and has paid has been there. Staff say themselves whether they hand goods over.
    if paid_ms is not None and not status.is_entered_by_seller(order):
        yield from _date_lines(paid_ms, enumerate(line.unfulfilled for line in order.lines))


def _iter_receipt_times(order: OrderState, shipment: OrderShipment, created: OrderEvent) -> Iterator[int]:
    """Yield the times of the events which say that the buyer has a shipment, or a part of it."""
    events = list(status.iter_events(order, OrderEventKind.SHIPMENT, OrderEventKind.RECEIVE, OrderEventKind.COMPLETE))
    packed = dict(shipment.lines)
    for event in events[events.index(created) :]:
        is_receipt = (
            event.kind is OrderEventKind.RECEIVE
            and event.body.get("shipment", shipment.number) == shipment.number
            and any(line in packed for line, _ in event.body.get("lines", shipment.lines))
        )
        if is_receipt or event.kind is OrderEventKind.COMPLETE:
            yield max(created.message.sent_at_ms, event.message.sent_at_ms)  # The buyer's clock may be behind.


def _find_pickup_payment_ms(order: OrderState, zone: tzinfo) -> int | None:
    """Return when the last payment of an order that is paid at pickup was made, which may be before it was entered."""
    payments = list(status.iter_events(order, OrderEventKind.CONFIRM_PAYMENT))
    if not payments or status.get_payment_kind(order) is not PaymentKind.PICKUP:
        return None
    last = payments[-1]
    if "paid_ms" not in last.body:
        return last.message.sent_at_ms
    return status.clamp_event_ms(order, last, to_entered_ms(last.body["paid_ms"], zone))


def _date_lines(at_ms: int, lines: Iterable[tuple[int, Quantity]]) -> Iterator[DatedQuantity]:
    return (DatedQuantity(at_ms, line, quantity) for line, quantity in lines if quantity)
