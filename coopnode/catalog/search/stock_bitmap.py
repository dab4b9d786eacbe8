"""In-memory set of the listings that are in stock, used by the search filter.

Stock changes too often to be stored in the search index, where each commit takes 20 ms. Displayed quantities always
come from the database.

Each member has a sorted array of 64-bit listing hashes and a small dict of recent changes. Do not convert a whole array
to Python integers: with millions of entries, that holds the GIL for a second. There is one writer thread and any number
of reader threads.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left
from collections.abc import Iterable, Mapping
from typing import Any

from coopnode.catalog.search.documents import SELLER_BITS, hash_listing

_MIN_PENDING_CHANGES, _COMPACTION_DIVISOR = 32, 64
"""Pending changes are merged once they exceed both this minimum and 1/N of the member's array."""
_SELLER_MASK = (1 << SELLER_BITS) - 1


class MemberStockSet:
    """The hashes of one member's in-stock listings."""

    def __init__(self, listing_hashes: array[int] | None = None) -> None:
        self._state: tuple[array[int], dict[int, bool]] = listing_hashes or array("Q"), {}

    def __len__(self) -> int:
        sorted_hashes, pending = self._state
        return len(sorted_hashes) + sum(
            in_stock - _contains(sorted_hashes, listing_hash) for listing_hash, in_stock in pending.items()
        )

    def contains(self, listing_hash: int) -> bool:
        """Return whether the listing is in stock."""
        sorted_hashes, pending = self._state
        in_stock = pending.get(listing_hash)
        return _contains(sorted_hashes, listing_hash) if in_stock is None else in_stock

    def update(self, changes: Iterable[tuple[int, bool]]) -> None:
        """Apply (listing hash, in stock) changes."""
        sorted_hashes, pending = self._state
        pending.update(changes)
        if len(pending) > max(_MIN_PENDING_CHANGES, len(sorted_hashes) // _COMPACTION_DIVISOR):
            self.compact()

    def compact(self) -> array[int]:
        """Merge pending stock changes into the sorted array of in-stock listing hashes, and return that array."""
        sorted_hashes, pending = self._state
        self._state = (
            _merge_changes(sorted_hashes, pending),
            {},
        )  # A single assignment, so readers see either the old pair or the new one.
        return self._state[0]


class StockBitmap:
    """The in-stock listings of all members, by listing hash."""

    def __init__(self) -> None:
        self._stock_sets: dict[int, Mapping[bytes, MemberStockSet]] = {}
        """Keyed by the seller bits of the listing hash, then by member ID.

        The bits can collide, by chance or on purpose, and one member must not be able to clear another's stock.
        """
        self.revision = 0
        """Grows after a listing has come into stock or sold out. Most changes of quantity do neither."""

    def __len__(self) -> int:
        return sum(
            len(stock_set) for stock_sets in list(self._stock_sets.values()) for stock_set in stock_sets.values()
        )

    def is_in_stock(self, listing_hash: int) -> bool:
        """Return whether the listing is in stock at its seller's default location."""
        # A loop is three times faster than any(), and a search calls this for a hundred listings.
        for stock_set in self._stock_sets.get(listing_hash & _SELLER_MASK, {}).values():
            if stock_set.contains(listing_hash):
                return True
        return False

    def update(self, member_id: bytes, records: Iterable[tuple[bytes, Any]]) -> None:
        """Update which of a member's listings are in stock, from stock records given as (key, decoded value).

        An invalid record means out of stock.
        """
        split_records = ((key.partition(b"\0"), value) for key, value in records)
        stock_set = self.get_member_stock(member_id)
        changes = [
            (hash_listing(member_id, sku), _is_available(value))
            for (sku, separator, location), value in split_records
            if separator and not location
        ]
        if any(stock_set.contains(listing_hash) != in_stock for listing_hash, in_stock in changes):
            stock_set.update(changes)
            self.revision += 1

    def remove(self, member_id: bytes, keys: Iterable[bytes]) -> None:
        """Mark the listings of deleted stock records as out of stock."""
        self.update(member_id, ((key, None) for key in keys))

    def get_member_stock(self, member_id: bytes) -> MemberStockSet:
        """Return the set of a member's in-stock listings, creating it if needed. Call only from the writing thread."""
        stock_set = self._stock_sets.get(_get_seller_bits(member_id), {}).get(member_id)
        return self.set_member_stock(member_id, MemberStockSet()) if stock_set is None else stock_set

    def set_member_stock(self, member_id: bytes, stock_set: MemberStockSet) -> MemberStockSet:
        """Replace the set of a member's in-stock listings."""
        seller_bits = _get_seller_bits(member_id)
        self._stock_sets[seller_bits] = {**self._stock_sets.get(seller_bits, {}), member_id: stock_set}
        self.revision += 1
        return stock_set


def _get_seller_bits(member_id: bytes) -> int:
    return hash_listing(member_id, b"") & _SELLER_MASK


def _merge_changes(old: array[int], changes: Mapping[int, bool]) -> array[int]:
    """Return a copy of the sorted listing hashes *old*, adding those True in *changes* and removing those False."""
    if not old:
        return array("Q", sorted(filter(changes.get, changes)))
    new, copied = array("Q"), 0
    for listing_hash in sorted(changes):
        position = bisect_left(old, listing_hash, copied)
        new += old[copied:position]
        if changes[listing_hash]:
            new.append(listing_hash)
        copied = position + (position < len(old) and old[position] == listing_hash)
    return new + old[copied:]


def _contains(listing_hashes: array[int], listing_hash: int) -> bool:
    position = bisect_left(listing_hashes, listing_hash)
    return position < len(listing_hashes) and listing_hashes[position] == listing_hash


def _is_available(value: Any) -> bool:
    if not isinstance(value, dict):
        return False
    quantity = value.get("quantity_milli")
    return bool(value.get("available")) if quantity is None else isinstance(quantity, int) and quantity > 0
