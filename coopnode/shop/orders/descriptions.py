"""Localized descriptions of order statuses, events and notifications.

The texts never identify the buyer. Event descriptions omit the actor, whom the caller displays separately.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, cast

from coopnode.common import i18n
from coopnode.common.i18n import Message
from coopnode.common.money import format_money
from coopnode.node.catalog.unit_prices import format_sale_item
from coopnode.node.storage.tables.messages import DeliveryFailure, OutboxEntry
from coopnode.protocol.decimals import Quantity, decode_decimal
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.orders.bodies import EventBody, QuoteBody
from coopnode.protocol.orders.cancellations import can_state_remaining
from coopnode.protocol.orders.collecting import is_via_collector
from coopnode.protocol.orders.events import OrderEventKind, ShipmentStatus, ShippingKind
from coopnode.protocol.orders.models import OrderEvent, OrderState, compute_quote_total
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.orders import automatic_texts, quotes, uncollected
from coopnode.shop.orders.amendments.weights import is_ready_notice
from coopnode.shop.orders.automatic_texts import EXPIRY_MESSAGES
from coopnode.shop.orders.loading import get_carrier_id
from coopnode.shop.payments.status import is_entered_by_seller, iter_events
from coopnode.shop.shipping.order_days import get_new_day

EXPIRY_EVENT = "expiry"
"""Pseudo event for an order that the seller's node has ended."""
UNCONFIRMED_EVENT = "unconfirmed"
"""Pseudo event for an order that is still not accepted shortly before its delivery or pickup day."""
UNANSWERED_EVENT = "unanswered"
"""Pseudo event for an order that still waits for the buyer's approval shortly before its delivery or pickup day."""
PROPOSAL_EVENT = "amendment_proposal"
"""Pseudo event for an amendment that needs the buyer's consent."""
COLLECTOR_REFUND_EVENT = "collector_refund"
"""Pseudo event for a refund that the collector is to pay. The seller reports it if the collector sends no email."""
JOINT_PAYMENT_EVENT = "joint_payment"
"""Pseudo event for money that a joint payment has received, or its reversal. Its ID is the transaction's position."""
JOINT_REFUND_EVENT = "joint_refund"
"""Like `JOINT_PAYMENT_EVENT`, for a refund."""
RECEIPT_EVENTS = {OrderEventKind.CANCEL: "cancel_receipt", OrderEventKind.REQUEST_RETURN: "return_receipt"}
"""Pseudo events that confirm a guest's own event to them."""
NEEDS_APPROVER = Message("A colleague who is an approver must accept this change.")
"""For a company's user who may not accept a quote or an amendment."""
_ = i18n._
ngettext = i18n.ngettext
DELAYED_CANCELLATION = Message(
    "The shop has not received this cancellation yet. Contact them if they may be about to ship."
)
GOODS_STAY_ORDERED = Message(
    "For this delivery there is nothing to pay. Any open orders remain: pick them up, or cancel them too."
)
_MAX_TITLES = 3
_DELIVERY_ERRORS: dict[str, Message] = {
    DeliveryFailure.NO_ADDRESS: Message("their server does not accept incoming connections"),
    DeliveryFailure.TIMED_OUT: Message("their server is not responding"),
    DeliveryFailure.UNREACHABLE: Message("their server is unreachable"),
    DeliveryFailure.NO_ENCRYPTION_KEY: Message("their server has not published an encryption key yet"),
    DeliveryFailure.REJECTED: Message("their server cannot accept it at the moment"),
}
"""Buyer-facing texts for undelivered messages, by the failure reason stored in the outbox."""
_EVENT_LABELS = {
    OrderEventKind.REJECT: Message("Rejected"),
    OrderEventKind.ACCEPT_AMENDMENT: Message("Change accepted"),
    OrderEventKind.REQUEST_PAYMENT_LINK: Message("New payment link requested"),
    OrderEventKind.UPDATE_PICKUPS: Message("Stops updated"),
    OrderEventKind.CONFIRM_FUNDS: Message("The collecting shop has received the payment"),
    OrderEventKind.PAYMENT_REMINDER: Message("Payment reminder"),
    OrderEventKind.CORRECT_CUSTOMER: Message("Customer details corrected"),
    OrderEventKind.DISPUTE: Message("Problem reported"),
    OrderEventKind.CLOSE_DISPUTE: Message("Problem resolved"),
    OrderEventKind.COMPLETE: Message("Completed"),
    OrderEventKind.COMMENT: Message("Message"),
}


