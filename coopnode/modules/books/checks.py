"""What belongs in a period and is still missing, or may be wrong."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from datetime import date
from functools import cache

from coopnode.common.i18n import Message, format_month, to_date
from coopnode.common.money import format_minor
from coopnode.modules.books.adjustments import TAXED_ON_PAYMENT
from coopnode.modules.books.closings import CLOSED_AT_KEY
from coopnode.modules.books.service import ShopBooks
from coopnode.node.catalog.absences import list_unheard_members
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.runtime.backups import hooks as backup_hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.state.publisher import RESTORED_AT_KEY
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.limits import STREAM_MEMBERS
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.treasury.models import RecognizedSale
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices.settings import load_invoice_settings
from coopnode.shop.ledger import hooks as ledger_hooks
from coopnode.shop.ledger.accounts import Account
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.periods import ONE_DAY, DateRange, get_month, get_month_end
from coopnode.shop.ledger.postings import sum_postings
from coopnode.shop.taxes.decision import follows_eu_rules
from coopnode.shop.treasury.books import CoopBooks
from coopnode.shop.treasury.journal_books import ACCRUAL
from coopnode.shop.treasury.tables.sales import TreasurySaleTable
from coopnode.shop.treasury.totals import AccountingPeriod, TradeSnapshot

_MAX_NAMED = 10


def iter_shop_blockers(tx: Transaction, context: NodeContext, books: ShopBooks) -> Iterator[Message]:
    """Yield what prevents closing. The shop can fix all of it without another member."""
    if books.undocumented:
        yield Message(
            "Orders that are not fully in the books: {count} ({names}). Issue their missing documents.",
            count=len(books.undocumented),
            names=_join(books.undocumented),
        )
    if tx.meta.get_int(RESTORED_AT_KEY):
        for faults in backup_hooks.list_restore_faults.run_with_disabled(tx, context):
            yield from faults


def iter_shop_warnings(tx: Transaction, context: NodeContext, books: ShopBooks, period: DateRange) -> Iterator[Message]:
    """Yield the blockers, and what else to know before closing."""
    yield from iter_shop_blockers(tx, context, books)
    for warnings in ledger_hooks.list_closing_warnings.run_with_disabled(
        tx, DateRange(books.closed.open_day, period.last)
    ):
        yield from warnings
    if tx.meta.get_int(RESTORED_AT_KEY) > tx.meta.get_int(CLOSED_AT_KEY):
        yield Message("A backup was restored. Later sales may be lost: compare with your last export.")
        if books.closed.is_incomplete(books.entries, period.last):
            yield Message("Not all entries of a closed period are back. Its original export stays valid.")
    if any(entry.is_carried_over for entry in period.select(books.entries)):
        yield Message(
            "Purchases and fees from before the upgrade are carried into this period. Do not claim their tax again."
        )
    if names := _join(books.awaiting_invoice):
        yield Message("Delivered, but not in these totals until their monthly invoice: {names}.", names=names)
    if names := _join(books.undelivered):
        yield Message("Invoiced, but revenue only once you record the delivery: {names}.", names=names)
    if names := _join(books.unbilled_purchases):
        yield Message("Purchases whose invoice or credit note you still lack: {names}.", names=names)
    yield from _explain_clearing_account(tx, context, books, period.last)
    if context.has_left and any(sum_postings(books.entries, account) for account in (Account.COOP, Account.SHARE)):
        yield Message("You have left, so these books lack later payments to and from the co-op. Book them elsewhere.")
    accrued = [entry for entry in period.select(books.derived) if entry.type == ACCRUAL and entry.net_minor > 0]
    if names := _join(entry.party for entry in accrued if entry.account is Account.COMMISSION_INCOME):
        yield Message("Commissions that are booked without tax until you invoice them: {names}.", names=names)
    if names := _join(
        f"{entry.party} {entry.description}" for entry in accrued if entry.is_purchase and not entry.order
    ):
        yield Message("Fees and commissions without input tax, because you have no invoice yet: {names}.", names=names)
    names = _join(entry.order for entry in period.select(books.entries) if entry.type == "advance")
    if names and books.country not in {*TAXED_ON_PAYMENT, "US"} and not load_invoice_settings(tx).advance_tax:
        yield Message(
            "Advance payments without tax: {names}. Choose in the invoice settings when their tax is due.", names=names
        )
    table = SellerTerms(tx, context, context.member_id).saved_tax_table
    has_gaps = cache(table.has_local_gaps)
    sales = (entry for entry in period.select(books.entries) if entry.is_sale and entry.tax_minor)
    if numbers := sorted({entry.order for entry in sales if len(entry.named_taxes) == 1 and has_gaps(entry.place)}):
        yield Message(
            "Orders charged no local tax, because your table lacked their postal code: {count}, such as {number}.",
            count=len(numbers),
            number=numbers[0],
        )
    if not (context.config.time_zone or follows_eu_rules(table.origin)):
        yield Message(
            "Sales may be on the wrong day. Set your time zone under Settings (`coopnode config set time_zone`)."
        )


def _explain_clearing_account(
    tx: Transaction, context: NodeContext, books: ShopBooks, last_day: date
) -> Iterator[Message]:
    """Yield why the account differs from the statements: these count an order once its arrival is confirmed."""
    month = get_month(last_day)
    lacks_purchases = any(row.is_carried_over and row.day > last_day for row in (*books.closed.entries, *books.derived))
    if context.coop is None or last_day != get_month_end(month) or lacks_purchases:
        return
    founded_on = to_date(context.coop.genesis.time_ms, context.config.zone)
    since_founding = (entry for entry in books.entries if entry.day >= founded_on)
    trade = [entry for entry in since_founding if not entry.statement_month and sum_postings([entry], Account.COOP)]
    for currency in sorted({entry.currency for entry in trade}):
        sales = (sale for _, sale in tx.table(TreasurySaleTable).list_by_period(0, month, currency))
        gaps = _sum_clearing_gaps((entry for entry in trade if entry.currency == currency), sales, context.member_id)
        if collected_minor := gaps.pop("", 0):
            yield Message(
                "The co-op clearing account differs from your statements by {amount} of collected money that is on "
                "another month's statement.",
                amount=format_minor(collected_minor, currency),
            )
        if gaps.total():
            yield Message(
                "The co-op clearing account differs from your statements by {amount}, because these orders are on "
                "another month's statement: {names}.",
                amount=format_minor(gaps.total(), currency),
                names=_join(f"{number} ({format_minor(minor, currency)})" for number, minor in gaps.items() if minor),
            )


def _sum_clearing_gaps(entries: Iterable[LedgerEntry], sales: Iterable[RecognizedSale], own_id: bytes) -> Counter[str]:
    """Return what is booked less what is on statements, by order number, and under "" for collected money."""
    gaps = Counter[str]()
    for entry in entries:
        if not entry.is_centrally_billed:
            gaps[""] += sum_postings([entry], Account.COOP)
        elif entry.order:  # A commission is booked in the month of its statement.
            gaps[entry.order] += sum_postings([entry], Account.COOP)
    for sale in sales:
        if not sale.is_commission:
            sign = 1 if sale.seller == own_id else -1
            gaps["" if sale.for_guest else sale.order_number] -= sign * sale.statement_minor
    return gaps


def iter_coop_gaps(tx: Transaction, context: NodeContext, books: CoopBooks, period: DateRange) -> Iterator[Message]:
    """Yield what may still change the co-op's open months up to the end of a period."""
    get_name = CatalogReader(tx, context).get_member_name
    months = AccountingPeriod(
        get_month(books.closed_until + ONE_DAY) if books.closed_until else 0, get_month(period.last)
    )
    fees = (row for row in books.uninvoiced if row.fee_minor and months.contains(row.month))
    names = _join(f"{get_name(row.member)} {format_month(row.month)}" for row in fees)
    if names and books.journal.issuer:  # A co-op without legal details issues no invoices.
        yield Message("Fees that are booked without tax until you invoice them: {names}.", names=names)
    trades = TradeSnapshot(tx, context.require_coop()).list_disputed_trades(months)
    if names := _join(f"{get_name(seller)} {format_month(month)}" for month, _, seller, _ in trades):
        yield Message("Sales that seller and buyer report differently: {names}.", names=names)
    end_ms = (period.last - date(1970, 1, 1) + ONE_DAY).days * DAY_MS
    if months.first <= months.last and (names := _join(map(get_name, list_unheard_members(tx, context, end_ms)))):
        yield Message("Members who are offline and may have more sales to report: {names}.", names=names)
    if months.first <= months.last and (names := _join(map(get_name, _iter_syncing_members(tx, context)))):
        yield Message("Members whose latest reports are still on their way: {names}.", names=names)


def _iter_syncing_members(tx: Transaction, context: NodeContext) -> Iterator[bytes]:
    """Yield those whose members-only catalog has a newer head than this node's copy. Its records come later."""
    members = sorted(set(context.require_state().current) - {context.member_id})
    copies = {copy.head for copy in tx.catalogs.get_streams(members, STREAM_MEMBERS).values()}
    for member_id in members:
        head = tx.gossip_items.get_by_slot(ItemKind.HEAD, member_id + bytes([STREAM_MEMBERS]))
        if head is not None and head not in copies:
            yield member_id


def _join(names: Iterable[str]) -> str:
    unique = list(dict.fromkeys(names))
    return ", ".join(unique[:_MAX_NAMED]) + (" …" if len(unique) > _MAX_NAMED else "")
