"""Deriving sales from orders: both parties must compute the same date, amount and fee."""

from __future__ import annotations

import hashlib
from dataclasses import replace
from datetime import UTC, datetime
from fractions import Fraction
from types import SimpleNamespace
from typing import Any, cast

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import structs

from coopnode.protocol.durations import DAY_MS, add_months, to_month
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id
from coopnode.protocol.orders.reducer import reduce_order
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.protocol.treasury import sales
from coopnode.protocol.treasury.models import RecognizedSale, compute_sales_root
from tests.protocol.builders import FAST_SETTINGS
from tests.protocol.order_harness import BUYER, MINUTE_MS, SELLER, START_MS, OrderHarness

FLOUR = {"sku": "flour", "title": "Flour", "quantity": 6, "unit_price_minor": 1_070, "tax_bp": 700}
SOAP = {"sku": "soap", "title": "Soap", "quantity": 2, "unit_price_minor": 400, "tax_bp": 1_900, "tax_included": False}
PARCEL = {"name": "parcel", "kind": "ship", "fee_minor": 590, "tax_bp": 700}
THREAD_ID = bytes(16)


def get_sales(harness: OrderHarness, fee_bp: int = 200, *, days: int = 0) -> list[RecognizedSale]:
    return sales.derive_order_sales(THREAD_ID, harness.order, lambda at_ms: fee_bp, START_MS + days * DAY_MS)


def test_sale_counts_on_receipt_and_excludes_shipping_and_tax() -> None:
    harness = OrderHarness()
    harness.place_order([FLOUR, SOAP], PARCEL)
    harness.send(OrderSide.SELLER, "shipment", shipment=1, status="shipped")
    assert get_sales(harness) == []
    harness.send(OrderSide.BUYER, "receive")
    (sale,) = get_sales(harness)
    assert (sale.net_minor, sale.fee_minor, sale.currency) == (6_000 + 800, 136, "EUR")
    assert (sale.seller, sale.buyer, sale.for_guest) == (get_party_member_id(SELLER), get_party_member_id(BUYER), False)
    assert sale.at_ms == START_MS + 5 * MINUTE_MS
    harness.send(OrderSide.SELLER, "complete")
    harness.send(OrderSide.BUYER, "comment", text="Thank you")
    assert get_sales(harness) == [sale]


def test_seller_completion_counts_unconfirmed_delivery_as_sale() -> None:
    harness = OrderHarness()
    harness.place_order([FLOUR], PARCEL)
    harness.send(OrderSide.SELLER, "shipment", shipment=1, status="shipped")
    harness.send(OrderSide.SELLER, "complete")
    assert [entry.net_minor for entry in get_sales(harness)] == [6_000]


def test_return_creates_negative_sale() -> None:
    harness = OrderHarness()
    harness.place_order([FLOUR], PARCEL)
    harness.send(OrderSide.SELLER, "shipment", shipment=1, status="shipped")
    harness.send(OrderSide.BUYER, "receive")
    assert harness.send(OrderSide.BUYER, "request_return", lines=[[0, 2]], reason="stale") is None
    assert harness.send(OrderSide.SELLER, "receive_return", lines=[[0, 2]]) is None
    first, second = get_sales(harness)
    assert (first.net_minor, second.net_minor) == (6_000, -2_000)
    assert (first.fee_minor, second.fee_minor) == (120, -40)
    assert first.sale_id != second.sale_id


def test_fee_follows_the_voted_rate() -> None:
    harness = OrderHarness()
    harness.place_order([FLOUR], PARCEL)
    harness.send(OrderSide.SELLER, "shipment", shipment=1, status="shipped")
    harness.send(OrderSide.BUYER, "receive")
    assert [entry.fee_minor for entry in get_sales(harness, 0)] == [0]
    assert [entry.fee_minor for entry in get_sales(harness, 500)] == [300]


def test_backdated_quote_does_not_change_fee_date() -> None:
    harness = OrderHarness()
    lookups = []
    harness.place_order([FLOUR], PARCEL)
    harness.send(OrderSide.SELLER, "shipment", shipment=1, status="shipped")
    harness.send(OrderSide.BUYER, "receive")
    first, quote, *rest = harness.messages
    backdated = structs.replace(quote, sent_at_ms=1)
    for messages, at_ms in ((harness.messages, quote.sent_at_ms), ([first, backdated, *rest], first.sent_at_ms)):
        sales.derive_order_sales(THREAD_ID, reduce_order(messages), lambda moment: lookups.append(moment) or 0, 0)  # type: ignore[func-returns-value]
        assert lookups.pop() == at_ms


