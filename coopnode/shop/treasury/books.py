"""The co-op's books: its signed journal and its members' fees as ledger entries.

See protocol/spec/treasury.md, section 3.5.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from datetime import date
from functools import cached_property, partial
from typing import Any

from msgspec.structs import asdict, replace

from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import to_month
from coopnode.protocol.treasury import journal
from coopnode.protocol.treasury.journal import FeeAccrual
from coopnode.protocol.treasury.sales_reports import NOT_BILLED
from coopnode.protocol.treasury.statements import (
    MemberStatement,
    StatementDiscrepancy,
    StatementLine,
    StatementRun,
    match_reports,
    sum_trade,
)
from coopnode.shop.ledger.accounts import Account
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.periods import DateRange, get_month_end
from coopnode.shop.ledger.postings import OFFSET_METHOD, sum_postings
from coopnode.shop.ledger.taxes import iter_tax_settlements
from coopnode.shop.treasury import reports
from coopnode.shop.treasury.journal_books import CLAWBACK, REBATE_SHARE, JournalBooks
from coopnode.shop.treasury.totals import AccountingPeriod, TradeSnapshot

_MEMBER_ACCOUNTS = {
    Account.FEE_INCOME: Account.FEE_EXPENSE,
    Account.CONTRIBUTION_INCOME: Account.CONTRIBUTION_EXPENSE,
    Account.REBATES: Account.REBATES,
    Account.PATRONAGE_EXPENSE: Account.PATRONAGE_INCOME,
    Account.MEMBERS: Account.COOP,
    Account.CAPITAL: Account.SHARE,
}
"""The member's account for each of the co-op's. What the co-op buys from a member is among their sales already."""
_ALL_MONTHS = AccountingPeriod(0, journal.MAX_MONTH)
_CURRENCY = re.compile("[A-Z]{3}")
"""A member can report any text as a currency."""
_FeeKey = tuple[bytes, int, str]
"""(member ID, month, currency)"""


class CoopBooks(JournalBooks):
    """The journal's entries, and the fees that follow from the members' sales reports."""

    def __init__(self, tx: Transaction, context: NodeContext) -> None:
        super().__init__(reports.load_journal(tx, context), CatalogReader(tx, context).get_member_name)
        self._tx = tx
        self._context = context

    @property
    def closed_until(self) -> date | None:
        """The last closed day."""
        return get_month_end(self.journal.closings[-1].month) if self.journal.closings else None

    @cached_property
    def entries(self) -> list[LedgerEntry]:
        """The entries, oldest first, without the trade between members, which changes no account's balance."""
        booked = _sort_entries((*self.recorded, *self._accrued))
        return _sort_entries((*booked, *iter_tax_settlements(booked)))

    def list_all_entries(self) -> list[LedgerEntry]:
        """Return `entries` with the trade, so that a member's accounts equal their statements. Reads every report."""
        lines, _discrepancies = self._match_reports(_ALL_MONTHS)
        return _sort_entries((*self.entries, *self._iter_trade(_ALL_MONTHS, lines)))

    @cached_property
    def uninvoiced(self) -> list[FeeAccrual]:
        """Each member's sales in each month, and the part of the fee on them that is not invoiced."""
        return self._list_uninvoiced(_ALL_MONTHS)

    def build_statements(self, months: AccountingPeriod) -> StatementRun:
        """Return all members' statements for some months. Reads those months' reports."""
        return self._build_run(months, *self._match_reports(months))

    def split_statements(self, run: StatementRun) -> Iterator[StatementRun]:
        """Yield the statements for each month of a run that has trade, oldest first."""
        for month in sorted({line.month for line in run.lines}):
            lines = [line for line in run.lines if line.month == month]
            discrepancies = [trade for trade in run.discrepancies if trade.month == month]
            yield self._build_run(AccountingPeriod(month, month), lines, discrepancies)

    def get_due_month(self, month: int, currency: str) -> int:
        """Return which statement (YYYYMM) bills the money that members collected for each other in a month.

        Without a treasurer they pay each other directly, which is credited in a later month. So the next treasurer
        bills the months that no predecessor has begun to settle as one. See protocol/spec/collecting.md, section 3.
        """
        for start_ms in self._vacancy_ends_ms:
            is_begun = self._first_payments_ms.get((month, currency), start_ms) < start_ms
            if not is_begun:
                month = max(month, to_month(start_ms))
        return month

    def include_carried_months(self, months: AccountingPeriod) -> AccountingPeriod:
        """Return a period that also has the earlier months whose collected money can be due in *months*."""
        has_new_treasurer = any(months.contains(to_month(start_ms)) for start_ms in self._vacancy_ends_ms)
        return AccountingPeriod(0, months.last) if has_new_treasurer else months

    @cached_property
    def _vacancy_ends_ms(self) -> list[int]:
        """When treasurers took office while nobody held it, oldest first."""
        terms_by_member = reports.get_treasurer_terms(self._tx, self._context.require_coop())
        terms = sorted(term for terms in terms_by_member.values() for term in terms)
        return [start_ms for start_ms, _end_ms in terms if not any(first < start_ms <= last for first, last in terms)]

    @cached_property
    def _first_payments_ms(self) -> dict[tuple[int, str], int]:
        """When money was first passed on, by statement month and currency. A reversal must not move debts."""
        payments = (entry for entry in self.journal.entries if entry.kind in journal.PASS_THROUGH_KINDS)
        newest_first = sorted(payments, key=lambda entry: -entry.at_ms)
        return {(entry.accounting_month, entry.currency): entry.at_ms for entry in newest_first}

    def _build_run(
        self, months: AccountingPeriod, lines: list[StatementLine], discrepancies: list[StatementDiscrepancy]
    ) -> StatementRun:
        sums = self.sum_statements(months, self._iter_trade(months, lines))
        for member_id, _month, currency in sum_trade(lines):  # Lines that cancel out still make a statement.
            sums.setdefault((member_id, currency), MemberStatement())
        return StatementRun(dict(sorted(sums.items())), tuple(lines), tuple(discrepancies))

    def sum_statements(
        self, months: AccountingPeriod, trade: Iterable[LedgerEntry] = ()
    ) -> dict[tuple[bytes, str], MemberStatement]:
        """Return the postings of `entries` and *trade* for some months' statements, by member ID and currency."""
        sums = defaultdict[tuple[bytes, str], MemberStatement](MemberStatement)
        accrued = (entry for row in self._list_uninvoiced(months) for entry in self._build_charges(row))
        for entry in (*self.recorded, *accrued, *trade):
            if not (entry.statement_month and months.contains(entry.statement_month)):
                continue
            statement = sums[bytes.fromhex(entry.order_id), entry.currency]
            if entry.paid_minor:
                statement.fee_paid_minor -= sum_postings([entry], Account.RECEIVABLE)
                statement.net_paid_minor -= sum_postings([entry], Account.MEMBERS)
            elif entry.account is Account.CENTRAL_BILLING:
                statement.trade_minor -= sum_postings([entry], Account.MEMBERS)
            else:
                statement.fee_minor += sum_postings([entry], Account.RECEIVABLE)
                statement.rebate_minor -= sum_postings([entry], Account.MEMBERS)
            if entry.type == CLAWBACK:
                statement.clawback_minor += sum_postings([entry], Account.RECEIVABLE)
        return {key: statement for key, statement in sums.items() if statement != MemberStatement()}

    def list_rebate_shares(self, months: AccountingPeriod, member_id: bytes) -> list[LedgerEntry]:
        """Return the parts of rebates, and their reversals, on a member's statements for some months."""
        shares = (entry for entry in self.recorded if entry.type == REBATE_SHARE and entry.order_id == member_id.hex())
        return [entry for entry in shares if months.contains(entry.statement_month)]

    def sum_sales(self, period: DateRange, currency: str) -> int:
        """Return the members' sales in a period. Those reported after its closing count in the next."""
        return sum(
            accrual.sales_minor
            for record_id, accrual in self._iter_accruals()
            if accrual.currency == currency
            and period.select([self._apply_closings(record_id, self._build_accrual(accrual))])
        )

    def list_closing_records(self, month: int) -> list[Json]:
        """Return the journal records, in order, that close all months up to one."""
        accruals = [row for record_id, row in self._iter_accruals() if not record_id]
        lines, _discrepancies = self._match_reports(_ALL_MONTHS)
        accruals += self._list_open_trade(_ALL_MONTHS, lines)
        last_keys = dict(sorted(self.journal.keys.values()))
        return [
            *({"kind": journal.ACCRUAL, **asdict(accrual)} for accrual in accruals if accrual.month <= month),
            {
                "kind": journal.CLOSING,
                "month": month,
                "seen": [list(row) for row in last_keys.items()],
                "named_taxes": True,
            },
        ]

    def iter_member_entries(self, closed: Iterable[LedgerEntry] = ()) -> Iterator[LedgerEntry]:
        """Yield the other side of all that concerns this member, on the days on which the co-op books it.

        Those of their *closed* entries whose record is gone from the journal are yielded with nothing charged or paid.
        """
        state = self._context.require_state()
        prefix = f"{self._context.require_coop().coop_id.hex()[:8]} "
        ids = set()
        for entry in (*self.recorded, *self._accrued, *self._iter_invoiced_accruals()):
            if entry.payment_method == OFFSET_METHOD:  # The member has one account for the whole statement.
                continue
            if entry.order_id == self._context.member_id.hex() and entry.account in _MEMBER_ACCOUNTS:
                ids.add(prefix + entry.id)
                yield replace(
                    entry,
                    id=prefix + entry.id,
                    account=_MEMBER_ACCOUNTS[entry.account],
                    party_account=Account.COOP,
                    party=self.journal.issuer.get("name") or state.name,
                    party_vat_id=self.journal.issuer.get("vat_id", ""),
                    payment_method=entry.payment_method and "transfer",
                    is_purchase=True,
                )
        if state.is_member(self._context.member_id):  # A former member no longer gets the journal.
            yield from (entry - entry for entry in closed if entry.id.startswith(prefix) and entry.id not in ids)

    def _build_charges(self, accrual: FeeAccrual) -> list[LedgerEntry]:
        fee = self._build_accrual(accrual)
        return [fee, self._build_clawback(accrual)] if accrual.clawback_minor else [fee]

    @cached_property
    def _accrued(self) -> list[LedgerEntry]:
        rows = self._iter_accruals()
        return [self._apply_closings(record_id, entry) for record_id, row in rows for entry in self._build_charges(row)]

    def _iter_invoiced_accruals(self) -> Iterator[LedgerEntry]:
        """Yield each invoiced fee and its release. They cancel out, unless a restored closing preceded the invoice."""
        for record_id, invoice in self.journal.invoices.items():
            accrual = FeeAccrual(*_get_fee_key(invoice), invoice["amount_minor"], 0)
            entry = self._apply_closings(record_id, self._build_accrual(accrual))
            yield entry
            yield replace(-entry, sent_ms=invoice["at_ms"])

    @cached_property
    def _trades(self) -> TradeSnapshot:
        trades = TradeSnapshot(self._tx, self._context.require_coop())
        return trades.add_unpublished_sales(self._context).apply_audits()

    @cached_property
    def _lacking_members(self) -> set[bytes]:
        """The former members who were charged fees, and whose reports this node lacks."""
        members = {accrual.member for accrual in self.journal.accruals.values()}
        members |= {invoice["member"] for invoice in self.journal.invoices.values()}
        members.difference_update(self._context.require_state().current)
        return members and members - {key[0] for key in self._load_fees(_ALL_MONTHS)[1]}

    def _list_uninvoiced(self, months: AccountingPeriod) -> list[FeeAccrual]:
        fees, sales = self._sum_fees(months)
        for invoice in self.journal.invoices.values():
            fees[_get_fee_key(invoice)] -= invoice["amount_minor"]
        clawbacks = self._sum_clawbacks(months)
        keys = sorted(key for key in {*fees, *clawbacks} if months.contains(key[1]))
        return [FeeAccrual(*key, fees[key], sales[key], clawbacks[key]) for key in keys]

    def _match_reports(self, months: AccountingPeriod) -> tuple[list[StatementLine], list[StatementDiscrepancy]]:
        """Return the trade that both sides have published, so that it is the same on every node, and the rest."""
        trades = TradeSnapshot(self._tx, self._context.require_coop()).apply_audits()
        first = self.include_carried_months(months).first
        disputed = [trade[0] for trade in trades.list_disputed_trades(AccountingPeriod(0, first))]
        since_dispute = AccountingPeriod(min([first, *disputed]), months.last)
        reported, discrepancies = match_reports(trades.get_accounts(self._limit_months(since_dispute)), first)
        lines = (part for line in reported if _CURRENCY.fullmatch(line.currency) for part in self._split_line(line))
        return (
            [line for line in lines if months.contains(line.month)],
            [trade for trade in discrepancies if months.contains(trade.month)],
        )

    def _split_line(self, line: StatementLine) -> list[StatementLine]:
        """Return a line, with its collected money apart if that is due in a later month."""
        due_month = line.month if line.collected == NOT_BILLED else self.get_due_month(line.month, line.currency)
        if due_month == line.month:
            return [line]
        parts = (
            replace(line, billed=line.sold, collected=NOT_BILLED),
            replace(line, month=due_month, billed=line.collected),
        )
        return [part for part in parts if part.billed != NOT_BILLED]

    def _iter_trade(self, months: AccountingPeriod, lines: list[StatementLine]) -> Iterator[LedgerEntry]:
        """Yield the entries of some months' centrally billed trade, given those months' lines."""
        for record_id, accrual in self.journal.accruals.items():
            if accrual.trade_minor and months.contains(accrual.month):
                yield self._apply_closings(record_id, self._build_trade(accrual))
        for accrual in self._list_open_trade(months, lines):
            yield self._apply_closings(b"", self._build_trade(accrual))

    def _list_open_trade(self, months: AccountingPeriod, lines: list[StatementLine]) -> list[FeeAccrual]:
        """Return the part of some months' lines that no closing has recorded."""
        amounts = sum_trade(lines)
        for accrual in self.journal.accruals.values():
            if months.contains(accrual.month):
                amounts[accrual.key] -= accrual.trade_minor
        return [FeeAccrual(*key, 0, 0, trade_minor=minor) for key, minor in sorted(amounts.items()) if minor]

    def _sum_clawbacks(self, months: AccountingPeriod) -> Counter[_FeeKey]:
        compute = partial(reports.compute_clawback_fees, self._tx, self._context, self._trades)
        months = self._limit_months(months)
        clawbacks = Counter[_FeeKey]()
        for month in self._trades.list_months(months) if compute(months) else ():
            for (member_id, currency), minor in compute(AccountingPeriod(month, month)).items():
                if member_id not in self._lacking_members:
                    clawbacks[member_id, month, currency] = minor
        for accrual in self.journal.accruals.values():
            if accrual.member in self._lacking_members:
                clawbacks[accrual.key] += accrual.clawback_minor
        return clawbacks

    def _sum_fees(self, months: AccountingPeriod) -> tuple[Counter[_FeeKey], Counter[_FeeKey]]:
        """Return the fees and the sales, which are complete only for the given months."""
        fees, sales = self._load_fees(months)
        # If this node lacks a former member's reports, what was charged by the last closing stands.
        for accrual in self.journal.accruals.values():
            is_lacking = accrual.member in self._lacking_members
            fees[accrual.key] += accrual.fee_minor if is_lacking else 0
            sales[accrual.key] += accrual.sales_minor if is_lacking else 0
        accrued = set(fees)
        for record_id, invoice in self.journal.invoices.items():
            is_covered = any(row.covers(*self.journal.keys[record_id]) for row in self.journal.closings[-1:])
            if invoice["member"] in self._lacking_members and (is_covered or _get_fee_key(invoice) not in accrued):
                fees[_get_fee_key(invoice)] += invoice["amount_minor"]
        return fees, sales

    def _load_fees(self, months: AccountingPeriod) -> tuple[Counter[_FeeKey], Counter[_FeeKey]]:
        """Return the fees and the sales according to the members' reports."""
        fees = Counter[_FeeKey]()
        sales = Counter[_FeeKey]()
        for month in self._trades.list_months(self._limit_months(months)):
            for (member_id, currency), totals in self._trades.reconcile(AccountingPeriod(month, month)).totals.items():
                if _CURRENCY.fullmatch(currency):
                    fees[member_id, month, currency] = totals.fee_minor
                    sales[member_id, month, currency] = totals.sold_minor
        return fees, sales

    def _limit_months(self, months: AccountingPeriod) -> AccountingPeriod:
        """Leave out the months that cannot have trade, since a member can report any."""
        year_before_founding = to_month(self._context.require_coop().genesis.time_ms) - 100
        this_month = to_month(self._context.env.now_ms())
        return AccountingPeriod(max(months.first, year_before_founding), min(months.last, this_month))

    def _iter_accruals(self) -> Iterator[tuple[bytes, FeeAccrual]]:
        """Yield the accruals that closings have recorded with their IDs, and then the rest with b""."""
        fees = Counter[_FeeKey]()
        sales = Counter[_FeeKey]()
        clawbacks = Counter[_FeeKey]()
        for record_id, accrual in self.journal.accruals.items():
            fees[accrual.key] += accrual.fee_minor
            sales[accrual.key] += accrual.sales_minor
            clawbacks[accrual.key] += accrual.clawback_minor
            yield record_id, accrual
        for due in self.uninvoiced:
            rest = FeeAccrual(
                *due.key,
                due.fee_minor - fees[due.key],
                due.sales_minor - sales[due.key],
                due.clawback_minor - clawbacks[due.key],
            )
            if rest.fee_minor or rest.sales_minor or rest.clawback_minor:
                yield b"", rest


def _get_fee_key(invoice: Mapping[str, Any]) -> _FeeKey:
    return invoice["member"], invoice["month"], invoice["currency"]


def _sort_entries(entries: Iterable[LedgerEntry]) -> list[LedgerEntry]:
    return sorted((entry for entry in entries if not entry.is_empty), key=lambda entry: (entry.day, entry.sent_ms))