def _build_notifications(name: str = "", order: str = "", number: str = "") -> dict[OrderSide, dict[str, Message]]:
    return {
        OrderSide.SELLER: {
            OrderEventKind.PLACE_ORDER: Message("You have a new order: {number}.", number=number),
            OrderEventKind.REQUEST_QUOTE: Message("A customer has asked you for a quote."),
            EXPIRY_EVENT: Message("{order} has expired, and its items are available again.", order=order),
            OrderEventKind.CANCEL: Message("{order}: the customer canceled items.", order=order),
            OrderEventKind.ACCEPT_AMENDMENT: Message("{order}: the customer accepted your change.", order=order),
            OrderEventKind.REJECT_AMENDMENT: Message("{order}: the customer declined your change.", order=order),
            OrderEventKind.COMMENT: Message("{order}: the customer sent you a message.", order=order),
            OrderEventKind.UPDATE_PICKUPS: Message("{order}: a stop of the delivery has changed.", order=order),
            OrderEventKind.RECEIVE: Message("{order}: the customer received the goods.", order=order),
            OrderEventKind.REQUEST_RETURN: Message("{order}: the customer requested a return.", order=order),
            OrderEventKind.WITHDRAW: Message("{order}: the customer withdrew from the contract.", order=order),
            OrderEventKind.DISPUTE: Message("{order}: the customer reported a problem.", order=order),
            OrderEventKind.CLOSE_DISPUTE: Message("{order}: the customer marked the problem as resolved.", order=order),
            OrderEventKind.REPORT_PAYMENT: Message("{order}: the customer reported a payment.", order=order),
        },
        OrderSide.BUYER: {
            EXPIRY_EVENT: Message("{name} canceled {order} because it has expired.", name=name, order=order),
            UNCONFIRMED_EVENT: Message(
                "{name} has not confirmed {order} yet, so it may not be ready on your day.", name=name, order=order
            ),
            UNANSWERED_EVENT: Message(
                "Reminder: {name} needs your answer, or {order} will not be ready on your day.", name=name, order=order
            ),
            RECEIPT_EVENTS[OrderEventKind.CANCEL]: Message(
                "You canceled items in {order} at {name}.", name=name, order=order
            ),
            RECEIPT_EVENTS[OrderEventKind.REQUEST_RETURN]: Message(
                "You requested a return for {order} at {name}.", name=name, order=order
            ),
            OrderEventKind.QUOTE: Message("{name} sent a quote for you to review.", name=name),
            OrderEventKind.REJECT: Message("{name} could not accept {order}.", name=name, order=order),
            OrderEventKind.ACCEPT: Message("{name} has accepted {order}.", name=name, order=order),
            OrderEventKind.CANCEL: Message("{name} canceled items in {order}.", name=name, order=order),
            PROPOSAL_EVENT: Message("{name} asks you to approve a change to {order}.", name=name, order=order),
            OrderEventKind.AMEND: Message("{name} changed {order}.", name=name, order=order),
            OrderEventKind.REJECT_AMENDMENT: Message("{name} withdrew a change to {order}.", name=name, order=order),
            OrderEventKind.SHIPMENT: Message("{name} has a shipping update for {order}.", name=name, order=order),
            OrderEventKind.RECEIVE_RETURN: Message("{name} received your return for {order}.", name=name, order=order),
            OrderEventKind.PAYMENT_REMINDER: Message(
                "A reminder from {name}: {order} is not paid yet.", name=name, order=order
            ),
            OrderEventKind.CORRECT_CUSTOMER: Message(
                "{name} corrected your details in {order}.", name=name, order=order
            ),
            OrderEventKind.REFUND: Message("{name} sent you a refund for {order}.", name=name, order=order),
            COLLECTOR_REFUND_EVENT: Message("{name} approved a refund for {order}.", name=name, order=order),
            OrderEventKind.CREDIT_NOTE: Message("{name} issued a credit note for {order}.", name=name, order=order),
            OrderEventKind.INVOICE: Message("{name} sent you the invoice for {order}.", name=name, order=order),
            OrderEventKind.COMMENT: Message("{name} sent you a message about {order}.", name=name, order=order),
        },
    }


