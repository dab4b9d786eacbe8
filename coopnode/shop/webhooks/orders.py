"""Sales in the shape in which the admin API and webhooks present them."""

from __future__ import annotations

import re

import msgspec

from coopnode.common.errors import NotFoundError, truncate_input
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders.operations import load_order_view
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable
from coopnode.shop.webhooks.schemas import AdminOrder


def find_sale(tx: Transaction, reference: str) -> OrderRow:
    """Return the sale with this ID or number. Raises NotFoundError.

    Unlike the CLI, it accepts no ID prefix, with which a program's bug could change the wrong order.
    """
    if re.fullmatch("[0-9a-f]{32}", reference):
        row = tx.table(OrderTable).get(bytes.fromhex(reference), OrderSide.SELLER)
    else:
        row = tx.table(OrderTable).get_sale_by_number(reference) if reference else None
    if row is None:
        raise NotFoundError("Order '{order}' does not exist.", order=truncate_input(reference))
    return row


def load_admin_order(tx: Transaction, context: NodeContext, row: OrderRow) -> AdminOrder:
    """Return a sale as it is now. Raises NotFoundError while its first message is being recovered."""
    view = load_order_view(MessageBox(tx, context), row.thread_id, OrderSide.SELLER)
    fields = msgspec.structs.asdict(view) | {"created_at_ms": row.created_at_ms, "updated_at_ms": row.updated_at_ms}
    return msgspec.convert(fields, AdminOrder, from_attributes=True)
