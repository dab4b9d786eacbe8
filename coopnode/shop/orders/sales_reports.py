"""Sales by day, week and product. An order counts on the day it was placed, unless it was rejected or canceled."""

from __future__ import annotations

from bisect import bisect_right
from datetime import date, datetime, time, timedelta, tzinfo
from decimal import Decimal

from msgspec import Struct

from coopnode.node.p2p.messaging.send_receive import load_thread
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.totals import is_deposit
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.orders.tables.orders import SOLD_STATUSES, OrderFilter, OrderTable

MAX_ITEMIZED_ORDERS = 2_000
"""An order's lines are only in its messages, so each order has to be loaded."""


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
    unit: str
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
    """Return the products, best sellers first, or None if there are more than `MAX_ITEMIZED_ORDERS` orders."""
    order_filter = OrderFilter(
        OrderSide.SELLER,
        statuses=SOLD_STATUSES,
        created_since_ms=periods.boundaries_ms[0],
        created_before_ms=periods.boundaries_ms[-1],
    )
    # The latest order comes first, so that a renamed product has its current title.
    rows = tx.table(OrderTable).search(order_filter, MAX_ITEMIZED_ORDERS + 1, sort="-date")
    if len(rows) > MAX_ITEMIZED_ORDERS:
        return None
    products: dict[tuple[str, str, str], ProductSales] = {}
    for row in rows:
        order = reduce_thread(load_thread(tx, row.thread_id))
        index = bisect_right(periods.boundaries_ms, row.created_at_ms) - 1
        for line in () if order is None else order.total.lines:
            if not line.quantity or is_deposit(line.quoted):
                continue
            sku = line.quoted["sku"]
            unit = line.quoted.get("unit", "")
            unsold = ProductSales(sku, line.quoted["title"], unit, row.currency, [Decimal()] * len(periods.first_days))
            product = products.setdefault((sku, unit, row.currency), unsold)
            product.quantities[index] += line.quantity
            product.total_minor += line.gross_minor - line.allowance_minor
    return sorted(products.values(), key=lambda product: (product.currency, -product.total_minor, product.sku))
