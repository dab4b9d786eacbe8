"""The history of each product's stock. See `node/state/stock_ledger.py`."""

from __future__ import annotations

from msgspec import Struct

from coopnode.node.storage.rows import StoredIn
from coopnode.node.storage.table import Table

STOCK_MOVEMENTS_SCHEMA_SQL = """
CREATE TABLE stock_movements (
    sku TEXT NOT NULL,
    number INTEGER NOT NULL,
    at_ms INTEGER NOT NULL,
    before_milli INTEGER,
    after_milli INTEGER,
    reason TEXT NOT NULL,
    author TEXT NOT NULL,
    note TEXT NOT NULL,
    reference BLOB NOT NULL,
    deficit_milli INTEGER NOT NULL,
    counted_at_ms INTEGER NOT NULL,
    delta_milli INTEGER NOT NULL,
    occurred_at_ms INTEGER NOT NULL,
    committed_milli INTEGER NOT NULL,
    is_shelf_count INTEGER NOT NULL,
    undated_count_by TEXT NOT NULL,
    PRIMARY KEY (sku, number)
) STRICT, WITHOUT ROWID;
"""


@StoredIn("stock_movements", key="sku, number")
class StockMovementRow(Struct, frozen=True):
    """One change of a product's quantity, which is None while it is not tracked."""

    sku: str
    number: int
    """Counts the product's movements from 1."""
    at_ms: int
    before_milli: int | None
    after_milli: int | None
    reason: str
    author: str = ""
    note: str = ""
    reference: bytes = b""
    """The ID of the order, or the idempotency key of the request."""
    deficit_milli: int = 0
    """How much was then sold but not there. The catalog has no negative quantities."""
    counted_at_ms: int = 0
    """When the latest count or import was true. Each movement passes it on to the next."""
    delta_milli: int = 0
    """The whole of a relative change, of which the quantity shows only the part above zero."""
    occurred_at_ms: int = 0
    """When a relative change happened, or 0 if only its arrival, `at_ms`, is known."""
    committed_milli: int = 0
    """By how much the goods that are sold but still on the shelf rose. Only for requests that may be late."""
    is_shelf_count: bool = False
    """Whether the latest count included such goods. Passed on like `counted_at_ms`."""
    undated_count_by: str = ""
    """The author of the latest count, if `counted_at_ms` is only its arrival. Passed on too."""

    @property
    def change_milli(self) -> int:
        """By how much the quantity rose."""
        return (self.after_milli or 0) - (self.before_milli or 0)


class StockMovementTable(Table):
    """Access to the `stock_movements` table. It has no other index, so that a movement writes one page."""

    def save(self, row: StockMovementRow) -> None:
        """Add or replace a movement."""
        self._save(row)

    def list_latest(self, sku: str, limit: int) -> list[StockMovementRow]:
        """Return a product's movements, newest first."""
        return self._select(StockMovementRow, "WHERE sku = ? ORDER BY number DESC LIMIT ?", (sku, limit))

    def list_since(self, sku: str, at_ms: int) -> list[StockMovementRow]:
        """Return a product's movements after a time, oldest first."""
        return self._select(StockMovementRow, "WHERE sku = ? AND at_ms > ? ORDER BY number", (sku, at_ms))

    def set_occurred_at(self, sku: str, after_number: int, at_ms: int) -> None:
        """Date a product's movements after this one."""
        sql = "UPDATE stock_movements SET occurred_at_ms = ? WHERE sku = ? AND number > ?"
        self._execute(sql, (at_ms, sku, after_number))

    def find(self, sku: str, reference: bytes) -> StockMovementRow | None:
        """Return a product's first movement with this reference, or None."""
        return self._select_one(StockMovementRow, "WHERE sku = ? AND reference = ? ORDER BY number", (sku, reference))

    def delete_until(self, sku: str, number: int) -> None:
        """Delete a product's movements up to and including *number*."""
        self._execute("DELETE FROM stock_movements WHERE sku = ? AND number <= ?", (sku, number))

    def delete_all(self, sku: str) -> None:
        """Delete a product's history."""
        self._execute("DELETE FROM stock_movements WHERE sku = ?", (sku,))
