"""Tests that an import publishes only what changed."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.shop.imports.plan import STOCK_REFRESH_MS
from coopnode.shop.imports.rpc_schemas import AddImportRows, BeginImport
from tests.support.imports import finish_import
from tests.support.members import FakeClock, InMemoryCoop, create_data_dir, open_member
from tests.support.rpc import rpc

pytestmark = pytest.mark.quick


Row = tuple[str, bytes, bytes]


def make_rows(sku: str, quantity: int, updated_at_ms: int, title: str = "Flour") -> list[Row]:
    key = records.make_listing_key(sku)
    stock_key = records.make_stock_key(sku)
    return [
        (LISTING, key, records.encode_record(LISTING, key, {"title": title})),
        (
            STOCK,
            stock_key,
            records.encode_record(STOCK, stock_key, {"quantity_milli": quantity, "updated_at_ms": updated_at_ms}),
        ),
    ]


class ImportingMember:
    """The only member of a co-op."""

    def __init__(self, net: InMemoryCoop) -> None:
        net.create_coop("anna")
        self.context: NodeContext = net["anna"].context
        self.net = net

    def run_import(self, *rows: list[Row]) -> tuple[dict[str, Any], int]:
        """Import rows. Return the response and the number of records changed by the new head."""

        def run(tx: Transaction) -> tuple[dict[str, Any], int]:
            rpc(BeginImport)(tx, self.context)
            rpc(AddImportRows)(tx, self.context, rows=[row for group in rows for row in group])
            response = finish_import(tx, self.context)
            return response, sum(published.head.delta_op_count for published in tx.post_commit.published)

        return self.context.write(run)

    def get_stock(self, sku: str) -> dict[str, Any]:
        key = records.make_stock_key(sku)
        stream = StreamId(self.context.member_id, STREAM_PUBLIC)
        value = self.context.database.read(lambda tx: tx.catalogs.get(stream, STOCK, key))
        return {} if value is None else records.decode_record(STOCK, key, value)


@pytest.fixture
def shop(net: InMemoryCoop) -> ImportingMember:
    return ImportingMember(net)


def test_only_changed_records_are_published(shop: ImportingMember) -> None:
    now_ms = shop.context.env.now_ms()
    initial = [make_rows(f"A{number}", 1_000, now_ms) for number in range(200)]
    assert shop.run_import(*initial)[1] == 400
    updated = [make_rows(f"A{number}", 1_000, now_ms + 1) for number in range(200)]
    assert shop.run_import(*updated)[1] == 0
    updated[7], updated[8] = make_rows("A7", 2_000, now_ms + 2), make_rows("A8", 1_000, now_ms + 2, "Rye")
    assert shop.run_import(*updated)[1] == 2
    assert (shop.get_stock("A7")["quantity_milli"], shop.get_stock("A8")["updated_at_ms"]) == (2_000, now_ms)


def test_unchanged_quantity_is_republished_after_a_day(shop: ImportingMember) -> None:
    now_ms = shop.context.env.now_ms()
    shop.run_import(make_rows("A1", 1_000, now_ms - STOCK_REFRESH_MS))
    assert shop.run_import(make_rows("A1", 1_000, now_ms))[1] == 1
    assert shop.get_stock("A1")["updated_at_ms"] == now_ms


def test_stock_without_listing_is_skipped_and_counted(shop: ImportingMember) -> None:
    now_ms = shop.context.env.now_ms()
    shop.run_import(make_rows("A1", 1_000, now_ms))
    response, changed = shop.run_import(make_rows("A1", 3_000, now_ms)[1:], make_rows("B2", 3_000, now_ms)[1:])
    assert (response["unknown_skus"], changed) == (1, 1)
    assert (shop.get_stock("A1")["quantity_milli"], shop.get_stock("B2")) == (3_000, {})


def test_import_stays_pending_until_node_joins_a_coop(tmp_path: Path) -> None:
    data_dir, _recovery = create_data_dir(tmp_path / "home", "anna")
    member = open_member(data_dir, FakeClock(), "anna")

    def run(tx: Transaction) -> int:
        for rows in ([*make_rows("A1", 1_000, 5), *make_rows("B2", 1_000, 5)], [*make_rows("A1", 2_000, 6)[1:]]):
            rpc(BeginImport)(tx, member.context)
            rpc(AddImportRows)(tx, member.context, rows=rows)
            assert finish_import(tx, member.context)["unknown_skus"] == 0
        return tx.pending_edits.count()

    assert member.context.write(run) == 4
    member.close()
