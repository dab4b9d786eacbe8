"""The co-op's books: its signed journal and its members' fees as ledger entries.

See protocol/spec/treasury.md, section 3.5.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from datetime import UTC, date
from functools import cached_property
from typing import Any

from msgspec.structs import asdict, replace

from coopnode.common.i18n import format_month, to_date
from coopnode.common.money import format_tax_rate
from coopnode.common.schemas import Json
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.allocation import allocate_by_weight
from coopnode.protocol.orders.totals import TaxCategory, TaxRate
from coopnode.protocol.treasury import journal
from coopnode.protocol.treasury.journal import FeeAccrual, JournalEntry, JournalEntryKind
from coopnode.protocol.treasury.models import to_month
from coopnode.shop.invoices.tax_ids import get_vat_country
from coopnode.shop.ledger.accounts import Account
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.periods import ONE_DAY, DateRange, apply_closings, get_month_end
from coopnode.shop.ledger.postings import TREASURY_METHOD
from coopnode.shop.treasury import reports
from coopnode.shop.treasury.totals import AccountingPeriod, TradeSnapshot

ACCRUAL = "accrual"
"""The type of an entry for what is due but not invoiced."""
REBATE_SHARE = "rebate_share"
_ACCOUNTS = {
    JournalEntryKind.FEE: Account.FEE_INCOME,
    JournalEntryKind.FEE_REFUND: Account.FEE_INCOME,
    JournalEntryKind.CONTRIBUTION: Account.CONTRIBUTION_INCOME,
    JournalEntryKind.REBATE: Account.REBATES,
    JournalEntryKind.EXPENSE: Account.GENERAL_EXPENSE,
    JournalEntryKind.PATRONAGE_REFUND: Account.PATRONAGE_EXPENSE,
    JournalEntryKind.PAYMENT: Account.MEMBERS,
    JournalEntryKind.PAYOUT: Account.MEMBERS,
    JournalEntryKind.SHARE_PAYMENT: Account.CAPITAL,
    JournalEntryKind.SHARE_REPAYMENT: Account.CAPITAL,
}
_MEMBER_ACCOUNTS = {
    Account.FEE_INCOME: Account.FEE_EXPENSE,
    Account.CONTRIBUTION_INCOME: Account.CONTRIBUTION_EXPENSE,
    Account.REBATES: Account.REBATES,
    Account.PATRONAGE_EXPENSE: Account.PATRONAGE_INCOME,
    Account.MEMBERS: Account.COOP,
    Account.CAPITAL: Account.SHARE,
}
"""The member's account for each of the co-op's. What the co-op buys from a member is among their sales already."""
_MAX_ROUNDING_MINOR = 2
_FeeKey = tuple[bytes, int, str]
"""(member ID, month, currency)"""


class CoopBooks:
    """The co-op's entries. One that concerns a member has their ID in hex as its `order_id`."""

    def __init__(self, tx: Transaction, context: NodeContext) -> None:
        self._tx = tx
        self._context = context
        self._catalog = CatalogReader(tx, context)
        self.journal = reports.load_journal(tx, context)

    @property
    def closed_until(self) -> date | None:
        """The last closed day."""
        return get_month_end(self.journal.closings[-1].month) if self.journal.closings else None

    @cached_property
    def entries(self) -> list[LedgerEntry]:
        """All entries, oldest first."""
        accrued = [(record_id, self._build_accrual(accrual)) for record_id, accrual in self._iter_accruals()]
        booked = (self._apply_closings(*row) for row in (*self._iter_recorded(), *accrued))
        return sorted((entry for entry in booked if not entry.is_empty), key=lambda entry: (entry.day, entry.sent_ms))

    @cached_property
    def uninvoiced(self) -> list[FeeAccrual]:
        """Each member's sales in each month, and the part of the fee on them that is not invoiced."""
        fees, sales = self._fees_and_sales
        fees = fees.copy()
        for invoice in self.journal.invoices.values():
            fees[_get_fee_key(invoice)] -= invoice["amount_minor"]
        return [FeeAccrual(*key, fees[key], sales[key]) for key in sorted(fees)]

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
        accruals = (row for record_id, row in self._iter_accruals() if not record_id and row.month <= month)
        last_keys = dict(sorted(self.journal.keys.values()))
        return [
            *({"kind": journal.ACCRUAL, **asdict(accrual)} for accrual in accruals),
            {"kind": journal.CLOSING, "month": month, "seen": [list(row) for row in last_keys.items()]},
        ]

    def iter_member_entries(self, closed: Iterable[LedgerEntry] = ()) -> Iterator[LedgerEntry]:
        """Yield the other side of all that concerns this member, for their own books and closings.

        Those of their *closed* entries whose record is gone from the journal are yielded with nothing charged or paid.
        """
        state = self._context.require_state()
        prefix = f"{self._context.require_coop().coop_id.hex()[:8]} "
        ids = set()
        for entry in (*(entry for _, entry in self._iter_recorded()), *self._iter_own_accruals()):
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

    def _iter_own_accruals(self) -> Iterator[LedgerEntry]:
        """Yield each whole fee, and what each invoice takes off it, which a restored closing may not have known."""
        for key, fee_minor in self._fees_and_sales[0].items():
            if key[0] == self._context.member_id:
                yield self._build_accrual(FeeAccrual(*key, fee_minor, 0))
        for invoice in self.journal.invoices.values():
            accrual = FeeAccrual(*_get_fee_key(invoice), -invoice["amount_minor"], 0)
            yield replace(self._build_accrual(accrual), sent_ms=invoice["at_ms"])

    @cached_property
    def _fees_and_sales(self) -> tuple[Counter[_FeeKey], Counter[_FeeKey]]:
        fees, sales = self._load_fees()
        known = {*self._context.require_state().current, *(key[0] for key in sales)}
        # If this node lacks a former member's reports, what was charged by the last closing stands.
        for accrual in self.journal.accruals.values():
            is_lacking = accrual.member not in known
            fees[accrual.key] += accrual.fee_minor if is_lacking else 0
            sales[accrual.key] += accrual.sales_minor if is_lacking else 0
        accrued = set(fees)
        for record_id, invoice in self.journal.invoices.items():
            is_covered = any(row.covers(*self.journal.keys[record_id]) for row in self.journal.closings[-1:])
            if invoice["member"] not in known and (is_covered or _get_fee_key(invoice) not in accrued):
                fees[_get_fee_key(invoice)] += invoice["amount_minor"]
        return fees, sales

    def _apply_closings(self, record_id: bytes, entry: LedgerEntry) -> LedgerEntry:
        key = self.journal.keys.get(record_id)
        closings = ((get_month_end(row.month), key is not None and row.covers(*key)) for row in self.journal.closings)
        return entry.move_to(apply_closings(entry.day, closings))

    def _load_fees(self) -> tuple[Counter[_FeeKey], Counter[_FeeKey]]:
        """Return the fees as the monthly statements have them, and the sales."""
        tx = self._tx
        context = self._context
        trades = TradeSnapshot(tx, context.require_coop()).add_unpublished_sales(context.member_id).apply_audits()
        # A member can report any month, and any text as a currency.
        year_before_founding = to_month(context.require_coop().genesis.time_ms) - 100
        until_now = AccountingPeriod(year_before_founding, to_month(context.env.now_ms()))
        has_clawbacks = bool(reports.compute_clawback_fees(tx, context, trades, until_now))
        fees = Counter[_FeeKey]()
        sales = Counter[_FeeKey]()
        for month in trades.list_months(until_now):
            period = AccountingPeriod(month, month)
            for (member_id, currency), totals in trades.reconcile(period).totals.items():
                if re.fullmatch("[A-Z]{3}", currency):
                    fees[member_id, month, currency] = totals.fee_minor
                    sales[member_id, month, currency] = totals.sold_minor
            if has_clawbacks:
                for (member_id, currency), minor in reports.compute_clawback_fees(tx, context, trades, period).items():
                    fees[member_id, month, currency] += minor
        return fees, sales

    def _iter_accruals(self) -> Iterator[tuple[bytes, FeeAccrual]]:
        """Yield the accruals that closings have recorded with their IDs, and then the rest with b""."""
        fees = Counter[_FeeKey]()
        sales = Counter[_FeeKey]()
        for record_id, accrual in self.journal.accruals.items():
            fees[accrual.key] += accrual.fee_minor
            sales[accrual.key] += accrual.sales_minor
            yield record_id, accrual
        for due in self.uninvoiced:
            rest = FeeAccrual(*due.key, due.fee_minor - fees[due.key], due.sales_minor - sales[due.key])
            if rest.fee_minor or rest.sales_minor:
                yield b"", rest

    def _iter_recorded(self) -> Iterator[tuple[bytes, LedgerEntry]]:
        """Yield the entries of payments and invoices, each with the ID of the record that caused it."""
        for record_id, invoice in self.journal.invoices.items():
            yield record_id, self._build_invoice(record_id, invoice)
        for payment in self.journal.entries:
            rows = [(payment.entry_id, self._build_payment(payment)), *self._iter_rebate_shares(payment)]
            yield from rows
            if reversal := payment.reversal:
                yield from ((reversal.entry_id, _reverse(entry, payment.entry_id, reversal)) for _, entry in rows)

    def _start_entry(self, entry_id: str, kind: str, member_id: bytes | None, day: date, currency: str) -> LedgerEntry:
        entry = LedgerEntry(entry_id, kind, day, day, currency, account=Account.FEE_INCOME)
        if member_id is None:
            return entry
        return replace(entry, order_id=member_id.hex(), party=self._catalog.get_member_name(member_id))

    def _build_accrual(self, accrual: FeeAccrual) -> LedgerEntry:
        entry_id = f"fee {accrual.member.hex()} {accrual.month} {accrual.currency}"
        entry = self._start_entry(entry_id, ACCRUAL, accrual.member, get_month_end(accrual.month), accrual.currency)
        return replace(entry, net_minor=accrual.fee_minor, description=format_month(accrual.month))

    def _build_invoice(self, record_id: bytes, invoice: Mapping[str, Any]) -> LedgerEntry:
        day = to_date(invoice["at_ms"], UTC)
        entry = self._start_entry(record_id.hex(), "", invoice["member"], day, invoice["currency"])
        entry = replace(entry, sent_ms=invoice["at_ms"], country=self.journal.get_country(invoice["at_ms"]))
        if invoice["tax_category"] == TaxCategory.REVERSE_CHARGE:
            vat_id = str(invoice.get("vat_id", ""))  # Release 0.3 did not record it.
            country = get_vat_country(vat_id) or ""
            entry = replace(entry, party_vat_id=vat_id, country=country, is_foreign=country != entry.country)
        return add_bill(entry, invoice["month"], invoice)

    def _build_payment(self, payment: JournalEntry) -> LedgerEntry:
        day = _get_day(payment)
        stamp = self.journal.keys[payment.entry_id][1][:13]  # when it was entered
        entry = replace(
            self._start_entry(payment.entry_id.hex(), payment.kind.value, payment.member_id, day, payment.currency),
            sent_ms=int(stamp) if stamp.isdigit() else payment.at_ms,
            account=_ACCOUNTS[payment.kind],
            party=reports.get_payee(payment, self._catalog),
            description=payment.record.get("description", format_month(payment.month) if payment.month else ""),
            paid_minor=payment.amount_minor,
            payment_method=TREASURY_METHOD,
            payment_id=payment.entry_id.hex(),
        )
        if payment.kind in journal.PASS_THROUGH_KINDS:
            entry = replace(entry, party_account=Account.MEMBERS)
        elif payment.is_tax_payment:
            entry = replace(entry, party_account=Account.OUTPUT_TAX)
        elif payment.kind not in journal.FEE_KINDS or payment.member_id is None:
            # Nothing was due before, so the payment is its own charge.
            entry = replace(entry, net_minor=payment.amount_minor - payment.tax_minor, tax_minor=payment.tax_minor)
            entry = replace(entry, country=self.journal.get_country(payment.at_ms))
        if payment.kind is JournalEntryKind.EXPENSE:
            return replace(entry, is_purchase=True, deducts_tax=True)
        return entry if payment.kind in journal.INCOME_KINDS else -entry

    def _iter_rebate_shares(self, rebate: JournalEntry) -> Iterator[tuple[bytes, LedgerEntry]]:
        if (division := rebate.division) is None:
            return
        parts = rebate.divide_rebate()
        taxes = allocate_by_weight(rebate.tax_minor, list(parts.values()))
        for (member_id, part_minor), tax_minor in zip(parts.items(), taxes, strict=True):
            entry_id = f"{rebate.entry_id.hex()} {member_id.hex()}"
            entry = replace(
                self._start_entry(entry_id, REBATE_SHARE, member_id, _get_day(rebate), rebate.currency),
                document_day=to_date(division.at_ms, UTC),
                sent_ms=division.at_ms,
                account=Account.REBATES,
                party_account=Account.MEMBERS,
                net_minor=tax_minor - part_minor,
                tax_minor=-tax_minor,
                country=self.journal.get_country(rebate.at_ms),
                description=reports.get_payee(rebate, self._catalog),
            )
            yield division.entry_id, entry


