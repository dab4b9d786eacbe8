"""Orders between node processes over HTTP, with nodes that are offline, killed or unreachable."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import NodeError
from tests.e2e.conftest import ShopFactory
from tests.e2e.shop_process import ShopProcess, create_coop, wait_for_sync, wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.slow, pytest.mark.timeout(300)]
INITIAL_STOCK = 40


def add_stock(shop: ShopProcess) -> None:
    listing = {"title": f"Flour of {shop.home.name}", "price_minor": 250, "currency": "EUR", "tax_bp": 700}
    shop.rpc("stock.add", sku="flour", listing=listing, quantity_milli=INITIAL_STOCK * 1_000)


def get_stock_quantity(shop: ShopProcess) -> int:
    return int(shop.rpc("stock.show", sku="flour")["quantity"])


def place_order(buyer: ShopProcess, seller: str, quantity: int = 1) -> str:
    """Order from the member with the given ID and return the thread ID."""
    price_limit = {"max_total_minor": quantity * 250, "currency": "EUR"}
    order = buyer.rpc(
        "order.buy", member=seller, items=[["flour", quantity]], customer={"name": "B"}, price_limit=price_limit
    )
    return str(order["id"])


def get_order(shop: ShopProcess, order: str) -> Any:
    """Return this node's view of an order, or {} if the order is unknown to it."""
    try:
        return shop.rpc("order.show", order=order)
    except NodeError:
        return {}


def wait_for_relays(shops: list[ShopProcess], number: int = 2) -> None:
    """Wait until every node has chosen its relays and all nodes have synced."""
    wait_until(lambda: all(len(shop.rpc("outbox.list")["relays"]) == number for shop in shops), "all to have relays")
    wait_for_sync(shops)


def wait_for_order_sync(buyer: ShopProcess, seller: ShopProcess, order: str, status: str = "accepted") -> None:
    """Wait until both parties have the same messages and status for an order, with nothing left to send."""

    def is_synced() -> bool:
        buyer_view = get_order(buyer, order)
        seller_view = get_order(seller, order)
        if not buyer_view or not seller_view or not buyer_view["status"] == seller_view["status"] == status:
            return False
        messages = [[entry["message_id"] for entry in side["history"]] for side in (buyer_view, seller_view)]
        return messages[0] == messages[1] and not buyer_view["pending_messages"] and not seller_view["pending_messages"]

    wait_until(is_synced, f"both sides to agree on {order[:8]}", 120)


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
