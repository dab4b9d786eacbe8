"""Operations that only admin pages perform: handling orders."""

from __future__ import annotations

from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest


class SubmitOrderForm(RpcRequest[None], tag="orders.post_order_event"):
    """Submit a form on an order's page. The `SubmitOrderAction` that it leads to needs its own permission."""

    permission = Permission.ORDERS_READ


class PrintOrders(RpcRequest[None], tag="order_bulk_actions.open_print_view"):
    """Print the documents of several orders."""

    permission = Permission.ORDERS_READ


class ShowPurchases(RpcRequest[None], tag="orders.show_purchases"):
    """Show orders in which this member is the buyer."""

    permission = Permission.PURCHASING_READ


class ShowSales(RpcRequest[None], tag="sales.show_sales"):
    """Show the sales by week and by product."""

    permission = Permission.PAYMENTS_READ
