"""Message handler for orders: update the order index and trigger automatic actions.

When a guest on this node buys from the node's own member, both sides are local and each is handled separately.
"""

from __future__ import annotations

import logging

from coopnode.common import features
from coopnode.node.p2p.messaging.send_receive import INBOX_JOB, MessageBox, MessageHandler, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import versions
from coopnode.protocol.messaging import messages as messages_module
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id, get_party_seat, is_guest_party
from coopnode.protocol.orders import events, invoices
from coopnode.protocol.orders.events import OrderEventKind, ShipmentStatus, ShippingKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.protocol.treasury import sales
from coopnode.shop.buyers.guests import expiry, limits, retention
from coopnode.shop.legal import texts as legal_texts
from coopnode.shop.orders import (
    automatic_texts,
    buyer_automation,
    catalog_versions,
    hooks,
    indexing,
    integration_events,
    loading,
    notifications,
    numbering,
    replay,
    reservations,
    seller_automation,
    stalled_orders,
    treasury_reporting,
)
from coopnode.shop.orders.amendments.weights import find_ready_notice
from coopnode.shop.orders.hooks import LocalOrder
from coopnode.shop.orders.loading import get_carrier_id, is_pickup_route
from coopnode.shop.orders.loading import load_customer as load_customer
from coopnode.shop.orders.loading import reduce_thread as reduce_thread  # re-exported
from coopnode.shop.orders.rpc_schemas import CustomerDetails
from coopnode.shop.orders.tables.offers import OfferTable
from coopnode.shop.orders.tables.orders import ERASE_ACTION, GUEST_SIDE, STAFF_CONTACT, OrderRow, OrderTable
from coopnode.shop.payments import joint, write_offs
from coopnode.shop.payments import status as payment_status
from coopnode.shop.shipping import delivery_days

log = logging.getLogger(__name__)
MAX_TITLE_CHARS = 80
GAP_TIMEOUT_MS = 10 * 60 * 1000
"""A message still missing this long after its successor arrived is considered lost locally."""
MAX_MESSAGES_PER_SIDE = 500
"""Messages that the buyer or seller may send per order. Each new one replays the order's whole history."""


def validate_order_message(message: DirectMessage, first: DirectMessage | None) -> None:
    """Reject an order message that is not between the order's buyer and seller, or exceeds the message quota."""
    if len(message.recipients) != 1:
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "an order must have exactly one seller")
    # A joint payment has to follow every change of its orders, whose quotas bound it. Only this node writes in it.
    is_joint_payment = message.parties == {
        messages_module.make_party_id(message.member_id, seat) for seat in (0, payment_status.JOINT_SEAT)
    }
    if message.number >= MAX_MESSAGES_PER_SIDE and not is_joint_payment:
        raise ProtocolError(
            RejectionReason.QUOTA, f"an order can have at most {MAX_MESSAGES_PER_SIDE} messages from each side"
        )
    if first is not None and first.parties != message.parties:
        raise ProtocolError(RejectionReason.NOT_A_PARTY, "the order belongs to other parties")


def admit_order_message(mailbox: MessageBox, message: DirectMessage) -> None:
    """Check an incoming message against this node's clock and catalog. Raises ProtocolError to have it sent again."""
    treasury_reporting.check_message_date(mailbox, message)
    catalog_versions.detect_rollback(mailbox.tx, mailbox.context, message)


