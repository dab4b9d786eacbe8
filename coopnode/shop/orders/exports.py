"""Export orders as CSV, with one row for each order line and one for shipping at each tax rate."""

from __future__ import annotations

import csv
import io
from collections.abc import Iterator
from datetime import datetime, tzinfo
from fractions import Fraction
from itertools import zip_longest

from coopnode.common.money import format_amount, format_tax_rate
from coopnode.common.text import escape_csv_formula
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.unit_prices import describe_sale_unit
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import query
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import PRICE_PLACES, round_to_places
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.totals import TaxCategory, TaxRate, is_tax_included
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.orders import rpc_schemas as schemas
from coopnode.shop.orders.operations import MAX_ORDER_ROWS, build_order_filter, load_order
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable
from coopnode.shop.payments.status import mark_overdue
from coopnode.shop.shipping.order_days import get_delivery_day

UTF8_BOM = "\ufeff"
"""Without it, Excel decodes the file with the legacy system encoding."""
EXPORT_COLUMNS = (
    *("order", "ordered", "status", "buyer", "member", "sku", "title", "quantity", "unit_price", "amount", "currency"),
    *("tax_percent", "tax_included", "shipped", "received", "returned", "invoices", "purchase_order_number"),
    *("payment_status", "delivery_date", "shipping_method", "unit"),
)
_UNSOLD_STATUSES = (OrderStatus.REJECTED, OrderStatus.CANCELED)
"""Orders in these statuses are exported with quantity 0."""

# Placeholder SKUs for the rows that are not goods.
SHIPPING_SKU = "shipping"
DISCOUNT_SKU = "discount"


def export_orders(tx: Transaction, context: NodeContext, request: schemas.ExportOrders) -> schemas.OrderCsvBatch:
    """Export one batch of orders as CSV, oldest first."""
    catalog = CatalogReader(tx, context)
    order_filter = build_order_filter(tx, catalog, request, context.env.now_ms())
    limit = max(0, min(request.limit, MAX_ORDER_ROWS))
    order_rows = tx.table(OrderTable).search(order_filter, limit, max(0, request.offset), sort="date")
    output = io.StringIO()
    writer = csv.writer(output, lineterminator="\r\n")
    if not request.offset:
        output.write(UTF8_BOM)
        writer.writerow(EXPORT_COLUMNS)
    for order_row in order_rows:
        order = load_order(tx, order_row.thread_id)
        numbers = escape_csv_formula(" ".join(issued.number for issued in (*order.invoices, *order.credit_notes)))
        purchase_order = escape_csv_formula(order.purchase_order_number)
        payment = mark_overdue(order_row.payment_status, order_row.payment_due_ms, context.env.now_ms())
        day, _hours = get_delivery_day(order)
        method = (order.shipping_method or {}).get("name", "")
        rows = _iter_csv_rows(order_row, order, catalog, context.config.zone)  # the order's lines come first
        units = (describe_sale_unit(line.quoted).removeprefix("× ") for line in order.lines)
        writer.writerows(
            (*cells, numbers, purchase_order, payment, escape_csv_formula(day), escape_csv_formula(method), unit)
            for cells, unit in zip_longest(rows, units, fillvalue="")
        )
    return schemas.OrderCsvBatch(len(order_rows), output.getvalue())


def _iter_csv_rows(
    order_row: OrderRow, order: OrderState, catalog: CatalogReader, zone: tzinfo
) -> Iterator[tuple[str, ...]]:
    date = datetime.fromtimestamp(order_row.created_at_ms / 1_000, zone).strftime("%Y-%m-%d")
    member = catalog.get_member_name(order_row.member_id)
    names = map(escape_csv_formula, (order_row.customer or member, member))
    order_cells = (order_row.number, date, order_row.display_status, *names)

    is_sold = order.status not in _UNSOLD_STATUSES
    total = order.total
    for line, priced in zip(order.lines, total.lines, strict=True):
        unit_price_minor = round_to_places(Fraction(priced.unit_price_minor) / priced.base_quantity, PRICE_PLACES)
        yield (
            *order_cells,
            escape_csv_formula(line.quoted["sku"]),
            escape_csv_formula(line.quoted["title"]),
            str(priced.quantity if is_sold else 0),
            format_amount(unit_price_minor, order.currency),
            format_amount(priced.amount_minor if is_sold else 0, order.currency),
            order.currency,
            *_format_tax(priced.tax, priced.tax_included),
            *(str(line.fulfilled), str(line.received), str(line.returned)),
        )
    for share in total.allowances:
        amount = format_amount(-share.amount_minor, order.currency)
        reason = escape_csv_formula(share.reason)
        tax_cells = _format_tax(share.tax, share.tax_included)
        yield *order_cells, DISCOUNT_SKU, reason, "1", amount, amount, order.currency, *tax_cells, "", "", ""
    method = order.shipping_method
    if method is not None and order.has_shipping_fee and is_sold:
        parts = [(share.amount_minor, share.tax) for share in total.shipping] or [(0, TaxRate(TaxCategory.UNKNOWN))]
        for fee_minor, tax in parts:
            fee = format_amount(fee_minor, order.currency)
            name = escape_csv_formula(method["name"])
            tax_cells = _format_tax(tax, is_tax_included(method))
            yield *order_cells, SHIPPING_SKU, name, "1", fee, fee, order.currency, *tax_cells, "", "", ""


def _format_tax(tax: TaxRate, tax_included: bool) -> tuple[str, str]:
    if tax.category is TaxCategory.UNKNOWN:
        return "", ""
    return format_tax_rate(tax.rate_bp), "yes" if tax_included else "no"


OPERATIONS = (query(schemas.ExportOrders, export_orders),)
