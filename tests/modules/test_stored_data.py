"""What a module stores enables it, and is exported and erased even if it did not."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from coopnode.modules.shopping import MODULE
from coopnode.modules.shopping.tables import ShoppingTable
from coopnode.node.storage import Database, Transaction, open_database
from coopnode.shop.buyers import personal_data
from coopnode.shop.buyers.tables.buyer_users import BuyerUserRow, BuyerUserTable
from tests.support.order_environment import create_environment

pytestmark = pytest.mark.on_file
INSERT = """
    INSERT INTO shopping_preferences (account_id, line_key, preference, seq)
    VALUES (7, 'soap', 'olive', 1)
"""


@pytest.fixture
def database(tmp_path: Path) -> Iterator[Database]:
    with closing(open_database(tmp_path / "node.db")) as database:
        database.write(lambda tx: tx.modules.disable(MODULE))
        yield database


@pytest.mark.parametrize(
    "sql",
    [
        INSERT,
        INSERT.lower(),
        f"-- The buyer's choice{INSERT}",
        f"WITH one AS (SELECT 1){INSERT}",
        f"{INSERT} returning seq",
    ],
    ids=["triple-quoted", "lower case", "comment", "with", "returning"],
)
def test_insert_enables_the_module_however_it_is_spelled(database: Database, sql: str) -> None:
    database.write(lambda tx: tx.table(ShoppingTable)._list(int, sql))
    assert database.read(lambda tx: tx.modules.is_enabled(MODULE))


def test_batch_enables_the_module(database: Database) -> None:
    database.write(lambda tx: tx.table(ShoppingTable)._execute_many(INSERT, [()]))
    assert database.read(lambda tx: tx.modules.is_enabled(MODULE))


@pytest.mark.parametrize(
    "sql",
    [
        f"{INSERT} ON CONFLICT DO NOTHING",
        "UPDATE shopping_preferences SET preference = 'cut into bars'",
        "DELETE FROM shopping_preferences -- into the void",
    ],
    ids=["ignored", "update", "delete"],
)
def test_statement_that_adds_no_row_leaves_the_module_off(database: Database, sql: str) -> None:
    database.write(lambda tx: tx.connection.execute(INSERT))
    database.write(lambda tx: tx.table(ShoppingTable)._execute(sql))
    assert not database.read(lambda tx: tx.modules.is_enabled(MODULE))


def test_export_and_erasure_reach_a_module_that_was_never_enabled(tmp_path: Path) -> None:
    user = BuyerUserRow(1, 7, "gil@example.org", "Gil", "", 0, 0)

    def export_and_erase(tx: Transaction) -> None:
        tx.table(BuyerUserTable).save(user)
        tx.connection.execute(INSERT)
        assert personal_data.export_account(tx, context, user)["product_choices"] == {"soap": "olive"}
        personal_data.delete_account(tx, context, user.user_id)
        assert tx.table(ShoppingTable).get_preferences(user.account_id) == {}
        assert not tx.modules.was_used(MODULE)

    with closing(create_environment(tmp_path).net) as net:
        context = net["anna"].context
        context.write(export_and_erase)
