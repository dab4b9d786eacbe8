"""Keep each return and price change in its own month, whenever the documents are issued. Pure.

A document states only what is owed when it is issued. An invoice for December's delivery thus leaves out what came
back in January, and one credit note can cover several months. A pair of cutoff entries moves such an amount from the
month in which the documents book it to the month in which it arose.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import tzinfo
from typing import NamedTuple

from msgspec.structs import replace

from coopnode.common.i18n import to_date
from coopnode.modules.books import tax_dates
from coopnode.modules.books.order_entries import iter_subtotals
from coopnode.modules.books.tax_dates import SupplyQueue
from coopnode.protocol.orders.bodies import QuotedShipping
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.invoices import list_invoices_to_credit
from coopnode.protocol.orders.models import OrderEvent, OrderState
from coopnode.protocol.orders.totals import OrderTotal, PricedItem, compute_total
from coopnode.shop.ledger.entries import CUTOFF, LedgerEntry
from coopnode.shop.ledger.periods import get_month
from coopnode.shop.payments import status

_REVALUING_EVENTS = (OrderEventKind.RECEIVE_RETURN, OrderEventKind.AMEND, OrderEventKind.ACCEPT_AMENDMENT)


class _Charges(NamedTuple):
    """Goods and shipping, at the prices of one moment."""

    items: Sequence[PricedItem] = ()
    shipping: QuotedShipping | None = None


class _Revaluation(NamedTuple):
    """A change in what is charged for supplied goods, and the time at which the documents book it."""

    booked_ms: int
    old: _Charges
    new: _Charges


def iter_cutoffs(
    order: OrderState, base: LedgerEntry, documents: Sequence[LedgerEntry], zone: tzinfo, home: str
) -> Iterator[LedgerEntry]:
    """Yield the entries to add to those of an order's *documents*. They add up to nothing.

    *base* has what the order's entries share, and *home* is the country of the shop that keeps the books.
    """
    if not any(status.iter_events(order, *_REVALUING_EVENTS)):
        return
    queue = SupplyQueue(order, zone)
    for before, event, after in tax_dates.iter_transitions(order):
        taken = queue.apply(event)
        if event.kind not in _REVALUING_EVENTS:
            continue
        invoices = list_invoices_to_credit(after) or order.invoices[len(after.invoices) :]
        if invoices:
            source = next(entry for entry in documents if entry.number == invoices[0].number)
        elif base.is_purchase:  # Without an invoice, there is no input tax to move.
            continue
        else:
            source = base
        country = invoices[0].body.get("seller", {}).get("country", "") if invoices else home
        template = _build_template(order, event, source, zone)
        changes = [*_iter_returns(before, taken), *_iter_price_changes(order, before, after, queue)]
        for booked_ms in sorted({change.booked_ms for change in changes}):
            booked_day = to_date(booked_ms, zone)
            if get_month(booked_day) == get_month(template.day):
                continue
            old = _add_up([change.old for change in changes if change.booked_ms == booked_ms], before)
            new = _add_up([change.new for change in changes if change.booked_ms == booked_ms], before)
            removed = [-entry for _, entry in iter_subtotals(order, old, template, country)]
            added = [entry for _, entry in iter_subtotals(order, new, template, country)]
            for entry in removed + added:
                moved = replace(entry, id=f"{template.id} {entry.tax_key}")
                yield moved
                yield replace(-moved, day=booked_day)


def _build_template(order: OrderState, event: OrderEvent, source: LedgerEntry, zone: tzinfo) -> LedgerEntry:
    """Return an entry on the day of a correction, with the party and the invoice of *source*."""
    day = to_date(tax_dates.get_correction_ms(order, event), zone)
    return replace(
        source,
        id=f"{source.order_id} {CUTOFF} {event.message.message_id.hex()[:16]}",
        type=CUTOFF,
        number=order.number,
        day=day,
        document_day=day,
        sent_ms=event.message.sent_at_ms,
    )


def _iter_returns(before: OrderState, taken: Sequence[tax_dates.DatedQuantity]) -> Iterator[_Revaluation]:
    """Yield returned goods, each with the date of the delivery or the credit note that they have used up."""
    for part in taken:
        line = before.lines[part.line]
        # An invoice ahead of the delivery has used up the queue out of turn, so its dates say nothing.
        if part.is_final and line.invoiced <= line.fulfilled:
            yield _Revaluation(part.at_ms, _Charges([(line.quoted, part.quantity)]), _Charges())


def _iter_price_changes(
    order: OrderState, before: OrderState, after: OrderState, queue: SupplyQueue
) -> Iterator[_Revaluation]:
    """Yield new prices and fees. The next credit note books those of invoiced goods, and the invoice all others."""
    if not (before.shipments and queue.supplies):
        return
    notes = order.credit_notes[len(before.credit_notes) :]
    credit_ms = tax_dates.get_credit_ms(order, notes[0]) if notes else None
    for number, (old, new) in enumerate(zip(before.lines, after.lines, strict=False)):
        if old.quoted == new.quoted:
            continue
        kept = new.fulfilled - new.returned
        invoiced = min(kept, old.invoiced)
        parts = [(part.at_ms, part.quantity) for part in queue.peek(number, kept - invoiced)]
        if invoiced and credit_ms is not None:
            parts.append((credit_ms, invoiced))
        for at_ms, quantity in parts:
            yield _Revaluation(at_ms, _Charges([(old.quoted, quantity)]), _Charges([(new.quoted, quantity)]))
    old_fee = before.shipping_method if before.has_shipping_fee else None
    new_fee = after.shipping_method if after.has_shipping_fee else None
    fee_ms = credit_ms if before.is_shipping_invoiced else tax_dates.get_fee_ms(order, queue, before.credit_notes)
    if old_fee != new_fee and fee_ms is not None:
        yield _Revaluation(fee_ms, _Charges(shipping=old_fee), _Charges(shipping=new_fee))


def _add_up(charges: Sequence[_Charges], order: OrderState) -> OrderTotal:
    """Return the total that one document would have for these charges."""
    items = [item for charge in charges for item in charge.items]
    shipping = next((charge.shipping for charge in charges if charge.shipping), None)
    return compute_total(items, shipping, basis=order.tax_basis)
