"""Patronage refunds, and the property that no sequence of self-dealing orders raises a member's net result."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from functools import cache
from typing import Any

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from msgspec import structs

from coopnode.protocol.durations import DAY_MS, to_month
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.reducer import reduce_order
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.protocol.treasury import refunds, sales, sales_reports
from coopnode.protocol.treasury.journal import JournalEntry, JournalEntryKind, RebateDivision
from coopnode.protocol.treasury.models import RecognizedSale
from coopnode.protocol.treasury.sales_reports import AccountEntry, AccountKey
from coopnode.protocol.treasury.statements import MemberStatement
from tests.protocol.builders import FAST_SETTINGS
from tests.protocol.order_harness import BUYER, START_MS, OrderHarness, place_collected_order
from tests.support.reconciliation import book_fees, book_trade, list_monthly_totals

ANNA, BERT, CARA, DORA = MEMBERS = tuple(name * 20 for name in (b"a", b"b", b"c", b"d"))
YEAR = to_month(START_MS) // 100
YEARS = (YEAR, YEAR + 1, YEAR + 2)
PICKUP = {"name": "pickup", "kind": "pickup", "fee_minor": 0}
Accounts = dict[bytes, dict[AccountKey, AccountEntry]]


@dataclass(frozen=True)
class Order:
    """Two pieces, at a fee of 1 %. Years are offsets from YEAR."""

    seller: bytes
    buyer: bytes
    price_minor: int
    year: int = 0
    is_guest: bool = False
    return_years: tuple[int, ...] = ()
    """For each returned piece, the years since the previous event."""
    mark: str = ""
    """A request field that marks a share or the bulk order of a group buy, or a collected order."""
    keeper: bytes = b""
    """Who earns a commission on it, if anyone."""


def place_referred_order(price_minor: int, mark: str = "", *, is_billed: bool = True) -> OrderHarness:
    """Two pieces with a commission of 10 %, ready for pickup."""
    harness = OrderHarness()
    line = {"sku": "x", "title": "X", "quantity": 2, "unit_price_minor": price_minor}
    referrer = {"member": BUYER[:20], "storefront": "blog"}
    harness.place_order(
        [line | {"commission_bp": 1_000}],
        PICKUP,
        request_fields={"referrer": referrer} | ({mark: "lot"} if mark else {}),
        quote_fields={"commission": referrer | {"on_statement": True}, "on_statement": is_billed},
    )
    harness.send(OrderSide.SELLER, "shipment", shipment=1, status="ready")
    return harness


def list_sales(order: OrderState, now_ms: int = 0) -> list[RecognizedSale]:
    goods = sales.derive_order_sales(bytes(16), order, lambda _: 100, now_ms)
    return goods + sales.derive_referral_sales(bytes(16), order, now_ms)


@cache
def derive_sales(price_minor: int, year: int, return_years: tuple[int, ...], mark: str) -> list[RecognizedSale]:
    if mark == "joint_payment":
        harness = place_collected_order(price_minor)
        assert harness.send(OrderSide.BUYER, "payment_receipt", total_minor=2 * price_minor, paid_ms=0) is None
        harness.send(OrderSide.SELLER, "confirm_payment", amount_minor=2 * price_minor, payment_id="receipt:1")
        harness.send(OrderSide.SELLER, "confirm_remittance", amount_minor=price_minor // 2, paid_ms=0)
        harness.send(OrderSide.SELLER, "shipment", shipment=1, status="ready")
    else:
        harness = place_referred_order(price_minor, mark)
    harness.send(OrderSide.SELLER, "complete")
    years = [year] * len(harness.messages)
    for delay in return_years:
        assert harness.send(OrderSide.SELLER, "receive_return", lines=[[0, 1]]) is None
        years.append(min(2, years[-1] + delay))
        if mark == "joint_payment":
            assert harness.send(OrderSide.SELLER, "refund", amount_minor=price_minor, method="collector") is None
            years.append(years[-1])
    messages = [
        structs.replace(message, sent_at_ms=message.sent_at_ms + offset * 366 * DAY_MS)
        for message, offset in zip(harness.messages, years, strict=True)
    ]
    return list_sales(reduce_order(messages))


def build_accounts(orders: Iterable[Order]) -> Accounts:
    rows = [
        structs.replace(
            sale,
            sale_id=hashlib.sha256(bytes([index]) + sale.sale_id).digest(),
            seller=order.keeper if sale.is_commission else order.seller,
            buyer=order.seller if sale.is_commission else order.buyer,
            for_guest=not sale.is_commission and (order.is_guest or order.seller == order.buyer),
        )
        for index, order in enumerate(orders)
        for sale in derive_sales(order.price_minor, order.year, order.return_years, order.mark)
        if not sale.is_commission or order.keeper not in (b"", order.seller)
    ]
    return {member: sales_reports.build_account(member, rows) for member in MEMBERS}


def allocate(
    accounts: Accounts,
    basis: str,
    other_minor: int = 0,
    reserve_bp: int = 0,
    year: int = YEAR,
    unpaid: dict[bytes, int] | None = None,
) -> dict[bytes, int]:
    uncovered = refunds.sum_uncovered_fees(list_monthly_totals(accounts), year, "EUR")
    patronage = refunds.compute_patronage(accounts, year, "EUR", unpaid or {}, uncovered=uncovered)
    return refunds.allocate_surplus(patronage, other_minor, MEMBERS, basis, reserve_bp)


REAL = (Order(ANNA, BERT, 150_000), Order(BERT, ANNA, 50_000))  # fees of 30.00 and 10.00


def test_fee_on_an_outside_suppliers_goods_is_refunded_until_it_is_credited() -> None:
    share = Order(ANNA, BERT, 150_001, mark="group_buy")
    others = [replace(share, buyer=CARA, price_minor=50_001), replace(share, year=1)]
    accounts = build_accounts([share, *others])
    assert allocate(accounts, "sales") == {ANNA: 4_000}
    assert allocate(accounts, "sales", unpaid={ANNA: 500}) == {ANNA: 3_500}
    assert allocate(accounts, "sales", year=YEAR + 1) == {ANNA: 3_000}
    assert allocate(accounts, "purchases") == {BERT: 3_000, CARA: 1_000}
    assert allocate(accounts | {CARA: {}}, "purchases") == {BERT: 3_000}
    assert refunds.sum_uncovered_fees(list_monthly_totals(accounts), YEAR, "USD") == {}
    assert allocate(build_accounts([replace(share, return_years=(1, 0))]), "sales") == {}


@pytest.mark.parametrize(
    ("basis", "shares"),
    [
        ("sales", {ANNA: 600, BERT: 200}),
        ("purchases", {ANNA: 200, BERT: 600}),
        ("trade", {ANNA: 400, BERT: 400}),
        ("equal", dict.fromkeys(MEMBERS, 200)),
        ("none", {}),
    ],
)
def test_fees_less_expenses_and_reserve_are_refunded(basis: str, shares: dict[bytes, int]) -> None:
    assert allocate(build_accounts(REAL), basis, -3_000, 2_000) == shares
    assert allocate(build_accounts(REAL), basis, -4_001) == {}


def test_outside_income_is_distributed_only_equally() -> None:
    assert allocate(build_accounts(REAL), "sales", 500_000) == {ANNA: 3_000, BERT: 1_000}
    assert allocate(build_accounts(REAL), "equal", 500_000)[DORA] == 126_000


def test_guests_purchases_do_not_count_for_the_member_whose_node_placed_them() -> None:
    accounts = build_accounts([Order(ANNA, BERT, 5_000), Order(ANNA, BERT, 900_000, is_guest=True)])
    assert allocate(accounts, "purchases") == {BERT: 100}
    ((key, entry),) = accounts[BERT].items()
    accounts[BERT][key] = AccountEntry(bought=replace(entry.bought, fee_minor=10**9, guest_fee_minor=0))
    assert allocate(accounts, "purchases") == {BERT: 100}, "the seller's report limits the buyer's"


@pytest.mark.parametrize("basis", ["sales", "purchases", "trade", "equal"])
def test_unpaid_fees_earn_nothing(basis: str) -> None:
    invented = build_accounts([*REAL, Order(CARA, DORA, 5_000_000)])
    assert allocate(invented, basis, -100, unpaid={CARA: 100_000}) == allocate(build_accounts(REAL), basis, -100)


def test_later_return_counts_against_the_year_of_the_sale_even_if_not_declared() -> None:
    accounts = build_accounts([Order(ANNA, ANNA, 50_000, return_years=(2,))])
    assert allocate(accounts, "sales") == {ANNA: 500}
    accounts[ANNA] = {key: AccountEntry(replace(row.sold, late_credit_minor=0)) for key, row in accounts[ANNA].items()}
    assert allocate(accounts, "sales") == {ANNA: 500}


def make_orders(members: Sequence[bytes], *, is_invented: bool) -> st.SearchStrategy[list[Order]]:
    order = st.builds(
        Order,
        st.sampled_from(members),
        st.sampled_from(members),
        st.sampled_from([24, 4_999, 2_500_000]),
        st.integers(0, 2),
        st.booleans(),
        st.sampled_from([(), (0,), (1,), (1, 1), (2, 0)] if is_invented else [()]),
        st.sampled_from(
            ["", "", "group_buy", "for_group_buy", "joint_payment"] if is_invented else ["", "joint_payment"]
        ),
        st.sampled_from([b"", *members]),
    )
    return st.lists(order, min_size=1, max_size=5)


@settings(FAST_SETTINGS, max_examples=max(150, FAST_SETTINGS.max_examples))
@given(
    make_orders(MEMBERS, is_invented=False),
    st.one_of(make_orders([ANNA], is_invented=True), make_orders([ANNA, BERT], is_invented=True)),
    st.sampled_from(["sales", "purchases", "trade", "equal"]),
    st.tuples(*[st.sampled_from([-(10**7), -40_000, -50, 0, 500_000])] * 3),
    st.sampled_from([0, 2_000]),
    st.dictionaries(st.sampled_from(MEMBERS), st.integers(1, 10**7)),
)
@example(list(REAL), [Order(ANNA, ANNA, 2_500_000)], "sales", (500_000, 0, 0), 2_000, {})
@example(  # the return is hidden among the next year's real fees, of which nothing is refunded
    [Order(ANNA, BERT, 2_500_000, 1)],
    [Order(ANNA, BERT, 4_999, return_years=(1, 0))],
    "trade",
    (0, -(10**7), 0),
    0,
    {ANNA: 1},
)
@pytest.mark.batch
def test_no_sequence_of_self_dealing_orders_raises_the_net_result(
    real: list[Order],
    invented: list[Order],
    basis: str,
    other_minor: tuple[int, ...],
    reserve_bp: int,
    purchases: dict[bytes, int],
) -> None:
    """The result is the statements (prices, commissions, fees and a divided rebate) plus the patronage refunds."""
    colluders = {member for order in invented for member in (order.seller, order.buyer, order.keeper) if member}
    division = RebateDivision(DORA, START_MS, purchases)
    rebate = JournalEntry(JournalEntryKind.REBATE, START_MS, 300_000, "EUR", division=division if purchases else None)

    def compute_net_result(orders: Iterable[Order]) -> int:
        accounts = build_accounts(orders)
        booked = book_fees(accounts)
        for member, part_minor in rebate.divide_rebate().items():
            booked.setdefault((member, "EUR"), MemberStatement()).rebate_minor = part_minor
        statements = book_trade(accounts, booked).statements
        shares = [
            allocate(accounts, basis, minor, reserve_bp, year) for year, minor in zip(YEARS, other_minor, strict=True)
        ]
        balance_minor = sum(row.balance_minor for (member, _), row in statements.items() if member in colluders)
        return sum(by_member.get(member, 0) for by_member in shares for member in colluders) + balance_minor

    rounding_minor = (len(colluders) - 1) * len(YEARS)  # each refund is rounded down by itself
    assert compute_net_result([*real, *invented]) <= compute_net_result(real) + rounding_minor


EVENTS: list[tuple[OrderSide, str, dict[str, Any]]] = [
    (OrderSide.BUYER, "receive", {}),
    (OrderSide.BUYER, "report_payment", {"amount_minor": 10_000}),
    (OrderSide.BUYER, "confirm_payment", {"amount_minor": 10_000}),
    (OrderSide.BUYER, "dispute", {"text": "Broken"}),
    (OrderSide.BUYER, "close_dispute", {}),
    (OrderSide.BUYER, "cancel", {}),
    (OrderSide.SELLER, "complete", {}),
    (OrderSide.SELLER, "receive_return", {"lines": [[0, 1]]}),
    *(
        (OrderSide.SELLER, kind, {"amount_minor": minor})
        for kind in ("confirm_payment", "refund")
        for minor in (3_000, 10_000, -3_000)
    ),
]


@settings(FAST_SETTINGS, max_examples=max(300, FAST_SETTINGS.max_examples))
@given(events=st.lists(st.sampled_from(EVENTS), max_size=8), is_billed=st.booleans(), days=st.sampled_from([0, 90]))
@example(events=[EVENTS[0]], is_billed=True, days=0)
@pytest.mark.batch
def test_colluding_keeper_and_buyer_earn_only_on_what_an_honest_seller_keeps(
    *, events: list[tuple[OrderSide, str, dict[str, Any]]], is_billed: bool, days: int
) -> None:
    harness = place_referred_order(5_000, is_billed=is_billed)
    cash_minor = 0
    for side, kind, fields in events:
        if harness.send(side, kind, **fields) is None and side is OrderSide.SELLER:
            cash_minor += fields.get("amount_minor", 0) * (-1 if kind == "refund" else 1)
    rows = list_sales(harness.order, START_MS + days * DAY_MS)
    commission_minor = sum(row.statement_minor for row in rows if row.is_commission)
    # Refunding more than was confirmed implies a payment (orders.md, section 4.2).
    kept_minor = max(0, cash_minor) + sum(row.statement_minor for row in rows if not row.is_commission)
    assert 0 <= commission_minor <= min(1_000, max(0, kept_minor) // 10)
    assert commission_minor == 1_000 or events != [EVENTS[0]] or not is_billed, "a real sale earns its commission"


def test_return_lowers_only_the_refund_for_the_year_of_its_sale() -> None:
    later = Order(ANNA, BERT, 150_000, 1)
    accounts = build_accounts([later, Order(ANNA, BERT, 50_000, return_years=(1,))])
    assert allocate(accounts, "trade", year=YEAR + 1) == {ANNA: 1_500, BERT: 1_500}
