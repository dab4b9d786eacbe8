"""Members' monthly sales reports, and cross-checking them against each other.

Each member publishes their totals per month, currency and counterparty, visible to members only. Seller and buyer both
report every sale, so each exposes the other's omissions. Here, a *trade* is everything that one member sold to another
in one month and currency. A *share* is a participant's order in a group buy. See protocol/spec/treasury.md.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import astuple, dataclass, field, replace
from typing import Any, Protocol

from coopnode.protocol import validation
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.treasury import sales
from coopnode.protocol.treasury.sales import RecognizedSale

ACCOUNT_COLLECTION = "account"
"""The collection that holds account records."""
MAX_MONTH = 999_912
_AMOUNT = validation.integer(-(2**53), 2**53)
_TOTAL = validation.tuple_of(
    ("minor", _AMOUNT), ("fee_minor", _AMOUNT), ("count", validation.integer(0, 2**32)), ("root", validation.binary(32))
)
TradeKey = tuple[int, str, bytes, bytes]
"""(month, currency, seller, buyer)"""
ReportedMonths = set[tuple[bytes, int]]
_BILLED = validation.tuple_of(
    ("charged_minor", validation.integer(0, 2**53)), ("credited_minor", validation.integer(0, 2**53))
)
_GROUP_BUY_FEES = validation.tuple_of(("sold_minor", _AMOUNT), ("bought_minor", _AMOUNT), ("goods_minor", _AMOUNT))
FIELDS: dict[str, validation.FieldValidator] = {"sold": _TOTAL, "bought": _TOTAL}
OPTIONAL_FIELDS: dict[str, validation.FieldValidator] = {
    "billed_sales": _BILLED,
    "billed_purchases": _BILLED,
    "group_buy_fees": _GROUP_BUY_FEES,
}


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
    root: bytes = sales.compute_sales_root(())

    def to_row(self) -> list[Any]:
        """Encode the total as [net amount, fee, number of sales, hash of the sale IDs]."""
        return [self.net_minor, self.fee_minor, self.count, self.root]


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


NO_GROUP_BUY_FEES = GroupBuyFees()


class SaleAmounts(Protocol):
    """The fields of a sale that are needed to compute a member's monthly totals."""

    @property
    def sale_id(self) -> bytes: ...
    @property
    def net_minor(self) -> int: ...
    @property
    def fee_minor(self) -> int: ...
    @property
    def statement_minor(self) -> int: ...
    @property
    def share_fee_minor(self) -> int: ...
    @property
    def group_buy_fee_minor(self) -> int: ...


@dataclass(frozen=True, slots=True)
class AccountEntry:
    """A member's published totals of sales to and purchases from one counterparty in one month and currency."""

    sold: SalesTotal = field(default=SalesTotal())
    bought: SalesTotal = field(default=SalesTotal())
    billed_sales: BilledAmounts = field(default=BilledAmounts())
    billed_purchases: BilledAmounts = field(default=BilledAmounts())
    group_buy_fees: GroupBuyFees = field(default=GroupBuyFees())

    def to_value(self) -> dict[str, Any]:
        """Encode these monthly totals as the value of a catalog record."""
        optional = {name: list(astuple(getattr(self, name))) for name in OPTIONAL_FIELDS}
        return {"sold": self.sold.to_row(), "bought": self.bought.to_row()} | {
            name: row for name, row in optional.items() if any(row)
        }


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
    )


def build_account(member_id: bytes, all_sales: Iterable[RecognizedSale]) -> dict[AccountKey, AccountEntry]:
    """Total a member's sales and purchases by month, currency and counterparty. Other members' sales are ignored."""
    grouped: defaultdict[AccountKey, tuple[list[RecognizedSale], list[RecognizedSale]]] = defaultdict(lambda: ([], []))
    for sale in all_sales:
        month = sales.to_month(sale.at_ms)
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
    return BilledAmounts(charged_minor, credited_minor)


def build_account_entry(sold: Sequence[SaleAmounts], bought: Sequence[SaleAmounts]) -> AccountEntry:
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
    )


def _sum_sales(items: Sequence[SaleAmounts]) -> SalesTotal:
    return SalesTotal(
        sum(sale.net_minor for sale in items),
        sum(sale.fee_minor for sale in items),
        len(items),
        sales.compute_sales_root(sale.sale_id for sale in items),
    )


# Reconciliation

_TradeReport = tuple[SalesTotal, GroupBuyFees]
"""The seller's or the buyer's report of one month's sales between them."""
_EMPTY_REPORT: _TradeReport = (NO_SALES, NO_GROUP_BUY_FEES)


