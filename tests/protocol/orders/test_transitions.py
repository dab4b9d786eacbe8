"""Order state transitions, checked against the table in the specification."""

from __future__ import annotations

import re
from itertools import product

import pytest

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.orders import transitions
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.transitions import TRANSITIONS, OrderSide, OrderStatus, StatusRule
from tests.conformance import spec
from tests.protocol.builders import raises_rejection

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(("side", "event", "status"), list(product(OrderSide, OrderEventKind, OrderStatus)))
def test_only_listed_transitions_are_allowed(side: OrderSide, event: OrderEventKind, status: OrderStatus) -> None:
    transition = TRANSITIONS.get((side, event))
    if transition is not None and status in transition.allowed:
        assert transitions.get_next_status(side, event, status) is transition.target
        assert event in transitions.get_allowed_events(side, status)
    else:
        with raises_rejection(RejectionReason.INVALID_TRANSITION):
            transitions.get_next_status(side, event, status)
        assert event not in transitions.get_allowed_events(side, status)


def test_every_event_belongs_to_a_party() -> None:
    assert {event for _, event in TRANSITIONS} == set(OrderEventKind)
    both = {event for event in OrderEventKind if all((side, event) in TRANSITIONS for side in OrderSide)}
    assert both == {OrderEventKind.CANCEL, OrderEventKind.REJECT_AMENDMENT, OrderEventKind.COMMENT}


def test_order_starts_with_buyers_quote_request() -> None:
    assert transitions.get_allowed_events(OrderSide.BUYER, OrderStatus.NEW) == {OrderEventKind.REQUEST_QUOTE}
    assert not transitions.get_allowed_events(OrderSide.SELLER, OrderStatus.NEW)


def test_transition_table_matches_spec() -> None:
    section = spec.read_section("core.md", "State transitions")
    groups = {
        name.lower(): re.findall(r"`(\w+)`", statuses)
        for name, statuses in re.findall(r"\*(\w+)\* (?:stands )?for ([^;.]+)", section)
    }
    documented = []
    for document in ("core.md", "orders.md"):
        for events, allowed, target in spec.read_table(document, "State transitions"):
            statuses = {status for word in re.findall(r"\w+", allowed) for status in groups.get(word, [word])}
            documented += [(side, event, statuses, target) for side, event in re.findall(r"(\w+) `(\w+)", events)]
    target_labels = {StatusRule.UNCHANGED: "unchanged", StatusRule.FROM_QUANTITIES: "derived"}
    assert sorted(documented) == sorted(
        (
            side.value,
            event.value,
            {status.value for status in transition.allowed},
            target_labels[transition.target] if isinstance(transition.target, StatusRule) else transition.target.value,
        )
        for (side, event), transition in TRANSITIONS.items()
    )
    assert re.search(r"`invalid_transition`", section)
