"""Which listings are in stock: one bit a listing, in memory, for searches that ask for it.

Never holds quantities and never decides what a buyer is shown: that is read from the store. The thing to understand:
quantities change thousands of times a minute, and a commit of the search index costs 20 ms, so they are not in it.
A number of 64 bits stands here for each listing that is in stock, in order, so that one is found by bisection;
what has changed since the last sorting lies beside them. Each seller has a list of its own, and none is ever made into
Python's numbers as a whole: with millions that takes a second, in which no other thread runs.

One thread writes; any number read.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Any

from coopnode.catalog.listed import SELLER_BITS, lot_of

_FEWEST = 20_000
"""So many changes are kept apart before they are sorted in."""
_SELLER = (1 << SELLER_BITS) - 1


class Stockroom:
    """The listings in stock, by their lots."""

    def __init__(self) -> None:
        self._state: tuple[dict[int, array[int]], dict[int, bool]] = {}, {}

    def __len__(self) -> int:
        settled, recent = self._state
        return sum(map(len, settled.values())) + sum(there - _has(settled, lot) for lot, there in recent.items())

    def has(self, lot: int) -> bool:
        """Whether the listing with this lot is in stock at its seller's main place."""
        settled, recent = self._state
        known = recent.get(lot)
        return _has(settled, lot) if known is None else known

    def put(self, member_id: bytes, records: Iterable[tuple[bytes, Any]]) -> None:
        """Take over what stock records say, as (key, decoded value); what is none is not in stock."""
        _, recent = self._state
        for key, value in records:
            sku, _, location = key.partition(b"\0")
            if not location:
                recent[lot_of(member_id, sku)] = _is_there(value)
        if len(recent) > _FEWEST:
            self._settle()

    def remove(self, member_id: bytes, keys: Iterable[bytes]) -> None:
        """Forget stock records."""
        self.put(member_id, ((key, None) for key in keys))

    def remove_member(self, member_id: bytes) -> None:
        """Forget everything that a member has in stock."""
        self._settle()
        settled, _ = self._state
        settled.pop(lot_of(member_id, b"") & _SELLER, None)

    def _settle(self) -> None:
        settled, recent = self._state
        changed = defaultdict[int, list[int]](list)
        for lot in sorted(recent):
            changed[lot & _SELLER].append(lot)
        merged = {seller: _merged(settled.get(seller), lots, recent) for seller, lots in changed.items()}
        self._state = settled | merged, {}  # in one step: whoever reads has the old pair or the new one


def _merged(old: array[int] | None, changed: list[int], is_there: Mapping[int, bool]) -> array[int]:
    """Return a seller's lots after some have *changed*; all three are in order."""
    if not old:
        return array("Q", filter(is_there.get, changed))
    new, done = array("Q"), 0
    for lot in changed:
        place = bisect_left(old, lot, done)
        new += old[done:place]
        if is_there[lot]:
            new.append(lot)
        done = place + (place < len(old) and old[place] == lot)
    return new + old[done:]


def _has(settled: Mapping[int, array[int]], lot: int) -> bool:
    lots = settled.get(lot & _SELLER, ())
    place = bisect_left(lots, lot)
    return place < len(lots) and lots[place] == lot


def _is_there(value: Any) -> bool:
    if not isinstance(value, dict):
        return False
    quantity = value.get("quantity_milli")
    return bool(value.get("available")) if quantity is None else isinstance(quantity, int) and quantity > 0
