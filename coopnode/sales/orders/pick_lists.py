"""Seller tools: the pick list, order export and saved replies."""

from __future__ import annotations

import csv
import io
from collections import defaultdict
from collections.abc import Iterator
from datetime import UTC, datetime

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.money import format_milli, format_minor
from coopnode.common.schemas import Json
from coopnode.common.text import escape_csv_formula
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.limits import MAX_TEXT_BYTES
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.sales.orders import handlers
from coopnode.sales.orders.operations import MAX_ORDER_ROWS, build_order_filter, find_order, load_order
from coopnode.storage import Transaction
from coopnode.storage.tables.orders import OrderFilter, OrderRow

MAX_SAVED_REPLIES = 100
MAX_REPLY_NAME_CHARS = 60
UTF8_BOM = "\ufeff"
"""Without it, Excel decodes the file with the legacy system encoding."""
EXPORT_COLUMNS = (
    *("order", "ordered", "status", "buyer", "member", "sku", "title", "quantity", "each", "amount", "currency"),
    *("tax_percent", "tax_included", "shipped", "received", "returned"),
)
_UNSOLD_STATUSES = (OrderStatus.REJECTED, OrderStatus.CANCELED)
"""Orders in these statuses are exported with quantity 0."""
SHIPPING_SKU = "delivery"
"""Placeholder SKU for the shipping row."""


def get_pick_list(tx: Transaction, context: NodeContext) -> tuple[Json, PostCommit]:
    """Return the unfulfilled quantities of accepted orders, by SKU and order."""
    mailbox, catalog = MessageBox(tx, context), CatalogReader(tx, context)
    # Oldest orders first.
    order_filter = OrderFilter(OrderSide.SELLER, statuses=(OrderStatus.ACCEPTED.value,))
    order_rows = tx.orders.search(order_filter, MAX_ORDER_ROWS, oldest_first=True)
    titles: dict[str, str] = {}
    orders_by_sku: defaultdict[str, list[Json]] = defaultdict(list)
    for order_row in order_rows:
        order = handlers.reduce_thread(mailbox.load_thread(order_row.thread_id))
        for line in () if order is None else order.lines:
            if line.unfulfilled > 0:
                titles.setdefault(line.quoted["sku"], line.quoted["title"])
                orders_by_sku[line.quoted["sku"]].append(
                    {**_serialize_order_ref(order_row, catalog), "quantity": line.unfulfilled}
                )
    items = [
        {"sku": sku, "title": titles[sku], "quantity": sum(entry["quantity"] for entry in orders), "orders": orders}
        for sku, orders in sorted(orders_by_sku.items(), key=lambda pair: (titles[pair[0]].casefold(), pair[0]))
    ]
    return {"orders": len(order_rows), "articles": items}, PostCommit()


def _serialize_order_ref(order_row: OrderRow, catalog: CatalogReader) -> Json:
    return {
        "thread": order_row.thread_id.hex(),
        "number": order_row.number,
        "buyer": order_row.customer or catalog.get_member_name(order_row.member_id),
    }


def mark_order_seen(tx: Transaction, context: NodeContext, *, order: str, side: str = "") -> tuple[Json, PostCommit]:
    """Mark an order's notifications as read."""
    order_row = find_order(tx, order, side)
    return {"new": tx.notifications.mark_seen(order_row.thread_id, order_row.side)}, PostCommit()


# CSV export


