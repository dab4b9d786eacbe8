"""Set up payment methods, record payments and read their state."""

from __future__ import annotations

from typing import Any

from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.payments.recording import PaymentOutcome, ReportedTransaction, record_payment
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc

DAY_MINUTES = 24 * 60

IBAN = "DE89370400440532013000"
OTHER_IBAN = "DE02120300000000202051"


def add_method(shop: OrderEnvironment, kind: str, **settings: Any) -> None:
    shop.net.run_operation("anna", rpc(AddPaymentMethod), method={"kind": kind, **settings})


def record(
    shop: OrderEnvironment, order: str, payment_id: str, amount_minor: int, currency: str = "EUR", by: str = "anna"
) -> PaymentOutcome:
    def action(tx: Transaction, context: NodeContext) -> PaymentOutcome:
        mailbox = MessageBox(tx, context)
        payment = ReportedTransaction(payment_id, amount_minor, currency, "transfer")
        return record_payment(mailbox, bytes.fromhex(order), payment)

    return PaymentOutcome(shop.post.execute(by, action))


def get_state(shop: OrderEnvironment, order: str) -> tuple[str, int]:
    """Return the payment status and the balance, on which both sides must agree."""
    seller = shop.view_order("anna", order)
    buyer = shop.view_order("bert", order)
    assert (seller["payment"], seller["balance_due"]) == (buyer["payment"], buyer["balance_due"])
    return seller["payment"]["status"], seller["balance_due"]["minor"]
