"""Incrementally maintained totals of all members' sales, purchases and fees.

Each member publishes an "account": their sales and purchases per month, currency and trading partner. A "trade" is one
seller's sales to one buyer in one month and currency; both of them report it. When an account changes, only that
member's trades are recomputed.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import astuple

from msgspec import Struct

from coopnode.node.state.context import NodeContext
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_MEMBERS
from coopnode.protocol.treasury import audits, sales_reports
from coopnode.protocol.treasury.sales_reports import (
    ACCOUNT_COLLECTION,
    NO_ENTRY,
    AccountDiscrepancy,
    AccountEntry,
    AccountKey,
    AccountReconciliation,
    MemberTotals,
    MonthlyTotalsRow,
    TradeKey,
)
from coopnode.shop.orders.treasury_reporting import build_unpublished_entries
from coopnode.shop.treasury.tables.treasury_totals import TreasuryTotalsTable

MemberAccount = dict[AccountKey, AccountEntry]
MAX_ACCOUNT_MINOR = 2**60
"""Limit on the sum of the amounts that one member reports, so that database sums cannot overflow."""


class AccountingPeriod(Struct, frozen=True):
    """An inclusive range of months, such as 202601 to 202612."""

    first: int
    last: int

    def contains(self, month: int) -> bool:
        return self.first <= month <= self.last


class TradeSnapshot:
    """All members' current sales and fee totals: the stored totals plus the changes published since they were saved."""

    def __init__(self, tx: Transaction, coop: LocalCoopView, max_members: int | None = None) -> None:
        """Load the stored totals and apply newer sales reports from up to *max_members* members (None: all)."""
        self._tx = tx
        self._state = coop.state
        self._audited: dict[TradeKey, AccountDiscrepancy] = {}
        self._current: dict[bytes, MemberAccount] = {}
        self._deltas: defaultdict[int, defaultdict[tuple[bytes, str], MemberTotals]] = defaultdict(
            lambda: defaultdict(MemberTotals)
        )
        self._discrepancies: dict[TradeKey, bool] = {}
        published_roots = tx.catalogs.get_collection_roots(ACCOUNT_COLLECTION)
        stored_roots = tx.table(TreasuryTotalsTable).get_roots()
        # Only witnesses can replace a former member's stored account; see `former_members`.
        published_roots |= {member: root for member, root in stored_roots.items() if not self._state.is_member(member)}
        stale = sorted(
            member_id
            for member_id in published_roots.keys() | stored_roots.keys()
            if published_roots.get(member_id) != stored_roots.get(member_id)
        )
        self._roots: dict[bytes, bytes | None] = {}
        self._previous: dict[bytes, MemberAccount] = {}
        for member_id in stale[:max_members]:
            root = published_roots.get(member_id)
            stream = StreamId(member_id, STREAM_MEMBERS)
            self.set_account(member_id, root, tx.catalogs.iter_records(stream, ACCOUNT_COLLECTION) if root else ())
        self.pending_count = len(stale) - len(self._roots)
        """Number of members whose changes are not included."""

    def set_account(self, member_id: bytes, root: bytes | None, rows: Iterable[tuple[bytes, bytes]]) -> None:
        """Replace a member's stored account with the (key, value) records that *root* identifies. Once per member."""
        self._previous[member_id] = self._tx.table(TreasuryTotalsTable).get_member_entries(member_id)
        self._roots[member_id] = root
        self._replace_account(member_id, _parse_account(rows))

    def reconcile(self, period: AccountingPeriod) -> AccountReconciliation:
        """Compare sellers' and buyers' reports of their trade in a period; return member totals and mismatches."""
        totals: defaultdict[tuple[bytes, str], MemberTotals] = defaultdict(MemberTotals)
        fees: defaultdict[tuple[int, str], int] = defaultdict(int)
        for month, member_id, currency, member_totals in self._iter_totals(period):
            totals[member_id, currency].add(member_totals)
            fees[month, currency] += member_totals.fee_minor
        reconciliation = AccountReconciliation(
            {key: member_totals for key, member_totals in totals.items() if member_totals != MemberTotals()},
            tuple(
                self._audited.get(trade) or sales_reports.build_discrepancy(trade, *self._get_reports(trade))
                for trade in self.list_disputed_trades(period)
            ),
            dict(fees),
        )
        return sales_reports.add_carried_fees(
            reconciliation, self.iter_carried_totals(period.last), period.first, period.last
        )

    def list_months(self, period: AccountingPeriod) -> list[int]:
        """Return the months of a period in which anybody has traded, in order."""
        return sorted({row[0] for row in self._iter_totals(period)})

    def list_disputed_trades(self, period: AccountingPeriod) -> list[TradeKey]:
        """Return the trades in a period whose two reports differ, sorted.

        Someone who never was a member has no reports. That is no dispute, except for an organizer's goods.
        """
        trades = {*self._tx.table(TreasuryTotalsTable).list_discrepancies(period.first, period.last)}
        for trade, is_mismatch in self._discrepancies.items():
            if period.contains(trade[0]):
                (trades.add if is_mismatch or trade in self._audited else trades.discard)(trade)
        return sorted(
            trade
            for trade in trades
            if all(side in self._state.members for side in trade[2:])
            or self._get_reports(trade)[1].group_buy_fees.goods_minor
        )

    def is_disputed(self, trade: TradeKey) -> bool:
        """Return whether the seller's and the buyer's report of a trade differ."""
        return trade[2] != trade[3] and sales_reports.is_disputed(*self._get_reports(trade))

    def add_unpublished_sales(self, context: NodeContext) -> TradeSnapshot:
        """Count this member's trades that are not published yet, without disputing them. Do not `save` afterward."""
        if entries := build_unpublished_entries(self._tx, context):
            disputed = set(self.list_disputed_trades(AccountingPeriod(0, 999_912)))
            self._override_entries(context.member_id, entries)
            self._discrepancies = {trade: flag and trade in disputed for trade, flag in self._discrepancies.items()}
        return self

    def apply_audits(self) -> TradeSnapshot:
        """Count what this node's own audits have proven for trades that are still disputed. Do not `save` afterward."""
        for trade, audit in self._tx.table(TreasuryTotalsTable).get_audits().items():
            if audit.proven is None or not self.is_disputed(trade):
                continue
            reported = self._get_reports(trade)
            self._audited[trade] = sales_reports.build_discrepancy(trade, *reported)
            month, currency, seller, buyer = trade
            for member_id, counterparty, entry in zip(
                (seller, buyer), (buyer, seller), audits.apply_proof(reported, audit.proven), strict=True
            ):
                self._override_entries(member_id, {AccountKey(month, currency, counterparty): entry})
        return self

    def get_accounts(self, period: AccountingPeriod) -> dict[bytes, MemberAccount]:
        """Return every member's reported sales and purchases in a period, by month, currency and trading partner."""
        result: defaultdict[bytes, MemberAccount] = defaultdict(dict)
        for member_id, account_key, entry in self._tx.table(TreasuryTotalsTable).list_entries(
            period.first, period.last
        ):
            if member_id not in self._current:
                result[member_id][account_key] = entry
        for member_id, entries in self._current.items():
            result[member_id] = {
                account_key: entry for account_key, entry in entries.items() if period.contains(account_key.month)
            }
        return dict(result)

    def save(self) -> None:
        """Write the updated sales totals, and the mismatches between sellers' and buyers' reports, to the database."""
        stored = self._tx.table(TreasuryTotalsTable)
        for member_id, root in self._roots.items():
            previous = self._previous[member_id]
            current = self._current[member_id]
            stored.apply_changes(member_id, root, {key: current.get(key) for key in _diff_keys(previous, current)})
        for month, deltas in self._deltas.items():
            stored.add_totals(month, deltas)
        for is_mismatch in (False, True):
            stored.set_discrepancies(
                [trade for trade, flag in self._discrepancies.items() if flag is is_mismatch], is_discrepant=is_mismatch
            )

    def _override_entries(self, member_id: bytes, entries: MemberAccount) -> None:
        if member_id not in self._current:
            self._current[member_id] = self._tx.table(TreasuryTotalsTable).get_member_entries(member_id)
        previous = self._previous[member_id] = self._current[member_id]
        self._replace_account(member_id, previous | entries)

    def _replace_account(self, member_id: bytes, current: MemberAccount) -> None:
        """Replace a member's reported sales and purchases, and record how the totals and discrepancies change."""
        previous = self._previous[member_id]
        changed: defaultdict[int, list[AccountKey]] = defaultdict(list)
        for account_key in _diff_keys(previous, current):
            changed[account_key.month].append(account_key)
        for month, account_keys in changed.items():
            counterparty_entries = {
                own_key: self._get_entry(own_key.counterparty, AccountKey(month, own_key.currency, member_id))
                for own_key in account_keys
            }
            for version, sign in ((previous, -1), (current, 1)):
                pair_accounts: defaultdict[bytes, MemberAccount] = defaultdict(dict)
                for own_key, counterparty_entry in counterparty_entries.items():
                    if counterparty_entry is not None and own_key.counterparty != member_id:
                        pair_accounts[own_key.counterparty][AccountKey(month, own_key.currency, member_id)] = (
                            counterparty_entry
                        )
                    if own_key in version:
                        pair_accounts[member_id][own_key] = version[own_key]
                for key, totals in sales_reports.compare_accounts(pair_accounts).totals.items():
                    self._deltas[month][key].add(totals, sign)
            for own_key, counterparty_entry in counterparty_entries.items():
                if own_key.counterparty != member_id:
                    own = current.get(own_key, NO_ENTRY)
                    other = counterparty_entry or NO_ENTRY
                    sold = sales_reports.is_disputed(own, other)
                    bought = sales_reports.is_disputed(other, own)
                    self._discrepancies[month, own_key.currency, member_id, own_key.counterparty] = sold
                    self._discrepancies[month, own_key.currency, own_key.counterparty, member_id] = bought
        self._current[member_id] = current

    def _get_entry(self, member_id: bytes, account_key: AccountKey) -> AccountEntry | None:
        if member_id in self._current:
            return self._current[member_id].get(account_key)
        return self._tx.table(TreasuryTotalsTable).get_entry(member_id, account_key)

    def _iter_totals(self, period: AccountingPeriod) -> Iterator[tuple[int, bytes, str, MemberTotals]]:
        yield from self._tx.table(TreasuryTotalsTable).list_totals(period.first, period.last)
        for month, deltas in self._deltas.items():
            if period.contains(month):
                for (member_id, currency), totals in deltas.items():
                    yield month, member_id, currency, totals

    def iter_carried_totals(self, last: int) -> Iterator[MonthlyTotalsRow]:
        """Yield the monthly totals that `add_carried_fees` needs, for all months up to and including *last*."""
        merged: defaultdict[tuple[int, bytes, str], MemberTotals] = defaultdict(MemberTotals)
        delta_rows = [(month, *key, totals) for month, deltas in self._deltas.items() for key, totals in deltas.items()]
        participants = {member_id for _, member_id, _, totals in delta_rows if sales_reports.has_carried_fees(totals)}
        stored_rows = self._tx.table(TreasuryTotalsTable).list_carried_totals(last, sorted(participants))
        for month, member_id, currency, totals in (*stored_rows, *delta_rows):
            if month <= last:
                merged[month, member_id, currency].add(totals)
        yield from ((*key, totals) for key, totals in merged.items())

    def _get_reports(self, trade: TradeKey) -> tuple[AccountEntry, AccountEntry]:
        """Return the seller's and the buyer's entry for a trade."""
        month, currency, seller, buyer = trade
        return (
            self._get_entry(seller, AccountKey(month, currency, buyer)) or NO_ENTRY,
            self._get_entry(buyer, AccountKey(month, currency, seller)) or NO_ENTRY,
        )


