"""Localized labels and messages for orders and group buys.

The texts never identify the buyer. Event descriptions omit the actor, whom the caller displays separately.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from coopnode.common import i18n
from coopnode.common.money import format_minor
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.orders.events import OrderEventKind, ShipmentStatus
from coopnode.protocol.orders.group_buys import GroupBuy, GroupBuyStatus
from coopnode.protocol.orders.models import OrderEvent, OrderState, compute_quote_total
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.sales.orders.quotes import (
    LIMITED_STOCK,
    MINIMUM_QUANTITY,
    NO_PRICE,
    OTHER_CURRENCY,
    SOLD_OUT,
    UNKNOWN_SKU,
)
from coopnode.storage.tables.messages import OutboxEntry

_ = i18n._
ngettext = i18n.ngettext
_MAX_TITLES = 3


def get_status_label(status: str) -> str:
    labels = {
        OrderStatus.REQUESTED: _("price asked"),
        OrderStatus.QUOTED: _("offered"),
        OrderStatus.ORDERED: _("ordered"),
        OrderStatus.ACCEPTED: _("accepted"),
        OrderStatus.SHIPPED: _("on its way"),
        OrderStatus.RECEIVED: _("received"),
        OrderStatus.COMPLETED: _("completed"),
        OrderStatus.REJECTED: _("refused"),
        OrderStatus.CANCELLED: _("called off"),
    }
    return labels.get(OrderStatus(status), status)


def get_next_action_label(kind: str) -> str:
    """Return a short prompt for the next action, or "" if there is none."""
    labels = {
        OrderEventKind.ACCEPT: _("Accept it"),
        OrderEventKind.SHIPMENT: _("Pack and send"),
        OrderEventKind.RECEIVE_RETURN: _("Take goods back"),
        OrderEventKind.COMMENT: _("Answer the complaint"),
        OrderEventKind.CONFIRM_PAYMENT: _("Has the money come?"),
        OrderEventKind.REFUND: _("Give money back"),
        OrderEventKind.PLACE_ORDER: _("Say yes to the price"),
        OrderEventKind.RECEIVE: _("Has it come?"),
    }
    return labels.get(OrderEventKind(kind), "") if kind else ""


def get_shipment_status_label(state: str) -> str:
    labels = {
        ShipmentStatus.READY: _("ready to be fetched"),
        ShipmentStatus.SHIPPED: _("on its way"),
        ShipmentStatus.DELIVERED: _("delivered"),
    }
    return labels.get(ShipmentStatus(state), state)


def get_unavailable_label(reason: str) -> str:
    """Return why an item was not quoted as requested."""
    labels = {
        UNKNOWN_SKU: _("not in this shop"),
        NO_PRICE: _("has no price"),
        SOLD_OUT: _("sold out"),
        LIMITED_STOCK: _("there are fewer"),
        MINIMUM_QUANTITY: _("is sold in larger lots"),
        OTHER_CURRENCY: _("is sold in another currency"),
    }
    return labels.get(reason, reason)


def describe_event(order: OrderState, event: OrderEvent) -> str:
    """Describe an event, without its actor or attached text."""
    body = event.message.body
    match event.kind:
        case OrderEventKind.REQUEST_QUOTE:
            return _("Asked for a price")
        case OrderEventKind.QUOTE:
            lowest_minor = min(
                (compute_quote_total(body, number).total_minor for number in range(len(body["delivery"]))), default=0
            )
            return _("Offered from {amount}", amount=i18n.format_decimal(format_minor(lowest_minor, body["currency"])))
        case OrderEventKind.PLACE_ORDER:
            return _("Ordered for {amount}", amount=_format_amount(order, body["total_minor"]))
        case OrderEventKind.ACCEPT:
            return _("Accepted as {number}", number=body["number"]) + _format_partial_suffix(order, body)
        case OrderEventKind.REJECT:
            return _("Refused")
        case OrderEventKind.CANCEL:
            return _("Called off") + _format_partial_suffix(order, body)
        case OrderEventKind.SHIPMENT:
            return _describe_shipment(order, body)
        case OrderEventKind.RECEIVE:
            return _("Received") + _format_partial_suffix(order, body)
        case OrderEventKind.REQUEST_RETURN:
            return _("Wants to give back") + _format_partial_suffix(order, body)
        case OrderEventKind.RECEIVE_RETURN:
            return _("Taken back") + _format_partial_suffix(order, body)
        case OrderEventKind.INVOICE:
            return _("Invoice {number}", number=body["number"])
        case OrderEventKind.CREDIT_NOTE:
            return _("Credit note {number}", number=body["number"])
        case OrderEventKind.REPORT_PAYMENT:
            return _("Paid {amount}", amount=_format_amount(order, body["amount_minor"]))
        case OrderEventKind.CONFIRM_PAYMENT:
            return _("{amount} have come", amount=_format_amount(order, body["amount_minor"]))
        case OrderEventKind.REFUND:
            return _("{amount} given back", amount=_format_amount(order, body["amount_minor"]))
        case OrderEventKind.DISPUTE:
            return _("Is not content")
        case OrderEventKind.CLOSE_DISPUTE:
            return _("Is content now")
        case OrderEventKind.COMPLETE:
            return _("Completed")
        case OrderEventKind.COMMENT:
            return _("Wrote")
    return _("Said something that this node does not know yet")


def get_event_text(event: OrderEvent) -> str:
    """Return an event's free text, translating automatic rejection messages."""
    texts = (event.message.body.get(name) for name in ("text", "why"))
    translations = {
        "Nothing of this can be had now.": _("Nothing of this can be had now."),
        "Somebody else is thinking about it just now. Ask again in twenty minutes.": _(
            "Somebody else is thinking about it just now. Ask again in twenty minutes."
        ),
    }
    return "\n".join(translations.get(text, text) for text in texts if isinstance(text, str))


