"""Keep a goodwill refund whole when the rest of a partly shipped order is canceled.

The refund becomes a discount, which lines state per unit, including the units that have yet to leave. Canceling those
would take their share back, so it is granted again on the goods that remain.
"""

from __future__ import annotations

from contextlib import suppress
from fractions import Fraction

from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.orders import reducer
from coopnode.protocol.orders.bodies import EventBody
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders.amendments import drafts
from coopnode.shop.orders.automatic_texts import GOODWILL_KEPT
from coopnode.shop.payments.status import iter_events


def build_next_event(order: OrderState) -> EventBody | None:
    """Return the amendment that grants the goodwill of canceled goods again, or None if none is missing."""
    has_goodwill = any(event.message.body.get("goodwill") for event in iter_events(order, OrderEventKind.AMEND))
    if not has_goodwill or order.pending_amendment:
        return None
    amount_minor = min(_get_missing_minor(order), drafts.get_max_discount_minor(order))
    if amount_minor <= 0:
        return None
    with suppress(ProtocolError):  # the seller can still change the order by hand
        if body := drafts.build_event(order, drafts.add_discount(order, amount_minor), GOODWILL_KEPT):
            amended = reducer.validate_event(order, OrderSide.SELLER, body)
            return drafts.mark_goodwill(body) if amended.total.total_minor < order.total.total_minor else None
    return None


def _get_missing_minor(order: OrderState) -> int:
    """Return the goodwill that went with canceled goods, less what was granted again."""
    missing_minor = Fraction(0)
    for before, event, after in reducer.iter_transitions(order):
        if event.kind is not OrderEventKind.AMEND or not event.message.body.get("goodwill"):
            continue
        if event.body.get("reason") == GOODWILL_KEPT:
            missing_minor -= before.total.total_minor - after.total.total_minor
        for number, (old, new) in enumerate(zip(before.total.lines, after.total.lines, strict=True)):
            if (canceled := after.lines[number].supplied - order.lines[number].supplied) > 0:
                missing_minor += (old.due_minor - new.due_minor) * Fraction(canceled) / Fraction(new.quantity)
    return round(missing_minor)
