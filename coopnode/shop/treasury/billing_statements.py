"""Views and CSV export of monthly billing statements: what each member owes the co-op or is owed by it.

Read-only, and computed from replicated records, so every node gets the same result. See protocol/spec/treasury.md.
"""

from __future__ import annotations

import csv
import dataclasses
import io
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime
from functools import partial

from msgspec.structs import asdict, replace

from coopnode.common.i18n import _
from coopnode.common.money import format_amount
from coopnode.common.text import escape_csv_formula
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.head import StreamId, decode_head
from coopnode.protocol.durations import to_month
from coopnode.protocol.limits import STREAM_MEMBERS
from coopnode.protocol.treasury import statements
from coopnode.protocol.treasury.journal import MAX_MONTH
from coopnode.protocol.treasury.sales_reports import NOT_BILLED, AccountDiscrepancy
from coopnode.protocol.treasury.statements import MemberStatement, StatementDiscrepancy, StatementLine, StatementRun
from coopnode.shop.invoices import signed_accounts
from coopnode.shop.invoices.bank_accounts import AccountNumbers
from coopnode.shop.ledger.accounts import Account
from coopnode.shop.ledger.postings import sum_postings
from coopnode.shop.orders.treasury_reporting import PUBLISH_INTERVAL_MS
from coopnode.shop.treasury import reports
from coopnode.shop.treasury.books import CoopBooks
from coopnode.shop.treasury.funding import FundedStatement, StatementKey, fund_statements, sum_unpaid_claims
from coopnode.shop.treasury.journal_books import format_statement_number
from coopnode.shop.treasury.rpc_schemas import (
    CurrencyStatementsView,
    DetailedStatementView,
    MemberStatementView,
    StatementItemView,
    StatementReportView,
    StatementSectionView,
    TradeDiscrepancyView,
    TreasuryBankAccount,
)
from coopnode.shop.treasury.tables.sales import TreasurySaleTable
from coopnode.shop.treasury.totals import AccountingPeriod

STATEMENT_AMOUNTS = (
    "sold",
    "sales_credits",
    "bought",
    "purchase_credits",
    "fee",
    "balance",
    "outstanding",
    "rebates",
    "clawback",
    "collected_by_others",
    "collected_for_others",
    "payable",
)
"""The amount columns of the CSV export."""
DUE_DAY = 14
"""A statement is due on this day of the following month."""
_Discrepancy = AccountDiscrepancy | StatementDiscrepancy


def load_statements(
    tx: Transaction, context: NodeContext, period: AccountingPeriod, books: CoopBooks | None = None
) -> StatementRun:
    """Build all members' billing statements for a period. Pass the *books* to read them once for several periods."""
    return (books or CoopBooks(tx, context)).build_statements(period)


def is_collected_paid_directly(context: NodeContext, run: StatementRun) -> bool:
    """Return whether statements list collected money that no treasurer passes on, or has begun to pass on."""
    return (
        any(line.collected != NOT_BILLED for line in run.lines)
        and not any(row.net_paid_minor for row in run.statements.values())
        and not reports.has_treasurer(context)
    )


def select_due(context: NodeContext, run: StatementRun) -> StatementRun:
    """Return the part of some statements that is paid through the co-op."""
    if not is_collected_paid_directly(context, run):
        return run
    rows = {key: dataclasses.replace(row) for key, row in run.statements.items()}
    for line in run.lines:
        rows[line.seller, line.currency].trade_minor -= line.collected.net_minor
        rows[line.buyer, line.currency].trade_minor += line.collected.net_minor
    lines = tuple(replace(line, billed=line.sold, collected=NOT_BILLED) for line in run.lines)
    return StatementRun(rows, lines, run.discrepancies)


def load_funding(
    tx: Transaction, context: NodeContext, period: AccountingPeriod, run: StatementRun
) -> dict[StatementKey, FundedStatement]:
    """Return how far each of a period's statements can be settled now."""
    run = select_due(context, run)
    fee_refunds = +Counter({key: row.fee_paid_minor - row.fee_minor for key, row in run.statements.items()})
    books = CoopBooks(tx, context)
    if fee_refunds:  # A return credits its fee even if that was never paid.
        earlier = books.sum_statements(AccountingPeriod(0, period.first - 1))
        overall = books.sum_statements(AccountingPeriod(0, MAX_MONTH))
        for key, credit_minor in fee_refunds.items():
            before = earlier.get(key, MemberStatement())
            arrears_minor = max(0, before.fee_minor - before.fee_paid_minor)
            paid_minor = overall.get(key, MemberStatement()).fee_paid_minor
            fee_refunds[key] = max(0, min(credit_minor - arrears_minor, paid_minor))
    if not run.lines and all(row.outstanding_minor <= 0 for row in run.statements.values()):
        return fund_statements(run, fee_refunds)
    # Any cutoff could fall between a charge and its reversal, and turn the creditor into the debtor.
    history = select_due(context, books.build_statements(AccountingPeriod(0, period.first - 1)))
    arrears = {key: -row.outstanding_minor for key, row in history.statements.items() if row.outstanding_minor < 0}
    earlier_runs = books.split_statements(history) if arrears else ()
    funded = fund_statements(run, fee_refunds, sum_unpaid_claims(earlier_runs))
    for key in arrears.keys() & funded.keys():
        if funded[key].transfer_minor > 0:
            funded[key] = funded[key].withhold_arrears(key[0], arrears[key])
    return funded


