"""Email the buyer once for each payment and refund of a joint payment, however it is divided among the orders."""

from __future__ import annotations

from collections.abc import Mapping

from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.notifications.tables.notifications import NotificationTable
from coopnode.shop.orders.descriptions import JOINT_PAYMENT_EVENT, JOINT_REFUND_EVENT
from coopnode.shop.orders.email_status import has_unapplied_correction
from coopnode.shop.orders.notifications import get_notification_channels
from coopnode.shop.orders.tables.orders import COLLECTOR_SIDE, GUEST_SIDE, OrderTable
from coopnode.shop.payments.status import iter_events


def notify_buyer(
    tx: Transaction, context: NodeContext, payment: OrderState, orders: Mapping[bytes, OrderState]
) -> None:
    """Queue an email for each transaction that is not indexed yet. *orders* are the payment's, by their IDs."""
    if not payment.payments:
        return
    # The email is filed under an order, whose address, consent and erasure then apply to it.
    thread_id = next((key for key, order in orders.items() if not has_unapplied_correction(tx, context, order)), None)
    if thread_id is None:
        return
    indexed = tx.table(OrderTable).get(payment.history[0].message.thread_id, COLLECTOR_SIDE)
    notified_count = indexed.notified_count if indexed else 0
    for order in orders.values():  # What a restore recovers from the receipts is no news.
        for receipt in iter_events(order, OrderEventKind.PAYMENT_RECEIPT):
            notified_count = max(notified_count, len(receipt.body.get("transactions", ())))
    channels = get_notification_channels(tx, context, is_guest=True, has_email=True)
    events = list(iter_events(payment, OrderEventKind.CONFIRM_PAYMENT, OrderEventKind.REFUND))
    for position, event in enumerate(events[notified_count:], notified_count):
        kind = JOINT_REFUND_EVENT if event.kind is OrderEventKind.REFUND else JOINT_PAYMENT_EVENT
        tx.table(NotificationTable).add(
            thread_id, GUEST_SIDE, kind, context.env.now_ms(), channels, event_id=str(position)
        )
