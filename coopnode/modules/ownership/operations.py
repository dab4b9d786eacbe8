"""The share register and the division of rebates. See protocol/spec/treasury.md, sections 3.3 and 3.4."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from functools import partial

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.common.money import parse_price_input
from coopnode.modules.ownership.annual_report import get_annual_report
from coopnode.modules.ownership.rpc_schemas import (
    DivideRebate,
    GetAnnualReport,
    GetShareRegister,
    ListRebates,
    OwnPurchasesView,
    RebateList,
    RebatePartView,
    RebateView,
    ShareRegister,
    ShareView,
)
from coopnode.modules.ownership.supplier_report import parse_purchases, sum_group_buys, tally_group_buys
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import to_month
from coopnode.protocol.treasury.journal import (
    CAPITAL_KINDS,
    REBATE_BASIS,
    JournalEntry,
    JournalEntryKind,
    RebateDivision,
)
from coopnode.shop.treasury import reports
from coopnode.shop.treasury.journal_books import get_payee
from coopnode.shop.treasury.operations import publish_journal_records, require_treasurer

_MIN_ID_CHARS = 4


def get_share_register(tx: Transaction, context: NodeContext, _request: GetShareRegister) -> ShareRegister:
    """Return the shares of all current members, and of the former ones who have paid something."""
    state = context.require_state()
    catalog = CatalogReader(tx, context)
    prices = reports.get_share_price(state)
    share_currency = next(iter(prices), context.config.currency)
    totals = {(member_id, share_currency): Counter[JournalEntryKind]() for member_id in state.current}
    for entry in reports.load_journal(tx, context).valid_entries:
        if entry.kind in CAPITAL_KINDS and entry.member_id is not None:
            totals.setdefault((entry.member_id, entry.currency), Counter())[entry.kind] += entry.amount_minor
    shares = []
    for (member_id, currency), by_kind in totals.items():
        is_current = state.is_member(member_id)
        price = partial(PriceSchema.from_minor, currency=currency)
        subscribed = prices[currency] if is_current else 0
        paid = by_kind[JournalEntryKind.SHARE_PAYMENT]
        repaid = by_kind[JournalEntryKind.SHARE_REPAYMENT]
        since_ms = state.members[member_id].since_ms if member_id in state.members else 0
        amounts = map(price, (subscribed, paid, repaid, subscribed - paid + repaid))
        shares.append(ShareView(member_id.hex(), catalog.get_member_name(member_id), is_current, since_ms, *amounts))
    shares.sort(key=lambda share: (share.member_name.casefold(), share.member))
    return ShareRegister(context.env.now_ms(), PriceSchema.from_minor(prices[share_currency], share_currency), shares)


def list_rebates(tx: Transaction, context: NodeContext, _request: ListRebates) -> RebateList:
    """Return the rebates. Each node computes the parts itself, from the published purchases."""
    rebates = [row for row in reports.load_journal(tx, context).entries[::-1] if row.kind is JournalEntryKind.REBATE]
    catalog = CatalogReader(tx, context)
    return RebateList(
        rebates=[_build_rebate_view(rebate, catalog) for rebate in rebates if not rebate.reversal],
        is_treasurer=reports.is_treasurer(tx, context),
        own_purchases=list(_iter_own_purchases(tx, context)),
        reversed_rebates=[_build_rebate_view(rebate, catalog) for rebate in rebates if rebate.reversal],
    )


def _iter_own_purchases(tx: Transaction, context: NodeContext) -> Iterator[OwnPurchasesView]:
    own_id = context.member_id
    tallies = tally_group_buys(tx, context.require_state().members)
    for row in sorted(tallies.values(), key=lambda row: (-row.year, row.supplier)):
        if row.supplier and (row.billed[own_id] or row.canceled[own_id]):
            columns = row.billed, row.own, row.canceled, row.claimed
            amounts = (PriceSchema.from_minor(sums[own_id], row.currency) for sums in columns)
            yield OwnPurchasesView(row.supplier, row.year, row.is_understated(own_id), *amounts)


def divide_rebate(tx: Transaction, context: NodeContext, request: DivideRebate) -> RebateView:
    """Publish the purchases behind a rebate, which puts its parts on this month's statements.

    Former members keep their part. Raises NodeError unless this member is a treasurer and the report is consistent.
    """
    require_treasurer(tx, context)
    rebate = _find_undivided_rebate(tx, context, request.rebate.strip().lower())
    catalog = CatalogReader(tx, context)
    state = context.require_state()
    names = [(member_id, catalog.get_member_name(member_id)) for member_id in state.members]
    # Earlier names count too, or whoever takes one over would get its former holder's part.
    names += [(member_id, entry.name) for member_id, history in state.names.items() for entry in history]
    total_minor = parse_price_input(request.total, rebate.currency, "total")
    if request.report.strip() and request.year:
        raise InvalidInputError("Give either the supplier's report or the year of the group buys.")
    if request.year:
        purchases = sum_group_buys(tx, dict(reversed(names)), rebate, request, total_minor)
    else:
        purchases = parse_purchases(request.report, names, rebate.currency, total_minor)
    division = RebateDivision(context.member_id, context.env.now_ms(), purchases)
    fields = {"kind": REBATE_BASIS, "rebate": rebate.entry_id, "at_ms": division.at_ms}
    records = (fields | {"member": member_id, "purchases_minor": minor} for member_id, minor in purchases.items())
    publish_journal_records(tx, context, *records)
    return _build_rebate_view(replace(rebate, division=division), catalog)


def _find_undivided_rebate(tx: Transaction, context: NodeContext, prefix: str) -> JournalEntry:
    entries = reports.load_journal(tx, context).valid_entries
    matches = [row for row in entries if row.kind is JournalEntryKind.REBATE and row.entry_id.hex().startswith(prefix)]
    if len(matches) != 1 or len(prefix) < _MIN_ID_CHARS:
        raise InvalidInputError("No single rebate has the ID '{text}'.", text=truncate_input(prefix))
    if (rebate := matches[0]).division is not None:
        raise InvalidInputError("This rebate is already divided. To correct it, reverse it and record it again.")
    if (rebate.payment_month // 100, rebate.currency) in reports.list_paid_refunds(tx, context):
        raise InvalidInputError("This rebate is part of a year's surplus that has already been refunded.")
    return rebate


def _build_rebate_view(entry: JournalEntry, catalog: CatalogReader) -> RebateView:
    price = partial(PriceSchema.from_minor, currency=entry.currency)
    purchases = {} if entry.division is None else entry.division.purchases_minor
    parts = [
        RebatePartView(member_id.hex(), catalog.get_member_name(member_id), price(purchases[member_id]), price(minor))
        for member_id, minor in entry.divide_rebate().items()
    ]
    return RebateView(
        id=entry.entry_id.hex(),
        at_ms=entry.at_ms,
        supplier=get_payee(entry, catalog.get_member_name),
        description=entry.record.get("description", ""),
        amount=price(entry.amount_minor),
        purchases=price(sum(purchases.values())),
        parts=sorted(parts, key=lambda part: part.member_name.casefold()),
        month=None if entry.division is None else to_month(entry.division.at_ms),
    )


OPERATIONS = (
    query(GetShareRegister, get_share_register),
    query(ListRebates, list_rebates),
    mutation(DivideRebate, divide_rebate),
    query(GetAnnualReport, get_annual_report),
)
