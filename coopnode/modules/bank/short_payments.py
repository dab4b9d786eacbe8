"""Accept a short transfer as full payment: offset the refunds that the payer has deducted, or grant a discount."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass
from itertools import accumulate
from typing import NamedTuple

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
from coopnode.protocol.orders.models import OrderInvoice, OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.invoices import signed_accounts
from coopnode.shop.orders.amendments import drafts
from coopnode.shop.orders.amendments.operations import send_discount
from coopnode.shop.orders.loading import get_customer_id
from coopnode.shop.orders.operations import send_order_event
from coopnode.shop.orders.tables.orders import OrderFilter, OrderTable
from coopnode.shop.payments import status
from coopnode.shop.payments.recording import load_sale
from coopnode.shop.payments.references import find_payment_references

MAX_SHORTFALL_PERCENT = 10
MAX_REFUNDS_DUE = 500
"""Only this many sales with a refund due are considered, since each has to be loaded."""


class SaleClaim(NamedTuple):
    """The part of a sale that a transfer is meant to pay."""

    owed_minor: int
    """Before the transfer."""
    skus: tuple[str, ...] = ()
    """The goods that a discount is for; empty for the whole order."""
    is_shared: bool = False
    """Whether more of these goods is billed later. A discount is per unit, so it would lower their price too."""


@dataclass(frozen=True, slots=True)
class ShortPayment:
    """A transfer that is less than what its sales owe, and the ways to close the gap. Amounts are by sale."""

    claims: dict[bytes, SaleClaim]
    shortfall_minor: int
    offsets: dict[bytes, int]
    """Refunds that are due to the same customer, up to the shortfall."""
    discounts: dict[bytes, int]
    """The shortfall in proportion to the claims. Empty if it is large or equals refunds due, or a claim is shared."""
    is_tax_withheld: bool
    """Whether the shortfall is exactly the sales' tax, as when a customer claims an exemption afterward."""

    @property
    def owed(self) -> dict[bytes, int]:
        """What the sales owed before the transfer."""
        return {key: claim.owed_minor for key, claim in self.claims.items()}

    @property
    def is_small(self) -> bool:
        """Whether the shortfall can be a cash discount rather than an installment."""
        return self.shortfall_minor * 100 <= sum(self.owed.values()) * MAX_SHORTFALL_PERCENT


def find_short_payment(
    tx: Transaction, context: NodeContext, row: BankTransactionRow, invoices: InvoiceIndex
) -> ShortPayment | None:
    """Return how a transfer falls short of the sales that it names or is recorded on, if it does. Raises NodeError."""
    allocations = service.list_current_allocations(tx, row.id)
    orders = {key: load_sale(tx, context, key) for key in _list_sales(tx, row, allocations, invoices)}
    if not orders or any(order.currency != row.currency or status.is_joint_payment(order) for order in orders.values()):
        return None
    covered_minor = row.amount_minor - sum(min(item.amount_minor, 0) for item in allocations)
    numbers = {document.number for document in invoices.search(row.remittance)}
    claims = {key: _find_invoice_claim(order, row, numbers) for key, order in orders.items()}
    if sum(claim.owed_minor for claim in claims.values()) < covered_minor:
        # The payer has included invoices that they did not name.
        claims = {key: _get_order_claim(order, row) for key, order in orders.items()}
    owed = {key: claim.owed_minor for key, claim in claims.items()}
    shortfall_minor = sum(owed.values()) - covered_minor
    if row.amount_minor < 0 or shortfall_minor <= 0:
        return None
    credits_minor = _find_refunds_due(tx, context, row, orders)
    exact = _select_exact(credits_minor, shortfall_minor)
    # A discount would replace a proposed change.
    can_discount = (
        not exact
        and shortfall_minor * 100 <= sum(owed.values()) * MAX_SHORTFALL_PERCENT
        and not any(order.pending_amendment for order in orders.values())
        and not any(claim.is_shared for claim in claims.values())
    )
    return ShortPayment(
        claims,
        shortfall_minor,
        offsets=exact or service.spread_amount(shortfall_minor, credits_minor),
        discounts=_spread_in_proportion(shortfall_minor, owed) if can_discount else {},
        is_tax_withheld=shortfall_minor == sum(order.total.tax_minor for order in orders.values()),
    )


