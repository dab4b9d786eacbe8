"""The member's own products: an index for searching and sorting them, and the listings that are unpublished.

The catalog stores records by key hash, so it cannot answer such queries. The index follows every edit as it is queued
(see `PendingEditTable`), and is rebuilt when the catalog is recovered from peers.
"""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from hashlib import sha256
from math import isqrt
from typing import Any, NamedTuple, TypeVar

import msgspec

from coopnode.node.storage.table import MAX_QUERY_CHARS, SEARCH_CONDITION, Table, to_search_pattern
from coopnode.protocol.catalog.records import LISTING, STOCK

T = TypeVar("T")
CATEGORY_SEPARATOR = " > "
DEFAULT_REORDER_POINT_MILLI = 5_000
"""Stock is low at this quantity, unless the product has a reorder rule."""
SORT_ORDERS = {
    "sku": "sku",
    "title": "sort_title, sku",
    "-title": "sort_title DESC, sku DESC",
    "price": "currency, price_minor, sku",
    "-price": "currency DESC, price_minor DESC, sku DESC",
    "stock": "quantity_milli, sku",
    "-stock": "quantity_milli DESC, sku DESC",
}
STOCK_CONDITIONS = {
    "in_stock": "quantity_milli + 0 > 0",  # the sum keeps the planner on the index of the sort order
    "low": (
        "quantity_milli BETWEEN 0 AND (SELECT max(point) FROM (SELECT reorder_point_milli AS point FROM reorder_rules"
        f" UNION SELECT {DEFAULT_REORDER_POINT_MILLI}) AS points) AND quantity_milli <= coalesce((SELECT"
        f" reorder_point_milli FROM reorder_rules WHERE sku = inventory_index.sku), {DEFAULT_REORDER_POINT_MILLI})"
    ),
    "sold_out": "quantity_milli = 0",
}
"""Low stock includes what is sold out."""
_UNKNOWN_MILLI = -1
"""Stand-in for a product without stock information."""
_UNCOUNTED_MILLI = 2**62
"""Stand-in for a product that is in stock without a quantity."""
_IN_EVERY_PART = f"part IN {tuple(range(256))}"
"""Always true, but lets SQLite seek in each part of an index, and leave it once its rows are too late for the page."""

# Text and categories are not in the indexes of the sort orders. The sum keeps the planner off the indexes.
_SEEK = f"has_listing = 1 AND {_IN_EVERY_PART}"
_SCAN = "has_listing + 0 = 1"

_SORT_CHARS = 60
_MAX_SORTED_TEXT_MATCHES = 8_000
_MAX_SORTED_CATEGORY_MATCHES = 12_000
_MIN_SKIPPED_ROWS = 1_000
_SAMPLE_RATIO = 16
_ESTIMATE_RATIO = 128
_KEYS_PER_QUERY = 250
_NO_LISTING = (0, 0, "", "", "", "", "", -1)
_LISTING_COLUMNS = (
    *("has_listing", "is_published", "sort_title", "search_text", "category", "variant_of", "currency", "price_minor"),
)
_SAVE_LISTING, _SAVE_STOCK, _SAVE_PRODUCT = (
    f"INSERT INTO inventory_index (part, sku, {', '.join(columns)}) VALUES (?, ?{', ?' * len(columns)})"
    f" ON CONFLICT (part, sku) DO UPDATE SET {', '.join(f'{name} = excluded.{name}' for name in columns)}"
    for columns in (_LISTING_COLUMNS, ["quantity_milli"], [*_LISTING_COLUMNS, "quantity_milli"])
)


class IndexEntry(NamedTuple):
    """What the index knows about a SKU, by default nothing. The level is a result of `to_level`."""

    has_listing: bool = False
    is_published: bool = False
    level: int = _UNKNOWN_MILLI


class InventoryFilter(msgspec.Struct, frozen=True):
    """Criteria for listing products. Empty values match everything."""

    text: str = ""
    """Each word must occur in the SKU, title, brand or barcode."""
    is_published: bool | None = None
    stock: str = ""
    """A key of `STOCK_CONDITIONS`. Only the default location counts."""
    category: str = ""
    """A category path, which includes its subcategories."""
    after_sku: str = ""


