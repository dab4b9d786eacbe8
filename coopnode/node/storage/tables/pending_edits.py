"""The local member's unpublished catalog records.

The publisher applies pending edits to the member's catalog and then clears them. A single edit is a row. An import's
listings and stock are in *blocks*, which are normally the very blobs that its journal keeps for undoing it. No two
blocks hold the same record, and a row is always newer than a block's edit of it.
"""

from __future__ import annotations

import hashlib
import sqlite3
import zlib
from bisect import bisect_left
from collections.abc import Container, Iterable, Iterator
from itertools import chain, filterfalse, islice
from typing import Self

import msgspec

from coopnode.node.storage.meta import MetaTable
from coopnode.node.storage.rows import build_upsert
from coopnode.node.storage.table import Table
from coopnode.node.storage.tables.imports import GARBAGE_KEY, ImportTable, verify_blob
from coopnode.node.storage.tables.inventory import InventoryTable
from coopnode.node.storage.trie.chunk_rows import HashedEdit, find_hash_range, get_hash_range, hash_key, split_key_space
from coopnode.protocol.catalog.records import LISTING, STOCK

PendingEditRow = tuple[str, bytes, bytes | None]
"""(collection, key, value); a value of None deletes the record."""

_sha256 = hashlib.sha256
BATCH_ROWS = 16_384
_BULK_COLLECTIONS = (LISTING, STOCK)
_SELECT_BLOCKS = (
    "SELECT id, data FROM pending_blocks JOIN import_blobs ON id = blob_id"
    " WHERE collection = ? AND last_hash >= ? AND first_hash <= ?"
)


class EditBlock(msgspec.Struct, array_like=True):
    """Edits of one collection in key hash order. A subclass may add fields, which are ignored here."""

    keys: list[bytes]
    values: list[bytes | None]

    def encode(self) -> bytes:
        """Return the blob."""
        return zlib.compress(msgspec.msgpack.encode(self), 1)

    @classmethod
    def decode(cls, blob: bytes) -> Self:
        """Decode the result of `encode`."""
        return msgspec.msgpack.decode(zlib.decompress(blob), type=cls)


