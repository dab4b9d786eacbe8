"""The treasury journal: income and expenses recorded by the treasurers.

An entry is a record in an elected treasurer's members-only catalog. A wrong entry is voided by a reversal that
names it. See protocol/spec/treasury.md.
"""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import StrEnum
from typing import Any

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from coopnode.protocol import validation
from coopnode.protocol.allocation import allocate_by_weight
from coopnode.protocol.catalog import records
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.durations import to_month
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_NAME_BYTES, MAX_PRICE_MINOR
from coopnode.protocol.treasury import bills

JOURNAL_COLLECTION = "journal"
"""The collection that holds journal entries."""
TREASURER_OFFICE = "treasurer"
"""The elected office whose holders may write journal entries."""
COST_COLLECTION = "cost"
"""The collection in which a member reports its node's running cost, under COST_KEY."""
COST_KEY = b"self"
MAX_MONTH = 999_912

# Kinds of journal record that are not payments.
REVERSAL = "reversal"
BANK_ACCOUNT = "bank_account"
REBATE_BASIS = "rebate_basis"
ACCRUAL = "accrual"
CLOSING = "closing"

ENTRY_ID_BYTES = 8


class JournalEntryKind(StrEnum):
    """The kind of a journal entry. Kinds outside INCOME_KINDS are outflows."""

    FEE = "fee"
    FEE_REFUND = "fee_refund"
    """A fee that is paid back, because the sale was refunded or too much was paid."""
    CONTRIBUTION = "contribution"
    """A donation or sponsorship."""
    REBATE = "rebate"
    """A supplier's rebate on members' joint purchases."""
    EXPENSE = "expense"
    PATRONAGE_REFUND = "patronage_refund"
    PAYMENT = "payment"
    """A member pays its monthly billing statement, excluding the co-op's fee."""
    PAYOUT = "payout"
    """A member receives what others paid for its goods."""

    SHARE_PAYMENT = "share_payment"
    SHARE_REPAYMENT = "share_repayment"


INCOME_KINDS = frozenset(map(JournalEntryKind, ("fee", "contribution", "rebate", "payment", "share_payment")))
CAPITAL_KINDS = frozenset({JournalEntryKind.SHARE_PAYMENT, JournalEntryKind.SHARE_REPAYMENT})
"""The members' shares, which are no part of any surplus."""
PASS_THROUGH_KINDS = frozenset({JournalEntryKind.PAYMENT, JournalEntryKind.PAYOUT})
"""Money in transit between members, which never belongs to the co-op."""
FEE_KINDS = frozenset({JournalEntryKind.FEE, JournalEntryKind.FEE_REFUND})
PER_MEMBER_KINDS = PASS_THROUGH_KINDS | FEE_KINDS | CAPITAL_KINDS | {JournalEntryKind.PATRONAGE_REFUND}
"""Kinds that are recorded for a member."""
TAXABLE_KINDS = frozenset({JournalEntryKind.CONTRIBUTION, JournalEntryKind.EXPENSE, JournalEntryKind.REBATE})
"""Kinds that can state the tax that they include. That of fees is on their invoices."""
FIELDS: dict[str, validation.FieldValidator] = {
    "kind": validation.one_of(*JournalEntryKind),
    "at_ms": validation.integer(0, 2**53),
    "amount_minor": validation.integer(1, MAX_PRICE_MINOR),
    "currency": records.validate_currency,
}
OPTIONAL_FIELDS: dict[str, validation.FieldValidator] = {
    "member": validation.binary(MEMBER_ID_BYTES),  # payer or payee
    "name": validation.text(1, MAX_NAME_BYTES),  # payer or payee who is not a member
    "month": validation.integer(200001, 999912),  # the month that a fee, refund or settlement is for
    "poll": validation.binary(32),  # the poll that approved the spending
    "description": validation.text(1, 500),
    "url": validation.text(1, 500),  # a sponsor's website
    "until_ms": validation.integer(0, 2**53),  # how long the sponsor is displayed
}
_TAX = validation.integer(0, MAX_PRICE_MINOR)
ISSUER = "issuer"
INVOICE = "invoice"
ISSUER_FIELDS = (
    "name",
    "address",
    "postcode",
    "city",
    "country",
    "vat_id",
    "tax_number",
    "registration",
    "email",
    "phone",
)
MAX_DETAIL_BYTES = 280
_OTHER_FIELDS: dict[str, dict[str, validation.FieldValidator]] = {
    ISSUER: dict.fromkeys(ISSUER_FIELDS, validation.text(0, MAX_DETAIL_BYTES)),
    INVOICE: {**bills.FIELDS, "charge": validation.one_of(bills.FEE), "member": OPTIONAL_FIELDS["member"]},
    REVERSAL: {"reverses": validation.binary(ENTRY_ID_BYTES), "description": OPTIONAL_FIELDS["description"]},
    REBATE_BASIS: {
        "rebate": validation.binary(ENTRY_ID_BYTES),
        "member": OPTIONAL_FIELDS["member"],
        "purchases_minor": FIELDS["amount_minor"],
    },
    ACCRUAL: {
        "member": OPTIONAL_FIELDS["member"],
        "month": validation.integer(0, MAX_MONTH),
        "currency": FIELDS["currency"],
        **dict.fromkeys(("fee_minor", "sales_minor"), validation.integer(-(2**62), 2**62)),
    },
    CLOSING: {
        "month": OPTIONAL_FIELDS["month"],
        "seen": validation.array(
            validation.tuple_of(("author", OPTIONAL_FIELDS["member"]), ("key", validation.blob(1, 255))), 0, 1_000
        ),
    },
    BANK_ACCOUNT: {"name": validation.text(1, 280), "iban": validation.text(15, 34), "bic": validation.text(0, 11)},
}
_OTHER_OPTIONAL_FIELDS = {
    ACCRUAL: dict.fromkeys(("clawback_minor", "trade_minor"), _OTHER_FIELDS[ACCRUAL]["fee_minor"])
}


