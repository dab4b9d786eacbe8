"""A running shop whose continuous backup other members hold."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing, ListInventory
from coopnode.node.storage.engines import open_read_only
from coopnode.shop.invoices.rpc_schemas import IssueInvoice, SetInvoiceSettings
from coopnode.shop.orders.rpc_schemas import CreateOrder
from coopnode.shop.orders.schemas import OrderItemInput
from coopnode.shop.orders.tables.orders import OrderFilter, OrderTable
from tests.support.backed_up_node import BackedUpNode, run_backed_up_node
from tests.support.order_environment import BILLING, FLOUR, INVOICE_SETTINGS
from tests.support.rpc import rpc


class BackedUpShop(BackedUpNode):
    """A backed-up node that also sells."""

    async def sell(self, quantity: int = 1, *, is_invoiced: bool = False) -> str:
        """Take an order at the counter."""
        node = self.anna.node
        if not (await node.execute(ListInventory())).listings:
            await node.execute(AddListing("flour", FLOUR, quantity_milli=10_000))
            await self.anna.run_operation(rpc(SetInvoiceSettings), **INVOICE_SETTINGS)
        order_id = (await node.execute(CreateOrder([OrderItemInput(sku="flour", quantity=quantity)]))).id
        if is_invoiced:
            await self.anna.run_operation(rpc(IssueInvoice), order=order_id, billing=BILLING)
        return order_id

    def list_restored_orders(self) -> set[str]:
        with open_read_only(self.target.database) as tx:
            return {row.thread_id.hex() for row in tx.table(OrderTable).search(OrderFilter("seller"))}


@pytest.fixture
async def shop(tmp_path: Path) -> AsyncIterator[BackedUpShop]:
    async with run_backed_up_node(tmp_path) as node:
        yield BackedUpShop(node.cluster, node.anna)
