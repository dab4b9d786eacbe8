"""Opaque cursors for paginating search results.

A cursor refers to no particular index snapshot, so it stays valid while the index changes.
"""

from __future__ import annotations

import re

from msgspec import Struct

from coopnode.common.errors import InvalidInputError

SortKey = tuple[int, int, int, int, int]
"""A match's ascending sort key: the first five fields of `top_k.RankedHit`."""
_VALUE_BIAS = 2**24  # Makes negated scores positive.
_PATTERN = re.compile(
    r"[0-9a-f]{1,32}\.[0-9a-f]{1,10}\.[0-4]\.[0-9a-f]{1,17}(\.[0-9a-f]{1,16}){4}(\.[1-9a-f][0-9a-f]{0,3}){0,16}"
    r"(-[0-9a-f]{1,8}){0,200}"
)


class SearchCursor(Struct, frozen=True):
    """The sort key of the last result on a page, and the parameters that must stay fixed across pages."""

    seed: int
    total: int
    """The number of matches at the time of the first page."""
    level: int
    key: SortKey
    idfs: tuple[int, ...]
    shown: frozenset[int] = frozenset()
    """Digests of the products and families that the first page showed ahead of their rank."""

    def __str__(self) -> str:
        numbers = (self.seed, self.total, self.level, self.key[0] + _VALUE_BIAS, *self.key[1:], *self.idfs)
        return ".".join(f"{number:x}" for number in numbers) + "".join(f"-{digest:x}" for digest in sorted(self.shown))

    @classmethod
    def parse(cls, text: str) -> SearchCursor:
        """Parse a cursor. Raises InvalidInputError if it is malformed."""
        if not _PATTERN.fullmatch(text):
            raise InvalidInputError("The link to the next page is invalid. Please search again.", code="invalid_cursor")
        text, *shown = text.split("-")
        seed, total, level, value, round_number, turn, seller, listing, *idfs = (
            int(part, 16) for part in text.split(".")
        )
        key = value - _VALUE_BIAS, round_number, turn, seller, listing
        return cls(seed, total, level, key, tuple(idfs), frozenset(int(digest, 16) for digest in shown))
