"""Who has taken what out of an order, and whether the prices of the rest have been settled since.

Derived from the whole history, because many events end a pending amendment without answering it.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from coopnode.protocol.decimals import Quantity
from coopnode.protocol.orders import reducer
from coopnode.protocol.orders.bodies import EventBody
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderState, sum_by_sku
from coopnode.protocol.orders.totals import is_deposit
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders import automatic_texts, uncollected

Quantities = Mapping[str, Quantity]
"""Quantities by SKU."""
REMOVING_EVENTS = (OrderEventKind.CANCEL, OrderEventKind.WITHDRAW, OrderEventKind.REQUEST_RETURN)
_ON_BUYERS_BEHALF = (automatic_texts.CANCELLATION_CROSSED, automatic_texts.REPRICING_DECLINED)


@dataclass(slots=True)
class RemovedGoods:
    """The goods that an order has lost before they left the shop."""

    by_seller: Quantities = field(default_factory=dict)
    canceled: Quantities = field(default_factory=dict)
    """By the buyer."""
    refused: Quantities = field(default_factory=dict)
    """What the buyer has asked to return while it was only ready for pickup."""
    returning: Quantities = field(default_factory=dict)
    """The part of `refused` that the seller has yet to take back. The buyer can still change their mind."""
    proposed: Quantities = field(default_factory=dict)
    """`by_buyer` at the latest proposal of new prices."""
    priced: Quantities = field(default_factory=dict)
    """The part of `by_buyer` that the order's prices reflect."""
    waived: Quantities = field(default_factory=dict)
    """The part of `by_buyer` for which the seller has kept the old prices."""
    proposal_count: int = 0
    is_declined: bool = False
    """Whether the buyer has declined the latest proposal."""

    @property
    def by_buyer(self) -> Quantities:
        """All that the buyer has taken out."""
        return subtract(add(self.canceled, self.refused), {})

    @property
    def unsettled(self) -> Quantities:
        """The part of `by_buyer` that is neither priced nor waived."""
        return subtract(self.by_buyer, _max(self.priced, self.waived))


def get_quantities(order: OrderState) -> dict[str, Quantity]:
    """Return the quantity that has been or will be shipped, for each SKU in the order."""
    return sum_by_sku((line.quoted["sku"], line.supplied) for line in order.lines if not is_deposit(line.quoted))


def get_ordered_quantities(order: OrderState) -> dict[str, Quantity]:
    """Return the quantity that the buyer has agreed to, for each SKU in the order."""
    return sum_by_sku((line.quoted["sku"], line.ordered) for line in order.lines if not is_deposit(line.quoted))


def add(first: Quantities, second: Quantities) -> Quantities:
    """Return the sum for each SKU."""
    return sum_by_sku([*first.items(), *second.items()])


def subtract(first: Quantities, second: Quantities) -> Quantities:
    """Return the difference for each SKU for which it is above zero."""
    return {sku: rest for sku, quantity in first.items() if (rest := quantity - second.get(sku, 0)) > 0}


def is_repricing(body: EventBody) -> bool:
    """Return whether an amendment is the one with which a seller's node answers the buyer's removals."""
    return body.get("reason") in automatic_texts.REPRICING_MESSAGES


def find_removed_goods(order: OrderState) -> RemovedGoods:
    """Replay an order, and attribute each reduction to the side that has caused it."""
    removed = RemovedGoods()
    state = OrderState(order.buyer, order.seller)
    for event in order.history:
        previous = state
        state = reducer.apply_message(state, event.message)
        if event.reason is None and state.number:
            _count_quantities(removed, event, previous, state)
            _count_returns(removed, event, previous, state)
            _track_settlement(removed, event, previous)
    removed.by_seller = subtract(removed.by_seller, {})
    return removed


def _get_body(event: OrderEvent, before: OrderState) -> EventBody:
    """Return an event's body or, if it answers an amendment, that of the amendment."""
    is_answer = event.kind in (OrderEventKind.ACCEPT_AMENDMENT, OrderEventKind.REJECT_AMENDMENT)
    return before.pending_amendment.body if is_answer and before.pending_amendment else event.body


