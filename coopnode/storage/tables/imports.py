"""The changes of the last import, which are kept to apply and to undo it, and the products' dated prices."""

from __future__ import annotations

from collections.abc import Container, Iterable

from coopnode.storage.table import Table
from coopnode.storage.tables.inventory import select_by_keys

GARBAGE_KEY = "import_garbage"
"""Key in `meta`: set while blobs or chunks that an import has replaced may be waiting to be deleted."""


class ImportTable(Table):
    """Access to the `import_blobs` and `price_schedules` tables. Their values are opaque here."""

    def add_blob(self, data: bytes) -> int:
        """Store a blob and return its ID."""
        return self._execute("INSERT INTO import_blobs (data) VALUES (?)", (data,)).lastrowid or 0

    def get_blob(self, blob_id: int) -> bytes | None:
        """Return a blob, or None if it was lost with a damaged database."""
        return self._get(bytes, "SELECT data FROM import_blobs WHERE id = ?", (blob_id,))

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

    def get_sold_milli(self, sku: str, since_ms: int) -> int:
        """Return the quantity of a product in accepted orders that have changed since a time.

        This is an upper bound for what was sold since then.
        """
        return self._get_int(
            "SELECT coalesce(sum(quantity_milli), 0) FROM stock_reservations WHERE sku = ? AND expires_at_ms = 0"
            " AND EXISTS (SELECT 1 FROM orders WHERE orders.thread = stock_reservations.thread AND updated_at_ms >= ?)",
            (sku, since_ms),
        )

    # Price schedules

    def get_schedules(self, keys: list[bytes]) -> dict[bytes, bytes]:
        """Return the price schedules of those listings that have one, by record key."""
        return dict(select_by_keys(self._db, "key, schedule", "price_schedules", keys))

    def save_schedule(self, key: bytes, next_change_ms: int, schedule: bytes) -> None:
        """Save a listing's price schedule with the time at which its price must be looked at again."""
        self._execute("INSERT OR REPLACE INTO price_schedules VALUES (?, ?, ?)", (key, next_change_ms, schedule))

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
