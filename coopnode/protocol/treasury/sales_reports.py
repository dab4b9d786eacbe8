"""Members' monthly sales reports, and cross-checking them against each other.

Each member publishes their totals per month, currency and counterparty, visible to members only. Seller and buyer both
report every sale, so each exposes the other's omissions, but a report binds only the member who signed it. Here, a
*trade* is everything that one member sold to another in one month and currency. A *share* is a participant's order in a
group buy. See protocol/spec/treasury.md.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import astuple, dataclass, field, replace
from typing import Any

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.durations import to_month
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.treasury.models import RecognizedSale, compute_sales_root

ACCOUNT_COLLECTION = "account"
"""The collection that holds account records."""
MAX_MONTH = 999_912
_AMOUNT = validation.integer(-(2**53), 2**53)
_TOTAL = validation.tuple_of(
    *(("minor", _AMOUNT), ("fee_minor", _AMOUNT), ("count", validation.integer(0, 2**32))),
    *(("root", validation.binary(32)), ("guest_fee_minor", _AMOUNT)),
    *(("late_credit_minor", validation.integer(0, 2**53)), ("late_since_year", validation.integer(0, 9999))),
)
TradeKey = tuple[int, str, bytes, bytes]
"""(month, currency, seller, buyer)"""
MAX_BILLED_MINOR = 2**53
_BILLED = validation.tuple_of(
    ("charged_minor", validation.integer(0, MAX_BILLED_MINOR)),
    ("credited_minor", validation.integer(0, MAX_BILLED_MINOR)),
)
_GROUP_BUY_FEES = validation.tuple_of(("sold_minor", _AMOUNT), ("bought_minor", _AMOUNT), ("goods_minor", _AMOUNT))
FIELDS: dict[str, validation.FieldValidator] = {"sold": _TOTAL, "bought": _TOTAL}
OPTIONAL_FIELDS: dict[str, validation.FieldValidator] = {
    "billed_sales": _BILLED,
    "billed_purchases": _BILLED,
    "group_buy_fees": _GROUP_BUY_FEES,
    "guest_purchases": _AMOUNT,
}
_COLLECTED_FIELDS = ("collected_sales", "collected_purchases")


@dataclass(frozen=True, slots=True, order=True)
class AccountKey:
    """Identifies one of a member's published sales and purchase totals by month, currency and counterparty."""

    month: int
    currency: str
    counterparty: bytes
    """Member ID; the member's own for guest sales on its own node."""

    def to_key(self) -> bytes:
        """Encode the month, currency and counterparty as the key of a catalog record."""
        return f"{self.month}/{self.currency}/{self.counterparty.hex()}".encode()


@dataclass(frozen=True, slots=True)
class SalesTotal:
    """The total of a set of sales."""

    net_minor: int = 0
    fee_minor: int = 0
    count: int = 0
    root: bytes = compute_sales_root(())
    guest_fee_minor: int = 0
    """The part of the fee that is on guests' orders."""
    late_credit_minor: int = 0
    """The fees credited on orders whose first sale was in an earlier year."""
    late_since_year: int = 0
    """The earliest such year."""


NO_SALES = SalesTotal()


@dataclass(frozen=True, slots=True)
class BilledAmounts:
    """The amounts that sales add to a member's monthly billing statement, including tax and shipping."""

    charged_minor: int = 0
    credited_minor: int = 0
    """Credits for returns and for payments made directly."""

    @property
    def net_minor(self) -> int:
        """Charges less credits."""
        return self.charged_minor - self.credited_minor


NOT_BILLED = BilledAmounts()


@dataclass(frozen=True, slots=True)
class GroupBuyFees:
    """The co-op's fees on one month's group buy orders between two members."""

    sold_minor: int = 0
    """The fee that the group buy shares sold would incur as ordinary sales."""
    bought_minor: int = 0
    """The fee that the group buy shares bought would incur as ordinary sales."""
    goods_minor: int = 0
    """The fee on goods bought for the member's own group buys."""


