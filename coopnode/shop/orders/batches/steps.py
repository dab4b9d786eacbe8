"""The steps of bulk actions, on one sale. Each raises InvalidInputError where a person has to look at the order."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from msgspec import Struct
from msgspec.structs import replace

from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import _
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import Quantity, encode_decimal
from coopnode.protocol.orders.events import OrderEventKind, PaymentKind, ShipmentStatus, ShippingKind
from coopnode.protocol.orders.group_buys import is_group_buy_share
from coopnode.protocol.orders.invoices import list_invoices_to_credit
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.totals import is_deposit
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.orders import (
    automatic_texts,
    customer_accounts,
    debt_controls,
    descriptions,
    handlers,
    operations,
    seller_automation,
    sending,
    staff_orders,
    uncollected,
)
from coopnode.shop.orders.amendments import substitutes
from coopnode.shop.orders.amendments.operations import offer_substitute
from coopnode.shop.orders.amendments.rpc_schemas import OrderChanges
from coopnode.shop.orders.amendments.weights import find_ready_notice, list_unweighed_lines
from coopnode.shop.orders.batches.lists import is_total_final, list_open_shipments
from coopnode.shop.orders.batches.rpc_schemas import BulkStep
from coopnode.shop.orders.rpc_schemas import CloseOrder
from coopnode.shop.payments import status as payment_status
from coopnode.shop.payments.joint import find_joint_payment
from coopnode.shop.shipping.order_days import get_delivery_day

MAX_REASON_BYTES = 500
"""The limit of the `reason` of an event."""


class BulkSale(Struct, frozen=True):
    """One sale as it was before the step, with what the user entered for all of them."""

    tx: Transaction
    context: NodeContext
    thread_id: bytes
    order: OrderState
    text: str = ""
    new_date: str = ""
    restock: bool = True
    paid_by: str = ""
    expected_minor: int | None = None

    @property
    def buyer_locale(self) -> str:
        """The locale in which to write to the buyer."""
        return i18n.parse_locale((self.order.request or {}).get("language", ""), self.context.config.language)

    def send(self, kind: OrderEventKind, **fields: object) -> None:
        """Send an event as the seller, without its empty fields. Raises InvalidInputError."""
        filled = {name: value for name, value in fields.items() if value != ""}
        mailbox = MessageBox(self.tx, self.context)
        with debt_controls.checking_debt(self.tx, self.context, self.thread_id):
            operations.send_order_event(mailbox, self.thread_id, OrderSide.SELLER, kind, filled)


def remove_missing(missing: Mapping[int, Quantity], sale: BulkSale) -> None:
    """Take quantities, by line, out of an order. A waiting one is accepted with the rest, which is then its own."""
    with i18n.use_locale(sale.buyer_locale):
        reason = sale.text or _("Sorry, we have run short.")
    if sale.order.number:
        lines = [[number, encode_decimal(quantity)] for number, quantity in missing.items()]
        sale.send(OrderEventKind.CANCEL, lines=lines, reason=reason, restock=False)
        return
    if stays_on_hold(sale, missing):
        raise InvalidInputError("It is on hold and cannot be supplied in full. Open it to accept a part or reject it.")
    if rest := _get_rest(sale.order, missing):
        _accept(sale, lines=[[number, encode_decimal(quantity)] for number, quantity in rest.items()], text=reason)
    else:
        sale.send(OrderEventKind.REJECT, reason=reason)


def substitute_missing(missing: Mapping[int, Quantity], sku: str, sale: BulkSale, *, keep_selling: bool) -> None:
    """Propose the same quantity of the product *sku* in place of what is missing, by line."""
    if not sale.order.number:
        raise InvalidInputError("It was not accepted yet.")
    missing_sku = sale.order.lines[min(missing)].quoted["sku"]
    quantity = sum(missing.values())
    offered = substitutes.get_offered_quantities(sale.order, missing_sku, keep_selling=keep_selling)
    offered[missing_sku] -= quantity
    offered[sku] = offered.get(sku, 0) + quantity
    with i18n.use_locale(sale.buyer_locale):
        notice = _("We have run short and offer a substitute. If you decline, only the missing items are canceled.")
    changes = OrderChanges(
        quantities=list(offered.items()),
        reason=f"{notice} {sale.text}".strip().encode()[:MAX_REASON_BYTES].decode(errors="ignore"),
    )
    offer_substitute(MessageBox(sale.tx, sale.context), sale.thread_id, changes, keep_selling=keep_selling)


def stays_on_hold(sale: BulkSale, missing: Mapping[int, Quantity]) -> bool:
    """Return whether what is left of a waiting order needs review, so that a shortage must not promise it."""
    lines = [
        sale.order.lines[number].quoted | {"quantity": encode_decimal(quantity)}
        for number, quantity in _get_rest(sale.order, missing).items()
    ]
    return bool(lines) and seller_automation.is_on_hold(sale.tx, sale.context, sale.thread_id, sale.order, lines)


def _get_rest(order: OrderState, missing: Mapping[int, Quantity]) -> dict[int, Quantity]:
    return {
        number: quantity
        for number, line in enumerate(order.lines)
        if not is_deposit(line.quoted) and (quantity := line.ordered - missing.get(number, 0))
    }


def announce_shortage(sale: BulkSale) -> None:
    """Tell the buyer of a waiting order, once, so that they do not pay. From then on, only the seller can accept it."""
    for text in (automatic_texts.RUN_SHORT, sale.text):
        if text and not seller_automation.was_told(sale.order, text):
            sale.send(OrderEventKind.COMMENT, text=text)


def _take_next_step(sale: BulkSale) -> None:
    if sale.order.status is OrderStatus.ORDERED:
        _accept(sale)
    elif find_ready_notice(sale.order):
        _deliver(sale)
    elif sale.order.status is OrderStatus.ACCEPTED:
        _ship(sale)
    elif sale.order.status is OrderStatus.SHIPPED and list_open_shipments(sale.order):
        _deliver(sale)
    else:
        _complete(sale)


def _accept(sale: BulkSale, **fields: object) -> None:
    if sale.order.status is not OrderStatus.ORDERED:
        raise InvalidInputError("It is not waiting to be accepted. Status: {label}.", label=_get_label(sale.order))
    if sale.order.exemption_category:
        raise InvalidInputError("No tax is charged on it. Open the order to check the exemption first.")
    if _lacks_credit(sale):
        raise InvalidInputError("The customer has too little credit. Open the order to accept it anyway.")
    sale.send(OrderEventKind.ACCEPT, **fields)


def _lacks_credit(sale: BulkSale) -> bool:
    """Return whether accepting a waiting order would lend more than the seller has agreed to."""
    order = sale.order
    if order.balance_due_minor <= 0:
        return False
    if seller_automation.is_credit_to_suspended_member(sale.context, order):
        return True
    accounts = customer_accounts.get_accounts(sale.tx)
    mailbox = MessageBox(sale.tx, sale.context)
    return payment_status.is_on_account(order) and not accounts.grant_credit(mailbox, sale.thread_id, order)


def _ship(sale: BulkSale) -> None:
    _fulfill(sale, ShipmentStatus.READY if _is_pickup(sale.order) else ShipmentStatus.SHIPPED)


def _mark_ready(sale: BulkSale) -> None:
    if not _is_pickup(sale.order):
        raise InvalidInputError("It is not picked up. Mark it as shipped instead.")
    _fulfill(sale, ShipmentStatus.READY)


def _deliver(sale: BulkSale) -> None:
    shipments = list_open_shipments(sale.order)
    for shipment in shipments:
        sale.send(OrderEventKind.SHIPMENT, shipment=shipment.number, status=ShipmentStatus.DELIVERED.value)
    if not shipments or find_ready_notice(sale.order):
        _fulfill(sale, ShipmentStatus.DELIVERED)


def _fulfill(sale: BulkSale, status: ShipmentStatus) -> None:
    _require_acceptance(sale.order)
    goods = [line.quoted for line in sale.order.lines if line.unfulfilled]
    if not goods:
        raise InvalidInputError("It has nothing to ship. Status: {label}.", label=_get_label(sale.order))
    if any("fulfillment" in line for line in goods):
        raise InvalidInputError("It has a digital product or a service. Open the order to deliver it.")
    if sale.order.pending_amendment is not None:
        raise InvalidInputError("The customer has not answered your proposed change. Wait, or withdraw it first.")
    can_weigh_later = status is ShipmentStatus.READY and not is_group_buy_share(sale.order)
    if list_unweighed_lines(sale.order) and not can_weigh_later:
        raise InvalidInputError("It is billed by final weight. Open the order to enter the weights.")
    operations.require_payment(sale.order)
    if can_weigh_later:
        operations.mark_ready(MessageBox(sale.tx, sale.context), sale.thread_id, {"status": status.value})
    else:
        sale.send(OrderEventKind.SHIPMENT, status=status.value)


def _deliver_paid(sale: BulkSale) -> None:
    _require_final_total(sale.order)
    joint = find_joint_payment(sale.tx, sale.context, sale.order) if sale.order.is_collected else None
    if payment_status.is_settled_separately(joint or sale.order):
        raise InvalidInputError("It is not paid on delivery. Mark it as handed over instead.")
    _confirm_payment(replace(sale, paid_by=sale.paid_by or "cash"))
    _deliver(replace(sale, order=operations.load_order(sale.tx, sale.thread_id)))


def _require_final_total(order: OrderState) -> None:
    if order.pending_amendment is not None:
        raise InvalidInputError("The customer has not answered your proposed change. Wait, or withdraw it first.")
    if not is_total_final(order):
        raise InvalidInputError("It is billed by final weight. Open the order to enter the weights.")


def _confirm_payment(sale: BulkSale) -> None:
    order = sale.order
    joint = find_joint_payment(sale.tx, sale.context, order) if order.is_collected else None
    if sale.expected_minor not in (None, (joint or order).balance_due_minor):
        raise InvalidInputError("The amount due has changed. Open the order to enter what you received.")
    is_in_person = payment_status.is_paid_in_person(joint or order)
    if is_in_person:
        _require_final_total(order)
    if joint is not None and (is_in_person or sale.expected_minor is not None):  # the amount on the driver's list
        whole_cart = BulkSale(sale.tx, sale.context, joint.history[0].message.thread_id, joint)
        whole_cart.send(OrderEventKind.CONFIRM_PAYMENT, method=sale.paid_by or "cash")
        return
    due_minor = payment_status.get_amount_due_minor(order)
    if not due_minor:
        raise InvalidInputError("The customer owes nothing on this order.")
    if not sale.paid_by:
        _refuse_card(order)
    reported_minor = max(order.reported_paid_minor - order.paid_minor, 0)
    if reported_minor not in (0, due_minor) or due_minor != order.balance_due_minor:
        raise InvalidInputError("Another amount was reported or invoiced. Open the order to enter what you received.")
    # On a collected order, a method would say that the money has bypassed the collector.
    sale.send(OrderEventKind.CONFIRM_PAYMENT, amount_minor=due_minor, method="" if order.is_collected else sale.paid_by)


def _refund(sale: BulkSale) -> None:
    if payment_status.get_balance_minor(sale.order) >= 0:
        raise InvalidInputError("No refund is due on it.")
    _refuse_card(sale.order)
    sale.send(OrderEventKind.REFUND, method="" if sale.order.is_collected else sale.paid_by)


def _refuse_card(order: OrderState) -> None:
    if payment_status.get_payment_kind(order) is PaymentKind.STRIPE:
        raise InvalidInputError("It is paid by card. Open the order to check or refund the payment.")


def _complete(sale: BulkSale) -> None:
    order = sale.order
    _require_status(order, OrderStatus.SHIPPED, OrderStatus.RECEIVED)
    if payment_status.is_paid_in_person(order) and order.balance_due_minor > 0:
        raise InvalidInputError("Record its payment first.")
    if order.dispute or any(line.returning for line in order.lines):
        raise InvalidInputError("It has an open complaint or return. Open the order to answer it.")
    sale.send(OrderEventKind.COMPLETE)


def _move(sale: BulkSale) -> None:
    order = sale.order
    if order.status is not OrderStatus.SHIPPED or not list_open_shipments(order):
        _require_status(order, OrderStatus.ORDERED, OrderStatus.ACCEPTED)
    if get_delivery_day(order)[0] == sale.new_date:
        raise InvalidInputError("It is already on that day.")
    with i18n.use_locale(sale.buyer_locale):
        notice = _("Your order has been moved to {day}.", day=i18n.format_day(sale.new_date))
    mailbox = MessageBox(sale.tx, sale.context)
    seller_automation.require_recovered(mailbox, sale.thread_id)
    body = {
        "event": OrderEventKind.COMMENT.value,
        "text": f"{notice} {sale.text}".strip(),
        "delivery_date": sale.new_date,
    }
    with sending.checking_event():
        sending.send_event(mailbox, order, OrderSide.SELLER, body)


def _cancel(sale: BulkSale) -> None:
    _require_status(sale.order, OrderStatus.ORDERED, OrderStatus.ACCEPTED)
    if sale.order.number:
        sale.send(OrderEventKind.CANCEL, reason=sale.text, restock=sale.restock)
    else:
        sale.send(OrderEventKind.REJECT, reason=sale.text)


def _close_uncollected(sale: BulkSale) -> None:
    _require_acceptance(sale.order)
    if not _is_pickup(sale.order) or not uncollected.has_goods_in_shop(sale.order):
        raise InvalidInputError("This step does not apply to it. Status: {label}.", label=_get_label(sale.order))
    today = i18n.to_date(sale.context.env.now_ms(), sale.context.config.zone)
    if get_delivery_day(sale.order)[0] > today.isoformat():
        raise InvalidInputError("Its pickup day has not come yet.")
    request = CloseOrder(
        sale.thread_id.hex(), not_collected=True, only_before_handover=True, no_restock=not sale.restock
    )
    staff_orders.close_order(sale.tx, sale.context, request)


def _invoice(sale: BulkSale) -> None:
    _require_acceptance(sale.order)
    if payment_status.is_invoiced_monthly(sale.order):
        raise InvalidInputError("It goes on the customer's monthly invoice.")
    sale.send(OrderEventKind.INVOICE)


def _credit(sale: BulkSale) -> None:
    """Issue all credit notes that are due. Each corrects only one invoice."""
    sale.send(OrderEventKind.CREDIT_NOTE)
    for _invoice_left in sale.order.invoices[1:]:
        if list_invoices_to_credit(operations.load_order(sale.tx, sale.thread_id)):
            sale.send(OrderEventKind.CREDIT_NOTE)


def _require_acceptance(order: OrderState) -> None:
    if order.status is OrderStatus.ORDERED:
        raise InvalidInputError("Accept it first.")


def _require_status(order: OrderState, *statuses: OrderStatus) -> None:
    if order.status not in statuses:
        raise InvalidInputError("This step does not apply to it. Status: {label}.", label=_get_label(order))


def _is_pickup(order: OrderState) -> bool:
    return (order.shipping_method or {}).get("kind") == ShippingKind.PICKUP


def _get_label(order: OrderState) -> str:
    return descriptions.get_status_label(handlers.get_display_status(order))


STEPS: dict[BulkStep, Callable[[BulkSale], None]] = {
    BulkStep.NEXT: _take_next_step,
    BulkStep.ACCEPT: _accept,
    BulkStep.SHIP: _ship,
    BulkStep.READY: _mark_ready,
    BulkStep.DELIVER: _deliver,
    BulkStep.DELIVER_PAID: _deliver_paid,
    BulkStep.CONFIRM_PAYMENT: _confirm_payment,
    BulkStep.COMPLETE: _complete,
    BulkStep.INVOICE: _invoice,
    BulkStep.REMIND: lambda sale: sale.send(OrderEventKind.PAYMENT_REMINDER, text=sale.text),
    BulkStep.COMMENT: lambda sale: sale.send(OrderEventKind.COMMENT, text=sale.text),
    BulkStep.MOVE: _move,
    BulkStep.CANCEL: _cancel,
    BulkStep.NOT_COLLECTED: _close_uncollected,
    BulkStep.RECEIVE_RETURN: lambda sale: sale.send(OrderEventKind.RECEIVE_RETURN),
    BulkStep.CREDIT: _credit,
    BulkStep.REFUND: _refund,
}
