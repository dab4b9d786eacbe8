"""Tests for reducing messages to an order, checked against an independent implementation."""

from __future__ import annotations

import hashlib
from dataclasses import replace
from itertools import product
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.limits import MAX_PRICE_MINOR
from coopnode.protocol.messaging.messages import DirectMessage, make_party_id
from coopnode.protocol.orders import reducer as order_reducer
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState, compute_quote_total
from coopnode.protocol.orders.transitions import TRANSITIONS, OrderSide, OrderStatus
from tests.conformance.reference import RejectionError, orders
from tests.protocol.builders import FAST_SETTINGS, derive_bytes, raises_rejection
from tests.protocol.order_harness import BUYER, SELLER, OrderHarness
from tests.protocol.orders.sample_events import REQUIRED_FIELDS
from tests.protocol.orders.sample_quote import FLOUR, PARCEL, PICKUP, QUOTE, SOAP


@pytest.fixture
def accepted_order() -> OrderHarness:
    scenario = OrderHarness()
    scenario.place_order([FLOUR, SOAP], PARCEL)
    return scenario


def get_status(harness: OrderHarness) -> OrderStatus:
    return harness.order.status


def get_line_counts(harness: OrderHarness, name: str) -> list[int]:
    return [getattr(line, name) for line in harness.order.lines]


def ship(harness: OrderHarness, number: int = 1, **fields: Any) -> RejectionReason | None:
    return harness.send(OrderSide.SELLER, "shipment", shipment=number, **{"status": "shipped", **fields})


# From quote request to delivery


def test_order_goes_from_accepted_to_completed(accepted_order: OrderHarness) -> None:
    assert get_status(accepted_order) is OrderStatus.ACCEPTED
    assert ship(accepted_order, lines=[[0, 4]]) is None
    assert get_status(accepted_order) is OrderStatus.ACCEPTED
    assert ship(accepted_order, 2, status="ready", location="Quay 1") is None
    assert get_status(accepted_order) is OrderStatus.SHIPPED
    assert [shipment.lines for shipment in accepted_order.order.shipments] == [((0, 4),), ((0, 2), (1, 2))]
    assert accepted_order.send(OrderSide.BUYER, "receive", shipment=1) is None
    assert get_status(accepted_order) is OrderStatus.SHIPPED
    assert accepted_order.send(OrderSide.BUYER, "receive") is None
    assert get_status(accepted_order) is OrderStatus.RECEIVED
    assert all(shipment.received for shipment in accepted_order.order.shipments)
    assert accepted_order.send(OrderSide.SELLER, "complete") is None
    assert get_status(accepted_order) is OrderStatus.COMPLETED


def test_partially_accepted_order_owes_only_accepted_lines(accepted_order: OrderHarness) -> None:
    scenario = OrderHarness()
    scenario.messages = accepted_order.messages[:3]
    assert scenario.send(OrderSide.SELLER, "accept", number="7", lines=[[0, 1]]) is None
    assert (scenario.order.status, scenario.order.balance_due_minor) == (OrderStatus.ACCEPTED, 250 + 590)
    assert ship(scenario) is None
    assert get_status(scenario) is OrderStatus.SHIPPED


def test_new_quote_replaces_old_quote() -> None:
    scenario = OrderHarness()
    scenario.send(OrderSide.BUYER, "request_quote", items=[["flour", 6]])
    scenario.send(OrderSide.SELLER, "quote", **QUOTE)
    old = scenario.order.quote_id
    scenario.send(OrderSide.SELLER, "quote", **{**QUOTE, "lines": [FLOUR]})
    fields = {"shipping_method": 1, "total_minor": 1_500}
    assert scenario.send(OrderSide.BUYER, "place_order", quote=old, **fields) is RejectionReason.QUOTE_MISMATCH
    assert (
        scenario.send(OrderSide.BUYER, "place_order", quote=scenario.order.quote_id, **{**fields, "shipping_method": 2})
        is RejectionReason.OUT_OF_RANGE
    )
    assert (
        scenario.send(OrderSide.BUYER, "place_order", quote=scenario.order.quote_id, **{**fields, "total_minor": 1})
        is RejectionReason.TOTAL_MISMATCH
    )
    assert (
        scenario.send(
            OrderSide.BUYER, "place_order", quote=scenario.order.quote_id, **fields, purchase_order_number="B-1"
        )
        is None
    )
    assert (scenario.order.purchase_order_number, scenario.order.shipping_method) == ("B-1", PICKUP)
    assert [entry.reason for entry in scenario.order.history[-4:]] == [
        RejectionReason.QUOTE_MISMATCH,
        RejectionReason.OUT_OF_RANGE,
        RejectionReason.TOTAL_MISMATCH,
        None,
    ]