NOTIFIABLE_EVENTS = {side: frozenset(texts) for side, texts in _build_notifications().items()}
"""The events that trigger a notification, by recipient side."""


def get_status_label(status: str, side: str = "") -> str:
    """Return the name of an order's `status` or `display_status`, for a reader on *side*."""
    if status == "awaiting_approval" and side == OrderSide.BUYER:
        return _("awaiting your approval")
    labels = {
        "quote_requested": _("request for a quote"),
        "order_pending": _("ordered, not yet delivered to the seller"),
        "awaiting_approval": _("awaiting the buyer's approval"),
        "awaiting_payment": _("awaiting payment"),
        "partly_fulfilled": _("partly fulfilled"),
        "awaiting_stops": _("waiting for the other orders"),
        "packed": _("packed for delivery"),
        "ready": _("ready for pickup"),
        "delivered": _("delivered"),
        "expired": _("expired"),
        OrderStatus.REQUESTED: _("checking availability"),
        OrderStatus.QUOTED: _("quoted"),
        OrderStatus.ORDERED: _("ordered"),
        OrderStatus.ACCEPTED: _("accepted"),
        OrderStatus.SHIPPED: _("shipped"),
        OrderStatus.RECEIVED: _("received"),
        OrderStatus.COMPLETED: _("completed"),
        OrderStatus.REJECTED: _("declined"),
        OrderStatus.CANCELED: _("canceled"),
    }
    return labels.get(status, status)


def get_next_action_label(kind: str) -> str:
    """Return a short prompt for what the user should do next on an order, or "" if there is nothing to do."""
    labels = {
        OrderEventKind.QUOTE: _("Send quote"),
        OrderEventKind.ACCEPT: _("Accept order"),
        OrderEventKind.SHIPMENT: _("Fulfill order"),
        OrderEventKind.RECEIVE_RETURN: _("Receive return"),
        OrderEventKind.COMMENT: _("Reply to complaint"),
        OrderEventKind.CONFIRM_PAYMENT: _("Confirm payment"),
        OrderEventKind.REFUND: _("Issue refund"),
        OrderEventKind.PLACE_ORDER: _("Review quote"),
        OrderEventKind.RECEIVE: _("Confirm receipt"),
        OrderEventKind.ACCEPT_AMENDMENT: _("Review change"),
        OrderEventKind.REJECT_AMENDMENT: _("Follow up on change"),
        OrderEventKind.INVOICE: _("Create invoice"),
        OrderEventKind.CREDIT_NOTE: _("Create credit note"),
        OrderEventKind.CORRECT_CUSTOMER: _("Delete customer data"),
    }
    return labels.get(OrderEventKind(kind), "") if kind else ""


def get_shipment_status_label(status: str) -> str:
    labels = {
        ShipmentStatus.READY: _("ready for pickup"),
        ShipmentStatus.SHIPPED: _("shipped"),
        ShipmentStatus.DELIVERED: _("delivered"),
    }
    return labels.get(ShipmentStatus(status), status)


def get_unavailable_label(reason: str) -> str:
    """Return why an item was not quoted as requested."""
    labels = {
        quotes.UNKNOWN_SKU: _("not sold by this shop"),
        quotes.NO_PRICE: _("price on request"),
        quotes.SOLD_OUT: _("sold out"),
        quotes.LIMITED_STOCK: _("limited stock"),
        quotes.MINIMUM_QUANTITY: _("minimum quantity applies"),
        quotes.QUANTITY_STEP: _("rounded up to a quantity that is sold"),
        quotes.OTHER_CURRENCY: _("sold in another currency"),
    }
    return labels.get(reason, reason)


