"""Accept a short transfer as full payment: offset the refunds that the payer has deducted, or grant a discount."""

from __future__ import annotations

from dataclasses import dataclass
from itertools import accumulate

from msgspec.structs import replace

from coopnode.modules.bank import service
from coopnode.modules.bank.duplicates import is_similar_name
from coopnode.modules.bank.invoice_numbers import InvoiceIndex
from coopnode.modules.bank.rpc_schemas import TransactionStatus
from coopnode.modules.bank.service import ReviewReason
from coopnode.modules.bank.tables import BankAllocationRow, BankTransactionRow, BankTransactionTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.invoices import list_invoices_to_credit
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders.amendments.operations import send_amendment
from coopnode.shop.orders.amendments.rpc_schemas import OrderChanges
from coopnode.shop.orders.loading import get_customer_id
from coopnode.shop.orders.operations import send_order_event
from coopnode.shop.orders.tables.orders import OrderFilter, OrderTable
from coopnode.shop.payments.recording import load_sale
from coopnode.shop.payments.status import get_amount_due_minor, is_joint_payment

MAX_SHORTFALL_PERCENT = 10
MAX_REFUNDS_DUE = 500
"""Only this many sales with a refund due are considered, since each has to be loaded."""


@dataclass(frozen=True, slots=True)
class ShortPayment:
    """A transfer that is less than what its sales owe, and the ways to close the gap. Amounts are by sale."""

    owed: dict[bytes, int]
    """Before the transfer."""
    shortfall_minor: int
    offsets: dict[bytes, int]
    """Refunds that are due to the same customer, up to the shortfall."""
    discounts: dict[bytes, int]
    """The shortfall in proportion to `owed`. Empty if it is large, or if it equals refunds that are due."""
    is_tax_withheld: bool
    """Whether the shortfall is exactly the sales' tax, as when a customer claims an exemption afterward."""


def find_short_payment(
    tx: Transaction, context: NodeContext, row: BankTransactionRow, invoices: InvoiceIndex
) -> ShortPayment | None:
    """Return how a transfer falls short of the sales that it names or is recorded on, if it does. Raises NodeError."""
    allocations = service.list_current_allocations(tx, row.id)
    orders = {key: load_sale(tx, context, key) for key in _list_sales(tx, row, allocations, invoices)}
    if not orders or any(order.currency != row.currency or is_joint_payment(order) for order in orders.values()):
        return None
    owed = {key: get_amount_due_minor(order) + sum(service.list_recorded(order, row)) for key, order in orders.items()}
    offset_minor = -sum(min(item.amount_minor, 0) for item in allocations)
    shortfall_minor = sum(owed.values()) - row.amount_minor - offset_minor
    if row.amount_minor < 0 or shortfall_minor <= 0:
        return None
    credits_minor = _find_refunds_due(tx, context, row, orders)
    exact = _select_exact(credits_minor, shortfall_minor)
    # A discount would replace a proposed change, and would spread to goods that are not invoiced yet.
    can_discount = (
        not exact
        and shortfall_minor * 100 <= sum(owed.values()) * MAX_SHORTFALL_PERCENT
        and not any(order.pending_amendment for order in orders.values())
        and all(get_amount_due_minor(order) == order.balance_due_minor for order in orders.values())
    )
    return ShortPayment(
        owed,
        shortfall_minor,
        offsets=exact or service.spread_amount(shortfall_minor, credits_minor),
        discounts=_spread_in_proportion(shortfall_minor, owed) if can_discount else {},
        is_tax_withheld=shortfall_minor == sum(order.total.tax_minor for order in orders.values()),
    )


def _list_sales(
    tx: Transaction, row: BankTransactionRow, allocations: list[BankAllocationRow], invoices: InvoiceIndex
) -> list[bytes]:
    """Return the sales that a transfer is meant to pay, including those that it did not last for."""
    is_matched = row.status == TransactionStatus.MATCHED
    if not is_matched and row.review_reason not in (ReviewReason.OTHER_AMOUNT, ReviewReason.SEVERAL_ORDERS):
        return []
    named = service.find_sales(tx, row.remittance)
    named += [key for key, minor in invoices.get_owed(invoices.search(row.remittance)).items() if minor]
    paid = [item.thread_id for item in allocations if item.amount_minor > 0 and item.outcome != service.PURCHASE]
    is_assigned_elsewhere = is_matched and set(paid).isdisjoint(named)
    return paid if is_assigned_elsewhere else list(dict.fromkeys(paid + named))


