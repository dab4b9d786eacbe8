"""A later release has added a column to every table. This one keeps working, and loses none of their values."""

from __future__ import annotations

import shutil
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

import coopnode
from coopnode.modules.hub.postgres.transfer import transfer_database
from coopnode.node.storage import Database, Transaction, integrity, open_database, salvage, snapshot
from coopnode.node.storage.change_log import ChangeLog
from coopnode.node.storage.engines import open_read_only
from coopnode.node.storage.migrations import _create_migration
from coopnode.node.storage.row_copies import copy_message
from coopnode.node.storage.table_layouts import get_table_layouts
from coopnode.shop.orders.tables.order_rows import copy_order_rows
from coopnode.shop.orders.tables.orders import OrderFilter, OrderTable
from tests.support import postgres
from tests.support.backups import get_sheet, restore_file, write_file
from tests.support.migrations import pending_migrations
from tests.support.order_environment import OrderEnvironment, create_environment

pytestmark = pytest.mark.on_file
SAVE_SCENTED_ORDER = """
from pathlib import Path
from coopnode.node.storage import open_database
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable

database = open_database(Path("node.db"))
order = OrderRow(b"id", "seller", b"bert", "placed", "1", "Soap", 100, "EUR", "", 0, 0, is_scented=True)
database.write(lambda tx: tx.table(OrderTable).save(order))
print(database.read(lambda tx: tx.table(OrderTable).get(b"id", "seller")).is_scented)
"""


def add_column_to_every_table(path: Path) -> None:
    sql = "".join(f"ALTER TABLE {name} ADD COLUMN later TEXT NOT NULL DEFAULT 'unset';" for name in get_table_layouts())
    with pending_migrations(_create_migration("v900_later", sql)):
        open_database(path).close()


def mark_all_rows(tx: Transaction) -> None:
    for name in get_table_layouts():
        tx.connection.execute(f"UPDATE {name} SET later = 'marked'")


def count_marked_rows(tx: Transaction) -> dict[str, int]:
    sql = "SELECT count(*) FROM {} WHERE later = 'marked'"
    return {name: tx.connection.execute(sql.format(name)).fetchone()[0] for name in get_table_layouts()}


def count_marked_rows_in_file(path: Path) -> dict[str, int]:
    with open_read_only(path) as tx:
        return count_marked_rows(tx)


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    """Anna's shop after one sale, with a value in the unknown column of every row."""
    shop = create_environment(tmp_path)
    add_column_to_every_table(shop.net.get_data_dir("anna").database)
    shop.buy(("flour", 1))
    shop.net["anna"].context.database.write(mark_all_rows)
    yield shop
    shop.net.close()


@pytest.fixture
def database(shop: OrderEnvironment) -> Database:
    return shop.net["anna"].context.database


def test_shop_sells_and_is_backed_up_and_restored(shop: OrderEnvironment, database: Database) -> None:
    context = shop.net["anna"].context
    marked = database.read(count_marked_rows)
    order = shop.buy(("flour", 2))
    assert shop.view_order("anna", order)["status"] == "accepted"
    assert database.read(count_marked_rows)["meta"] == marked["meta"], "overwriting a row keeps its unknown columns"

    file = write_file(context, shop.net.path)
    restored_dir = shop.net.get_data_dir("restored")
    restore_file(file, get_sheet("anna"), restored_dir, context.env)

    with open_read_only(restored_dir.database) as tx:
        restored = count_marked_rows(tx)
        assert tx.table(OrderTable).count(OrderFilter("seller")) == 2
        assert integrity.check_structure(tx, lambda: False) == ()
    for name in ("orders", "messages", "receipts", "stock_reservations", "blocks"):
        assert restored[name] == marked[name] > 0, name


def test_change_log_carries_the_values(shop: OrderEnvironment, database: Database, tmp_path: Path) -> None:
    member_id = shop.net["anna"].context.member_id
    database.write(lambda tx: ChangeLog(tx.connection).enable(member_id))
    database.read(snapshot.create_snapshot, tmp_path / "copy.db")
    database.write(lambda tx: tx.connection.execute("UPDATE orders SET later = 'changed'"))
    with snapshot.open_for_replay(tmp_path / "copy.db") as replica:
        for change in database.read(lambda tx: list(ChangeLog(tx.connection).iter_changes(member_id, 0))):
            replica.apply(change)
        replica.commit({})
    with closing(sqlite3.connect(tmp_path / "copy.db")) as copy:
        assert copy.execute("SELECT later FROM orders").fetchall() == [("changed",)]


def test_repair_keeps_the_values(database: Database, tmp_path: Path) -> None:
    salvage.salvage_database(database.path, tmp_path / "repaired.db")
    marked = database.read(count_marked_rows)
    marked["meta"] -= 1  # The new database states its own version.
    assert count_marked_rows_in_file(tmp_path / "repaired.db") == marked


def test_order_from_another_copy_brings_its_values(database: Database, tmp_path: Path) -> None:
    add_column_to_every_table(tmp_path / "other.db")
    with closing(open_database(tmp_path / "other.db")) as other, open_read_only(database.path) as source:
        sql = "SELECT thread, message_id FROM messages JOIN orders USING (thread)"
        thread_id, message_id = source.connection.execute(sql).fetchone()
        other.write(copy_message, source, message_id)
        other.write(copy_order_rows, source, thread_id)
        copied = other.read(count_marked_rows)
    assert (copied["messages"], copied["orders"]) == (1, 1)


def test_values_reach_postgresql_and_its_backups_and_come_back(database: Database, tmp_path: Path) -> None:
    url = postgres.get_server().url(tmp_path / "hub")
    with closing(open_database(tmp_path / "hub", url)) as hub, closing(open_database(tmp_path / "back.db")) as back:
        transfer_database(database, hub, lambda *_: None)
        hub.read(snapshot.create_snapshot, tmp_path / "copy.db")
        transfer_database(hub, back, lambda *_: None)
    for name in ("copy.db", "back.db"):
        snapshot.check_schema(tmp_path / name)
        assert count_marked_rows_in_file(tmp_path / name) == database.read(count_marked_rows)


def test_shop_feature_gains_a_column_from_a_migration_and_a_field(tmp_path: Path) -> None:
    feature = shutil.copytree(Path(coopnode.__file__).parent, tmp_path / "coopnode") / "shop/orders"
    (feature / "migrations").mkdir(exist_ok=True)
    migration = "ALTER TABLE orders ADD COLUMN is_scented INTEGER NOT NULL DEFAULT 0;"
    (feature / "migrations/v900_scent.sql").write_text(migration)
    tables = feature / "tables/orders.py"
    tables.write_text(tables.read_text().replace("    for_guest:", "    is_scented: bool = False\n    for_guest:"))
    assert subprocess.check_output([sys.executable, "-c", SAVE_SCENTED_ORDER], cwd=tmp_path, text=True) == "True\n"
