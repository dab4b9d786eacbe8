"""Commissions earned by this member's storefronts and owed to others' storefronts.

Amounts are derived from signed orders. Payments are recorded here but made elsewhere.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation
from coopnode.protocol.treasury.sales import to_month
from coopnode.sales.orders.views import serialize_money
from coopnode.sales.storefronts.sections import resolve_member
from coopnode.storage import Transaction
from coopnode.storage.tables.storefronts import CommissionRow

MAX_TIME_MS = 2**53


def list_commissions(tx: Transaction, context: NodeContext) -> tuple[Json, PostCommit]:
    """Return commissions earned and owed, by member, month and currency."""
    commissions, catalog, own_member_id = (
        tx.storefronts.list_commissions(),
        CatalogReader(tx, context),
        context.member_id,
    )
    return {
        "earned": _summarize_commissions(
            [commission for commission in commissions if commission.curator == own_member_id], catalog, is_owed=False
        ),
        "owed": _summarize_commissions(
            [
                commission
                for commission in commissions
                if commission.seller == own_member_id and commission.curator != own_member_id
            ],
            catalog,
            is_owed=True,
        ),
    }, PostCommit()


def mark_commissions_paid(
    tx: Transaction, context: NodeContext, *, member: str, owed: bool = False
) -> tuple[Json, PostCommit]:
    """Mark all commissions due from a seller as paid, or with *owed*, those due to a storefront."""
    counterparty, own_member_id = resolve_member(tx, context, member), context.member_id
    if counterparty == own_member_id:
        raise InvalidInputError("You cannot owe a commission to yourself.")
    seller, curator = (own_member_id, counterparty) if owed else (counterparty, own_member_id)
    order_count = tx.storefronts.mark_commissions_paid(seller, curator, MAX_TIME_MS)
    if not order_count:
        raise NotFoundError("No commission is due between you and this member.")
    return {
        "orders": order_count,
        "member_name": CatalogReader(tx, context).get_member_name(counterparty),
    }, PostCommit()


def _summarize_commissions(
    commissions: Iterable[CommissionRow], catalog: CatalogReader, *, is_owed: bool
) -> list[Json]:
    groups: defaultdict[tuple[int, bytes, str], list[CommissionRow]] = defaultdict(list)
    for commission in commissions:
        groups[
            to_month(commission.at_ms), commission.curator if is_owed else commission.seller, commission.currency
        ].append(commission)
    summaries = []
    for (month, member_id, currency), orders in sorted(groups.items(), key=lambda row: (-row[0][0], row[0][1:])):
        due_minor = sum(commission.amount_minor for commission in orders if commission.is_due)
        billed_minor = sum(
            commission.amount_minor for commission in orders if commission.is_due and commission.on_statement
        )
        paid_minor = sum(commission.paid_minor for commission in orders)
        summaries.append(
            {
                "month": month,
                "member": member_id.hex(),
                "member_name": catalog.get_member_name(member_id),
                "orders": len(orders),
                "coming": serialize_money(
                    sum(commission.amount_minor for commission in orders if not commission.is_due), currency
                ),
                "due": serialize_money(due_minor, currency),
                "paid": serialize_money(paid_minor, currency),
                "on_bill": serialize_money(billed_minor, currency),
                "open": serialize_money(due_minor - billed_minor - paid_minor, currency),
            }
        )
    return summaries


OPERATIONS = (
    LegacyOperation("storefront.earned", list_commissions, is_read_only=True),
    LegacyOperation("storefront.paid", mark_commissions_paid),
)