def _find_refunds_due(
    tx: Transaction, context: NodeContext, row: BankTransactionRow, orders: dict[bytes, OrderState]
) -> dict[bytes, int]:
    """Return what this member has to pay back to the customer of these orders, by sale, oldest first."""
    table = tx.table(OrderTable)
    thread_id, first = next(iter(orders.items()))
    customer_id = get_customer_id(context, first)
    due = OrderFilter(OrderSide.SELLER.value, payment_statuses=("refund_due",))
    if customer_id is None:
        sale = table.get(thread_id, OrderSide.SELLER.value)
        if sale is None or not sale.contact:
            return {}
        due = replace(due, contact=sale.contact)
    refunds = {}
    for candidate in table.search(due, MAX_REFUNDS_DUE, sort="date"):
        order = load_sale(tx, context, candidate.thread_id)
        # Anyone can order under a guest's email address, so the bank has to confirm the name.
        is_verified = customer_id is not None or is_similar_name(row.name, candidate.customer)
        is_theirs = is_verified and get_customer_id(context, order) == customer_id
        is_ours_to_pay = not (order.is_collected or order.is_centrally_billed or order.pending_amendment)
        if is_theirs and is_ours_to_pay and order.currency == row.currency and order.balance_due_minor < 0:
            refunds[candidate.thread_id] = -order.balance_due_minor
    return refunds


def _select_exact(amounts: dict[bytes, int], total_minor: int) -> dict[bytes, int]:
    """Return the first run of consecutive amounts that add up to a total, or {}. Payers deduct what they know of."""
    items = list(amounts.items())
    for start in range(len(items)):
        sums = accumulate(minor for _, minor in items[start:])
        for length, sum_minor in enumerate(sums, 1):
            if sum_minor == total_minor:
                return dict(items[start : start + length])
    return {}


def _spread_in_proportion(amount_minor: int, owed: dict[bytes, int]) -> dict[bytes, int]:
    total_minor = sum(owed.values())
    shares = {}
    for thread_id in filter(owed.get, owed):
        shares[thread_id] = amount_minor * owed[thread_id] // total_minor
        amount_minor -= shares[thread_id]
        total_minor -= owed[thread_id]
    return shares


def offset_refunds(mailbox: MessageBox, row: BankTransactionRow, payment: ShortPayment) -> None:
    """Count the refunds as paid by a transfer, and pay its sales that much more. Raises NodeError.

    All parts are allocations of the transfer, so they add up to it in the books, and reopening it undoes them.
    """
    for thread_id, offset_minor in payment.offsets.items():
        service.allocate(mailbox, row, thread_id, load_sale(mailbox.tx, mailbox.context, thread_id), -offset_minor)
    covered_minor = sum(payment.owed.values()) - payment.shortfall_minor + sum(payment.offsets.values())
    shares = service.spread_amount(covered_minor, payment.owed)
    for thread_id in payment.owed:
        order = load_sale(mailbox.tx, mailbox.context, thread_id)
        if missing_minor := shares.get(thread_id, 0) - sum(service.list_recorded(order, row)):
            service.allocate(mailbox, row, thread_id, order, missing_minor)


def settle_sale(mailbox: MessageBox, row: BankTransactionRow, thread_id: bytes, discount_minor: int) -> None:
    """Pay a sale from a transfer except for a discount, and grant that. Raises NodeError."""
    order = load_sale(mailbox.tx, mailbox.context, thread_id)
    if missing_minor := order.balance_due_minor - discount_minor:
        service.allocate(mailbox, row, thread_id, order, missing_minor)
    if discount_minor:
        booked_ms = service.get_booked_ms(mailbox.context, row)
        send_amendment(mailbox, thread_id, OrderChanges(discount_minor=discount_minor), booked_ms)
        for invoice in list_invoices_to_credit(load_sale(mailbox.tx, mailbox.context, thread_id)):
            fields = {"invoice": invoice.number}
            send_order_event(mailbox, thread_id, OrderSide.SELLER, OrderEventKind.CREDIT_NOTE, fields)
    mailbox.tx.table(BankTransactionTable).set_outcome(row.id, thread_id, service.SETTLED)