@dataclass(frozen=True, slots=True)
class AccountDiscrepancy:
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
    patronage_sales_minor: int = 0
    """Sales that count toward the member's share of the surplus: reported by both sides, or subject to a fee."""
    patronage_purchases_minor: int = 0
    shares_fee_minor: int = 0
    """The fee that the group buy shares sold by this member would incur as ordinary sales."""
    group_buy_fee_minor: int = 0
    """The fee on the goods that the member bought for its group buys, as it reports it."""
    supplier_fee_minor: int = 0
    """The fees that sellers owe on all of this member's purchases; an upper bound for `group_buy_fee_minor`."""

    def add(self, other: MemberTotals, sign: int = 1) -> None:
        """Add other totals of the same member, or subtract them with sign -1."""
        self.sold_minor += sign * other.sold_minor
        self.bought_minor += sign * other.bought_minor
        self.fee_minor += sign * other.fee_minor
        self.guest_sales_minor += sign * other.guest_sales_minor
        self.patronage_sales_minor += sign * other.patronage_sales_minor
        self.patronage_purchases_minor += sign * other.patronage_purchases_minor
        self.shares_fee_minor += sign * other.shares_fee_minor
        self.group_buy_fee_minor += sign * other.group_buy_fee_minor
        self.supplier_fee_minor += sign * other.supplier_fee_minor


MonthlyTotalsRow = tuple[int, bytes, str, MemberTotals]
"""(month, member ID, currency, totals)"""


@dataclass(frozen=True, slots=True)
class AccountReconciliation:
    """The result of cross-checking all members' sales reports: totals, discrepancies and fees."""

    totals: Mapping[tuple[bytes, str], MemberTotals]
    """By member and currency."""
    discrepancies: tuple[AccountDiscrepancy, ...]
    fees: Mapping[tuple[int, str], int]
    """Fees due from all members, by month and currency."""


def reconcile_accounts(accounts: Mapping[bytes, Mapping[AccountKey, AccountEntry]]) -> AccountReconciliation:
    """Cross-check all members' sales reports and compute the fees due. Pass every month since trading began."""
    months = {account_key.month for entries in accounts.values() for account_key in entries}
    group_buy_rows = []
    for month in months:
        monthly_accounts = {
            member_id: {key: entry for key, entry in member_entries.items() if key.month == month}
            for member_id, member_entries in accounts.items()
        }
        group_buy_rows += [
            (month, *key, member_totals) for key, member_totals in compare_accounts(monthly_accounts).totals.items()
        ]
    return charge_uncovered_shares(compare_accounts(accounts), group_buy_rows)


def charge_uncovered_shares(
    reconciliation: AccountReconciliation,
    group_buy_rows: Iterable[MonthlyTotalsRow],
    first: int = 0,
    last: int = MAX_MONTH,
) -> AccountReconciliation:
    """Charge group buy organizers the part of the co-op's sales fee that their suppliers have not covered.

    An organizer normally resells to participants free of fees, because the supplier owes the fee on the bulk order. If
    resales exceed bulk purchases, the organizer pays the difference, so ordinary sales cannot be disguised as group
    buys. A later bulk purchase reverses the charge.

    *group_buy_rows* must hold the totals of everyone involved in group buys, for every month up to *last*.
    """
    totals, fees = dict(reconciliation.totals), dict(reconciliation.fees)
    cumulative: defaultdict[tuple[bytes, str], MemberTotals] = defaultdict(MemberTotals)
    for month, member_id, currency, month_totals in sorted(group_buy_rows, key=lambda row: row[:3]):
        key = member_id, currency
        before_minor = _compute_uncovered_fee(cumulative[key])
        cumulative[key].add(month_totals)
        due_minor = _compute_uncovered_fee(cumulative[key]) - before_minor
        if due_minor and first <= month <= last:
            before = totals.get(key, MemberTotals())
            totals[key] = replace(before, fee_minor=before.fee_minor + due_minor)
            fees[month, currency] = fees.get((month, currency), 0) + due_minor
    return AccountReconciliation(dict(sorted(totals.items())), reconciliation.discrepancies, fees)


def _compute_uncovered_fee(totals: MemberTotals) -> int:
    """Return the co-op's fee on a group buy organizer's resales, less the fee that their suppliers already owe."""
    return max(0, totals.shares_fee_minor - min(totals.group_buy_fee_minor, max(0, totals.supplier_fee_minor)))