def export_orders(
    tx: Transaction,
    context: NodeContext,
    *,
    side: str = "seller",
    show: str = "orders",
    text: str = "",
    limit: int = 200,
    offset: int = 0,
) -> tuple[Json, PostCommit]:
    """Return orders as CSV, with one row per line and one for shipping. The first page has the header.

    Repeat with the next *offset* until `orders` is 0.
    """
    mailbox, catalog = MessageBox(tx, context), CatalogReader(tx, context)
    order_filter = build_order_filter(tx, catalog, side=side, waiting=False, show=show, text=text)
    order_rows = tx.orders.search(order_filter, max(0, min(limit, MAX_ORDER_ROWS)), max(0, offset), oldest_first=True)
    output = io.StringIO()
    writer = csv.writer(output, lineterminator="\r\n")
    if not offset:
        output.write(UTF8_BOM)
        writer.writerow(EXPORT_COLUMNS)
    for order_row in order_rows:
        writer.writerows(_iter_csv_rows(order_row, load_order(mailbox, order_row.thread_id), catalog))
    return {"orders": len(order_rows), "csv": output.getvalue()}, PostCommit()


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

    def format_amount(minor: int) -> str:
        return format_minor(minor, order.currency).partition(" ")[0]

    for line in order.lines:
        quoted, quantity = line.quoted, 0 if order.status in _UNSOLD_STATUSES else order.get_billable_quantity(line)
        tax = format_milli(quoted["tax_bp"] * 10) if "tax_bp" in quoted else ""
        included = "" if not tax else "yes" if quoted.get("tax_included", True) else "no"
        price = (
            format_amount(quoted["unit_price_minor"]),
            format_amount(quoted["unit_price_minor"] * quantity),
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
        fee = format_amount(order.shipping_method["fee_minor"])
        tax = format_milli(order.shipping_method["tax_bp"] * 10) if "tax_bp" in order.shipping_method else ""
        name = escape_csv_formula(order.shipping_method["name"])
        yield *order_cells, SHIPPING_SKU, name, "1", fee, fee, order.currency, tax, "yes" if tax else "", "", "", ""


# Saved replies


def list_saved_replies(tx: Transaction, _: NodeContext) -> tuple[Json, PostCommit]:
    """Return the seller's saved replies."""
    return {
        "replies": [{"name": name, "text": text} for name, text in tx.notifications.get_replies().items()]
    }, PostCommit()


def save_reply(tx: Transaction, _: NodeContext, *, name: str, text: str) -> tuple[Json, PostCommit]:
    """Save a reply template. It may contain {name}, {number} and {total}."""
    name, text = " ".join(name.split()), text.strip()
    if not name or len(name) > MAX_REPLY_NAME_CHARS:
        raise InvalidInputError("Enter a name of at most {limit} characters.", limit=MAX_REPLY_NAME_CHARS)
    if not text or len(text.encode()) > MAX_TEXT_BYTES:
        raise InvalidInputError("The reply is empty or too long.")
    replies = tx.notifications.get_replies()
    if name not in replies and len(replies) >= MAX_SAVED_REPLIES:
        raise InvalidInputError("You already have {limit} saved replies. Remove one first.", limit=MAX_SAVED_REPLIES)
    tx.notifications.save_reply(name, text)
    return {"name": name}, PostCommit()


def remove_reply(tx: Transaction, _: NodeContext, *, name: str) -> tuple[Json, PostCommit]:
    """Delete a saved reply."""
    if not tx.notifications.delete_reply(name):
        raise NotFoundError("There is no saved reply named '{name}'.", name=truncate_input(name))
    return {"name": name}, PostCommit()


def render_saved_reply(text: str, order: Json) -> str:
    """Fill in a saved reply's placeholders from a serialized order."""
    total = order["sum"]["total"]
    values = {
        "{name}": order["person"].get("name") or order["member_name"],
        "{number}": order["number"],
        "{total}": "" if total is None else total["text"],
    }
    for placeholder, value in values.items():
        text = text.replace(placeholder, value)
    return text


OPERATIONS = (
    LegacyOperation("order.pick", get_pick_list, is_read_only=True),
    LegacyOperation("order.seen", mark_order_seen),
    LegacyOperation("order.table", export_orders, is_read_only=True),
    LegacyOperation("reply.list", list_saved_replies, is_read_only=True),
    LegacyOperation("reply.keep", save_reply),
    LegacyOperation("reply.remove", remove_reply),
)
