"""Index the money of joint payments, and turn it into ledger entries.

| Event                | Collector                                    | Seller                               |
|----------------------|----------------------------------------------|--------------------------------------|
| The buyer pays       | Bank to Joint payments held                  |                                      |
| Receipt              | Joint payments held to Co-op clearing        | Co-op clearing to Receivables        |
| Statement, or sooner | Co-op clearing to Bank                       | Bank to Co-op clearing               |

A refund through the collector reverses a receipt. Both reach the seller's books as payments of the order, and so need
no entry from here.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from functools import partial

from msgspec.structs import replace

from coopnode.common.i18n import to_entered_date
from coopnode.modules.joint_payments import receipts, tables
from coopnode.modules.joint_payments.tables import (
    CollectedAmountRow,
    CollectedOrderRow,
    CollectingAccount,
    CollectingTable,
)
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import to_month
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.ledger import hooks as ledger_hooks
from coopnode.shop.ledger.accounts import Account
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.orders import hooks
from coopnode.shop.orders.tables.orders import COLLECTOR_SIDE, OrderRow, OrderTable
from coopnode.shop.payments import joint, status, views


@hooks.order_changed.implement
def order_changed(tx: Transaction, local: hooks.LocalOrder, row: OrderRow, previous: OrderRow | None) -> None:
    """Index an order that this member collects, or an accepted sale that another collects for them."""
    order = local.order
    payment_id = status.get_joint_payment_id(order)
    is_licensed = order.is_collected and bool(order.number)
    if payment_id is None or not (is_licensed or local.side is OrderSide.BUYER):
        return
    currency = (order.request or {})["joint_payment"]["currency"]
    account = CollectingAccount(get_party_member_id(order.seller), get_party_member_id(order.buyer), currency)
    is_expected = is_licensed and row.payment_status in status.OPEN_STATUSES
    tx.table(CollectingTable).save_order(
        CollectedOrderRow(
            local.thread_id,
            payment_id,
            *account,
            created_at_ms=order.history[0].message.sent_at_ms,
            unpaid_minor=receipts.get_unpaid_minor(order) if is_expected else 0,
            collected_minor=order.collected_minor,
            remitted_minor=order.remitted_minor,
        )
    )
    if is_licensed and account.seller != account.collector:
        tx.table(CollectingTable).set_amounts(local.thread_id, _iter_amounts(local.thread_id, order, account))


def _iter_amounts(thread_id: bytes, order: OrderState, account: CollectingAccount) -> Iterator[CollectedAmountRow]:
    """Yield what an accepted order adds to the collector's debt, each with the month of its statement."""
    for change in receipts.iter_debt_changes(order):
        yield CollectedAmountRow(
            thread_id,
            change.event.message.message_id.hex()[:16],
            tables.REMITTANCE if change.is_between_members else tables.RECEIPT,
            *account,
            number=order.number,
            amount_minor=change.amount_minor,
            paid_ms=receipts.get_paid_ms(order, change.event),
            sent_ms=change.billed_ms,
            month=to_month(change.billed_ms),
        )


def index_payment(tx: Transaction, payment_id: bytes, payment: OrderState, *, needs_follow_up: bool) -> None:
    """Store a joint payment where bank imports and lists find it, and its money for the books."""
    if payment.placement is None:
        return
    reference = views.get_payment_reference(payment)
    payment_status = status.get_payment_status(payment)
    next_action = OrderEventKind.CONFIRM_PAYMENT.value if needs_follow_up else ""
    if payment_status == "refund_due" or payment.foreign_balances:
        next_action = OrderEventKind.REFUND.value
    row = OrderRow(
        thread_id=payment_id,
        side=COLLECTOR_SIDE,
        member_id=get_party_member_id(payment.seller),
        status="",
        number=reference,
        title=", ".join(dict.fromkeys(line.quoted["title"] for line in payment.lines)),
        total_minor=payment.total.total_minor,
        currency=payment.currency,
        next_action=next_action,
        created_at_ms=payment.history[0].message.sent_at_ms,
        updated_at_ms=payment.history[-1].message.sent_at_ms,
        for_guest=True,
        notified_count=len(payment.payments),
        payment_status=payment_status,
        payment_due_ms=joint.get_due_ms(tx, payment),
        payment_reference=reference,
    )
    tx.table(OrderTable).save(row)
    tx.table(CollectingTable).set_amounts(payment_id, _iter_payments(row, payment))
    tx.post_commit.needs_backup = True  # No other node has it.


def _iter_payments(row: OrderRow, payment: OrderState) -> Iterator[CollectedAmountRow]:
    counts = Counter[str]()
    events = status.iter_events(payment, OrderEventKind.CONFIRM_PAYMENT, OrderEventKind.REFUND)
    for transaction, event in zip(views.list_transactions(payment), events, strict=True):
        key = transaction.payment_id or str(transaction.amount.minor)  # It stays the same after a restore.
        if transaction.amount.currency != payment.currency and not transaction.payment_id:
            key += transaction.amount.currency
        counts[key] += 1
        yield CollectedAmountRow(
            row.thread_id,
            f"{key} {counts[key]}",
            tables.PAYMENT,
            seller=row.member_id,
            collector=row.member_id,
            currency=transaction.amount.currency,
            number=row.number,
            amount_minor=transaction.amount.minor,
            paid_ms=transaction.paid_ms,
            sent_ms=event.message.sent_at_ms,
            month=0,
            method=transaction.method,
        )


@ledger_hooks.list_ledger_entries.implement
def list_ledger_entries(tx: Transaction, context: NodeContext) -> list[LedgerEntry]:
    """Return the entries of payments, remittances, and the receipts that this member has given."""
    rows = tx.table(CollectingTable).list_amounts()
    own = [row for row in rows if row.kind != tables.RECEIPT or row.collector == context.member_id]
    return list(map(partial(_build_entry, context, CatalogReader(tx, context)), own)) if own else []


def _build_entry(context: NodeContext, catalog: CatalogReader, row: CollectedAmountRow) -> LedgerEntry:
    day = to_entered_date(row.paid_ms, context.config.zone)
    entry = LedgerEntry(f"{row.thread_id.hex()} {row.id}", "", day, day, row.currency, row.sent_ms, order=row.number)
    entry = replace(entry, account=Account.COOP, party_account=Account.COLLECTED)
    if row.kind == tables.PAYMENT:
        return replace(entry, type="joint_payment", paid_minor=row.amount_minor, payment_method=row.method)
    is_collector = row.collector == context.member_id
    entry = replace(entry, party=catalog.get_member_name(row.seller if is_collector else row.collector))
    if row.kind == tables.RECEIPT:
        return replace(entry, type="collected_for_seller", net_minor=row.amount_minor)
    return replace(
        entry,
        # One transfer for many orders is one entry, as on the bank statement.
        id=f"{tables.REMITTANCE} {row.seller.hex()} {row.collector.hex()} {row.currency} {day}",
        type=tables.REMITTANCE,
        order="",
        party_account=Account.COOP,
        paid_minor=row.amount_minor if is_collector else -row.amount_minor,
        payment_method="transfer",
    )
