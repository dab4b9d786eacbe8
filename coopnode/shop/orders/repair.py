"""Rebuild the state of orders after a repair of the database."""

from __future__ import annotations

from coopnode.node.p2p.messaging.send_receive import load_thread
from coopnode.node.storage import Transaction, hooks
from coopnode.node.storage.integrity import iter_signed_rows
from coopnode.protocol.messaging.messages import decode_direct_message, get_party_member_id
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND
from coopnode.shop.orders import integration_events, reservations
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments.status import is_joint_payment


@hooks.schedule_reprocessing.implement
def schedule_reprocessing(tx: Transaction, member_id: bytes, now_ms: int) -> None:
    """Have every order's messages handled again, without any effect on the stock.

    Either an order's messages or the record of what it has deducted may be lost. The stock already reflects the
    order, so the record is made to match the messages that are left.
    """
    table = tx.table(OrderTable)
    messages = (decode_direct_message(row.data) for row in iter_signed_rows(tx, "messages"))
    thread_ids = {message.thread_id for message in messages if message.kind == ORDER_MESSAGE_KIND}
    for thread_id in set(table.list_threads_with_reservations()) - thread_ids:
        reservations.reset_deducted(tx, thread_id, None)
    for thread_id in thread_ids:
        table.defer(thread_id, now_ms)
        order = reduce_thread(load_thread(tx, thread_id))
        if order is None:
            reservations.reset_deducted(tx, thread_id, None)
        elif get_party_member_id(order.seller) == member_id and not is_joint_payment(order):
            reservations.reset_deducted(tx, thread_id, order)
            integration_events.index_documents(tx, thread_id, order)
