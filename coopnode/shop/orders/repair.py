"""Rebuild the state of orders after a repair of the database."""

from __future__ import annotations

from coopnode.node.storage import Transaction, hooks
from coopnode.node.storage.integrity import iter_signed_rows
from coopnode.protocol.messaging.messages import decode_direct_message
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND
from coopnode.shop.orders.tables.orders import OrderTable


@hooks.schedule_reprocessing.implement
def schedule_reprocessing(tx: Transaction, now_ms: int) -> None:
    """Have every order's messages handled again."""
    for row in iter_signed_rows(tx, "messages"):
        message = decode_direct_message(row.data)
        if message.kind == ORDER_MESSAGE_KIND:
            tx.table(OrderTable).defer(message.thread_id, now_ms)
