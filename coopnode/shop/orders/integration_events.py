"""Keeps what other systems see of a sale up to date: webhook events and the list of issued invoices."""

from __future__ import annotations

from msgspec.structs import replace

from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.invoices import archive
from coopnode.shop.invoices.tables import IssuedInvoiceRow, IssuedInvoiceTable
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable
from coopnode.shop.webhooks.tables.webhooks import WebhookEvent, WebhookTable

ORDER_EVENT_TYPES = {
    OrderEventKind.PLACE_ORDER: "order.placed",
    OrderEventKind.ACCEPT: "order.accepted",
    OrderEventKind.REJECT: "order.rejected",
    OrderEventKind.CANCEL: "order.canceled",
    OrderEventKind.SHIPMENT: "order.shipment_updated",
    OrderEventKind.CONFIRM_PAYMENT: "order.payment_recorded",
    OrderEventKind.REFUND: "order.refunded",
    OrderEventKind.INVOICE: "order.invoice_issued",
    OrderEventKind.CREDIT_NOTE: "order.credit_note_issued",
    OrderEventKind.REQUEST_RETURN: "order.return_requested",
    OrderEventKind.WITHDRAW: "order.withdrawn",
    OrderEventKind.RECEIVE_RETURN: "order.return_received",
    OrderEventKind.COMPLETE: "order.completed",
}
OTHER_ORDER_EVENT_TYPE = "order.updated"


def publish_sale_events(
    tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState, previous: OrderRow | None
) -> None:
    """Queue webhooks for the events since *previous* was saved, and index the documents that they issued.

    Events before the order is placed are skipped, since few quotes become orders.
    """
    # Counted per side, because concurrent events can change how the two sides interleave.
    handled = dict.fromkeys(OrderSide, 0)
    if previous is not None:
        handled = {OrderSide.BUYER: previous.notified_count, OrderSide.SELLER: previous.own_event_count}
    is_placed = False
    for event in order.history:
        handled[event.side] -= 1
        if event.reason is not None or event.kind is None:
            continue
        is_placed = is_placed or event.kind is OrderEventKind.PLACE_ORDER
        if handled[event.side] >= 0 or not is_placed:
            continue
        # The ID stays the same if the message is recovered after a restore, so receivers can drop the repetition.
        event_id = f"msg_{event.message.message_id[:16].hex()}"
        event_type = ORDER_EVENT_TYPES.get(event.kind, OTHER_ORDER_EVENT_TYPE)
        tx.table(WebhookTable).publish(WebhookEvent(event_id, event_type, context.env.now_ms(), thread_id))
        if event.kind in (OrderEventKind.INVOICE, OrderEventKind.CREDIT_NOTE):
            index_documents(tx, thread_id, order)


def get_next_update_ms(tx: Transaction, context: NodeContext) -> int:
    """Return the update time for a sale that changes now.

    Other systems poll from the latest time that they have seen, so it keeps rising when the clock is set back.
    A time more than a day ahead is ignored, or one wrong date would stay on all later sales.
    """
    now_ms = context.env.now_ms()
    last_ms = tx.table(OrderTable).get_last_sale_update_ms(now_ms + DAY_MS)
    return last_ms + 1 if last_ms > now_ms else now_ms


def announce_copied_sale(tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState) -> None:
    """Have webhooks and polling deliver a sale from another copy of the shop, which may never have done so."""
    publish_sale_events(tx, context, thread_id, order, None)
    if row := tx.table(OrderTable).get(thread_id, OrderSide.SELLER):
        tx.table(OrderTable).save(replace(row, updated_at_ms=get_next_update_ms(tx, context)))


def index_documents(tx: Transaction, thread_id: bytes, order: OrderState) -> None:
    """Add a sale's invoices and credit notes to the list of those issued. Idempotent."""
    for issued in (*order.invoices, *order.credit_notes, *archive.list_ignored(tx, order)):
        tx.table(IssuedInvoiceTable).add(
            IssuedInvoiceRow(
                kind=issued.body["event"],
                number=issued.number,
                thread_id=thread_id,
                order_number=order.number,
                issued_ms=issued.issued_ms,
                due_ms=issued.body.get("due_ms"),
                total_minor=issued.document_total_minor,
                currency=order.currency,
            )
        )