def test_new_quote_discards_unaccepted_order() -> None:
    scenario = OrderHarness()
    scenario.place_order([FLOUR], PICKUP, purchase_order_number="B-1")
    scenario.messages.pop()
    before = scenario.order
    scenario.send(OrderSide.SELLER, "quote", **QUOTE)
    updated = scenario.order
    assert (before.purchase_order_number, updated.purchase_order_number) == ("B-1", "")
    assert before.placement is not None
    assert updated.placement is updated.shipping_method is None


def test_shipments_are_numbered_in_sequence_and_can_be_updated(accepted_order: OrderHarness) -> None:
    assert ship(accepted_order, 2) is RejectionReason.OUT_OF_RANGE
    assert ship(accepted_order, carrier="DHL", tracking_number="123") is None
    assert ship(accepted_order, status="delivered", eta_ms=5) is None
    (parcel,) = accepted_order.order.shipments
    assert (parcel.status, parcel.details["tracking_number"], parcel.details["eta_ms"]) == ("delivered", "123", 5)
    assert ship(accepted_order, lines=[[0, 1]]) is RejectionReason.OUT_OF_RANGE
    assert ship(accepted_order, 2) is RejectionReason.LIMIT_EXCEEDED
    assert get_status(accepted_order) is OrderStatus.SHIPPED  # Delivery by the carrier is not receipt by the buyer.


def test_missing_part_of_shipment_can_be_received_later(accepted_order: OrderHarness) -> None:
    assert accepted_order.send(OrderSide.BUYER, "receive") is RejectionReason.LIMIT_EXCEEDED
    ship(accepted_order)
    assert accepted_order.send(OrderSide.BUYER, "receive", shipment=2) is RejectionReason.OUT_OF_RANGE
    assert accepted_order.send(OrderSide.BUYER, "receive", shipment=1, lines=[[0, 7]]) is RejectionReason.LIMIT_EXCEEDED
    assert accepted_order.send(OrderSide.BUYER, "receive", shipment=1, lines=[[0, 5]]) is None
    assert get_status(accepted_order) is OrderStatus.SHIPPED
    assert accepted_order.send(OrderSide.BUYER, "receive", shipment=1) is RejectionReason.OUT_OF_RANGE
    assert accepted_order.send(OrderSide.BUYER, "receive", lines=[[0, 1], [1, 2]]) is None
    assert get_status(accepted_order) is OrderStatus.RECEIVED


def test_receiving_lines_without_shipment_number_leaves_shipments_open(accepted_order: OrderHarness) -> None:
    ship(accepted_order, lines=[[0, 4]])
    ship(accepted_order, 2)
    assert accepted_order.send(OrderSide.BUYER, "receive", lines=[[0, 5]]) is None
    assert [shipment.received for shipment in accepted_order.order.shipments] == [False, False]
    assert accepted_order.send(OrderSide.BUYER, "receive", shipment=2) is None
    assert get_line_counts(accepted_order, "received") == [6, 2]


# Canceling and returning goods


def test_buyer_can_cancel_only_unshipped_quantities(accepted_order: OrderHarness) -> None:
    ship(accepted_order, lines=[[0, 4]])
    assert accepted_order.send(OrderSide.BUYER, "cancel", lines=[[0, 3]]) is RejectionReason.LIMIT_EXCEEDED
    assert accepted_order.send(OrderSide.BUYER, "cancel") is None
    assert get_line_counts(accepted_order, "canceled") == [2, 2]
    assert get_status(accepted_order) is OrderStatus.SHIPPED
    assert accepted_order.send(OrderSide.BUYER, "cancel") is RejectionReason.INVALID_TRANSITION


