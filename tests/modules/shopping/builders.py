"""A three-seller co-op with a small catalog, for shopping tests."""

from __future__ import annotations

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
from tests.modules.shopping.corpus import load_products
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import LocalCoop, listing_record

PRICED: dict[str, Any] = {"price_minor": 100, "currency": "EUR"}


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
