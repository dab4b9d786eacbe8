"""Settle a buyer's cancellation that was sent before the seller's latest events had arrived.

A cancellation says how much to take off, and is applied after the events that it has crossed (protocol/spec/core.md
§11.4). So a reduction that both sides make counts twice, and one that no longer fits beside a shipment is ignored.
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
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders import automatic_texts
from coopnode.shop.orders.amendments import drafts


def answer_crossed_cancellation(order: OrderState) -> EventBody | None:
    """Return the seller's answer to a new cancellation that has not had the effect that the buyer saw, or None.

    Each line gets the lesser of the quantities that the two sides expect, but at least what has been shipped.
    """
    unanswered = list(takewhile(lambda event: event.side is OrderSide.BUYER, reversed(order.history)))
    canceling_kinds = (OrderEventKind.CANCEL, OrderEventKind.WITHDRAW)
    cancellation = next((event for event in unanswered if event.kind in canceling_kinds), None)
    if cancellation is None or not order.number or (buyers_view := _replay_as_buyer(order, cancellation)) is None:
        return None
    sellers_view = reducer.reduce_order([event.message for event in order.history[: -len(unanswered)]])
    changes: list[LineChange] = []
    is_late = False
    for number, (line, wanted, offered) in enumerate(
        zip(order.lines, buyers_view.lines, sellers_view.lines, strict=False)
    ):
        quantity = max(line.fulfilled, min(wanted.supplied, offered.supplied))
        if quantity != line.supplied and not is_deposit(line.quoted):
            changes.append({"line": number, "quantity": encode_decimal(quantity)})
        is_late |= wanted.canceled > 0 and wanted.supplied < line.fulfilled
    if changes:
        with suppress(ProtocolError):  # the seller can still change the order by hand
            draft = amendments.preview_amendment(order, {"changes": changes})
            if body := drafts.build_event(order, draft, automatic_texts.CANCELLATION_CROSSED):
                reducer.validate_event(order, OrderSide.SELLER, body)
                return body | {"restock": True}  # The buyer has given the goods up, so they are not missing.
    if is_late and cancellation.reason is not None:
        return {"event": OrderEventKind.COMMENT.value, "text": automatic_texts.CANCELED_TOO_LATE}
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
