"""Commissions that a seller owes to the storefront that referred a buyer. Both members record them.

The rate is part of the signed quote, and the amount follows from the order's state. If the order was placed through
another node than the storefront's, the seller reports each change to the storefront by message.
"""

from __future__ import annotations

from coopnode.modules.storefronts.tables import CommissionRow, StorefrontTable
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders.commissions import (
    COMMISSION,
    calculate_commission_minor,
    calculate_due_commission_minor,
    derive_commission_thread_id,
)
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.treasury import sales
from coopnode.shop.payments.status import iter_events


def record_commission(tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState) -> None:
    """Store an order's commission if this member earns or owes it, and count it for this member's storefront."""
    referrer = (order.request or {}).get("referrer")
    if order.number and referrer is not None and referrer["member"] == context.member_id:
        tx.table(StorefrontTable).add_order(thread_id, referrer["storefront"], context.env.now_ms())
    commission = _get_commission(order, thread_id)
    if commission is not None and context.member_id in (commission.seller, commission.curator):
        tx.table(StorefrontTable).save_commission(commission)


def report_commission(mailbox: MessageBox, thread_id: bytes, order: OrderState) -> None:
    """As the seller, report an order's commission to the owner of the storefront that referred the buyer.

    Nothing is sent if the owner's node placed the order and so derives the amount itself.
    """
    commission = _get_commission(order, thread_id)
    if commission is None or commission.curator == get_party_member_id(order.buyer):
        return
    body = {
        "order": thread_id,
        "number": commission.order_number,
        "storefront": commission.storefront,
        "currency": commission.currency,
        "amount_minor": commission.amount_minor,
        "due": commission.is_due,
        **({"on_statement": True} if commission.on_statement else {}),
        **({"unconfirmed_minor": commission.unconfirmed_minor} if commission.unconfirmed_minor else {}),
    }
    commission_thread_id = derive_commission_thread_id(thread_id, commission.seller, commission.curator)
    sent = load_thread(mailbox.tx, commission_thread_id).by_author.get(messages.make_party_id(commission.seller), ())
    if not sent or sent[-1].body != body:
        mailbox.send(COMMISSION, body, thread_id=commission_thread_id, to=[messages.make_party_id(commission.curator)])


def _get_commission(order: OrderState, thread_id: bytes) -> CommissionRow | None:
    """Return an order's commission, or None if there is none or the order is not yet accepted."""
    recipient = (order.quote or {}).get("commission")
    if recipient is None or (accrual_ms := sales.get_accrual_ms(order)) is None:
        return None
    latest_ms = max(event.message.sent_at_ms for event in order.history)
    due_minor = calculate_due_commission_minor(order)
    # It belongs to the month of the payment, since an earlier month may have been billed.
    paid_ms = next((event.message.sent_at_ms for event in iter_events(order, OrderEventKind.CONFIRM_PAYMENT)), 0)
    is_due = due_minor > 0 or order.refunded_minor > 0 or (order.paid_minor > 0 and not order.total.total_minor)
    return CommissionRow(
        get_party_member_id(order.seller),
        thread_id,
        recipient["member"],
        recipient["storefront"],
        order.number,
        order.currency,
        due_minor if is_due else calculate_commission_minor(order),
        is_due,
        max(accrual_ms, paid_ms) if is_due else latest_ms,
        on_statement=bool(recipient.get("on_statement")),
        unconfirmed_minor=calculate_commission_minor(order) - due_minor if is_due else 0,
    )