def test_withdrawal_cancels_unshipped_goods_first_and_returns_the_rest(accepted_order: OrderHarness) -> None:
    assert accepted_order.send(OrderSide.SELLER, "shipment", shipment=1, status="shipped", lines=[[0, 4]]) is None
    assert accepted_order.send(OrderSide.BUYER, "withdraw", lines=[[0, 3]]) is None
    assert [get_line_counts(accepted_order, name) for name in ("canceled", "returning")] == [[2, 0], [1, 0]]
    assert accepted_order.send(OrderSide.BUYER, "withdraw") is None
    assert [get_line_counts(accepted_order, name) for name in ("canceled", "returning")] == [[2, 2], [4, 0]]
    assert get_status(accepted_order) is OrderStatus.SHIPPED


def test_returned_items_are_counted_once(accepted_order: OrderHarness) -> None:
    ship(accepted_order)
    assert accepted_order.send(OrderSide.BUYER, "request_return", lines=[[0, 4]], reason="Wet") is None
    assert accepted_order.send(OrderSide.BUYER, "request_return", lines=[[0, 3]]) is RejectionReason.LIMIT_EXCEEDED
    assert accepted_order.send(OrderSide.SELLER, "receive_return", lines=[[0, 3]]) is None
    assert (get_line_counts(accepted_order, "returning"), get_line_counts(accepted_order, "returned")) == (
        [1, 0],
        [3, 0],
    )
    assert accepted_order.send(OrderSide.SELLER, "receive_return", lines=[[0, 3], [1, 1]]) is None
    assert (get_line_counts(accepted_order, "returning"), get_line_counts(accepted_order, "returned")) == (
        [0, 0],
        [6, 1],
    )
    assert accepted_order.send(OrderSide.SELLER, "receive_return", lines=[[0, 1]]) is RejectionReason.LIMIT_EXCEEDED


def test_lost_shipment_is_closed_by_receiving_it_as_a_return(accepted_order: OrderHarness) -> None:
    ship(accepted_order)
    assert accepted_order.send(OrderSide.SELLER, "receive_return", lines=[[0, 6], [1, 2]]) is None
    assert (accepted_order.order.status, accepted_order.order.balance_due_minor) == (OrderStatus.RECEIVED, 0)
    assert accepted_order.send(OrderSide.BUYER, "receive") is RejectionReason.LIMIT_EXCEEDED


def test_closing_dispute_clears_dispute_and_pending_returns(accepted_order: OrderHarness) -> None:
    ship(accepted_order)
    accepted_order.send(OrderSide.BUYER, "request_return", lines=[[0, 1]])
    accepted_order.send(OrderSide.BUYER, "dispute", text="It is wet.")
    assert accepted_order.order.dispute == "It is wet."
    assert accepted_order.send(OrderSide.BUYER, "close_dispute") is None
    assert (accepted_order.order.dispute, get_line_counts(accepted_order, "returning")) == ("", [0, 0])


def test_events_after_completion_do_not_reopen_order(accepted_order: OrderHarness) -> None:
    ship(accepted_order)
    accepted_order.send(OrderSide.SELLER, "complete")
    for event in ("receive", "request_return"):
        assert accepted_order.send(OrderSide.BUYER, event, lines=[[0, 1]]) is None
    assert accepted_order.send(OrderSide.SELLER, "receive_return", lines=[[0, 1]]) is None
    assert ship(accepted_order, status="delivered") is None
    assert get_status(accepted_order) is OrderStatus.COMPLETED


# Payments


def test_payment_for_rejected_order_can_be_reported_and_refunded() -> None:
    scenario = OrderHarness()
    scenario.place_order([FLOUR], PICKUP)
    scenario.messages.pop()
    scenario.send(OrderSide.SELLER, "reject", reason="The mill has burnt down.")
    assert scenario.send(OrderSide.BUYER, "report_payment", amount_minor=1_500) is None
    assert scenario.order.balance_due_minor == 0  # The seller has not confirmed the payment.
    assert scenario.send(OrderSide.BUYER, "dispute", text="Where is my money?") is None
    assert scenario.send(OrderSide.SELLER, "confirm_payment", amount_minor=1_500) is None
    assert scenario.order.balance_due_minor == -1_500
    assert scenario.send(OrderSide.SELLER, "refund", amount_minor=1_501) is RejectionReason.LIMIT_EXCEEDED
    assert scenario.send(OrderSide.SELLER, "refund", amount_minor=1_500) is None
    assert scenario.order.balance_due_minor == 0


