"""What the shop knows of joint payments, in which a buyer pays this site once for several sellers' orders.

A joint payment is kept as an order of this node with itself, with a line for each order that it covers. Bank imports,
payment providers, backups and proofs thus work on it as they are. It is never accepted, and so is never a sale.
A module implements the hooks. See protocol/spec/collecting.md.
"""

from __future__ import annotations

from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders.bodies import QuotedPayment
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.payments import status

APPROVAL_DAYS = 7
"""How long a joint payment waits for the buyer to approve a changed order."""


def find_joint_payment(tx: Transaction, context: NodeContext, order: OrderState) -> OrderState | None:
    """Return the joint payment that an order's buyer has chosen, if this node collects it."""
    payment_id = status.get_joint_payment_id(order)
    if payment_id is None or get_party_member_id(order.buyer) != context.member_id:
        return None
    payment = reduce_thread(load_thread(tx, payment_id))
    return payment if payment and payment.placement else None


def get_due_ms(tx: Transaction, payment: OrderState) -> int | None:
    """Return the earliest due date of the orders that a joint payment has yet to pay, if they have one."""
    if payment.balance_due_minor <= 0:
        return None
    return min(filter(None, map(status.get_due_ms, _load_collected_orders(tx, payment))), default=None)


def get_postponed_minor(tx: Transaction, payment: OrderState) -> int:
    """Return the part of a joint payment's balance that the buyer is not asked for yet; 0 for any other order.

    That is the price of the orders with a shortage. They stay in the balance, so that money which is already on its way
    still pays them. A payment in person is collected only once, and so in full.
    """
    if not status.is_joint_payment(payment) or status.is_paid_in_person(payment):
        return 0
    short_orders = filter(status.is_held_for_stock, _load_collected_orders(tx, payment))
    return max(0, min(payment.balance_due_minor, sum(order.balance_due_minor for order in short_orders)))


def get_pending_refund_minor(tx: Transaction, payment: OrderState) -> int:
    """Return what a joint payment's orders no longer need, and their sellers have not refunded yet."""
    orders = _load_collected_orders(tx, payment)
    return sum(min(order.collected_minor, max(0, -status.get_balance_minor(order))) for order in orders)


def has_unpaid_order(tx: Transaction, payment: OrderState) -> bool:
    """Return whether any placed order of a joint payment lacks money."""
    return any(status.get_balance_minor(order) > 0 for order in _load_collected_orders(tx, payment))


def _load_collected_orders(tx: Transaction, payment: OrderState) -> list[OrderState]:
    orders = (reduce_thread(load_thread(tx, bytes.fromhex(line.quoted["sku"]))) for line in payment.lines)
    return [order for order in orders if order and order.is_collected]


@Hook
def quote_collection(
    tx: Transaction, context: NodeContext, order: OrderState, total_minor: int, currency: str
) -> QuotedPayment | None:
    """Return the payment method that lets the buyer's site collect this total for a sale, if it may."""


@Hook
def require_funds(tx: Transaction, context: NodeContext, order: OrderState) -> bool:  # type: ignore[empty-body]
    """Return whether a sale must wait until its collector has the money before it is accepted automatically."""


@Hook
def advance_joint_payment(tx: Transaction, mailbox: MessageBox, payment_id: bytes) -> None:
    """Act on a joint payment that has changed."""
