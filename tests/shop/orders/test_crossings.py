"""A buyer cancels while the seller, whose node is off, changes the same order."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.shop.orders.automatic_texts import CANCELED_BY_BOTH, CANCELED_TOO_LATE, CANCELLATION_CROSSED
from tests.shop.orders.amending import amend, pick_up, stock_shop
from tests.support.order_environment import OrderEnvironment, create_environment


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    env = create_environment(tmp_path)
    stock_shop(env)
    yield env
    env.net.close()


@pytest.fixture
def old_rules(shop: OrderEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(type(shop.net["anna"].context.require_state()), "rules_version", property(lambda _: 1))


def cross(shop: OrderEnvironment, canceled: int, action: str, quantity: int | str, sku: str = "MILK") -> Any:
    """Return the buyer's view of an order of ten, after their cancellation has crossed the seller's action."""
    order = pick_up(shop, (sku, 10))
    shop.post.is_lost = lambda source, target: True
    shop.send_event("bert", order, "cancel", lines=[[0, canceled]])
    if action == "amend":
        amend(shop, order, (sku, quantity))
    else:
        shop.send_event("anna", order, action, lines=[[0, quantity]])
    return reconnect(shop, order)


def reconnect(shop: OrderEnvironment, order: str) -> Any:
    shop.post.is_lost = lambda source, target: False
    for name in ("bert", "anna"):
        shop.post.retry_now(name)
    shop.post.deliver_all()
    return shop.view_order("bert", order)


@pytest.mark.usefixtures("old_rules")
@pytest.mark.parametrize("action", ["amend", "cancel"])
def test_reduction_by_both_sides_counts_once(shop: OrderEnvironment, action: str) -> None:
    view = cross(shop, 4, action, 6 if action == "amend" else 4)
    view = shop.send_event("bert", view["id"], "accept_amendment", amendment=view["pending_amendment"]["id"])
    assert view["total"]["minor"] == 6 * 175


@pytest.mark.usefixtures("old_rules")
@pytest.mark.parametrize(
    ("canceled", "action", "quantity", "sku", "total_minor", "text"),
    [
        (4, "shipment", 8, "MILK", 8 * 175, CANCELLATION_CROSSED),
        (4, "shipment", 10, "MILK", 10 * 175, CANCELED_TOO_LATE),
        (4, "shipment", 6, "MILK", 6 * 175, ""),
        (8, "amend", 6, "MILK", 2 * 175, CANCELLATION_CROSSED),
        (10, "amend", "10.4", "CHEESE", 0, CANCELLATION_CROSSED),
    ],
)
def test_buyer_gets_no_more_than_they_want_unless_it_has_left(
    shop: OrderEnvironment, canceled: int, action: str, quantity: int | str, sku: str, total_minor: int, text: str
) -> None:
    view = cross(shop, canceled, action, quantity, sku)
    assert (view["total"]["minor"], view["history"][-1]["text"]) == (total_minor, text)
    assert view["pending_amendment"] is None


@pytest.mark.usefixtures("old_rules")
def test_order_that_cannot_be_repaired_is_explained_to_both_sides(shop: OrderEnvironment) -> None:
    order = cross(shop, 5, "cancel", 5)["id"]
    for name in ("anna", "bert"):
        view = shop.view_order(name, order)
        assert (view["status"], view["history"][-1]["text"]) == ("canceled", CANCELED_BY_BOTH)


@pytest.mark.usefixtures("old_rules")
def test_second_cancellation_keeps_the_repair_of_the_first(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("MILK", 10))
    shop.post.is_lost = lambda source, target: source == "anna"
    amend(shop, order, ("MILK", 6))
    for _ in range(2):
        shop.send_event("bert", order, "cancel", lines=[[0, 2]])
    view = reconnect(shop, order)
    view = shop.send_event("bert", order, "accept_amendment", amendment=view["pending_amendment"]["id"])
    assert view["total"]["minor"] == 6 * 175


@pytest.mark.parametrize(
    ("canceled", "action", "quantity", "sku", "total_minor", "text"),
    [
        (5, "cancel", 5, "MILK", 5 * 175, ""),
        (4, "amend", 4, "MILK", 4 * 175, ""),
        (8, "amend", 6, "MILK", 2 * 175, ""),
        (4, "shipment", 8, "MILK", 8 * 175, CANCELED_TOO_LATE),
        (10, "amend", "10.4", "CHEESE", 0, ""),
    ],
)
def test_stated_remainder_needs_no_repair(
    shop: OrderEnvironment, canceled: int, action: str, quantity: int | str, sku: str, total_minor: int, text: str
) -> None:
    view = cross(shop, canceled, action, quantity, sku)
    assert (view["total"]["minor"], view["history"][-1]["text"], view["pending_amendment"]) == (total_minor, text, None)
    assert shop.view_order("anna", view["id"])["total"] == view["total"]


def test_buyer_can_neither_cancel_too_much_nor_enter_the_remainder(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("MILK", 10))
    with pytest.raises(InvalidInputError, match="11 exceeds"):
        shop.send_event("bert", order, "cancel", lines=[[0, 11]])
    with pytest.raises(InvalidInputError, match="unknown field"):
        shop.send_event("bert", order, "cancel", remaining=[[0, 5]])
