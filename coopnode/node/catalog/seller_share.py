"""Limits how much of a first page one seller can take from the others (protocol/spec/ranking.md)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Hashable, Sequence
from typing import TypeVar

T = TypeVar("T")


def get_seller_share(page_size: int) -> int:
    """Return how many places on a first page a seller keeps if others have results too: 4 of 8 to 24, then a fifth."""
    return max(page_size // 5, min(page_size // 2, 4), 1)


def share_first_page(ranked: Sequence[T], page_size: int, get_seller: Callable[[T], Hashable]) -> list[T]:
    """Reorder results so that a seller exceeds its share of the first *page_size* only if nobody else needs the place.

    Both that page and the rest keep their order.
    """
    share = get_seller_share(page_size)
    counts = Counter[Hashable]()
    is_surplus = []
    for seller in map(get_seller, ranked):
        counts[seller] += 1
        is_surplus.append(counts[seller] > share)
    positions = sorted(range(len(ranked)), key=is_surplus.__getitem__)
    return [ranked[position] for position in (*sorted(positions[:page_size]), *sorted(positions[page_size:]))]
