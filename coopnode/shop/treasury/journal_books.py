"""The records of the co-op's signed journal as ledger entries. Pure. See protocol/spec/treasury.md, section 3.5."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping
from datetime import UTC, date, timedelta
from fractions import Fraction
from functools import cached_property
from itertools import takewhile
from typing import Any

from msgspec.structs import replace

from coopnode.common.i18n import format_month, to_date
from coopnode.common.money import format_tax_rate
from coopnode.protocol.allocation import allocate_by_weight
from coopnode.protocol.durations import to_month
from coopnode.protocol.orders.totals import TaxCategory, TaxRate
from coopnode.protocol.treasury import journal
from coopnode.protocol.treasury.journal import FeeAccrual, JournalEntry, JournalEntryKind
from coopnode.protocol.treasury.statements import SETTLEMENT_KINDS
from coopnode.shop.invoices.tax_ids import get_vat_country
from coopnode.shop.ledger.accounts import EXPENSE_ACCOUNTS, INCOME_ACCOUNTS, Account
from coopnode.shop.ledger.entries import LedgerEntry
from coopnode.shop.ledger.periods import ONE_DAY, DateRange, apply_closings, get_month_end
from coopnode.shop.ledger.postings import OFFSET_METHOD, TREASURY_METHOD, sum_postings
from coopnode.shop.ledger.taxes import split_combined_tax

ACCRUAL = "accrual"
"""The type of an entry for what is due but not invoiced."""
CLAWBACK = "patronage_clawback"
REBATE_SHARE = "rebate_share"
MAX_BOOKING_DELAY = timedelta(days=366)
"""How far a payment's `day` may lie before its `at_ms`."""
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
_MAX_ROUNDING_MINOR = 2
_MIN_RATED_MINOR = 1_000
"""Below this net amount, too many rates give the same tax."""


