"""What a repair of the database cannot fetch from other members: the shop's own orders and its settings."""

from __future__ import annotations

import asyncio
import sqlite3
from contextlib import closing

import pytest

from coopnode.node.inventory.rpc_schemas import ListInventory
from coopnode.node.runtime.recovery.rpc_schemas import DiagnoseNode
from coopnode.node.runtime.rpc_schemas import MergeOtherCopy
from coopnode.node.storage import Transaction
from coopnode.shop.invoices.rpc_schemas import IssueInvoice, SetInvoiceSettings
from coopnode.shop.invoices.settings import SETTINGS_KEY
from coopnode.shop.orders.rpc_schemas import GetOrder
from tests.support.backed_up_node import SHEET, patient_rounds
from tests.support.backed_up_shop import BackedUpShop, shop
from tests.support.cli_runner import NodeCli
from tests.support.order_environment import BILLING, INVOICE_SETTINGS
from tests.support.rpc import rpc

__all__ = ["patient_rounds", "shop"]

pytestmark = pytest.mark.on_file


async def damage_and_repair(shop: BackedUpShop, *statements: str) -> str:
    """Run SQL statements on the stopped shop, repair and start it, and return what `coopnode recover` printed."""
    await shop.cluster.stop("anna")
    with closing(sqlite3.connect(shop.anna.data_dir.database)) as database, database:
        for statement in statements:
            assert database.execute(statement).rowcount
    cli = NodeCli(shop.cluster.path)
    cli.home = shop.anna.data_dir.path
    result = await asyncio.to_thread(cli.invoke, "recover", "--yes")
    assert result.exit_code == 0, result.output
    shop.anna = await shop.cluster.start("anna")
    await shop.wait_for_holders()
    await shop.back_up()
    return result.stdout


async def list_accidents(shop: BackedUpShop) -> list[str]:
    return [accident.code for accident in (await shop.anna.node.execute(DiagnoseNode())).accidents]


@pytest.mark.parametrize(
    "lost",
    ["1", "number = (SELECT min(number) FROM messages)", "id = (SELECT max(id) FROM messages)", "id % 2"],
    ids=["all messages", "first messages", "invoice", "every other message"],
)
async def test_own_orders_on_a_damaged_page_come_back_from_the_backup(shop: BackedUpShop, lost: str) -> None:
    order_id = await shop.sell(3, is_invoiced=True)
    before = await shop.anna.node.execute(GetOrder(order_id))
    await shop.back_up()

    output = await damage_and_repair(shop, f"UPDATE messages SET data = x'00' WHERE {lost}")
    assert "reached your backup" in output
    assert output.endswith("Next: `coopnode run`.\n")
    later_id = await shop.sell(2)
    assert await list_accidents(shop) == ["outdated_copy"]

    result = await shop.anna.node.execute(MergeOtherCopy(secret=SHEET))
    assert (result.orders, result.conflicts) == ([order_id], [])
    assert await shop.anna.node.execute(GetOrder(order_id)) == before
    assert (await shop.anna.node.execute(ListInventory())).listings[0].quantity == "5"
    await shop.back_up()
    assert await list_accidents(shop) == []

    await shop.cluster.stop("anna")
    assert (await shop.restore()).notes == []
    assert shop.list_restored_orders() == {order_id, later_id}


async def test_garbled_setting_is_named_and_can_be_entered_again(shop: BackedUpShop) -> None:
    await shop.sell()
    garbled = "CAST(substr(value, 1, 40) || zeroblob(length(value) - 40) AS BLOB)"
    output = await damage_and_repair(shop, f"UPDATE meta SET value = {garbled} WHERE name = '{SETTINGS_KEY}'")
    assert "These settings are unreadable: invoice settings." in output
    assert "Next: `coopnode restore --from ADDRESS`" in output

    order_id = await shop.sell()
    await shop.anna.run_operation(rpc(SetInvoiceSettings), **INVOICE_SETTINGS)
    await shop.anna.run_operation(rpc(IssueInvoice), order=order_id, billing=BILLING)
    assert (await shop.anna.node.execute(ListInventory())).listings[0].quantity == "8"
    assert not await shop.anna.node.read(lambda tx: tx.jobs.count_failing())


def list_derived_rows(tx: Transaction) -> list[set[object]]:
    queries = (
        "SELECT thread, side, number, cart_id FROM orders",
        "SELECT kind, number, thread, total_minor FROM issued_invoices",
        "SELECT cart_id FROM guest_links",
    )
    return [set(tx.connection.execute(sql)) for sql in queries]


@pytest.mark.parametrize("table", ["orders", "issued_invoices"])
async def test_lists_of_orders_and_invoices_are_rebuilt_with_their_links(shop: BackedUpShop, table: str) -> None:
    await shop.sell(is_invoiced=True)
    before = await shop.anna.node.read(list_derived_rows)
    assert all(before)
    await shop.back_up()

    await damage_and_repair(shop, f"DELETE FROM {table}", "INSERT INTO import_blobs VALUES (1, x'00')")
    await shop.anna.node.execute(MergeOtherCopy(secret=SHEET))
    assert await shop.anna.node.read(list_derived_rows) == before
