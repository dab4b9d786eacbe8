"""Tests for order lists: pending actions, search and unread events."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.shop.orders.rpc_schemas import EraseCustomerData
from tests.support import order_environment
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc

pytestmark = pytest.mark.quick


@pytest.fixture
def order_env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    environment = order_environment.create_environment(tmp_path, auto_accept=False)
    yield environment
    environment.net.close()


def get_pending_action(market: OrderEnvironment) -> str:
    (row,) = market.list_orders("anna")["orders"]
    return str(row["next_action"])


def test_order_shows_the_sellers_next_action(order_env: OrderEnvironment) -> None:
    order = order_env.buy()
    assert get_pending_action(order_env) == "accept"
    order_env.send_event("anna", order, "accept", lines=[[0, 3]])
    assert get_pending_action(order_env) == "shipment"
    order_env.send_event("bert", order, "report_payment", amount_minor=750)
    assert get_pending_action(order_env) == "confirm_payment"
    order_env.send_event("anna", order, "confirm_payment", amount_minor=750)
    order_env.send_event("anna", order, "shipment")
    assert get_pending_action(order_env) == ""
    order_env.send_event("bert", order, "dispute", text="One bag is open.")
    assert get_pending_action(order_env) == "comment"
    order_env.send_event("anna", order, "comment", text="Send it back, please.")
    assert get_pending_action(order_env) == ""
    order_env.send_event("bert", order, "request_return", lines=[[0, 1]], reason="It is open.")
    assert get_pending_action(order_env) == "receive_return"
    order_env.send_event("anna", order, "receive_return", lines=[[0, 1]])
    assert get_pending_action(order_env) == "refund"
    order_env.send_event("anna", order, "refund", amount_minor=250)
    assert get_pending_action(order_env) == ""


def test_orders_are_searchable_by_number_customer_member_and_title(order_env: OrderEnvironment) -> None:
    order = order_env.buy()
    order_env.send_event("anna", order, "accept")
    order_env.net.clock.tick()
    order_env.buy(("salt", 1), customer={"name": "Dora"})
    number = order_env.view_order("anna", order)["number"]
    for text, expected_count in (
        (number, 1),
        ("muster", 1),
        ("BERT", 2),
        ("flour", 1),
        ("salt", 2),
        ("50%", 0),
        ("", 2),
    ):
        assert order_env.list_orders("anna", query=text)["total"] == expected_count, text
    assert [row["customer_name"] for row in order_env.list_orders("anna", status="open", limit=1)["orders"]] == ["Dora"]
    assert order_env.list_orders("anna", status="closed")["total"] == 0
    with pytest.raises(InvalidInputError, match="Unknown status filter"):
        order_env.list_orders("anna", status="nonsense")


def test_customer_data_can_be_erased(order_env: OrderEnvironment) -> None:
    order = order_env.buy()
    with pytest.raises(InvalidInputError, match="Ship or cancel it first"):
        order_env.net.run_operation("anna", rpc(EraseCustomerData), order=order)
    order_env.net.run_operation("anna", rpc(EraseCustomerData), order=order, force=True)
    order_env.send_event("anna", order, "accept")
    assert order_env.view_order("anna", order)["customer"] == {}
    assert order_env.list_orders("anna", query="muster")["total"] == 0


def test_only_counterparty_events_are_unread_and_each_once(order_env: OrderEnvironment) -> None:
    order = order_env.buy()
    order_env.send_event("anna", order, "comment", text="Tomorrow?")
    order_env.send_event("bert", order, "comment", text="Yes.")
    order_env.post.retry_now("bert")
    order_env.post.deliver_all()
    (row,) = order_env.list_orders("anna")["orders"]
    assert row["unread_events"] == ["place_order", "comment"]
    (row,) = order_env.list_orders("bert", side="buyer")["orders"]
    assert row["unread_events"] == ["comment"]


def test_late_event_is_shown_with_the_reason_it_was_ignored(order_env: OrderEnvironment) -> None:
    order = order_env.buy()
    order_env.net.offline.add("bert")
    order_env.send_event("anna", order, "accept")
    order_env.send_event("anna", order, "shipment", carrier="Post")
    details = order_env.view_order("anna", order)
    assert [row["member_name"] for row in details["pending_messages"]] == ["bert", "bert"]
    assert "Not yet delivered to bert (since" in str(
        msgspec.convert(details["pending_messages"][0]["description"], Message)
    )
    order_env.send_event("bert", order, "cancel", reason="Changed my mind")
    order_env.net.offline.clear()
    order_env.post.retry_now("anna")
    order_env.post.retry_now("bert")
    order_env.post.deliver_all()
    last = order_env.view_order("anna", order)["history"][-1]
    assert (last["description"], last["text"], last["rejection_reason"]) == (
        "Canceled",
        "Changed my mind",
        "invalid_transition",
    )
    assert last["rejection_description"].startswith("Ignored: not possible")
    assert order_env.view_order("bert", order)["status"] == "shipped"


def test_amount_defaults_to_the_outstanding_balance(order_env: OrderEnvironment) -> None:
    order = order_env.buy()
    order_env.send_event("anna", order, "accept")
    order_env.send_event("bert", order, "report_payment")
    assert order_env.view_order("anna", order)["reported_paid"]["minor"] == 950
    with pytest.raises(InvalidInputError, match="Nothing is outstanding"):  # Simulates a double submission.
        order_env.send_event("bert", order, "report_payment")
    order_env.send_event("anna", order, "confirm_payment")
    with pytest.raises(InvalidInputError, match="Nothing is outstanding"):
        order_env.send_event("anna", order, "refund")
    order_env.send_event("anna", order, "cancel", lines=[[1, 2]])
    order_env.send_event("anna", order, "refund")
    details = order_env.view_order("bert", order)
    assert (details["refunded"]["minor"], details["balance_due"]["minor"]) == (200, 0)