def handle_order_thread(mailbox: MessageBox, thread_id: bytes) -> None:
    """Process an order's new messages: update the order index and take any automatic action.

    If the node is not ready to act, a periodic task retries later.
    """
    tx = mailbox.tx
    context = mailbox.context
    now_ms = context.env.now_ms()
    thread = load_thread(tx, thread_id)
    order = reduce_thread(thread)
    if order is None:
        tx.table(OrderTable).defer(thread_id, now_ms, recovered_seq=mailbox.recovered_threads.get(thread_id))
        return
    if payment_status.is_joint_payment(order):
        joint.advance_joint_payment.run_installed(tx, mailbox, thread_id)
        return
    seller = get_party_member_id(order.seller)
    buyer = get_party_member_id(order.buyer)
    roles = (OrderSide.SELLER, seller, buyer), (OrderSide.BUYER, buyer, seller)
    sides = [(side, counterparty) for side, member_id, counterparty in roles if member_id == context.member_id]
    for side, member_id in sides:
        _enable_modules(tx, order, side)
        _index_order(mailbox, thread_id, order, side, member_id)
    legal_texts.archive_quoted_texts(tx, context, order)
    treasury_reporting.record_order_sales(tx, context, thread_id, order)
    warning_ms = notifications.warn_if_unconfirmed(tx, context, order)
    _set_timer(tx, context, thread_id, order, warning_ms)
    is_seller = seller == context.member_id
    if thread.has_gaps or thread_id in mailbox.recovered_threads or not mailbox.can_auto_reply_in(thread_id):
        tx.table(OrderTable).defer(thread_id, now_ms, recovered_seq=mailbox.recovered_threads.get(thread_id))
        return
    recovered = tx.table(OrderTable).pop_deferred(thread_id)
    if recovered is not None and is_seller:
        reservations.reconcile_recovered_order(tx, context, thread_id, order, recovered)
        numbering.report_duplicates(tx, thread_id, order)
    for side, _ in sides:
        try:
            if side is OrderSide.SELLER:
                seller_automation.advance_seller_order(mailbox, thread_id, order)
            else:
                buyer_automation.advance_buyer_order(mailbox, thread_id, order)
                hooks.advance_order.run_until_result(tx, LocalOrder(mailbox, thread_id, order, side))
        except ProtocolError as error:  # the thread is full; do not block other orders
            log.warning("Skipping automatic handling of order %s: %s", thread_id.hex(), error.detail)


def _enable_modules(tx: Transaction, order: OrderState, side: OrderSide) -> None:
    """Enable the modules that an order needs. After a restore, it can arrive before any other of their data."""
    parts = (order.history[0].message.body, order.request, order.quote, order.payment_method)
    fields = {name for part in parts for name in part or ()}
    for module in features.get_modules().values():
        for name in module.order_fields:
            if name.removeprefix(f"{side}:") in fields:
                tx.modules.enable(module)


def _set_timer(
    tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState, warning_ms: int | None
) -> None:
    """Have the order handled again at *warning_ms*, when its fee accrues or, on the seller's node, when it expires."""
    deadlines_ms = sales.list_deadlines_ms(order, treasury_reporting.load_arrivals(tx, context, order))
    now_ms = context.env.now_ms()
    is_seller = get_party_member_id(order.seller) == context.member_id
    if is_seller and (deadline := expiry.get_expiry(tx, context, order)) is not None:
        deadlines_ms.append(deadline.at_ms)
    if is_seller and (check_ms := expiry.get_membership_check_ms(tx, context, order)):
        deadlines_ms.append(check_ms)
    if is_seller and limits.is_waiting(order):  # perhaps only for other buyers' quotes to lapse
        deadlines_ms.append(order.history[-1].message.sent_at_ms + reservations.RESERVATION_TTL_MS)
    if warning_ms is not None:
        deadlines_ms.append(warning_ms)
    if versions.may_lack_blocks(context.require_state(), context.member_id):
        deadlines_ms.append(now_ms + DAY_MS)  # The fee may have changed, so derive it again after the upgrade.
    next_ms = min((at_ms for at_ms in deadlines_ms if at_ms > now_ms), default=None)
    tx.messages.set_timer(thread_id, events.ORDER_MESSAGE_KIND, next_ms)


def get_display_status(order: OrderState) -> str:
    """Return the status that seller and buyer see everywhere, beside that of the payment. See `DisplayStatus`."""
    if any(map(expiry.is_expiry_event, order.history)):
        return "expired"
    if order.pending_amendment is not None or order.status is OrderStatus.QUOTED:
        return "awaiting_approval"
    if order.status is OrderStatus.REQUESTED and order.request is not None:
        if "offer" in order.request or "requires_shipping" in order.request:  # The buyer has already decided.
            return "order_pending"
        if "rfq" in order.request:
            return "quote_requested"
    if find_ready_notice(order):
        return "ready"
    if order.status is OrderStatus.ACCEPTED and order.shipments:
        return "partly_fulfilled"
    if order.status is OrderStatus.ACCEPTED and payment_status.is_awaiting_payment(order):
        return "awaiting_payment"
    if order.status is OrderStatus.SHIPPED:
        statuses = {shipment.status for shipment in order.shipments if not shipment.received}
        if not statuses and all(line.returned for line in order.lines if line.in_transit):
            return OrderStatus.RECEIVED.value  # A receipt does not count what was returned before it.
        if statuses == {ShipmentStatus.DELIVERED} or (order.shipping_method or {})["kind"] == ShippingKind.NONE:
            return "delivered"
        if ShipmentStatus.READY in statuses:
            return "packed" if get_carrier_id(order) else "ready"
    return expiry.get_shown_status(order).value