def describe_rejection(reason: RejectionReason | None) -> str:
    """Explain why an event had no effect; "" if it was applied."""
    if reason is None:
        return ""
    labels = {
        RejectionReason.WRONG_TURN: _("It came too late, or too early, and changed nothing."),
        RejectionReason.WRONG_QUOTE: _("The offer had changed by then, so it changed nothing."),
        RejectionReason.WRONG_SUM: _("The sum was another one, so it changed nothing."),
        RejectionReason.TOO_MUCH: _("There was not so much left, so it changed nothing."),
    }
    return labels.get(reason, _("It did not fit what was said before, and changed nothing."))


def describe_action_error(problem: str) -> str:
    """Return the user message for a rejection code, or "" if the error's own message applies."""
    labels = {
        RejectionReason.WRONG_TURN.value: _("The order has moved on: look at how it stands now."),
        RejectionReason.WRONG_QUOTE.value: _("There is a newer offer. Look at it first."),
        RejectionReason.TOO_MUCH.value: _("There is not so much of this left in the order."),
    }
    return labels.get(problem, "")


def describe_pending_delivery(delivery: OutboxEntry, name: str) -> str:
    """Describe why a message is undelivered, and since when."""
    since = i18n.format_datetime(delivery.since_ms)
    if not delivery.attempts:
        return _("On its way to {name} since {moment}.", name=name, moment=since)
    summary = _(
        "Waits for {name} since {moment}: {why}.",
        name=name,
        moment=since,
        why=describe_delivery_error(delivery.last_error),
    )
    if delivery.relay_count:
        relay_note = ngettext(
            "{number} other member keeps it sealed until then.",
            "{number} other members keep it sealed until then.",
            delivery.relay_count,
        )
        return f"{summary} {relay_note}"
    return summary


def describe_delivery_error(reason: str) -> str:
    """Translate the reason why another node could not be reached."""
    labels = {
        "its node cannot be called from outside": _("its node cannot be called from outside"),
        "its node does not answer": _("its node does not answer"),
        "its node cannot be reached": _("its node cannot be reached"),
        "the other node has not said yet how letters to it are sealed": _(
            "the other node has not said yet how letters to it are sealed"
        ),
    }
    return labels.get(reason, reason.rstrip("."))


