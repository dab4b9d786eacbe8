"""What a collector owes a seller. Both nodes compute it from the same orders and the co-op's journal."""

from __future__ import annotations

from functools import cache, cached_property, partial

from coopnode.modules.joint_payments.licenses import CollectingLicense
from coopnode.modules.joint_payments.tables import CollectingAccount, CollectingTable
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import add_months, to_month
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.treasury.journal import JournalEntry
from coopnode.protocol.treasury.statements import SETTLEMENT_KINDS
from coopnode.shop.treasury import reports
from coopnode.shop.treasury.billing_statements import load_statements
from coopnode.shop.treasury.books import CoopBooks
from coopnode.shop.treasury.funding import fund_statements
from coopnode.shop.treasury.totals import AccountingPeriod


class CollectingBalances:
    """The balances in one snapshot. Accounts share the monthly statements, which are read only if needed."""

    def __init__(self, tx: Transaction, context: NodeContext) -> None:
        self._tx = tx
        self._context = context
        self._table = tx.table(CollectingTable)
        self._load_statements = cache(partial(load_statements, tx, context))

    def has_room(self, account: CollectingAccount, terms: CollectingLicense, total_minor: int) -> bool:
        """Return whether one more order keeps the license's limit, even once all accepted orders are paid."""
        if account.currency != terms.currency:
            return False
        return self.get_owed_minor(account) + self._table.sum_unpaid(account) + total_minor <= terms.limit_minor

    def sum_by_month(self, account: CollectingAccount) -> dict[int, int]:
        """Return what an account has added to each of this co-op's statements."""
        genesis = self._context.require_coop().genesis
        # Earlier amounts are on the statements of the co-op that this one succeeds.
        return self._table.sum_by_month(account, genesis.time_ms if genesis.predecessors else 0)

    def get_owed_minor(self, account: CollectingAccount) -> int:
        """Return what is collected and has not reached the seller; negative if they owe refunds to the collector."""
        by_month = self.sum_by_month(account)
        last_month = self._last_settled_months.get((account.seller, account.currency), 0) if by_month else 0
        billed = [
            minor
            for month, minor in by_month.items()
            if month <= last_month and self._books.get_due_month(month, account.currency) <= last_month
        ]
        recent_minor = sum(by_month.values()) - sum(billed)
        if not any(billed):
            return recent_minor
        open_minor = self._get_open_minor(account, AccountingPeriod(0, last_month), sum(billed))
        # A statement nets many things, so whatever is left of it may be this money. Months are settled one by one,
        # so the seller may have paid for one month's refunds and still lack another's takings.
        lowest_minor = sum(minor for minor in billed if minor < 0)
        highest_minor = sum(minor for minor in billed if minor > 0)
        return recent_minor + max(lowest_minor, min(open_minor, highest_minor))

    def list_months_settled_early(self, order: OrderState) -> set[int]:
        """Return the months in which an order's seller or collector has settled before the month was over."""
        members = set(map(get_party_member_id, (order.seller, order.buyer)))
        return {
            entry.month
            for entry in self._settlements
            if entry.member_id in members and entry.currency == order.currency and to_month(entry.at_ms) <= entry.month
        }

    def find_first_direct_month(self, order: OrderState) -> int | None:
        """Return the month since which an order's money moves only directly; None while there is a treasurer."""
        if reports.has_treasurer(self._context):
            return None
        members = map(get_party_member_id, (order.seller, order.buyer))
        last_month = max(self._last_settled_months.get((member_id, order.currency), 0) for member_id in members)
        return add_months(last_month, 1)

    def _get_open_minor(self, account: CollectingAccount, period: AccountingPeriod, billed_minor: int) -> int:
        """Return what a period's statements still owe the seller, plus what the collector has not reported."""
        run = self._load_statements(period)
        agreed_minor = sum(
            row.billed.net_minor for row in run.lines if (row.seller, row.buyer, row.currency) == account
        )
        disputed_minor = sum(
            row.seller_report.net_minor - row.buyer_report.net_minor
            for row in run.discrepancies
            if (row.seller, row.buyer, row.currency) == account
        )
        unreported_minor = max(0, disputed_minor, billed_minor - agreed_minor)
        funded = fund_statements(run, {}).get((account.seller, account.currency))
        if funded is None:
            return unreported_minor
        unpaid_minor = funded.unpaid_claims.get(account.collector, 0)
        outstanding_minor = funded.statement.outstanding_minor
        if outstanding_minor > 0:  # What other debtors have not paid in is not this collector's.
            outstanding_minor = max(0, outstanding_minor - (sum(funded.unpaid_claims.values()) - unpaid_minor))
        # The seller's statement can be settled by a set-off although the collector has paid nothing.
        return (max(unpaid_minor, outstanding_minor) if unpaid_minor else outstanding_minor) + unreported_minor

    @cached_property
    def _books(self) -> CoopBooks:
        return CoopBooks(self._tx, self._context)

    @cached_property
    def _settlements(self) -> list[JournalEntry]:
        """The payments on statements, by month."""
        entries = self._books.journal.valid_entries
        return sorted((entry for entry in entries if entry.kind in SETTLEMENT_KINDS), key=lambda entry: entry.month)

    @cached_property
    def _last_settled_months(self) -> dict[tuple[bytes | None, str], int]:
        """The latest statement on which anything was paid, by member ID and currency."""
        return {(entry.member_id, entry.currency): entry.month for entry in self._settlements}
