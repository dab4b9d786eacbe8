"""Operations that only the API performs: reading part of a product or an order."""

from __future__ import annotations

from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest


class ListStockLevels(RpcRequest[None], tag="stock.levels"):
    """Read stock levels without the listings."""

    permission = Permission.STOCK_READ


class ListShipments(RpcRequest[None], tag="order.shipments"):
    """Read an order's shipments."""

    permission = Permission.SHIPMENTS_READ


class ListOrderPayments(RpcRequest[None], tag="order.payments"):
    """Read an order's payments and refunds."""

    permission = Permission.PAYMENTS_READ


class ListIssuedInvoices(RpcRequest[None], tag="invoice.issued"):
    """List the issued invoices and credit notes."""

    permission = Permission.INVOICES_READ