class JournalBooks:
    """The entries that follow from the journal alone. One that concerns a member has their hex ID as its `order_id`."""

    def __init__(self, records: journal.TreasuryJournal, get_member_name: Callable[[bytes], str]) -> None:
        self.journal = records
        self._get_member_name = get_member_name

    @cached_property
    def recorded(self) -> list[LedgerEntry]:
        """The entries of payments and invoices, on the days on which they are booked."""
        entries = (self._apply_closings(*row) for row in self._iter_recorded())
        # Periods that were closed before single taxes had names keep their accounts.
        unnamed = takewhile(lambda closing: not closing.names_taxes, self.journal.closings)
        last_day = max((get_month_end(closing.month) for closing in unnamed), default=date.min)
        return [
            replace(entry, named_taxes=()) if entry.day <= last_day and len(entry.named_taxes) == 1 else entry
            for entry in entries
        ]

    def get_payment(self, entry_id: bytes) -> LedgerEntry:
        """Return a journal entry, or its reversal, as it is booked."""
        return next(entry for entry in self.recorded if entry.id == entry_id.hex())

    def sum_other_result(self, year: DateRange, currency: str) -> int:
        """Return what a year's surplus has besides the fees: income less expenses (section 4)."""
        booked = [entry for entry in year.select(self.recorded) if entry.currency == currency]
        # Even if it was divided only after the closing, a rebate must not be paid out twice.
        divided = {entry.entry_id.hex() for entry in self.journal.entries if entry.division}
        own = (entry for entry in booked if entry.type in journal.TAXABLE_KINDS and entry.payment_id not in divided)
        return -sum_postings(own, *INCOME_ACCOUNTS, *EXPENSE_ACCOUNTS)

    def compute_net_shares(self, year: int, currency: str) -> dict[bytes, Fraction]:
        """Return, by member, the part of a year's invoiced fees that is not tax (section 4)."""
        totals = Counter[bytes]()
        taxes = Counter[bytes]()
        for entry in self.recorded:
            if entry.number and entry.currency == currency and entry.statement_month // 100 == year:
                totals[bytes.fromhex(entry.order_id)] += entry.gross_minor
                taxes[bytes.fromhex(entry.order_id)] += entry.tax_minor
        return {member: 1 - Fraction(tax, totals[member]) for member, tax in taxes.items() if 0 < tax < totals[member]}

    def _apply_closings(self, record_id: bytes, entry: LedgerEntry) -> LedgerEntry:
        key = self.journal.keys.get(record_id)
        closings = ((get_month_end(row.month), key is not None and row.covers(*key)) for row in self.journal.closings)
        return entry.move_to(apply_closings(entry.day, closings))

    def _iter_recorded(self) -> Iterator[tuple[bytes, LedgerEntry]]:
        """Yield the entries of payments and invoices, each with the ID of the record that caused it."""
        for record_id, invoice in self.journal.invoices.items():
            yield record_id, self._build_invoice(record_id, invoice)
        payments = list(map(self._build_payment, self.journal.entries))
        netted = {entry.id: entry for entry in self._iter_netted(payments)}
        for payment, paid in zip(self.journal.entries, payments, strict=True):
            rows = [(payment.entry_id, paid), *self._iter_rebate_shares(payment)]
            yield from ((record_id, netted.get(entry.id, entry)) for record_id, entry in rows)
            if reversal := payment.reversal:
                for _, entry in rows:
                    yield (
                        reversal.entry_id,
                        _reverse(self._move_to_open_statement(entry, reversal), payment.entry_id, reversal),
                    )

    def _move_to_open_statement(self, entry: LedgerEntry, reversal: journal.JournalReversal) -> LedgerEntry:
        """Keep a reversal from taking a rebate off a closed month's statement, which has probably been paid."""
        key = self.journal.keys[reversal.entry_id]
        is_closed = any(row.month >= entry.statement_month and not row.covers(*key) for row in self.journal.closings)
        if entry.type == REBATE_SHARE and is_closed:
            return replace(entry, statement_month=to_month(reversal.at_ms))
        return entry

    def _iter_netted(self, payments: list[LedgerEntry]) -> Iterator[LedgerEntry]:
        """Yield replacements for a statement's fee and rest that were recorded together, and so were one transfer."""
        transfers = defaultdict(list)
        for record, entry in zip(self.journal.entries, payments, strict=True):
            if entry.statement_month:
                statement = entry.order_id, entry.statement_month, entry.currency
                transfers[record.treasurer_id, entry.sent_ms, entry.day, statement].append(entry)
        for parts in transfers.values():
            parts.sort(key=lambda entry: entry.account)
            if [entry.account for entry in parts] == [Account.FEE_INCOME, Account.MEMBERS]:
                fee, rest = parts
                net = rest + fee
                kind = JournalEntryKind.PAYMENT if net.paid_minor > 0 else JournalEntryKind.PAYOUT
                yield replace(fee, payment_method=OFFSET_METHOD)
                yield replace(net, type=kind.value)

    def _start_entry(self, entry_id: str, kind: str, member_id: bytes | None, day: date, currency: str) -> LedgerEntry:
        entry = LedgerEntry(entry_id, kind, day, day, currency, account=Account.FEE_INCOME)
        if member_id is None:
            return entry
        return replace(entry, order_id=member_id.hex(), party=self._get_member_name(member_id))

    def _build_accrual(self, accrual: FeeAccrual) -> LedgerEntry:
        entry_id = f"fee {accrual.member.hex()} {accrual.month} {accrual.currency}"
        entry = self._start_entry(entry_id, ACCRUAL, accrual.member, get_month_end(accrual.month), accrual.currency)
        return replace(
            entry, net_minor=accrual.fee_minor, description=format_month(accrual.month), statement_month=accrual.month
        )

    def _build_clawback(self, accrual: FeeAccrual) -> LedgerEntry:
        entry = self._build_accrual(accrual)
        return replace(
            entry,
            id=f"clawback {entry.id}",
            type=CLAWBACK,
            account=Account.PATRONAGE_EXPENSE,
            net_minor=accrual.clawback_minor,
        )

    def _build_trade(self, accrual: FeeAccrual) -> LedgerEntry:
        entry = self._build_accrual(accrual)
        return replace(
            entry,
            id=f"trade {entry.id}",
            type="central_billing",
            account=Account.CENTRAL_BILLING,
            party_account=Account.MEMBERS,
            net_minor=-accrual.trade_minor,
        )

    def _build_invoice(self, record_id: bytes, invoice: Mapping[str, Any]) -> LedgerEntry:
        day = to_date(invoice["at_ms"], UTC)
        entry = self._start_entry(record_id.hex(), "", invoice["member"], day, invoice["currency"])
        entry = replace(entry, sent_ms=invoice["at_ms"], country=self.journal.get_country(invoice["at_ms"]))
        if invoice["tax_category"] == TaxCategory.REVERSE_CHARGE:
            vat_id = str(invoice.get("vat_id", ""))  # Release 0.3 did not record it.
            country = get_vat_country(vat_id) or ""
            entry = replace(entry, party_vat_id=vat_id, country=country, is_foreign=country != entry.country)
        entry = add_bill(replace(entry, statement_month=invoice["month"]), invoice["month"], invoice)
        return split_combined_tax(entry, str(invoice.get("region", "")))

    def _build_payment(self, payment: JournalEntry) -> LedgerEntry:
        day = _get_day(payment)
        stamp = self.journal.keys[payment.entry_id][1][:13]  # when it was entered
        entry = replace(
            self._start_entry(payment.entry_id.hex(), payment.kind.value, payment.member_id, day, payment.currency),
            sent_ms=int(stamp) if stamp.isdigit() else payment.at_ms,
            account=_ACCOUNTS[payment.kind],
            party=get_payee(payment, self._get_member_name),
            description=payment.record.get("description", format_month(payment.month) if payment.month else ""),
            paid_minor=payment.amount_minor,
            payment_method=TREASURY_METHOD,
            payment_id=payment.entry_id.hex(),
        )
        if payment.kind in SETTLEMENT_KINDS and payment.member_id:
            entry = replace(entry, statement_month=payment.accounting_month)
        if payment.kind in journal.PASS_THROUGH_KINDS:
            entry = replace(entry, party_account=Account.MEMBERS)
        elif payment.is_tax_payment:
            entry = replace(entry, party_account=Account.TAX_OFFICE)
        elif payment.kind not in journal.FEE_KINDS or payment.member_id is None:
            # Nothing was due before, so the payment is its own charge.
            entry = replace(entry, net_minor=payment.amount_minor - payment.tax_minor, tax_minor=payment.tax_minor)
            entry = replace(entry, country=self.journal.get_country(payment.at_ms))
        if payment.kind is JournalEntryKind.REBATE:
            return _add_rate(entry, payment)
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
                statement_month=to_month(division.at_ms),
                invoice=format_statement_number(to_month(division.at_ms), member_id, rebate.currency),
                account=Account.REBATES,
                party_account=Account.MEMBERS,
                net_minor=tax_minor - part_minor,
                tax_minor=-tax_minor,
                country=self.journal.get_country(rebate.at_ms),
                description=get_payee(rebate, self._get_member_name),
            )
            yield division.entry_id, _add_rate(entry, rebate)