def load_display_status(mailbox: MessageBox, thread_id: bytes, order: OrderState) -> str:
    """Like `get_display_status`, but tell apart a combined delivery that only waits for the orders at its stops."""
    if order.status is OrderStatus.QUOTED and is_pickup_route(order):
        limit = mailbox.tx.table(OrderTable).get_price_limit(thread_id)  # Only the buyer's node has it.
        is_waiting = limit is None or buyer_automation.is_waiting_for_stops(order, limit)
        if is_waiting and buyer_automation.is_request_recent(order, mailbox.context.env.now_ms()):
            return "awaiting_stops"
    return get_display_status(order)


def get_next_action(
    order: OrderState, side: OrderSide, customer: CustomerDetails, *, is_written_off: bool = False
) -> str:
    """Return the order event that the buyer or seller (*side*) is expected to send next, or ""."""
    if side is OrderSide.SELLER:
        if action := _get_next_seller_action(order):
            return action
        if _has_left_unpaid(order) and not is_written_off:
            return OrderEventKind.CONFIRM_PAYMENT
        return ERASE_ACTION if _is_erasure_due(order, customer) else ""
    if order.pending_amendment is not None:
        return OrderEventKind.ACCEPT_AMENDMENT
    if order.status is OrderStatus.QUOTED:
        return OrderEventKind.PLACE_ORDER
    return OrderEventKind.RECEIVE if order.status is OrderStatus.SHIPPED else ""


def _get_next_seller_action(order: OrderState) -> str:
    if order.status is OrderStatus.REQUESTED and "rfq" in (order.request or {}):
        return OrderEventKind.QUOTE
    if any(line.returning for line in order.lines):
        return OrderEventKind.RECEIVE_RETURN
    if order.dispute and not _has_replied_to_dispute(order):
        return OrderEventKind.COMMENT
    if order.reported_paid_minor > order.paid_minor and not order.is_collected:
        return OrderEventKind.CONFIRM_PAYMENT
    surplus_minor = -payment_status.get_balance_minor(order) - payment_status.get_proposed_increase_minor(order)
    if order.foreign_balances or surplus_minor > 0:
        return OrderEventKind.REFUND
    if order.status is OrderStatus.ORDERED:
        return OrderEventKind.ACCEPT.value
    if stalled_orders.find_notice(order):
        return OrderEventKind.QUOTE
    if expiry.awaits_repricing(order):  # No person has proposed it, so it could go unnoticed.
        return OrderEventKind.REJECT_AMENDMENT
    if order.status is OrderStatus.ACCEPTED and not order.pending_amendment:
        is_unpaid = payment_status.is_awaiting_payment(order)
        if is_unpaid and order.is_collected:
            return ""
        if is_unpaid:
            return OrderEventKind.CONFIRM_PAYMENT
        return "" if find_ready_notice(order) else OrderEventKind.SHIPMENT.value
    is_due_at_pickup = payment_status.is_paid_in_person(order) and order.balance_due_minor > 0
    if is_due_at_pickup and not order.is_collected and payment_status.has_unconfirmed_pickup(order):
        return OrderEventKind.CONFIRM_PAYMENT
    if invoices.list_invoices_to_credit(order):
        return OrderEventKind.CREDIT_NOTE
    return OrderEventKind.INVOICE if _is_unbilled(order) else ""


def _has_left_unpaid(order: OrderState) -> bool:
    """Return whether the buyer has goods that they should have paid for by then, such as a higher final weight."""
    if order.payment_method is None or payment_status.is_settled_separately(order) or order.pending_amendment:
        return False
    has_goods = payment_status.has_buyer_goods(order) and not payment_status.is_awaiting_handover(order)
    return has_goods and payment_status.get_debt_minor(order) > 0


