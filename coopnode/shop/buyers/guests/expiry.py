"""Expiry of orders that are not approved, not paid or not collected.

The seller's node ends them with ordinary events, so the goods go back into stock. A payment that arrives later is
recorded and shown as a refund due.
"""

from __future__ import annotations

from datetime import UTC, date

from msgspec import Struct

from coopnode.node.state import grace_period
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import encode_decimal
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party
from coopnode.protocol.orders import group_buys
from coopnode.protocol.orders.bodies import EventBody
from coopnode.protocol.orders.events import OrderEventKind, PaymentKind
from coopnode.protocol.orders.models import OrderEvent, OrderState
from coopnode.protocol.orders.payments import is_collected_in_person
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.buyers.guests import limits
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders import automatic_texts, stalled_orders
from coopnode.shop.orders.amendments.weights import find_ready_notice
from coopnode.shop.payments.status import (
    PREPAID_KINDS,
    get_payment_kind,
    has_confirmed_funds,
    has_unconfirmed_pickup,
    is_entered_by_seller,
    is_paid_in_person,
    iter_events,
)
from coopnode.shop.shipping import schedules
from coopnode.shop.shipping.order_days import get_delivery_day

AFTER_HOLIDAY_MS = 7 * DAY_MS
"""Time to collect goods and to record payments once a shop has reopened."""
MEMBERSHIP_CHECK_MS = 7 * DAY_MS


class OrderExpiry(Struct, frozen=True):
    """When an order expires, and the message that tells both sides why."""

    at_ms: int
    message: str


def get_expiry(tx: Transaction, context: NodeContext, order: OrderState) -> OrderExpiry | None:
    """Return the expiry of one of this member's sales, or None if it has none. Only the seller's clock is used.

    A placed order on which anything was paid, or whose goods have left the shop, is left to the seller.
    """
    expiry = _get_regular_expiry(tx, order, has_left=is_from_former_member(context, order))
    now_ms = context.env.now_ms()
    if expiry is None or expiry.at_ms > now_ms:
        return expiry
    at_ms = expiry.at_ms
    if at_ms > grace_period.get_enforced_until_ms(tx, now_ms):
        at_ms = grace_period.get_grace_end_ms(tx, now_ms) or at_ms
    if grace_period.may_be_outdated(tx, context.publisher, now_ms, expiry.at_ms):
        at_ms = max(at_ms, now_ms + grace_period.COMPARISON_MS)
    for holiday in SellerTerms(tx, context, context.member_id).holidays:
        if holiday.from_ms <= at_ms:
            at_ms = max(at_ms, holiday.until_ms + AFTER_HOLIDAY_MS)
    return OrderExpiry(at_ms, expiry.message)


def is_from_former_member(context: NodeContext, order: OrderState) -> bool:
    """Return whether an order's buyer has left the co-op or was expelled."""
    buyer = get_party_member_id(order.buyer)
    is_other_member = not is_guest_party(order.buyer) and buyer != context.member_id
    return is_other_member and context.require_coop().is_former_member(buyer)


def get_membership_check_ms(tx: Transaction, context: NodeContext, order: OrderState) -> int | None:
    """Return when to look again at a member's order that would expire if they left, or None."""
    expiry = None if is_guest_party(order.buyer) else _get_regular_expiry(tx, order, has_left=True)
    if expiry is None:
        return None
    now_ms = context.env.now_ms()
    return expiry.at_ms if expiry.at_ms > now_ms else now_ms + MEMBERSHIP_CHECK_MS


