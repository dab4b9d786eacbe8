"""RPC operations on bank statements and transfer files."""

from __future__ import annotations

from contextlib import suppress

from msgspec.structs import asdict

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.money import format_money, parse_price_input
from coopnode.modules.bank import recovery, service, short_payments, views
from coopnode.modules.bank.invoice_numbers import InvoiceIndex
from coopnode.modules.bank.models import describe_balances
from coopnode.modules.bank.rpc_schemas import (
    PAGE_SIZE,
    UNBALANCED_STATEMENT,
    AssignBankTransaction,
    BankImportReport,
    BankTransactionList,
    BankTransactionView,
    CreditBankTransaction,
    ExportTransfers,
    IgnoreBankTransaction,
    ImportBankStatements,
    ListBankTransactions,
    OffsetBankTransaction,
    RecordBankTransactions,
    RecordingResult,
    ReopenBankTransaction,
    SettleBankTransaction,
    StatementSummary,
    TransactionStatus,
)
from coopnode.modules.bank.service import ReviewReason
from coopnode.modules.bank.tables import BankTransactionRow, BankTransactionTable
from coopnode.node.p2p.messaging.send_receive import MessageBox, require_can_send
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.invoices.settings import load_invoice_settings
from coopnode.shop.orders.customer_accounts import get_accounts
from coopnode.shop.orders.operations import find_order
from coopnode.shop.orders.tables.orders import OrderFilter, OrderTable
from coopnode.shop.payments import transfers
from coopnode.shop.payments.recording import PaymentOutcome, load_sale
from coopnode.shop.payments.rpc_schemas import TransferFile
from coopnode.shop.payments.status import OPEN_STATUSES

BATCH_SIZE = 50
"""Each payment is a signed order event, so a large statement is recorded in steps that let other work through."""


def import_statements(tx: Transaction, context: NodeContext, request: ImportBankStatements) -> BankImportReport:
    """Store a file's new entries, and record the first batch of those that name an order."""
    require_can_send(context)
    for statement in request.statements:
        if statement.difference_minor and not request.ignore_balances:
            raise InvalidInputError(
                "Nothing was imported. {reason} The file may be incomplete or edited; download it again.",
                reason=describe_balances(statement),
                code=UNBALANCED_STATEMENT,
            )
    # Files that were joined together may repeat a whole statement.
    statements = list(dict.fromkeys(request.statements))
    entry_count = sum(len(item.entries) for item in request.statements)
    distinct_count = sum(len(item.entries) for item in statements)
    rows, duplicate_count = service.store_new_entries(tx, statements, InvoiceIndex(MessageBox(tx, context)))
    recalled = recovery.recall_allocations(MessageBox(tx, context), rows, with_recent=True)
    rows = [_require_transaction(tx, row.id) if row.id in recalled else row for row in rows]
    duplicate_count += sum(row.status == TransactionStatus.MATCHED for row in rows)
    rows = [row for row in rows if row.status != TransactionStatus.MATCHED]
    result = record_transactions(tx, context, RecordBankTransactions())
    result.review_count += sum(row.review_reason != ReviewReason.QUEUED for row in rows)
    return BankImportReport(
        **asdict(result),
        statements=[
            StatementSummary(item.format, item.account, len(item.entries), describe_balances(item))
            for item in statements
        ],
        duplicate_count=duplicate_count + entry_count - distinct_count,
        unrelated_count=distinct_count - len(rows) - duplicate_count,
        pending_count=sum(statement.pending_count for statement in request.statements),
    )