def _is_erasure_due(order: OrderState, customer: CustomerDetails) -> bool:
    """Return whether the buyer has asked to erase details that neither goods nor money still depend on."""
    texts = (event.body.get("text") for event in order.history if event.side is OrderSide.BUYER)
    if automatic_texts.ERASURE_REQUEST not in texts or customer == CustomerDetails():
        return False
    # A guest who has erased their order page cannot confirm receipt, so shipping ends the order.
    is_unfulfilled = order.status is OrderStatus.ACCEPTED or get_display_status(order) in ("ready", "packed")
    is_prepaid = payment_status.is_negotiating(order) and order.paid_minor > order.refunded_minor
    return not is_unfulfilled and not is_prepaid and payment_status.get_balance_minor(order) == 0


def _is_unbilled(order: OrderState) -> bool:
    """Return whether the buyer has unpaid goods that cannot fall due, because they have no invoice."""
    is_billed_elsewhere = order.is_centrally_billed or order.is_collected or payment_status.is_invoiced_monthly(order)
    if is_billed_elsewhere or not any(line.uninvoiced for line in order.lines) or order.balance_due_minor <= 0:
        return False
    if order.status is OrderStatus.COMPLETED:
        return True
    is_by_invoice = payment_status.get_payment_kind(order) is events.PaymentKind.INVOICE
    return is_by_invoice and not payment_status.is_paid_in_person(order) and payment_status.have_goods_left(order)


def _has_replied_to_dispute(order: OrderState) -> bool:
    """Return whether the seller has commented since the latest dispute."""
    for event in reversed(order.history):
        if event.reason is None and event.kind is OrderEventKind.DISPUTE:
            return False
        is_reply = event.reason is None and event.side is OrderSide.SELLER and event.kind is OrderEventKind.COMMENT
        if is_reply and event.body.get("text") not in automatic_texts.AUTOMATIC_MESSAGES:
            return True
    return False


def _index_order(
    mailbox: MessageBox, thread_id: bytes, order: OrderState, side: OrderSide, counterparty: bytes
) -> None:
    tx = mailbox.tx
    side_name = (
        GUEST_SIDE
        if side is OrderSide.BUYER and get_party_seat(order.buyer) == buyer_automation.GUEST_SEAT
        else side.value
    )
    previous = tx.table(OrderTable).get(thread_id, side_name)
    checkout_id = None if previous is None else previous.cart_id
    if side is OrderSide.BUYER and (authorization := tx.table(OrderTable).get_price_limit(thread_id)):
        checkout_id = authorization.cart_id
    titles = [line.quoted["title"] for line in order.lines if not line.quoted.get("deposit")]
    if not titles and order.request is not None:
        titles = (
            [order.request["rfq"]["title"]] if "rfq" in order.request else [sku for sku, _ in order.request["items"]]
        )
    notified_count = notifications.queue_order_notifications(
        tx,
        mailbox.context,
        thread_id,
        order,
        side_name,
        previous.notified_count if previous else 0,
        checkout_id=checkout_id,
    )
    if side is OrderSide.SELLER:
        integration_events.publish_sale_events(tx, mailbox.context, thread_id, order, previous)
        if previous is not None and thread_id not in mailbox.recovered_threads:
            notifications.queue_remote_guest_emails(tx, mailbox.context, order, previous.own_event_count)
    customer = loading.load_customer_details(tx, order) if side is OrderSide.SELLER else CustomerDetails()
    is_written_off = side is OrderSide.SELLER and write_offs.is_written_off(tx, thread_id, order)
    row = OrderRow(
        thread_id,
        side_name,
        counterparty,
        expiry.get_shown_status(order).value,
        order.number,
        ", ".join(titles)[:MAX_TITLE_CHARS],
        order.total.total_minor,
        order.currency,
        get_next_action(order, side, customer, is_written_off=is_written_off),
        tx.messages.get_first_activity_ms(thread_id) if previous is None else previous.created_at_ms,
        _get_updated_ms(mailbox, thread_id, order, side, previous),
        checkout_id,
        customer.name,
        is_guest_party(order.buyer),
        notified_count,
        write_offs.WRITTEN_OFF if is_written_off else payment_status.get_payment_status(order),
        None if is_written_off else payment_status.get_due_ms(order),
        (order.quote or {}).get("payment_reference", ""),
        own_event_count=sum(event.side is side for event in order.history),
        display_status=load_display_status(mailbox, thread_id, order),
        contact=_get_contact(order, side, customer),
        search_terms=indexing.build_search_terms(order, customer),
    )
    tx.table(OrderTable).save(row)
    if side is OrderSide.SELLER and order.placement is not None and not indexing.is_sale_index_current(order, previous):
        tx.table(OrderTable).save_sale_index(indexing.build_sale_index(mailbox.context, thread_id, order, customer))
    is_placed = side is OrderSide.SELLER and row.status == OrderStatus.ORDERED
    if (previous is None and checkout_id) or is_placed:  # Only this node knows a checkout's link.
        tx.post_commit.needs_backup = True
    hooks.order_changed.run(tx, LocalOrder(mailbox, thread_id, order, side), row, previous)
    if side is OrderSide.SELLER:  # after the hooks, since credit secures a booking
        delivery_days.sync_booking(tx, thread_id, order, expiry.get_shown_status(order))


