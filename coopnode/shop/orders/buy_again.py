"""What a buyer puts into the cart to repeat an order."""

from __future__ import annotations

from coopnode.protocol.decimals import Quantity, decode_decimal
from coopnode.protocol.orders.bodies import EventBody
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.totals import is_deposit
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders.amendments import substitutes
from coopnode.shop.payments.status import iter_events


def list_wanted_items(order: OrderState) -> list[tuple[str, Quantity]]:
    """Return the (SKU, quantity) that the buyer asked for, less what they canceled, with the changes they agreed to.

    Shortages, their substitutes, final weights and returns do not count: they say nothing about what is needed next
    time. If nothing is left, the result is what was asked for.
    """
    requested = _get_requested_quantities(order)
    wanted = dict(requested)
    skus = {number: line.quoted["sku"] for number, line in enumerate(order.lines) if not is_deposit(line.quoted)}
    proposals = {event.message.message_id: event for event in iter_events(order, OrderEventKind.AMEND)}
    for event in iter_events(order, OrderEventKind.CANCEL, OrderEventKind.WITHDRAW, OrderEventKind.ACCEPT_AMENDMENT):
        if event.kind is OrderEventKind.ACCEPT_AMENDMENT:
            proposal = proposals[event.body["amendment"]]
            if not substitutes.is_offer(proposal):
                _apply_amendment(wanted, skus, proposal.body)
        elif event.side is OrderSide.BUYER:
            for number, quantity in event.body.get("lines", ()):
                if (sku := skus.get(number)) in wanted:
                    wanted[sku] = decode_decimal(wanted[sku] - decode_decimal(quantity))
    return [(sku, quantity) for sku, quantity in wanted.items() if quantity > 0] or list(requested.items())


def _get_requested_quantities(order: OrderState) -> dict[str, Quantity]:
    if order.request and "rfq" not in order.request:
        return {sku: decode_decimal(quantity) for sku, quantity in order.request["items"]}
    # The items of a request for quotation have no SKU until they are quoted.
    goods = (line.quoted for line in order.lines if not is_deposit(line.quoted))
    return {line["sku"]: decode_decimal(line["quantity"]) for line in goods}


def _apply_amendment(wanted: dict[str, Quantity], skus: dict[int, str], amendment: EventBody) -> None:
    for change in amendment.get("changes", ()):
        if "quantity" in change:
            wanted[skus[change["line"]]] = decode_decimal(change["quantity"])
    for line in amendment.get("additions", ()):
        if not is_deposit(line):
            wanted[line["sku"]] = decode_decimal(wanted.get(line["sku"], 0) + decode_decimal(line["quantity"]))