def format_notification(kind: str, side: str, *, number: str, name: str) -> str:
    """Return a one-sentence notification that names neither the goods nor the buyer.

    *side* is the recipient, *name* the selling shop and *number* the order number, if there is one.
    """
    if side == OrderSide.SELLER:
        order_label = _("Order {number}", number=number) if number else _("An order")
        labels = {
            OrderEventKind.PLACE_ORDER: _("You have a new order: {number}.", number=number)
            if number
            else _("A new order waits for your word."),
            OrderEventKind.CANCEL: _("{order}: the buyer has called something off.", order=order_label),
            OrderEventKind.COMMENT: _("{order}: the buyer has written to you.", order=order_label),
            OrderEventKind.RECEIVE: _("{order}: the goods have arrived.", order=order_label),
            OrderEventKind.REQUEST_RETURN: _("{order}: the buyer wants to give something back.", order=order_label),
            OrderEventKind.DISPUTE: _("{order}: the buyer is not content.", order=order_label),
            OrderEventKind.CLOSE_DISPUTE: _("{order}: the buyer is content now.", order=order_label),
            OrderEventKind.REPORT_PAYMENT: _("{order}: the buyer says that it has paid.", order=order_label),
        }
    else:
        order_label = _("your order {number}", number=number) if number else _("your order")
        labels = {
            OrderEventKind.QUOTE: _("{name} has made an offer that needs your word.", name=name),
            OrderEventKind.REJECT: _("{name} cannot take {order}.", name=name, order=order_label),
            OrderEventKind.ACCEPT: _("{name} has accepted {order}.", name=name, order=order_label),
            OrderEventKind.CANCEL: _("{name} has called off something of {order}.", name=name, order=order_label),
            OrderEventKind.SHIPMENT: _("{name} has news of a parcel for {order}.", name=name, order=order_label),
            OrderEventKind.RECEIVE_RETURN: _("{name} has taken back goods of {order}.", name=name, order=order_label),
            OrderEventKind.REFUND: _("{name} has given money back for {order}.", name=name, order=order_label),
            OrderEventKind.INVOICE: _("{name} has written an invoice for {order}.", name=name, order=order_label),
            OrderEventKind.COMMENT: _("{name} has written to you about {order}.", name=name, order=order_label),
        }
    return labels[OrderEventKind(kind)]


def describe_group_buy(group_buy: GroupBuy, supplier_name: str) -> str:
    """Describe a group buy's progress."""
    if group_buy.state is GroupBuyStatus.OPEN and group_buy.missing_pieces:
        return ngettext(
            "{number} more piece is needed, or nothing is bought.",
            "{number} more pieces are needed, or nothing is bought.",
            group_buy.missing_pieces,
        )
    if group_buy.state is GroupBuyStatus.CANCELLED:
        labels = {
            "missed": _("Too few have joined. Nothing was bought."),
            "dearer": _("The goods were gone, or had become dearer. Nothing was bought."),
            "refused": _("{name} could not deliver.", name=supplier_name),
            "silent": _("{name} did not answer in time. Nothing was bought.", name=supplier_name),
            "gone": _("{name} or the organiser sells nothing any more.", name=supplier_name),
        }
        return labels.get(group_buy.why, _("The organiser has called it off."))
    return {
        GroupBuyStatus.OPEN: _("Enough have joined: it is bought as soon as it closes."),
        GroupBuyStatus.BUYING: _("Closed, and ordered from {name}.", name=supplier_name),
        GroupBuyStatus.BOUGHT: _("Bought. The organiser says when the shares can be fetched."),
    }[group_buy.state]


def format_line_quantities(order: OrderState, rows: Iterable[tuple[int, int]]) -> str:
    """Format quantities as "2 × Flour, 1 × Salt", abbreviating long lists."""
    items = [f"{i18n.format_integer(quantity)} × {order.lines[number].quoted['title']}" for number, quantity in rows]
    if len(items) > _MAX_TITLES + 1:
        hidden_count = len(items) - _MAX_TITLES
        items[_MAX_TITLES:] = [ngettext("{number} more", "{number} more", hidden_count)]
    return ", ".join(items)


def _describe_shipment(order: OrderState, body: Mapping[str, Any]) -> str:
    number = body["parcel"]
    label = {
        ShipmentStatus.READY: _("Parcel {number} is ready to be fetched", number=number),
        ShipmentStatus.SHIPPED: _("Parcel {number} is on its way", number=number),
        ShipmentStatus.DELIVERED: _("Parcel {number} was delivered", number=number),
    }[ShipmentStatus(body["state"])]
    return label + _format_partial_suffix(order, body)


def _format_partial_suffix(order: OrderState, body: Mapping[str, Any]) -> str:
    """Return a suffix listing the affected items, or "" if the event covers the whole order."""
    rows = [(number, quantity) for number, quantity in body.get("lines", ()) if number < len(order.lines)]
    is_all = sorted(rows) == [(number, line.quoted["packs"]) for number, line in enumerate(order.lines)]
    return f": {format_line_quantities(order, rows)}" if rows and not is_all else ""


def _format_amount(order: OrderState, amount_minor: int) -> str:
    return i18n.format_decimal(format_minor(amount_minor, order.currency)) if order.currency else str(amount_minor)
