"""Commissions earned by this member's storefronts and owed to others' storefronts.

Amounts are derived from signed orders. Payments are recorded here but made elsewhere.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable

from coopnode.catalog.member_names import resolve_current_member
from coopnode.catalog.queries import CatalogReader
from coopnode.catalog.schemas import PriceSchema
from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.core.context import NodeContext
from coopnode.core.rpc import mutation, query
from coopnode.modules.storefronts.rpc_schemas import (
    CommissionList,
    CommissionPayment,
    CommissionSummary,
    ListCommissions,
    MarkCommissionsPaid,
)
from coopnode.modules.storefronts.tables import CommissionRow, StorefrontTable
from coopnode.protocol.treasury.models import to_month
from coopnode.storage import Transaction


def list_commissions(tx: Transaction, context: NodeContext, request: ListCommissions) -> CommissionList:
    """Return commissions earned and owed, by member, month and currency."""
    commissions, catalog = tx.table(StorefrontTable).list_commissions(), CatalogReader(tx, context)
    earned = [row for row in commissions if row.curator == context.member_id]
    owed = [row for row in commissions if row.seller == context.member_id and row.curator != context.member_id]
    return CommissionList(
        _summarize_commissions(earned, catalog, is_owed=False), _summarize_commissions(owed, catalog, is_owed=True)
    )


def mark_commissions_paid(tx: Transaction, context: NodeContext, request: MarkCommissionsPaid) -> CommissionPayment:
    """Mark all commissions due from a seller, or due to a storefront, as paid."""
    counterparty, own_member_id = resolve_current_member(tx, context, request.member), context.member_id
    if counterparty == own_member_id:
        raise InvalidInputError("You cannot owe a commission to yourself.")
    seller, curator = (own_member_id, counterparty) if request.owed else (counterparty, own_member_id)
    order_count = tx.table(StorefrontTable).mark_commissions_paid(seller, curator)
    if not order_count:
        raise NotFoundError("No commission is due between you and this member.")
    name = CatalogReader(tx, context).get_member_name(counterparty)
    return CommissionPayment(counterparty.hex(), name, order_count)


def _summarize_commissions(
    commissions: Iterable[CommissionRow], catalog: CatalogReader, *, is_owed: bool
) -> list[CommissionSummary]:
    groups: defaultdict[tuple[int, bytes, str], list[CommissionRow]] = defaultdict(list)
    for row in commissions:
        groups[to_month(row.at_ms), row.curator if is_owed else row.seller, row.currency].append(row)
    summaries = []
    for (month, member_id, currency), rows in sorted(groups.items(), key=lambda group: (-group[0][0], group[0][1:])):
        due_minor = sum(row.amount_minor for row in rows if row.is_due)
        on_statement_minor = sum(row.amount_minor for row in rows if row.is_due and row.on_statement)
        paid_minor = sum(row.paid_minor for row in rows)
        summaries.append(
            CommissionSummary(
                member=member_id.hex(),
                member_name=catalog.get_member_name(member_id),
                month=month,
                order_count=len(rows),
                pending=PriceSchema.from_minor(sum(row.amount_minor for row in rows if not row.is_due), currency),
                due=PriceSchema.from_minor(due_minor, currency),
                paid=PriceSchema.from_minor(paid_minor, currency),
                on_statement=PriceSchema.from_minor(on_statement_minor, currency),
                outstanding=PriceSchema.from_minor(due_minor - on_statement_minor - paid_minor, currency),
            )
        )
    return summaries


OPERATIONS = (query(ListCommissions, list_commissions), mutation(MarkCommissionsPaid, mark_commissions_paid))