def get_due_ms(billed_month: int) -> int:
    """Return when the statement for a month (YYYYMM) is due."""
    year, month = divmod(billed_month, 100)
    due = datetime(min(max(1, year + month // 12), 9999), month % 12 + 1, DUE_DAY, 12, tzinfo=UTC)
    return int(due.timestamp()) * 1_000


def build_statement_report(
    tx: Transaction, context: NodeContext, period: AccountingPeriod, member_id: bytes
) -> StatementReportView:
    """Return one member's billing statements, item by item, plus every member's totals."""
    books = CoopBooks(tx, context)
    run = load_statements(tx, context, period, books)
    catalog = CatalogReader(tx, context)
    rows = _build_statement_views(run, load_funding(tx, context, period, run), catalog)
    shown = {row.currency: row for row in rows if row.member == member_id.hex()}
    items = _list_items(tx, context, books, run, period, member_id)
    for share in books.list_rebate_shares(period, member_id):
        items[share.currency].append(("rebates", -sum_postings([share], Account.MEMBERS), None, share.sent_ms, ""))
    # Items that cancel out, or that the other side has yet to confirm, leave no balance in the co-op's books.
    for currency in items.keys() - shown.keys():
        if any(item[1] for item in items[currency]):
            empty = StatementRun({(member_id, currency): MemberStatement()}, (), ())
            (shown[currency],) = _build_statement_views(empty, fund_statements(empty, {}), catalog)
    account_record = reports.load_payment_account(tx, context)
    account = signed_accounts.read_treasury_account(account_record)
    month_or_year = period.last if period.first == period.last else period.last // 100

    def itemize(row: MemberStatementView) -> DetailedStatementView:
        number = format_statement_number(month_or_year, member_id, row.currency)
        return DetailedStatementView(
            **asdict(row), number=number, sections=_build_sections(row, items[row.currency], catalog)
        )

    def describe(trade: StatementDiscrepancy) -> TradeDiscrepancyView:
        sold = trade.seller_report.net_minor
        bought = trade.buyer_report.net_minor
        return build_discrepancy_view(trade, sold, bought, catalog, is_awaiting=may_be_delayed(tx, context, trade))

    return StatementReportView(
        first_month=period.first,
        last_month=period.last,
        has_ended=period.last < to_month(context.env.now_ms()),
        is_central_billing_enabled=statements.is_central_billing_enabled(context.require_state().policy),
        due_ms=get_due_ms(period.last),
        account=TreasuryBankAccount(account["name"], **asdict(AccountNumbers.of(account))) if account else None,
        account_entered_ms=account_record["at_ms"] if account_record and account else None,
        is_treasurer=reports.is_treasurer(tx, context),
        member=member_id.hex(),
        member_name=catalog.get_member_name(member_id),
        statements=[itemize(shown[currency]) for currency in sorted(shown)],
        currencies=[_sum_currency(rows, currency) for currency in sorted({row.currency for row in rows})],
        discrepancies=list(map(describe, run.discrepancies)),
        is_collected_paid_directly=is_collected_paid_directly(context, run),
        has_left=not context.require_state().is_member(context.member_id),
    )


def export_statements_csv(tx: Transaction, context: NodeContext, period: AccountingPeriod) -> str:
    """Return all members' billing statements as CSV."""
    output = io.StringIO()
    writer = csv.writer(output, lineterminator="\r\n")
    writer.writerow(("member", "name", "currency", *STATEMENT_AMOUNTS))
    run = load_statements(tx, context, period)
    for row in _build_statement_views(run, load_funding(tx, context, period, run), CatalogReader(tx, context)):
        amounts = (format_amount(getattr(row, name).minor, row.currency) for name in STATEMENT_AMOUNTS)
        writer.writerow((row.member, escape_csv_formula(row.member_name), row.currency, *amounts))
    return output.getvalue()


def _sum_currency(rows: list[MemberStatementView], currency: str) -> CurrencyStatementsView:
    members = [row for row in rows if row.currency == currency]
    return CurrencyStatementsView(
        currency=currency,
        coop_fees=PriceSchema.from_minor(sum(row.fee.minor for row in members), currency),
        clawbacks=PriceSchema.from_minor(sum(row.clawback.minor for row in members), currency),
        members=members,
    )


def _break_down_trade(run: StatementRun) -> defaultdict[tuple[bytes, str], Counter[str]]:
    """Return the parts of each statement's trade, of which the ledger has only the sum."""
    parts = defaultdict[tuple[bytes, str], Counter[str]](Counter)
    for line in run.lines:
        parts[line.seller, line.currency].update(
            sold=line.sold.charged_minor,
            sales_credits=line.sold.credited_minor,
            collected_by_others=line.collected.net_minor,
        )
        parts[line.buyer, line.currency].update(
            bought=line.sold.charged_minor,
            purchase_credits=line.sold.credited_minor,
            collected_for_others=line.collected.net_minor,
        )
    return parts


def _build_statement_views(
    run: StatementRun, funding: Mapping[StatementKey, FundedStatement], catalog: CatalogReader
) -> list[MemberStatementView]:
    """Return all billing statements, sorted by currency and member name."""
    trade = _break_down_trade(run)
    rows = []
    for (member_id, currency), funded in funding.items():
        statement = funded.statement
        view = MemberStatementView(
            member=member_id.hex(),
            member_name=catalog.get_member_name(member_id),
            currency=currency,
            sold=PriceSchema.from_minor(trade[member_id, currency]["sold"], currency),
            sales_credits=PriceSchema.from_minor(trade[member_id, currency]["sales_credits"], currency),
            bought=PriceSchema.from_minor(trade[member_id, currency]["bought"], currency),
            purchase_credits=PriceSchema.from_minor(trade[member_id, currency]["purchase_credits"], currency),
            collected_by_others=PriceSchema.from_minor(trade[member_id, currency]["collected_by_others"], currency),
            collected_for_others=PriceSchema.from_minor(trade[member_id, currency]["collected_for_others"], currency),
            rebates=PriceSchema.from_minor(statement.rebate_minor, currency),
            fee=PriceSchema.from_minor(statement.fee_minor - statement.clawback_minor, currency),
            clawback=PriceSchema.from_minor(statement.clawback_minor, currency),
            balance=PriceSchema.from_minor(run.statements[member_id, currency].balance_minor, currency),
            outstanding=PriceSchema.from_minor(statement.outstanding_minor, currency),
            withheld=PriceSchema.from_minor(funded.withheld_minor, currency),
            payable=PriceSchema.from_minor(funded.transfer_minor, currency),
            uncovered=PriceSchema.from_minor(funded.uncovered_minor, currency),
            can_settle=funded.can_settle,
            awaited_member_name=funded.format_debtors(catalog.get_member_name)
            if funded.is_waiting or funded.uncovered_minor
            else "",
        )
        rows.append(view)
    return sorted(rows, key=lambda row: (row.currency, row.member_name, row.member))


_Item = tuple[str, int, bytes | None, int | None, str]
"""(section, amount owed to the member, counterparty, time, order number)"""


def _iter_own_items(
    tx: Transaction, context: NodeContext, books: CoopBooks, period: AccountingPeriod, currency: str
) -> Iterator[_Item]:
    first = books.include_carried_months(period).first
    for _key, sale in tx.table(TreasurySaleTable).list_by_period(first, period.last, currency):
        month = to_month(sale.at_ms)
        is_seller = sale.seller == context.member_id
        if sale.for_guest and period.contains(books.get_due_month(month, currency)):
            if is_seller:
                yield "collected", sale.statement_minor, sale.buyer, sale.at_ms, sale.order_number
            else:
                yield "collected_for_others", -sale.statement_minor, sale.seller, sale.at_ms, sale.order_number
        if not period.contains(month):
            continue
        if is_seller:
            details = None if sale.for_guest else sale.buyer, sale.at_ms, sale.order_number
            if not sale.for_guest:
                yield "commissions_earned" if sale.is_commission else "sales", sale.statement_minor, *details
            yield "fees", -sale.fee_minor, *details
        elif not sale.for_guest:
            section = "commissions_owed" if sale.is_commission else "purchases"
            yield section, -sale.statement_minor, sale.seller, sale.at_ms, sale.order_number


def _list_items(
    tx: Transaction,
    context: NodeContext,
    books: CoopBooks,
    run: StatementRun,
    period: AccountingPeriod,
    member_id: bytes,
) -> defaultdict[str, list[_Item]]:
    """Return a member's trade and fees by currency. Of another member, only the totals per partner are known."""
    items = defaultdict[str, list[_Item]](list)
    if member_id == context.member_id:
        first = books.include_carried_months(period).first
        for currency in tx.table(TreasurySaleTable).list_currencies(first, period.last):
            items[currency] += _iter_own_items(tx, context, books, period, currency)
        return items
    for line in run.lines:
        if line.seller == member_id:
            items[line.currency] += _iter_line_items(line, ("sales", "collected"), 1, line.buyer)
        elif line.buyer == member_id:
            items[line.currency] += _iter_line_items(line, ("purchases", "collected_for_others"), -1, line.seller)
    for (owner, currency), statement in run.statements.items():
        if owner == member_id:
            items[currency].append(("fees", statement.clawback_minor - statement.fee_minor, None, None, ""))
    return items


def _iter_line_items(line: StatementLine, sections: tuple[str, str], sign: int, partner: bytes) -> Iterator[_Item]:
    for section, amounts in zip(sections, (line.sold, line.collected), strict=True):
        yield section, sign * amounts.charged_minor, partner, None, ""
        yield section, -sign * amounts.credited_minor, partner, None, ""


def _build_sections(
    statement: MemberStatementView, items: list[_Item], catalog: CatalogReader
) -> list[StatementSectionView]:
    """Group a statement's items. They add up to its balance, with an adjustment for what does not count yet."""
    price = partial(PriceSchema.from_minor, currency=statement.currency)
    rows = list(items)
    rows.append(("clawback", -statement.clawback.minor, None, None, ""))
    itemized_minor = sum(row[1] for row in rows if row[0] == "fees")
    rows.append(("other_fees", -statement.fee.minor - itemized_minor, None, None, ""))
    rows.append(("adjustments", statement.balance.minor - sum(row[1] for row in rows), None, None, ""))
    sections = []
    titles = {
        "sales": _("Sales"),
        "commissions_earned": _("Commissions earned"),
        "purchases": _("Purchases"),
        "commissions_owed": _("Commissions owed"),
        "collected": _("Collected by another member"),
        "collected_for_others": _("Collected for other members"),
        "rebates": _("Supplier rebates"),
        "fees": _("Fees"),
        "other_fees": _("Fees on group buys, and fee adjustments"),
        "clawback": _("Patronage refund taken back after returns"),
        "adjustments": _("Unconfirmed amounts"),
    }
    for kind, title in titles.items():
        if views := [
            StatementItemView(at_ms, number, catalog.get_member_name(member_id) if member_id else "", price(minor))
            for section, minor, member_id, at_ms, number in rows
            if section == kind and minor
        ]:
            sections.append(StatementSectionView(kind, title, price(sum(view.amount.minor for view in views)), views))
    return sections


def may_be_delayed(tx: Transaction, context: NodeContext, trade: _Discrepancy) -> bool:
    """Return whether one side may not have had its turn to report. Nobody can prolong that beyond the month."""
    now_ms = context.env.now_ms()
    since_ms = now_ms - 2 * PUBLISH_INTERVAL_MS
    states = (tx.catalogs.get_stream(StreamId(side, STREAM_MEMBERS)) for side in (trade.seller, trade.buyer))
    return to_month(since_ms) <= trade.month <= to_month(now_ms) and any(
        decode_head(state.head).signed_at_ms > since_ms for state in states if state and state.head
    )


def build_discrepancy_view(
    trade: _Discrepancy, sold: int | None, bought: int | None, catalog: CatalogReader, *, is_awaiting: bool
) -> TradeDiscrepancyView:
    """Format a mismatch between a seller's and a buyer's monthly totals, in minor units; None if unreported."""
    advice = _(
        "One of them has left the co-op and can no longer report. To bill the difference, the treasurer must request "
        "proof of the signed orders."
    )
    return TradeDiscrepancyView(
        month=trade.month,
        seller=trade.seller.hex(),
        seller_name=catalog.get_member_name(trade.seller),
        buyer=trade.buyer.hex(),
        buyer_name=catalog.get_member_name(trade.buyer),
        sold=None if sold is None else PriceSchema.from_minor(sold, trade.currency),
        bought=None if bought is None else PriceSchema.from_minor(bought, trade.currency),
        advice=advice if catalog.has_left(trade.seller) or catalog.has_left(trade.buyer) else "",
        is_awaiting_confirmation=is_awaiting,
    )