def update_stored_totals(tx: Transaction, context: NodeContext, max_members: int) -> int:
    """Update the stored sales totals of up to *max_members* members and return how many are still out of date."""
    if context.coop is None:
        return 0
    trades = TradeSnapshot(tx, context.coop, max_members)
    trades.save()
    return trades.pending_count


def _diff_keys(previous: MemberAccount, current: MemberAccount) -> list[AccountKey]:
    return sorted(key for key in previous.keys() | current.keys() if previous.get(key) != current.get(key))


def _parse_account(rows: Iterable[tuple[bytes, bytes]]) -> MemberAccount:
    """Parse a member's reported sales and purchases, skipping invalid records.

    The result is empty if the amounts add up to more than `MAX_ACCOUNT_MINOR`.
    """
    entries = {}
    for key, value in rows:
        with suppress(ProtocolError):
            record = records.decode_record(ACCOUNT_COLLECTION, key, value)
            entries[sales_reports.parse_account_key(key)] = sales_reports.parse_account_entry(record)
    amounts = [
        *((total.net_minor, total.fee_minor) for entry in entries.values() for total in (entry.sold, entry.bought)),
        *((*astuple(entry.group_buy_fees), entry.guest_purchases) for entry in entries.values()),
    ]
    return entries if sum(abs(amount_minor) for row in amounts for amount_minor in row) <= MAX_ACCOUNT_MINOR else {}
