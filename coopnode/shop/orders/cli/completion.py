"""Shell completion of orders."""

from __future__ import annotations

from coopnode.node.cli.rpc_client import RpcClient
from coopnode.shop.orders.rpc_schemas import ListOrders


def list_orders(client: RpcClient, typed: str) -> dict[str, str]:
    """Return the numbers of sales and purchases with their titles, starting with those that need action."""
    pages = (client.execute(ListOrders(side=side, query=typed)) for side in ("seller", "buyer"))
    return {order.number: order.title for page in pages for order in page.orders if order.number}
