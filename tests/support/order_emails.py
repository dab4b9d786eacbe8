"""Render the email about an order without a mail server."""

from __future__ import annotations

from coopnode.node.storage import Transaction
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.notifications import order_emails
from coopnode.shop.notifications.tables.notifications import NotificationRow
from coopnode.shop.orders.operations import find_order
from tests.support.order_environment import OrderEnvironment


def render_seller_email(shop: OrderEnvironment, order: str) -> str:
    """Return the lines and rows of an update to Anna about one of her sales."""
    context = shop.net["anna"].context

    def build(tx: Transaction) -> order_emails.OrderEmail:
        row = find_order(tx, order, OrderSide.SELLER)
        notice = NotificationRow(0, row.thread_id, "seller", "comment", 0)
        return order_emails.build_update(tx, context, row, notice, "Update", "https://shop.example")

    lines: list[str] = []
    for section in context.database.read(build).content.sections:
        lines += section.lines
        lines += (f"{row.label} {row.value}".strip() for row in (*section.items, *section.totals))
    return "\n".join(lines)