def test_mistaken_amount_is_corrected_with_negative_amount(accepted_order: OrderHarness) -> None:
    owed_minor = accepted_order.order.balance_due_minor
    accepted_order.send(OrderSide.SELLER, "confirm_payment", amount_minor=90_000)
    assert accepted_order.send(OrderSide.SELLER, "confirm_payment", amount_minor=-81_000) is None
    assert accepted_order.order.balance_due_minor == owed_minor - 9_000
    assert accepted_order.send(OrderSide.SELLER, "confirm_payment", amount_minor=-9_001) is RejectionReason.OUT_OF_RANGE
    accepted_order.send(OrderSide.SELLER, "refund", amount_minor=5_000)
    assert (
        accepted_order.send(OrderSide.SELLER, "confirm_payment", amount_minor=-4_001) is RejectionReason.LIMIT_EXCEEDED
    )  # That part has already been refunded.
    assert accepted_order.send(OrderSide.SELLER, "refund", amount_minor=-5_000) is None
    assert accepted_order.order.balance_due_minor == owed_minor - 9_000


def test_payment_totals_cannot_exceed_maximum(accepted_order: OrderHarness) -> None:
    for side, event in (
        (OrderSide.BUYER, "report_payment"),
        (OrderSide.SELLER, "confirm_payment"),
        (OrderSide.SELLER, "refund"),
    ):
        assert accepted_order.send(side, event, amount_minor=MAX_PRICE_MINOR) is None
        assert accepted_order.send(side, event, amount_minor=1) is RejectionReason.OUT_OF_RANGE


def test_quote_with_overflowing_total_is_rejected() -> None:
    scenario = OrderHarness()
    scenario.send(OrderSide.BUYER, "request_quote", items=[["flour", 6]])
    expensive_line = {**FLOUR, "quantity": 10**9, "unit_price_minor": MAX_PRICE_MINOR}
    assert (
        scenario.send(OrderSide.SELLER, "quote", **{**QUOTE, "lines": [expensive_line]}) is RejectionReason.OUT_OF_RANGE
    )
    assert get_status(scenario) is OrderStatus.REQUESTED


def test_quote_currency_cannot_change_after_payment() -> None:
    scenario = OrderHarness()
    scenario.place_order([FLOUR], PICKUP)
    scenario.messages.pop()
    assert scenario.send(OrderSide.SELLER, "quote", **{**QUOTE, "currency": "CHF"}) is None
    scenario.messages.pop()
    scenario.send(OrderSide.BUYER, "report_payment", amount_minor=1_500)
    assert scenario.send(OrderSide.SELLER, "quote", **{**QUOTE, "currency": "HUF"}) is RejectionReason.QUOTE_MISMATCH
    assert scenario.send(OrderSide.SELLER, "quote", **QUOTE) is None


# Lines


@pytest.mark.parametrize(
    ("lines", "reason"),
    [
        ([[0, 7]], RejectionReason.LIMIT_EXCEEDED),
        ([[0, 1], [0, 1]], RejectionReason.OUT_OF_RANGE),
        ([[2, 1]], RejectionReason.OUT_OF_RANGE),
        ([[0, 0]], RejectionReason.OUT_OF_RANGE),
        ([], RejectionReason.OUT_OF_RANGE),
    ],
)
def test_event_with_invalid_lines_leaves_order_unchanged(
    accepted_order: OrderHarness, lines: list[Any], reason: RejectionReason
) -> None:
    before = accepted_order.order
    assert ship(accepted_order, lines=lines) is reason
    assert replace(accepted_order.order, history=before.history) == before


# Parties