@dataclass(frozen=True, slots=True)
class AccountEntry:
    """A member's published totals of sales to and purchases from one counterparty in one month and currency."""

    sold: SalesTotal = field(default=SalesTotal())
    bought: SalesTotal = field(default=SalesTotal())
    billed_sales: BilledAmounts = field(default=BilledAmounts())
    billed_purchases: BilledAmounts = field(default=BilledAmounts())
    group_buy_fees: GroupBuyFees = field(default=GroupBuyFees())

    guest_purchases: int = 0
    """The part of the net amount of `bought` that guests ordered, in minor units."""
    collected_sales: BilledAmounts = NOT_BILLED
    """The part of `billed_sales` that is guests' money, which the counterparty has collected."""
    collected_purchases: BilledAmounts = NOT_BILLED

    def to_value(self) -> dict[str, Any]:
        """Encode these monthly totals as the value of a catalog record."""
        names = (name for name in (*FIELDS, *OPTIONAL_FIELDS, *_COLLECTED_FIELDS) if name != "guest_purchases")
        rows = {name: list(astuple(getattr(self, name))) for name in names}
        guests = {"guest_purchases": self.guest_purchases} if self.guest_purchases else {}
        return {name: row for name, row in rows.items() if name in FIELDS or any(row)} | guests


NO_ENTRY = AccountEntry()


def parse_account_key(key: bytes) -> AccountKey:
    """Parse the key of a member's published sales totals into month, currency and counterparty.

    Raises ProtocolError (record_key).
    """
    month, _, rest = key.decode("ascii", "replace").partition("/")
    currency, _, counterparty = rest.partition("/")
    try:
        account_key = AccountKey(int(month), currency, bytes.fromhex(counterparty))
    except ValueError:
        account_key = AccountKey(0, "", b"")
    is_month = 0 < account_key.month <= MAX_MONTH and 1 <= account_key.month % 100 <= 12
    if account_key.to_key() != key or len(account_key.counterparty) != MEMBER_ID_BYTES or not is_month:
        raise ProtocolError(
            RejectionReason.RECORD_KEY, "an account key must consist of a month, a currency and a member ID"
        )
    return account_key


def parse_account_entry(value: Mapping[str, Any]) -> AccountEntry:
    """Parse a member's published monthly totals for one counterparty.

    Raises ProtocolError (wrong_shape, out_of_range).
    """
    validation.check_fields(dict(value), FIELDS, OPTIONAL_FIELDS, allow_extra=True)
    return AccountEntry(
        SalesTotal(*value["sold"]),
        SalesTotal(*value["bought"]),
        BilledAmounts(*value.get("billed_sales", ())),
        BilledAmounts(*value.get("billed_purchases", ())),
        GroupBuyFees(*value.get("group_buy_fees", ())),
        value.get("guest_purchases", 0),
        *(BilledAmounts(*validation.get_if_valid(value, name, _BILLED, ())) for name in _COLLECTED_FIELDS),
    )


def build_account(member_id: bytes, all_sales: Iterable[RecognizedSale]) -> dict[AccountKey, AccountEntry]:
    """Total a member's sales and purchases by month, currency and counterparty. Other members' sales are ignored."""
    grouped: defaultdict[AccountKey, tuple[list[RecognizedSale], list[RecognizedSale]]] = defaultdict(lambda: ([], []))
    for sale in all_sales:
        month = to_month(sale.at_ms)
        if sale.seller == member_id:
            grouped[AccountKey(month, sale.currency, sale.buyer)][0].append(sale)
        elif sale.buyer == member_id:
            grouped[AccountKey(month, sale.currency, sale.seller)][1].append(sale)
    return {account_key: build_account_entry(sold, bought) for account_key, (sold, bought) in sorted(grouped.items())}


def sum_billed_amounts(amounts_minor: Iterable[int]) -> BilledAmounts:
    """Sum the positive amounts as charges and the negative amounts as credits."""
    charged_minor = credited_minor = 0
    for amount_minor in amounts_minor:
        charged_minor += max(0, amount_minor)
        credited_minor += max(0, -amount_minor)
    # Anyone can report any commission to a member. That must not make the member's record invalid.
    return BilledAmounts(min(charged_minor, MAX_BILLED_MINOR), min(credited_minor, MAX_BILLED_MINOR))


def build_account_entry(sold: Sequence[RecognizedSale], bought: Sequence[RecognizedSale]) -> AccountEntry:
    """Total a member's sales to and purchases from one other member in one month."""
    return AccountEntry(
        _sum_sales(sold),
        _sum_sales(bought),
        sum_billed_amounts(sale.statement_minor for sale in sold),
        sum_billed_amounts(sale.statement_minor for sale in bought),
        GroupBuyFees(
            sum(sale.share_fee_minor for sale in sold),
            sum(sale.share_fee_minor for sale in bought),
            sum(sale.group_buy_fee_minor for sale in bought),
        ),
        sum(sale.net_minor for sale in bought if sale.for_guest),
        sum_billed_amounts(sale.statement_minor for sale in sold if sale.for_guest),
        sum_billed_amounts(sale.statement_minor for sale in bought if sale.for_guest),
    )


