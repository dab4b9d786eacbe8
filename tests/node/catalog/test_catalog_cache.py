"""Cached catalog data is reused after unrelated changes, and never after related ones."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from coopnode.node.catalog.queries import CatalogCache, CatalogReader
from coopnode.node.storage import Transaction
from tests.support.web_harness import LocalCoop, listing_record

pytestmark = pytest.mark.self_hosted


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    with closing(LocalCoop(tmp_path)) as coop:
        for shop in coop.create("Mill", "Baker", "Dairy"):
            shop.publish_records([listing_record(str(number), "Flour") for number in range(40)])
        coop.sync()
        yield coop


def test_each_version_of_a_listing_is_read_even_if_an_earlier_one_returns(coop: LocalCoop) -> None:
    context = coop.shops[0].context
    baker = coop.shops[1]
    cache = CatalogCache()

    def read_titles(tx: Transaction) -> list[str | None]:
        catalog = CatalogReader(tx, context, cache)
        listings = (catalog.get_listing(baker.context.member_id, sku) for sku in ("0", "1"))
        return [None if listing is None else listing["title"] for listing in listings]

    for title in ("Flour", "Bread") * 8:  # enough edits for the chunk to be rewritten
        baker.publish_records([listing_record("1", title)])
        coop.sync()
        assert context.database.read(read_titles) == ["Flour", title]


def test_change_reloads_only_its_sellers_data(coop: LocalCoop) -> None:
    context = coop.shops[0].context
    cache = CatalogCache()
    baker_id, dairy_id = (shop.context.member_id for shop in coop.shops[1:])

    def trace_page(tx: Transaction) -> tuple[int, list[str]]:
        statements: list[str] = []
        tx.connection.set_trace_callback(statements.append)
        catalog = CatalogReader(tx, context, cache)
        assert catalog.get_coverage()["complete"] == 3
        assert all(catalog.get_listing(baker_id, str(number)) for number in range(40))
        return catalog.get_member(baker_id)["listings"], statements.copy()

    if not isinstance(context.database.read(lambda tx: tx.connection), sqlite3.Connection):
        pytest.skip("only SQLite traces its statements")
    assert any(dairy_id.hex() in statement for statement in context.database.read(trace_page)[1])
    coop.shops[1].publish_records([listing_record(str(number), "Rye") for number in range(41)])
    coop.sync()
    listing_count, statements = context.database.read(trace_page)
    assert listing_count == 41
    assert not any(dairy_id.hex() in statement for statement in statements)
    assert len(statements) <= 20, "a listing must not need a statement of its own"
