"""Orders between node processes over HTTP, with nodes that are offline, killed or unreachable."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.e2e.conftest import ShopFactory
from tests.e2e.orders import (
    INITIAL_STOCK,
    add_stock,
    get_order,
    get_stock_quantity,
    place_order,
    wait_for_order_sync,
    wait_for_relays,
)
from tests.e2e.shop_process import ShopProcess, create_coop, wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]


def test_order_reaches_offline_seller_and_survives_buyer_crash(
    start_shop: Callable[[str], ShopProcess],
) -> None:
    """Buyer and seller are never online together until the relay holds a message for them."""
    seller, buyer, _ = shops = [start_shop(name) for name in ("anna", "bert", "cora")]
    create_coop(shops)
    add_stock(seller)
    wait_for_relays(shops)
    member = seller.rpc("status")["member"]
    seller.stop()
    order = place_order(buyer, member, quantity=3)
    wait_until(
        lambda: any(message["relay_count"] for message in get_order(buyer, order)["pending_messages"]),
        "a relay to store the message",
    )
    buyer.kill()
    seller.start()
    wait_until(lambda: get_order(seller, order).get("status") == "quoted", "the seller to send a quote")
    seller.kill()
    buyer.start()
    seller.start()
    wait_for_order_sync(buyer, seller, order)
    assert get_stock_quantity(seller) == INITIAL_STOCK - 3


def test_crashes_neither_lose_nor_duplicate_orders(start_shop: Callable[[str], ShopProcess]) -> None:
    seller, buyer, _ = shops = [start_shop(name) for name in ("anna", "bert", "cora")]
    create_coop(shops)
    add_stock(seller)
    wait_for_relays(shops)
    member = seller.rpc("status")["member"]
    orders = []
    for victim in (seller, buyer, seller, buyer):
        orders += [place_order(buyer, member) for _ in range(3)]
        victim.kill()
        victim.start()
    for order in orders:
        wait_for_order_sync(buyer, seller, order)
    assert get_stock_quantity(seller) == INITIAL_STOCK - len(orders)
    assert len({get_order(seller, order)["number"] for order in orders}) == len(orders)


def test_two_unreachable_nodes_trade_through_relay(start_proxied_shops: ShopFactory) -> None:
    """Without circuits, messages go to a message relay, to which the recipient keeps a connection open."""
    shops = start_proxied_shops("anna", "bert", "cora", hidden=("bert", "cora"), circuit_relay=False)
    create_coop(shops)
    _, seller, buyer = shops
    add_stock(seller)
    wait_for_relays([seller, buyer], 1)
    order = place_order(buyer, seller.rpc("status")["member"], quantity=2)
    wait_for_order_sync(buyer, seller, order)
    seller.rpc("order.submit_action", order=order, action="shipment")
    wait_for_order_sync(buyer, seller, order, "shipped")
    assert get_stock_quantity(seller) == INITIAL_STOCK - 2


@pytest.mark.on_file
def test_buyer_restored_from_old_copy_recovers_orders(start_shop: Callable[[str], ShopProcess], tmp_path: Path) -> None:
    """The buyer has published nothing since the copy, so only its peers can detect the rollback."""
    seller, buyer, third = shops = [start_shop(name) for name in ("anna", "bert", "cora")]
    create_coop(shops)
    add_stock(seller)
    wait_for_relays(shops)
    buyer.stop()
    shutil.copytree(buyer.home, tmp_path / "backup")
    buyer.start()
    order = place_order(buyer, seller.rpc("status")["member"], quantity=4)
    wait_for_order_sync(buyer, seller, order)
    wait_until(
        lambda: buyer.query_count("SELECT count(*) FROM meta WHERE name = 'last_counted_message'"),
        "the message count to be recorded",
    )
    for shop in (seller, third):
        shop.cli("sync")  # Normally runs every 30 seconds.
    buyer.stop()
    shutil.rmtree(buyer.home)
    shutil.copytree(tmp_path / "backup", buyer.home)
    buyer.start()
    wait_for_order_sync(buyer, seller, order)
    assert get_stock_quantity(seller) == INITIAL_STOCK - 4
