"""Tests for group buys: minimum quantities, allocation and price limits."""

from __future__ import annotations

from dataclasses import astuple, replace
from decimal import Decimal
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.catalog import records
from coopnode.protocol.decimals import encode_decimal
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.orders import group_buys
from coopnode.protocol.orders.bodies import QuoteBody, QuoteLine, RequestBody
from coopnode.protocol.orders.group_buys import GroupBuy, GroupBuyProduct, GroupBuyStatus, ProductCost
from coopnode.protocol.orders.totals import compute_line_amount, compute_total
from tests.protocol.builders import FAST_SETTINGS, raises_rejection

REQUESTED_QUANTITIES = st.lists(st.integers(1, 500), min_size=1, max_size=40)


def make_product(**changes: Any) -> GroupBuyProduct:
    return GroupBuyProduct("oil", "Oil", 500, **changes)


def make_group_buy(**changes: Any) -> GroupBuy:
    return GroupBuy("Spring", b"a" * 20, "EUR", 1, GroupBuyStatus.OPEN, **changes)


def test_group_buy_round_trips_as_record() -> None:
    shares = (b"12345678",)
    for group_buy in (
        make_group_buy(),
        make_group_buy(
            allows_withdrawal=True,
            pickup_location="Quay",
            cancel_reason="by_organizer",
            shares=shares,
        ),
    ):
        value = records.encode_record(records.GROUP_BUY, b"oil-1", group_buy.to_record())
        assert group_buys.parse_group_buy(records.decode_record(records.GROUP_BUY, b"oil-1", value)) == group_buy
    assert records.get_stream_number(records.GROUP_BUY) == 1, "group buys are visible to members only"
    with raises_rejection(RejectionReason.RECORD_VALUE):
        records.encode_record(records.GROUP_BUY, b"oil-1", make_group_buy().to_record() | {"status": "dreaming"})
    with raises_rejection(RejectionReason.RECORD_KEY):
        records.encode_record(records.GROUP_BUY, b"\xff", make_group_buy().to_record())


@pytest.mark.parametrize(
    ("changes", "requested", "quantity"),
    [
        ({}, 0, 0),
        ({"max_extra_pieces": 9}, 0, 0),
        ({"min_quantity": 10}, 9, 0),
        ({"min_quantity": 10}, 10, 10),
        ({"min_quantity": 10}, 11, 11),
        ({"min_quantity": 10, "max_extra_pieces": 1}, 9, 10),
        ({"pieces_per_unit": 12}, 11, 0),
        ({"pieces_per_unit": 12}, 12, 1),
        ({"pieces_per_unit": 12}, 23, 1),
        ({"pieces_per_unit": 12, "max_extra_pieces": 1}, 23, 2),
        ({"pieces_per_unit": 12, "max_extra_pieces": 1}, 22, 1),
        ({"pieces_per_unit": 12, "min_quantity": 3}, 35, 0),
        ({"pieces_per_unit": 12, "min_quantity": 3, "max_extra_pieces": 5}, 31, 3),
    ],
)
def test_only_whole_units_at_or_above_minimum_are_bought(
    changes: dict[str, int], requested: int, quantity: int
) -> None:
    product = make_product(claimed_pieces=requested, **changes)
    assert (product.order_quantity, product.missing_pieces == 0) == (quantity, quantity > 0)


@given(REQUESTED_QUANTITIES, st.integers(1, 30), st.integers(1, 20), st.integers(0, 40))
@FAST_SETTINGS
def test_missing_quantity_is_exactly_enough(requested: list[int], pieces: int, minimum: int, spare: int) -> None:
    product = make_product(
        pieces_per_unit=pieces, min_quantity=minimum, max_extra_pieces=spare, claimed_pieces=sum(requested)
    )
    enough = product.claimed_pieces + product.missing_pieces
    assert replace(product, claimed_pieces=enough).order_quantity > 0
    assert not product.missing_pieces or not replace(product, claimed_pieces=enough - 1).order_quantity


@pytest.mark.parametrize(
    ("available", "requested", "handed_out", "allotted"),
    [
        (24, [0, 10, 10, 10], [], [0, 8, 8, 8]),
        (12, [1, 6, 7], [], [1, 5, 6]),
        (24, [0, 10, 10], [], [4, 10, 10]),
        (12, [6, 9, 9], [0, 7, 0], [2, 7, 3]),
        (6, [6, 9, 9], [0, 9, 0], [0, 9, 0]),
    ],
)
def test_shortage_is_shared_and_surplus_goes_to_the_organizer(
    available: int, requested: list[int], handed_out: list[int], allotted: list[int]
) -> None:
    assert [
        part.pieces for part in group_buys.divide_product(ProductCost(available), requested, handed_out)
    ] == allotted


