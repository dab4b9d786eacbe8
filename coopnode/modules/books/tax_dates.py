"""When an order's goods were supplied, and so when its documents are booked and which are missing. Pure."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from datetime import date, tzinfo
from itertools import takewhile
from typing import NamedTuple, cast

from coopnode.common.i18n import to_date, to_entered_ms
from coopnode.common.schemas import Json
from coopnode.protocol.decimals import Quantity
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.orders import invoices
from coopnode.protocol.orders.bodies import EventBody
from coopnode.protocol.orders.events import OrderEventKind, PaymentKind, ShipmentStatus
from coopnode.protocol.orders.models import OrderEvent, OrderInvoice, OrderShipment, OrderState
from coopnode.protocol.orders.reducer import iter_transitions
from coopnode.protocol.orders.totals import OrderTotal
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.invoices import issuing
from coopnode.shop.invoices.tax_ids import EU_COUNTRIES
from coopnode.shop.ledger.periods import ONE_DAY, get_month, get_month_end
from coopnode.shop.payments import status

CORRECTIONS = (
    *(OrderEventKind.AMEND, OrderEventKind.ACCEPT_AMENDMENT, OrderEventKind.RECEIVE_RETURN),
    *(OrderEventKind.CANCEL, OrderEventKind.WITHDRAW),
)
_DATED_EVENTS = (OrderEventKind.INVOICE, OrderEventKind.CREDIT_NOTE, OrderEventKind.RECEIVE_RETURN)
_UNSENT = b""
"""The message ID of an invoice that is only computed, and so is not in the history."""
_TAXED_ON_DELIVERY = frozenset({*EU_COUNTRIES, "US"})
"""Directive 2006/112/EC, Article 63, and the sale under a sales tax. Elsewhere, an earlier invoice sets the date."""


class DatedQuantity(NamedTuple):
    """A part of an order line, and its tax date."""

    at_ms: int
    line: int
    quantity: Quantity
    is_final: bool = True
    """False for goods that are invoiced and await delivery. They count as of now, so no past month has them."""


class _SupplyQueue:
    """The supplied goods that no invoice has, at one point of an order's history.

    Invoices and returns use up deliveries, oldest first. A credit note makes its quantities available again from
    its own date, so that an invoice which replaces another is booked together with the credit note.
    """

    def __init__(self, order: OrderState, zone: tzinfo) -> None:
        self.supplies = list(iter_supplies(order, zone))
        self._demands = {invoice.message_id: invoice.lines for invoice in order.invoices} | _find_returns(order)
        self._available = defaultdict[int, deque[DatedQuantity]](deque)
        credited = (
            DatedQuantity(_get_credit_ms(order, note), *row) for note in order.credit_notes for row in note.lines
        )
        for part in sorted((*self.supplies, *credited)):
            self._available[part.line].append(part)

    def apply(self, event: OrderEvent, now_ms: int = 0) -> list[DatedQuantity]:
        """Remove and return what the next valid event uses up."""
        return self.take(self._demands.get(event.message.message_id, ()), now_ms)

    def take(self, rows: Iterable[tuple[int, Quantity]], now_ms: int = 0) -> list[DatedQuantity]:
        """Remove and return quantities of lines. What the queue lacks is dated *now_ms*, and is not final."""
        wanted = (DatedQuantity(now_ms, *row, is_final=False) for row in rows)
        return [part for row in wanted for part in _use_up(self._available[row.line], row)]

    def peek(self, line: int, quantity: Quantity) -> list[DatedQuantity]:
        """Return up to this quantity of a line's oldest goods."""
        wanted = DatedQuantity(0, line, max(0, quantity), is_final=False)
        return [part for part in _use_up(self._available[line].copy(), wanted) if part.is_final]


def is_taxed_on_invoice(order: OrderState) -> bool:
    """Return whether an invoice before the delivery sets the tax date."""
    return any(row.body.get("seller", {}).get("country") not in _TAXED_ON_DELIVERY for row in order.invoices)