def record_transactions(tx: Transaction, context: NodeContext, _: RecordBankTransactions) -> RecordingResult:
    """Record a batch of queued transactions, including any that an interrupted import has left."""
    require_can_send(context)
    mailbox = MessageBox(tx, context)
    table = tx.table(BankTransactionTable)
    queued = table.list_by_review_reason(TransactionStatus.REVIEW.value, ReviewReason.QUEUED.value, BATCH_SIZE + 1)
    batch = queued[:BATCH_SIZE]
    builder = views.TransactionViewBuilder(mailbox)
    doubtful = recovery.find_possibly_spent(tx, batch) if batch else set()
    matched = [
        row
        for row in batch
        if service.record_transaction(mailbox, row, builder.invoices, may_be_spent=row.id in doubtful)
    ]
    unusual = [
        (row, item)
        for row in matched
        for item in table.list_allocations(row.id)
        if item.outcome not in (PaymentOutcome.PAID, service.PURCHASE)
    ]
    exceptions = [views.build_allocation_view(tx, item, row.currency) for row, item in unusual]
    partial = dict.fromkeys(row.id for row, item in unusual if item.outcome == PaymentOutcome.PARTIAL)
    partial_views = (builder.build(_require_transaction(tx, key)) for key in partial)
    short = [view for view in partial_views if view.shortfall or view.offsets]
    return RecordingResult(len(matched), len(batch) - len(matched), exceptions, len(queued) > BATCH_SIZE, short)


def list_transactions(tx: Transaction, context: NodeContext, request: ListBankTransactions) -> BankTransactionList:
    """Return a page of imported transactions."""
    builder = views.TransactionViewBuilder(MessageBox(tx, context))
    counts = tx.table(BankTransactionTable).count_by_status()
    rows = tx.table(BankTransactionTable).list_by_status(request.status.value, PAGE_SIZE, max(0, request.offset))
    return BankTransactionList(
        [builder.build(row) for row in rows],
        {status.value: counts.get(status, 0) for status in TransactionStatus},
        get_accounts(tx).list_approved_names(context) if rows else [],
    )


def assign_transaction(tx: Transaction, context: NodeContext, request: AssignBankTransaction) -> BankTransactionView:
    """Record all or part of a transaction under review on sales or purchases. Of several, none is overpaid."""
    mailbox = MessageBox(tx, context)
    row = _require_under_review(tx, request.transaction)
    if recovery.recall_allocations(mailbox, [row]):
        return _finish(mailbox, row.id)
    _check_restore(tx, row, is_confirmed=request.not_assigned_before)
    left_minor = _check_unchanged(_get_unallocated_minor(tx, row), request.expected_minor)
    amount_minor = (
        parse_price_input(request.amount, row.currency, "amount") if request.amount.strip() else abs(left_minor)
    )
    if not 0 < amount_minor <= abs(left_minor):
        raise InvalidInputError(
            "Enter an amount above zero and up to {limit}.", limit=format_money(abs(left_minor), row.currency)
        )
    if not all(map(str.strip, request.order.split(","))):
        raise InvalidInputError("Enter an order number.")
    if keys := (invoices := InvoiceIndex(mailbox)).bills.search(request.order):
        if left_minor < 0:
            raise InvalidInputError(
                "A debit cannot be assigned to a fee or commission. Have it marked as paid, and ignore it here."
            )
        if not (parts := service.spread_amount(amount_minor, invoices.bills.get_due(keys, row))):
            raise InvalidInputError("This fee or commission has no such amount outstanding.")
        for bill, part_minor in parts.items():
            service.allocate_bill(mailbox, row, bill, part_minor)
        return _finish(mailbox, row.id)
    if unmatched := _resolve_purchases(tx, row, request.order, invoices):
        _assign_purchases(mailbox, row, unmatched, amount_minor if left_minor > 0 else -amount_minor)
        return _finish(mailbox, row.id)
    owed = invoices.resolve(request.order)
    shares = dict.fromkeys(owed, amount_minor if left_minor > 0 else -amount_minor)
    orders = {thread_id: load_sale(tx, context, thread_id) for thread_id in owed}
    if left_minor > 0 and not request.separate_payment:
        _check_not_entered_by_hand(row, list(orders.values()), amount_minor)
    if len(owed) > 1 and left_minor < 0:
        shares = _split_returned_payment(row, orders, amount_minor)
    elif len(owed) != 1:
        known = {item.thread_id for item in service.list_current_allocations(tx, row.id)}
        # What the orders got before a restore from backup comes first.
        forgotten = {
            key: minor for key in owed if key not in known and (minor := sum(service.list_recorded(orders[key], row)))
        }
        shares = forgotten or service.spread_amount(amount_minor, owed)
        if not shares or any(order.currency != row.currency for order in orders.values()):
            raise InvalidInputError("These orders do not owe this money. Assign it to one order at a time.")
    for thread_id, share_minor in shares.items():
        service.allocate(mailbox, row, thread_id, orders[thread_id], share_minor)
    return _finish(mailbox, row.id)


