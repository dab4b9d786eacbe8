"""Gapless order and invoice numbers. Credit notes share the invoices' sequence.

An invoice number has a two-digit year, so that it is no order number even if a payer leaves out its prefix.

Numbers are allocated inside the caller's transaction. After a restore from backup the counter may be stale, so a new
series starts whose numbers hold the day of the year and the time of the restore: "2027-41093000-00001". Messages
recovered from peers advance the old series' counter.
"""

from __future__ import annotations

import re
from datetime import datetime, tzinfo

from coopnode.node.state import fork_report
from coopnode.node.state.publisher import NUMBER_SERIES_KEY
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.invoices.tables import IssuedInvoiceTable
from coopnode.shop.orders.tables.orders import OrderTable

ORDER_SERIES = "order"
INVOICE_SERIES = "invoice"
_NUMBER_PATTERN = re.compile(r"([0-9]{2})-([0-9]{5,12})$")


def get_next_number(tx: Transaction, series: str, now_ms: int, zone: tzinfo) -> str:
    """Return the number that `allocate_number` would return, without using it up."""
    return _find_next(tx, series, now_ms, zone)[0]


def allocate_number(tx: Transaction, series: str, now_ms: int, zone: tzinfo) -> str:
    """Allocate the next order number, such as "2027-00001", or invoice number without its prefix: "27-00001"."""
    number, key, count = _find_next(tx, series, now_ms, zone)
    tx.meta.set_int(key, count)
    tx.post_commit.needs_backup = True
    return number


def _find_next(tx: Transaction, series: str, now_ms: int, zone: tzinfo) -> tuple[str, str, int]:
    """Return a series' next number, the key of its current counter, and that counter's next value."""
    year = datetime.fromtimestamp(now_ms / 1_000, zone).year
    generation = tx.meta.get_int(NUMBER_SERIES_KEY)
    key = _counter_key(series, year)
    prefix = f"{year if series == ORDER_SERIES else year % 100:02}"
    if generation:
        key = f"{key} {generation}"
        prefix = f"{prefix}-{generation}"
    count = tx.meta.get_int(key) + 1
    return f"{prefix}-{count:05}", key, count


def advance_counters(tx: Transaction, order: OrderState) -> None:
    """Advance the order and invoice number counters past the numbers used in one of this member's sales."""
    used = {
        ORDER_SERIES: [order.number],
        INVOICE_SERIES: [invoice.number for invoice in (*order.invoices, *order.credit_notes)],
    }
    for series, numbers in used.items():
        for year, number in (match.groups() for match in map(_NUMBER_PATTERN.search, numbers) if match):
            if tx.meta.get_int(_counter_key(series, int(year))) < int(number):
                tx.meta.set_int(_counter_key(series, int(year)), int(number))


def report_duplicates(tx: Transaction, thread_id: bytes, order: OrderState) -> None:
    """Report the numbers of a recovered sale that this node has also given to something else."""
    others = {}
    if order.number:
        others[order.number] = [row.thread_id for row in tx.table(OrderTable).list_sales_by_number(order.number)]
    for document in (*order.invoices, *order.credit_notes):
        # The orders of a collective invoice share one document.
        rows = tx.table(IssuedInvoiceTable).list_by_number(document.number)
        others[document.number] = [row.thread_id for row in rows if row.issued_ms != document.issued_ms]
    for number, thread_ids in others.items():
        if set(thread_ids) - {thread_id}:
            with fork_report.edit_report(tx) as report:
                report.duplicate_numbers[number] = sorted({other.hex() for other in (thread_id, *thread_ids)})


def _counter_key(series: str, year: int) -> str:
    return f"number {series} {year % 100}"