def date_documents(
    order: OrderState, zone: tzinfo, now_ms: int, *, by_invoice: bool = False
) -> dict[bytes, list[DatedQuantity]]:
    """Return the dated quantities of each invoice and credit note, by its message ID. None has an empty list.

    With *by_invoice*, nothing is dated after its invoice.
    """
    queue = _SupplyQueue(order, zone)
    documents = {issued.message_id: issued for issued in (*order.invoices, *order.credit_notes)}
    by_number: dict[str, list[DatedQuantity]] = {}
    latest_ms = 0
    fee_credit_ms = 0
    for event in status.iter_events(order, *_DATED_EVENTS):
        parts = queue.apply(event, now_ms)
        issued = documents.get(event.message.message_id)
        if issued is None:
            continue
        if issued.credited_invoice:
            invoiced_ms = min(by_number[issued.credited_invoice]).at_ms
            parts = [DatedQuantity(max(_get_credit_ms(order, issued), invoiced_ms), 0, 0)]
            if issued.includes_shipping:
                fee_credit_ms = parts[0].at_ms
        else:
            # An invoice for shipping alone goes with the credit note that it replaces, or the document before it.
            parts = parts or [DatedQuantity(fee_credit_ms or latest_ms or issued.issued_ms, 0, 0)]
            if by_invoice:
                parts = [part._replace(at_ms=min(part.at_ms, issued.issued_ms)) for part in parts]
        by_number[issued.number] = parts
        latest_ms = max(parts).at_ms
    return {message_id: by_number[issued.number] for message_id, issued in documents.items()}


def find_missing_document(
    order: OrderState, last_day: date, zone: tzinfo, now_ms: int
) -> tuple[OrderEventKind, Json] | None:
    """Return the kind and fields of the next document for what happened by a day."""
    if outdated := invoices.list_invoices_to_credit(order):
        times_ms = [min(now_ms, get_correction_ms(order, event)) for event in _iter_uncredited(order, outdated)]
        if to_date(min(times_ms, default=now_ms), zone) <= last_day:
            return OrderEventKind.CREDIT_NOTE, {"booked_ms": max(times_ms, default=now_ms)}
    has_fee = invoices.can_invoice_shipping(order)
    has_goods = any(line.uninvoiced > 0 for line in order.lines)
    if not (has_goods or has_fee):
        return None
    if status.is_invoiced_monthly(order):  # not yet due for this month
        last_day = min(last_day, to_date(now_ms, zone).replace(day=1) - ONE_DAY)
    queue = _replay_queue(order, zone)
    parts = [part for part in _iter_billable(order, queue) if to_date(part.at_ms, zone) <= last_day]
    if not queue.supplies or (has_goods and not parts):
        return None
    credits_ms = (_get_credit_ms(order, note) for note in order.credit_notes if note.includes_shipping)
    fee_ms = max([min(queue.supplies).at_ms, *credits_ms])
    has_fee = has_fee and to_date(fee_ms, zone) <= last_day
    if not (parts or has_fee):
        return None
    return OrderEventKind.INVOICE, _build_invoice_fields(parts, fee_ms if has_fee else None)


def lacks_invoice(order: OrderState, last_day: date, zone: tzinfo) -> bool:
    """Return whether goods that were supplied by a day are on no invoice."""
    return any(to_date(part.at_ms, zone) <= last_day for part in _iter_billable(order, _replay_queue(order, zone)))


def _iter_uncredited(order: OrderState, outdated: Sequence[OrderInvoice]) -> Iterator[OrderEvent]:
    """Yield the corrections since any of these invoices was issued or last credited in full, newest first."""
    numbers = {invoice.number for invoice in outdated}
    documents = (OrderEventKind.INVOICE, OrderEventKind.CREDIT_NOTE)
    for event in reversed(list(status.iter_events(order, *documents, *CORRECTIONS))):
        if event.kind is OrderEventKind.INVOICE:
            numbers.discard(event.body["number"])
        elif event.kind is OrderEventKind.CREDIT_NOTE and "lines" not in event.body:
            numbers.discard(event.body["invoice"])
        elif event.kind in CORRECTIONS and numbers:
            yield event


