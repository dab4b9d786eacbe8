"""Substitutes that a seller offers in a shortage.

The offer is an ordinary amendment with the extra field `shortage`. Unless the buyer accepts it, the missing goods would
stay in the order, so the seller's node takes them out as soon as no change is pending.
"""

from __future__ import annotations

from contextlib import suppress

from coopnode.common.errors import InvalidInputError
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.decimals import Quantity, decode_decimal, encode_decimal
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.orders import reducer
from coopnode.protocol.orders.bodies import EventBody, select_fields
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders import automatic_texts
from coopnode.shop.orders.amendments import drafts, removals, repricing
from coopnode.shop.payments.status import iter_events


def is_offer(event: OrderEvent) -> bool:
    """Return whether an event proposes a substitute for missing goods."""
    return event.is_proposal and event.message.body.get("shortage") is True


def find_missing(order: OrderState) -> dict[int, Quantity]:
    """Return, by line, the missing goods that are still in an order because their substitute is not accepted."""
    missing = {}
    for number, (limit, _offer) in _find_limits(order).items():
        line = order.lines[number]
        if (quantity := min(line.supplied - limit, line.unfulfilled)) > 0:
            missing[number] = quantity
    return missing


def build_next_event(mailbox: MessageBox, order: OrderState) -> EventBody | None:
    """Return the event that takes out missing goods once their substitute was declined, withdrawn or replaced."""
    if order.pending_amendment is not None or not (missing := find_missing(order)):
        return None
    current = removals.get_quantities(order)
    skus = {order.lines[number].quoted["sku"]: quantity for number, quantity in missing.items()}
    quantities = {sku: current[sku] - quantity for sku, quantity in skus.items()}
    _limit, offer = _find_limits(order)[min(missing)]
    with suppress(InvalidInputError, ProtocolError):
        # As an amendment, it treats the stock and the shipping fee as accepting would have.
        draft = repricing.change_quantities(mailbox, order, quantities, reprice=repricing.has_catalog_prices(order))
        if body := drafts.build_event(order, draft, automatic_texts.NOT_SUBSTITUTED):
            body |= select_fields(offer, "restock")
            if reducer.validate_event(order, OrderSide.SELLER, body).pending_amendment is None:
                return body
    return {
        "event": OrderEventKind.CANCEL.value,
        "lines": [[number, encode_decimal(quantity)] for number, quantity in missing.items()],
        "reason": automatic_texts.NOT_SUBSTITUTED,
        "restock": False,
    }


def _find_limits(order: OrderState) -> dict[int, tuple[Quantity, EventBody]]:
    """Return, by line, the quantity that an offer names, with that offer, until an amendment of the line applies."""
    limits: dict[int, tuple[Quantity, EventBody]] = {}
    quantities: dict[int, Quantity] = {}
    for event in iter_events(order, OrderEventKind.AMEND, OrderEventKind.ACCEPT_AMENDMENT):
        if event.kind is OrderEventKind.AMEND:
            changes = event.body.get("changes", ())
            quantities = {row["line"]: decode_decimal(row["quantity"]) for row in changes if "quantity" in row}
        if is_offer(event):
            limits |= {number: (quantity, event.body) for number, quantity in quantities.items()}
        elif not event.is_proposal:
            limits = {number: limit for number, limit in limits.items() if number not in quantities}
    return limits
