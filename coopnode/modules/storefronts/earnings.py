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
from coopnode.common.i18n import _, format_month
from coopnode.core.context import NodeContext
from coopnode.core.rpc import mutation, query
from coopnode.modules.storefronts.rpc_schemas import (
    CommissionList,
    CommissionPayment,
    CommissionSummary,
    GetCommissionBill,
    ListCommissions,
    MarkCommissionsPaid,
)
from coopnode.modules.storefronts.tables import CommissionRow, StorefrontTable
from coopnode.protocol.treasury.models import to_month
from coopnode.sales.invoices.settings import load_invoice_settings
from coopnode.storage import Transaction
from coopnode.treasury import billing_statements, bills
from coopnode.treasury.rpc_schemas import MemberBill, TreasuryBankAccount


def list_commissions(tx: Transaction, context: NodeContext, request: ListCommissions) -> CommissionList:
    """Return commissions earned and owed, by member, month and currency."""
    commissions, catalog = tx.table(StorefrontTable).list_commissions(), CatalogReader(tx, context)
    earned = [row for row in commissions if row.curator == context.member_id]
    owed = [row for row in commissions if row.seller == context.member_id and row.curator != context.member_id]
    return CommissionList(
        _summarize_commissions(earned, catalog, is_owed=False), _summarize_commissions(owed, catalog, is_owed=True)
    )


def mark_commissions_paid(tx: Transaction, context: NodeContext, request: MarkCommissionsPaid) -> CommissionPayment:
    """Mark the commissions due from a seller, or due to a storefront, as paid."""
    counterparty, own_member_id = resolve_current_member(tx, context, request.member), context.member_id
    if counterparty == own_member_id:
        raise InvalidInputError("You cannot owe a commission to yourself.")
    seller, curator = (own_member_id, counterparty) if request.owed else (counterparty, own_member_id)
    rows = [row for row in _list_billable(tx, seller, curator, request) if row.paid_minor != row.amount_minor]
    for row in rows:
        tx.table(StorefrontTable).mark_commission_paid(row)
    if not rows:
        raise NotFoundError("No commission is due between you and this member.")
    name = CatalogReader(tx, context).get_member_name(counterparty)
    return CommissionPayment(counterparty.hex(), name, len(rows))


def get_commission_bill(tx: Transaction, context: NodeContext, request: GetCommissionBill) -> MemberBill:
    """Bill a seller for a month's commissions, payable to the account in the invoice settings."""
    seller, now_ms = resolve_current_member(tx, context, request.member), context.env.now_ms()
    rows, own = _list_billable(tx, seller, context.member_id, request), load_invoice_settings(tx)
    if len(groups := {(to_month(row.at_ms), row.currency) for row in rows}) != 1:
        raise InvalidInputError("No single statement matches. Specify its month and currency.")
    (month, currency), issuer = groups.pop(), bills.get_address(tx, context, context.member_id)
    return MemberBill(
        title=_("Commission statement for {month}", month=format_month(month)),
        number=f"C{month}-{context.member_id.hex()[:8]}-{seller.hex()[:8]}-{currency}".upper(),
        issuer=issuer,
        recipient=bills.get_address(tx, context, seller),
        currency=currency,
        items=[(f"{_('Commission')} · {row.storefront}", row.order_number, row.amount_minor) for row in rows[::-1]],
        due_minor=sum(row.amount_minor - row.paid_minor for row in rows),
        account=TreasuryBankAccount(own.account_holder or issuer[0], own.iban, own.bic) if own.iban else None,
        issued_ms=now_ms,
        due_ms=billing_statements.get_due_ms(month),
        has_ended=month < to_month(now_ms),
    )


def _list_billable(
    tx: Transaction, seller: bytes, curator: bytes, request: GetCommissionBill | MarkCommissionsPaid
) -> list[CommissionRow]:
    """Return the due commissions in the requested month and currency, except those on the co-op's statement."""
    return [
        row
        for row in tx.table(StorefrontTable).list_commissions()
        if (row.seller, row.curator, row.is_due, row.on_statement) == (seller, curator, True, False)
        and request.period in ("", format_month(to_month(row.at_ms)))
        and request.currency.upper() in ("", row.currency)
    ]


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


OPERATIONS = (
    query(ListCommissions, list_commissions),
    query(GetCommissionBill, get_commission_bill),
    mutation(MarkCommissionsPaid, mark_commissions_paid),
)
