"""Place orders between node processes and wait for their delivery."""

from __future__ import annotations

from typing import Any

from coopnode.common.errors import NodeError
from tests.e2e.shop_process import ShopProcess, wait_for_sync, wait_until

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