def _get_updated_ms(
    mailbox: MessageBox, thread_id: bytes, order: OrderState, side: OrderSide, previous: OrderRow | None
) -> int:
    """Other systems poll sales by this time, so it also advances when old messages are recovered or merged."""
    updated_ms = mailbox.tx.messages.get_last_activity_ms(thread_id)
    if side is not OrderSide.SELLER:
        return updated_ms
    if previous is None or previous.notified_count + previous.own_event_count != len(order.history):
        return max(updated_ms, integration_events.get_next_update_ms(mailbox.tx, mailbox.context))
    return max(updated_ms, previous.updated_at_ms)


def run_order_tasks(mailbox: MessageBox) -> None:
    """Run periodic order tasks: purge expired data, publish monthly sales totals and retry deferred orders."""
    retention.purge_expired_guests(mailbox)
    mailbox.tx.messages.erase_expired_private_parts(mailbox.context.env.now_ms())
    reservations.purge_cooldowns(mailbox.tx, mailbox.context)
    mailbox.tx.table(OfferTable).delete_unused(mailbox.context.env.now_ms())
    notifications.purge_notifications(mailbox.tx, mailbox.context)
    indexing.index_earlier_sales(mailbox.tx, mailbox.context)
    if not mailbox.can_auto_reply:
        return
    with mailbox.isolate(events.ORDER_MESSAGE_KIND, part="sales totals"):
        treasury_reporting.publish_accounts(mailbox)
    cutoff_ms = mailbox.context.env.now_ms() - GAP_TIMEOUT_MS
    for deferred in mailbox.tx.table(OrderTable).list_deferred():
        if deferred.since_ms < cutoff_ms and load_thread(mailbox.tx, deferred.thread_id).has_gaps:
            messages = map(messages_module.decode_direct_message, mailbox.tx.messages.list_thread(deferred.thread_id))
            authors = {get_party_member_id(message.author) for message in messages}
            for member_id in authors - {mailbox.context.member_id} or authors:
                if not mailbox.tx.jobs.count(kind=INBOX_JOB, member_id=member_id):  # Otherwise, they still have it.
                    mailbox.context.publisher.report_data_loss(mailbox.tx, member_id)
        with mailbox.isolate(events.ORDER_MESSAGE_KIND, deferred.thread_id):
            handle_order_thread(mailbox, deferred.thread_id)


HANDLERS = {
    events.ORDER_MESSAGE_KIND: MessageHandler(
        validate_order_message,
        handle_order_thread,
        run_order_tasks,
        replay.should_resend,
        admit_order_message,
        replay.join_branches,
        replay.can_redate,
    )
}


def _get_contact(order: OrderState, side: OrderSide, customer: CustomerDetails) -> str:
    if side is OrderSide.BUYER:
        return STAFF_CONTACT if payment_status.is_entered_by_seller(order) else ""
    if order.placement is None:
        return ""
    if not is_guest_party(order.buyer):
        return get_party_member_id(order.buyer).hex()
    # A guest's key never has 40 hex digits, so they cannot add orders to a member's history.
    return customer.email.lower() or ("".join(filter(str.isdigit, customer.phone)) or customer.name)[:39]
