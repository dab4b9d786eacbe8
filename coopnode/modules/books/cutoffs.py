"""Keep each return, cancellation and price change in its own month, whenever the documents are issued. Pure.

A document states only what is owed when it is issued. An invoice for December's delivery thus leaves out what came
back in January, and one credit note can cover several months. So at each month's end, what the documents have booked
is compared with what the supplied goods were then worth. A cutoff entry books the difference, and is reversed later.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from datetime import date, tzinfo
from functools import cached_property
from itertools import pairwise

from msgspec.structs import replace

from coopnode.common.i18n import to_date
from coopnode.modules.books import tax_dates
from coopnode.modules.books.order_entries import iter_subtotals
from coopnode.protocol.decimals import Quantity
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderState, get_price, replace_price
from coopnode.protocol.orders.reducer import OrderTransition, iter_transitions
from coopnode.protocol.orders.totals import TaxCategory, compute_total, get_tax_rate
from coopnode.shop.ledger.entries import CUTOFF, LedgerEntry, add_up
from coopnode.shop.ledger.periods import get_month, get_month_end
from coopnode.shop.payments import status


def list_cutoffs(
    order: OrderState, entries: Sequence[LedgerEntry], base: LedgerEntry, zone: tzinfo, *, by_invoice: bool = False
) -> list[LedgerEntry]:
    """Return what to add to an order's *entries*. It adds up to nothing.

    *base* has what the entries share, and the shop's country. With *by_invoice*, invoiced goods count as supplied.
    """
    documents = [entry for entry in entries if entry.number]
    if not any(status.iter_events(order, *tax_dates.CORRECTIONS)) or (base.is_purchase and not documents):
        return []
    if documents:
        base = replace(documents[0], country=order.invoices[0].body.get("seller", {}).get("country", ""))
    valuation = _OrderValuation(order, replace(base, type=CUTOFF, number=order.number), zone, by_invoice=by_invoice)
    days = sorted({*valuation.list_days(), *(entry.day for entry in documents)})
    last_days = {get_month(day): day for day in days}
    cutoffs: list[LedgerEntry] = []
    for day, next_day in pairwise(last_days.values()):
        if tax_dates.lacks_invoice(order, get_month_end(get_month(day)), zone):
            continue  # The month cannot be closed yet, and a buyer accrues the cost instead.
        by_tax = defaultdict(list)
        for entry in (*valuation.iter_value(day), *(-entry for entry in documents if entry.day <= day)):
            by_tax[entry.tax_key].append(entry)
        for difference in map(add_up, by_tax.values()):
            if abs(difference.gross_minor) > len(documents):  # Each document is rounded by itself.
                cutoff = _build_cutoff(order, difference, day)
                cutoffs += cutoff, replace(-cutoff, day=next_day)
    return cutoffs


def _build_cutoff(order: OrderState, difference: LedgerEntry, day: date) -> LedgerEntry:
    return replace(
        difference,
        id=f"{difference.order_id} {CUTOFF} {get_month(day)} {difference.tax_key}",
        type=CUTOFF,
        number=order.number,
        day=day,
        document_day=day,
    )


class _OrderValuation:
    """What an order's supplied goods were worth on past days."""

    def __init__(self, order: OrderState, base: LedgerEntry, zone: tzinfo, *, by_invoice: bool) -> None:
        self._order = order
        self._base = base
        self._zone = zone
        self._by_invoice = by_invoice
        self._supplies = list(tax_dates.iter_supplies(order, zone))

    def list_days(self) -> list[date]:
        """Return the days on which goods were supplied or the order was corrected."""
        corrections = status.iter_events(self._order, *tax_dates.CORRECTIONS)
        return [*(to_date(part.at_ms, self._zone) for part in self._supplies), *map(self._get_day, corrections)]

    def iter_value(self, last_day: date) -> Iterator[LedgerEntry]:
        """Yield charges that add up to the value at the end of a day."""
        supplied: list[Quantity] = [0] * len(self._order.lines)
        for part in self._supplies:
            if to_date(part.at_ms, self._zone) <= last_day:
                supplied[part.line] += part.quantity
        steps = list(self._transitions)
        while len(steps) > 1 and self._get_day(steps[-1].event) > last_day:
            steps.pop()
        if steps:
            yield from self._list_charges(steps[-1].after, supplied)
        # A backdated event can follow later ones, which are taken out again. What precedes the shipment describes it.
        for before, event, after in steps:
            if before.shipments and self._get_day(event) > last_day:
                yield from self._list_charges(before, supplied)
                yield from (-entry for entry in self._list_charges(after, supplied))

    @cached_property
    def _transitions(self) -> list[OrderTransition]:
        """Those since the acceptance. Earlier quotes may have had other lines."""
        return [step for step in iter_transitions(self._order) if step.after.number]

    def _get_day(self, event: OrderEvent) -> date:
        if event.kind is OrderEventKind.SHIPMENT:
            return to_date(status.get_shipped_ms(self._order, event), self._zone)
        return to_date(tax_dates.get_correction_ms(self._order, event), self._zone)

    def _list_charges(self, state: OrderState, supplied: Sequence[Quantity]) -> list[LedgerEntry]:
        """Return one charge for each tax, at the prices and taxes and with the returns of an earlier state."""
        items = []
        # Later events may have canceled the goods over whose rates an invoice has split the shipping fee.
        basis = (state if state.is_shipping_invoiced else self._order).tax_basis
        for line, final, quantity in zip(state.lines, self._order.lines, supplied, strict=False):
            quoted = line.quoted
            if get_tax_rate(quoted).category is TaxCategory.UNKNOWN:  # An invoice may have stated the tax only later.
                quoted = replace_price(final.quoted, get_price(quoted))
            elif get_tax_rate(quoted) != get_tax_rate(final.quoted):
                basis = state.tax_basis
            counted = max(quantity - line.returned, line.invoiced if self._by_invoice else 0)
            if billable := min(counted, state.get_billable_quantity(line)):
                items.append((quoted, billable))
        has_begun = any(supplied) or (self._by_invoice and state.is_shipping_invoiced)
        shipping = state.shipping_method if state.has_shipping_fee and has_begun else None
        total = compute_total(items, shipping, basis=basis)
        return [entry for _, entry in iter_subtotals(self._order, total, self._base, self._base.country)]
