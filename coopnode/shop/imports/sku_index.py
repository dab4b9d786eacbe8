"""Memory-efficient map from millions of strings, such as SKUs, to integers.

Beyond the first keys, only a 64-bit hash of each is stored: about 17 bytes per entry instead of 150 or more in a dict.
With a million keys, about one file in 30 million has a collision.
"""

from __future__ import annotations

import re
from array import array
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Collection
from itertools import count
from zlib import crc32

from coopnode.common.text import slugify

MAX_PLAIN_KEYS = 20_000
"""So many keys are kept in a dict, which is several times faster."""
_SHARD_COUNT = 2_048
"""Keeps each sorted array short enough to insert into."""
_DASHES_AND_SPACES = "\u2010\u2011\u2012\u2013\u2014\u2212\xa0\u2009\u202f"
_INVISIBLE = "\xad\u200b\u2060\ufeff"
_PLAIN_SEPARATORS = str.maketrans(_DASHES_AND_SPACES, "-" * len(_DASHES_AND_SPACES), _INVISIBLE)
_NO_SEPARATORS = str.maketrans("", "", "-_ ./" + _DASHES_AND_SPACES + _INVISIBLE)
_SEPARATOR = re.compile(rb"[-_ ./](?:(?!\d)|(?<!\d.))")
"""Between two digits, a separator matters: 1-11 is not 11-1."""


def normalize_sku(key: bytes) -> bytes:
    """Remove what retyping or a spreadsheet changes in a SKU: case, separators, leading zeros and a final ".0"."""
    if key.isalnum():
        return key.lower().lstrip(b"0")
    prefix, _, rest = key.partition(b"-")
    if prefix.isalpha() and rest.isalnum():  # The commonest pattern needs no regular expression.
        return (prefix + rest).lower()
    folded = key.lower() if key.isascii() else key.decode().casefold().translate(_PLAIN_SEPARATORS).encode()
    return _SEPARATOR.sub(b"", folded.removesuffix(b".0")).lstrip(b"0")


def seek_similar_skus(
    keys: Collection[bytes], find_next: Callable[[str], str | None], max_seeks: int
) -> list[bytes] | None:
    """Return a superset of the stored SKUs that normalize to one of `keys`, or None if that takes too many seeks.

    A skip scan: it jumps over each range of SKUs whose common prefix rules them out.
    """

    def fold(text: str) -> str:
        return text.casefold().translate(_NO_SEPARATORS).lstrip("0")

    if 4 * len({key[:-2] for key in keys}) > max_seeks:  # Each cluster of SKUs takes about four.
        return None
    prefixes = {text[:end] for key in keys for text in [fold(key.decode()) + "0"] for end in range(len(text) + 1)}
    candidates = list[bytes]()
    start = ""
    for _ in range(max_seeks):
        if (sku := find_next(start)) is None:
            return candidates
        end = next((end for end in range(len(sku)) if fold(sku[: end + 1]) not in prefixes), None)
        if end is None or sku[end] in "\ud7ff\U0010ffff":  # these have no successor
            candidates.append(sku.encode())
            start = sku + "\1"
        else:
            later = (sku[:end] + chr(code) for code in count(ord(sku[end]) + 1))
            start = next(text for text in later if not text[-1].isascii() or fold(text) in prefixes)
    return None


class CompactIndex:
    """A map from strings to integers."""

    def __init__(self) -> None:
        self._plain: dict[str | bytes, int] = {}
        self._shards: dict[int, tuple[array[int], array[int]]] = defaultdict(lambda: (array("q"), array("q")))
        """Sorted hashes, and the number for each."""

    def __len__(self) -> int:
        return len(self._plain) + sum(len(hashes) for hashes, _ in self._shards.values())

    def list_keys(self) -> list[bytes] | None:
        """Return the keys that are bytes, or None if only hashes are left of some."""
        return None if self._shards else [key for key in self._plain if isinstance(key, bytes)]

    def get(self, name: str | bytes) -> int | None:
        """Return the value for `name`, or None."""
        if (number := self._plain.get(name)) is not None or not self._shards:
            return number
        hashes, numbers = self._shards[(digest := hash(name)) % _SHARD_COUNT]
        position = bisect_left(hashes, digest)
        return numbers[position] if position < len(hashes) and hashes[position] == digest else None

    def add(self, name: str | bytes, number: int) -> int | None:
        """Store `number` under `name` and return None. If `name` is already stored, keep its value and return that."""
        if (previous := self._plain.get(name)) is not None:
            return previous
        if len(self._plain) < MAX_PLAIN_KEYS:
            self._plain[name] = number
            return None
        hashes, numbers = self._shards[(digest := hash(name)) % _SHARD_COUNT]
        position = bisect_left(hashes, digest)
        if position < len(hashes) and hashes[position] == digest:
            return numbers[position]
        hashes.insert(position, digest)
        numbers.insert(position, number)
        return None

    def set(self, name: str | bytes, number: int) -> None:
        """Store `number` under `name`, replacing any earlier value."""
        if name in self._plain:
            self._plain[name] = number
        elif self.add(name, number) is not None:
            hashes, numbers = self._shards[(digest := hash(name)) % _SHARD_COUNT]
            numbers[bisect_left(hashes, digest)] = number


class DerivedSkus:
    """Derives SKUs from the names in one file, and keeps names apart that differ only in signs: "S24" and "S24+"."""

    def __init__(self) -> None:
        self._spellings = CompactIndex()

    def derive(self, *parts: str) -> str:
        """Return the plain slug for the first spelling, as earlier imports did, and add a checksum for any other."""
        slug = slugify(*parts)
        checksum = crc32("".join(parts).casefold().replace(" ", "").encode(errors="replace"))
        if not slug or self._spellings.add(slug, checksum) in (None, checksum):
            return slug
        return slugify(slug, f"{checksum:08x}")