def _get_order_claim(order: OrderState, row: BankTransactionRow) -> SaleClaim:
    due_minor = status.get_amount_due_minor(order)
    return SaleClaim(due_minor + sum(service.list_recorded(order, row)), is_shared=due_minor != order.balance_due_minor)


def _find_invoice_claim(order: OrderState, row: BankTransactionRow, numbers: set[str]) -> SaleClaim:
    """Return what is open on a sale's invoices, up to the last one that a transfer names. The oldest is paid first."""
    whole = _get_order_claim(order, row)
    references = find_payment_references(row.remittance)
    named = (index for index, invoice in enumerate(order.invoices, 1) if _is_named(invoice, numbers, references))
    count = max(named, default=len(order.invoices))
    amounts = [status.get_uncredited_minor(order, invoice) for invoice in order.invoices[:count]]
    paid_minor = order.paid_minor - order.refunded_minor - sum(service.list_recorded(order, row))
    open_minor = sum(amounts) - paid_minor
    if open_minor <= 0 or status.get_payment_kind(order) in status.PREPAID_KINDS:
        return whole
    if status.get_debt_minor(order) != order.balance_due_minor:  # A return that is still requested has been refunded.
        return whole
    unpaid = [
        invoice
        for invoice, total_minor in zip(order.invoices, accumulate(amounts), strict=False)
        if total_minor > paid_minor
    ]
    skus = _list_skus(order, unpaid)
    later = _list_skus(order, order.invoices[count:]) | {
        line.quoted["sku"] for line in order.lines if line.uninvoiced > 0
    }
    has_goods = skus and drafts.get_goods_minor(order, *skus)
    if not has_goods or (not later and len(unpaid) == len(order.invoices)):
        return whole
    return SaleClaim(min(open_minor, whole.owed_minor), tuple(sorted(skus)), is_shared=not skus.isdisjoint(later))


def _is_named(invoice: OrderInvoice, numbers: set[str], references: Collection[str]) -> bool:
    # Only a collective invoice has a reference of its own. The others share their order's.
    is_collective = "collective" in invoice.body
    reference = signed_accounts.read_account(invoice.body).get("reference") if is_collective else None
    return invoice.number in numbers or reference in references


def _list_skus(order: OrderState, invoices: Iterable[OrderInvoice]) -> set[str]:
    return {order.lines[item.line].quoted["sku"] for invoice in invoices for item in invoice.open_items}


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


def settle_sale(
    mailbox: MessageBox, row: BankTransactionRow, thread_id: bytes, claim: SaleClaim, discount_minor: int
) -> None:
    """Pay a sale from a transfer except for a discount, and grant that. Raises NodeError."""
    order = load_sale(mailbox.tx, mailbox.context, thread_id)
    if missing_minor := claim.owed_minor - discount_minor - sum(service.list_recorded(order, row)):
        service.allocate(mailbox, row, thread_id, order, missing_minor)
    if discount_minor:
        booked_ms = service.get_booked_ms(mailbox.context, row)
        send_discount(mailbox, thread_id, discount_minor, *claim.skus, booked_ms=booked_ms)
        for invoice in list_invoices_to_credit(load_sale(mailbox.tx, mailbox.context, thread_id)):
            fields = {"invoice": invoice.number}
            send_order_event(mailbox, thread_id, OrderSide.SELLER, OrderEventKind.CREDIT_NOTE, fields)
    mailbox.tx.table(BankTransactionTable).set_outcome(row.id, thread_id, service.SETTLED)