def _count_quantities(removed: RemovedGoods, event: OrderEvent, before: OrderState, after: OrderState) -> None:
    old = get_ordered_quantities(before) if event.kind is OrderEventKind.ACCEPT else get_quantities(before)
    new = get_quantities(after)
    changes = {sku: quantity - new[sku] for sku, quantity in old.items()}
    is_cancellation = event.side is OrderSide.BUYER and event.kind in REMOVING_EVENTS
    if is_cancellation or _get_body(event, before).get("reason") in _ON_BUYERS_BEHALF:
        removed.canceled = add(removed.canceled, changes)
    else:
        removed.by_seller = add(removed.by_seller, changes)


def _count_returns(removed: RemovedGoods, event: OrderEvent, before: OrderState, after: OrderState) -> None:
    # A guest who has paid in full gains nothing by a false receipt: they could collect the goods and bring them back.
    is_paid = before.balance_due_minor <= 0
    goods = [
        (old.quoted["sku"], new.returning - old.returning, min(ready, old.in_transit) if is_paid else ready)
        for old, new, ready in zip(before.lines, after.lines, uncollected.list_quantities(before), strict=False)
        if not is_deposit(old.quoted)
    ]
    if event.kind is OrderEventKind.CLOSE_DISPUTE:
        removed.refused = subtract(removed.refused, removed.returning)
        removed.returning = {}
    elif event.kind is OrderEventKind.RECEIVE_RETURN:
        removed.returning = subtract(removed.returning, sum_by_sku((sku, -change) for sku, change, _ in goods))
    elif event.kind in REMOVING_EVENTS and not uncollected.is_paid_at_pickup(before):
        # Goods that have left the shop are an ordinary return, which changes no price.
        requested = sum_by_sku((sku, change) for sku, change, _ in goods)
        on_shelf = subtract(sum_by_sku((sku, ready) for sku, _, ready in goods), removed.returning)
        removed.refused = add(removed.refused, _min(requested, on_shelf))
        removed.returning = add(removed.returning, _min(requested, on_shelf))
    # Goods that are back in the order count again if the buyer removes them again.
    by_buyer = removed.by_buyer
    removed.proposed = _min(removed.proposed, by_buyer)
    removed.priced = _min(removed.priced, by_buyer)
    removed.waived = _min(removed.waived, by_buyer)


def _track_settlement(removed: RemovedGoods, event: OrderEvent, before: OrderState) -> None:
    body = _get_body(event, before)
    if event.kind is OrderEventKind.AMEND and is_repricing(body):
        removed.proposed = removed.by_buyer
        removed.proposal_count += 1
        removed.is_declined = False
    is_applied = event.kind is OrderEventKind.ACCEPT_AMENDMENT or (
        event.kind is OrderEventKind.AMEND and not event.is_proposal
    )
    if is_applied and is_repricing(body):
        removed.priced = removed.proposed
    elif event.kind is OrderEventKind.REJECT_AMENDMENT and is_repricing(body):
        if event.side is OrderSide.BUYER:
            removed.is_declined = True
        elif event.body.get("text") != automatic_texts.REPRICING_DROPPED:
            removed.waived = removed.proposed
    elif (is_applied and _sets_only_prices(body) and removed.proposal_count) or _goes_on(removed, event, before):
        removed.waived = removed.by_buyer
    if not removed.unsettled:
        removed.is_declined = False


def _sets_only_prices(body: EventBody) -> bool:
    """Return whether an amendment is a decision about prices, unlike a final weight, a substitute or a tax."""
    return "additions" not in body and not any(
        change.keys() & {"quantity", "tax"} for change in body.get("changes", ())
    )


def _goes_on(removed: RemovedGoods, event: OrderEvent, before: OrderState) -> bool:
    """Return whether the seller goes on after removals that cost nothing. Later terms must not change that."""
    if event.side is not OrderSide.SELLER or subtract(removed.proposed, _max(removed.priced, removed.waived)):
        return False
    if removed.returning or _get_body(event, before).get("reason") in _ON_BUYERS_BEHALF:
        return False
    return event.kind is OrderEventKind.SHIPMENT or not uncollected.has_goods_in_shop(before)


def _min(first: Quantities, second: Quantities) -> Quantities:
    return subtract(first, subtract(first, second))


def _max(first: Quantities, second: Quantities) -> Quantities:
    return add(first, subtract(second, first))
