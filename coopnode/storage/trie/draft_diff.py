"""Compares the draft of a catalog import with the published records.

Both sides are read in key hash order, chunk by chunk, so a million records are compared in one pass with constant
memory.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from hashlib import sha256
from typing import TYPE_CHECKING, NamedTuple

from coopnode.protocol.catalog.head import StreamId
from coopnode.storage.trie.chunk_rows import get_hash_range

if TYPE_CHECKING:
    from coopnode.storage.database import Transaction

DraftRow = tuple[bytes, bytes, bytes | None]
"""(key hash, key, value); a value of None deletes the record."""


class RecordDiff(NamedTuple):
    """A record's published value and its value in an import draft. None means absent or deleted."""

    key_hash: bytes
    key: bytes
    published: bytes | None
    drafted: bytes | None
    is_in_draft: bool


def diff_draft(tx: Transaction, stream: StreamId, collection: str) -> Iterator[RecordDiff]:
    """Yield the published value and the new value of each *collection* record in a pending import (the draft)."""
    draft_rows = _deduplicate(tx.pending_edits.iter_draft(collection))
    draft_row = next(draft_rows, None)
    for prefix in tx.catalogs.list_chunk_prefixes(stream, collection):
        low, high = get_hash_range(prefix)
        while draft_row is not None and draft_row[0] < low:
            yield RecordDiff(draft_row[0], draft_row[1], None, draft_row[2], is_in_draft=True)
            draft_row = next(draft_rows, None)
        chunk_drafts: dict[bytes, DraftRow] = {}
        while draft_row is not None and draft_row[0] <= high:
            chunk_drafts[draft_row[1]] = draft_row
            draft_row = next(draft_rows, None)
        if chunk_drafts:
            for key, value in tx.catalogs.get_records_by_prefix(stream, collection, prefix):
                match = chunk_drafts.pop(key, None)
                if match is not None:
                    yield RecordDiff(match[0], key, value, match[2], is_in_draft=True)
        for key_hash, key, drafted in chunk_drafts.values():
            yield RecordDiff(key_hash, key, None, drafted, is_in_draft=True)
    while draft_row is not None:
        yield RecordDiff(draft_row[0], draft_row[1], None, draft_row[2], is_in_draft=True)
        draft_row = next(draft_rows, None)


def load_own_records(tx: Transaction, stream: StreamId, collection: str, keys: list[bytes]) -> dict[bytes, bytes]:
    """Return those of the local member's records that exist, including edits that are not published yet.

    Reads each chunk that holds one of the keys once, so it is fastest if they are neighbors in key hash order.
    """
    prefixes = tx.catalogs.list_chunk_prefixes(stream, collection) if keys else []
    if not keys or (not prefixes and not tx.pending_edits.has_edits(collection)):
        return {}
    hashes, wanted = sorted([sha256(key).digest() for key in keys]), set(keys)
    values: dict[bytes, bytes | None] = {}
    first, last = (bisect_right(prefixes, key_hash.hex()) for key_hash in (hashes[0], hashes[-1]))
    for prefix in prefixes[max(0, first - 1) : last]:
        low, high = get_hash_range(prefix)
        if bisect_left(hashes, low) < bisect_right(hashes, high):
            rows = tx.catalogs.get_records_by_prefix(stream, collection, prefix)
            values.update([row for row in rows if row[0] in wanted])
    values.update(row[1:] for row in tx.pending_edits.list_range(collection, hashes[0], hashes[-1]) if row[1] in wanted)
    return {key: value for key, value in values.items() if value is not None}


def _deduplicate(rows: Iterator[DraftRow]) -> Iterator[DraftRow]:
    """Keep only the last of consecutive rows with the same key."""
    previous: DraftRow | None = None
    for row in rows:
        if previous is not None and previous[0] != row[0]:
            yield previous
        previous = row
    if previous is not None:
        yield previous
