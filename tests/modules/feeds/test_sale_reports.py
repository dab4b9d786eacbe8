"""Sales are reported to the feed that a product came from."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.modules.feeds.tables import FeedTable
from coopnode.modules.feeds.writeback.tables import FeedSaleTable
from coopnode.node.inventory.rpc_schemas import SetStock
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import LISTING
from coopnode.shop.orders.tables.orders import OrderTable
from tests.support import order_environment
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc


@pytest.fixture
def order_env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    """Return a co-op with one unit of flour in stock."""
    environment = order_environment.create_environment(tmp_path)
    set_flour_stock(environment, 1)
    yield environment
    environment.net.close()


def set_flour_stock(market: OrderEnvironment, quantity: int) -> None:
    market.net.run_operation("anna", rpc(SetStock), sku="flour", quantity_milli=quantity * 1_000)


def test_each_sale_is_reported_to_the_source_feed_once(order_env: OrderEnvironment) -> None:
    set_flour_stock(order_env, 9)
    context = order_env.net["anna"].context

    def assign_to_feed(tx: Transaction) -> None:
        tx.table(FeedTable).claim_records("till", LISTING, [b"flour"])
        tx.table(FeedTable).set_remote_ids("till", {"flour": "product 7"})

    def get_stock_changes() -> list[int]:
        return [
            item.quantity_change
            for item in reversed(context.database.read(lambda tx: tx.table(FeedSaleTable).list_recent("till", 10)))
        ]

    context.write(assign_to_feed)
    order = order_env.buy(("flour", 5), ("salt", 1))
    order_env.send_event("anna", order, "accept")
    assert get_stock_changes() == [-5]
    order_env.send_event("bert", order, "cancel", lines=[[0, 2]])
    order_env.post.run_maintenance()
    context.write(lambda tx: tx.table(OrderTable).defer(bytes.fromhex(order), 0))
    order_env.post.run_maintenance()
    assert get_stock_changes() == [-5, 2]
