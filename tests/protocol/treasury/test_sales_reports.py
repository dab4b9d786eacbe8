"""Tests for reconciling members' accounts: an omitted sale is detected, and a report binds only its author."""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Iterable
from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import structs

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.treasury import sales_reports
from coopnode.protocol.treasury.models import RecognizedSale
from coopnode.protocol.treasury.sales_reports import AccountEntry, AccountKey, GroupBuyFees, MemberTotals, SalesTotal
from tests.protocol.builders import FAST_SETTINGS, raises_rejection
from tests.support.reconciliation import reconcile_accounts

ANNA, BERT, CARA = (name * 20 for name in (b"a", b"b", b"c"))
NOVEMBER_MS = 1_795_000_000_000
MONTH = 202611


def make_sale(
    number: int, seller: bytes, buyer: bytes, net_minor: int = 1_000, currency: str = "EUR"
) -> RecognizedSale:
    sale_id = hashlib.sha256(str(number).encode()).digest()
    return RecognizedSale(sale_id, seller, buyer, seller == buyer, NOVEMBER_MS, currency, net_minor, net_minor // 50)


def make_ledgers(*sales: RecognizedSale, without: Iterable[bytes] = ()) -> dict[bytes, dict[AccountKey, AccountEntry]]:
    return {
        member_id: sales_reports.build_account(member_id, sales)
        for member_id in (ANNA, BERT, CARA)
        if member_id not in without
    }


sales_lists = st.lists(
    st.tuples(
        st.sampled_from([ANNA, BERT, CARA]),
        st.sampled_from([ANNA, BERT, CARA]),
        st.integers(-5_000, 50_000),
        st.sampled_from(["EUR", "CHF"]),
    ),
    max_size=20,
).map(lambda rows: [make_sale(number, *row) for number, row in enumerate(rows)])


@FAST_SETTINGS
@given(sales_lists)
def test_honest_accounts_agree_and_add_up(sales: list[RecognizedSale]) -> None:
    settlement = reconcile_accounts(make_ledgers(*sales))
    assert settlement.discrepancies == ()
    for currency in ("EUR", "CHF"):
        currency_sales = [row for row in sales if row.currency == currency]
        sums = [row for (_, row_currency), row in settlement.totals.items() if row_currency == currency]
        assert sum(row.sold_minor for row in sums) == sum(row.net_minor for row in currency_sales)
        fees = Counter[tuple[bytes, bool]]()
        for sale in currency_sales:
            fees[sale.seller, sale.for_guest] += sale.fee_minor
        assert sum(row.fee_minor for row in sums) == fees.total() - sum(min(0, fee) for fee in fees.values())
        assert sum(row.bought_minor for row in sums) == sum(
            row.net_minor for row in currency_sales if row.seller != row.buyer
        )


def test_sale_omitted_by_the_seller_is_disputed() -> None:
    first = make_sale(1, ANNA, BERT)
    second = make_sale(2, ANNA, BERT, 9_000)
    ledgers = make_ledgers(first, second)
    ledgers[ANNA] = sales_reports.build_account(ANNA, [first])
    settlement = reconcile_accounts(ledgers)
    (difference,) = settlement.discrepancies
    assert (difference.seller, difference.buyer, difference.month) == (ANNA, BERT, MONTH)
    assert difference.sold is not None
    assert difference.bought is not None
    assert (difference.sold.net_minor, difference.bought.net_minor) == (1_000, 10_000)
    assert settlement.totals[ANNA, "EUR"].fee_minor == 20


@FAST_SETTINGS
@given(sales_lists, st.lists(st.integers(-(10**9), 10**9), min_size=7, max_size=7), st.booleans())
def test_forged_record_cannot_charge_another_member(
    sales: list[RecognizedSale], forged: list[int], is_new: bool
) -> None:
    ledgers = make_ledgers(*(sale for sale in sales if sale.net_minor >= 0))
    honest = reconcile_accounts(ledgers).totals.get((ANNA, "EUR"), MemberTotals())
    entry = AccountEntry(SalesTotal(forged[0], forged[1], 1, bytes(32)), SalesTotal(forged[2], forged[3], 1, bytes(32)))
    ledgers[BERT][AccountKey(MONTH + is_new, "EUR", ANNA)] = replace(entry, group_buy_fees=GroupBuyFees(*forged[4:]))
    settlement = reconcile_accounts(ledgers)
    totals = settlement.totals[ANNA, "EUR"]
    assert (totals.fee_minor, totals.sold_minor, totals.bought_minor) == (
        honest.fee_minor,
        honest.sold_minor,
        honest.bought_minor,
    )
    assert len(settlement.discrepancies) == 2


def test_invented_returns_earn_no_credit() -> None:
    sales = make_sale(1, ANNA, CARA), make_sale(2, ANNA, ANNA, -(10**9)), make_sale(3, BERT, CARA, -(10**9))
    totals = reconcile_accounts(make_ledgers(*sales)).totals
    assert (totals[ANNA, "EUR"].fee_minor, totals[BERT, "EUR"].fee_minor) == (20, 0)
    assert [sales_reports.has_carried_fees(row) for row in (MemberTotals(fee_minor=-1), MemberTotals())] == [
        True,
        False,
    ]


def test_huge_commissions_leave_the_record_valid() -> None:
    sale = structs.replace(make_sale(1, ANNA, BERT, 0), statement_minor=10**15)
    sales = [structs.replace(sale, sale_id=hashlib.sha256(bytes([number])).digest()) for number in range(10)]
    entry = sales_reports.build_account_entry(sales, [])
    assert sales_reports.parse_account_entry(entry.to_value()) == entry


def test_return_reported_only_by_seller_earns_no_credit() -> None:
    ledgers = make_ledgers(make_sale(1, ANNA, BERT), make_sale(2, ANNA, CARA))
    ledgers[BERT] = {}
    ledgers[ANNA] = sales_reports.build_account(ANNA, [make_sale(2, ANNA, CARA), make_sale(3, ANNA, BERT, -1_000)])
    assert reconcile_accounts(ledgers).totals[ANNA, "EUR"].fee_minor == 20


def test_same_sales_with_different_total_are_a_discrepancy() -> None:
    ledgers = make_ledgers(make_sale(1, ANNA, BERT))
    ((place, entry),) = ledgers[ANNA].items()
    ledgers[ANNA] = {place: AccountEntry(replace(entry.sold, fee_minor=0))}
    settlement = reconcile_accounts(ledgers)
    assert (len(settlement.discrepancies), settlement.totals[ANNA, "EUR"].fee_minor) == (1, 0)


def test_one_sided_sale_is_disputed() -> None:
    ledgers = make_ledgers(make_sale(1, ANNA, BERT), make_sale(2, BERT, CARA))
    ledgers[BERT] = sales_reports.build_account(BERT, [make_sale(2, BERT, CARA)])
    (difference,) = reconcile_accounts(ledgers).discrepancies
    assert (difference.seller, difference.bought) == (ANNA, None)


def test_record_key_and_value_round_trip() -> None:
    ((place, entry),) = make_ledgers(make_sale(1, ANNA, BERT), make_sale(2, BERT, ANNA, -300))[ANNA].items()
    assert (place.month, place.currency, place.counterparty) == (MONTH, "EUR", BERT)
    assert sales_reports.parse_account_key(place.to_key()) == place
    assert sales_reports.parse_account_entry(entry.to_value()) == entry
    assert (entry.sold.net_minor, entry.bought.net_minor, entry.bought.count) == (1_000, -300, 1)
    assert AccountEntry().sold == SalesTotal()


@pytest.mark.parametrize(
    "key",
    [
        *(b"", b"202611", b"202611/EUR", b"202611/EUR/00", b"\xff" * 9),
        *(month + b"/EUR/" + b"61" * 20 for month in (b"202613", b"x", b"-88", b"1000001", b"9" * 20 + b"12")),
    ],
)
def test_invalid_record_key_is_rejected(key: bytes) -> None:
    with raises_rejection(RejectionReason.RECORD_KEY):
        sales_reports.parse_account_key(key)


@pytest.mark.parametrize("value", [{}, {"sold": [0, 0, 0, bytes(32)]}, {"sold": [0, 0, 0], "bought": [0, 0, 0, b""]}])
def test_malformed_record_value_is_rejected(value: Any) -> None:
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        sales_reports.parse_account_entry(value)


def test_each_trade_direction_is_compared_separately() -> None:
    ledgers = make_ledgers(make_sale(1, ANNA, BERT), make_sale(2, BERT, ANNA))
    ((_, mine),), ((_, theirs),) = ledgers[ANNA].items(), ledgers[BERT].items()
    theirs = replace(theirs, bought=SalesTotal())
    assert (sales_reports.is_disputed(mine, theirs), sales_reports.is_disputed(theirs, mine)) == (True, False)
    empty = AccountEntry(replace(SalesTotal(), root=bytes(32)))
    assert not sales_reports.is_disputed(empty, AccountEntry()), "an entry without sales equals a missing entry"


# Group buy shares


def make_share_sale(
    number: int, organizer: bytes, buyer: bytes, net_minor: int = 1_000, month: int = 0
) -> RecognizedSale:
    base_sale = make_sale(number, organizer, buyer, net_minor)
    return structs.replace(
        base_sale, fee_minor=0, share_fee_minor=base_sale.fee_minor, at_ms=NOVEMBER_MS + month * 31 * DAY_MS
    )


def make_group_purchase(
    number: int, seller: bytes, organizer: bytes, net_minor: int = 1_000, month: int = 0
) -> RecognizedSale:
    base_sale = make_sale(number, seller, organizer, net_minor)
    return structs.replace(base_sale, group_buy_fee_minor=base_sale.fee_minor, at_ms=NOVEMBER_MS + month * 31 * DAY_MS)


def test_shares_owe_no_fee_if_the_group_purchase_did() -> None:
    settlement = reconcile_accounts(
        make_ledgers(
            make_group_purchase(1, ANNA, BERT, 3_000),
            make_share_sale(2, BERT, CARA, 2_000),
            make_share_sale(3, BERT, ANNA),
        )
    )
    assert [settlement.totals[member_id, "EUR"].fee_minor for member_id in (ANNA, BERT, CARA)] == [60, 0, 0]
    assert settlement.fees == {(MONTH, "EUR"): 60}


def test_shares_exceeding_the_group_purchase_owe_a_fee() -> None:
    settlement = reconcile_accounts(
        make_ledgers(
            make_group_purchase(1, ANNA, BERT), make_share_sale(2, BERT, CARA), make_share_sale(3, BERT, CARA, 5_000)
        )
    )
    assert settlement.totals[BERT, "EUR"].fee_minor == 100
    assert settlement.fees == {(MONTH, "EUR"): 120}
    ledgers = make_ledgers(make_share_sale(1, BERT, CARA))
    ledgers[BERT] = {}
    assert reconcile_accounts(ledgers).totals[BERT, "EUR"].fee_minor == 0, "a participant's claim is unproven"
    ledgers = make_ledgers(make_sale(1, ANNA, BERT, 500), make_share_sale(2, BERT, CARA))
    ledgers[BERT] = sales_reports.build_account(
        BERT, [make_group_purchase(1, ANNA, BERT, 10**6), make_share_sale(2, BERT, CARA)]
    )
    assert reconcile_accounts(ledgers).totals[BERT, "EUR"].fee_minor == 10, (
        "the offset is limited to what the seller owes"
    )


def test_buyer_inventing_share_fees_is_reported() -> None:
    ledgers = make_ledgers(make_group_purchase(1, ANNA, BERT), make_share_sale(2, BERT, CARA))
    assert reconcile_accounts(ledgers).discrepancies == ()
    ((place, entry),) = ledgers[CARA].items()
    ledgers[CARA] = {place: replace(entry, group_buy_fees=replace(entry.group_buy_fees, bought_minor=10**9))}
    (difference,) = reconcile_accounts(ledgers).discrepancies
    assert (difference.seller, difference.buyer) == (BERT, CARA)


def test_unrelated_returns_do_not_create_share_fees() -> None:
    before = make_sale(1, ANNA, BERT, 5_000)
    returned = make_sale(2, ANNA, BERT, -5_000)
    returned = structs.replace(returned, at_ms=NOVEMBER_MS + 31 * DAY_MS)
    sales = [before, returned, make_group_purchase(3, ANNA, BERT, month=1), make_share_sale(4, BERT, CARA, month=1)]
    assert reconcile_accounts(make_ledgers(*sales)).totals[BERT, "EUR"].fee_minor == 0
    ledgers = make_ledgers(*sales, make_group_purchase(5, CARA, BERT, month=1))
    place = AccountKey(202612, "EUR", BERT)
    ledgers[ANNA][place] = AccountEntry(replace(ledgers[ANNA][place].sold, fee_minor=-(10**9)))
    assert reconcile_accounts(ledgers).totals[BERT, "EUR"].fee_minor == 0, (
        "a seller cannot reverse fees that others owe"
    )


def test_returns_do_not_create_share_fees() -> None:
    settlement = sales_reports.compare_accounts(make_ledgers(make_sale(1, ANNA, BERT, -5_000)))
    assert settlement.totals[BERT, "EUR"].group_buy_fee_minor == 0
    settlement = sales_reports.compare_accounts(make_ledgers(make_group_purchase(1, ANNA, BERT, -5_000)))
    assert settlement.totals[BERT, "EUR"].group_buy_fee_minor == -100


def test_group_purchase_and_shares_may_be_in_different_months() -> None:
    before = reconcile_accounts(
        make_ledgers(make_group_purchase(1, ANNA, BERT), make_share_sale(2, BERT, CARA, month=1))
    )
    assert before.fees == {(202611, "EUR"): 20, (202612, "EUR"): 0}
    after = reconcile_accounts(
        make_ledgers(make_share_sale(1, BERT, CARA), make_group_purchase(2, ANNA, BERT, month=1))
    )
    assert after.fees == {(202611, "EUR"): 20, (202612, "EUR"): 0}, "the fee is offset later"
    assert after.totals[BERT, "EUR"].fee_minor == 0


@FAST_SETTINGS
@given(sales_lists, sales_lists)
def test_totals_of_disjoint_sales_are_additive(sales: list[RecognizedSale], others: list[RecognizedSale]) -> None:
    """The two sets use different currencies so that no trade appears in both."""
    others = [structs.replace(item, currency="USD") for item in others]
    combined = reconcile_accounts(make_ledgers(*sales, *others)).totals
    parts = {
        **reconcile_accounts(make_ledgers(*sales)).totals,
        **reconcile_accounts(make_ledgers(*others)).totals,
    }
    assert combined == parts
    for item in combined.values():
        twice = replace(item)
        twice.add(item)
        twice.add(item, -1)
        assert twice == item


def test_net_billed_amount_is_negative_when_credits_exceed_charges() -> None:
    assert sales_reports.BilledAmounts(charged_minor=1_190, credited_minor=1_500).net_minor == -310
