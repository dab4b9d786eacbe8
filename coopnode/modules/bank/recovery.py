"""Catch up with what was done with transactions before a restore.

Payments and top-ups come back from other members, but the allocations do not, so the same money would look unspent.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator
from datetime import UTC, date, timedelta
from typing import NamedTuple

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message, to_date
from coopnode.modules.bank import service
from coopnode.modules.bank.duplicates import MAX_DATE_SHIFT_DAYS
from coopnode.modules.bank.rpc_schemas import TransactionStatus
from coopnode.modules.bank.service import PAYMENT_ID_PREFIX, ReviewReason
from coopnode.modules.bank.tables import BankAllocationRow, BankTransactionRow, BankTransactionTable
from coopnode.modules.bills.service import list_payments
from coopnode.modules.bills.tables import BillKey
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.runtime.backups import hooks as backup_hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.state.publisher import RESTORED_AT_KEY
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.treasury.bills import FEE
from coopnode.shop.orders.customer_accounts import get_accounts
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.orders.tables.orders import RECEIVABLE_SIDES, OrderFilter, OrderTable
from coopnode.shop.payments.recording import PaymentOutcome
from coopnode.shop.payments.status import iter_events
from coopnode.shop.treasury import reports

WATCH_DAYS = 90
"""For this long after a restore, each import checks again, since a member who was offline returns their part late."""


class _Payment(NamedTuple):
    payment_id: str
    day: str
    amount_minor: int
    currency: str
    target: bytes
    outcome: str


def get_restore_warning(tx: Transaction, row: BankTransactionRow) -> Message | None:
    """Return a warning if the transaction predates a restore. No node can know that all its payments are back."""
    restored_ms = tx.meta.get_int(RESTORED_AT_KEY)
    if not restored_ms or _count_days(_format_day(restored_ms), row.booked_on) > MAX_DATE_SHIFT_DAYS:
        return None
    return Message(
        "A backup was restored, so this money may already be assigned to a customer who is offline. "
        "Confirm that you had not assigned it, or it may count twice."
    )


def find_possibly_spent(tx: Transaction, rows: list[BankTransactionRow]) -> set[str]:
    """Return the IDs of transactions that a person may have assigned elsewhere before a restore."""
    if not (restored_ms := tx.meta.get_int(RESTORED_AT_KEY)):
        return set()

    def is_new(thread_id: bytes) -> bool:  # by all of its messages, because the buyer chooses the time of the first
        authors = load_thread(tx, thread_id).by_author.values()
        return min((item.sent_at_ms for messages in authors for item in messages), default=0) > restored_ms

    return {
        row.id
        for row in rows
        if get_restore_warning(tx, row) and not any(map(is_new, service.find_sales(tx, row.remittance)))
    }


def recall_allocations(mailbox: MessageBox, rows: list[BankTransactionRow], *, with_recent: bool = False) -> set[str]:
    """Update the transactions that predate a restore, and return the IDs of those that changed. Raises NodeError."""
    table = mailbox.tx.table(BankTransactionTable)
    changed = set[str]()
    if not (restored_ms := mailbox.tx.meta.get_int(RESTORED_AT_KEY)):
        return changed
    if not mailbox.can_auto_reply:
        raise NodeError("This node is still recovering its payments. Try again in a minute.")
    last = to_date(restored_ms, UTC) + timedelta(days=MAX_DATE_SHIFT_DAYS)
    if with_recent and mailbox.context.env.now_ms() < restored_ms + WATCH_DAYS * DAY_MS:
        rows = rows + table.list_between(str(last - timedelta(days=WATCH_DAYS)), str(last))
    if not (rows := [row for row in dict.fromkeys(rows) if row.booked_on <= str(last)]):
        return changed
    recorded = _group_payments(mailbox.tx, mailbox.context, min(row.booked_on for row in rows))
    orphans = [payments for key, payments in recorded.items() if table.get(key) is None]
    for row in dict.fromkeys([*rows, *filter(None, map(table.get, recorded if with_recent else ()))]):
        if _add_missing(table, row, recorded[row.id]):
            changed.add(row.id)
        elif _may_repeat(row, orphans, is_recorded=bool(recorded[row.id])):
            table.set_status(row.id, TransactionStatus.REVIEW.value, ReviewReason.POSSIBLE_DUPLICATE.value)
            changed.add(row.id)
    return changed


@backup_hooks.list_restore_faults.implement
def list_restore_faults(tx: Transaction, context: NodeContext) -> Iterator[Message]:
    """Name the transactions of which more is recorded than the bank has booked. Changes nothing."""
    restored_ms = tx.meta.get_int(RESTORED_AT_KEY)
    watch_ms = WATCH_DAYS * DAY_MS
    if context.env.now_ms() > restored_ms + watch_ms:
        return
    for key, payments in _group_payments(tx, context, str(date.min)).items():
        row = tx.table(BankTransactionTable).get(key)
        if row and abs(sum(payment.amount_minor for payment in payments)) > abs(row.amount_minor):
            yield Message(
                "The bank transaction {id} of {day} counts twice since a restore. Undo it and assign it once.",
                id=key,
                day=row.booked_on,
            )


def _group_payments(tx: Transaction, context: NodeContext, first_day: str) -> defaultdict[str, list[_Payment]]:
    recorded = defaultdict(list)
    for payment in _iter_payments(tx, context, first_day):
        if payment.payment_id.startswith(PAYMENT_ID_PREFIX):
            recorded[payment.payment_id.removeprefix(PAYMENT_ID_PREFIX).split("/")[0]].append(payment)
    return recorded


def _add_missing(table: BankTransactionTable, row: BankTransactionRow, payments: list[_Payment]) -> bool:
    missing = Counter[bytes]()
    outcomes = {payment.target: payment.outcome for payment in payments}
    for payment in payments:
        missing[payment.target] += payment.amount_minor
    for allocation in table.list_allocations(row.id):
        missing[allocation.thread_id] -= allocation.amount_minor
    for target in (targets := list(filter(missing.get, outcomes))):
        earlier = table.list_allocations(row.id)
        new = BankAllocationRow(row.id, len(earlier), target, missing[target], outcomes[target])
        service.add_allocation(table, row, earlier, new)
    return bool(targets)


def _may_repeat(row: BankTransactionRow, orphans: list[list[_Payment]], *, is_recorded: bool) -> bool:
    """Return whether it may have been recorded from a file in another format, which gave it another ID."""
    is_flagged = row.review_reason in (ReviewReason.POSSIBLE_DUPLICATE, ReviewReason.OVERASSIGNED)
    if is_flagged or row.status == TransactionStatus.IGNORED:
        return False
    for payments in orphans:
        total_minor = sum(payment.amount_minor for payment in payments if payment.currency == row.currency)
        shift = abs(_count_days(payments[0].day, row.booked_on))
        if total_minor == row.amount_minor and shift <= (0 if is_recorded else MAX_DATE_SHIFT_DAYS):
            return True
        if 0 < total_minor < row.amount_minor and not shift and not is_recorded:
            return True
    return False


def _count_days(first: str, last: str) -> int:
    return (date.fromisoformat(last) - date.fromisoformat(first)).days


def _format_day(time_ms: int) -> str:
    return str(to_date(time_ms, UTC))


def _iter_payments(tx: Transaction, context: NodeContext, first_day: str) -> Iterator[_Payment]:
    duplicate = PaymentOutcome.DUPLICATE.value
    sales = (row for side in RECEIVABLE_SIDES for row in tx.table(OrderTable).search(OrderFilter(side), 2**31 - 1))
    for sale in sales:
        is_recent = _count_days(_format_day(sale.updated_at_ms), first_day) <= MAX_DATE_SHIFT_DAYS
        if is_recent and (order := reduce_thread(load_thread(tx, sale.thread_id))):
            events = iter_events(order, OrderEventKind.CONFIRM_PAYMENT, OrderEventKind.REFUND)
            times = {event.body.get("payment_id"): event.body.get("paid_ms", 0) for event in events}
            for item in order.payments:
                day = _format_day(times.get(item.payment_id, 0))
                yield _Payment(item.payment_id, day, item.amount_minor, item.currency, sale.thread_id, duplicate)
    for credit in get_accounts(tx).list_prepaid_entries(context, CatalogReader(tx, context)):
        day, _, payment_id = credit.reference.partition(" ")
        try:
            date.fromisoformat(day)
        except ValueError:
            continue  # entered by hand
        yield _Payment(payment_id, day, credit.amount_minor, credit.currency, credit.customer_id, service.PREPAID)
    bills = [(row.number, row.at_ms, row.amount_minor, row.key) for row in list_payments(tx)]
    for entry in reports.load_journal(tx, context).entries:
        key = BillKey(FEE, b"", entry.member_id or b"", entry.month, entry.currency)
        if entry.treasurer_id == context.member_id:
            bills.append(
                (entry.record.get("description", ""), entry.at_ms, 0 if entry.reversal else entry.signed_minor, key)
            )
    for number, at_ms, minor, key in bills:
        yield _Payment(number, _format_day(at_ms), minor, key.currency, key.reference.encode(), service.BILLED)
