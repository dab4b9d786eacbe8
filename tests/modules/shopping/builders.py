"""A three-seller co-op with a small catalog, for shopping tests."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from coopnode.modules.shopping.match_models import LineMatch, LinePreference
from coopnode.modules.shopping.matching import ShoppingListMatcher
from coopnode.modules.shopping.parser.models import LineQuantity, ShoppingListLine
from coopnode.modules.shopping.parser.parse import parse_line
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.search.indexer import SearchIndexer
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import PROFILE, PROFILE_KEY
from tests.modules.shopping.corpus import load_products
from tests.support.web_harness import LocalCoop, Record, listing_record, stock_record

FLOUR = ["Food", "Flour"]
BOLTS = ["Hardware", "Bolts"]
PRICED: dict[str, Any] = {"price_minor": 100, "currency": "EUR"}


def product_records(sku: str, title: str, price: int, quantity: int | None = 20, **fields: Any) -> list[Record]:
    """Build listing and stock records. The price is in cents; a quantity of None omits the stock."""
    record = listing_record(sku, title, price_minor=price, currency="EUR", language="en", **fields)
    now_ms = time.time_ns() // 1_000_000
    return (
        [record]
        if quantity is None
        else [record, stock_record(sku, updated_at_ms=now_ms, quantity_milli=quantity * 1_000)]
    )


def profile_record(name: str, latitude: int, **fields: Any) -> Record:
    value = {"name": name, "place": {"lat_e7": latitude, "lon_e7": 83_000_000}, **fields}
    return PROFILE, PROFILE_KEY, records.encode_record(PROFILE, PROFILE_KEY, value)


MILL = [
    *product_records("w500", "Wheat flour, 500 g", 90, gtin="2010000000014", category=FLOUR),
    *product_records("w1", "Wheat flour, 1 kg", 160, category=FLOUR, unit="KGM", pack_milli=1_000),
    *product_records("w25", "Wheat flour, 25 kg", 2_500, category=FLOUR, unit="KGM", pack_milli=25_000),
    *product_records("rye", "Rye flour, 1 kg", 180, 0, category=FLOUR, unit="KGM", pack_milli=1_000),
    *product_records("rolls", "Bread roll", 45, category=["Food", "Bread"], min_quantity=5),
    *product_records("potato", "Potatoes", 120, 7, category=["Food", "Vegetables"], unit="KGM"),
]
HARDWARE = [
    *product_records("b40", "Hexagon bolt M8 x 40, box of 50", 549, category=BOLTS, unit="C62", pack_milli=50_000),
    *product_records("b60", "Hexagon bolt M8 x 60, box of 50", 649, category=BOLTS, unit="C62", pack_milli=50_000),
    *product_records("soap", "Soft soap, 1 l", 450, category=["Household"]),
]
CORNER = [
    *product_records("f", "Flour, wheat, 500 g", 85, gtin="2010000000014", category=FLOUR),
    *product_records("tin", "Peeled tomatoes", 99, price_tiers=[[6, 89], [12, 79]], category=["Food", "Tins"]),
]


@dataclass
class ShoppingScenario:
    """A co-op as seen by a shopper on the first member's node."""

    coop: LocalCoop
    indexer: SearchIndexer

    @property
    def context(self) -> NodeContext:
        """The context of the node being queried."""
        return self.coop.shops[0].context

    def read(self, function: Callable[[Transaction, CatalogReader], Any]) -> Any:
        """Run a function in a read transaction."""
        return self.context.database.read(lambda tx: function(tx, CatalogReader(tx, self.context)))

    @property
    def matcher(self) -> ShoppingListMatcher:
        """A matcher on the node's index."""
        return ShoppingListMatcher(SearchService(self.indexer, self.context))

    def match_line(self, line: ShoppingListLine, choice: LinePreference | None = None) -> LineMatch:
        """Match a parsed list line."""
        result: LineMatch = self.read(lambda tx, catalog: self.matcher.match_line(tx, catalog, line, choice))
        return result

    def match_text(self, text: str) -> LineMatch:
        """Parse and match a free-text list line."""
        line = parse_line(text)
        assert line is not None
        return self.match_line(line)

    def match(
        self, words: str, wanted: LineQuantity | None = None, choice: LinePreference | None = None, **line: Any
    ) -> LineMatch:
        """Match a structured list line."""
        return self.match_line(ShoppingListLine(words, words, wanted, **line), choice)


def create_default_coop(path: Path) -> LocalCoop:
    """Create the co-op, publish all catalogs and replicate them."""
    coop = LocalCoop(path)
    mill, hardware, corner = coop.create("The Mill", "Bolts and More", "Corner Shop")
    mill.publish_records([*MILL, profile_record("The Mill", 470_000_000)])
    hardware.publish_records([*HARDWARE, profile_record("Bolts and More", 470_300_000)])
    corner.publish_records([*CORNER, profile_record("Corner Shop", 470_100_000)])
    coop.sync()
    return coop


def create_multilingual_coop(path: Path) -> LocalCoop:
    """Create a co-op with an English, a German and a French shop."""
    coop = LocalCoop(path)
    for language, shop in zip(("en", "de", "fr"), coop.create("Village Shop", "Dorfladen", "Épicerie"), strict=True):
        products = [row for row in load_products() if row[0] == language]
        shop.publish_records(
            [
                listing_record(f"{language}{number}", title, language=language, category=list(category), **PRICED)
                for number, (_, category, title) in enumerate(products)
            ]
        )
    coop.sync()
    return coop


@contextmanager
def open_scenario(
    path: Path, create_coop: Callable[[Path], LocalCoop] = create_default_coop
) -> Iterator[ShoppingScenario]:
    """Create and index a co-op, and close it on exit."""
    coop = create_coop(path)
    context = coop.shops[0].context
    indexer = SearchIndexer(context.data_dir.index, context.database)
    indexer.catch_up_sync()
    yield ShoppingScenario(coop, indexer)
    indexer.index.close()
    coop.close()