def make_message(
    author: bytes, body: dict[str, Any], to: tuple[bytes, ...] | None = None, number: int = 0
) -> DirectMessage:
    """Return an unsigned message in its decoded form."""
    message_id = hashlib.sha256(repr((author, body, to, number)).encode()).digest()
    others = to or (SELLER if author == BUYER else BUYER,)
    return DirectMessage(
        SignedObject(b"", b""),
        message_id,
        "order",
        author,
        0,
        bytes(16),
        number,
        others,
        (0,) * len(others),
        0,
        None,
        body,
    )


ASK = {"event": "request_quote", "items": [["flour", 6]]}


def test_order_has_exactly_two_parties() -> None:
    third = make_party_id(derive_bytes("third")[:20])
    with raises_rejection(RejectionReason.NOT_A_PARTY):
        order_reducer.reduce_order([make_message(BUYER, ASK, (SELLER, third))])
    order = order_reducer.reduce_order(
        [make_message(BUYER, ASK), make_message(third, {"event": "comment", "text": "And I?"}, (BUYER,))]
    )
    assert [entry.reason for entry in order.history] == [None, RejectionReason.NOT_A_PARTY]


def test_replay_leaves_out_rejected_events() -> None:
    order = order_reducer.reduce_order([make_message(BUYER, ASK), make_message(BUYER, {"event": "receive"})])
    ((before, event, after),) = order_reducer.iter_transitions(order)
    assert (before.request, event, after.request) == (None, order.history[0], ASK)


def test_event_can_be_checked_before_sending(accepted_order: OrderHarness) -> None:
    order_reducer.validate_event(accepted_order.order, OrderSide.BUYER, {"event": "cancel"})
    with raises_rejection(RejectionReason.INVALID_TRANSITION):
        order_reducer.validate_event(accepted_order.order, OrderSide.SELLER, {"event": "accept", "number": "2"})
    with raises_rejection(RejectionReason.UNKNOWN_EVENT):
        order_reducer.validate_event(accepted_order.order, OrderSide.SELLER, {"event": []})


# Every transition in every status

BY_BUYER = OrderSide.BUYER
BY_SELLER = OrderSide.SELLER
PATHS_TO_STATUS: dict[OrderStatus, list[tuple[OrderSide, str]]] = {
    OrderStatus.NEW: [],
    OrderStatus.REQUESTED: [(BY_BUYER, "request_quote")],
    OrderStatus.QUOTED: [(BY_BUYER, "request_quote"), (BY_SELLER, "quote")],
    OrderStatus.ORDERED: [(BY_BUYER, "request_quote"), (BY_SELLER, "quote"), (BY_BUYER, "place_order")],
}
PATHS_TO_STATUS[OrderStatus.REJECTED] = [*PATHS_TO_STATUS[OrderStatus.ORDERED], (BY_SELLER, "reject")]
PATHS_TO_STATUS[OrderStatus.ACCEPTED] = [*PATHS_TO_STATUS[OrderStatus.ORDERED], (BY_SELLER, "accept")]
PATHS_TO_STATUS[OrderStatus.CANCELED] = [*PATHS_TO_STATUS[OrderStatus.ACCEPTED], (BY_BUYER, "cancel")]
PATHS_TO_STATUS[OrderStatus.SHIPPED] = [*PATHS_TO_STATUS[OrderStatus.ACCEPTED], (BY_SELLER, "shipment")]
PATHS_TO_STATUS[OrderStatus.RECEIVED] = [*PATHS_TO_STATUS[OrderStatus.SHIPPED], (BY_BUYER, "receive")]
PATHS_TO_STATUS[OrderStatus.COMPLETED] = [*PATHS_TO_STATUS[OrderStatus.SHIPPED], (BY_SELLER, "complete")]


def make_event_body(order: OrderState, event: str) -> dict[str, Any]:
    """Return a body for the event kind that is valid for the order."""
    body = {"event": OrderEventKind(event).value, **REQUIRED_FIELDS[OrderEventKind(event)]}
    if event == "place_order" and order.quote is not None:
        body |= {"quote": order.quote_id, "total_minor": compute_quote_total(order.quote, 0).total_minor}
    return body