def test_cost_includes_deposits_and_shipping_by_value() -> None:
    oil, tea = (QuoteLine(sku=sku, unit_price_minor=1_000) for sku in ("oil", "tea"))
    lines = [(oil, 2), (oil | {"unit_price_minor": 500, "deposit": True}, 2), (tea, 1)]
    products = [make_product(pieces_per_unit=12), GroupBuyProduct("tea", "Tea", 1), GroupBuyProduct("jam", "Jam", 1)]
    costs = group_buys.compute_costs(products, compute_total(lines, {"fee_minor": 400}))
    assert costs == {"oil": ProductCost(24, 3_000, 300, 1_000), "tea": ProductCost(1, 1_000, 100)}


def make_quote(*lines: tuple[str, int | Decimal, int | str], fee_minor: int = 0) -> Any:
    return {
        "lines": [{"sku": sku, "quantity": quantity, "unit_price_minor": price} for sku, quantity, price in lines],
        "shipping_methods": [{"fee_minor": fee_minor}],
    }


@pytest.mark.parametrize(
    ("offered", "is_agreed"),
    [
        (make_quote(("oil", 6, 500), ("tea", 2, 100)), True),
        (make_quote(("oil", 6, 400), fee_minor=601), True),
        (make_quote(("oil", 6, 400), fee_minor=602), False),
        (make_quote(("oil", 3, 600)), False),
        (make_quote(("tea", 2, 500)), False),
        (make_quote(("oil", 4, 100), ("oil", 3, 100)), False),
        (make_quote(("oil", 5, 100), ("water", 1, 0)), False),
    ],
)
def test_share_quote_must_not_exceed_agreed_unit_price(offered: QuoteBody, is_agreed: bool) -> None:
    request: RequestBody = {"items": [["oil", 6], ["tea", 2]], "max_prices": [500, 100]}
    assert group_buys.is_quote_within_limit(request, offered) is is_agreed


@given(REQUESTED_QUANTITIES, st.integers(1, 2_000), st.integers(0, 10**6), st.integers(0, 10**5))
@FAST_SETTINGS
def test_shares_add_up_and_are_within_the_limit_if_the_total_is(
    requested: list[int], pieces: int, goods_minor: int, fee_minor: int
) -> None:
    parts = group_buys.divide_product(ProductCost(pieces, goods_minor, fee_minor), requested, [])
    assert [sum(column) for column in zip(*map(astuple, parts), strict=True)] == [pieces, goods_minor, fee_minor, 0]
    for part, wanted in zip(parts[1:], requested[1:], strict=True):
        if part.pieces:
            price = encode_decimal(group_buys.compute_piece_price(part))
            assert compute_line_amount({"unit_price_minor": price}, part.pieces) == part.goods_minor
            request: RequestBody = {"items": [["oil", wanted]], "max_prices": [-(-(goods_minor + fee_minor) // pieces)]}
            quote = make_quote(("oil", part.pieces, price), fee_minor=part.shipping_minor)
            assert group_buys.is_quote_within_limit(request, quote)


def test_product_round_trips_as_a_row() -> None:
    product = make_product(claimed_pieces=Decimal("0.5"), listing={"title": "Oil", "price_minor": 1, "currency": "EUR"})
    value = records.encode_record(records.GROUP_BUY_PART, b"a/0", {"products": [product.to_row()]})
    assert (
        group_buys.parse_product(records.decode_record(records.GROUP_BUY_PART, b"a/0", value)["products"][0]) == product
    )
    for collection in ("group-buy-part", "supplier", "supplier-listing", "supplier-purchases"):
        assert records.get_stream_number(collection) == 1


@pytest.mark.parametrize(
    ("quantity", "tolerance_bp", "is_agreed"),
    [(2, 1_000, True), ("2.2", 0, True), ("2.201", 0, False), ("2.2", 1, False), (1, 10_000, False)],
)
def test_organizer_cannot_widen_the_tolerance(quantity: Any, tolerance_bp: int, is_agreed: bool) -> None:
    quote = make_quote(("gouda", quantity, 2_000))
    quote["lines"][0]["weight_tolerance_bp"] = tolerance_bp
    request: RequestBody = {"items": [["gouda", 2]], "max_prices": [2_000], "tolerances_bp": [1_000]}
    assert group_buys.is_quote_within_limit(request, quote) is is_agreed


def test_only_weighed_goods_are_divided_finely_or_grow_with_the_delivery() -> None:
    counted = make_product(bought_pieces=4)
    weighed = make_product(listing={"weight_tolerance_bp": 1_000})
    assert (counted.division_step, weighed.division_step) == (1, Decimal("0.001"))
    assert group_buys.add_final_weight(counted, [1, 2]) == [1, 2]


def test_purchase_order_can_change_between_closing_and_sending() -> None:
    opened = make_group_buy(supplier="Wholesaler")
    closed = replace(opened, status=GroupBuyStatus.BUYING)
    assert [state.is_unsent for state in (opened, closed, replace(closed, sent_ms=1))] == [False, True, False]