def describe_event(order: OrderState, event: OrderEvent) -> str:
    """Describe an order event for display, without saying who sent it or quoting its text."""
    body = event.body
    match event.kind:
        case OrderEventKind.REQUEST_QUOTE:
            return _("Quote requested") if "rfq" in body else _("Checkout started")
        case OrderEventKind.QUOTE:
            quote = cast("QuoteBody", body)
            lowest_minor = min(
                (compute_quote_total(quote, number).total_minor for number in range(len(quote["shipping_methods"]))),
                default=0,
            )
            return _(
                "Price and availability confirmed, from {amount}", amount=format_money(lowest_minor, body["currency"])
            )
        case OrderEventKind.PLACE_ORDER:
            return _("Order placed for {amount}", amount=_format_amount(order, body["total_minor"]))
        case OrderEventKind.ACCEPT:
            return _("Accepted as order {number}", number=body["number"]) + _format_partial_suffix(order, body)
        case OrderEventKind.CANCEL:
            return _("Canceled") + _format_partial_suffix(order, body) + _format_remaining_suffix(order, event)
        case OrderEventKind.AMEND | OrderEventKind.REJECT_AMENDMENT:
            return _describe_amendment(order, event)
        case OrderEventKind.SHIPMENT:
            return _describe_shipment(order, body)
        case OrderEventKind.RECEIVE:
            return _("Received") + _format_partial_suffix(order, body)
        case OrderEventKind.REQUEST_RETURN:
            return _("Return requested") + _format_partial_suffix(order, body)
        case OrderEventKind.WITHDRAW:
            return (
                _("Withdrawn from the contract")
                + _format_partial_suffix(order, body)
                + _format_remaining_suffix(order, event)
            )
        case OrderEventKind.RECEIVE_RETURN if body.get("text") in EXPIRY_MESSAGES:
            return _("Canceled")
        case OrderEventKind.RECEIVE_RETURN:
            label = _("Canceled") if uncollected.is_unpacking(order, event) else _("Return received")
            return label + _format_partial_suffix(order, body)
        case OrderEventKind.INVOICE if body.get("receipt"):
            return _("Receipt {number}", number=body["number"])
        case OrderEventKind.INVOICE:
            return _("Invoice {number}", number=body["number"])
        case OrderEventKind.CREDIT_NOTE:
            return _("Credit note {number}", number=body["number"])
        case OrderEventKind.REPORT_PAYMENT if "credited_minor" in body:
            return _("Refund of {amount} received", amount=_format_amount(order, body["credited_minor"]))
        case OrderEventKind.REPORT_PAYMENT:
            sent_minor = body.get("debited_minor", body["amount_minor"])
            return _("Payment of {amount} sent", amount=_format_amount(order, sent_minor))
        case OrderEventKind.CONFIRM_PAYMENT:
            return _("Payment of {amount} received", amount=_format_payment(order, body))
        case OrderEventKind.PAYMENT_RECEIPT | OrderEventKind.CONFIRM_REMITTANCE | OrderEventKind.CONFIRM_REPAYMENT:
            return _describe_collecting(order, event)
        case OrderEventKind.REFUND:
            return _describe_refund(order, event)
        case OrderEventKind.COMMENT if is_ready_notice(event):
            return _("Ready for pickup")
        case OrderEventKind.COMMENT if day := get_new_day(event):
            return _("Moved to {day}", day=i18n.format_day(day))
        case OrderEventKind.PAYMENT_LINK:
            return _("Payment link for {amount}", amount=_format_amount(order, body["amount_minor"]))
    return _(_EVENT_LABELS[event.kind].id) if event.kind in _EVENT_LABELS else _("Unknown event")


def get_event_text(event: OrderEvent) -> str:
    """Return an event's free text, translating automatic rejection messages."""
    texts = (event.body.get(name) for name in ("text", "reason"))
    return "\n".join(automatic_texts.translate_text(text) for text in texts if isinstance(text, str))


