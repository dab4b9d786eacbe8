"""Check that a buyer's node confirms a quote automatically only within the buyer's price limit."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.orders.tables.orders import OrderTable
from tests.support import order_environment
from tests.support.order_environment import CUSTOMER, FLOUR, OrderEnvironment
from tests.support.rpc import rpc


@pytest.fixture
def order_env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    environment = order_environment.create_environment(tmp_path)
    yield environment
    environment.net.close()


@pytest.mark.parametrize(
    ("price_limit", "status"),
    [
        ({"max_total_minor": 500, "currency": "EUR"}, "accepted"),
        ({"max_total_minor": 499, "currency": "EUR"}, "quoted"),
        ({"max_total_minor": 500, "currency": "CHF"}, "quoted"),
        ({"max_total_minor": 500, "currency": "EUR", "shipping_method": "by drone"}, "quoted"),
        (None, "quoted"),
    ],
    ids=["within limit", "dearer", "different currency", "different shipping method", "no limit"],
)
def test_quote_is_confirmed_only_within_the_price_limit(
    order_env: OrderEnvironment, price_limit: object, status: str
) -> None:
    order = order_env.buy(("flour", 2), price_limit=price_limit)
    assert order_env.view_order("bert", order)["status"] == status


def test_order_completes_when_offline_seller_returns(order_env: OrderEnvironment) -> None:
    order_env.net.offline.add("anna")
    order = order_env.buy(("flour", 2))
    details = order_env.view_order("bert", order)
    assert (details["status"], [message["error_message"] for message in details["pending_messages"]]) == (
        "requested",
        ["away"],
    )
    order_env.net.offline.clear()
    order_env.net.clock.tick(10)
    order_env.post.deliver_all()
    assert order_env.view_order("bert", order)["status"] == "accepted"


@pytest.mark.parametrize(("days", "status"), [(18, "accepted"), (29, "accepted"), (31, "quoted")])
def test_price_limit_expires(order_env: OrderEnvironment, days: int, status: str) -> None:
    order_env.net.offline.add("anna")
    order = order_env.buy(("flour", 2))
    order_env.net.offline.clear()
    order_env.net.clock.tick(days * 24 * 60)
    order_env.post.retry_now("bert")
    order_env.post.deliver_all()
    details = order_env.view_order("bert", order)
    assert (details["status"], details["next_action"]) == (status, "place_order" if status == "quoted" else "")
    assert ("answered too late" in str(details["warnings"])) == (status == "quoted")


def test_mixed_currencies_are_not_combined(order_env: OrderEnvironment) -> None:
    order_env.net.run_operation(
        "anna",
        rpc(AddListing),
        sku="cheese",
        listing=FLOUR | {"currency": "CHF"},
        quantity_milli=5_000,
    )
    details = order_env.view_order("bert", order_env.buy(("flour", 1), ("cheese", 1)))
    assert (details["status"], details["quote"]["unavailable"]) == ("quoted", [["cheese", "other_currency"]])


def test_customer_details_are_sent_only_with_the_order(order_env: OrderEnvironment) -> None:
    order = order_env.buy(("flour", 1), price_limit=None)
    assert order_env.view_order("anna", order)["customer"] == {}
    order_env.send_event("bert", order, "place_order", shipping_method=1)
    assert order_env.view_order("anna", order)["customer"] == {"name": CUSTOMER["name"]}, (
        "pickup orders need no address"
    )
    stored_limit = order_env.net["bert"].context.database.read(
        lambda tx: tx.table(OrderTable).get_price_limit(bytes.fromhex(order))
    )
    assert stored_limit is None


def test_invalid_order_request_is_rejected(order_env: OrderEnvironment) -> None:
    with pytest.raises(InvalidInputError, match="Cannot place this order"):
        order_env.buy(("flour", 0))
    with pytest.raises(InvalidInputError, match="Invalid request"):
        order_env.buy(("flour", 1), customer={"name": 7})
    with pytest.raises(InvalidInputError, match="'XX' is not a country code"):
        order_env.buy(("flour", 1), customer={"shipping_address": {"country": "XX"}})
