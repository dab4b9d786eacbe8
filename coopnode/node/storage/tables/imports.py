"""The changes of the last import, which are kept to apply and to undo it, and the products' dated prices."""

from __future__ import annotations

import sqlite3
from collections.abc import Container, Iterable
from zlib import crc32

from coopnode.node.storage.table import Table
from coopnode.node.storage.tables.inventory import select_by_keys

GARBAGE_KEY = "import_garbage"
"""Key in `meta`: set while blobs or chunks that an import has replaced may be waiting to be deleted."""
_CHECKSUM_RANGE = 1 << 24


def verify_blob(blob_id: int, data: bytes) -> bytes:
    """Return *data*. Raises sqlite3.DatabaseError, which asks the operator for a repair, if it fails its checksum."""
    if _is_damaged(blob_id, data):
        raise sqlite3.DatabaseError("an import's data is malformed")
    return data


def _is_damaged(blob_id: int, data: bytes) -> bool:
    return (blob_id ^ crc32(data)) % _CHECKSUM_RANGE != 0


class ImportTable(Table):
    """Access to the `import_blobs` and `price_schedules` tables. Their values are opaque here."""

    def add_blobs(self, blobs: list[bytes]) -> list[int]:
        """Store blobs and return their IDs, which are higher than all others.

        The low bits are a checksum. They reveal damage, and keep a new blob from taking the ID of a lost one.
        """
        first = self._get_int("SELECT coalesce(max(id), 0) FROM import_blobs") // _CHECKSUM_RANGE + 1
        ids = [number * _CHECKSUM_RANGE + crc32(data) % _CHECKSUM_RANGE for number, data in enumerate(blobs, first)]
        self._execute_many("INSERT INTO import_blobs (id, data) VALUES (?, ?)", zip(ids, blobs, strict=True))
        return ids

    def get_blob(self, blob_id: int) -> bytes | None:
        """Return a blob, or None if a repair of the database has deleted it. Raises as `verify_blob` does."""
        return self._get(verify_blob, "SELECT id, data FROM import_blobs WHERE id = ?", (blob_id,))

    def has_blobs(self, blob_ids: Iterable[int]) -> bool:
        """Return whether all of these blobs exist."""
        return set(self._list(int, "SELECT id FROM import_blobs")).issuperset(blob_ids)

    def list_damaged_blobs(self) -> list[int]:
        """Return the IDs of the blobs that fail their checksum."""
        return [row[0] for row in self._execute("SELECT /* many */ id, data FROM import_blobs") if _is_damaged(*row)]

    def delete_unused_blobs(self, used_ids: Container[int], max_bytes: int) -> bool:
        """Delete about *max_bytes* of blobs that neither *used_ids* nor a pending block has. Return False if none."""
        sql = "SELECT id, length(data) FROM import_blobs WHERE id NOT IN (SELECT blob_id FROM pending_blocks)"
        unused = []
        for blob_id, size in self._execute(sql).fetchall():
            if blob_id not in used_ids and max_bytes > 0:
                unused.append((blob_id,))
                max_bytes -= size
        self._execute_many("DELETE FROM import_blobs WHERE id = ?", unused)
        return bool(unused)

    # Price schedules

    def get_schedules(self, keys: list[bytes]) -> dict[bytes, bytes]:
        """Return the price schedules of those listings that have one, by record key."""
        return dict(select_by_keys(self._db, "key, schedule", "price_schedules", keys))

    def save_schedule(self, key: bytes, next_change_ms: int, schedule: bytes) -> None:
        """Save a listing's price schedule with the time at which its price must be looked at again."""
        self._upsert("price_schedules", {"key": key}, next_change_ms=next_change_ms, schedule=schedule)

    def delete_schedules(self, keys: Iterable[bytes]) -> None:
        """Delete the price schedules of these listings."""
        if self.get_next_price_change_ms() is not None:
            self._execute_many("DELETE FROM price_schedules WHERE key = ?", [(key,) for key in keys])

    def get_next_price_change_ms(self) -> int | None:
        """Return when the next dated price begins or ends, or None if there is none."""
        next_change_ms: int | None = self._execute("SELECT min(next_change_ms) FROM price_schedules").fetchone()[0]
        return next_change_ms

    def list_due_schedules(self, now_ms: int, limit: int) -> list[bytes]:
        """Return the record keys of listings whose price is due to change."""
        sql = "SELECT key FROM price_schedules WHERE next_change_ms <= ? ORDER BY next_change_ms, key LIMIT ?"
        return [row[0] for row in self._execute(sql, (now_ms, limit))]