class JournalReversal(Struct, frozen=True):
    """A treasurer's statement that an entry is void."""

    entry_id: bytes
    treasurer_id: bytes
    at_ms: int
    reason: str
    is_backdated: bool = False
    """Whether it belongs to its entry's year even if that has ended, as all did in release 0.3."""


class RebateDivision(Struct, frozen=True):
    """A treasurer's statement of what each member bought from the supplier who paid a rebate."""

    treasurer_id: bytes
    at_ms: int
    purchases_minor: dict[bytes, int]
    entry_id: bytes = b""
    """The ID of its first record."""


class FeeAccrual(Struct, frozen=True):
    """What the sales reports add to a member's month: the uninvoiced fee, the sales that bear it, and other debts."""

    member: bytes
    month: int
    currency: str
    fee_minor: int
    sales_minor: int
    clawback_minor: int = 0
    trade_minor: int = 0
    """Centrally billed sales less purchases."""

    @property
    def key(self) -> tuple[bytes, int, str]:
        """The member, month and currency."""
        return self.member, self.month, self.currency


class JournalClosing(Struct, frozen=True):
    """A treasurer's statement that the books up to the end of a month are final."""

    month: int
    last_keys: Mapping[bytes, bytes]
    """The greatest key of each treasurer's records that it includes."""
    names_taxes: bool = False
    """Whether its books have a single tax under its name, such as GST, instead of its rate."""

    def covers(self, treasurer_id: bytes, key: bytes) -> bool:
        """Return whether a record was known when the books were closed."""
        return key <= self.last_keys.get(treasurer_id, b"")


