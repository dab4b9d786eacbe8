"""The orders in `coopnode status --watch`."""

from __future__ import annotations

from coopnode.node.cli.live_view import MAX_DETAILS
from coopnode.node.cli.rpc_client import RpcClient
from coopnode.shop.orders.descriptions import get_status_label
from coopnode.shop.orders.rpc_schemas import ListOrders, OrderSummary


def list_latest_sales(client: RpcClient) -> list[str]:
    """Return a line for each of the newest orders."""
    page = client.execute(ListOrders(status="placed", sort="-date", limit=MAX_DETAILS, max_total=MAX_DETAILS))
    return list(map(_format_order, page.orders))


def _format_order(order: OrderSummary) -> str:
    total = order.total.text if order.total else ""
    status = get_status_label(order.display_status)
    return ", ".join(filter(None, [order.number, order.customer_name or order.member_name, total, status]))
