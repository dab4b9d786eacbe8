"""Patronage refunds: the part of a year's fees that the co-op did not need goes back to the members.

A member is refunded at most the fees paid on their own trade, so an invented sale never gains more than it costs.
See protocol/spec/treasury.md, section 4.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from fractions import Fraction

from msgspec import Struct

from coopnode.protocol.treasury.sales import BP_SCALE
from coopnode.protocol.treasury.sales_reports import (
    NO_ENTRY,
    NO_SALES,
    AccountEntry,
    AccountKey,
    MemberTotals,
    MonthlyTotalsRow,
    compute_uncovered_fee,
)

MemberAccounts = Mapping[bytes, Mapping[AccountKey, AccountEntry]]
_SELLER_HALVES = {"sales": 2, "trade": 1, "purchases": 0}
"""By `refund_basis`, how many halves of a fee count for the seller. The rest counts for the buyer."""


class Patronage(Struct, frozen=True):
    """The fees paid for one year in one currency, by the member on whose sales or own purchases they were charged."""

    on_sales: Mapping[bytes, int]
    on_purchases: Mapping[bytes, int]


def compute_patronage(
    accounts: MemberAccounts,
    year: int,
    currency: str,
    unpaid: Mapping[bytes, int],
    net_shares: Mapping[bytes, Fraction] | None = None,
    *,
    uncovered: Mapping[bytes, int],
) -> Patronage:
    """Total a year's fees without their tax.

    *accounts* also covers the previous year and all later months. *unpaid* is what each member owes for the
    year, and *net_shares* the part of their fees that is not tax, by default 1. *uncovered* is the result of
    `sum_uncovered_fees`.
    """
    on_sales = Counter[bytes]()
    on_purchases = Counter[bytes]()
    for seller in accounts:
        unpaid_minor = max(0, unpaid.get(seller, 0))
        net_share = (net_shares or {}).get(seller, 1)
        on_sales[seller] = uncovered.get(seller, 0)
        on_shares = _divide_uncovered_fee(accounts, seller, year, currency, on_sales[seller])
        for buyer, fee_minor, own_fee_minor in _iter_fees_by_buyer(accounts, seller, year, currency):
            on_sales[seller] += max(0, fee_minor)
            bought_minor = max(0, min(fee_minor, own_fee_minor)) + on_shares.get(buyer, 0)
            on_purchases[buyer] += int(net_share * max(0, bought_minor - unpaid_minor))
        on_sales[seller] = int(net_share * (on_sales[seller] - unpaid_minor))
    return Patronage(+on_sales, +on_purchases)


def sum_uncovered_fees(monthly_rows: Iterable[MonthlyTotalsRow], year: int, currency: str) -> Counter[bytes]:
    """Return what each organizer was charged for a year's group buy shares and has not been credited since.

    *monthly_rows* are as for `add_carried_fees`, including later months.
    """
    cumulative = defaultdict[bytes, MemberTotals](MemberTotals)
    earlier = Counter[bytes]()
    lasting = Counter[bytes]()
    for month, member_id, code, totals in sorted(monthly_rows, key=lambda row: row[:3]):
        if code != currency:
            continue
        cumulative[member_id].add(totals)
        fee_minor = compute_uncovered_fee(cumulative[member_id])
        if month // 100 < year:
            earlier[member_id] = fee_minor
        lasting[member_id] = fee_minor if month // 100 <= year else min(fee_minor, lasting[member_id])
    return lasting - earlier


def _divide_uncovered_fee(
    accounts: MemberAccounts, seller: bytes, year: int, currency: str, fee_minor: int
) -> dict[bytes, int]:
    """Return each participant's part of an organizer's fee, as far as they confirm their shares."""
    sold = Counter[bytes]()
    bought = Counter[bytes]()
    for key, entry in accounts[seller].items() if fee_minor else ():
        if (key.month // 100, key.currency) == (year, currency) and key.counterparty != seller and entry.sold.count:
            other = accounts.get(key.counterparty, {}).get(AccountKey(key.month, currency, seller), NO_ENTRY)
            sold[key.counterparty] += entry.group_buy_fees.sold_minor
            bought[key.counterparty] += other.group_buy_fees.bought_minor if other.bought.count else 0
    total_minor = max(fee_minor, (+sold).total())
    return {buyer: fee_minor * minor // total_minor for buyer, minor in (sold & bought).items()}


def _iter_fees_by_buyer(
    accounts: MemberAccounts, seller: bytes, year: int, currency: str
) -> Iterator[tuple[bytes, int, int]]:
    """Yield (buyer, the year's fees, the part of them on the buyer's own purchases). A credit counts with its sale."""
    keys_by_buyer = defaultdict(list)
    for key, entry in accounts[seller].items():
        if key.currency == currency and key.month // 100 >= year - 1 and entry.sold.count:
            keys_by_buyer[key.counterparty].append(key)
    for buyer, keys in keys_by_buyer.items():
        fees = Counter[int]()
        own_fees = Counter[int]()
        later_minor = declared_minor = evident_minor = for_earlier_minor = 0
        for key in sorted(keys, key=lambda key: key.month):
            sold = accounts[seller][key].sold
            sold_in = key.month // 100
            if sold_in <= year:
                entry = accounts.get(buyer, {}).get(AccountKey(key.month, currency, seller), NO_ENTRY)
                bought = entry.bought if entry.bought.count and buyer != seller else NO_SALES
                fees[sold_in] += sold.fee_minor
                own_fees[sold_in] += min(
                    sold.fee_minor - sold.guest_fee_minor, bought.fee_minor - bought.guest_fee_minor
                )
                for_earlier_minor += sold.late_credit_minor if sold.late_since_year < year == sold_in else 0
            else:
                later_minor += sold.fee_minor
                evident_minor = max(evident_minor, -later_minor)  # a net credit can only stem from an earlier year
                declared_minor += sold.late_credit_minor if sold.late_since_year <= year else 0
        credit_minor = max(declared_minor, evident_minor)
        # What has lowered the previous year's refund must not lower this one's too.
        moved_minor = max(0, min(for_earlier_minor, fees[year - 1]))
        own_moved_minor = max(0, moved_minor - max(0, fees[year - 1] - own_fees[year - 1]))
        yield buyer, fees[year] + moved_minor - credit_minor, own_fees[year] + own_moved_minor - credit_minor


def allocate_surplus(
    patronage: Patronage, other_result_minor: int, members: Collection[bytes], basis: str, reserve_bp: int
) -> dict[bytes, int]:
    """Return the refund of each member who gets one, rounded down. The rest of the surplus stays in the treasury.

    *other_result_minor* is the year's other income less its expenses. Such income pays for expenses, but only the
    basis `equal` distributes it: by any other, a member could claim it with invented trade.
    """
    fees_minor = sum(patronage.on_sales.values())
    surplus_minor = fees_minor + (other_result_minor if basis == "equal" else min(0, other_result_minor))
    if surplus_minor <= 0 or basis == "none":
        return {}
    weights = dict.fromkeys(members, 1)
    total = len(members)
    if (halves := _SELLER_HALVES.get(basis)) is not None:
        total = 2 * fees_minor
        for member in members:
            sold_minor = patronage.on_sales.get(member, 0)
            bought_minor = patronage.on_purchases.get(member, 0)
            weights[member] = halves * sold_minor + (2 - halves) * bought_minor
    scaled_pool = surplus_minor * (BP_SCALE - reserve_bp)
    return {
        member: share for member, weight in weights.items() if (share := scaled_pool * weight // (total * BP_SCALE))
    }
