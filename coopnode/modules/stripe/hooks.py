"""What keeps card payments switched on."""

from __future__ import annotations

from coopnode.common.i18n import Message
from coopnode.modules.stripe.service import STRIPE_JOB
from coopnode.node.state import hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import PaymentKind
from coopnode.shop.payments.methods import load_payment_methods


@hooks.list_obligations.implement
def list_obligations(tx: Transaction, context: NodeContext) -> list[Message]:
    """Name the methods on offer, and count the orders that may still be paid, refunded or disputed."""
    methods = (method for method in load_payment_methods(tx) if method.kind == PaymentKind.STRIPE)
    obligations = [Message("Payment method: {name}", name=method.name) for method in methods]
    if count := tx.jobs.count(kind=STRIPE_JOB):
        obligations.append(Message("Orders that are still checked with Stripe: {count}", count=count))
    return obligations
