"""A shop's books. Closed periods are stored; the rest is derived from signed events whenever it is read."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from datetime import date
from functools import partial

from msgspec.structs import replace

from coopnode.common.i18n import to_date, to_entered_date
from coopnode.modules.books import adjustments, bills, cutoffs, order_entries, tax_dates
from coopnode.modules.books.closings import ClosedPeriods
from coopnode.modules.books.tables import BookTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices.settings import get_issuer, load_invoice_settings
from coopnode.shop.invoices.tax_status import TaxStatusHistory
from coopnode.shop.ledger import hooks, taxes
from coopnode.shop.ledger.accounts import Account
from coopnode.shop.ledger.entries import CUTOFF, LedgerEntry
from coopnode.shop.ledger.postings import sum_postings
from coopnode.shop.ledger.saved_entries import iter_saved_entries
from coopnode.shop.orders import customer_accounts, loading
from coopnode.shop.orders.tables.orders import OrderFilter, OrderRow, OrderTable
from coopnode.shop.payments import status, write_offs
from coopnode.shop.treasury.books import CoopBooks
from coopnode.shop.treasury.journal_books import ACCRUAL

_ALL_ROWS = 2**31 - 1
_NOT_YET_MS = 2**47
"""After every period, in the year 6429: the date of a delivery that has not happened."""


class ShopBooks:
    """The books up to a day, and what they lack."""

    def __init__(self, tx: Transaction, context: NodeContext, last_day: date) -> None:
        self._tx = tx
        self._context = context
        self._last_day = last_day
        self._zone = context.config.zone
        self._catalog = CatalogReader(tx, context)
        self._write_offs = write_offs.load_write_offs(tx)
        settings = load_invoice_settings(tx)
        self._tax_status = TaxStatusHistory(tx, settings)
        self._tax_table = SellerTerms(tx, context, context.member_id).saved_tax_table
        self.read_ms = context.env.now_ms()
        self.country = get_issuer(tx, context, settings).country
        self._advance_rules = adjustments.AdvanceRules.from_setting(self._zone, self.country, settings.advance_tax)
        self.closed = ClosedPeriods(tx, context)
        self.undocumented: list[str] = []
        """Numbers of the sales that needed a document by the last day and have none."""
        self.awaiting_invoice: list[str] = []
        """Numbers of the sales that were delivered in this month, and are booked once its invoice exists."""
        self.undelivered: list[str] = []
        """Numbers of the sales that were invoiced by the last day, and are no revenue until their delivery."""
        self.unbilled_purchases: list[str] = []
        """Seller and number of the purchases that lack a document."""
        self.event_counts: dict[bytes, int] = {}
        """Of the orders that have nothing to book after the last day."""
        of_orders = list(self._iter_order_entries())
        others = taxes.name_taxes(self._iter_other_entries(), self._tax_table, self.closed.entries, of_orders)
        self.derived = of_orders + self._book(others)
        """The entries that are not stored, also those after the last day."""
        entries = (entry for entry in (*self.closed.entries, *self.derived) if entry.day <= last_day)
        self.entries = sorted(entries, key=lambda entry: (entry.day, entry.sent_ms, entry.id))

    def _book(self, entries: Iterable[LedgerEntry]) -> list[LedgerEntry]:
        """Return what these entries add to the closed ones."""
        entries = list(map(self._mark_deduction, entries))
        return self.closed.list_changes((*entries, *taxes.iter_postponed_input_tax(entries)))

    def _mark_deduction(self, entry: LedgerEntry) -> LedgerEntry:
        is_domestic_purchase = entry.is_purchase and (entry.country or self.country) == self.country
        return replace(entry, deducts_tax=is_domestic_purchase and not self._tax_status.is_exempt(entry.day))

    def _iter_other_entries(self) -> Iterator[LedgerEntry]:
        yield from self._iter_prepaid_entries()
        yield from iter_saved_entries(self._tx)
        if self._context.coop:
            yield from bills.iter_entries(self._tx, self._context)
            yield from CoopBooks(self._tx, self._context).iter_member_entries(self.closed.entries)
        for entries in hooks.list_ledger_entries.run_with_disabled(self._tx, self._context):
            yield from entries

    def _iter_prepaid_entries(self) -> Iterator[LedgerEntry]:
        counts = Counter[str]()
        for row in customer_accounts.get_accounts(self._tx).list_prepaid_entries(self._context, self._catalog):
            key = f"{row.at_ms} {row.amount_minor} {row.currency}"
            day = to_entered_date(row.at_ms, self._zone)
            counts[key] += 1
            kind = "credit_top_up" if row.amount_minor > 0 else "credit_repayment"
            entry = LedgerEntry(f"{key} {counts[key]}", kind, day, day, row.currency, row.recorded_ms)
            entry = replace(entry, party=row.customer_name, payment_id=row.reference)
            yield replace(entry, paid_minor=row.amount_minor, payment_method=row.method or "transfer")

    def _iter_order_entries(self) -> Iterator[LedgerEntry]:
        tx = self._tx
        closed_counts = tx.table(BookTable).get_event_counts()
        closed_by_order = defaultdict(list)
        for entry in self.closed.entries:
            closed_by_order[entry.order_id].append(entry)
        # Release 0.3 closed periods without their purchases.
        for side in OrderSide if self._last_day >= self.closed.open_day else [OrderSide.BUYER]:
            for row in tx.table(OrderTable).search(OrderFilter(side), _ALL_ROWS, sort="date"):
                if closed_counts.get(row.thread_id) == _count_events(row) and row.thread_id not in self._write_offs:
                    continue
                self._context.database.pause_for_other_threads()
                if order := loading.reduce_thread(load_thread(tx, row.thread_id)):
                    yield from self._book_order(row, order, closed_by_order[row.thread_id.hex()])

    def _book_order(self, row: OrderRow, order: OrderState, closed: list[LedgerEntry]) -> list[LedgerEntry]:
        base = LedgerEntry("", "", date.min, date.min, order.currency, order_id=row.thread_id.hex(), order=order.number)
        base = replace(base, is_centrally_billed=order.is_centrally_billed)
        if row.side == OrderSide.BUYER:
            seller = self._catalog.get_member_name(row.member_id)
            base = replace(base, is_purchase=True, account=Account.PURCHASES, party=seller)
        dates = tax_dates.date_documents(order, self._zone, _NOT_YET_MS)
        delivered = self._list_entries(order, base, dates, by_invoice=False)
        by_invoice = tax_dates.is_taxed_on_invoice(order)
        taxed = tax_dates.date_documents(order, self._zone, self.read_ms, by_invoice=by_invoice)
        invoiced = delivered if taxed == dates else self._list_entries(order, base, taxed, by_invoice=by_invoice)
        name_rates = partial(self._name_bare_rates, order, closed)
        blanks = [entry - entry for entry in closed if entry.type == CUTOFF]  # They undo what no longer applies.
        entries = self._book(name_rates(invoiced + blanks))
        if base.is_purchase:
            entries += self._book(self._iter_accrued_purchases(order, base, closed))
        else:
            entries += self._iter_adjustments(row, order, base, closed + entries, name_rates)
        if closed or invoiced is not delivered:
            entries += adjustments.iter_deferrals(invoiced, delivered, closed, self.closed.open_day)
        is_complete = all(entry.day <= self._last_day for entry in entries)
        if self._last_day >= self.closed.open_day:
            self._note_gaps(order, base, {} if is_complete else dates)
        if (
            is_complete
            and not any(line.uninvoiced for line in order.lines)
            and not self._lacks_document(order, date.max)
        ):
            self.event_counts[row.thread_id] = _count_events(row)
        return entries

    def _list_entries(
        self,
        order: OrderState,
        base: LedgerEntry,
        dates: dict[bytes, list[tax_dates.DatedQuantity]],
        *,
        by_invoice: bool,
    ) -> list[LedgerEntry]:
        entries = list(order_entries.iter_entries(self._tx, order, base, dates, self._zone))
        at_home = replace(base, country=self.country)
        return entries + cutoffs.list_cutoffs(order, entries, at_home, self._zone, by_invoice=by_invoice)

    def _name_bare_rates(
        self, order: OrderState, closed: list[LedgerEntry], entries: list[LedgerEntry]
    ) -> Iterator[LedgerEntry]:
        """Name the taxes of documents that state only a rate, unless it may be another state's or was closed so."""
        is_at_home = (order.request or {}).get("region", "") in ("", self._tax_table.origin.region)
        can_name = is_at_home and all(entry.named_taxes for entry in closed if entry.tax_minor)
        for entry in entries:
            if can_name and not entry.named_taxes:
                yield from taxes.name_taxes([entry], self._tax_table, closed, ())
            else:
                yield entry

    def _iter_accrued_purchases(
        self, order: OrderState, base: LedgerEntry, closed: list[LedgerEntry]
    ) -> Iterator[LedgerEntry]:
        """Yield the cost of goods that are received but not invoiced. The invoice replaces it, and adds input tax."""
        for at_ms, total in tax_dates.iter_uninvoiced(order, self._zone, self.read_ms):
            day = to_date(at_ms, self._zone)
            accrual = replace(
                base, id=f"{base.order_id} {ACCRUAL}", type=ACCRUAL, day=day, document_day=day, sent_ms=at_ms
            )
            parts = (
                self._mark_deduction(part)
                for _, part in order_entries.iter_subtotals(order, total, accrual, self.country)
            )
            yield replace(accrual, net_minor=sum_postings(parts, Account.PURCHASES))
        yield from (entry - entry for entry in closed if entry.type == ACCRUAL)  # undoes what is no longer missing

    def _iter_adjustments(
        self,
        row: OrderRow,
        order: OrderState,
        base: LedgerEntry,
        entries: list[LedgerEntry],
        name_rates: adjustments.RateNamer,
    ) -> Iterator[LedgerEntry]:
        open_day = self.closed.open_day
        booked = [entry for entry in entries if entry.currency == order.currency]
        at_home = replace(base, country=self.country)
        yield from adjustments.iter_advances(
            order, booked, at_home, open_day, self._advance_rules, name_rates=name_rates
        )
        if write_off := self._write_offs.get(row.thread_id):
            first_day = self.closed.get_booking_day(write_off.day, write_off.recorded_ms)
            undone_on = self.closed.get_booking_day(write_off.day, write_off.undone_ms) if write_off.undone_ms else None
            yield from adjustments.iter_write_offs(booked, first_day, undone_on)
        elif closed_at := status.find_closed_debt(order):
            yield from adjustments.iter_late_payments(order, closed_at, booked, at_home, open_day)

    def _note_gaps(
        self, order: OrderState, base: LedgerEntry, dates: dict[bytes, list[tax_dates.DatedQuantity]]
    ) -> None:
        lacks_document = self._lacks_document(order, self._last_day)
        issued = (row for row in order.invoices if to_date(row.issued_ms, self._zone) <= self._last_day)
        if base.is_purchase:
            if lacks_document:
                self.unbilled_purchases.append(f"{base.party} {order.number}")
        elif lacks_document:
            self.undocumented.append(order.number)
        elif status.is_invoiced_monthly(order) and tax_dates.lacks_invoice(order, self._last_day, self._zone):
            self.awaiting_invoice.append(order.number)
        elif not all(part.is_final for invoice in issued for part in dates.get(invoice.message_id, ())):
            self.undelivered.append(order.number)

    def _lacks_document(self, order: OrderState, last_day: date) -> bool:
        return tax_dates.find_missing_document(order, last_day, self._zone, self.read_ms) is not None


def _count_events(row: OrderRow) -> int:
    return row.own_event_count + row.notified_count
