"""Tests for group buys: minimum quantities, allocation and price limits."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.allocation import allocate_by_weight
from coopnode.protocol.catalog import records
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.orders import group_buys
from coopnode.protocol.orders.group_buys import GroupBuy, GroupBuyStatus
from tests.unit.protocol.builders import FAST_SETTINGS, raises_rejection

REQUESTED_QUANTITIES = st.lists(st.integers(1, 500), min_size=1, max_size=40)


def make_group_buy(**changes: Any) -> GroupBuy:
    fields: dict[str, Any] = {
        "title": "Oil",
        "seller": b"a" * 20,
        "sku": "oil",
        "currency": "EUR",
        "max_piece_price_minor": 500,
    }
    return GroupBuy(
        **fields | {"min_quantity": 1, "closes_ms": 1, "status": GroupBuyStatus.OPEN, "claimed_pieces": 0} | changes
    )


def test_group_buy_round_trips_as_record() -> None:
    shares = (b"12345678",)
    for group_buy in (
        make_group_buy(),
        make_group_buy(
            pieces_per_unit=12,
            max_pieces=48,
            organizer_pieces=3,
            max_extra_pieces=2,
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
    group_buy = make_group_buy(claimed_pieces=requested, **changes)
    assert group_buy.calculate_order_quantity(requested) == quantity
    assert (group_buy.missing_pieces == 0) == (quantity > 0)


@given(REQUESTED_QUANTITIES, st.integers(1, 30), st.integers(1, 20), st.integers(0, 40))
@FAST_SETTINGS
def test_missing_quantity_is_exactly_enough(requested: list[int], pieces: int, minimum: int, spare: int) -> None:
    total = sum(requested)
    group_buy = make_group_buy(
        pieces_per_unit=pieces, min_quantity=minimum, max_extra_pieces=spare, claimed_pieces=total
    )
    assert group_buy.calculate_order_quantity(total + group_buy.missing_pieces) > 0
    if group_buy.missing_pieces:
        assert not group_buy.calculate_order_quantity(total + group_buy.missing_pieces - 1)


@given(
    REQUESTED_QUANTITIES,
    st.integers(0, 100),
    st.integers(1, 30),
    st.integers(0, 40),
    st.integers(0, 10**7),
    st.integers(0, 10**4),
)
@FAST_SETTINGS
def test_pieces_and_amounts_are_allocated_without_remainder(
    requested: list[int], own: int, pieces: int, spare: int, goods_minor: int, fee_minor: int
) -> None:
    group_buy = make_group_buy(pieces_per_unit=pieces, max_extra_pieces=spare)
    available = group_buy.calculate_order_quantity(own + sum(requested)) * pieces
    if not available:
        return
    allocated = group_buys.allocate_pieces(available, [own, *requested])
    assert sum(allocated) == available
    assert all(0 <= received <= limit for received, limit in zip(allocated[1:], requested, strict=True))
    assert 0 <= allocated[0] <= own + spare
    paid = 0
    for amount_minor, share in zip(allocate_by_weight(goods_minor, allocated), allocated, strict=True):
        rows = group_buys.split_amount(share, amount_minor) if share else []
        assert sum(quantity for quantity, _ in rows) == share
        paid += sum(quantity * unit_price_minor for quantity, unit_price_minor in rows)
    assert paid == goods_minor
    assert sum(allocate_by_weight(fee_minor, allocated)) == fee_minor


def test_shortfall_is_shared_proportionally() -> None:
    assert group_buys.allocate_pieces(24, [0, 10, 10, 10]) == [0, 8, 8, 8]
    assert group_buys.allocate_pieces(12, [1, 6, 7]) == [1, 5, 6]
    assert group_buys.allocate_pieces(24, [0, 10, 10]) == [4, 10, 10], "the surplus goes to the organizer"


def make_quote(*lines: tuple[str, int, int], fee_minor: int = 0) -> dict[str, Any]:
    return {
        "lines": [
            {"sku": sku, "quantity": quantity, "unit_price_minor": unit_price_minor}
            for sku, quantity, unit_price_minor in lines
        ],
        "shipping_methods": [{"way": "pickup", "fee_minor": fee_minor}],
    }


@pytest.mark.parametrize(
    ("offered", "is_agreed"),
    [
        (make_quote(("oil-1", 6, 500)), True),
        (make_quote(("oil-1", 5, 500), ("oil-1", 1, 501)), True),
        (make_quote(("oil-1", 4, 500), ("oil-1", 2, 501)), False),
        (make_quote(("oil-1", 6, 400), fee_minor=600), True),
        (make_quote(("oil-1", 6, 400), fee_minor=602), False),
        (make_quote(("oil-1", 3, 500)), True),
        (make_quote(("oil-1", 3, 600)), False),
        (make_quote(("oil-1", 7, 100)), False),
        (make_quote(("water", 6, 100)), False),
        (make_quote(("oil-1", 5, 100), ("water", 1, 100)), False),
    ],
    ids=[
        *(
            "as agreed",
            "one minor unit of rounding",
            "two minor units over",
            "with shipping",
            "shipping too expensive",
            "limited_stock",
        ),
        *("fewer at a higher price", "more", "different item", "additional item"),
    ],
)
def test_share_quote_must_not_exceed_agreed_unit_price(offered: dict[str, Any], is_agreed: bool) -> None:
    assert group_buys.is_quote_within_limit({"items": [["oil-1", 6]]}, offered, 3_000) is is_agreed


@given(REQUESTED_QUANTITIES, st.integers(0, 10**6), st.integers(0, 10**5))
@FAST_SETTINGS
def test_every_share_is_within_limit_if_the_total_is(allocated: list[int], goods_minor: int, fee_minor: int) -> None:
    limit_minor = -(-(goods_minor + fee_minor) // sum(allocated))
    for share, goods, fee in zip(
        allocated, allocate_by_weight(goods_minor, allocated), allocate_by_weight(fee_minor, allocated), strict=True
    ):
        offered = make_quote(*(("oil-1", *row) for row in group_buys.split_amount(share, goods)), fee_minor=fee)
        assert group_buys.is_quote_within_limit({"items": [["oil-1", share]]}, offered, share * limit_minor)
