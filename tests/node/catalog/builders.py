"""Build sellers and listings for catalog tests without a database."""

from __future__ import annotations

from hashlib import blake2b
from pathlib import Path
from typing import Any, cast

from msgspec.structs import replace

from coopnode.node.catalog.models import SearchQuery, SearchResults
from coopnode.node.catalog.search.documents import hash_listing
from coopnode.node.catalog.search.index import SearchIndex
from coopnode.node.catalog.search.ranking_context import RankingContext
from coopnode.node.catalog.search.stock_bitmap import StockBitmap
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.encoding import encode
from coopnode.protocol.limits import STREAM_PUBLIC

ANNA, BERT = (StreamId(bytes([byte]) * 20, STREAM_PUBLIC) for byte in (1, 2))

Listing = dict[str, Any]


def make_member_id(name: str) -> bytes:
    """Return a deterministic member ID for a name."""
    return blake2b(name.encode(), digest_size=20).digest()


class SearchHarness:
    """A search index with the stock and ranking context that a node would supply."""

    def __init__(self, path: Path) -> None:
        self.index = SearchIndex(path)
        self.stock = StockBitmap()
        self.listings: dict[tuple[bytes, str], Listing] = {}
        self.ranking_context = RankingContext(
            stock=self.stock, get_listing=lambda *key: cast(ListingRecord, self.listings.get(key))
        )

    def add_listings(self, seller: str, listings: dict[str, Listing | str], *, stock: int = 5) -> None:
        """Index a seller's listings, each with the quantity *stock*."""
        values = {sku: {"title": listing} if isinstance(listing, str) else listing for sku, listing in listings.items()}
        self.index.add_listings(
            make_member_id(seller), [(sku.encode(), encode(listing)) for sku, listing in values.items()], is_new=True
        )
        self.index.commit(self.index.checkpoint + 1)
        self.listings |= {(make_member_id(seller), sku): listing for sku, listing in values.items()}
        for sku in values:
            self.set_quantity(seller, sku, stock)

    def set_quantity(self, seller: str, sku: str, quantity: int) -> None:
        self.stock.update(
            make_member_id(seller), [(sku.encode() + b"\0", {"quantity_milli": quantity * 1_000, "updated_at_ms": 1})]
        )

    def search(self, text: str = "", **options: Any) -> SearchResults:
        return self.index.search_products(SearchQuery(text, **options), self.ranking_context)

    def search_skus(self, text: str = "", **options: Any) -> list[str]:
        """Return the SKU of each result's top offer."""
        return [product.offer.sku for product in self.search(text, **options).products]

    def update_context(self, **changes: Any) -> None:
        """Replace fields of the ranking context."""
        self.ranking_context = replace(self.ranking_context, **changes)


def make_tie_break_key(seller: str, sku: str) -> int:
    """Return the tie-break key of a listing."""
    return hash_listing(make_member_id(seller), sku.encode())