def describe_rejection(reason: RejectionReason | None) -> str:
    """Explain why an order event was rejected; "" if it was applied."""
    if reason is None:
        return ""
    labels = {
        RejectionReason.INVALID_TRANSITION: _("Ignored: not possible in the order's status at the time."),
        RejectionReason.QUOTE_MISMATCH: _("Ignored: the quote had changed."),
        RejectionReason.TOTAL_MISMATCH: _("Ignored: the total did not match."),
        RejectionReason.LIMIT_EXCEEDED: _("Ignored: the quantity or amount was too high."),
    }
    return labels.get(reason, _("Ignored: it conflicts with earlier events."))


def describe_action_error(code: str) -> str:
    """Return the user message for a rejected order action, or "" if the error's own message should be shown."""
    labels = {
        RejectionReason.INVALID_TRANSITION.value: _("This order has changed. Check its current status."),
        RejectionReason.QUOTE_MISMATCH.value: _("There is a newer quote. Please review it first."),
        RejectionReason.LIMIT_EXCEEDED.value: _("This exceeds the quantity or amount remaining on this order."),
    }
    return labels.get(code, "")


def describe_pending_delivery(delivery: OutboxEntry, name: str, *, is_cut_off: bool) -> Message:
    """Describe why a message is undelivered, and since when. A node that is cut off does not blame the recipient."""
    if is_cut_off:
        return Message(
            "Queued for {name} since {since:datetime}: this node is cut off from the co-op.",
            name=name,
            since=delivery.since_ms,
        )
    if not delivery.attempts:
        return Message("Sending an update to {name} (queued {since:datetime}).", name=name, since=delivery.since_ms)
    failure = delivery.last_error.partition(":")[0]
    summary = Message(
        "Not yet delivered to {name} (since {since:datetime}): {reason}.",
        name=name,
        since=delivery.since_ms,
        reason=_DELIVERY_ERRORS.get(failure, delivery.last_error.rstrip(".")),
    )
    if not delivery.relay_count:
        return summary
    relay_note = ngettext(
        "{number} other member holds an encrypted copy until delivery.",
        "{number} other members hold an encrypted copy until delivery.",
        delivery.relay_count,
    )
    return Message("{summary} {note}", summary=summary, note=relay_note)


def format_notification(kind: str, side: str, *, number: str, name: str) -> str:
    """Return a one-sentence notification that names neither the goods nor the buyer.

    *side* is the recipient, *name* the selling shop and *number* the order number, if there is one.
    """
    if side != OrderSide.SELLER:
        order_label = _("your order {number}", number=number) if number else _("your order")
        return _build_notifications(name, order_label)[OrderSide.BUYER][kind].translate()
    if kind == OrderEventKind.PLACE_ORDER and not number:
        return _("A new order is waiting for your confirmation.")
    order_label = _("Order {number}", number=number) if number else _("An order")
    return _build_notifications(name, order_label, number)[OrderSide.SELLER][kind].translate()


def format_line_quantities(order: OrderState, rows: Iterable[tuple[int, Quantity]]) -> str:
    """Format quantities as "2 × Flour, 1.5 kg Plums", abbreviating long lists."""
    lines = translate_deposits(line.quoted for line in order.lines)
    return _format_items((lines[number], quantity) for number, quantity in rows)