def compare_accounts(accounts: Mapping[bytes, Mapping[AccountKey, AccountEntry]]) -> AccountReconciliation:
    """Compare sellers' and buyers' reports of their monthly sales, and return totals, fees and discrepancies.

    If the two reports differ, the higher co-op fee is due, and the lower amount counts toward the members' share of the
    surplus. Hiding or inventing a sale thus gains nothing. A discrepancy is reported only once both members have
    reported that month. Disjoint sets of reports can be compared separately and the results added.
    """
    totals: defaultdict[tuple[bytes, str], MemberTotals] = defaultdict(MemberTotals)
    fees: defaultdict[tuple[int, str], int] = defaultdict(int)
    discrepancies = []
    seller_reports, buyer_reports, reported_months = _index_by_trade(accounts)
    for trade in sorted(seller_reports.keys() | buyer_reports.keys()):
        month, currency, seller, buyer = trade
        (sold, seller_fees), (bought, buyer_fees) = (
            seller_reports.get(trade, _EMPTY_REPORT),
            buyer_reports.get(trade, _EMPTY_REPORT),
        )
        # Returns are negative, so they count only once both sides report them.
        effective = sold if seller == buyer else max(sold, bought, key=lambda total: (total.fee_minor, total.net_minor))
        fees[month, currency] += effective.fee_minor
        seller_totals = totals[seller, currency]
        seller_totals.sold_minor += effective.net_minor
        seller_totals.fee_minor += effective.fee_minor
        if seller == buyer:
            seller_totals.guest_sales_minor += effective.net_minor
            # Guest sales have no counterparty; the fee is what makes them costly to invent.
            seller_totals.patronage_sales_minor += effective.net_minor if effective.fee_minor else 0
            continue
        buyer_totals, patronage_minor = totals[buyer, currency], min(sold.net_minor, bought.net_minor)
        buyer_totals.bought_minor += effective.net_minor
        seller_totals.patronage_sales_minor += patronage_minor
        buyer_totals.patronage_purchases_minor += patronage_minor
        seller_totals.shares_fee_minor += max(seller_fees.sold_minor, buyer_fees.bought_minor)
        buyer_totals.group_buy_fee_minor += buyer_fees.goods_minor
        # Invented purchases must not cover shares, so the seller's report wins if there is one. It cannot deduct more
        # than the returns that the buyer reports.
        floor_minor = min(0, bought.fee_minor)
        buyer_totals.supplier_fee_minor += (
            max(sold.fee_minor, floor_minor) if trade in seller_reports else bought.fee_minor
        )
        is_mismatch = (sold, seller_fees.sold_minor) != (bought, buyer_fees.bought_minor)
        if is_mismatch and (seller, month) in reported_months and (buyer, month) in reported_months:
            discrepancies.append(
                AccountDiscrepancy(
                    month,
                    currency,
                    seller,
                    buyer,
                    _get_reported_total(seller_reports, trade),
                    _get_reported_total(buyer_reports, trade),
                )
            )
    return AccountReconciliation(dict(totals), tuple(discrepancies), dict(fees))


def detect_mismatches(entry: AccountEntry | None, counterparty_entry: AccountEntry | None) -> tuple[bool, bool]:
    """Compare two members' reports of their trade with each other.

    Return whether they disagree on the first member's sales, and whether they disagree on that member's purchases.
    """
    mine, theirs = entry or AccountEntry(), counterparty_entry or AccountEntry()
    return (
        _normalize_report(mine.sold, mine.group_buy_fees.sold_minor)
        != _normalize_report(theirs.bought, theirs.group_buy_fees.bought_minor),
        _normalize_report(mine.bought, mine.group_buy_fees.bought_minor)
        != _normalize_report(theirs.sold, theirs.group_buy_fees.sold_minor),
    )


def _normalize_report(total: SalesTotal, shares_fee_minor: int) -> tuple[SalesTotal, int]:
    """Return a member's reported sales total and group buy fee for comparison; both are zero without sales."""
    return (total, shares_fee_minor) if total.count else (NO_SALES, 0)


def _get_reported_total(reports: Mapping[TradeKey, _TradeReport], trade: TradeKey) -> SalesTotal | None:
    return reports[trade][0] if trade in reports else None


def _index_by_trade(
    accounts: Mapping[bytes, Mapping[AccountKey, AccountEntry]],
) -> tuple[dict[TradeKey, _TradeReport], dict[TradeKey, _TradeReport], ReportedMonths]:
    """Index the sellers' and the buyers' sales reports by (month, currency, seller, buyer).

    Also return the (member, month) pairs for which any report was published.
    """
    seller_reports: dict[TradeKey, _TradeReport] = {}
    buyer_reports: dict[TradeKey, _TradeReport] = {}
    reported_months: ReportedMonths = set()
    for member_id, entries in accounts.items():
        for account_key, entry in entries.items():
            reported_months.add((member_id, account_key.month))
            if entry.sold.count:
                seller_reports[account_key.month, account_key.currency, member_id, account_key.counterparty] = (
                    entry.sold,
                    entry.group_buy_fees,
                )
            if entry.bought.count and account_key.counterparty != member_id:
                buyer_reports[account_key.month, account_key.currency, account_key.counterparty, member_id] = (
                    entry.bought,
                    entry.group_buy_fees,
                )
    return seller_reports, buyer_reports, reported_months