class JournalEntry(Struct, frozen=True):
    """One payment in the treasury journal."""

    kind: JournalEntryKind
    at_ms: int
    amount_minor: int
    currency: str
    member_id: bytes | None = None
    poll_id: bytes | None = None
    month: int = 0
    record: Mapping[str, Any] = msgspec.field(default_factory=dict)
    entry_id: bytes = b""
    treasurer_id: bytes = b""
    reversal: JournalReversal | None = None

    division: RebateDivision | None = None

    @property
    def tax_minor(self) -> int:
        """The tax that the amount includes."""
        if self.kind not in TAXABLE_KINDS:
            return 0
        return min(int(validation.get_if_valid(self.record, "tax_minor", _TAX, 0)), self.amount_minor)

    @property
    def recorded_ms(self) -> int:
        """When a patronage refund was entered, which can be later than the date of its payment."""
        return max(self.at_ms, int(validation.get_if_valid(self.record, "recorded_ms", FIELDS["at_ms"], 0)))

    @property
    def is_tax_payment(self) -> bool:
        """Whether it is nothing but tax, and so goes to or comes from the tax office."""
        return self.tax_minor == self.amount_minor

    def divide_rebate(self) -> dict[bytes, int]:
        """Return each member's part, which add up to the amount, or {} unless this is a divided rebate."""
        if self.division is None:
            return {}
        members, weights = zip(*sorted(self.division.purchases_minor.items()), strict=True)
        return dict(zip(members, allocate_by_weight(self.amount_minor, weights), strict=True))

    @property
    def payment_month(self) -> int:
        """The month in which the money moved."""
        return to_month(self.at_ms)

    @property
    def accounting_month(self) -> int:
        """The month the entry belongs to. Fees are often paid a month later, and refunds a year later."""
        return self.month or self.payment_month

    @property
    def signed_minor(self) -> int:
        """The amount: positive for money received, negative for money paid out."""
        return self.amount_minor if self.kind in INCOME_KINDS else -self.amount_minor


class TreasuryJournal(Struct, frozen=True):
    """What the treasurers have recorded."""

    entries: tuple[JournalEntry, ...]
    """Oldest first, including reversed ones."""
    bank_account: Mapping[str, Any] | None
    """The latest record of the co-op's account, with `name`, `iban` and `bic`."""
    issuer: Mapping[str, str] = msgspec.field(default_factory=dict)
    """The co-op's legal details."""
    invoices: Mapping[bytes, Mapping[str, Any]] = msgspec.field(default_factory=dict)
    """By record ID, like `accruals`."""
    accruals: Mapping[bytes, FeeAccrual] = msgspec.field(default_factory=dict)
    closings: tuple[JournalClosing, ...] = ()
    """Oldest first. Each closes a later month than the one before."""
    keys: Mapping[bytes, tuple[bytes, bytes]] = msgspec.field(default_factory=dict)
    """The author and key of every record, by its ID."""
    countries: tuple[tuple[int, str], ...] = ()
    """The time and country of each record of the co-op's legal details, oldest first."""
    bank_account_author_id: bytes = b""

    def get_country(self, at_ms: int) -> str:
        """Return the co-op's country as it was recorded at a time, or ""."""
        return ["", *(country for since_ms, country in self.countries if since_ms <= at_ms)][-1]

    @property
    def valid_entries(self) -> list[JournalEntry]:
        """The entries that count: those that have not been reversed."""
        return [entry for entry in self.entries if entry.reversal is None]


def derive_entry_id(treasurer_id: bytes, key: bytes) -> bytes:
    """Return the ID by which a reversal names the journal record with this author and key."""
    return hashlib.sha256(b"coopnode/journal/v1\0" + treasurer_id + key).digest()[:ENTRY_ID_BYTES]


def parse_journal_entry(value: Mapping[str, Any]) -> JournalEntry:
    """Parse the record of a payment. Raises ProtocolError (wrong_shape, out_of_range)."""
    validation.check_fields(dict(value), FIELDS, OPTIONAL_FIELDS, allow_extra=True)
    amount = value["at_ms"], value["amount_minor"], value["currency"]
    return JournalEntry(
        JournalEntryKind(value["kind"]), *amount, value.get("member"), value.get("poll"), value.get("month", 0), value
    )


