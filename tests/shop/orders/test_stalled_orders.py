"""A guest checks out while the seller's node is off, and the goods change before it answers."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.node.inventory.rpc_schemas import AddListing, SetStock
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND
from coopnode.shop.orders.buyer_automation import GUEST_SEAT, PriceLimit, request_quote
from coopnode.shop.orders.rpc_schemas import HonorPrice
from tests.support.order_environment import FLOUR, OrderEnvironment, create_environment, run


@pytest.fixture
def env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    environment = create_environment(tmp_path)
    yield environment
    environment.net.close()


def check_out(env: OrderEnvironment, *, minutes: int = 60, stock_milli: int = 50_000, **listing: Any) -> str:
    """Order three bags for 7.50 EUR, which cost more when the request arrives."""
    run(env, AddListing, sku="rye", listing=FLOUR | {"price_minor": 301} | listing, quantity_milli=stock_milli)
    site = env.net["bert"].context
    guest = {"name": "Gil", "phone": "0761 123"}
    arguments: Any = env.net["anna"].member_id, [("rye", 3)], {}, guest, bytes(32)
    limit = PriceLimit(750, "EUR", "pick-up")
    order = site.write(lambda tx: request_quote(MessageBox(tx, site), *arguments, seat=GUEST_SEAT, price_limit=limit))
    env.net.clock.tick(minutes)
    env.post.deliver_all()
    return order.hex()


@pytest.mark.parametrize("listing", [{}, {"tax_included": False}, {"deposit_minor": 15}])
def test_seller_honors_the_agreed_total(env: OrderEnvironment, listing: dict[str, Any]) -> None:
    order = check_out(env, **listing)
    assert [row["id"] for row in env.list_orders("anna", needs_action=True)["orders"]] == [order]
    env.net.clock.tick(2 * 24 * 60)
    with pytest.raises(InvalidInputError, match="not waiting"):
        run(env, HonorPrice, order=order, total="8")
    run(env, HonorPrice, order=order, total="7.50")
    view = env.view_order("anna", order)
    assert (view["status"], view["total"]["minor"]) == ("accepted", 750)
    assert view["net"]["minor"] == 701  # 7.50 EUR less 7 % tax


def test_goods_sold_meanwhile_are_not_promised(env: OrderEnvironment) -> None:
    order = check_out(env)
    run(env, SetStock, sku="rye", quantity_milli=1_000)
    before = env.view_order("anna", order)["version"]
    with pytest.raises(InvalidInputError, match="no longer allows"):
        run(env, HonorPrice, order=order, total="7.50")
    assert env.view_order("anna", order)["version"] == before


def test_short_order_shows_the_contact_and_expires(env: OrderEnvironment) -> None:
    order = check_out(env, minutes=5, stock_milli=1_000)
    view = env.view_order("anna", order)
    assert (view["customer"]["phone"], view["next_action"], view["expected_total"]) == ("0761 123", "quote", None)
    env.net.clock.tick(32 * 24 * 60)
    seller = env.net["anna"].context
    seller.write(lambda tx: MessageBox(tx, seller).dispatch(ORDER_MESSAGE_KIND, bytes.fromhex(order)))
    assert env.view_order("anna", order)["display_status"] == "expired"


def test_guest_who_sees_the_change_decides_alone(env: OrderEnvironment) -> None:
    view = env.view_order("anna", check_out(env, minutes=0))
    assert (view["customer"], view["next_action"]) == ({}, "")
