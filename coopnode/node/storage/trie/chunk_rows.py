"""Pure helpers for the records of one chunk, in trie order.

Each row carries the SHA-256 of its key, which determines the order. Values are hashed only here, to build trie entries.
"""

from __future__ import annotations

import hashlib
from bisect import bisect_left, bisect_right
from collections.abc import Iterable
from operator import itemgetter

from coopnode.protocol.catalog import trie

_sha256 = hashlib.sha256

HashedRow = tuple[bytes, bytes, bytes]
"""(key hash, key, value)."""
HashedEdit = tuple[bytes, bytes, bytes | None]
"""(key hash, key, new value); a value of None deletes the record."""


def build_entries(rows: Iterable[HashedRow]) -> bytes:
    """Pack records sorted by key hash into trie entries: key hash, value hash and size."""
    return b"".join(
        [
            key_hash + _sha256(value).digest() + (len(key) + len(value)).to_bytes(4, "big")
            for key_hash, key, value in rows
        ]
    )


def apply_edits(rows: Iterable[HashedRow], edits: Iterable[HashedEdit]) -> list[HashedRow]:
    """Apply insertions, updates and deletions to a chunk's records and return them sorted by key hash."""
    rows_by_hash = {row[0]: row for row in rows}
    if rows_by_hash:
        edits = (rows_by_hash | {edit[0]: edit for edit in edits}).values()
    return sorted([(key_hash, key, value) for key_hash, key, value in edits if value is not None], key=itemgetter(0))


def filter_effective_edits(
    entries: bytes, edits: list[HashedEdit]
) -> tuple[list[HashedEdit], dict[bytes, bytes | None]]:
    """Drop the edits that would leave a chunk unchanged. Return the remaining edits and their new trie entries.

    *entries* holds the hashes of the chunk's current records. For an empty chunk, all edits except deletions are
    returned, without trie entries.
    """
    if not entries:
        return [edit for edit in edits if edit[2] is not None], {}
    effective: list[HashedEdit] = []
    changes: dict[bytes, bytes | None] = {}
    for edit in edits:
        key_hash, key, value = edit
        entry = None if value is None else build_entries([(key_hash, key, value)])
        if trie.find_entry(entries, key_hash) != entry:
            effective.append(edit)
            changes[key_hash] = entry
    return effective, changes


def get_hash_range(prefix: str) -> tuple[bytes, bytes]:
    """Return the lowest and highest key hash under *prefix*."""
    return bytes.fromhex(prefix.ljust(64, "0")), bytes.fromhex(prefix.ljust(64, "f"))


def split_key_space(record_count: int, max_records: int) -> list[str]:
    """Return the key hash prefixes, in order, that divide so many records into parts of at most about *max_records*."""
    prefixes = [""]
    while record_count > max_records * len(prefixes):
        prefixes = [prefix + nibble for prefix in prefixes for nibble in trie.HEX]
    return prefixes


def hash_key(key: bytes) -> bytes:
    """Return the hash by which a record is ordered."""
    return _sha256(key).digest()


def find_hash_range(keys: list[bytes], low: bytes, high: bytes) -> slice:
    """Return where the keys with hashes from *low* to *high* are in a list in key hash order. Hashes only a few."""
    return slice(bisect_left(keys, low, key=hash_key), bisect_right(keys, high, key=hash_key))