def build_journal(
    rows: Iterable[tuple[bytes, bytes, bytes]], terms: Mapping[bytes, Sequence[tuple[int, int]]]
) -> TreasuryJournal:
    """Build the journal from (treasurer ID, key, encoded record) rows and each treasurer's terms of office.

    Ignores invalid records, those dated outside their author's terms, and reversals of anything but a payment that
    still counts.
    """
    dated = []
    for treasurer_id, key, data in rows:
        try:
            value = records.decode_record(JOURNAL_COLLECTION, key, data)
            fields = _OTHER_FIELDS.get(str(value.get("kind")))
            optional = _OTHER_OPTIONAL_FIELDS.get(str(value.get("kind")), {})
            validation.check_fields(
                dict(value), {"at_ms": FIELDS["at_ms"], **(fields or {})}, optional, allow_extra=True
            )
            entry = None if fields else parse_journal_entry(value)
        except ProtocolError:
            continue
        if any(first_ms <= value["at_ms"] <= last_ms for first_ms, last_ms in terms[treasurer_id]):
            dated.append((value["at_ms"], treasurer_id, key, derive_entry_id(treasurer_id, key), value, entry))
    dated.sort(key=lambda row: row[:3])
    reversals: dict[bytes, JournalReversal] = {}
    divisions: dict[bytes, RebateDivision] = {}
    for at_ms, treasurer_id, _, entry_id, value, _ in dated:
        if value["kind"] == REVERSAL:
            reversals.setdefault(
                value["reverses"],
                JournalReversal(
                    entry_id, treasurer_id, at_ms, value["description"], value.get("backdated") is not False
                ),
            )
        elif value["kind"] == REBATE_BASIS:
            division = divisions.setdefault(value["rebate"], RebateDivision(treasurer_id, at_ms, {}, entry_id))
            if (division.treasurer_id, division.at_ms) == (treasurer_id, at_ms):  # Only the first division counts.
                division.purchases_minor.setdefault(value["member"], value["purchases_minor"])
    entries = tuple(
        replace(
            entry,
            entry_id=entry_id,
            treasurer_id=treasurer_id,
            reversal=reversals.get(entry_id),
            division=divisions.get(entry_id) if entry.kind is JournalEntryKind.REBATE else None,
        )
        for _, treasurer_id, _, entry_id, _, entry in dated
        if entry is not None
    )
    latest = {row[4]["kind"]: row[4] for row in dated}
    issuer = {name: latest[ISSUER][name] for name in ISSUER_FIELDS if ISSUER in latest}
    invoices = {row[3]: row[4] for row in dated if row[4]["kind"] == INVOICE}
    accruals = {row[3]: msgspec.convert(row[4], FeeAccrual) for row in dated if row[4]["kind"] == ACCRUAL}
    closings = tuple(_iter_closings((row[1], row[2], row[4]) for row in dated if row[4]["kind"] == CLOSING))
    keys = {row[3]: (row[1], row[2]) for row in dated}
    countries = tuple((row[0], row[4]["country"]) for row in dated if row[4]["kind"] == ISSUER)
    authors = {row[4]["kind"]: row[1] for row in dated}
    return TreasuryJournal(
        entries,
        latest.get(BANK_ACCOUNT),
        issuer,
        invoices,
        accruals,
        closings,
        keys,
        countries,
        authors.get(BANK_ACCOUNT, b""),
    )


def _iter_closings(rows: Iterable[tuple[bytes, bytes, Mapping[str, Any]]]) -> Iterator[JournalClosing]:
    """Yield the closings of months that had ended and were still open, given (author, key, record)."""
    closed_month = 0
    for treasurer_id, key, value in rows:
        if closed_month < value["month"] < to_month(value["at_ms"]):
            closed_month = value["month"]
            yield JournalClosing(
                closed_month, dict(value["seen"]) | {treasurer_id: key}, value.get("named_taxes") is True
            )


def sum_paid_fees(entries: Iterable[JournalEntry], currency: str, first: int, last: int) -> Counter[bytes]:
    """Return by member the fees received for the months *first* to *last*, whenever paid, less those paid back."""
    paid = Counter[bytes]()
    for entry in entries:
        is_fee = entry.kind in FEE_KINDS and entry.currency == currency
        if is_fee and entry.member_id and first <= entry.accounting_month <= last:
            paid[entry.member_id] += entry.signed_minor
    return paid


def sum_spending(entries: Iterable[JournalEntry], currency: str, last: int = MAX_MONTH) -> Counter[bytes]:
    """Return the expenses up to a month, by the poll that approved them."""
    spent = Counter[bytes]()
    for entry in entries:
        if entry.kind is JournalEntryKind.EXPENSE and entry.currency == currency and entry.payment_month <= last:
            spent[entry.poll_id or b""] += entry.amount_minor
    return spent