def _split_returned_payment(
    row: BankTransactionRow, orders: dict[bytes, OrderState], amount_minor: int
) -> dict[bytes, int]:
    """Return the negative shares of a debit that takes back all that the orders were paid. Raises InvalidInputError."""
    paid = {key: order.paid_minor - order.refunded_minor for key, order in orders.items()}
    if sum(paid.values()) != amount_minor or any(order.currency != row.currency for order in orders.values()):
        raise InvalidInputError("This debit differs from what these orders were paid. Assign it in parts.")
    return {key: -minor for key, minor in paid.items() if minor}


def _check_not_entered_by_hand(row: BankTransactionRow, orders: list[OrderState], amount_minor: int) -> None:
    """Raise InvalidInputError if a credit may be the deposit of checks or cash that the orders already count."""
    payments = (payment for order in orders for payment in order.payments if payment.currency == row.currency)
    by_hand = [payment.amount_minor for payment in payments if not payment.payment_id]
    due_minor = sum(order.balance_due_minor for order in orders)
    if sum(by_hand) > 0 and (amount_minor in (*by_hand, sum(by_hand)) or amount_minor > due_minor):
        raise InvalidInputError(
            "{amount} was already entered by hand. If this is the same money, such as a deposited check, ignore the "
            "transaction. Otherwise, confirm that it is a separate payment.",
            amount=format_money(sum(by_hand), row.currency),
        )


def _assign_purchases(mailbox: MessageBox, row: BankTransactionRow, unmatched: dict[bytes, int], minor: int) -> None:
    """Record a signed amount on one purchase, or on several in turn. Raises NodeError."""
    shares = (
        service.spread_amount(abs(minor), unmatched) if len(unmatched) > 1 else dict.fromkeys(unmatched, abs(minor))
    )
    if not shares:
        raise InvalidInputError("These orders do not owe this money. Assign it to one order at a time.")
    for thread_id, share_minor in shares.items():
        service.allocate_purchase(mailbox, row, thread_id, share_minor if minor > 0 else -share_minor)


def _resolve_purchases(tx: Transaction, row: BankTransactionRow, text: str, invoices: InvoiceIndex) -> dict[bytes, int]:
    """Return what is unmatched by purchase if all entered numbers name purchases, or else {}. Raises NodeError."""
    unmatched: dict[bytes, int] = {}
    for number in map(str.strip, text.split(",")):
        if not (named := invoices.purchases.resolve(row, number)):
            return {}
        sales: dict[bytes, int] = {}
        with suppress(NotFoundError):
            sales = invoices.resolve(number)
        rows = (tx.table(OrderTable).get(thread_id, OrderSide.BUYER) for thread_id in named)
        if sales or len({purchase.member_id for purchase in rows if purchase}) > 1:
            ids = ", ".join(sorted(thread_id.hex() for thread_id in sales | named))
            raise InvalidInputError("'{text}' fits several orders. Use an ID: {ids}.", text=number, ids=ids)
        unmatched |= named
    return unmatched


