"""Commissions earned by this member's storefronts and owed to others' storefronts.

Amounts are derived from signed orders. Payments are recorded here but made elsewhere.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.i18n import format_month
from coopnode.common.money import parse_price_input
from coopnode.modules.bills import service as bill_service
from coopnode.modules.bills import service as bills
from coopnode.modules.bills.tables import BillKey, BillRecord
from coopnode.modules.storefronts import rpc_schemas as schemas
from coopnode.modules.storefronts.tables import CommissionRow, StorefrontTable
from coopnode.node.catalog.member_names import resolve_current_member
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.rpc_schemas import NamedMember
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS, to_month
from coopnode.protocol.messaging.messages import make_party_id, make_thread_id
from coopnode.protocol.orders.commissions import COMMISSION_DISPUTE
from coopnode.protocol.treasury.bills import CLEARED_COMMISSION, COMMISSION, PAID, RECEIVED
from coopnode.shop.ledger.periods import parse_payment_time

ENDED_SHOWN_MS = 90 * DAY_MS


def list_commissions(tx: Transaction, context: NodeContext, request: schemas.ListCommissions) -> schemas.CommissionList:
    """Return commissions earned and owed, by member, month and currency."""
    commissions = tx.table(StorefrontTable).list_commissions()
    catalog = CatalogReader(tx, context)
    earned = [row for row in commissions if row.curator == context.member_id]
    owed = [row for row in commissions if row.seller == context.member_id and row.curator != context.member_id]
    payments = bills.list_payments(tx)
    received, paid = ([row for row in payments if row.event == event] for event in (RECEIVED, PAID))
    return schemas.CommissionList(
        _summarize_commissions(earned, received, catalog, is_owed=False),
        _summarize_commissions(owed, paid, catalog, is_owed=True),
        list(iter_unconfirmed(tx, context, commissions)),
    )


def iter_unconfirmed(
    tx: Transaction, context: NodeContext, rows: Iterable[CommissionRow]
) -> Iterator[schemas.UnconfirmedCommission]:
    """Yield the unpaid orders that this member referred, and those of its own sales that a keeper disputes."""
    disputes = tx.table(StorefrontTable).get_disputes()
    catalog = CatalogReader(tx, context)
    for row in (row for row in rows if row.pending_minor or not row.amount_minor):
        is_owed = row.seller == context.member_id
        dispute = disputes.get(_get_dispute_thread(row), "")
        if dispute or (not is_owed and (row.pending_minor or context.env.now_ms() < row.at_ms + ENDED_SHOWN_MS)):
            other = row.curator if is_owed else row.seller
            pending = PriceSchema.from_minor(row.pending_minor, row.currency)
            order = row.thread_id.hex(), row.order_number, row.at_ms, pending
            yield schemas.UnconfirmedCommission(other.hex(), catalog.get_member_name(other), *order, is_owed, dispute)


def dispute_commission(tx: Transaction, context: NodeContext, request: schemas.DisputeCommission) -> NamedMember:
    """Send the seller a signed objection. It creates no debt, and ends when they confirm the payment."""
    seller = resolve_current_member(tx, context, request.member)
    reason = " ".join(request.reason.split())
    if len(reason) > 500 or not reason.isprintable():
        raise InvalidInputError("Enter a reason of up to 500 characters.")
    for row in tx.table(StorefrontTable).list_commissions():
        is_open = (row.seller, row.curator) == (seller, context.member_id) and (
            row.pending_minor or not row.amount_minor
        )
        if is_open and request.order in (row.order_number, row.thread_id.hex()):
            body = {"order": row.thread_id, "reason": reason}
            thread_id = _get_dispute_thread(row)
            MessageBox(tx, context).send(COMMISSION_DISPUTE, body, thread_id=thread_id, to=[make_party_id(seller)])
            return CatalogReader(tx, context).get_named_member(seller)
    raise NotFoundError("This seller has no such order without a confirmed payment.")


def _get_dispute_thread(row: CommissionRow) -> bytes:
    return make_thread_id(COMMISSION_DISPUTE, row.curator, row.seller, row.thread_id)


def mark_commissions_paid(
    tx: Transaction, context: NodeContext, request: schemas.MarkCommissionsPaid
) -> schemas.CommissionPayment:
    """Mark the commissions due from a seller, or due to a storefront, as paid."""
    counterparty = resolve_current_member(tx, context, request.member)
    own_member_id = context.member_id
    if counterparty == own_member_id:
        raise InvalidInputError("You cannot owe a commission to yourself.")
    seller, curator = (own_member_id, counterparty) if request.owed else (counterparty, own_member_id)
    due = {
        key: balance.due_minor
        for key, balance in bills.load_commissions(tx).items()
        if (key.debtor, key.creditor) == (seller, curator)
        and balance.due_minor
        and request.period in ("", format_month(key.month))
        and request.currency.upper() in ("", key.currency)
    }
    if request.amount.strip() and len(due) > 1:
        raise InvalidInputError("An amount applies to one month and currency. Specify them.").for_field("amount")
    paid_ms = parse_payment_time(request.date, context.env.now_ms(), context.config.zone)
    for key, due_minor in due.items():
        paid_minor = parse_price_input(request.amount, key.currency, "amount") if request.amount.strip() else due_minor
        sign = 1 if due_minor > 0 else -1  # An overpaid commission is paid back.
        bills.record_payment(MessageBox(tx, context), key, sign * abs(paid_minor), paid_ms)
    rows = [row for row in tx.table(StorefrontTable).list_commissions() if row.is_due and _get_key(row) in due]
    if not due:
        raise NotFoundError("No commission is due between you and this member.")
    name = CatalogReader(tx, context).get_member_name(counterparty)
    return schemas.CommissionPayment(counterparty.hex(), name, len(rows))


@bill_service.sum_commissions.implement
def sum_commissions(tx: Transaction) -> Counter[BillKey]:
    """Return what is due between two members for each month."""
    totals = Counter[BillKey]()
    for row in tx.table(StorefrontTable).list_commissions():
        if row.seller != row.curator:
            totals[_get_key(row)] += row.amount_minor if row.is_due else 0
    return totals


def _get_key(row: CommissionRow) -> BillKey:
    charge = CLEARED_COMMISSION if row.on_statement else COMMISSION
    return BillKey(charge, row.curator, row.seller, to_month(row.at_ms), row.currency)


def _summarize_commissions(
    commissions: Iterable[CommissionRow], payments: Iterable[BillRecord], catalog: CatalogReader, *, is_owed: bool
) -> list[schemas.CommissionSummary]:
    groups: defaultdict[tuple[int, bytes, str], list[CommissionRow]] = defaultdict(list)
    for row in commissions:
        groups[to_month(row.at_ms), row.curator if is_owed else row.seller, row.currency].append(row)
    summaries = []
    paid = Counter[tuple[int, bytes, str]]()
    for payment in payments:
        key = payment.key.month, payment.key.creditor if is_owed else payment.key.debtor, payment.key.currency
        paid[key] += payment.amount_minor
        groups.setdefault(key, [])
    for (month, member_id, currency), rows in sorted(groups.items(), key=lambda group: (-group[0][0], group[0][1:])):
        due_minor = sum(row.amount_minor for row in rows if row.is_due)
        on_statement_minor = sum(row.amount_minor for row in rows if row.is_due and row.on_statement)
        paid_minor = paid[month, member_id, currency]
        summaries.append(
            schemas.CommissionSummary(
                member=member_id.hex(),
                member_name=catalog.get_member_name(member_id),
                month=month,
                order_count=len(rows),
                pending=PriceSchema.from_minor(sum(row.pending_minor for row in rows), currency),
                due=PriceSchema.from_minor(due_minor, currency),
                paid=PriceSchema.from_minor(paid_minor, currency),
                on_statement=PriceSchema.from_minor(on_statement_minor, currency),
                outstanding=PriceSchema.from_minor(due_minor - on_statement_minor - paid_minor, currency),
            )
        )
    return summaries


OPERATIONS = (
    query(schemas.ListCommissions, list_commissions),
    mutation(schemas.DisputeCommission, dispute_commission),
    mutation(schemas.MarkCommissionsPaid, mark_commissions_paid),
)
