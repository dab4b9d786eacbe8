"""Opaque cursors for paginating search results.

A cursor refers to no particular index snapshot, so it stays valid while the index changes.
"""

from __future__ import annotations

from dataclasses import dataclass

from coopnode.catalog.models import SearchSort
from coopnode.catalog.search.top_k import SortKey, TieBreakShuffle
from coopnode.common.errors import InvalidInputError


@dataclass(frozen=True, slots=True)
class SearchCursor:
    """The sort key of the last result on a page, and the parameters that must stay fixed across pages."""

    shuffle: TieBreakShuffle
    variant: int
    key: SortKey

    def __str__(self) -> str:
        numbers = (self.shuffle.seed, self.shuffle.total, self.variant, abs(self.key[0]), *self.key[1:])
        return ".".join(f"{number:x}" for number in numbers)

    @classmethod
    def parse(cls, text: str, sort: SearchSort) -> SearchCursor:
        """Parse a cursor issued for this sort order. Raises InvalidInputError if it is malformed."""
        try:
            seed, total, variant, sort_value, *rest = (int(part, 16) for part in text.split("."))
            round_number, turn, seller_key, listing_key = rest
        except ValueError:
            raise InvalidInputError(
                "The link to the next page is invalid. Please search again.", code="invalid_cursor"
            ) from None
        if min(seed, sort_value, *rest) < 0 or not 0 <= variant < 5 or not 0 < total < 2**40 or seed >= 2**128:
            raise InvalidInputError("The link to the next page is invalid. Please search again.", code="invalid_cursor")
        key = (-sort_value if sort is SearchSort.RELEVANCE else sort_value, round_number, turn, seller_key, listing_key)
        return cls(TieBreakShuffle(seed, total), variant, key)
