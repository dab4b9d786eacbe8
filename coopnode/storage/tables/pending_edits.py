"""The local member's unpublished catalog records: the draft of a running import, and pending edits.

The publisher applies pending edits to the member's catalog and then clears them. A single edit is a row. An import's
listings and stock are stored in *blocks*, one for each *bucket* of key hashes, so that the number of statements does
not grow with the file. A row is always newer than a block's edit of the same record.
"""

from __future__ import annotations

import hashlib
import sqlite3
from bisect import bisect_left, bisect_right
from collections.abc import Container, Iterable, Iterator
from itertools import chain, filterfalse, islice
from operator import itemgetter

import msgspec

from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.storage.meta import MetaTable
from coopnode.storage.table import Table, delete_without_erasing
from coopnode.storage.tables.imports import GARBAGE_KEY, ImportTable, verify_blob
from coopnode.storage.tables.inventory import InventoryTable
from coopnode.storage.trie.chunk_rows import HashedEdit, get_hash_range, split_key_space

PendingEditRow = tuple[str, bytes, bytes | None]
"""(collection, key, value); a value of None deletes the record."""

_sha256 = hashlib.sha256
BATCH_ROWS = 16_384
BUCKET_COUNT = 1_024
DRAFT_STEP_ROWS = 40_000
_BULK_COLLECTIONS = (LISTING, STOCK)
_SELECT_BLOCKS = "SELECT id, data FROM pending_blocks JOIN import_blobs ON id = blob_id WHERE collection = ?"
_BLOCK_DECODER = msgspec.msgpack.Decoder(list[HashedEdit])


