"""Change the invoice settings and export issued documents."""

from __future__ import annotations

from typing import Any

from coopnode.shop.invoices.rpc_schemas import ExportOrderDocument, SetInvoiceSettings
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc


def update_settings(market: OrderEnvironment, **fields: Any) -> Any:
    return market.net.run_operation("anna", rpc(SetInvoiceSettings), **fields)


def export_file(
    market: OrderEnvironment, name: str, order: str, kind: str, number: str = "", file_format: str = "ubl"
) -> bytes:
    request = {"order": order, "kind": kind, "number": number, "format": file_format}
    return bytes(market.net.run_operation(name, rpc(ExportOrderDocument), **request)["content"])
