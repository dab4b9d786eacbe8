"""Which listings are in stock: one bit a listing, in memory, for searches that ask for it.

Never holds quantities and never decides what a buyer is shown: that is read from the store. The thing to understand:
quantities change thousands of times a minute, and a commit of the search index costs 20 ms, so they are not in it.
A number of 64 bits stands here for each listing that is in stock, in order, so that one is found by bisection;
what has changed since the last sorting lies beside them. Each member has a list of its own, and none is ever made into
Python's numbers as a whole: with millions that takes a second, in which no other thread runs.

One thread writes; any number read.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left
from collections.abc import Iterable, Mapping
from typing import Any

from coopnode.catalog.listed import SELLER_BITS, lot_of

_FEWEST, _SHARE = 32, 64
"""Changes are sorted in when they are more than so many, and more than one in so many of a member's lots."""
_SELLER = (1 << SELLER_BITS) - 1


class Rack:
    """The lots that one member has in stock."""

    def __init__(self, lots: array[int] | None = None) -> None:
        self._state: tuple[array[int], dict[int, bool]] = lots or array("Q"), {}

    def __len__(self) -> int:
        settled, recent = self._state
        return len(settled) + sum(there - _has(settled, lot) for lot, there in recent.items())

    def has(self, lot: int) -> bool:
        """Whether this one is."""
        settled, recent = self._state
        known = recent.get(lot)
        return _has(settled, lot) if known is None else known

    def put(self, lots: Iterable[tuple[int, bool]]) -> None:
        """Take over whether some are."""
        settled, recent = self._state
        recent.update(lots)
        if len(recent) > max(_FEWEST, len(settled) // _SHARE):
            self.settled()

    def settled(self) -> array[int]:
        """Sort in what has changed, and return all of them in order."""
        settled, recent = self._state
        self._state = _merged(settled, recent), {}  # in one step: whoever reads has the old pair or the new one
        return self._state[0]


class Stockroom:
    """The listings in stock, by their lots."""

    def __init__(self) -> None:
        self._racks: dict[int, Mapping[bytes, Rack]] = {}
        """By the part of a lot that names its seller. That is short: several members may have the same, by chance or on
        purpose, and none of them must be able to take another's goods out."""

    def __len__(self) -> int:
        return sum(len(rack) for racks in list(self._racks.values()) for rack in racks.values())

    def has(self, lot: int) -> bool:
        """Whether the listing with this lot is in stock at its seller's main place."""
        racks = self._racks.get(lot & _SELLER)
        return racks is not None and any(rack.has(lot) for rack in racks.values())

    def put(self, member_id: bytes, records: Iterable[tuple[bytes, Any]]) -> None:
        """Take over what stock records say, as (key, decoded value); what is none is not in stock."""
        places = ((key.partition(b"\0"), value) for key, value in records)
        self.rack(member_id).put(
            (lot_of(member_id, sku), _is_there(value)) for (sku, _, location), value in places if not location
        )

    def remove(self, member_id: bytes, keys: Iterable[bytes]) -> None:
        """Forget stock records."""
        self.put(member_id, ((key, None) for key in keys))

    def rack(self, member_id: bytes) -> Rack:
        """Return what a member has in stock; for the thread that writes."""
        known = self._racks.get(_seller(member_id), {}).get(member_id)
        return self.replace(member_id, Rack()) if known is None else known

    def replace(self, member_id: bytes, rack: Rack) -> Rack:
        """Let a member have this in stock and nothing else."""
        seller = _seller(member_id)
        self._racks[seller] = {**self._racks.get(seller, {}), member_id: rack}
        return rack


def _seller(member_id: bytes) -> int:
    return lot_of(member_id, b"") & _SELLER


def _merged(old: array[int], is_there: Mapping[int, bool]) -> array[int]:
    """Return lots in order after some have changed."""
    if not old:
        return array("Q", sorted(filter(is_there.get, is_there)))
    new, done = array("Q"), 0
    for lot in sorted(is_there):
        place = bisect_left(old, lot, done)
        new += old[done:place]
        if is_there[lot]:
            new.append(lot)
        done = place + (place < len(old) and old[place] == lot)
    return new + old[done:]


def _has(lots: array[int], lot: int) -> bool:
    place = bisect_left(lots, lot)
    return place < len(lots) and lots[place] == lot


def _is_there(value: Any) -> bool:
    if not isinstance(value, dict):
        return False
    quantity = value.get("quantity_milli")
    return bool(value.get("available")) if quantity is None else isinstance(quantity, int) and quantity > 0
