"""Tests for stock reservations: stock is reserved by quotes, deducted on sale and never oversold."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.node.inventory.rpc_schemas import ListInventory, SetStock
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders import buyer_automation, reservations
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.reservations import RESERVATION_COOLDOWN_MS, RESERVATION_TTL_MS
from tests.support import order_environment
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc

pytestmark = pytest.mark.quick


MINUTE_MS = 60_000


@pytest.fixture
def order_env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    """Return a co-op with one unit of flour in stock."""
    environment = order_environment.create_environment(tmp_path)
    set_flour_stock(environment, 1)
    yield environment
    environment.net.close()


def set_flour_stock(market: OrderEnvironment, quantity: int) -> None:
    market.net.run_operation("anna", rpc(SetStock), sku="flour", quantity_milli=quantity * 1_000)


def get_flour_stock(market: OrderEnvironment) -> str:
    (product,) = [
        item for item in market.net.run_operation("anna", rpc(ListInventory))["listings"] if item["sku"] == "flour"
    ]
    return str(product["quantity"])


def test_first_of_two_buyers_gets_the_last_unit(order_env: OrderEnvironment) -> None:
    first = order_env.buy(("flour", 1))
    second = order_env.buy(("flour", 1))
    assert [order_env.view_order("bert", item)["status"] for item in (first, second)] == ["accepted", "rejected"]
    assert get_flour_stock(order_env) == "0"


def test_quote_reserves_the_last_unit(order_env: OrderEnvironment) -> None:
    quoted_order = order_env.buy(("flour", 1), price_limit=None)
    assert order_env.view_order("bert", order_env.buy(("flour", 1)))["status"] == "rejected"
    order_env.send_event("bert", quoted_order, "place_order")
    assert order_env.view_order("bert", quoted_order)["status"] == "accepted"


def test_without_reservations_the_slower_buyer_is_rejected(
    order_env: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Control test: even without reservations, the unit is not sold twice."""
    monkeypatch.setattr(reservations, "reserve_for_quote", lambda *_: None)
    quoted_order = order_env.buy(("flour", 1), price_limit=None)
    assert order_env.view_order("bert", order_env.buy(("flour", 1)))["status"] == "accepted"
    order_env.send_event("bert", quoted_order, "place_order")
    assert (order_env.view_order("bert", quoted_order)["status"], get_flour_stock(order_env)) == ("rejected", "0")


def test_expired_reservation_is_released(order_env: OrderEnvironment) -> None:
    slow = order_env.buy(("flour", 1), price_limit=None)
    order_env.net.clock.tick(RESERVATION_TTL_MS / MINUTE_MS)
    quick = order_env.buy(("flour", 1))
    order_env.send_event("bert", slow, "place_order")
    assert [order_env.view_order("bert", item)["status"] for item in (quick, slow)] == ["accepted", "rejected"]


def test_quotes_cannot_reserve_all_stock(order_env: OrderEnvironment) -> None:
    set_flour_stock(order_env, 10)
    reserved_until = [
        order_env.view_order("bert", order_env.buy(("flour", quantity), price_limit=None))["quote"]["reserved_until_ms"]
        for quantity in (10, 5, 1)
    ]
    assert [item is not None for item in reserved_until] == [False, True, False], (
        "quotes can reserve at most half of the stock in total"
    )
    order = order_env.buy(("flour", 5))
    assert order_env.send_event("anna", order, "confirm_payment")["status"] == "accepted"


