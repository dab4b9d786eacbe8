"""The local member's sales and purchases, and whether it has reported them to the treasury.

They are reported as one total (an *account*) per month, currency and counterparty. The table can be rebuilt from the
orders' direct messages.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable
from dataclasses import dataclass

_REMOVED = b""
"""The thread of a sale that no longer exists. The row remains so that even an emptied account is reported again."""


@dataclass(frozen=True, slots=True)
class TreasurySaleRow:
    """One sale or purchase by this member, to be included in its monthly report to the treasury."""

    sale_id: bytes
    thread_id: bytes
    month: int
    """Year and month, such as 202612."""
    currency: str
    counterparty: bytes
    """The other member, or this member for guests who bought on this node."""
    is_sold: bool
    net_minor: int
    fee_minor: int
    at_ms: int
    statement_minor: int = 0
    """Amount added to the co-op's monthly bill to this member. Negative for a credit."""
    share_fee_minor: int = 0
    group_buy_fee_minor: int = 0
    """Group buy fees, as defined in protocol/spec/treasury.md."""


class TreasurySaleTable:
    """Access to the `treasury_sales` table."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._db = connection

    def list_sale_ids(self, thread_id: bytes) -> set[bytes]:
        """Return the IDs of the sales recorded for one order."""
        return {row[0] for row in self._db.execute("SELECT sale_id FROM treasury_sales WHERE thread = ?", (thread_id,))}

    def set_order_sales(self, thread_id: bytes, sales: Iterable[TreasurySaleRow]) -> None:
        """Replace the sales recorded for one order. Rows whose sale ID is unchanged only get their group buy fees
        updated.
        """
        rows = {sale.sale_id: sale for sale in sales}
        stored_ids = self.list_sale_ids(thread_id)
        self._db.executemany(
            "UPDATE treasury_sales SET thread = ?, published = 0 WHERE sale_id = ?",
            [(_REMOVED, sale_id) for sale_id in sorted(stored_ids - rows.keys())],
        )
        fees_by_id = {
            sale_id: (rows[sale_id].share_fee_minor, rows[sale_id].group_buy_fee_minor)
            for sale_id in sorted(stored_ids & rows.keys())
        }
        self._db.executemany(
            "UPDATE treasury_sales SET share_fee_minor = ?, group_buy_fee_minor = ?, published = 0"
            " WHERE sale_id = ? AND (share_fee_minor <> ? OR group_buy_fee_minor <> ?)",
            [(*fees, sale_id, *fees) for sale_id, fees in fees_by_id.items()],
        )
        self._db.executemany(
            "INSERT OR REPLACE INTO treasury_sales VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, 0, ?, ?, ?)",
            (
                (
                    *(sale.sale_id, sale.thread_id, sale.month, sale.currency, sale.counterparty, sale.is_sold),
                    *(sale.net_minor, sale.fee_minor, sale.at_ms, sale.statement_minor),
                    *(sale.share_fee_minor, sale.group_buy_fee_minor),
                )
                for sale in rows.values()
                if sale.sale_id not in stored_ids
            ),
        )

    def list_unpublished_accounts(self) -> list[tuple[int, str, bytes]]:
        """Return each (month, currency, counterparty) whose sales have changed since they were reported to the
        treasury.
        """
        return self._db.execute(
            "SELECT DISTINCT month, currency, counterparty FROM treasury_sales WHERE published = 0 ORDER BY month, "
            "currency, counterparty"
        ).fetchall()

    def list_by_account(self, month: int, currency: str, counterparty: bytes) -> list[TreasurySaleRow]:
        """Return this member's trades (sales and purchases) with one counterparty in one month and currency."""
        rows = self._db.execute(
            "SELECT sale_id, thread, month, currency, counterparty, is_sold, net_minor, fee_minor, at_ms, "
            "statement_minor,"
            " share_fee_minor, group_buy_fee_minor FROM treasury_sales"
            " WHERE month = ? AND currency = ? AND counterparty = ? AND thread <> ? ORDER BY at_ms, sale_id",
            (month, currency, counterparty, _REMOVED),
        )
        return [TreasurySaleRow(*row) for row in rows]

    def mark_published(self, month: int, currency: str, counterparty: bytes) -> None:
        """Mark the sales for one month, currency and counterparty as reported to the treasury."""
        self._db.execute(
            "UPDATE treasury_sales SET published = 1 WHERE month = ? AND currency = ? AND counterparty = ?",
            (month, currency, counterparty),
        )
