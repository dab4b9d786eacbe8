"""Record bank transactions on orders.

Only a valid order reference is trusted, or invoice numbers with exactly their open amount. Every other credit waits for
a person, so each one is either recorded, under review, or was set aside by someone.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Sequence
from datetime import date, timedelta
from enum import StrEnum
from itertools import count
from typing import TypeVar

from coopnode.common.errors import NodeError
from coopnode.common.i18n import to_date
from coopnode.common.inputs import parse_date_ms
from coopnode.modules.bank import duplicates, purchases
from coopnode.modules.bank.invoice_numbers import InvoiceIndex
from coopnode.modules.bank.models import BankStatement, StatementEntry, is_returned_item
from coopnode.modules.bank.rpc_schemas import TransactionStatus
from coopnode.modules.bank.tables import BankAllocationRow, BankTransactionRow, BankTransactionTable
from coopnode.modules.bills import service as bills
from coopnode.modules.bills.tables import BillKey
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.orders.events import PaymentKind
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.invoices import signed_accounts
from coopnode.shop.orders import customer_accounts
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments import recording, status
from coopnode.shop.payments.purchases import get_bank_minor
from coopnode.shop.payments.recording import PaymentOutcome, ReportedTransaction
from coopnode.shop.payments.references import find_payment_references

PAYMENT_ID_PREFIX = "bank:"

# Outcomes besides the `PaymentOutcome` values.
REVERSED = "reversed"
REFUNDED = "refunded"
OFFSET = "offset"
PREPAID = "prepaid"
SETTLED = "settled"
BILLED = "billed"
PURCHASE = "purchase"

_ID_CHARS = 10
KeyT = TypeVar("KeyT")


class ReviewReason(StrEnum):
    """Why a person has to decide about a transaction."""

    QUEUED = "queued"
    """It names an order and is about to be recorded. A person sees it only if the import was interrupted."""
    NO_REFERENCE = "no_reference"
    POSSIBLE_DUPLICATE = "possible_duplicate"
    RECORDED_BY_HAND = "recorded_by_hand"
    SEVERAL_ORDERS = "several_orders"
    OTHER_AMOUNT = "other_amount"
    OTHER_ORDER = "other_order"
    BATCH = "batch"
    UNEXPECTED_DEBIT = "unexpected_debit"
    POSSIBLE_PURCHASE = "possible_purchase"
    NOT_RECORDED = "not_recorded"
    REMAINDER = "remainder"
    OVERASSIGNED = "overassigned"
    OTHER_ACCOUNT = "other_account"
    REOPENED = "reopened"
    BEFORE_RESTORE = "before_restore"


def store_new_entries(
    tx: Transaction, statements: Sequence[BankStatement], invoices: InvoiceIndex
) -> tuple[list[BankTransactionRow], int]:
    """Store the credits, and the debits that may concern an order, unless they were imported before.

    Returns the new transactions and the number of duplicates. Those that name an order are queued for recording.
    """
    results = [_store_series(tx, series, invoices) for series in duplicates.split_into_series(statements)]
    return [row for rows, _ in results for row in rows], sum(duplicate_count for _, duplicate_count in results)


def _store_series(
    tx: Transaction, statements: Sequence[BankStatement], invoices: InvoiceIndex
) -> tuple[list[BankTransactionRow], int]:
    def is_relevant(statement: BankStatement, entry: StatementEntry) -> bool:
        if entry.amount_minor >= 0:
            return entry.amount_minor > 0
        if entry.is_reversal or is_returned_item(entry.name, entry.text):
            return True
        if find_sales(tx, entry.text) or invoices.bills.search(entry.text):
            return True
        if invoices.purchases.search(_build_row(statement, entry)):
            return True
        # Suppliers use the same numbers, but a refund is at most the total.
        if sum(document.total_minor for document in invoices.search(entry.text, is_debit=True)) >= -entry.amount_minor:
            return True
        # An order's total falls with each return, so the limit is what was paid.
        sales = invoices.search_order_numbers(entry.text)
        return sum(load_order(tx, sale.thread_id).paid_minor for sale in sales) >= -entry.amount_minor

    table = tx.table(BankTransactionTable)
    entries = [
        (statement, entry) for statement in statements for entry in statement.entries if is_relevant(statement, entry)
    ]
    if not entries:
        return [], 0
    incoming = [(_build_row(statement, entry), statement.opening_minor) for statement, entry in entries]
    first, last = (date.fromisoformat(pick(row.booked_on for row, _ in incoming)) for pick in (min, max))
    margin = timedelta(days=duplicates.MAX_DATE_SHIFT_DAYS)
    stored = table.list_between(str(max(first, date.min + margin) - margin), str(min(last, date.max - margin) + margin))
    certain, possible = duplicates.find_duplicates(incoming, stored)
    rows: list[BankTransactionRow] = []
    numbers: dict[str, Iterator[int]] = {}
    for index, (row, _) in enumerate(incoming):
        if index in certain:
            continue
        # Derived from the content, so that orders recognize their payments if this table is lost with a restore.
        content = f"{row.booked_on} {row.amount_minor} {row.currency} {duplicates.get_content_key(row)}"
        ids = (
            hashlib.sha256(f"{content} {n}".encode()).hexdigest()[:_ID_CHARS]
            for n in numbers.setdefault(content, count())
        )
        if index in possible:
            reason = ReviewReason.POSSIBLE_DUPLICATE
        elif entries[index][1].is_batch:
            reason = ReviewReason.BATCH
        elif (
            find_sales(tx, row.remittance)
            or invoices.search(row.remittance, is_debit=row.amount_minor < 0)
            or invoices.bills.search(row.remittance)
            or invoices.purchases.search(row)
        ):
            reason = ReviewReason.QUEUED
        else:
            reason = ReviewReason.NO_REFERENCE
        rows.append(row._replace(id=next(new for new in ids if table.get(new) is None), review_reason=reason.value))
        table.add(rows[-1])
    return rows, len(certain)


def record_transaction(
    mailbox: MessageBox, row: BankTransactionRow, invoices: InvoiceIndex, *, may_be_spent: bool
) -> bool:
    """Record a queued transaction on the orders that it names and return True, or store why it needs review."""
    try:
        if keys := invoices.bills.search(row.remittance):
            return _record_bills(mailbox, row, keys, invoices, may_be_spent=may_be_spent)
        if _is_about_purchase(mailbox.tx, row, invoices):
            return _record_purchases(mailbox, row, invoices)
        orders = {
            thread_id: recording.load_sale(mailbox.tx, mailbox.context, thread_id)
            for thread_id in find_sales(mailbox.tx, row.remittance)
        }
        due = _list_amounts_due(orders)
        documents = invoices.search(row.remittance, is_debit=row.amount_minor < 0)
        owed = {} if sum(due.values()) == row.amount_minor else invoices.get_owed(documents)
        if owed.keys() - orders.keys():
            orders |= {thread_id: recording.load_sale(mailbox.tx, mailbox.context, thread_id) for thread_id in owed}
            shares = _recall_allocations(row, orders) or _plan_by_invoice(row, orders, due | owed, invoices)
        else:
            shares = _recall_allocations(row, orders) or _plan_allocations(row, orders)
        if may_be_spent and not isinstance(shares, ReviewReason) and not _recall_allocations(row, orders):
            shares = ReviewReason.BEFORE_RESTORE
        if not isinstance(shares, ReviewReason):
            for thread_id, amount_minor in shares.items():
                allocate(mailbox, row, thread_id, orders[thread_id], amount_minor)
            return True
    except NodeError:  # one order that is full or still being recovered must not hold up the others
        shares = ReviewReason.NOT_RECORDED
    mailbox.tx.table(BankTransactionTable).set_status(row.id, TransactionStatus.REVIEW.value, shares.value)
    return False


def _is_about_purchase(tx: Transaction, row: BankTransactionRow, invoices: InvoiceIndex) -> bool:
    """Return whether a transaction fits purchases better than sales. A supplier may be a customer too."""
    if find_sales(tx, row.remittance) or not (matches := invoices.purchases.search(row)):
        return False
    return row.amount_minor < 0 or matches[0].has_reference or not invoices.search(row.remittance)


def _record_purchases(mailbox: MessageBox, row: BankTransactionRow, invoices: InvoiceIndex) -> bool:
    """Record a transaction on purchases. One that they have had since before a restore is only recalled."""
    thread_ids = [match.row.thread_id for match in invoices.purchases.search(row)]
    recalled = {key: minor for key in thread_ids if (minor := _sum_reported(load_order(mailbox.tx, key), row))}
    if shares := recalled or invoices.purchases.plan(row):
        for thread_id, amount_minor in shares.items():
            allocate_purchase(mailbox, row, thread_id, amount_minor)
        invoices.purchases.clear_cache()
        return True
    reason = ReviewReason.POSSIBLE_PURCHASE
    mailbox.tx.table(BankTransactionTable).set_status(row.id, TransactionStatus.REVIEW.value, reason.value)
    return False


def allocate_purchase(mailbox: MessageBox, row: BankTransactionRow, thread_id: bytes, amount_minor: int) -> None:
    """Like `allocate`, for a purchase."""
    table = mailbox.tx.table(BankTransactionTable)
    earlier = table.list_allocations(row.id)
    order = load_order(mailbox.tx, thread_id)
    allocated_minor = sum(item.amount_minor for item in earlier if item.thread_id == thread_id)
    if forgotten_minor := _sum_reported(order, row) - allocated_minor:
        amount_minor = forgotten_minor
    else:
        paid_ms = get_booked_ms(mailbox.context, row)
        purchases.send_report(mailbox, order, row, amount_minor, payment_id=PAYMENT_ID_PREFIX + row.id, paid_ms=paid_ms)
    add_allocation(table, row, earlier, BankAllocationRow(row.id, len(earlier), thread_id, amount_minor, PURCHASE))


def _sum_reported(order: OrderState, row: BankTransactionRow) -> int:
    return sum(map(get_bank_minor, purchases.list_reports(order, PAYMENT_ID_PREFIX + row.id)))


def _record_bills(
    mailbox: MessageBox, row: BankTransactionRow, keys: list[BillKey], invoices: InvoiceIndex, *, may_be_spent: bool
) -> bool:
    due = invoices.bills.get_due(keys, row)
    if row.amount_minor < 0:
        reason = ReviewReason.UNEXPECTED_DEBIT
    elif row.is_reversal or find_sales(mailbox.tx, row.remittance) or invoices.search(row.remittance):
        reason = ReviewReason.OTHER_ORDER
    elif sum(due.values()) != row.amount_minor or not all(map(due.get, keys)):
        reason = ReviewReason.OTHER_AMOUNT
    elif invoices.bills.is_other_account(keys, row):
        reason = ReviewReason.OTHER_ACCOUNT
    elif may_be_spent:
        reason = ReviewReason.BEFORE_RESTORE
    else:
        for key, due_minor in due.items():
            allocate_bill(mailbox, row, key, due_minor)
        return True
    mailbox.tx.table(BankTransactionTable).set_status(row.id, TransactionStatus.REVIEW.value, reason.value)
    return False


def get_booked_ms(context: NodeContext, row: BankTransactionRow) -> int:
    """Return noon UTC of a transaction's day, which is the same date in nearly every time zone, or now if earlier."""
    return max(0, min(parse_date_ms(row.booked_on) + DAY_MS // 2, context.env.now_ms()))


def allocate_bill(mailbox: MessageBox, row: BankTransactionRow, key: BillKey, amount_minor: int) -> None:
    """Record part of a credit on a statement or commission. The opposite sign undoes it. Raises NodeError."""
    at_ms = get_booked_ms(mailbox.context, row)
    bills.record_payment(mailbox, key, amount_minor, at_ms, PAYMENT_ID_PREFIX + row.id)
    earlier = (table := mailbox.tx.table(BankTransactionTable)).list_allocations(row.id)
    new = BankAllocationRow(row.id, len(earlier), key.reference.encode(), amount_minor, BILLED)
    add_allocation(table, row, earlier, new)


def allocate(
    mailbox: MessageBox, row: BankTransactionRow, thread_id: bytes, order: OrderState, amount_minor: int
) -> None:
    """Record part of a transaction on a sale, and update its status. The opposite sign undoes an allocation.

    Raises NodeError as `recording.record_payment` does, before anything is changed.
    """
    table = mailbox.tx.table(BankTransactionTable)
    earlier = table.list_allocations(row.id)
    on_order = list_recorded(order, row)
    if forgotten_minor := sum(on_order) - sum(item.amount_minor for item in earlier if item.thread_id == thread_id):
        # A restore from backup recovers the orders, but not this table.
        amount_minor = forgotten_minor
        outcome = PaymentOutcome.DUPLICATE.value
    else:
        outcome = _record(mailbox, row, thread_id, order, amount_minor)
    add_allocation(table, row, earlier, BankAllocationRow(row.id, len(earlier), thread_id, amount_minor, outcome))


def allocate_prepaid(
    tx: Transaction, context: NodeContext, row: BankTransactionRow, customer: str, amount_minor: int
) -> None:
    """Record part of a transaction as a customer's prepaid credit. The opposite sign undoes it. Raises NodeError."""
    table = tx.table(BankTransactionTable)
    earlier = table.list_allocations(row.id)
    prepaid = [item for item in earlier if item.outcome == PREPAID]
    own = [item for item in prepaid if item.thread_id.hex() == customer]  # a restore can leave it with two customers
    total_minor = amount_minor + sum(item.amount_minor for item in own or prepaid)
    day = min(row.booked_on, str(to_date(context.env.now_ms(), context.config.zone)))
    customer_id = customer_accounts.get_accounts(tx).set_prepaid(
        context, customer, f"{row.booked_on} {PAYMENT_ID_PREFIX}{row.id}", total_minor, row.currency, day=day
    )
    add_allocation(table, row, earlier, BankAllocationRow(row.id, len(earlier), customer_id, amount_minor, PREPAID))


def add_allocation(
    table: BankTransactionTable, row: BankTransactionRow, earlier: list[BankAllocationRow], new: BankAllocationRow
) -> None:
    """Store an allocation and update its transaction's status."""
    table.add_allocation(new)
    total_minor = new.amount_minor + sum(allocation.amount_minor for allocation in earlier)
    if abs(total_minor) > abs(row.amount_minor):
        table.set_status(row.id, TransactionStatus.REVIEW.value, ReviewReason.OVERASSIGNED.value)
    elif total_minor == row.amount_minor:
        table.set_status(row.id, TransactionStatus.MATCHED.value)
    else:
        table.set_status(row.id, TransactionStatus.REVIEW.value, ReviewReason.REMAINDER.value)


def list_current_allocations(tx: Transaction, transaction_id: str) -> list[BankAllocationRow]:
    """Return the sum of a transaction's allocations for each order, without those that were undone."""
    totals: dict[bytes, BankAllocationRow] = {}
    for row in tx.table(BankTransactionTable).list_allocations(transaction_id):
        earlier_minor = totals[row.thread_id].amount_minor if row.thread_id in totals else 0
        totals[row.thread_id] = row._replace(amount_minor=earlier_minor + row.amount_minor)
    return [row for row in totals.values() if row.amount_minor]


def find_sales(tx: Transaction, text: str) -> list[bytes]:
    """Return the IDs of the sales whose payment references, or those of their collective invoices, are in a text."""
    references = find_payment_references(text)
    named = [
        row.thread_id for reference in references for row in tx.table(OrderTable).list_by_payment_reference(reference)
    ]
    for reference in references:
        named += customer_accounts.get_accounts(tx).list_collective_orders(reference)
    return named


def _record(
    mailbox: MessageBox, row: BankTransactionRow, thread_id: bytes, order: OrderState, amount_minor: int
) -> str:
    """Send the order's event and return the outcome."""
    recorded = list_recorded(order, row)
    number = len(recorded)
    # A negative share of a credit is a refund that the payer has deducted, unless it undoes their payment.
    is_offset = row.amount_minor > 0 and (sum(recorded) or amount_minor) < 0
    is_refund = is_offset or (row.amount_minor < 0 and not row.is_reversal)
    reported = ReportedTransaction(
        PAYMENT_ID_PREFIX + row.id + (f"/{number}" if number else ""),
        -amount_minor if is_refund else amount_minor,
        row.currency,
        status.OFFSET if is_offset else PaymentKind.TRANSFER.value,
        get_booked_ms(mailbox.context, row),
    )
    if is_refund:
        # The debit may be an unmarked reversal, and a discount could not be undone by reopening it.
        recording.record_refund(mailbox, thread_id, reported, keep_price=True)
        return OFFSET if is_offset else REFUNDED
    outcome = recording.record_payment(mailbox, thread_id, reported, order)
    return REVERSED if amount_minor < 0 else outcome.value


def list_recorded(order: OrderState, row: BankTransactionRow) -> list[int]:
    """Return the amounts that an order has from a transaction, including corrections."""
    return [item.amount_minor for item in order.payments if item.payment_id.split("/")[0] == PAYMENT_ID_PREFIX + row.id]


def _build_row(statement: BankStatement, entry: StatementEntry) -> BankTransactionRow:
    return BankTransactionRow(
        id="",
        booked_on=entry.booked_on.isoformat(),
        amount_minor=entry.amount_minor,
        currency=entry.currency,
        remittance=entry.text,
        name=entry.name,
        iban=entry.iban,
        bank_reference=entry.bank_reference,
        is_reversal=entry.is_reversal,
        format=statement.format,
        account=statement.account,
        closing_minor=statement.closing_minor,
        status=TransactionStatus.REVIEW.value,
        review_reason="",
    )


def _recall_allocations(row: BankTransactionRow, orders: dict[bytes, OrderState]) -> dict[bytes, int] | ReviewReason:
    """Return what the orders got from a transaction before a restore from backup, if anything."""
    recorded = {thread_id: list_recorded(order, row) for thread_id, order in orders.items()}
    shares = {thread_id: sum(amounts) for thread_id, amounts in recorded.items() if sum(amounts)}
    is_incomplete = any(recorded.values()) and sum(shares.values()) != row.amount_minor
    return ReviewReason.POSSIBLE_DUPLICATE if is_incomplete else shares


def _list_amounts_due(orders: dict[bytes, OrderState]) -> dict[bytes, int]:
    return {thread_id: status.get_amount_due_minor(order) for thread_id, order in orders.items()}


def _plan_by_invoice(
    row: BankTransactionRow, orders: dict[bytes, OrderState], owed: dict[bytes, int], invoices: InvoiceIndex
) -> dict[bytes, int] | ReviewReason:
    """Return the shares of a transaction that names invoices by number, or why they are doubtful."""
    if row.amount_minor < 0:
        balances = [(order.balance_due_minor, order.currency) for order in orders.values()]
        is_refund_due = not row.is_reversal and balances == [(row.amount_minor, row.currency)]
        return _plan_allocations(row, orders) if is_refund_due else ReviewReason.UNEXPECTED_DEBIT
    if row.is_reversal or invoices.suggests_other_sale(row, owed):
        return ReviewReason.OTHER_ORDER
    by_hand = [item.amount_minor for order in orders.values() for item in order.payments if not item.payment_id]
    if row.amount_minor in (*by_hand, sum(by_hand)):
        return ReviewReason.RECORDED_BY_HAND
    if sum(owed.values()) != row.amount_minor:
        # After a price correction, payers name the first invoice and include the one that replaced its lines.
        owed = _list_amounts_due(orders)
    if sum(owed.values()) != row.amount_minor or any(order.currency != row.currency for order in orders.values()):
        return ReviewReason.OTHER_AMOUNT
    if not all(any(invoices.get_owed([invoice]).values()) for invoice in invoices.search(row.remittance)):
        return ReviewReason.OTHER_ORDER
    return {thread_id: minor for thread_id, minor in owed.items() if minor}


def _plan_allocations(row: BankTransactionRow, orders: dict[bytes, OrderState]) -> dict[bytes, int] | ReviewReason:
    """Return how much of a transaction belongs to each of the orders that it names, or why that is doubtful."""
    if not orders:
        return ReviewReason.NO_REFERENCE
    if len(orders) > 1 and (invoiced := _list_collective_shares(row, orders)) is not None:
        due = _list_amounts_due(orders)
        return _split_collective_payment(row, orders, due if sum(due.values()) == row.amount_minor else invoiced)
    if len(orders) > 1:
        shares = _list_amounts_due(orders)
        is_exact = all(shares.values()) and sum(shares.values()) == row.amount_minor
        has_currency = all(order.currency == row.currency for order in orders.values())
        return shares if is_exact and has_currency else ReviewReason.SEVERAL_ORDERS
    ((thread_id, order),) = orders.items()
    payments = [payment for payment in order.payments if payment.currency == row.currency]
    is_own_currency = row.currency == order.currency
    balance_minor = order.balance_due_minor if is_own_currency else -order.foreign_balances.get(row.currency, 0)
    by_hand = [payment.amount_minor for payment in payments if not payment.payment_id]
    if row.amount_minor in by_hand or (row.amount_minor > max(balance_minor, 0) and sum(by_hand) > 0):
        return ReviewReason.RECORDED_BY_HAND
    if row.amount_minor < 0:
        imported = [payment.amount_minor for payment in payments if payment.payment_id.startswith(PAYMENT_ID_PREFIX)]
        is_expected = -row.amount_minor in imported if row.is_reversal else row.amount_minor == balance_minor
        if not is_expected:
            return ReviewReason.UNEXPECTED_DEBIT
    return {thread_id: row.amount_minor}


def _list_collective_shares(row: BankTransactionRow, orders: dict[bytes, OrderState]) -> dict[bytes, int] | None:
    """Return what each order still owes on the collective invoices that a credit names, if it names nothing else."""
    references = set(find_payment_references(row.remittance))
    shares = {}
    for thread_id, order in orders.items():
        named = [
            invoice
            for invoice in order.invoices
            if "collective" in invoice.body
            and signed_accounts.read_account(invoice.body).get("reference") in references
        ]
        if not named or row.amount_minor < 0 or order.currency != row.currency:
            return None
        owed_minor = sum(status.get_uncredited_minor(order, invoice) - invoice.prepaid_minor for invoice in named)
        open_minor = sum(minor for _, minor in status.list_open_invoices(order))
        shares[thread_id] = max(0, min(owed_minor, open_minor, order.balance_due_minor))
    return shares


def _split_collective_payment(
    row: BankTransactionRow, orders: dict[bytes, OrderState], owed: dict[bytes, int]
) -> dict[bytes, int] | ReviewReason:
    """Spread a payment over a collective invoice's orders, oldest first. An overpayment is left to a person."""
    if row.amount_minor > sum(owed.values()):
        return ReviewReason.OTHER_AMOUNT
    is_partial = row.amount_minor < sum(owed.values())
    if is_partial and any(not payment.payment_id for order in orders.values() for payment in order.payments):
        return ReviewReason.RECORDED_BY_HAND
    return spread_amount(row.amount_minor, owed)


def spread_amount(amount_minor: int, owed: dict[KeyT, int]) -> dict[KeyT, int]:
    """Give each sale in turn what it owes, for as long as the amount lasts."""
    left_minor = amount_minor
    shares = {}
    for thread_id, owed_minor in owed.items():
        if share_minor := min(left_minor, owed_minor):
            shares[thread_id] = share_minor
            left_minor = left_minor - share_minor
    return shares