class InventoryTable(Table):
    """Access to the `inventory_index` and `unpublished_listings` tables."""

    # Queries

    def search(
        self, inventory_filter: InventoryFilter, sort: str, limit: int, offset: int = 0
    ) -> tuple[list[str], int]:
        """Return a page of the SKUs of matching products, and their total number. *sort* is a key of `SORT_ORDERS`."""
        condition, values = _build_where(inventory_filter)
        order = SORT_ORDERS[sort]
        is_text = bool(inventory_filter.text.strip())
        max_sorted = _MAX_SORTED_TEXT_MATCHES if is_text else _MAX_SORTED_CATEGORY_MATCHES
        if (
            _SCAN in condition
            and self._count(_to_sample(condition, _ESTIMATE_RATIO), values) * _ESTIMATE_RATIO < max_sorted
        ):
            if not is_text:
                condition, values = _seek_category(condition, values, inventory_filter.category)
            skus = self._list(str, f"SELECT sku FROM inventory_index WHERE {condition} ORDER BY {order}", values)
            return skus[offset : offset + limit], len(skus)  # One pass has both found and counted them.
        skus = [row[0] for row in self._select_page(condition, values, order, limit, offset)]
        return skus, len(skus) if not offset and len(skus) < limit else self.count(inventory_filter)

    def _select_page(self, condition: str, values: list[Any], order: str, limit: int, offset: int) -> list[Any]:
        """Return the rows of a page without sorting all rows before it, or all matches of a filter.

        A few parts are a random sample, which tells between which rows the page most likely lies.
        """
        columns = order.replace(" DESC", "").replace("title, sku", "title")  # Titles rarely tie, and one is faster.
        before, after = "><" if "DESC" in order else "<>"
        bound = f" AND ({columns}) {{}} ({', '.join('?' for _ in columns.split(','))})"
        first = max(0, 2 * (offset // _SAMPLE_RATIO) - _add_margin(offset // _SAMPLE_RATIO))
        last = _add_margin((offset + limit) // _SAMPLE_RATIO)
        sample = self._select_rows(columns, _to_sample(condition), order, (*values, last - first, first))
        end = last - first - 1
        for start in range(len(sample))[len(sample) // 3 :: -isqrt(first)] if offset >= _MIN_SKIPPED_ROWS else ():
            if (skipped := self._count(condition + bound.format(before), (*values, *sample[start]))) <= offset:
                condition = condition + bound.format(f"{after}=")
                values = [*values, *sample[start]]
                end = min(end, start + _add_margin(((offset := offset - skipped) + limit) // _SAMPLE_RATIO))
                break
        if end < len(sample):
            bounded = condition.replace(_SCAN, _SEEK) + bound.format(before)
            if len(rows := self._select_rows("sku", bounded, order, (*values, *sample[end], limit, offset))) == limit:
                return rows
        return self._select_rows("sku", condition, order, (*values, limit, offset))

    def count(self, inventory_filter: InventoryFilter) -> int:
        """Return the number of matching products."""
        condition, values = _build_where(inventory_filter)
        if (category := inventory_filter.category) and not inventory_filter.text.strip():
            condition, values = _seek_category(condition, values, category)
        return self._count(condition, values)

    def _count(self, condition: str, values: Sequence[Any]) -> int:
        if condition == _SEEK:  # SQLite counts a whole table without reading its rows.
            everything = "SELECT count(*) FROM inventory_index"
            return self._get_int(f"SELECT /* cached */ ({everything}) - ({everything} WHERE has_listing = 0)")
        return self._get_int(f"SELECT /* cached */ count(*) FROM inventory_index WHERE {condition}", tuple(values))

    def _select_rows(self, columns: str, condition: str, order: str, values: Sequence[Any]) -> list[Any]:
        """Return rows. The last two *values* are the limit and the offset."""
        sql = f"SELECT {columns} FROM inventory_index WHERE {condition} ORDER BY {order} LIMIT ? OFFSET ?"
        return self._execute(sql, values).fetchall()

    def list_categories(self, limit: int) -> list[str]:
        """Return the category paths in use, sorted."""
        # Jumps from one value to the next in the index, where DISTINCT would read an entry for every product.
        sql = (
            "SELECT /* cached */ path FROM ("
            "WITH RECURSIVE paths (path) AS (SELECT min(category) FROM inventory_index WHERE category > ''"
            " UNION ALL SELECT (SELECT min(category) FROM inventory_index WHERE category > path AND category > '')"
            " FROM paths WHERE path IS NOT NULL) SELECT path FROM paths WHERE path IS NOT NULL LIMIT ?) AS found"
        )
        return [row[0] for row in self._execute(sql, (limit,))]

    def list_variants(self, variant_of: str) -> list[str]:
        """Return the SKUs of the listings that are variants of one product, by title."""
        sql = (
            f"SELECT sku FROM inventory_index WHERE {_IN_EVERY_PART} AND variant_of = ? AND variant_of <> ''"
            " ORDER BY sort_title, sku"
        )
        return [row[0] for row in self._execute(sql, (variant_of,))]

    def iter_published_keys(self) -> Iterator[bytes]:
        """Yield the listing keys of the products on sale."""
        return (row[0].encode() for row in self._execute("SELECT sku FROM inventory_index WHERE is_published = 1"))

    def list_sku_candidates(self, text: str) -> list[str]:
        """Return a superset of the products' SKUs that equal *text* in any letter case. Scans the table."""
        prefix = to_search_pattern(f"{text} ").removeprefix("%")  # The search text starts with the SKU.
        return self._list(str, f"SELECT sku FROM inventory_index WHERE {SEARCH_CONDITION} AND {_SCAN}", (prefix,))

    def find_next_sku(self, start: str) -> str | None:
        """Return the first SKU from *start* on. It may not be on sale."""
        sql = f"SELECT sku FROM inventory_index WHERE {_IN_EVERY_PART} AND sku >= ? ORDER BY sku LIMIT 1"
        return self._get(str, sql, (start,))

    def find_entries(self, keys: Collection[bytes]) -> dict[bytes, IndexEntry]:
        """Return the entries for those of the listing keys that have a listing or stock at the default location."""
        if not keys or not self._exists("SELECT 1 FROM inventory_index LIMIT 1"):
            return {}
        skus_by_part = defaultdict[int, list[str]](list)
        entries = {}
        for key in keys:
            skus_by_part[get_part(key)].append(_to_sku(key))
        sql = "SELECT sku, has_listing, is_published, quantity_milli FROM inventory_index WHERE part = ? AND sku IN"
        for part, skus in skus_by_part.items():
            for batch in (skus[start : start + _KEYS_PER_QUERY] for start in range(0, len(skus), _KEYS_PER_QUERY)):
                rows = self._execute(f"{sql} ({', '.join('?' * len(batch))})", (part, *batch))
                entries.update({row[0].encode(): IndexEntry(row[1] > 0, row[2] > 0, row[3]) for row in rows})
        return entries

    # Unpublished listings

    def get_unpublished(self, key: bytes) -> bytes | None:
        """Return the encoded listing with this record key if it is unpublished, or else None."""
        return self._get(bytes, "SELECT value FROM unpublished_listings WHERE key = ?", (key,))

    def iter_unpublished(self) -> Iterator[tuple[bytes, bytes]]:
        """Yield (key, value) of all unpublished listings."""
        yield from self._execute("SELECT key, value FROM unpublished_listings ORDER BY key").fetchall()

    def save_unpublished(self, key: bytes, value: bytes) -> None:
        """Keep a listing on this node only. The caller removes it from the catalog."""
        self._execute(
            "INSERT INTO unpublished_listings (key, value) VALUES (?, ?)"
            " ON CONFLICT (key) DO UPDATE SET value = excluded.value",
            (key, value),
        )
        self._execute(_SAVE_LISTING, _to_listing_row(key, value, is_published=False))

    def set_withdrawn(self, key: bytes, *, is_withdrawn: bool) -> None:
        """Record whether it was an import, rather than the member, that unpublished a listing."""
        self._execute("UPDATE unpublished_listings SET is_withdrawn = ? WHERE key = ?", (int(is_withdrawn), key))

    def list_unpublished(self, keys: list[bytes]) -> list[tuple[bytes, bytes, int]]:
        """Return (key, value, whether an import withdrew it) for those of the listings that are unpublished."""
        return sorted(select_by_keys(self._db, "key, value, is_withdrawn", "unpublished_listings", keys))

    def delete_unpublished(self, key: bytes) -> None:
        """Delete an unpublished listing. The caller then queues the listing's publication or deletion."""
        self._execute("DELETE FROM unpublished_listings WHERE key = ?", (key,))

    # Maintenance

    def apply_edits(self, edits: list[tuple[str, bytes, bytes | None]]) -> set[bytes]:
        """Index (collection, key, value) edits of the catalog, and return the keys of listings that must stay out.

        An unpublished listing takes new values, so that an import or a feed updates it without publishing it.
        """
        listings = {key: value for collection, key, value in edits if collection == LISTING}
        return self.save_products(listings, to_levels(edit[1:] for edit in edits if edit[0] == STOCK))

    def save_products(self, listings: Mapping[bytes, bytes | None], levels: Mapping[bytes, int]) -> set[bytes]:
        """Like `apply_edits`, for encoded listings and results of `to_level`, both by listing key."""
        listings = dict(listings)
        unpublished = [row[0] for row in self.list_unpublished(list(listings))]
        withheld = set()
        for key in unpublished:
            if (value := listings.pop(key)) is not None:
                self.save_unpublished(key, value)
                withheld.add(key)
        self._index(listings, levels)
        return withheld

    def rebuild(
        self, listings: Iterable[tuple[bytes, bytes | None]], stock: Iterable[tuple[bytes, bytes | None]]
    ) -> None:
        """Replace the index with the given (key, value) records. Of two with the same key, the later one counts."""
        self._execute("DELETE FROM inventory_index")
        self._index(dict(listings), to_levels(stock))
        for key, value in self.iter_unpublished():
            if self.find_entries([key]).get(key, IndexEntry()).has_listing:
                self.delete_unpublished(key)  # it was published after the backup that this node was restored from
            else:
                self.save_unpublished(key, value)

    def _index(self, listings: Mapping[bytes, bytes | None], levels: Mapping[bytes, int]) -> None:
        rows = {key: _to_listing_row(key, value, is_published=True) for key, value in listings.items()}
        self._save_entries(_SAVE_PRODUCT, [(*row, levels[key]) for key, row in rows.items() if key in levels], 0)
        self._save_entries(_SAVE_LISTING, [row for key, row in rows.items() if key not in levels], 0)
        stock = [(get_part(key), _to_sku(key), level) for key, level in levels.items() if key not in rows]
        self._save_entries(_SAVE_STOCK, stock, _UNKNOWN_MILLI)

    def _save_entries(self, sql: str, rows: list[tuple[Any, ...]], absent: int) -> None:
        """Write rows that start with (part, SKU, a column that is *absent* for a deleted record)."""
        if rows:
            self._execute_many(sql, sorted({row[1]: row for row in rows}.values()))
        if keys := [row[:2] for row in rows if row[2] == absent]:
            sql = "DELETE FROM inventory_index WHERE part = ? AND sku = ? AND has_listing = 0 AND quantity_milli = -1"
            self._execute_many(sql, keys)


def get_part(key: bytes) -> int:
    """Return the part of the index for a listing key. Parts follow the catalog's order."""
    return sha256(key).digest()[0]


@lru_cache(maxsize=256)  # Records from one import differ only in quantity.
def to_level(value: bytes | None) -> int:
    """Return an encoded stock record, or its absence, as the number by which the index sorts and filters."""
    stock = _decode(_STOCK_DECODER, value) or _IndexedStock()
    if stock.quantity_milli is not None:
        return stock.quantity_milli
    return {True: _UNCOUNTED_MILLI, False: 0, None: _UNKNOWN_MILLI}[stock.available]


def to_levels(stock: Iterable[tuple[bytes, bytes | None]]) -> dict[bytes, int]:
    """Return `to_level` by listing key, for those (key, value) stock records that are at the default location."""
    return {key[:-1]: to_level(value) for key, value in stock if key.endswith(b"\0")}


def select_by_keys(db: sqlite3.Connection, columns: str, table: str, keys: Sequence[bytes]) -> Iterator[Any]:
    """Yield the rows with these keys, in any order. Costs next to nothing if the table is empty."""
    if not keys or db.execute(f"SELECT 1 FROM {table} LIMIT 1").fetchone() is None:
        return
    for start in range(0, len(keys), _KEYS_PER_QUERY):
        batch = keys[start : start + _KEYS_PER_QUERY]
        sql = f"SELECT {columns} FROM {table} WHERE key IN ({', '.join('?' * len(batch))})"
        yield from db.execute(sql, tuple(batch)).fetchall()


class _IndexedListing(msgspec.Struct, gc=False):
    """The fields of a listing record that are indexed. Decoding only these is several times faster."""

    title: str
    brand: str = ""
    gtin: str = ""
    category: tuple[str, ...] = ()
    variant_of: str = ""
    currency: str = ""
    price_minor: int = -1


class _IndexedStock(msgspec.Struct, gc=False):
    quantity_milli: int | None = None
    available: bool | None = None


_LISTING_DECODER = msgspec.msgpack.Decoder(_IndexedListing)
_STOCK_DECODER = msgspec.msgpack.Decoder(_IndexedStock)


def _decode(decoder: msgspec.msgpack.Decoder[T], value: bytes | None) -> T | None:
    try:
        return None if value is None else decoder.decode(value)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return None  # an invalid record counts as absent


def _to_sku(key: bytes) -> str:
    return key.decode(errors="replace").replace("\0", "")


def _to_listing_row(key: bytes, value: bytes | None, *, is_published: bool) -> tuple[Any, ...]:
    sku = _to_sku(key)
    listing = _decode(_LISTING_DECODER, value)
    if listing is None:
        return get_part(key), sku, *_NO_LISTING
    return (
        get_part(key),
        sku,
        1,
        int(is_published),
        listing.title.casefold()[:_SORT_CHARS],
        " ".join((sku, listing.title, listing.brand, listing.gtin)).casefold(),
        CATEGORY_SEPARATOR.join(listing.category),
        listing.variant_of,
        listing.currency,
        listing.price_minor,
    )


def _add_margin(position: int) -> int:
    """Add three standard deviations to the expected position of a row in the sample."""
    return position + 3 * isqrt(position) + 3


def _to_sample(condition: str, ratio: int = _SAMPLE_RATIO) -> str:
    return f"{condition.replace(_IN_EVERY_PART, '1 = 1')} AND part IN {tuple(range(256 // ratio))}"


def _seek_category(condition: str, values: list[Any], category: str) -> tuple[str, list[Any]]:
    """Read only the range of the category index that holds *category* and its subcategories."""
    condition = condition.replace(_SCAN, "category > ''")  # Only listings have a category.
    return f"category >= ? AND category < ? AND {condition}", [category, f"{category}!", *values]


def _build_where(inventory_filter: InventoryFilter) -> tuple[str, list[Any]]:
    values: list[Any] = [to_search_pattern(word) for word in inventory_filter.text[:MAX_QUERY_CHARS].split()]
    conditions = [*[SEARCH_CONDITION] * len(values), _SCAN if values or inventory_filter.category else _SEEK]
    if inventory_filter.is_published is not None:
        conditions.append(f"is_published = {int(inventory_filter.is_published)}")  # a literal, for the partial index
    if inventory_filter.stock:
        conditions.append(STOCK_CONDITIONS[inventory_filter.stock])
    if category := inventory_filter.category:
        conditions.append("(category = ? OR instr(category, ?) = 1)")
        values += [category, category + CATEGORY_SEPARATOR]
    if inventory_filter.after_sku:
        conditions.append("sku > ?")
        values.append(inventory_filter.after_sku)
    return " AND ".join(conditions), values