def format_statement_number(period: int, member_id: bytes, currency: str) -> str:
    """Return the number of a member's statement for a month (YYYYMM) or a year."""
    return f"{period}-{member_id.hex()[:8].upper()}-{currency}"


def get_payee(entry: JournalEntry, get_member_name: Callable[[bytes], str]) -> str:
    """Return the name of a journal entry's payer or payee, or ""."""
    return get_member_name(entry.member_id) if entry.member_id else str(entry.record.get("name", ""))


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


def _add_rate(entry: LedgerEntry, rebate: JournalEntry) -> LedgerEntry:
    """Add the whole percentage that gives a rebate's tax exactly, if there is one. The journal has only amounts."""
    net_minor = rebate.amount_minor - rebate.tax_minor
    if net_minor < _MIN_RATED_MINOR:
        return entry
    percent = round(Fraction(100 * rebate.tax_minor, net_minor))
    if not percent or round(Fraction(100 * rebate.amount_minor, 100 + percent)) != net_minor:
        return entry
    return split_combined_tax(replace(entry, tax_category=TaxCategory.STANDARD.value, tax_percent=str(percent)), "")


def _get_day(payment: JournalEntry) -> date:
    """Return the date on which the money moved, if the record states one that can be, and else its own in UTC."""
    day = to_date(payment.at_ms, UTC)
    text = str(payment.record.get("day"))
    try:
        stated = date.fromisoformat(text)
    except ValueError:
        return day
    return stated if str(stated) == text and -ONE_DAY <= day - stated <= MAX_BOOKING_DELAY else day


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