def add_bill(entry: LedgerEntry, month: int, bill: Mapping[str, Any]) -> LedgerEntry:
    """Complete the entry of a document for a month's fee or commission, given its `bills.FIELDS`."""
    rate = TaxRate(TaxCategory.STANDARD, bill["tax_bp"])
    net_minor = round(rate.to_net(bill["amount_minor"]))
    tax_minor = bill["amount_minor"] - net_minor
    # Nothing has checked that the issuer's figures fit together.
    if max(abs(bill["net_minor"] - net_minor), abs(bill["tax_minor"] - tax_minor)) <= _MAX_ROUNDING_MINOR:
        net_minor = bill["net_minor"]
        tax_minor = bill["tax_minor"]
    return replace(
        entry,
        type="credit_note" if bill["credits"] else "invoice",
        day=min(entry.day, get_month_end(month)),
        number=bill["number"],
        invoice=bill["credits"] or bill["number"],
        tax_category=bill["tax_category"],
        tax_percent=format_tax_rate(bill["tax_bp"]),
        net_minor=net_minor,
        tax_minor=tax_minor,
        rounding_minor=bill["amount_minor"] - net_minor - tax_minor,
    )


def _get_day(payment: JournalEntry) -> date:
    """Return the date in the treasurer's time zone, if the record states one that can be, and else in UTC."""
    day = to_date(payment.at_ms, UTC)
    near = (day - ONE_DAY, day + ONE_DAY) if day < date.max else ()
    return next((other for other in near if str(other) == payment.record.get("day")), day)


def _get_fee_key(invoice: Mapping[str, Any]) -> _FeeKey:
    return invoice["member"], invoice["month"], invoice["currency"]


def _reverse(entry: LedgerEntry, payment_id: bytes, reversal: journal.JournalReversal) -> LedgerEntry:
    day = to_date(reversal.at_ms, UTC)
    return replace(
        -entry,
        id=entry.id.replace(payment_id.hex(), reversal.entry_id.hex()),
        # The members may have seen a finished year's report, even if nobody has closed it.
        day=day if day.year > entry.day.year and not reversal.is_backdated else entry.day,
        document_day=day,
        sent_ms=reversal.at_ms,
        description=f"Reversal of {payment_id.hex()}: {reversal.reason}",
    )
