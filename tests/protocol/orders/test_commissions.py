"""Tests for storefront licenses: scope, commission and related messages."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.orders import commissions
from coopnode.protocol.orders.bodies import QuoteLine
from coopnode.protocol.orders.commissions import StorefrontOperator
from coopnode.protocol.orders.models import OrderLine, OrderState
from coopnode.protocol.orders.transitions import OrderStatus
from tests.protocol.builders import FAST_SETTINGS, raises_rejection

BERT = StorefrontOperator(b"b" * 20, "CH")
LISTING: ListingRecord = {"category": ["Food", "Bread"], "tags": ["organic"]}
ORDER_ID = b"o" * 16
COMMISSION_NOTICE = {
    "order": ORDER_ID,
    "number": "1",
    "storefront": "corner",
    "currency": "EUR",
    "amount_minor": 1,
    "due": True,
}


def get_commission_bp(*rules: dict[str, Any], to: StorefrontOperator = BERT, now_ms: int = 5) -> int | None:
    return commissions.get_commission_bp(rules, to, "loaf", LISTING, now_ms)


@pytest.mark.parametrize(
    ("rule", "expected"),
    [
        ({}, 0),
        ({"commission_bp": 500}, 500),
        ({"members": [b"b" * 20]}, 0),
        ({"members": [b"c" * 20]}, None),
        ({"countries": ["DE", "CH"]}, 0),
        ({"countries": ["DE"]}, None),
        ({"category": ["Food"], "tag": "organic", "skus": ["loaf"]}, 0),
        ({"category": ["Food"], "tag": "new"}, None),
        ({"skus": ["roll"]}, None),
        ({"until_ms": 5}, 0),
        ({"until_ms": 4}, None),
    ],
)
def test_license_applies_only_if_all_conditions_match(rule: dict[str, Any], expected: int | None) -> None:
    assert get_commission_bp(rule) == expected


def test_listing_without_license_cannot_be_shown() -> None:
    assert get_commission_bp() is None


def test_country_license_does_not_apply_to_operator_without_country() -> None:
    assert get_commission_bp({"countries": ["CH"]}, to=StorefrontOperator(BERT.member_id)) is None


@FAST_SETTINGS
@given(
    rules=st.lists(
        st.builds(
            lambda rate_bp, tag: {"commission_bp": rate_bp, "tag": tag},
            st.integers(0, 10_000),
            st.sampled_from(["organic", "new"]),
        )
    ),
    drawn=st.randoms(),
)
def test_commission_is_independent_of_license_order(rules: list[dict[str, Any]], drawn: Any) -> None:
    shuffled = list(rules)
    drawn.shuffle(shuffled)
    matching_rates = [rule["commission_bp"] for rule in rules if rule["tag"] == "organic"]
    assert get_commission_bp(*rules) == get_commission_bp(*shuffled) == max(matching_rates, default=None)


def test_more_specific_license_applies_even_with_a_lower_rate() -> None:
    scopes: list[dict[str, Any]] = [{}, {"members": [BERT.member_id]}, {"tag": "organic"}, {"skus": ["loaf"]}]
    rules = [scope | {"commission_bp": 900 - index} for index, scope in enumerate(scopes)]
    assert [get_commission_bp(*rules[:count]) for count in (1, 2, 3, 4)] == [900, 899, 898, 897]


@pytest.mark.parametrize(
    ("paid_minor", "refunded_minor", "due_minor"), [(0, 0, 0), (499, 0, 49), (5_000, 0, 100), (1_000, 300, 70)]
)
def test_commission_is_due_only_on_confirmed_payments(paid_minor: int, refunded_minor: int, due_minor: int) -> None:
    order = make_order({"unit_price_minor": 1_000, "quantity": 1, "commission_bp": 1_000})
    order = replace(order, status=OrderStatus.RECEIVED, paid_minor=paid_minor, refunded_minor=refunded_minor)
    assert commissions.calculate_due_commission_minor(order) == due_minor


def test_commission_on_a_members_statement_is_due_once_the_goods_are_received() -> None:
    quote: Any = {"on_statement": True}
    order = replace(make_order({"commission_bp": 1_000}), buyer=bytes(21), quote=quote)
    received = replace(order, status=OrderStatus.RECEIVED)
    states = order, received, replace(received, dispute="Broken")
    assert list(map(commissions.calculate_due_commission_minor, states)) == [0, 30, 0]


def make_order(*lines: dict[str, Any], number: str = "1") -> OrderState:
    quoted: list[Any] = [{"unit_price_minor": 100, "quantity": 3, **line} for line in lines]
    order_lines = tuple(OrderLine(line, accepted=line["quantity"] - line.pop("back", 0)) for line in quoted)
    return OrderState(b"b" * 21, b"s" * 21, lines=order_lines, number=number)


@pytest.mark.parametrize(
    ("lines", "earned_minor"),
    [
        ([{}], 0),
        ([{"commission_bp": 1_000}], 30),
        ([{"commission_bp": 1_000, "tax_bp": 1_900}], 25),  # 300 gross is 252 net.
        ([{"commission_bp": 1_000, "tax_bp": 1_900, "tax_included": False}], 30),
        ([{"commission_bp": 1_000, "back": 2}], 10),
        ([{"commission_bp": 1_000, "back": 3}], 0),
        ([{"commission_bp": 50, "quantity": 1}], 1),  # Half a cent rounds up.
        ([{"commission_bp": 50, "quantity": 1}] * 2, 1),  # Rounding happens once per rate, not per line.
        ([{"commission_bp": 1_000}, {"commission_bp": 2_000}, {}], 90),
        ([{"commission_bp": 10_000}], 300),
    ],
)
def test_commission_is_share_of_net_value_of_kept_items(lines: list[dict[str, Any]], earned_minor: int) -> None:
    assert commissions.calculate_commission_minor(make_order(*lines)) == earned_minor


@pytest.mark.parametrize(
    ("check", "good", "bad", "reason"),
    [
        (
            commissions.check_license_request,
            {"storefront": "corner", "text": "A\nB"},
            {"storefront": ""},
            RejectionReason.OUT_OF_RANGE,
        ),
        (
            commissions.check_license_request,
            {"storefront": "corner", "later": 1},
            {"text": "x"},
            RejectionReason.WRONG_SHAPE,
        ),
        (commissions.check_license_denial, {"reason": "No"}, {"reason": ""}, RejectionReason.OUT_OF_RANGE),
    ],
)
def test_license_messages_are_validated(check: Any, good: Any, bad: Any, reason: RejectionReason) -> None:
    check(good)
    with raises_rejection(reason):
        check(bad)


def test_commission_notice_must_use_its_order_thread() -> None:
    commissions.check_commission(
        COMMISSION_NOTICE, commissions.derive_commission_thread_id(ORDER_ID, bytes(20), bytes(20))
    )
    with raises_rejection(RejectionReason.OUT_OF_RANGE):
        commissions.check_commission(
            COMMISSION_NOTICE, commissions.derive_commission_thread_id(b"p" * 16, bytes(20), bytes(20))
        )
    for name in COMMISSION_NOTICE:
        with raises_rejection(RejectionReason.WRONG_SHAPE):
            commissions.check_commission(
                {**COMMISSION_NOTICE, name: 0.5},
                commissions.derive_commission_thread_id(ORDER_ID, bytes(20), bytes(20)),
            )


def test_deposit_earns_no_commission() -> None:
    juice: QuoteLine = {"sku": "juice", "quantity": 2, "unit_price_minor": 500, "commission_bp": 1_000}
    deposit = juice | {"unit_price_minor": 150, "deposit": True}
    order = OrderState(b"buyer", b"seller", lines=(OrderLine(juice), OrderLine(deposit)))
    assert commissions.calculate_commission_minor(order) == 100
