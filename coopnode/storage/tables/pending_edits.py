"""The local member's unpublished catalog records: the draft of a running import, and pending edits.

The publisher applies pending edits to the member's catalog and then clears them.
"""

from __future__ import annotations

import hashlib
import sqlite3
from bisect import bisect_left
from collections.abc import Container, Iterable, Iterator
from itertools import islice

from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.storage.meta import MetaTable
from coopnode.storage.table import Table
from coopnode.storage.tables.inventory import InventoryTable

PendingEditRow = tuple[str, bytes, bytes | None]
"""(collection, key, value); a value of None deletes the record."""

_sha256 = hashlib.sha256
BATCH_ROWS = 16_384
STAGING_KEY = "staged_edits"
"""Key in `meta`: the progress of `storage.trie.staged_edits`."""


class PendingEditTable(Table):
    """Access to the `draft_edits` and `pending_edits` tables."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        super().__init__(connection)
        self._inventory = InventoryTable(connection)

    def begin_draft(self) -> None:
        """Start collecting the catalog records of a new import, discarding any left by an interrupted one."""
        self._truncate("draft_edits")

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

    def add(self, rows: Iterable[PendingEditRow], *, is_indexed: bool = False) -> None:
        """Queue catalog edits for publication, replacing earlier edits of the same records.

        Also updates the inventory index, unless *is_indexed*. A listing that the member has unpublished is updated
        there and not queued.
        """
        remaining, is_late = iter(rows), int(MetaTable(self._db).get(STAGING_KEY) is not None)
        while batch := list(islice(remaining, BATCH_ROWS)):
            withheld = () if is_indexed else self._inventory.apply_edits(batch)
            self._execute_many(
                "INSERT OR REPLACE INTO pending_edits VALUES (?, ?, ?, ?, ?)",
                [
                    (collection, _sha256(key).digest(), key, value, is_late)
                    for collection, key, value in batch
                    if collection != LISTING or key not in withheld
                ],
            )

    def count(self) -> int:
        """Return the number of catalog edits waiting to be published."""
        return int(self._execute("SELECT count(*) FROM pending_edits").fetchone()[0])

    def get(self, collection: str, key: bytes) -> tuple[bool, bytes | None]:
        """Return (True, new value) if the catalog record *key* has an unpublished edit, or else (False, None)."""
        row = self._execute(
            "SELECT value FROM pending_edits WHERE collection = ? AND key_hash = ?", (collection, _sha256(key).digest())
        ).fetchone()
        return (False, None) if row is None else (True, row[0])

    def get_collection_edits(self, collection: str) -> dict[bytes, bytes | None]:
        """Return all unpublished edits to one collection (record type) of this member's catalog."""
        return dict(self._execute("SELECT key, value FROM pending_edits WHERE collection = ?", (collection,)))

    def has_edits(self, collection: str) -> bool:
        """Return whether a collection has unpublished edits."""
        sql = "SELECT 1 FROM pending_edits WHERE collection = ? LIMIT 1"
        return self._exists(sql, (collection,))

    def count_edits(self, collection: str) -> int:
        """Return the number of unpublished edits in one collection."""
        return int(
            self._execute("SELECT count(*) FROM pending_edits WHERE collection = ?", (collection,)).fetchone()[0]
        )

    def list_range(self, collection: str, low: bytes, high: bytes) -> list[tuple[bytes, bytes, bytes | None]]:
        """Return (key hash, key, value) of the unpublished edits with key hashes from *low* to *high*, in order."""
        sql = "SELECT key_hash, key, value FROM pending_edits WHERE collection = ? AND key_hash BETWEEN ? AND ?"
        return self._execute(f"{sql} ORDER BY key_hash", (collection, low, high)).fetchall()

    def iter_keys(self, collection: str) -> Iterator[bytes]:
        """Yield the keys of the records in *collection* that have an unpublished edit, ordered by key hash."""
        sql = "SELECT /* many */ key FROM pending_edits WHERE collection = ? ORDER BY key_hash"
        yield from (row[0] for row in self._execute(sql, (collection,)))

    def iter_batches(self, staged: Container[str] = ()) -> Iterator[tuple[str, dict[bytes, bytes | None]]]:
        """Yield the pending catalog edits as (collection, changes), by key hash, in batches of at most `BATCH_ROWS`.

        Batches end at Merkle subtree boundaries, so each storage chunk is written once and memory use stays constant.
        Of the *staged* collections, only the late edits are yielded.
        """
        for collection in self._list_collections():
            after = b""
            while True:
                rows = self._execute(
                    "SELECT key_hash, key, value FROM pending_edits WHERE collection = ? AND key_hash > ?"
                    " AND is_late >= ? ORDER BY key_hash LIMIT ?",
                    (collection, after, int(collection in staged), BATCH_ROWS),
                ).fetchall()
                if not rows:
                    break
                if len(rows) == BATCH_ROWS:
                    rows = rows[: _find_subtree_boundary([row[0] for row in rows])]
                after = rows[-1][0]
                yield collection, {key: value for _, key, value in rows}

    def iter_all(self) -> Iterator[PendingEditRow]:
        """Yield all unpublished catalog records (pending edits and a running import) in arbitrary order."""
        for table in ("pending_edits", "draft_edits"):
            yield from self._execute(f"SELECT /* many */ collection, key, value FROM {table}")

    def clear(self, *, is_bulk: bool = False) -> None:
        """Delete all pending catalog edits after they have been published. *is_bulk* says that they hold an import."""
        if not is_bulk:
            self._execute("DELETE FROM pending_edits")
            return
        for collection in set(self._list_collections()) - {LISTING, STOCK}:  # These may hold personal data.
            self._execute("DELETE FROM pending_edits WHERE collection = ?", (collection,))
        self._truncate("pending_edits")

    def _truncate(self, table: str) -> None:
        """Empty a table of listings and stock without overwriting its pages, which would double what it has written."""
        if not self._exists(f"SELECT 1 FROM {table} LIMIT 1", ()):
            return
        self._execute("PRAGMA secure_delete = FAST")
        try:
            self._execute(f"DELETE FROM {table}")
        finally:
            self._execute("PRAGMA secure_delete = ON")

    def _list_collections(self) -> list[str]:
        # Jumps from one value to the next in the index, where DISTINCT would read every edit.
        sql = (
            "WITH RECURSIVE names (name) AS (SELECT min(collection) FROM pending_edits UNION ALL"
            " SELECT (SELECT min(collection) FROM pending_edits WHERE collection > name) FROM names"
            " WHERE name IS NOT NULL) SELECT name FROM names WHERE name IS NOT NULL"
        )
        return self._list(str, sql)


def _find_subtree_boundary(hashes: list[bytes]) -> int:
    """Return the index at which to split sorted key hashes without cutting the last Merkle subtree in two."""
    first, last = hashes[0].hex(), hashes[-1].hex()
    depth = next(
        position
        for position, (first_digit, last_digit) in enumerate(zip(first, last, strict=True), 1)
        if first_digit != last_digit
    )
    return bisect_left(hashes, bytes.fromhex(last[:depth].ljust(64, "0")))
