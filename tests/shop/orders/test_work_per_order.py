"""How much work an order causes, and which tables the periodic tasks look after."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import patch

import pytest

from coopnode.node.inventory.operations import change_stock
from coopnode.node.inventory.rpc_schemas import ChangeStock, StockChange
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.storage import Transaction
from coopnode.protocol.orders import models, reducer, totals
from coopnode.shop.cart.tables import LargeCartTable
from coopnode.shop.orders import MANIFEST, handlers, loading
from tests.support.order_environment import OrderEnvironment, create_environment

pytestmark = pytest.mark.quick


MAX_SELLER_STATEMENTS = 150


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    shop = create_environment(tmp_path)
    yield shop
    shop.net.close()


def test_order_is_not_replayed_or_priced_again(shop: OrderEnvironment) -> None:
    loading._replay_cached.cache_clear()  # other tests sign the same messages
    with (
        patch.object(reducer, "apply_message", wraps=reducer.apply_message) as apply,
        patch.object(models, "compute_total", wraps=totals.compute_total) as price,
    ):
        order = shop.buy(("flour", 1))
    assert apply.call_count == len(shop.view_order("anna", order)["history"]) == 4
    assert 0 < price.call_count <= 11  # both nodes share the cache here


@pytest.mark.on_file
def test_statements_in_the_sellers_write_transactions(shop: OrderEnvironment) -> None:
    statements = list[str]()
    shop.buy(("flour", 1))
    connection = shop.net["anna"].context.database.write(lambda tx: tx.connection)
    connection.set_trace_callback(statements.append)
    order = shop.buy(("flour", 1))
    connection.set_trace_callback(None)
    assert shop.view_order("anna", order)["status"] == "accepted"
    assert 0 < len(statements) <= MAX_SELLER_STATEMENTS


@pytest.mark.on_file
def test_manifest_names_every_table_that_the_periodic_tasks_purge(shop: OrderEnvironment) -> None:
    context = shop.net["anna"].context
    purged = set[str | None]()

    def record(action: int, table: str | None, *_: object) -> int:
        if action in (sqlite3.SQLITE_DELETE, sqlite3.SQLITE_UPDATE):
            purged.add(table)
        return sqlite3.SQLITE_OK

    def run(tx: Transaction) -> None:
        assert not tx.modules.needs_maintenance(MANIFEST)
        tx.table(LargeCartTable).save("token", "", 0, is_guest=True, max_carts=1)
        assert tx.modules.needs_maintenance(MANIFEST)
        tx.connection.set_authorizer(record)
        handlers.run_order_tasks(MessageBox(tx, context))

    context.database.write(run)
    assert purged - set(MANIFEST.maintained_tables) == {"jobs"}  # which every node has


def test_changes_in_one_batch_share_a_catalog_version(shop: OrderEnvironment) -> None:
    context = shop.net["anna"].context

    def sell(tx: Transaction) -> None:
        with context.publish_together(tx):
            for sku in ("flour", "flour", "salt"):
                change_stock(tx, context, ChangeStock([StockChange(sku, delta_milli=-1_000)]))

    (published,) = context.commit(sell)[1].published
    assert published.changed["stock"].put.keys() == {b"flour\0", b"salt\0"}
