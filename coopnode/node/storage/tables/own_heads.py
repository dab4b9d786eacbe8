"""The log of the catalog versions (heads) that this database has signed. See `node/state/catalog_history.py`."""

from __future__ import annotations

from coopnode.node.storage.table import Table

OWN_HEADS_SCHEMA_SQL = """
CREATE TABLE own_heads (
    id INTEGER PRIMARY KEY,
    stream INTEGER NOT NULL,
    epoch INTEGER NOT NULL,
    rev INTEGER NOT NULL,
    head_id BLOB NOT NULL,
    instance BLOB NOT NULL,
    changes BLOB NOT NULL
) STRICT;
"""


class OwnHeadTable(Table):
    """Access to the `own_heads` table. A position is a row's ID, and 0 lies before every row.

    It has no index, because it is written with every sale and nearly every search ends within the last few rows.
    """

    def add(self, stream: int, epoch: int, rev: int, head_id: bytes, instance: bytes, changes: bytes) -> int:
        """Append a head and return its position."""
        sql = "INSERT INTO own_heads (stream, epoch, rev, head_id, instance, changes) VALUES (?, ?, ?, ?, ?, ?)"
        return self._execute(sql, (stream, epoch, rev, head_id, instance, changes)).lastrowid or 0

    def contains(self, head_id: bytes) -> bool:
        """Return whether a head is in the log."""
        sql = "SELECT 1 FROM own_heads WHERE head_id = ? ORDER BY id DESC LIMIT 1"
        return self._exists(sql, (head_id,))

    def contains_version(self, stream: int, epoch: int, rev: int) -> bool:
        """Return whether the log has a head with this version."""
        sql = "SELECT 1 FROM own_heads WHERE rev = ? AND epoch = ? AND stream = ? ORDER BY id DESC LIMIT 1"
        return self._exists(sql, (rev, epoch, stream))

    def get_last_id(self) -> bytes | None:
        """Return the ID of the head that was signed last."""
        return self._get(bytes, "SELECT head_id FROM own_heads ORDER BY id DESC LIMIT 1")

    def get_last_position(self) -> int:
        """Return the position of the head that was signed last."""
        return self._get_int("SELECT coalesce(max(id), 0) FROM own_heads")

    def get_id_until(self, stream: int, position: int) -> bytes | None:
        """Return the ID of a stream's last head up to a position."""
        sql = "SELECT head_id FROM own_heads WHERE stream = ? AND id <= ? ORDER BY id DESC LIMIT 1"
        return self._get(bytes, sql, (stream, position))

    def find_by_prefix(self, prefix: bytes) -> int:
        """Return the position of the last head whose ID starts with *prefix*."""
        sql = "SELECT coalesce(max(id), 0) FROM own_heads WHERE head_id BETWEEN ? AND ?"
        return self._get_int(sql, (prefix, prefix.ljust(32, b"\xff")))

    def find_before(self, epoch: int, rev: int, instance: bytes | None = None) -> int:
        """Return the position of the last head that can precede a version, optionally among those of one instance."""
        sql = "SELECT coalesce(max(id), 0) FROM own_heads WHERE epoch <= ? AND rev < ?"
        if instance is None:
            return self._get_int(sql, (epoch, rev))
        return self._get_int(f"{sql} AND instance = ?", (epoch, rev, instance))

    def list_changes(self, after: int, until: int) -> list[bytes]:
        """Return the encoded changes of the heads after one position and up to another, oldest first."""
        return self._list(bytes, "SELECT changes FROM own_heads WHERE id > ? AND id <= ? ORDER BY id", (after, until))

    def delete_until(self, position: int) -> list[tuple[int, int, int]]:
        """Delete the heads up to a position, and return the stream, epoch and revision of each."""
        rows = self._execute("SELECT stream, epoch, rev FROM own_heads WHERE id <= ?", (position,)).fetchall()
        self._execute("DELETE FROM own_heads WHERE id <= ?", (position,))
        return rows

    def delete_stream(self, stream: int) -> None:
        """Delete the heads of one part of the catalog."""
        self._execute("DELETE FROM own_heads WHERE stream = ?", (stream,))
