"""A guest's checkout whose quote came after they had left, and differs from what they agreed to.

They believe that they have ordered, and may never look again. So their site tells the seller, who can contact them or
honor the total that they saw. See protocol/spec/orders.md, section 2.8.
"""

from __future__ import annotations

from typing import NamedTuple

from coopnode.protocol import validation
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_PRICE_MINOR
from coopnode.protocol.messaging.messages import is_guest_party
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderState, compute_quote_total
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.orders import automatic_texts

CONTACT_FIELDS = ("name", "email", "phone")


class AgreedTotal(NamedTuple):
    """The total at which the guest's site would order by itself, with one of the quote's shipping methods."""

    method_index: int
    total_minor: int


def build_notice(order: OrderState, agreed: AgreedTotal | None) -> dict[str, object]:
    """Return the buyer's event that reports the current quote as stalled."""
    body: dict[str, object] = {
        "event": OrderEventKind.COMMENT.value,
        "text": automatic_texts.STALLED,
        "stalled_quote": order.quote_id,
    }
    return body if agreed is None else body | {"agreed_total": list(agreed)}


def is_notice(event: OrderEvent) -> bool:
    """Return whether an event reports a stalled quote."""
    is_comment = event.side is OrderSide.BUYER and event.kind is OrderEventKind.COMMENT
    return is_comment and event.reason is None and "stalled_quote" in event.body


def find_notice(order: OrderState) -> OrderEvent | None:
    """Return the first notice about a guest's open quote, or None."""
    if order.status is not OrderStatus.QUOTED or not is_guest_party(order.buyer):
        return None
    notices = filter(is_notice, order.history)
    return next((event for event in notices if event.message.body["stalled_quote"] == order.quote_id), None)


def find_agreed_total(order: OrderState) -> AgreedTotal | None:
    """Return what the guest agreed to, if only a higher price holds up their order. It is their site's word."""
    notice = find_notice(order)
    if notice is None or order.quote is None:
        return None
    shape = (
        ("shipping_method", validation.integer(0, len(order.quote["shipping_methods"]) - 1)),
        ("total_minor", validation.integer(0, MAX_PRICE_MINOR)),
    )
    try:
        agreed = AgreedTotal(*validation.check_row(notice.message.body.get("agreed_total"), shape))
    except ProtocolError:
        return None
    return agreed if agreed.total_minor < compute_quote_total(order.quote, agreed.method_index).total_minor else None
