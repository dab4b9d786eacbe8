"""Sales by day, week and product. An order counts on the day it was placed, unless it was rejected or canceled."""

from __future__ import annotations

from datetime import date, datetime, time, timedelta, tzinfo
from decimal import Decimal
from itertools import pairwise

from msgspec import Struct, json, structs

from coopnode.node.catalog.unit_prices import describe_sale_unit
from coopnode.node.p2p.messaging.send_receive import load_thread
from coopnode.node.storage import Transaction
from coopnode.shop.orders.indexing import SoldLine, list_sold_lines
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.orders.tables.orders import OrderTable, SoldLinesRow

MAX_UNINDEXED_ORDERS = 2_000
"""Until the sales of release 0.3 are indexed, each has to be loaded from its messages."""
_LINES_DECODER = json.Decoder(list[SoldLine])


class ReportPeriods(Struct, frozen=True):
    """Consecutive days or weeks in the shop's time zone."""

    first_days: list[date]
    boundaries_ms: list[int]
    """The start of each period, and the end of the last."""


class CurrencySales(Struct, frozen=True):
    """The orders in one currency, for each period. Totals include tax and shipping."""

    currency: str
    order_counts: list[int]
    totals_minor: list[int]


class ProductSales(Struct):
    """What was sold of one product in one unit and currency."""

    sku: str
    title: str
    unit_label: str
    currency: str
    quantities: list[Decimal]
    """For each period."""
    total_minor: int = 0
    """Including tax, after discounts."""


def split_periods(first_day: date, last_day: date, zone: tzinfo, *, by_week: bool = False) -> ReportPeriods:
    """Split a range into days, or into weeks from Monday of which the first and the last may be shorter."""
    days = [first_day + timedelta(days=offset) for offset in range((last_day - first_day).days + 1)]
    if by_week:
        days = [day for day in days if day == first_day or day.weekday() == 0]
    midnights = (datetime.combine(day, time(), zone) for day in (*days, last_day + timedelta(days=1)))
    return ReportPeriods(days, [int(midnight.timestamp()) * 1_000 for midnight in midnights])


def sum_sales(tx: Transaction, periods: ReportPeriods) -> list[CurrencySales]:
    """Return the sales in each currency that has any."""
    length = len(periods.first_days)
    by_currency: dict[str, CurrencySales] = {}
    for row in tx.table(OrderTable).sum_sales(periods.boundaries_ms):
        sales = by_currency.setdefault(row.currency, CurrencySales(row.currency, [0] * length, [0] * length))
        index = periods.boundaries_ms.index(row.start_ms)
        sales.order_counts[index] = row.order_count
        sales.totals_minor[index] = row.total_minor
    return [by_currency[currency] for currency in sorted(by_currency)]


def sum_product_sales(tx: Transaction, periods: ReportPeriods) -> list[ProductSales] | None:
    """Return the products, best sellers first, or None while more than `MAX_UNINDEXED_ORDERS` await indexing."""
    products: dict[tuple[str, str, int, str], ProductSales] = {}
    unindexed_count = 0
    for index, (start_ms, end_ms) in enumerate(pairwise(periods.boundaries_ms)):
        rows = tx.table(OrderTable).list_sold_lines(start_ms, end_ms)
        unindexed_count += sum(row.sold_lines is None for row in rows)
        if unindexed_count > MAX_UNINDEXED_ORDERS:
            return None
        for row in rows:
            for line in _load_lines(tx, row):
                key = (line.sku, line.unit, line.pack_milli, row.currency)
                if key not in products:
                    quantities = [Decimal()] * len(periods.first_days)
                    products[key] = ProductSales(
                        line.sku, line.title, describe_sale_unit(structs.asdict(line)), row.currency, quantities
                    )
                product = products[key]
                product.title = line.title  # A renamed product gets its latest title.
                product.quantities[index] += line.quantity
                product.total_minor += line.total_minor
    return sorted(products.values(), key=lambda product: (product.currency, -product.total_minor, product.sku))


def _load_lines(tx: Transaction, row: SoldLinesRow) -> list[SoldLine]:
    if row.sold_lines is not None:
        return _LINES_DECODER.decode(row.sold_lines)
    order = reduce_thread(load_thread(tx, row.thread_id))
    return [] if order is None else list_sold_lines(order)
