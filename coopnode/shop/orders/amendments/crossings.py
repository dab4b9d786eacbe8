"""Answer a buyer's cancellation that was sent before the seller's latest events had arrived.

The reducer settles the quantities if it states what remains (protocol/spec/orders.md, section 5.3). Under the rules of
release 0.3 it cannot: a reduction that both sides make counts twice, and one that no longer fits is ignored.
"""

from __future__ import annotations

from contextlib import suppress
from itertools import takewhile

from coopnode.protocol.decimals import encode_decimal
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.messaging.messages import merge_messages
from coopnode.protocol.orders import amendments, reducer
from coopnode.protocol.orders.bodies import EventBody, LineChange
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderState
from coopnode.protocol.orders.totals import is_deposit
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.orders import automatic_texts
from coopnode.shop.orders.amendments import drafts


def answer_crossed_cancellation(order: OrderState) -> EventBody | None:
    """Return the seller's answer to a new cancellation that has not had the effect that the buyer saw, or None."""
    unanswered = list(takewhile(lambda event: event.side is OrderSide.BUYER, reversed(order.history)))
    canceling_kinds = (OrderEventKind.CANCEL, OrderEventKind.WITHDRAW)
    cancellation = next((event for event in unanswered if event.kind in canceling_kinds), None)
    if cancellation is None or not order.number or (buyers_view := _replay_as_buyer(order, cancellation)) is None:
        return None
    if "remaining" not in cancellation.body:
        sellers_view = reducer.reduce_order([event.message for event in order.history[: -len(unanswered)]])
        if repair := _repair_quantities(order, buyers_view, sellers_view):
            return repair
    lines = zip(order.lines, buyers_view.lines, strict=False)
    is_late = any(wanted.canceled and wanted.supplied < line.fulfilled for line, wanted in lines)
    if is_late and cancellation.kind is OrderEventKind.CANCEL:  # A withdrawal asks for the return by itself.
        return {"event": OrderEventKind.COMMENT.value, "text": automatic_texts.CANCELED_TOO_LATE}
    return None


def _repair_quantities(order: OrderState, buyers_view: OrderState, sellers_view: OrderState) -> EventBody | None:
    """Return an amendment to the lesser of the quantities that the two sides expect, but at least what has shipped.

    A canceled order cannot be amended, so it gets an explanation instead.
    """
    pending = sellers_view.pending_amendment
    if pending and pending.body.get("reason") == automatic_texts.CANCELLATION_CROSSED:  # an earlier repair
        sellers_view = amendments.preview_amendment(sellers_view, pending.body)
    changes: list[LineChange] = []
    lines = zip(order.lines, buyers_view.lines, sellers_view.lines, strict=False)
    for number, (line, wanted, offered) in enumerate(lines):
        quantity = max(line.fulfilled, min(wanted.supplied, offered.supplied))
        if quantity != line.supplied and not is_deposit(line.quoted):
            changes.append({"line": number, "quantity": encode_decimal(quantity)})
    if not changes:
        return None
    if order.status is OrderStatus.CANCELED:
        return {"event": OrderEventKind.COMMENT.value, "text": automatic_texts.CANCELED_BY_BOTH}
    with suppress(ProtocolError):  # the seller can still change the order by hand
        draft = amendments.preview_amendment(order, {"changes": changes})
        if body := drafts.build_event(order, draft, automatic_texts.CANCELLATION_CROSSED):
            reducer.validate_event(order, OrderSide.SELLER, body)
            return body | {"restock": True}  # The buyer has given the goods up, so they are not missing.
    return None


def _replay_as_buyer(order: OrderState, sent: OrderEvent) -> OrderState | None:
    """Return the order as the buyer saw it after an event of theirs, or None if that crossed none of the seller's."""
    sellers, buyers = (
        [event.message for event in order.history if event.side is side] for side in (OrderSide.SELLER, OrderSide.BUYER)
    )
    read_count = sent.message.get_read_count(order.seller)
    if read_count == len(sellers):
        return None
    return reducer.reduce_order(merge_messages(sellers[:read_count], buyers[: sent.message.number + 1]))