def translate_deposits(lines: Iterable[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    """Translate the titles of deposits, which are signed in English. Each follows the line of its goods."""
    translated: list[Mapping[str, Any]] = []
    for line in lines:
        is_deposit = line.get("deposit") and translated
        translated.append(
            {**line, "title": _("Deposit: {title}", title=translated[-1]["title"])} if is_deposit else line
        )
    return translated


def _format_items(rows: Iterable[tuple[Mapping[str, Any], Quantity]]) -> str:
    items = [format_sale_item(line, quantity) for line, quantity in rows]
    if len(items) > _MAX_TITLES + 1:
        hidden_count = len(items) - _MAX_TITLES
        items[_MAX_TITLES:] = [ngettext("{number} more", "{number} more", hidden_count)]
    return ", ".join(items)


def _describe_refund(order: OrderState, event: OrderEvent) -> str:
    amount = _format_payment(order, event.body)
    if is_via_collector(order, event.body):
        return _("Refund of {amount} approved, to be paid by the collecting shop", amount=amount)
    return _("Refunded {amount}", amount=amount)


def _describe_collecting(order: OrderState, event: OrderEvent) -> str:
    if event.kind is OrderEventKind.PAYMENT_RECEIPT:
        receipts = iter_events(order, OrderEventKind.PAYMENT_RECEIPT)
        first = next((row for row in receipts if row.body["total_minor"] == event.body["total_minor"]), event)
        if first.message != event.message:
            return _("The collecting shop has paid a refund for this cart")
        amount = _format_amount(order, event.body["total_minor"])
        return _("Receipt from the collecting shop: {amount} paid in all", amount=amount)
    amount = _format_amount(order, event.body["amount_minor"])
    if event.kind is OrderEventKind.CONFIRM_REMITTANCE:
        return _("The collecting shop has passed on {amount}", amount=amount)
    return _("The collecting shop has got {amount} back from the seller", amount=amount)


def _describe_amendment(order: OrderState, event: OrderEvent) -> str:
    body = event.body
    if event.kind is OrderEventKind.REJECT_AMENDMENT:
        return _("Change declined") if event.side is OrderSide.BUYER else _("Change withdrawn")
    total = _format_amount(order, body["total_minor"])
    label = (
        _("Change proposed, new total {amount}", amount=total)
        if event.is_proposal and ("shortage" in body or not is_entered_by_seller(order))
        else _("Order changed, new total {amount}", amount=total)
    )
    changed = [
        {**order.lines[change["line"]].quoted, "quantity": change["quantity"]}
        for change in body.get("changes", ())
        if "quantity" in change and change["line"] < len(order.lines)
    ]
    added = translate_deposits(body.get("additions", ()))
    items = _format_items((line, decode_decimal(line["quantity"])) for line in (*changed, *added))
    return f"{label}: {items}" if items else label


def _describe_shipment(order: OrderState, body: EventBody) -> str:
    number = body["shipment"]
    if order.shipping_method is not None and order.shipping_method["kind"] == ShippingKind.NONE:
        return _("Delivered")
    label = {
        ShipmentStatus.READY: _("Shipment {number} is ready for pickup", number=number),
        ShipmentStatus.SHIPPED: _("Shipment {number} is on its way", number=number),
        ShipmentStatus.DELIVERED: _("Shipment {number} was delivered", number=number),
    }[ShipmentStatus(body["status"])]
    if body["status"] == ShipmentStatus.READY and get_carrier_id(order):
        label = _("Shipment {number} is packed for delivery", number=number)
    return label + _format_partial_suffix(order, body)


def _format_partial_suffix(order: OrderState, body: EventBody) -> str:
    """Return a suffix listing the affected items, or "" if the event covers the whole order."""
    rows = [
        (number, decode_decimal(quantity)) for number, quantity in body.get("lines", ()) if number < len(order.lines)
    ]
    is_all = sorted(rows) == [
        (number, decode_decimal(line.quoted["quantity"])) for number, line in enumerate(order.lines)
    ]
    return f": {format_line_quantities(order, rows)}" if rows and not is_all else ""


def _format_remaining_suffix(order: OrderState, event: OrderEvent) -> str:
    """Return a suffix with what the buyer wants to keep, which explains why two cancellations may not add up."""
    if event.reason is not None or not can_state_remaining(order, event.side, event.body):
        return ""
    rows = [(number, decode_decimal(quantity)) for number, quantity in event.body.get("remaining", ()) if quantity]
    return " " + _("(to keep: {items})", items=format_line_quantities(order, rows)) if rows else ""


def _format_payment(order: OrderState, body: EventBody) -> str:
    if "currency" in body:
        return format_money(body["amount_minor"], body["currency"])
    return _format_amount(order, body["amount_minor"])


def _format_amount(order: OrderState, amount_minor: int) -> str:
    return format_money(amount_minor, order.currency) if order.currency else str(amount_minor)