class PendingEditTable(Table):
    """Access to the `pending_edits` and `pending_blocks` tables."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        super().__init__(connection)
        self._inventory = InventoryTable(connection)

    def add(self, rows: Iterable[PendingEditRow]) -> None:
        """Queue catalog edits for publication, replacing earlier edits of the same records.

        Also updates the inventory index. A listing that the member has unpublished is updated there and not queued.
        """
        remaining = iter(rows)
        while batch := list(islice(remaining, BATCH_ROWS)):
            withheld = self._inventory.apply_edits(batch)
            self._execute_many(
                build_upsert("pending_edits", key=("collection", "key_hash"), columns=("key", "value")),
                [
                    (collection, _sha256(key).digest(), key, value)
                    for collection, key, value in batch
                    if collection != LISTING or key not in withheld
                ],
            )

    def add_block(self, collection: str, block: EditBlock, blob_id: int | None = None) -> None:
        """Like `add`, for listings or stock that the caller has indexed. *blob_id* is a blob that has these edits."""
        if not block.keys:
            return
        keys = set(block.keys)
        bounds = (hash_key(block.keys[0]), hash_key(block.keys[-1]))
        if replaced := [
            (collection, key_hash) for key_hash, key, _ in self._list_rows(collection, *bounds) if key in keys
        ]:
            self._execute_many("DELETE FROM pending_edits WHERE collection = ? AND key_hash = ?", replaced)
        for older in self._list(_decode_block, _SELECT_BLOCKS, (collection, *bounds)):
            if not keys.isdisjoint(older.keys):
                sql = "DELETE FROM pending_blocks WHERE collection = ? AND last_hash = ?"
                self._execute(sql, (collection, hash_key(older.keys[-1])))
                MetaTable(self._db).set(GARBAGE_KEY, b"1")
                if rest := {key: value for key, value in zip(older.keys, older.values, strict=True) if key not in keys}:
                    self._insert_block(collection, EditBlock(list(rest), list(rest.values())), None)
        self._insert_block(collection, block, blob_id)

    def _insert_block(self, collection: str, block: EditBlock, blob_id: int | None) -> None:
        blob_id = blob_id or ImportTable(self._db).add_blobs([block.encode()])[0]
        row = collection, hash_key(block.keys[-1]), hash_key(block.keys[0]), len(block.keys), blob_id
        self._execute(
            "INSERT INTO pending_blocks (collection, last_hash, first_hash, count, blob_id) VALUES (?, ?, ?, ?, ?)", row
        )

    def count(self) -> int:
        """Return the number of catalog edits waiting to be published."""
        return self._get_int(
            "SELECT /* cached */ (SELECT count(*) FROM pending_edits) + coalesce(sum(count), 0) FROM pending_blocks"
        )

    def get(self, collection: str, key: bytes) -> tuple[bool, bytes | None]:
        """Return (True, new value) if the catalog record *key* has an unpublished edit, or else (False, None)."""
        if self._is_empty():
            return False, None
        key_hash = _sha256(key).digest()
        sql = "SELECT /* cached */ 0, value FROM pending_edits WHERE collection = ? AND key_hash = ?"
        values: tuple[object, ...] = collection, key_hash
        if collection in _BULK_COLLECTIONS:
            sql += f" UNION ALL {_SELECT_BLOCKS}"
            values += collection, key_hash, key_hash
        for blob_id, data in sorted(self._execute(sql, values)):
            block = _decode_block(blob_id, data) if blob_id else EditBlock([key], [data])
            if key in block.keys:
                return True, block.values[block.keys.index(key)]
        return False, None

    def get_collection_edits(self, collection: str) -> dict[bytes, bytes | None]:
        """Return all unpublished edits to one collection (record type) of this member's catalog."""
        if self._is_empty():
            return {}
        return {key: value for _, key, value in self.list_range(collection, *get_hash_range(""))}

    def list_range(self, collection: str, low: bytes, high: bytes) -> list[HashedEdit]:
        """Return the unpublished edits with key hashes from *low* to *high*, in order."""
        return _override(self.list_bulk_range(collection, low, high), self._list_rows(collection, low, high))

    def list_bulk_range(self, collection: str, low: bytes, high: bytes) -> list[HashedEdit]:
        """Like `list_range`, for only the edits in blocks, even if rows override them."""
        if collection not in _BULK_COLLECTIONS:
            return []
        edits: list[HashedEdit] = []
        for row in self._execute(_SELECT_BLOCKS, (collection, low, high)).fetchall():
            block = _decode_block(*row)
            keys = block.keys[(span := find_hash_range(block.keys, low, high))]
            edits += zip([_sha256(key).digest() for key in keys], keys, block.values[span], strict=True)
        return sorted(edits)

    def count_bulk_edits(self) -> dict[str, int]:
        """Return the number of edits in blocks, by collection."""
        rows = self._execute(
            "SELECT /* cached */ collection, sum(count) FROM pending_blocks GROUP BY collection ORDER BY collection"
        )
        return {collection: int(count) for collection, count in rows}

    def get_bulk_version(self) -> int:
        """Return a number that changes with every `add_block`."""
        return self._get_int("SELECT coalesce(sum(blob_id), 0) FROM pending_blocks")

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
        """Yield all unpublished catalog records in arbitrary order."""
        for collection, changes in self.iter_batches():
            yield from ((collection, key, value) for key, value in changes.items())

    def clear(self) -> None:
        """Delete all pending catalog edits after they have been published."""
        self._execute("DELETE FROM pending_edits")
        if self.count_bulk_edits():
            self._execute("DELETE FROM pending_blocks")
            MetaTable(self._db).set(GARBAGE_KEY, b"1")

    def _is_empty(self) -> bool:
        """The usual case, in which one cached statement serves all lookups."""
        return not self._exists(
            "SELECT /* cached */ 1 FROM pending_edits UNION ALL SELECT 1 FROM pending_blocks LIMIT 1"
        )

    def _list_rows(self, collection: str, low: bytes, high: bytes) -> list[HashedEdit]:
        sql = "SELECT key_hash, key, value FROM pending_edits WHERE collection = ? AND key_hash BETWEEN ? AND ?"
        return self._execute(f"{sql} ORDER BY key_hash", (collection, low, high)).fetchall()

    def _list_collections(self) -> list[str]:
        # Jumps from one value to the next in the index, where DISTINCT would read every edit.
        sql = (
            "WITH RECURSIVE names (name) AS (SELECT min(collection) FROM pending_edits UNION ALL"
            " SELECT (SELECT min(collection) FROM pending_edits WHERE collection > name) FROM names"
            " WHERE name IS NOT NULL) SELECT name FROM names WHERE name IS NOT NULL"
        )
        return self._list(str, sql)


def _decode_block(blob_id: int, data: bytes) -> EditBlock:
    return EditBlock.decode(verify_blob(blob_id, data))


def _override(older: list[HashedEdit], newer: list[HashedEdit]) -> list[HashedEdit]:
    """Merge two sorted lists of edits."""
    return sorted({edit[0]: edit for edit in chain(older, newer)}.values()) if older and newer else older or newer


def _find_subtree_boundary(hashes: list[bytes]) -> int:
    """Return the index at which to split sorted key hashes without cutting the last Merkle subtree in two."""
    first = hashes[0].hex()
    last = hashes[-1].hex()
    depth = 1 + next((index for index, digit in enumerate(first) if digit != last[index]), len(first))
    return bisect_left(hashes, bytes.fromhex(last[:depth].ljust(64, "0")))