def _replay_queue(order: OrderState, zone: tzinfo) -> _SupplyQueue:
    queue = _SupplyQueue(order, zone)
    for event in status.iter_events(order, *_DATED_EVENTS):
        queue.apply(event)
    for invoice in order.invoices:
        if invoice.message_id == _UNSENT:
            queue.take(invoice.lines)
    return queue


def _iter_billable(order: OrderState, queue: _SupplyQueue) -> Iterator[DatedQuantity]:
    """Yield the supplied goods that are on no invoice. Voiding an invoice makes no goods due that have yet to leave."""
    for number, line in enumerate(order.lines):
        supplied = sum(part.quantity for part in queue.supplies if part.line == number)
        yield from queue.peek(number, min(line.uninvoiced, supplied - line.returned - line.invoiced))


def _build_invoice_fields(parts: Sequence[DatedQuantity], fee_ms: int | None) -> Json:
    """Return the fields of an invoice for some goods, and for the shipping fee if that has a date."""
    quantities = defaultdict[int, Quantity](int)
    for part in parts:
        quantities[part.line] += part.quantity
    booked_ms = max([fee_ms or 0, *(part.at_ms for part in parts)])
    fields: Json = {"booked_ms": booked_ms, "includes_shipping": fee_ms is not None}
    return fields | {"lines": issuing.encode_lines(quantities)} if parts else fields


def iter_uninvoiced(order: OrderState, zone: tzinfo, now_ms: int) -> Iterator[tuple[int, OrderTotal]]:
    """Yield the time and the total of each invoice that is missing for a month's deliveries."""
    for month in sorted({get_month(to_date(part.at_ms, zone)) for part in iter_supplies(order, zone)}):
        match find_missing_document(order, get_month_end(month), zone, now_ms):
            case OrderEventKind.INVOICE, fields:
                number = f"\0{month}"  # No real invoice has it.
                body = {**fields, "event": OrderEventKind.INVOICE.value, "number": number, "issued_ms": now_ms}
                with suppress(ProtocolError):
                    order = invoices.apply_invoice(order, cast(EventBody, body), _UNSENT)
                    yield fields["booked_ms"], order.invoices[-1].total


def _find_returns(order: OrderState) -> dict[bytes, tuple[tuple[int, Quantity], ...]]:
    """Return the quantities of each return by its message ID. They include deposits, which the event need not list."""
    if not any(line.returned for line in order.lines):
        return {}
    returns = {}
    for before, event, after in iter_transitions(order):
        if event.kind is OrderEventKind.RECEIVE_RETURN:
            quantities = (new.returned - old.returned for old, new in zip(before.lines, after.lines, strict=True))
            returns[event.message.message_id] = tuple(enumerate(quantities))
    return returns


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


def get_correction_ms(order: OrderState, event: OrderEvent) -> int:
    """Return when goods came back or a price changed. A discount for a payment or refund has the date of that."""
    if event.kind is OrderEventKind.AMEND:
        # Release 0.3 states the date only in the credit note that follows.
        following = order.history[order.history.index(event) + 1 :][:1]
        for source in (event, *(row for row in following if row.kind is OrderEventKind.CREDIT_NOTE)):
            if isinstance(stated_ms := source.body.get("booked_ms"), int):
                return status.clamp_event_ms(order, event, stated_ms)
    return event.message.sent_at_ms


def _get_credit_ms(order: OrderState, note: OrderInvoice) -> int:
    """Return when the goods came back or the price fell. A note that voids an invoice has no such cause."""
    events = status.iter_events(order, OrderEventKind.CREDIT_NOTE, *CORRECTIONS)
    earlier = takewhile(lambda event: event.message.message_id != note.message_id, events)
    causes_ms = [get_correction_ms(order, event) for event in earlier if event.kind in CORRECTIONS]
    stated_ms: int = min(note.issued_ms, note.body.get("booked_ms", note.issued_ms))
    return min(stated_ms, causes_ms[-1]) if causes_ms and "lines" not in note.body else stated_ms


def iter_supplies(order: OrderState, zone: tzinfo) -> Iterator[DatedQuantity]:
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