def settle_transaction(tx: Transaction, context: NodeContext, request: SettleBankTransaction) -> BankTransactionView:
    """Accept a short payment as full payment of the sales that it names or is recorded on."""
    mailbox = MessageBox(tx, context)
    row = _require_transaction(tx, request.transaction)
    if recovery.recall_allocations(mailbox, [row]):
        return _finish(mailbox, row.id)
    _check_restore(tx, row, is_confirmed=request.not_assigned_before)
    payment = short_payments.find_short_payment(tx, context, row, InvoiceIndex(mailbox))
    if payment and payment.offsets and not payment.discounts:
        raise InvalidInputError("You owe this customer a refund. Offset that first.")
    if payment and payment.is_small and any(claim.is_shared for claim in payment.claims.values()):
        raise InvalidInputError(
            "A discount would also cover goods that are billed later. Assign it, and settle the order's last payment."
        )
    if not payment and row.status != TransactionStatus.MATCHED:
        raise InvalidInputError("Assign this transaction to its order first.")
    if not payment or not (discounts := payment.discounts):
        raise InvalidInputError(
            "This is not a small short payment. Assign it, and change the order to give a discount."
        )
    _check_unchanged(sum(discounts.values()), request.expected_minor)
    for thread_id, discount_minor in discounts.items():
        short_payments.settle_sale(mailbox, row, thread_id, payment.claims[thread_id], discount_minor)
    return _finish(mailbox, row.id)


def offset_transaction(tx: Transaction, context: NodeContext, request: OffsetBankTransaction) -> BankTransactionView:
    """Offset the refunds that are due to a customer against what their short payment leaves open."""
    mailbox = MessageBox(tx, context)
    row = _require_transaction(tx, request.transaction)
    if recovery.recall_allocations(mailbox, [row]):
        return _finish(mailbox, row.id)
    _check_restore(tx, row, is_confirmed=request.not_assigned_before)
    payment = short_payments.find_short_payment(tx, context, row, InvoiceIndex(mailbox))
    if payment is None or not payment.offsets:
        raise InvalidInputError("This is not a short payment from a customer to whom a refund is due.")
    _check_unchanged(sum(payment.offsets.values()), request.expected_minor)
    short_payments.offset_refunds(mailbox, row, payment)
    return _finish(mailbox, row.id)


def credit_transaction(tx: Transaction, context: NodeContext, request: CreditBankTransaction) -> BankTransactionView:
    """Record what is left of a transaction under review as prepaid credit."""
    mailbox = MessageBox(tx, context)
    row = _require_under_review(tx, request.transaction)
    if recovery.recall_allocations(mailbox, [row]):
        return _finish(mailbox, row.id)
    _check_restore(tx, row, is_confirmed=request.not_assigned_before)
    left_minor = _check_unchanged(_get_unallocated_minor(tx, row), request.expected_minor)
    service.allocate_prepaid(tx, context, row, request.customer, left_minor)
    return _finish(mailbox, row.id)


def ignore_transaction(tx: Transaction, context: NodeContext, request: IgnoreBankTransaction) -> BankTransactionView:
    """Set aside what is left of a transaction under review."""
    row = _require_under_review(tx, request.transaction)
    if row.review_reason == ReviewReason.OVERASSIGNED:
        raise InvalidInputError("It was assigned both before and after a restore. Undo it and assign it once.")
    tx.table(BankTransactionTable).set_status(row.id, TransactionStatus.IGNORED.value)
    return _finish(MessageBox(tx, context), row.id)


