"""In-memory record of the listings that are in stock or sold out, by which searches filter and order.

Stock changes too often to be stored in the search index, where each commit takes 20 ms. Displayed quantities always
come from the database.

Each member has a sorted array of 64-bit listing hashes and a small dict of recent changes. Do not convert a whole array
to Python integers: with millions of entries, that holds the GIL for a second. There is one writer thread and any number
of reader threads.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Collection, Iterable, Mapping
from typing import Any

from coopnode.node.catalog.search.documents import SELLER_BITS, hash_listing

# Pending changes are merged once they exceed both this minimum and 1/N of the member's array.
_MIN_PENDING_CHANGES = 32
_COMPACTION_DIVISOR = 64

_SELLER_MASK = (1 << SELLER_BITS) - 1
_MAX_BUCKETS = 2_048
_STATES = {0: True, 1: False}


class MemberStockSet:
    """The hashes of one member's listings that have a stock record.

    The lowest bit is the same in all of a member's hashes. The array has it flipped for sold-out listings.
    """

    def __init__(self, listing_hashes: array[int] | None = None) -> None:
        self._replace(listing_hashes or array("Q"))

    def _replace(self, hashes: array[int]) -> None:
        # Where each value of the highest bits starts. A lookup then searches only one such bucket.
        shift = 64 - min(len(hashes) // 32, _MAX_BUCKETS - 1).bit_length()
        starts = array("I", [bisect_left(hashes, first) for first in range(0, 2**64 + 1, 2**shift)])
        # A single assignment, so readers see either the old state or the new one.
        self._state = hashes, dict[int, bool | None](), starts, shift

    def count_in_stock(self, seller_bits: int) -> int:
        """Return the number of listings in stock. Reads the whole array."""
        return sum(entry & _SELLER_MASK == seller_bits for entry in _merge_changes(*self._state[:2]))

    def get(self, listing_hash: int) -> bool | None:
        """Return whether the listing is in stock, or None if that is unknown."""
        hashes, pending, starts, shift = self._state
        if listing_hash in pending:
            return pending[listing_hash]
        bucket = listing_hash >> shift
        end = bisect_right(hashes, listing_hash | 1, starts[bucket], starts[bucket + 1])
        return _STATES.get(hashes[end - 1] ^ listing_hash) if end else None

    def update(self, changes: Iterable[tuple[int, bool | None]]) -> None:
        """Apply (listing hash, in stock) changes."""
        sorted_hashes, pending = self._state[:2]
        pending.update(changes)
        if len(pending) > max(_MIN_PENDING_CHANGES, len(sorted_hashes) // _COMPACTION_DIVISOR):
            self.compact()

    def compact(self) -> array[int]:
        """Merge pending stock changes into the sorted array of listing hashes, and return that array."""
        if self._state[1]:
            self._replace(_merge_changes(*self._state[:2]))
        return self._state[0]


class StockBitmap:
    """The in-stock listings of all members, by listing hash."""

    def __init__(self) -> None:
        self._stock_sets: dict[int, Mapping[bytes, MemberStockSet]] = {}
        """Keyed by the seller bits of the listing hash, then by member ID.

        The bits can collide, by chance or on purpose, and one member must not be able to clear another's stock.
        """
        self._sole_sets: dict[int, MemberStockSet | None] = {}
        self.revision = 0
        """Grows after a listing has come into stock or sold out. Most changes of quantity do neither."""

    def __len__(self) -> int:
        return sum(
            stock_set.count_in_stock(bits)
            for bits, stock_sets in list(self._stock_sets.items())
            for stock_set in stock_sets.values()
        )

    def is_in_stock(self, listing_hash: int) -> bool:
        """Return whether the listing is in stock at its seller's default location."""
        return bool(self.look_up([listing_hash])[0])

    def look_up(self, listing_hashes: Collection[int]) -> list[bool | None]:
        """Return for each listing whether it is in stock, or None if its seller does not say."""
        states = []
        for key in listing_hashes:
            if (stock_set := self._sole_sets.get(key & _SELLER_MASK)) is not None:
                states.append(stock_set.get(key))
            else:  # If seller bits collide, neither member can mark the other's listing as sold out.
                others = self._stock_sets.get(key & _SELLER_MASK)
                states.append(True if others and any(other.get(key) for other in others.values()) else None)
        return states

    def update(self, member_id: bytes, records: Iterable[tuple[bytes, Any]]) -> None:
        """Update which of a member's listings are in stock, from stock records given as (key, decoded value).

        An invalid record means that the stock is unknown.
        """
        stock_set = self.get_member_stock(member_id)
        changes = _list_availability(member_id, records)
        if any(stock_set.get(listing_hash) != in_stock for listing_hash, in_stock in changes):
            stock_set.update(changes)
            self.revision += 1

    def agrees_with(self, member_id: bytes, records: Iterable[tuple[bytes, Any]]) -> bool:
        """Return whether `update` would change nothing. Thread-safe."""
        availability = dict(_list_availability(member_id, records))
        return self.look_up(availability) == list(availability.values())

    def remove(self, member_id: bytes, keys: Iterable[bytes]) -> None:
        """Mark the stock of deleted records as unknown."""
        self.update(member_id, ((key, None) for key in keys))

    def get_member_stock(self, member_id: bytes) -> MemberStockSet:
        """Return the set of a member's in-stock listings, creating it if needed. Call only from the writing thread."""
        stock_set = self._stock_sets.get(_get_seller_bits(member_id), {}).get(member_id)
        return self.set_member_stock(member_id, MemberStockSet()) if stock_set is None else stock_set

    def set_member_stock(self, member_id: bytes, stock_set: MemberStockSet) -> MemberStockSet:
        """Replace the set of a member's in-stock listings."""
        seller_bits = _get_seller_bits(member_id)
        self._stock_sets[seller_bits] = {**self._stock_sets.get(seller_bits, {}), member_id: stock_set}
        self._sole_sets[seller_bits] = stock_set if len(self._stock_sets[seller_bits]) == 1 else None
        self.revision += 1
        return stock_set


def _get_seller_bits(member_id: bytes) -> int:
    return hash_listing(member_id, b"") & _SELLER_MASK


def _merge_changes(old: array[int], changes: Mapping[int, bool | None]) -> array[int]:
    """Return a copy of a member's sorted array with *changes* applied."""
    if not old:
        return array("Q", sorted([key if state else key ^ 1 for key, state in changes.items() if state is not None]))
    new = array("Q")
    copied = 0
    for listing_hash in sorted(changes):
        position = bisect_left(old, listing_hash & -2, copied)
        new += old[copied:position]
        if (in_stock := changes[listing_hash]) is not None:
            new.append(listing_hash if in_stock else listing_hash ^ 1)
        copied = position + (position < len(old) and old[position] ^ listing_hash < 2)
    return new + old[copied:]


def _list_availability(member_id: bytes, records: Iterable[tuple[bytes, Any]]) -> list[tuple[int, bool | None]]:
    split_records = ((key.partition(b"\0"), value) for key, value in records)
    return [
        (hash_listing(member_id, sku), _is_available(value))
        for (sku, separator, location), value in split_records
        if separator and not location
    ]


def _is_available(value: Any) -> bool | None:
    if not isinstance(value, dict):
        return None
    quantity = value.get("quantity_milli")
    return bool(value.get("available")) if quantity is None else isinstance(quantity, int) and quantity > 0
