"""Send order events, and explain to a user why one is not possible."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager

from coopnode.common.errors import InvalidInputError
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.messaging.messages import DirectMessage, get_party_seat
from coopnode.protocol.orders import cancellations, reducer
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide

_Fields = Mapping[str, object]


def send_event(
    mailbox: MessageBox, order: OrderState, side: OrderSide, body: _Fields, private: _Fields | None = None
) -> DirectMessage:
    """Send an event as the buyer or seller, without validating it. Raises ProtocolError if the thread is full."""
    sender, recipient = (order.buyer, order.seller) if side is OrderSide.BUYER else (order.seller, order.buyer)
    thread_id = order.history[0].message.thread_id
    return mailbox.send(
        ORDER_MESSAGE_KIND, body, thread_id=thread_id, to=[recipient], seat=get_party_seat(sender), private=private
    )


def build_remaining_field(order: OrderState, side: OrderSide, body: _Fields) -> dict[str, object]:
    """Return the field that says what a buyer's partial cancellation leaves, or {} if the event takes none.

    Raises InvalidInputError for quantities that the order lacks, since the reducer no longer does with this field.
    """
    if not cancellations.can_state_remaining(order, side, body):
        return {}
    with checking_event():
        reducer.validate_event(order, side, body)
    return {"remaining": cancellations.compute_remaining(order, body)}


@contextmanager
def checking_input() -> Iterator[None]:
    """Turn the ProtocolError for a value that no message could carry into an InvalidInputError."""
    try:
        yield
    except ProtocolError as error:
        raise InvalidInputError("Invalid input: {detail}.", detail=error.detail) from error


@contextmanager
def checking_event() -> Iterator[None]:
    """Turn the ProtocolError for an event that an order would reject into an InvalidInputError."""
    try:
        yield
    except ProtocolError as error:
        raise InvalidInputError(
            "This action is not possible now: {detail}.", detail=error.detail, code=error.reason.value
        ) from error