def reopen_transaction(tx: Transaction, context: NodeContext, request: ReopenBankTransaction) -> BankTransactionView:
    """Undo a transaction's allocations with correcting entries, and return it to review."""
    mailbox = MessageBox(tx, context)
    row = _require_transaction(tx, request.transaction)
    recovery.recall_allocations(mailbox, [row])
    for allocation in service.list_current_allocations(tx, row.id):
        if allocation.outcome == service.BILLED:
            if len(keys := InvoiceIndex(mailbox).bills.search(text := allocation.thread_id.decode())) != 1:
                raise NotFoundError("You collect no fee or commission '{text}'.", text=text)
            service.allocate_bill(mailbox, row, keys[0], -allocation.amount_minor)
            continue
        if allocation.outcome == service.PREPAID:
            service.allocate_prepaid(tx, context, row, allocation.thread_id.hex(), -allocation.amount_minor)
            continue
        if allocation.outcome == service.PURCHASE:
            service.allocate_purchase(mailbox, row, allocation.thread_id, -allocation.amount_minor)
            continue
        order = load_sale(tx, context, allocation.thread_id)
        service.allocate(mailbox, row, allocation.thread_id, order, -allocation.amount_minor)
    tx.table(BankTransactionTable).set_status(row.id, TransactionStatus.REVIEW.value, ReviewReason.REOPENED.value)
    return _finish(mailbox, row.id)


def export_transfers(tx: Transaction, context: NodeContext, request: ExportTransfers) -> TransferFile:
    """Return a pain.001 file for this member's purchases."""
    settings = load_invoice_settings(tx)
    unpaid = OrderFilter(OrderSide.BUYER.value, payment_statuses=OPEN_STATUSES)
    holder = request.account_holder or settings.account_holder or settings.name or context.config.name
    account = request if request.iban else settings
    debtor = transfers.parse_party(holder, account.iban, request.bic or account.bic)
    rows = [find_order(tx, text, OrderSide.BUYER) for text in request.orders]
    if request.whole_cart:
        rows += [other for row in rows if row.cart_id for other in tx.table(OrderTable).list_by_cart(row.cart_id)]
    rows = rows or tx.table(OrderTable).search(unpaid, tx.table(OrderTable).count(unpaid), sort="date")
    thread_ids = [row.thread_id for row in rows if row.side == OrderSide.BUYER]
    return transfers.build_transfer_file(tx, context, thread_ids, debtor, request.execution_date)


def _require_transaction(tx: Transaction, transaction_id: str) -> BankTransactionRow:
    row = tx.table(BankTransactionTable).get(transaction_id.strip().lower())
    if row is None:
        raise NotFoundError("There is no bank transaction '{text}'.", text=truncate_input(transaction_id))
    return row


def _require_under_review(tx: Transaction, transaction_id: str) -> BankTransactionRow:
    row = _require_transaction(tx, transaction_id)
    if row.status != TransactionStatus.REVIEW:
        raise InvalidInputError("This transaction is already settled. Reopen it to change that.")
    return row


def _get_unallocated_minor(tx: Transaction, row: BankTransactionRow) -> int:
    return row.amount_minor - sum(item.amount_minor for item in service.list_current_allocations(tx, row.id))


def _check_restore(tx: Transaction, row: BankTransactionRow, *, is_confirmed: bool) -> None:
    if is_confirmed or row.status == TransactionStatus.MATCHED:
        return
    if warning := recovery.get_restore_warning(tx, row):
        raise InvalidInputError(warning)


def _check_unchanged(amount_minor: int, expected_minor: int | None) -> int:
    if expected_minor not in (None, amount_minor):
        raise InvalidInputError("This transaction has changed since you viewed it. Review it and try again.")
    return amount_minor


def _finish(mailbox: MessageBox, transaction_id: str) -> BankTransactionView:
    row = _require_transaction(mailbox.tx, transaction_id)
    return views.TransactionViewBuilder(mailbox).build(row)


OPERATIONS = (
    mutation(ImportBankStatements, import_statements),
    mutation(RecordBankTransactions, record_transactions),
    query(ListBankTransactions, list_transactions),
    mutation(AssignBankTransaction, assign_transaction),
    mutation(SettleBankTransaction, settle_transaction),
    mutation(OffsetBankTransaction, offset_transaction),
    mutation(CreditBankTransaction, credit_transaction),
    mutation(IgnoreBankTransaction, ignore_transaction),
    mutation(ReopenBankTransaction, reopen_transaction),
    query(ExportTransfers, export_transfers),
)
