"""What a buyer's cancellation costs them after the seller has run short."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.sending import send_event
from tests.shop.orders.amending import add_code, amend, pick_up, stock_shop
from tests.support.order_environment import OrderEnvironment, create_environment


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    env = create_environment(tmp_path)
    stock_shop(env)
    yield env
    env.net.close()


def withdraw(shop: OrderEnvironment, order: str, **fields: Any) -> None:
    def send(mailbox: MessageBox) -> None:
        state = load_order(mailbox.tx, bytes.fromhex(order))
        send_event(mailbox, state, OrderSide.BUYER, {"event": "withdraw", **fields})

    context = shop.net["bert"].context
    context.write(lambda tx: send(MessageBox(tx, context)))
    shop.post.deliver_all()


def get_proposed_total(shop: OrderEnvironment, order: str) -> int | None:
    pending = shop.view_order("bert", order)["pending_amendment"]
    return pending and int(pending["total"]["after"]["minor"])


@pytest.mark.parametrize("is_short", [True, False])
@pytest.mark.parametrize("fields", [{}, {"lines": [[0, 1]]}])
def test_withdrawal_from_shipped_goods_changes_no_price(
    shop: OrderEnvironment, fields: dict[str, Any], is_short: bool
) -> None:
    order = shop.buy(("flour", 5), data={"discount_key": add_code(shop, amount="2", minimum="12")})
    if is_short:
        shop.send_event("anna", order, "cancel", lines=[[0, 1]])
    total = shop.send_event("anna", order, "shipment", status="shipped")["total"]
    withdraw(shop, order, **fields)
    assert get_proposed_total(shop, order) is None
    assert shop.view_order("bert", order)["total"] == total


def test_withdrawal_from_a_partly_shipped_order_changes_no_price(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("TILE", 10))
    shop.send_event("anna", order, "shipment", status="ready", lines=[[0, 5]])
    withdraw(shop, order)
    assert get_proposed_total(shop, order) is None


@pytest.mark.parametrize("is_amended", [False, True])
@pytest.mark.parametrize(("canceled", "total_minor"), [(1, None), (2, 2 * 250)])
def test_shortage_counts_toward_the_minimum_of_a_code(
    shop: OrderEnvironment, canceled: int, total_minor: int | None, is_amended: bool
) -> None:
    order = shop.buy(("flour", 6), data={"discount_key": add_code(shop, amount="2", minimum="12")})
    if is_amended:
        amend(shop, order, ("flour", 4))
    else:
        shop.send_event("anna", order, "cancel", lines=[[0, 2]])
    fee_minor = shop.view_order("bert", order)["shipping_method"]["fee"]["minor"]
    shop.send_event("bert", order, "cancel", lines=[[0, canceled]])
    assert get_proposed_total(shop, order) == (total_minor and total_minor + fee_minor)


@pytest.mark.parametrize(("canceled", "total_minor"), [(2, None), (3, 7 * 400)])
def test_shortage_counts_toward_a_quantity_price(
    shop: OrderEnvironment, canceled: int, total_minor: int | None
) -> None:
    order = pick_up(shop, ("TILE", 12))
    shop.send_event("anna", order, "cancel", lines=[[0, 2]])
    shop.send_event("bert", order, "cancel", lines=[[0, canceled]])
    assert get_proposed_total(shop, order) == total_minor


@pytest.mark.parametrize(("canceled", "total_minor"), [(1, None), (2, 7 * 1_190 + 595)])
def test_shortage_counts_toward_free_shipping(shop: OrderEnvironment, canceled: int, total_minor: int | None) -> None:
    order = shop.buy(("PAN", 10))
    shop.send_event("anna", order, "cancel", lines=[[0, 1]])
    shop.send_event("bert", order, "cancel", lines=[[0, canceled]])
    assert get_proposed_total(shop, order) == total_minor


def test_buyer_cancels_a_fraction_only_of_measured_goods(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("PAN", 1), ("CHEESE", 1))
    with pytest.raises(InvalidInputError, match="whole units"):
        shop.send_event("bert", order, "cancel", lines=[[0, "0.5"]])
    assert shop.send_event("bert", order, "cancel", lines=[[1, "0.5"]])["total"]["minor"] == 1_190 + 1_245