def test_without_the_cap_one_quote_reserves_all_stock(
    order_env: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Control test for the cap on reservations."""

    def always_reserve(_tx: object, terms: SellerTerms, *_: object) -> int:
        return terms.now_ms + RESERVATION_TTL_MS

    monkeypatch.setattr(reservations, "reserve_for_quote", always_reserve)
    set_flour_stock(order_env, 10)
    order_env.buy(("flour", 10), price_limit=None)
    assert order_env.view_order("bert", order_env.buy(("flour", 1)))["status"] == "rejected"


def test_expired_reservation_can_be_renewed_only_after_cooldown(order_env: OrderEnvironment) -> None:
    """Otherwise three requests an hour would block the last unit indefinitely."""

    def is_reserved(order: str) -> bool:
        return order_env.view_order("bert", order)["quote"]["reserved_until_ms"] is not None

    first = order_env.buy(("flour", 1), price_limit=None)
    until_ms = order_env.view_order("bert", first)["quote"]["reserved_until_ms"]
    order_env.net.clock.tick(RESERVATION_TTL_MS / MINUTE_MS / 2)
    order_env.net.run_operation("bert", repeat_quote_request, first)
    order_env.post.deliver_all()
    assert order_env.view_order("bert", first)["quote"]["reserved_until_ms"] == until_ms, (
        "repeating the request must not extend the reservation"
    )
    order_env.net.clock.tick(RESERVATION_TTL_MS / MINUTE_MS / 2)
    assert not is_reserved(order_env.buy(("flour", 1), price_limit=None))
    order_env.net.clock.tick(RESERVATION_COOLDOWN_MS / MINUTE_MS)
    order_env.post.run_maintenance()
    assert is_reserved(order_env.buy(("flour", 1), price_limit=None))


def test_completed_order_has_no_reservation_cooldown(order_env: OrderEnvironment) -> None:
    set_flour_stock(order_env, 9)
    for _ in range(2):
        quoted_order = order_env.buy(("flour", 1), price_limit=None)
        assert order_env.view_order("bert", quoted_order)["quote"]["reserved_until_ms"]
        order_env.send_event("bert", quoted_order, "place_order")
        order_env.net.clock.tick(RESERVATION_TTL_MS / MINUTE_MS)


def repeat_quote_request(tx: Transaction, context: NodeContext, order: str) -> None:
    box = MessageBox(tx, context)
    thread_id = bytes.fromhex(order)
    first = load_thread(box.tx, thread_id).first_message
    assert first is not None
    box.send(first.kind, first.body, thread_id=thread_id, to=first.recipients)


def test_cancelled_and_returned_items_are_restocked_once(order_env: OrderEnvironment) -> None:
    set_flour_stock(order_env, 5)
    order = order_env.buy(("flour", 5))
    order_env.send_event("anna", order, "accept")
    assert get_flour_stock(order_env) == "0"
    order_env.send_event("bert", order, "cancel", lines=[[0, 2]])
    assert get_flour_stock(order_env) == "2"
    order_env.send_event("anna", order, "shipment")
    order_env.send_event("bert", order, "request_return", lines=[[0, 1]], reason="open")
    assert get_flour_stock(order_env) == "2", "the return has not been received yet"
    order_env.send_event("anna", order, "receive_return", lines=[[0, 1]])
    order_env.post.run_maintenance()
    assert get_flour_stock(order_env) == "3"


def test_order_awaiting_acceptance_keeps_its_reservation(tmp_path: Path) -> None:
    market = order_environment.create_environment(tmp_path / "by hand", auto_accept=False)
    set_flour_stock(market, 1)
    pending_order = market.buy(("flour", 1))
    market.net.clock.tick(3 * RESERVATION_TTL_MS / MINUTE_MS)
    assert market.view_order("bert", market.buy(("flour", 1)))["status"] == "rejected"
    market.send_event("anna", pending_order, "accept")
    assert (market.view_order("bert", pending_order)["status"], get_flour_stock(market)) == ("accepted", "0")
    market.net.close()


def test_seller_cannot_accept_more_than_is_in_stock(tmp_path: Path) -> None:
    market = order_environment.create_environment(tmp_path / "by hand", auto_accept=False)
    order = market.buy(("flour", 3))
    set_flour_stock(market, 2)
    with pytest.raises(Exception, match="Only 2 of 'Flour 1 kg' left in stock"):
        market.send_event("anna", order, "accept")
    market.send_event("anna", order, "accept", lines=[[0, 2]])
    assert get_flour_stock(market) == "0"
    market.net.close()


def test_guest_and_member_cannot_both_get_the_last_unit(order_env: OrderEnvironment) -> None:
    """The same rules apply although both sides of the guest's order are on one node."""
    context = order_env.net["anna"].context

    def order_as_guest(tx: Transaction, _: NodeContext) -> bytes:
        box = MessageBox(tx, context)
        agreed = PriceLimit(1_000, "EUR")
        return buyer_automation.request_quote(
            box,
            context.member_id,
            [("flour", 1)],
            {},
            {},
            bytes(16),
            seat=buyer_automation.GUEST_SEAT,
            price_limit=agreed,
        )

    guest_order = order_env.net.run_operation("anna", order_as_guest)
    member_order = order_env.buy(("flour", 1))
    assert order_env.view_order("anna", guest_order.hex())["status"] == "accepted"
    assert order_env.view_order("bert", member_order)["status"] == "rejected"
    assert get_flour_stock(order_env) == "0"
