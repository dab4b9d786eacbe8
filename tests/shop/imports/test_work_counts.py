"""Budgets for the work of importing, indexing and searching, in counts that the machine's load does not affect.

Each limit is about a tenth above the measured count. Lower it when the code gets faster.
"""

from __future__ import annotations

import cProfile
import random
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from coopnode.node.catalog.models import SearchQuery
from coopnode.node.catalog.queries import CatalogCache, CatalogReader
from coopnode.node.catalog.search import documents
from coopnode.node.catalog.search.indexer import SearchIndexer
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.server.api.products import format_results
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import LISTING
from tests.shop.imports.importing_shop import ImportingShop
from tests.support.members import InMemoryCoop

WORDS = [a + b for a in ("oat", "rye", "corn", "rice", "nut", "soy") for b in ("meal", "cake", "milk", "bran", "bar")]


@pytest.fixture
def shop(net: InMemoryCoop) -> ImportingShop:
    shop = ImportingShop(net)
    if not isinstance(shop.context.database.read(lambda tx: tx.connection), sqlite3.Connection):
        pytest.skip("the budgets are for SQLite")
    shop.import_text(make_table(3))  # loads the code
    return shop


def make_table(count: int) -> str:
    rng = random.Random(1)
    return "sku,title,price,quantity,category\n" + "".join(
        f"G-{row},{' '.join(rng.sample(WORDS, 4))},{rng.randrange(1, 60)}.90,{row % 40},Food > {rng.choice(WORDS)}\n"
        for row in range(count)
    )


def count_calls(work: Callable[[], object]) -> int:
    """Return how many Python functions *work* calls."""
    with cProfile.Profile(builtins=False) as profile:
        work()
    return sum(entry.callcount for entry in profile.getstats() if not isinstance(entry.code, str))


@pytest.mark.parametrize("count", [4_000, 32_000])
def test_bytes_written_per_imported_row(shop: ImportingShop, count: int) -> None:
    def get_written_bytes() -> int:
        return int(Path("/proc/thread-self/io").read_text("ascii").split()[3])

    before = get_written_bytes()
    assert shop.import_text(make_table(count)).is_imported
    assert 500 < (get_written_bytes() - before) / count < 4_000


def test_calls_per_imported_row(shop: ImportingShop) -> None:
    table = make_table(3_000)
    assert 10 < count_calls(lambda: shop.import_text(table)) / 3_000 < 66


@pytest.mark.parametrize(("build", "limit"), [(documents.build_quick_documents, 20), (documents.build_documents, 47)])
def test_calls_per_indexed_listing(shop: ImportingShop, build: Callable[..., object], limit: int) -> None:
    context = shop.context
    shop.import_text(make_table(1_000))
    rows = context.database.read(lambda tx: list(tx.catalogs.iter_records(context.publisher.stream, LISTING)))
    build(context.member_id, rows[:500])
    assert 5 < count_calls(lambda: build(context.member_id, rows[500:])) / 500 < limit


def test_calls_and_statements_per_search(shop: ImportingShop) -> None:
    shop.import_text(make_table(3_000))
    context = shop.context
    cache = CatalogCache()
    statements = list[str]()
    indexer = SearchIndexer(context.data_dir.index, context.database)
    service = SearchService(indexer, context)

    def search(tx: Transaction, text: str) -> None:
        tx.connection.set_trace_callback(statements.append)
        page = format_results(CatalogReader(tx, context, cache), service.search(tx, SearchQuery(text)))
        assert len(page["products"]) == 20

    with closing(indexer.index):
        indexer.catch_up_sync()
        for word in WORDS[:10]:
            context.database.read(search, word)
        statements.clear()
        call_count = count_calls(lambda: [context.database.read(search, word) for word in WORDS[10:]])
    assert 100 < call_count / 20 < 2_400
    assert 1 < len(statements) / 20 < 10
