"""Standing orders of this node's buyers and of its own member."""

from __future__ import annotations

from dataclasses import dataclass

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn


@StoredIn("standing_orders", key="id", renamed={"standing_id": "id"})
@dataclass(frozen=True, slots=True)
class StandingOrderRow:
    """A standing order, with the fields that decide when it needs attention."""

    standing_id: bytes
    account_id: int
    """The buyer account; 0 for this node's member."""
    wake_at_ms: int | None
    """When its next notice or order is due; None while it is paused."""
    saved_at_ms: int
    restored_ms: int
    """The time of the node's latest restore from backup when the row was saved."""
    content: bytes
    """JSON, which includes personal data."""


class StandingOrderTable(FeatureTable):
    """Access to the `standing_orders` table."""

    def save(self, row: StandingOrderRow) -> None:
        """Insert or replace a standing order."""
        self._save(row)

    def get(self, standing_id: bytes) -> StandingOrderRow | None:
        """Return a standing order, or None."""
        return self._select_one(StandingOrderRow, "WHERE id = ?", (standing_id,))

    def list_by_account(self, account_id: int) -> list[StandingOrderRow]:
        """Return an account's standing orders."""
        return self._select(StandingOrderRow, "WHERE account_id = ? ORDER BY id", (account_id,))

    def list_active(self) -> list[StandingOrderRow]:
        """Return the standing orders that are not paused."""
        return self._select(StandingOrderRow, "WHERE wake_at_ms IS NOT NULL ORDER BY id", ())

    def list_active_owners(self) -> list[int]:
        """Return the account ID of each standing order that is not paused."""
        sql = "SELECT account_id FROM standing_orders WHERE wake_at_ms IS NOT NULL ORDER BY 1"
        return [row[0] for row in self._execute(sql)]

    def list_due(self, now_ms: int, restored_ms: int, limit: int) -> list[bytes]:
        """Return the IDs of those that are due, predate a restore, or were saved by a clock that was ahead."""
        return self._list(
            bytes,
            "SELECT id FROM standing_orders WHERE wake_at_ms IS NOT NULL"
            " AND (wake_at_ms <= ? OR saved_at_ms > ? OR restored_ms <> ?) ORDER BY wake_at_ms, id LIMIT ?",
            (now_ms, now_ms, restored_ms, limit),
        )

    def delete(self, standing_id: bytes) -> None:
        """Delete a standing order."""
        self._execute("DELETE FROM standing_orders WHERE id = ?", (standing_id,))
