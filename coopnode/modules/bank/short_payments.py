"""Accept a transfer that is a little short as full payment, by a discount with its credit note."""

from __future__ import annotations

from coopnode.modules.bank import service
from coopnode.modules.bank.invoice_numbers import InvoiceIndex
from coopnode.modules.bank.rpc_schemas import TransactionStatus
from coopnode.modules.bank.service import ReviewReason
from coopnode.modules.bank.tables import BankTransactionRow, BankTransactionTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND, OrderEventKind
from coopnode.protocol.orders.invoices import list_invoices_to_credit
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders.amendments.operations import send_amendment
from coopnode.shop.orders.amendments.rpc_schemas import OrderChanges
from coopnode.shop.orders.operations import send_order_event
from coopnode.shop.payments.recording import load_sale
from coopnode.shop.payments.status import get_amount_due_minor, is_joint_payment

MAX_SHORTFALL_PERCENT = 10


def plan_discounts(
    tx: Transaction, context: NodeContext, row: BankTransactionRow, invoices: InvoiceIndex
) -> dict[bytes, int]:
    """Spread a small shortfall over a transfer's sales in proportion, or return {}. Raises NodeError."""
    if row.status == TransactionStatus.MATCHED:
        allocations = service.list_current_allocations(tx, row.id)
        sales = [item.thread_id for item in allocations if item.outcome != service.PURCHASE]
    elif row.review_reason in (ReviewReason.OTHER_AMOUNT, ReviewReason.SEVERAL_ORDERS):
        sales = [*service.find_sales(tx, row.remittance), *invoices.get_owed(invoices.search(row.remittance))]
    else:
        return {}
    owed = {}
    for thread_id in sales:
        order = load_sale(tx, context, thread_id)
        # A discount would replace a proposed change, and would spread to goods that are not invoiced yet.
        if (
            order.currency != row.currency
            or is_joint_payment(order)
            or order.pending_amendment
            or get_amount_due_minor(order) != order.balance_due_minor
        ):
            return {}
        owed[thread_id] = order.balance_due_minor + sum(service.list_recorded(order, row))
    total_minor = sum(owed.values())
    discounts = {}
    left_minor = total_minor - row.amount_minor
    if not 0 < left_minor * 100 <= total_minor * MAX_SHORTFALL_PERCENT:
        return {}
    for thread_id in filter(owed.get, owed):
        discounts[thread_id] = left_minor * owed[thread_id] // total_minor
        left_minor = left_minor - discounts[thread_id]
        total_minor = total_minor - owed[thread_id]
    return discounts


def settle_sale(mailbox: MessageBox, row: BankTransactionRow, thread_id: bytes, discount_minor: int) -> None:
    """Pay a sale from a transfer except for a discount, and grant that. Raises NodeError."""
    order = load_sale(mailbox.tx, mailbox.context, thread_id)
    if missing_minor := order.balance_due_minor - discount_minor:
        service.allocate(mailbox, row, thread_id, order, missing_minor)
    if discount_minor:
        # The price fell on the day of the payment, which an automatic credit note would not state.
        mailbox.paused_threads.add(thread_id)
        send_amendment(mailbox, thread_id, OrderChanges(discount_minor=discount_minor))
        for invoice in list_invoices_to_credit(load_sale(mailbox.tx, mailbox.context, thread_id)):
            fields = {"invoice": invoice.number, "booked_ms": service.get_booked_ms(mailbox.context, row)}
            send_order_event(mailbox, thread_id, OrderSide.SELLER, OrderEventKind.CREDIT_NOTE, fields)
        mailbox.paused_threads.remove(thread_id)
        mailbox.dispatch(ORDER_MESSAGE_KIND, thread_id)
    mailbox.tx.table(BankTransactionTable).set_outcome(row.id, thread_id, service.SETTLED)