def make_order_in_status(target: OrderStatus) -> OrderState:
    order = OrderState(BUYER, SELLER)
    for number, (side, event) in enumerate(PATHS_TO_STATUS[target]):
        order = order_reducer.apply_message(
            order, make_message(BUYER if side is BY_BUYER else SELLER, make_event_body(order, event), number=number)
        )
    assert order.status is target
    return order


@pytest.mark.parametrize("before_it", OrderStatus)
def test_event_outside_transition_table_leaves_order_unchanged(before_it: OrderStatus) -> None:
    before = make_order_in_status(before_it)
    for side, event in product(OrderSide, OrderEventKind):
        updated = order_reducer.apply_message(
            before, make_message(BUYER if side is BY_BUYER else SELLER, make_event_body(before, event), number=99)
        )
        transition = TRANSITIONS.get((side, event))
        entry = updated.history[-1]
        assert (entry.side, entry.kind) == (side, event)
        lacks_collector = event is OrderEventKind.PAYMENT_RECEIPT  # collecting.md, section 2
        assert (entry.reason is RejectionReason.INVALID_TRANSITION) == (
            transition is None or before_it not in transition.allowed or lacks_collector
        ), (side, event)
        if entry.reason is not None:
            assert replace(updated, history=before.history) == before


# Random event sequences

LINE_LISTS = st.lists(st.tuples(st.integers(0, 2), st.integers(1, 4)).map(list), min_size=1, max_size=2)
RANDOM_FIELDS = st.fixed_dictionaries(
    {},
    optional={
        "lines": LINE_LISTS,
        "shipment": st.integers(1, 3),
        "includes_shipping": st.booleans(),
        "amount_minor": st.integers(-2_000, 3_000),
        "number": st.sampled_from("1234"),
        "invoice": st.sampled_from("12"),
    },
)
EVENT_SEQUENCES = st.lists(
    st.tuples(st.sampled_from(OrderSide), st.sampled_from(OrderEventKind), RANDOM_FIELDS), max_size=14
)
HAPPY_PATH = [
    (BY_BUYER, OrderEventKind.REQUEST_QUOTE),
    (BY_SELLER, OrderEventKind.QUOTE),
    (BY_BUYER, OrderEventKind.PLACE_ORDER),
    (BY_SELLER, OrderEventKind.ACCEPT),
]


@FAST_SETTINGS
@given(st.sampled_from([1, 3, 4, 4, 4]), EVENT_SEQUENCES)
def test_random_events_keep_invariants_and_match_reference(prefix_length: int, events: list[Any]) -> None:
    order = OrderState(BUYER, SELLER)
    reference = orders.new_order()
    for number, (side, event, random_fields) in enumerate(
        [*((*scripted, {}) for scripted in HAPPY_PATH[:prefix_length]), *events]
    ):
        body = make_event_body(order, event)
        if event is OrderEventKind.QUOTE:
            body |= QUOTE
        elif event is not OrderEventKind.PLACE_ORDER:
            body |= random_fields
        message = make_message(BUYER if side is BY_BUYER else SELLER, body, number=number)
        order = order_reducer.apply_message(order, message)
        try:
            reference = orders.apply_event(reference, side.value, body, message.message_id)
            reason = None
        except RejectionError as error:
            reason = error.reason
        assert order.history[-1].reason == reason, (side, body)
    assert order.status.value == reference["status"]
    assert order.balance_due_minor == orders.amount_owed(reference)
    for line, other in zip(order.lines, reference["lines"], strict=True):
        quantities = {name: getattr(line, name) for name in orders.LINE_COUNTERS}
        assert quantities == {name: other[name] for name in orders.LINE_COUNTERS}
        assert min(quantities.values()) >= 0
        assert line.accepted - line.canceled >= line.fulfilled >= max(line.received, line.returned + line.returning)
        assert (line.unfulfilled >= 0, line.in_transit >= 0, order.get_billable_quantity(line) >= 0) == (
            True,
            True,
            True,
        )
    documents = [(invoice.lines, 1) for invoice in order.invoices] + [
        (credit_note.lines, -1) for credit_note in order.credit_notes
    ]
    for number, line in enumerate(order.lines):
        assert line.invoiced == sum(sign * dict(lines).get(number, 0) for lines, sign in documents)