class PendingEditTable(Table):
    """Access to the `draft_edits`, `pending_edits` and `pending_blocks` tables."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        super().__init__(connection)
        self._inventory = InventoryTable(connection)

    def begin_draft(self) -> None:
        """Start collecting the catalog records of a new import, discarding any left by an interrupted one."""
        if self._exists("SELECT 1 FROM draft_edits LIMIT 1"):
            with delete_without_erasing(self._db):
                self._execute("DELETE FROM draft_edits")

    def shrink_draft(self) -> bool:
        """Delete a part of a draft that is too large for `begin_draft` to be quick. Return False if it is not."""
        sql = "SELECT (SELECT min(rowid) FROM draft_edits), (SELECT max(rowid) FROM draft_edits)"
        first, last = self._execute(sql).fetchone()
        if first is None or last - first < 3 * DRAFT_STEP_ROWS:  # Emptying a table costs less for each row.
            return False
        with delete_without_erasing(self._db):
            self._execute("DELETE FROM draft_edits WHERE rowid > ?", (last - DRAFT_STEP_ROWS,))
        return True

    def add_to_draft(self, rows: Iterable[PendingEditRow]) -> None:
        """Append catalog records to those collected by the running import."""
        self._execute_many(
            "INSERT INTO draft_edits VALUES (?, ?, ?, ?)",
            [(collection, _sha256(key).digest(), key, value) for collection, key, value in rows],
        )

    def iter_draft(self, collection: str) -> Iterator[tuple[bytes, bytes, bytes | None]]:
        """Yield (key hash, key, value) for the running import's records in *collection*, ordered by key hash.

        Rows with the same key are in insertion order.
        """
        yield from self._execute(
            "SELECT /* many */ key_hash, key, value FROM draft_edits WHERE collection = ? ORDER BY key_hash, rowid",
            (collection,),
        )

    def get_draft_values(self, collection: str, keys: Container[bytes]) -> dict[bytes, bytes]:
        """Return the values that the running import has produced for the catalog records in *keys*."""
        rows = self._execute(
            "SELECT /* many */ key, value FROM draft_edits WHERE collection = ? ORDER BY rowid", (collection,)
        )
        return {key: value for key, value in rows if key in keys and value is not None}

    def add(self, rows: Iterable[PendingEditRow]) -> None:
        """Queue catalog edits for publication, replacing earlier edits of the same records.

        Also updates the inventory index. A listing that the member has unpublished is updated there and not queued.
        """
        remaining = iter(rows)
        while batch := list(islice(remaining, BATCH_ROWS)):
            withheld = self._inventory.apply_edits(batch)
            self._execute_many(
                "INSERT OR REPLACE INTO pending_edits VALUES (?, ?, ?, ?)",
                [
                    (collection, _sha256(key).digest(), key, value)
                    for collection, key, value in batch
                    if collection != LISTING or key not in withheld
                ],
            )

    def add_in_bulk(self, rows: list[PendingEditRow], *, is_indexed: bool = False) -> None:
        """Like `add`, for either listings or stock with distinct keys. Fastest for neighbors in key hash order.

        If *is_indexed*, the inventory index already has them.
        """
        withheld = () if is_indexed else self._inventory.apply_edits(rows)
        if not (
            edits := sorted([(_sha256(key).digest(), key, value) for _, key, value in rows if key not in withheld])
        ):
            return
        collection, start, blocks = rows[0][0], 0, {}
        if older := {row[0] for row in self._list_rows(collection, edits[0][0], edits[-1][0])}:
            sql = "DELETE FROM pending_edits WHERE collection = ? AND key_hash = ?"
            self._execute_many(sql, [(collection, edit[0]) for edit in edits if edit[0] in older])
        while start < len(edits):
            bucket = _get_bucket(edits[start][0])
            end = bisect_right(edits, _get_last_hash(bucket), start, key=itemgetter(0))
            blocks[bucket], start = edits[start:end], end
        sql = "SELECT bucket FROM pending_blocks WHERE collection = ? AND bucket BETWEEN ? AND ?"
        for bucket in blocks.keys() & self._list(int, sql, (collection, min(blocks), max(blocks))):
            blocks[bucket] = _override(self._read_blocks(collection, bucket, bucket), blocks[bucket])
        blob_ids = ImportTable(self._db).add_blobs(list(map(msgspec.msgpack.encode, blocks.values())))
        self._execute_many(
            "INSERT OR REPLACE INTO pending_blocks VALUES (?, ?, ?, ?)",
            [
                (collection, bucket, len(blocks[bucket]), blob_id)
                for bucket, blob_id in zip(blocks, blob_ids, strict=True)
            ],
        )
        MetaTable(self._db).set(GARBAGE_KEY, b"1")  # for the blocks that these replace

    def count(self) -> int:
        """Return the number of catalog edits waiting to be published."""
        return self._get_int(
            "SELECT /* cached */ (SELECT count(*) FROM pending_edits) + coalesce(sum(count), 0) FROM pending_blocks"
        )

    def get(self, collection: str, key: bytes) -> tuple[bool, bytes | None]:
        """Return (True, new value) if the catalog record *key* has an unpublished edit, or else (False, None)."""
        key_hash, sql = (
            _sha256(key).digest(),
            "SELECT /* cached */ 0, value FROM pending_edits WHERE collection = ? AND key_hash = ?",
        )
        values: tuple[object, ...] = collection, key_hash
        if collection in _BULK_COLLECTIONS:
            sql += f" UNION ALL {_SELECT_BLOCKS} AND bucket = ?"
            values += collection, _get_bucket(key_hash)
        for blob_id, data in sorted(self._execute(sql, values)):
            for _, edited_key, value in _decode_block(blob_id, data) if blob_id else [(key_hash, key, data)]:
                if edited_key == key:
                    return True, value
        return False, None

    def get_collection_edits(self, collection: str) -> dict[bytes, bytes | None]:
        """Return all unpublished edits to one collection (record type) of this member's catalog."""
        if collection not in _BULK_COLLECTIONS and not self._exists("SELECT /* cached */ 1 FROM pending_edits LIMIT 1"):
            return {}  # The usual case, for which one statement serves all collections.
        return {key: value for _, key, value in self.list_range(collection, *get_hash_range(""))}

    def list_range(self, collection: str, low: bytes, high: bytes) -> list[HashedEdit]:
        """Return the unpublished edits with key hashes from *low* to *high*, in order."""
        return _override(self.list_bulk_range(collection, low, high), self._list_rows(collection, low, high))

    def list_bulk_range(self, collection: str, low: bytes, high: bytes) -> list[HashedEdit]:
        """Like `list_range`, for only the edits in blocks, even if rows override them."""
        if collection not in _BULK_COLLECTIONS:
            return []
        edits, get_hash = self._read_blocks(collection, _get_bucket(low), _get_bucket(high)), itemgetter(0)
        return edits[bisect_left(edits, low, key=get_hash) : bisect_right(edits, high, key=get_hash)]

    def count_bulk_edits(self) -> dict[str, int]:
        """Return the number of edits in blocks, by collection."""
        rows = self._execute(
            "SELECT /* cached */ collection, sum(count) FROM pending_blocks GROUP BY collection ORDER BY collection"
        )
        return {collection: int(count) for collection, count in rows}

    def get_bulk_version(self) -> int:
        """Return a number that changes with every `add_in_bulk`."""
        return self._get_int("SELECT coalesce(max(blob_id), 0) FROM pending_blocks")

    def iter_batches(self, staged: Container[str] = ()) -> Iterator[tuple[str, dict[bytes, bytes | None]]]:
        """Yield each record's pending edit as (collection, changes), in batches of up to about `BATCH_ROWS`.

        Batches end at Merkle subtree boundaries, so each storage chunk is written once and memory use stays constant.
        The blocks of the *staged* collections are left out.
        """
        counts = {name: count for name, count in self.count_bulk_edits().items() if name not in staged}
        for collection, count in counts.items():
            for prefix in split_key_space(count, BATCH_ROWS):
                yield collection, {key: value for _, key, value in self.list_range(collection, *get_hash_range(prefix))}
        for collection in filterfalse(counts.__contains__, self._list_collections()):
            after = b""
            is_full = True
            while is_full:
                rows = self._execute(
                    "SELECT key_hash, key, value FROM pending_edits WHERE collection = ? AND key_hash > ?"
                    " ORDER BY key_hash LIMIT ?",
                    (collection, after, BATCH_ROWS),
                ).fetchall()
                if is_full := len(rows) == BATCH_ROWS:
                    rows = rows[: _find_subtree_boundary([row[0] for row in rows])]
                    after = rows[-1][0]
                yield collection, {key: value for _, key, value in rows}

    def iter_all(self) -> Iterator[PendingEditRow]:
        """Yield all unpublished catalog records (pending edits and a running import) in arbitrary order."""
        for collection, changes in self.iter_batches():
            yield from ((collection, key, value) for key, value in changes.items())
        yield from self._execute("SELECT /* many */ collection, key, value FROM draft_edits")

    def clear(self) -> None:
        """Delete all pending catalog edits after they have been published."""
        self._execute("DELETE FROM pending_edits")
        if self._execute("DELETE FROM pending_blocks WHERE count > 0").rowcount:
            MetaTable(self._db).set(GARBAGE_KEY, b"1")

    def _list_rows(self, collection: str, low: bytes, high: bytes) -> list[HashedEdit]:
        sql = "SELECT key_hash, key, value FROM pending_edits WHERE collection = ?"
        return self._execute(
            f"{sql} AND key_hash BETWEEN ? AND ? ORDER BY key_hash", (collection, low, high)
        ).fetchall()

    def _read_blocks(self, collection: str, first_bucket: int, last_bucket: int) -> list[HashedEdit]:
        sql = f"{_SELECT_BLOCKS} AND bucket BETWEEN ? AND ? ORDER BY bucket"
        return list(chain.from_iterable(self._list(_decode_block, sql, (collection, first_bucket, last_bucket))))

    def _list_collections(self) -> list[str]:
        # Jumps from one value to the next in the index, where DISTINCT would read every edit.
        sql = (
            "WITH RECURSIVE names (name) AS (SELECT min(collection) FROM pending_edits UNION ALL"
            " SELECT (SELECT min(collection) FROM pending_edits WHERE collection > name) FROM names"
            " WHERE name IS NOT NULL) SELECT name FROM names WHERE name IS NOT NULL"
        )
        return self._list(str, sql)


def _decode_block(blob_id: int, data: bytes) -> list[HashedEdit]:
    return _BLOCK_DECODER.decode(verify_blob(blob_id, data))


def _get_bucket(key_hash: bytes) -> int:
    return int.from_bytes(key_hash[:2]) * BUCKET_COUNT >> 16


def _get_last_hash(bucket: int) -> bytes:
    return (((bucket + 1) << 256) // BUCKET_COUNT - 1).to_bytes(32)


def _override(older: list[HashedEdit], newer: list[HashedEdit]) -> list[HashedEdit]:
    """Merge two sorted lists of edits."""
    return sorted({edit[0]: edit for edit in chain(older, newer)}.values()) if older and newer else older or newer


def _find_subtree_boundary(hashes: list[bytes]) -> int:
    """Return the index at which to split sorted key hashes without cutting the last Merkle subtree in two."""
    first, last = hashes[0].hex(), hashes[-1].hex()
    depth = next(
        position
        for position, (first_digit, last_digit) in enumerate(zip(first, last, strict=True), 1)
        if first_digit != last_digit
    )
    return bisect_left(hashes, bytes.fromhex(last[:depth].ljust(64, "0")))