def _get_regular_expiry(tx: Transaction, order: OrderState, *, has_left: bool) -> OrderExpiry | None:
    if order.status is OrderStatus.QUOTED:
        return _get_approval_expiry(tx, order)
    if (
        order.quote is None
        or order.placement is None
        or order.paid_minor > order.refunded_minor
        or order.collected_minor
        or has_confirmed_funds(order)
    ):
        return None
    # A former member counts as a guest, unless they may have collected goods on credit while they were a member.
    is_guest = is_guest_party(order.buyer) or (has_left and (not order.shipments or is_paid_in_person(order)))
    uncollected = limits.list_uncollected(order)
    if is_entered_by_seller(order) or group_buys.is_group_buy_share(order) or len(uncollected) < len(order.shipments):
        return None
    if is_guest and order.status is OrderStatus.ORDERED:
        placed = [*iter_events(order, OrderEventKind.PLACE_ORDER)][-1].message
        stored = tx.messages.get(placed.message_id)
        assert stored is not None, "the order was derived from stored messages"
        return OrderExpiry(stored.at_ms + limits.load_limits(tx).payment_days * DAY_MS, automatic_texts.NOT_ACCEPTED)
    is_received = any(line.received for line in order.lines) and not has_unconfirmed_pickup(order)
    if (order.status is not OrderStatus.ACCEPTED and not uncollected) or is_received:
        return None
    kind = get_payment_kind(order)
    *_, latest = iter_events(order, OrderEventKind.ACCEPT, OrderEventKind.SHIPMENT)
    notice = find_ready_notice(order)
    latest = notice or latest
    if kind in PREPAID_KINDS and not (uncollected or notice) and order.balance_due_minor > 0:
        # A reported payment is the buyer's word, so it extends the period only once.
        grace_days = limits.load_limits(tx).payment_days * (2 if order.reported_paid_minor else 1)
        days = (order.payment_method or {}).get("due_days", 0) + grace_days
        return OrderExpiry(latest.message.sent_at_ms + days * DAY_MS, automatic_texts.NOT_PAID)
    is_invoiced = kind is PaymentKind.INVOICE and order.invoices  # the buyer may well have the goods
    if is_guest and not is_invoiced and is_collected_in_person(order.quote, order.placement):
        since_ms = latest.message.sent_at_ms
        day, _hours = get_delivery_day(order)
        if day:  # the end of the pickup day, to within the time zone's offset
            since_ms = max(since_ms, schedules.to_timestamp_ms(date.fromisoformat(day), 0, UTC) + DAY_MS)
        return OrderExpiry(since_ms + limits.load_limits(tx).pickup_days * DAY_MS, automatic_texts.NOT_COLLECTED)
    if is_guest and awaits_repricing(order):
        *_, proposal = iter_events(order, OrderEventKind.AMEND)
        at_ms = proposal.message.sent_at_ms + limits.load_limits(tx).payment_days * DAY_MS
        return OrderExpiry(at_ms, automatic_texts.NOT_APPROVED)
    return None


def awaits_repricing(order: OrderState) -> bool:
    """Return whether the buyer has yet to answer the higher prices that their own cancellation has caused."""
    pending = order.pending_amendment
    return pending is not None and pending.body.get("reason") in automatic_texts.REPRICING_MESSAGES


def _get_approval_expiry(tx: Transaction, order: OrderState) -> OrderExpiry | None:
    """Return when a quote ends that has been paid for, or has replaced a guest's order or checkout."""
    if is_entered_by_seller(order) or group_buys.is_group_buy_share(order):
        return None
    was_placed = any(iter_events(order, OrderEventKind.PLACE_ORDER))
    was_stalled = any(map(stalled_orders.is_notice, order.history))
    is_ended_by_collector = "joint_payment" in (order.request or {})
    is_abandoned = (was_placed or was_stalled) and is_guest_party(order.buyer) and not is_ended_by_collector
    if not is_abandoned and order.paid_minor <= order.refunded_minor:
        return None
    *_, quote = iter_events(order, OrderEventKind.QUOTE)
    at_ms = quote.message.sent_at_ms + limits.load_limits(tx).payment_days * DAY_MS
    return OrderExpiry(max(at_ms, quote.body["until_ms"]), automatic_texts.NOT_APPROVED)


def build_expiry_events(order: OrderState, message: str) -> list[EventBody]:
    """Return the seller's events that end an expired order."""
    if order.status in (OrderStatus.QUOTED, OrderStatus.ORDERED):
        return [{"event": OrderEventKind.REJECT.value, "reason": message}]
    bodies: list[EventBody] = []
    if any(line.unfulfilled for line in order.lines):
        bodies.append({"event": OrderEventKind.CANCEL.value, "reason": message})
    unreturned = enumerate(line.fulfilled - line.returned for line in order.lines)
    if ready := [[number, encode_decimal(quantity)] for number, quantity in unreturned if quantity]:
        bodies.append({"event": OrderEventKind.RECEIVE_RETURN.value, "lines": ready, "text": message})
    return bodies


def get_shown_status(order: OrderState) -> OrderStatus:
    """Return the status to show. Uncollected goods are canceled by a return, but the buyer never had them."""
    if order.status is not OrderStatus.RECEIVED:
        return order.status
    texts = (event.body.get("text") for event in iter_events(order, OrderEventKind.RECEIVE_RETURN))
    is_ended = any(text in (automatic_texts.REPRICING_DECLINED, automatic_texts.OFFER_SPLIT) for text in texts)
    is_empty = is_ended and all(line.returned == line.supplied for line in order.lines)
    return OrderStatus.CANCELED if is_empty or any(map(is_expiry_event, order.history)) else order.status


def is_expiry_event(event: OrderEvent) -> bool:
    """Return whether the seller's node ended an order with this event because it had expired."""
    body = event.body
    is_applied = event.side is OrderSide.SELLER and event.reason is None
    return is_applied and str(body.get("reason", body.get("text"))) in automatic_texts.EXPIRY_MESSAGES