def test_group_buy_share_is_not_charged_a_second_fee() -> None:
    harness = OrderHarness()
    harness.place_order([FLOUR], PARCEL, request_fields={"group_buy": "lot"})
    harness.send(OrderSide.SELLER, "shipment", shipment=1, status="shipped")
    harness.send(OrderSide.BUYER, "receive")
    assert [entry.fee_minor for entry in get_sales(harness)] == [0]
    assert [(entry.share_fee_minor, entry.group_buy_fee_minor) for entry in get_sales(harness)] == [
        ((6_000 - 2) * 200 // 10_000, 0)
    ]


def test_share_that_names_the_organizer_bears_its_own_fee() -> None:
    harness = OrderHarness()
    payer = {"fee_payer": get_party_member_id(SELLER)}
    harness.place_order([FLOUR], PARCEL, request_fields={"group_buy": "lot"}, quote_fields=payer)
    harness.send(OrderSide.SELLER, "shipment", shipment=1, status="shipped")
    harness.send(OrderSide.BUYER, "receive")
    assert harness.send(OrderSide.SELLER, "receive_return", lines=[[0, 2]]) is None
    assert [(entry.fee_minor, entry.share_fee_minor) for entry in get_sales(harness)] == [(119, 0), (-40, 0)]


def test_group_buy_share_uses_fee_rate_at_time_of_quote() -> None:
    harness = OrderHarness()
    harness.place_order([FLOUR], PARCEL, request_fields={"group_buy": "lot"})
    harness.send(OrderSide.SELLER, "shipment", shipment=1, status="shipped")
    harness.send(OrderSide.BUYER, "receive")
    raised_ms = START_MS - 2 * DAY_MS
    (sale,) = sales.derive_order_sales(THREAD_ID, harness.order, lambda at_ms: 500 if at_ms > raised_ms else 200, 0)
    assert sale.share_fee_minor == 119


def test_organizer_purchase_is_marked_as_group_buy() -> None:
    harness = OrderHarness()
    harness.place_order([FLOUR], PARCEL, request_fields={"for_group_buy": "lot"})
    harness.send(OrderSide.SELLER, "shipment", shipment=1, status="shipped")
    harness.send(OrderSide.BUYER, "receive")
    assert harness.send(OrderSide.SELLER, "receive_return", lines=[[0, 2]]) is None
    assert [(entry.fee_minor, entry.group_buy_fee_minor, entry.share_fee_minor) for entry in get_sales(harness)] == [
        (120, 120, 0),
        (-40, -40, 0),
    ]


def test_regular_order_cannot_become_fee_exempt_later() -> None:
    harness = OrderHarness()
    harness.send(OrderSide.BUYER, "request_quote", items=[["flour", 6]])
    harness.place_order([FLOUR], PARCEL, request_fields={"group_buy": "lot"})
    harness.send(OrderSide.SELLER, "shipment", shipment=1, status="shipped")
    harness.send(OrderSide.BUYER, "receive")
    assert [entry.fee_minor for entry in get_sales(harness)] == [120]


def test_order_on_statement_bills_full_amount_owed() -> None:
    harness = OrderHarness()
    harness.place_order([FLOUR], PARCEL, quote_fields={"on_statement": True})
    harness.send(OrderSide.SELLER, "shipment", shipment=1, status="shipped")
    assert get_sales(harness) == []
    harness.send(OrderSide.BUYER, "receive")
    assert [entry.statement_minor for entry in get_sales(harness)] == [6 * 1_070 + 590]
    assert harness.send(OrderSide.SELLER, "confirm_payment", amount_minor=1_000) is None
    assert harness.send(OrderSide.SELLER, "receive_return", lines=[[0, 2]]) is None
    first, cash, returned = get_sales(harness)
    assert (cash.net_minor, cash.fee_minor, cash.statement_minor) == (0, 0, -1_000)
    assert (returned.net_minor, returned.statement_minor) == (-2_000, -2_140)
    assert first.statement_minor + cash.statement_minor + returned.statement_minor == harness.order.balance_due_minor


def test_seller_cannot_move_more_than_the_price_through_the_statement() -> None:
    harness = OrderHarness()
    harness.place_order([FLOUR], PARCEL, quote_fields={"on_statement": True})
    harness.send(OrderSide.SELLER, "shipment", shipment=1, status="shipped")
    harness.send(OrderSide.BUYER, "receive")
    for event in ("confirm_payment", "confirm_payment", "refund", "refund", "confirm_payment"):
        assert harness.send(OrderSide.SELLER, event, amount_minor=500_000) is None
    harness.send(OrderSide.SELLER, "receive_return", lines=[[0, 2]])
    assert [sale.statement_minor for sale in get_sales(harness)] == [7_010, -7_010, 7_010, -7_010, -2_140]


def test_only_orders_between_two_members_go_on_statement() -> None:
    harness = OrderHarness()
    order = harness.place_order([FLOUR], PARCEL, quote_fields={"on_statement": True})
    assert order.is_centrally_billed
    assert not replace(order, buyer=BUYER[:-1] + b"\1").is_centrally_billed
    assert not replace(order, buyer=SELLER).is_centrally_billed
    assert not OrderHarness().place_order([FLOUR], PARCEL).is_centrally_billed


@FAST_SETTINGS
@given(st.integers(-(10**12), 10**12), st.integers(0, 10_000))
def test_fee_is_rounded_half_up(net_minor: int, fee_bp: int) -> None:
    exact = Fraction(net_minor * fee_bp, 10_000)
    fee = sales.compute_fee(net_minor, fee_bp)
    assert exact - Fraction(1, 2) < fee <= exact + Fraction(1, 2)


@FAST_SETTINGS
@given(st.datetimes(datetime(1970, 1, 1), datetime(2200, 1, 1)))  # noqa: DTZ001 - (Hypothesis requires naive bounds)
def test_month_of_timestamp_matches_calendar(when: datetime) -> None:
    at_ms = int(when.replace(tzinfo=UTC).timestamp() * 1_000)
    assert to_month(at_ms) == when.year * 100 + when.month


@pytest.mark.parametrize(
    ("month", "count", "expected"),
    [(202612, 1, 202701), (202701, -1, 202612), (202703, -27, 202412), (202706, 0, 202706)],
)
def test_adding_months_crosses_years(month: int, count: int, expected: int) -> None:
    assert add_months(month, count) == expected


def test_sales_root_is_order_independent() -> None:
    sale_ids = [hashlib.sha256(bytes([number])).digest() for number in range(40)]
    assert compute_sales_root(sale_ids) == compute_sales_root(reversed(sale_ids))
    assert compute_sales_root(sale_ids) != compute_sales_root(sale_ids[1:])


def test_storefront_commission_is_billed_once_due() -> None:
    def commission_message(number: int, amount_minor: int, currency: str = "EUR", **flags: bool) -> DirectMessage:
        body = {"amount_minor": amount_minor, "currency": currency, "number": "1", **flags}
        return cast(
            "DirectMessage", SimpleNamespace(body=body, member_id=b"o" * 20, recipients=[BUYER], sent_at_ms=number)
        )

    messages = [
        commission_message(1, 90, due=False, on_statement=True),
        commission_message(2, 90, due=True, on_statement=True),
        commission_message(3, 90, due=True, on_statement=True),
        commission_message(4, 30, due=True, on_statement=True),
        commission_message(5, 70, "CHF", due=True, on_statement=True),
    ]
    result = sales.derive_commission_sales(THREAD_ID, messages)
    assert [(entry.at_ms, entry.statement_minor, entry.net_minor, entry.fee_minor) for entry in result] == [
        (2, 90, 0, 0),
        (4, -60, 0, 0),
    ]
    assert {(entry.seller, entry.buyer) for entry in result} == {(get_party_member_id(BUYER), b"o" * 20)}, (
        "the storefront is the seller of a service"
    )
    assert sales.derive_commission_sales(THREAD_ID, [commission_message(1, 90, due=True)]) == [], (
        "paid directly, not through the statement"
    )
    assert sales.derive_commission_sales(THREAD_ID, []) == []


def test_fee_accrues_on_payment_but_not_before_acceptance() -> None:
    harness = OrderHarness()
    harness.place_order([FLOUR], PARCEL, accepts=False)
    harness.send(OrderSide.SELLER, "confirm_payment", amount_minor=7_010)
    assert (get_sales(harness, days=999), sales.get_accrual_ms(harness.order)) == ([], None)
    harness.send(OrderSide.SELLER, "accept", number="1")
    assert [(sale.fee_minor, sale.at_ms) for sale in get_sales(harness)] == [(120, START_MS + 4 * MINUTE_MS)]
    harness.send(OrderSide.SELLER, "cancel")
    assert [sale.fee_minor for sale in get_sales(harness)] == [120, -120]


@pytest.mark.parametrize(
    ("side", "event", "days", "minutes"),
    [
        (OrderSide.SELLER, {"event": "shipment", "shipment": 1, "status": "shipped"}, 14, 4),
        (OrderSide.SELLER, {"event": "shipment", "shipment": 1, "status": "ready", "lines": [[0, 1]]}, 14, 4),
        (OrderSide.BUYER, {"event": "report_payment", "amount_minor": 7_010}, 14, 4),
        (OrderSide.SELLER, {"event": "complete"}, 60, 3),  # invalid here, so only the acceptance counts
    ],
)
def test_fee_accrues_without_the_sellers_help(side: OrderSide, event: dict[str, Any], days: int, minutes: int) -> None:
    harness = OrderHarness()
    harness.place_order([FLOUR], PARCEL)
    harness.send(side, **event)
    assert get_sales(harness, days=days) == []
    (sale,) = get_sales(harness, days=days + 1)
    assert (sale.fee_minor, sale.at_ms) == (120, START_MS + days * DAY_MS + minutes * MINUTE_MS)
    harness.send(OrderSide.BUYER, "comment", text="Any news?")
    late = structs.replace(harness.messages[-1], sent_at_ms=START_MS + 99 * DAY_MS)
    order = reduce_order([*harness.messages[:-1], late])
    assert sales.derive_order_sales(THREAD_ID, order, lambda _: 200, 0) == [sale], "later messages do not move the sale"


def test_payment_in_another_currency_does_not_make_the_fee_accrue() -> None:
    harness = OrderHarness()
    harness.place_order([FLOUR], PARCEL)
    assert harness.send(OrderSide.SELLER, "confirm_payment", amount_minor=7_010, currency="CHF") is None
    assert get_sales(harness) == []
    harness.send(OrderSide.SELLER, "confirm_payment", amount_minor=7_010, currency="EUR")
    assert [sale.fee_minor for sale in get_sales(harness)] == [120]


def test_order_canceled_in_time_never_owes_a_fee() -> None:
    harness = OrderHarness()
    harness.place_order([FLOUR], PARCEL)
    harness.send(OrderSide.BUYER, "cancel")
    assert get_sales(harness, days=999) == []


def test_statement_bills_only_delivered_and_undisputed_orders() -> None:
    harness = OrderHarness()
    harness.place_order([FLOUR], PARCEL, quote_fields={"on_statement": True})
    assert [(sale.fee_minor, sale.statement_minor) for sale in get_sales(harness, days=61)] == [(120, 0)]
    harness.send(OrderSide.SELLER, "shipment", shipment=1, status="shipped")
    assert [sale.statement_minor for sale in get_sales(harness, days=15)] == [7_010]
    harness.send(OrderSide.SELLER, "complete")
    harness.send(OrderSide.BUYER, "dispute", text="Nothing has arrived")
    assert [(sale.fee_minor, sale.statement_minor) for sale in get_sales(harness)] == [(120, 7_010), (0, -7_010)]
    harness.send(OrderSide.BUYER, "close_dispute")
    assert sum(sale.statement_minor for sale in get_sales(harness)) == 7_010


def test_dispute_withholds_only_what_the_buyer_has_not_confirmed() -> None:
    harness = OrderHarness()
    ham = {"sku": "ham", "title": "Ham", "quantity": 5, "unit_price_minor": 10_000}
    eggs = {"sku": "eggs", "title": "Eggs", "quantity": 1, "unit_price_minor": 300}
    pickup = {"name": "pick-up", "kind": "pickup", "fee_minor": 0}
    harness.place_order([ham, eggs], pickup, quote_fields={"on_statement": True, "binding_receipt": True})
    harness.send(OrderSide.SELLER, "shipment", shipment=1, status="ready")
    harness.send(OrderSide.BUYER, "receive", lines=[[0, 5]])
    harness.send(OrderSide.SELLER, "complete")
    harness.send(OrderSide.BUYER, "dispute", text="One egg is cracked")
    assert [sale.statement_minor for sale in get_sales(harness) if sale.statement_minor] == [50_300, -300]
    harness.send(OrderSide.SELLER, "receive_return", lines=[[0, 1]])
    assert sum(sale.statement_minor for sale in get_sales(harness)) == 40_000


def test_storefront_that_placed_the_order_derives_its_commission() -> None:
    for curator, expected in ((BUYER, [600]), (SELLER, [])):
        harness = OrderHarness()
        referrer = {"member": get_party_member_id(curator), "storefront": "shop", "on_statement": True}
        harness.place_order([FLOUR | {"commission_bp": 1_000}], PARCEL, quote_fields={"commission": referrer})
        harness.send(OrderSide.SELLER, "confirm_payment", amount_minor=7_010)
        assert [sale.statement_minor for sale in sales.derive_referral_sales(THREAD_ID, harness.order, 0)] == expected
