"""Substitutes that a seller offers in a shortage.

The offer is an ordinary amendment with the extra field `shortage`. Unless the buyer accepts it, the missing goods would
stay in the order, so the seller's node takes them out as soon as no change is pending. By the order's rules, the
seller's next amendment or cancellation ends an offer too; the node then makes it again.
"""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from contextlib import suppress
from typing import cast

from coopnode.common.errors import InvalidInputError
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.decimals import Quantity, decode_decimal, encode_decimal
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.orders import reducer
from coopnode.protocol.orders.amendments import preview_amendment
from coopnode.protocol.orders.bodies import EventBody, LineChange, omit_fields, select_fields
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders import automatic_texts
from coopnode.shop.orders.amendments import drafts, removals, repricing
from coopnode.shop.payments.status import iter_events

_CHANGE_KINDS = (
    OrderEventKind.AMEND,
    OrderEventKind.ACCEPT_AMENDMENT,
    OrderEventKind.REJECT_AMENDMENT,
    OrderEventKind.CANCEL,
)


def is_offer(event: OrderEvent) -> bool:
    """Return whether an event proposes a substitute for missing goods."""
    return event.is_proposal and drafts.is_shortage(event.body)


def is_offer_pending(order: OrderState) -> bool:
    """Return whether a substitute awaits the buyer's answer."""
    return order.pending_amendment is not None and drafts.is_shortage(order.pending_amendment.body)


def get_offered_quantities(order: OrderState, missing_sku: str, *, keep_selling: bool) -> dict[str, Quantity]:
    """Return the quantities, by SKU, on which an offer for *missing_sku* builds: those of a pending offer, if any."""
    current = removals.get_quantities(order)
    if order.pending_amendment is None or not is_offer_pending(order):
        return current
    offer = order.pending_amendment.body
    offered = removals.get_quantities(preview_amendment(order, offer))
    is_correction = offered[missing_sku] < current[missing_sku]
    # One amendment restocks either all that it removes, or nothing.
    has_same_restock = keep_selling == (offer.get("restock") is False)
    return offered if has_same_restock and not is_correction else current


def find_missing(order: OrderState) -> dict[int, Quantity]:
    """Return, by line, the missing goods that are still in an order because their substitute is not accepted."""
    missing = {}
    for number, (limit, _offer) in _find_limits(order).items():
        line = order.lines[number]
        if (quantity := min(line.supplied - limit, line.unfulfilled)) > 0:
            missing[number] = quantity
    return missing


def preview_declined(order: OrderState) -> OrderState:
    """Return an order without its missing goods, as it is delivered unless the buyer accepts their substitute."""
    if not (missing := find_missing(order)):
        return order
    lines = [[number, encode_decimal(quantity)] for number, quantity in missing.items()]
    return reducer.validate_event(order, OrderSide.SELLER, {"event": OrderEventKind.CANCEL.value, "lines": lines})


def build_next_event(mailbox: MessageBox, order: OrderState) -> EventBody | None:
    """Return the event that renews an interrupted offer, or takes out missing goods once their offer has ended."""
    if order.pending_amendment is not None or not (missing := find_missing(order)):
        return None
    with suppress(ProtocolError):
        if renewal := _renew_offer(order, missing):
            return renewal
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


def _renew_offer(order: OrderState, missing: Mapping[int, Quantity]) -> EventBody | None:
    """Return the last offer again, if only the seller's own changes have ended it. Raises ProtocolError."""
    events = list(iter_events(order, *_CHANGE_KINDS))
    position = max(number for number, event in enumerate(events) if event.is_proposal)
    offer, *later = events[position:]
    if not is_offer(offer) or not later or any(map(_is_answer, later)):
        return None
    changes = _list_open_changes(offer.body, [event.body for event in later], missing)
    if not any(change["line"] in missing for change in changes):
        return None
    body = select_fields(offer.body, "event", "additions", "shipping", "reason", "restock")
    if any("shipping" in event.body for event in later):
        body = omit_fields(body, "shipping")
    body = cast("EventBody", {**body, "changes": changes, "shortage": True})
    body["total_minor"] = preview_amendment(order, body).total.total_minor
    is_pending = reducer.validate_event(order, OrderSide.SELLER, body).pending_amendment is not None
    return body if is_pending else None


def _is_answer(event: OrderEvent) -> bool:
    """Return whether an event ends an offer for good: the buyer has acted, or the seller has withdrawn it."""
    return event.side is OrderSide.BUYER or event.kind is OrderEventKind.REJECT_AMENDMENT


def _list_open_changes(offer: EventBody, later: Sequence[EventBody], missing: Container[int]) -> list[LineChange]:
    """Return an offer's changes of quantity, without what would undo the seller's *later* changes."""
    changed = [change for body in later for change in body.get("changes", ())]
    repriced = {change["line"] for change in changed if "price" in change}
    resized = {change["line"] for change in changed if "quantity" in change}
    canceled = {number for body in later for number, _quantity in body.get("lines", ())}
    changes = []
    for change in offer.get("changes", ()):
        number = change["line"]
        is_superseded = number in resized | canceled and number not in missing
        if "quantity" in change and not is_superseded:
            changes.append(omit_fields(change, "price") if number in repriced else change)
    return changes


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