def _sum_sales(items: Sequence[RecognizedSale]) -> SalesTotal:
    late = [sale for sale in items if sale.fee_minor < 0 < sale.first_year < to_month(sale.at_ms) // 100]
    return SalesTotal(
        sum(sale.net_minor for sale in items),
        sum(sale.fee_minor for sale in items),
        len(items),
        compute_sales_root(sale.sale_id for sale in items),
        sum(sale.fee_minor for sale in items if sale.for_guest),
        -sum(sale.fee_minor for sale in late),
        min((sale.first_year for sale in late), default=0),
    )


# Reconciliation


class AccountDiscrepancy(Struct, frozen=True):
    """A mismatch between the seller's and the buyer's report of one month's sales between them."""

    month: int
    currency: str
    seller: bytes
    buyer: bytes
    sold: SalesTotal | None
    """The seller's report; None if there is none."""
    bought: SalesTotal | None
    """The buyer's report."""


@dataclass(slots=True)
class MemberTotals:
    """A member's reconciled totals in one currency over a period."""

    sold_minor: int = 0
    bought_minor: int = 0
    fee_minor: int = 0
    guest_sales_minor: int = 0
    """Sales to guests on the member's own node, which no counterparty has signed."""
    guest_fee_minor: int = 0
    """The part of `fee_minor` that is owed on those sales."""
    shares_fee_minor: int = 0
    """The fee that the group buy shares sold by this member would incur as ordinary sales."""
    group_buy_fee_minor: int = 0
    """The fee on the goods that the member bought for its group buys, as it reports it."""
    supplier_fee_minor: int = 0
    """The fees that sellers owe on all of this member's purchases; an upper bound for `group_buy_fee_minor`."""

    guest_purchases_minor: int = 0
    """The part of `bought_minor` that guests ordered on the member's node."""

    def add(self, other: MemberTotals, sign: int = 1) -> None:
        """Add other totals of the same member, or subtract them with sign -1."""
        for name in self.__slots__:
            setattr(self, name, getattr(self, name) + sign * getattr(other, name))


MonthlyTotalsRow = tuple[int, bytes, str, MemberTotals]
"""(month, member ID, currency, totals)"""


class AccountReconciliation(Struct, frozen=True):
    """The result of cross-checking all members' sales reports: totals, discrepancies and fees."""

    totals: Mapping[tuple[bytes, str], MemberTotals]
    """By member and currency."""
    discrepancies: tuple[AccountDiscrepancy, ...]
    fees: Mapping[tuple[int, str], int]
    """Fees due from all members, by month and currency."""


def add_carried_fees(
    reconciliation: AccountReconciliation,
    monthly_rows: Iterable[MonthlyTotalsRow],
    first: int = 0,
    last: int = MAX_MONTH,
) -> AccountReconciliation:
    """Add the fees that depend on a member's whole history: on uncovered group buy shares, and for excess returns.

    *monthly_rows* must hold, for every month up to *last*, the totals of all members for whom `has_carried_fees`.
    """
    totals = dict(reconciliation.totals)
    fees = dict(reconciliation.fees)
    cumulative: defaultdict[tuple[bytes, str], MemberTotals] = defaultdict(MemberTotals)
    for month, member_id, currency, month_totals in sorted(monthly_rows, key=lambda row: row[:3]):
        key = member_id, currency
        before_minor = _compute_carried_fee(cumulative[key])
        cumulative[key].add(month_totals)
        due_minor = _compute_carried_fee(cumulative[key]) - before_minor
        if due_minor and first <= month <= last:
            before = totals.get(key, MemberTotals())
            totals[key] = replace(before, fee_minor=before.fee_minor + due_minor)
            fees[month, currency] = fees.get((month, currency), 0) + due_minor
    return AccountReconciliation(dict(sorted(totals.items())), reconciliation.discrepancies, fees)


def has_carried_fees(totals: MemberTotals) -> bool:
    """Return whether these totals, or this change to them, can make `add_carried_fees` charge the member."""
    return bool(totals.shares_fee_minor) or totals.guest_fee_minor < 0 or totals.fee_minor < totals.guest_fee_minor


def _compute_carried_fee(totals: MemberTotals) -> int:
    """Return what a member owes beyond the fees in its reports, given its totals since trading began.

    An organizer resells shares free of fees only as far as suppliers owe the fee on the goods, so ordinary sales cannot
    be disguised as group buys. Returns reverse only fees that were charged before, so invented ones earn nothing.
    Self-reported guest sales are kept apart, so that their returns cannot cancel fees that others can prove.
    """
    excess_minor = max(0, -totals.guest_fee_minor) + max(0, totals.guest_fee_minor - totals.fee_minor)
    uncovered_minor = compute_uncovered_fee(totals)
    return uncovered_minor + excess_minor


def compute_uncovered_fee(totals: MemberTotals) -> int:
    """Return the fee on a member's group buy shares that no supplier owes, given its totals since trading began."""
    return max(0, totals.shares_fee_minor - max(0, min(totals.group_buy_fee_minor, totals.supplier_fee_minor)))


def compare_accounts(accounts: Mapping[bytes, Mapping[AccountKey, AccountEntry]]) -> AccountReconciliation:
    """Compare sellers' and buyers' reports of their monthly sales, and return totals, fees and discrepancies.

    A member is charged only by their own report. A return also needs the other side's.
    Disjoint sets of reports can be compared separately and the results added.
    """
    totals: defaultdict[tuple[bytes, str], MemberTotals] = defaultdict(MemberTotals)
    fees: defaultdict[tuple[int, str], int] = defaultdict(int)
    discrepancies = []
    for trade, seller_entry, buyer_entry in iter_trades(accounts):
        month, currency, seller, buyer = trade
        sold, shares_minor = _get_sales(seller_entry)
        bought, goods_minor = _get_purchases(buyer_entry)
        if seller != buyer and is_disputed(seller_entry, buyer_entry):
            discrepancies.append(build_discrepancy(trade, seller_entry, buyer_entry))
        if not sold.count and (seller == buyer or not bought.count):
            continue
        fee_minor = sold.fee_minor if seller == buyer else max(sold.fee_minor, min(0, bought.fee_minor))
        fees[month, currency] += fee_minor
        seller_totals = totals[seller, currency]
        buyer_totals = totals[buyer, currency]
        seller_totals.sold_minor += sold.net_minor
        seller_totals.fee_minor += fee_minor
        if seller == buyer:
            seller_totals.guest_sales_minor += sold.net_minor
            seller_totals.guest_fee_minor += fee_minor
            continue
        buyer_totals.bought_minor += bought.net_minor
        buyer_totals.guest_purchases_minor += buyer_entry.guest_purchases if bought.count else 0
        seller_totals.shares_fee_minor += shares_minor
        buyer_totals.group_buy_fee_minor += goods_minor
        buyer_totals.supplier_fee_minor += fee_minor
    return AccountReconciliation(dict(totals), tuple(discrepancies), dict(fees))


def iter_trades(
    accounts: Mapping[bytes, Mapping[AccountKey, AccountEntry]],
) -> Iterator[tuple[TradeKey, AccountEntry, AccountEntry]]:
    """Yield both directions of every account with the seller's and the buyer's entry, sorted. Absent ones are empty."""
    entries = {
        (key.month, key.currency, member_id, key.counterparty): entry
        for member_id, member_entries in accounts.items()
        for key, entry in member_entries.items()
    }
    for month, currency, seller, buyer in sorted({*entries, *((*key[:2], key[3], key[2]) for key in entries)}):
        trade = month, currency, seller, buyer
        yield trade, entries.get(trade, NO_ENTRY), entries.get((month, currency, buyer, seller), NO_ENTRY)


def is_disputed(seller_entry: AccountEntry, buyer_entry: AccountEntry) -> bool:
    """Return whether two members' entries disagree on what the first sold to the second."""
    bought_shares_minor = buyer_entry.group_buy_fees.bought_minor if buyer_entry.bought.count else 0
    return (
        _get_sales(seller_entry) != (_get_purchases(buyer_entry)[0], bought_shares_minor)
        or seller_entry.billed_sales != buyer_entry.billed_purchases
    )


def build_discrepancy(trade: TradeKey, seller_entry: AccountEntry, buyer_entry: AccountEntry) -> AccountDiscrepancy:
    """Return what each side reports for a disputed trade."""
    sold = seller_entry.sold
    bought = buyer_entry.bought
    return AccountDiscrepancy(*trade, sold if sold.count else None, bought if bought.count else None)


def _get_sales(entry: AccountEntry) -> tuple[SalesTotal, int]:
    """Return an entry's sales and the fee on the shares among them. A report without sales counts as absent."""
    return (entry.sold, entry.group_buy_fees.sold_minor) if entry.sold.count else (NO_SALES, 0)


def _get_purchases(entry: AccountEntry) -> tuple[SalesTotal, int]:
    """Return an entry's purchases and the fee on those for group buys. A report without sales counts as absent."""
    return (entry.bought, entry.group_buy_fees.goods_minor) if entry.bought.count else (NO_SALES, 0)
