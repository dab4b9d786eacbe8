"""Key-value metadata, such as the database nonce, co-op ID, clocks and checkpoints."""

from __future__ import annotations

import sqlite3

from coopnode.node.storage.rows import build_upsert
from coopnode.node.storage.table import Table

_SET_VALUE = build_upsert("meta", key=("name",), columns=("value",))


class MetaTable(Table):
    """Access to the `meta` and `rejections` tables."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        super().__init__(connection)
        self.should_truncate_log = False
        """Set this to have the old values removed from the write-ahead log after the commit."""

    def get(self, name: str) -> bytes | None:
        """Return the value of *name*, or None."""
        row = self._db.execute("SELECT /* cached */ value FROM meta WHERE name = ?", (name,)).fetchone()
        return None if row is None else bytes(row[0])

    def set(self, name: str, value: bytes | None) -> None:
        """Set *name*, or delete it if *value* is None."""
        if value is not None:
            self._db.execute(_SET_VALUE, (name, value))
        elif self.get(name) is not None:  # Any write empties the table's query cache.
            self._db.execute("DELETE FROM meta WHERE name = ?", (name,))

    def list_names(self, prefix: str) -> list[str]:
        """Return the keys that start with *prefix*, sorted."""
        return sorted(row[0] for row in self._db.execute("SELECT name FROM meta") if row[0].startswith(prefix))

    def delete_by_prefix(self, prefix: str) -> None:
        """Delete every key that starts with *prefix*."""
        self._db.executemany("DELETE FROM meta WHERE name = ?", [(name,) for name in self.list_names(prefix)])

    def get_int(self, name: str) -> int:
        """Return an integer stored with `set_int`, or 0 if it is unset."""
        value = self.get(name)
        return 0 if value is None else int(value)

    def set_int(self, name: str, value: int) -> None:
        """Store an integer under the metadata key *name*."""
        self.set(name, str(value).encode())

    def record_rejection(self, reason: str, detail: str, now_ms: int) -> None:
        """Count one rejection of data received from a peer. Only the latest *detail* per reason is kept."""
        self._db.execute(
            "INSERT INTO rejections (reason, count, last_ms, last_detail) VALUES (?, 1, ?, ?) ON CONFLICT (reason)"
            " DO UPDATE SET count = rejections.count + 1, last_ms = excluded.last_ms,"
            " last_detail = excluded.last_detail",
            (reason, now_ms, detail[:300]),
        )

    def get_rejection_counts(self) -> dict[str, int]:
        """Return how often data received from peers was rejected, per reason."""
        return dict(self._db.execute("SELECT reason, count FROM rejections ORDER BY reason").fetchall())
