"""Tests for automatic quoting and order acceptance on the seller's node."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from msgspec.structs import replace

from coopnode.node.inventory.rpc_schemas import AddListing, SetStock
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.messaging.messages import DirectMessage
from coopnode.shop.orders.handlers import HANDLERS
from coopnode.shop.orders.seller_automation import QUOTE_TTL_MS
from tests.support import order_environment
from tests.support.order_environment import FLOUR, OrderEnvironment
from tests.support.rpc import rpc

pytestmark = pytest.mark.quick


MINUTE_MS = 60_000


@pytest.fixture
def order_env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    environment = order_environment.create_environment(tmp_path)
    yield environment
    environment.net.close()


def raise_flour_price(market: OrderEnvironment) -> None:
    market.net.run_operation("anna", rpc(AddListing), sku="flour", listing=FLOUR | {"price_minor": 300})


def test_expired_quote_is_requoted_if_the_price_changed(order_env: OrderEnvironment) -> None:
    order = order_env.buy(("flour", 2), price_limit=None)
    raise_flour_price(order_env)
    order_env.net.clock.tick(QUOTE_TTL_MS / MINUTE_MS + 1)
    order_env.send_event("bert", order, "place_order")
    details = order_env.view_order("bert", order)
    assert (details["status"], details["total"]["minor"]) == ("quoted", 600)
    order_env.send_event("bert", order, "place_order")
    assert order_env.view_order("bert", order)["status"] == "accepted"


def test_valid_quote_is_honored_despite_a_price_change(order_env: OrderEnvironment) -> None:
    order = order_env.buy(("flour", 2), price_limit=None)
    raise_flour_price(order_env)
    order_env.send_event("bert", order, "place_order")
    details = order_env.view_order("bert", order)
    assert (details["status"], details["total"]["minor"]) == ("accepted", 500)


def test_expired_quote_is_accepted_if_nothing_changed(order_env: OrderEnvironment) -> None:
    order = order_env.buy(("flour", 2), price_limit=None)
    order_env.net.clock.tick(QUOTE_TTL_MS / MINUTE_MS + 1)
    order_env.send_event("bert", order, "place_order")
    assert order_env.view_order("bert", order)["status"] == "accepted"


@pytest.mark.parametrize(
    ("left_milli", "meanwhile", "status", "flour"),
    [
        (0, "", "accepted", 0),
        (2_000, "", "ordered", 2),  # An unpaid order for all that is left waits for the seller.
        (2_000, "restock", "accepted", 2),
        (2_000, "price rise", "quoted", 2),
    ],
)
def test_short_quote_is_approved_once_after_it_has_expired(
    order_env: OrderEnvironment, left_milli: int, meanwhile: str, status: str, flour: int
) -> None:
    order_env.net.run_operation("anna", rpc(AddListing), sku="rye", listing=FLOUR, quantity_milli=9_000)
    order_env.net.run_operation("anna", rpc(SetStock), sku="flour", quantity_milli=left_milli)
    order = order_env.buy(("flour", 3), ("rye", 1))
    if meanwhile == "restock":
        order_env.net.run_operation("anna", rpc(SetStock), sku="flour", quantity_milli=9_000)
    elif meanwhile == "price rise":
        raise_flour_price(order_env)
    order_env.net.clock.tick(QUOTE_TTL_MS / MINUTE_MS + 1)
    order_env.send_event("bert", order, "place_order")
    details = order_env.view_order("bert", order)
    assert details["status"] == status
    assert sum(line["quantity"] for line in details["lines"] if line["sku"] == "flour") == flour


def test_insufficient_stock_is_quoted_at_the_available_quantity(order_env: OrderEnvironment) -> None:
    order_env.net.run_operation("anna", rpc(SetStock), sku="flour", quantity_milli=2_000)
    details = order_env.view_order("bert", order_env.buy(("flour", 3)))
    assert details["status"] == "quoted", "the buyer has not agreed to a lower quantity"
    assert (details["lines"][0]["quantity"], details["quote"]["unavailable"]) == (2, [["flour", "limited_stock"]])


@pytest.mark.parametrize("days", [-1, 1])
def test_clock_skew_of_a_day_has_no_effect(order_env: OrderEnvironment, days: int) -> None:
    """Only the seller's clock determines whether a quote has expired."""
    order_env.net.stop("bert")
    clock = type(order_env.net.clock)(order_env.net.clock.now_us)
    clock.tick(days * 24 * 60)
    order_env.net.start("bert", clock)
    order_env.net.connect("bert")
    order = order_env.buy(("flour", 2))
    assert order_env.view_order("anna", order)["status"] == order_env.view_order("bert", order)["status"] == "accepted"
    slow = order_env.buy(("flour", 2), price_limit=None)
    order_env.send_event("bert", slow, "place_order")
    assert order_env.view_order("bert", slow)["status"] == "accepted"


def test_order_with_a_full_thread_does_not_block_others(
    order_env: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    handler = HANDLERS["order"]
    with monkeypatch.context() as patch:
        patch.setattr(MessageBox, "can_auto_reply_in", lambda *_: False)  # so that both requests are deferred
        full = order_env.buy(("flour", 1))
        other = order_env.buy(("salt", 1))
    assert [order_env.view_order("anna", order)["status"] for order in (full, other)] == ["requested"] * 2

    def check(message: DirectMessage, first: DirectMessage | None) -> None:
        if message.thread_id.hex() == full:
            raise ProtocolError(RejectionReason.QUOTA, "the thread is full")
        handler.validate(message, first)

    monkeypatch.setitem(HANDLERS, "order", replace(handler, validate=check))
    order_env.net.clock.tick(1)
    order_env.post.run_maintenance()
    order_env.post.deliver_all()
    assert [order_env.view_order("bert", order)["status"] for order in (full, other)] == ["requested", "accepted"]
