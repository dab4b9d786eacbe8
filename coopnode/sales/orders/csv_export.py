"""Export orders as CSV, with one row for each order line and one for shipping."""

from __future__ import annotations

import csv
import io
from collections.abc import Iterator
from datetime import UTC, datetime

from coopnode.catalog.queries import CatalogReader
from coopnode.common.money import format_amount, format_milli
from coopnode.common.text import escape_csv_formula
from coopnode.core.context import NodeContext
from coopnode.core.rpc import query
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.sales.orders.operations import MAX_ORDER_ROWS, build_order_filter, load_order
from coopnode.sales.orders.rpc_schemas import (
    ExportOrders,
    ListOrders,
    OrderCsvBatch,
)
from coopnode.storage import Transaction
from coopnode.storage.tables.orders import OrderRow

UTF8_BOM = "\ufeff"
"""Without it, Excel decodes the file with the legacy system encoding."""
EXPORT_COLUMNS = (
    *("order", "ordered", "status", "buyer", "member", "sku", "title", "quantity", "unit_price", "amount", "currency"),
    *("tax_percent", "tax_included", "shipped", "received", "returned"),
)
_UNSOLD_STATUSES = (OrderStatus.REJECTED, OrderStatus.CANCELED)
"""Orders in these statuses are exported with quantity 0."""
SHIPPING_SKU = "shipping"
"""Placeholder SKU for the shipping row."""


def export_orders(tx: Transaction, context: NodeContext, request: ExportOrders) -> OrderCsvBatch:
    """Export one batch of orders as CSV, oldest first."""
    mailbox, catalog = MessageBox(tx, context), CatalogReader(tx, context)
    order_filter = build_order_filter(tx, catalog, ListOrders(request.side, status=request.status, query=request.query))
    limit = max(0, min(request.limit, MAX_ORDER_ROWS))
    order_rows = tx.orders.search(order_filter, limit, max(0, request.offset), oldest_first=True)
    output = io.StringIO()
    writer = csv.writer(output, lineterminator="\r\n")
    if not request.offset:
        output.write(UTF8_BOM)
        writer.writerow(EXPORT_COLUMNS)
    for order_row in order_rows:
        writer.writerows(_iter_csv_rows(order_row, load_order(mailbox, order_row.thread_id), catalog))
    return OrderCsvBatch(len(order_rows), output.getvalue())


def _iter_csv_rows(order_row: OrderRow, order: OrderState, catalog: CatalogReader) -> Iterator[tuple[str, ...]]:
    date = datetime.fromtimestamp(order_row.created_at_ms / 1_000, UTC).strftime("%Y-%m-%d")
    member = catalog.get_member_name(order_row.member_id)
    order_cells = (
        order_row.number,
        date,
        order_row.status,
        escape_csv_formula(order_row.customer or member),
        escape_csv_formula(member),
    )

    for line in order.lines:
        quoted, quantity = line.quoted, 0 if order.status in _UNSOLD_STATUSES else order.get_billable_quantity(line)
        tax = format_milli(quoted["tax_bp"] * 10) if "tax_bp" in quoted else ""
        included = "" if not tax else "yes" if quoted.get("tax_included", True) else "no"
        price = (
            format_amount(quoted["unit_price_minor"], order.currency),
            format_amount(quoted["unit_price_minor"] * quantity, order.currency),
            order.currency,
        )
        fulfillment = str(line.fulfilled), str(line.received), str(line.returned)
        yield (
            *order_cells,
            escape_csv_formula(quoted["sku"]),
            escape_csv_formula(quoted["title"]),
            str(quantity),
            *price,
            tax,
            included,
            *fulfillment,
        )
    if order.shipping_method is not None and order.has_shipping_fee and order.status not in _UNSOLD_STATUSES:
        fee = format_amount(order.shipping_method["fee_minor"], order.currency)
        tax = format_milli(order.shipping_method["tax_bp"] * 10) if "tax_bp" in order.shipping_method else ""
        name = escape_csv_formula(order.shipping_method["name"])
        yield *order_cells, SHIPPING_SKU, name, "1", fee, fee, order.currency, tax, "yes" if tax else "", "", "", ""


OPERATIONS = (query(ExportOrders, export_orders),)
