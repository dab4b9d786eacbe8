"""The local member's sales and purchases, and whether it has reported them to the treasury.

They are reported as one total (an *account*) per month, currency and counterparty. The table can be rebuilt from the
orders' direct messages.
"""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.protocol.durations import to_month
from coopnode.protocol.treasury.models import RecognizedSale

_DECODER = msgspec.msgpack.Decoder(RecognizedSale)
_REMOVED = b""
"""The thread of a sale that no longer exists. The row remains so that even an emptied account is reported again."""


class TreasurySaleTable(FeatureTable):
    """Access to the `treasury_sales` table."""

    def list_sale_ids(self, thread_id: bytes) -> set[bytes]:
        """Return the IDs of the sales recorded for one order."""
        return {row[0] for row in self._execute("SELECT sale_id FROM treasury_sales WHERE thread = ?", (thread_id,))}

    def set_order_sales(self, thread_id: bytes, sales: Iterable[RecognizedSale], own_id: bytes) -> None:
        """Replace the sales recorded for one order. Those that are new, changed or gone count as unpublished."""
        stored = dict(self._execute("SELECT sale_id, sale FROM treasury_sales WHERE thread = ?", (thread_id,)))
        for sale in sales:
            if stored.pop(sale.sale_id, None) != (data := msgspec.msgpack.encode(sale)):
                counterparty = sale.buyer if sale.seller == own_id else sale.seller
                self._execute(
                    "INSERT INTO treasury_sales (sale_id, thread, month, currency, counterparty, published, sale)"
                    " VALUES (?, ?, ?, ?, ?, 0, ?) ON CONFLICT (sale_id)"
                    " DO UPDATE SET thread = excluded.thread, month = excluded.month, currency = excluded.currency,"
                    " counterparty = excluded.counterparty, published = excluded.published, sale = excluded.sale",
                    (sale.sale_id, thread_id, to_month(sale.at_ms), sale.currency, counterparty, data),
                )
        self._execute_many(
            "UPDATE treasury_sales SET thread = ?, published = 0 WHERE sale_id = ?",
            [(_REMOVED, sale_id) for sale_id in sorted(stored)],
        )

    def list_unpublished_accounts(self) -> list[tuple[int, str, bytes]]:
        """Return each (month, currency, counterparty) whose sales have changed since they were reported to the
        treasury.
        """
        return self._execute(
            "SELECT DISTINCT month, currency, counterparty FROM treasury_sales WHERE published = 0 ORDER BY month, "
            "currency, counterparty"
        ).fetchall()

    def list_by_account(self, month: int, currency: str, counterparty: bytes) -> list[tuple[bytes, RecognizedSale]]:
        """Return (thread ID, sale) for the sales to and purchases from one counterparty in one month and currency."""
        return self._select_where("month = ? AND currency = ? AND counterparty = ?", month, currency, counterparty)

    def list_by_period(self, first_month: int, last_month: int, currency: str) -> list[tuple[bytes, RecognizedSale]]:
        """Return (thread ID, sale) for all sales and purchases in an inclusive range of months."""
        return self._select_where("month BETWEEN ? AND ? AND currency = ?", first_month, last_month, currency)

    def list_currencies(self, first_month: int, last_month: int) -> list[str]:
        """Return the currencies of the sales and purchases in an inclusive range of months."""
        sql = "SELECT DISTINCT currency FROM treasury_sales WHERE month BETWEEN ? AND ? ORDER BY currency"
        return [currency for (currency,) in self._execute(sql, (first_month, last_month))]

    def delete_coop_data(self) -> None:
        """Delete all sales, because this node leaves the co-op to which they were reported."""
        self._execute("DELETE FROM treasury_sales")

    def _select_where(self, condition: str, *values: int | str | bytes) -> list[tuple[bytes, RecognizedSale]]:
        sql = f"SELECT thread, sale FROM treasury_sales WHERE {condition} AND thread <> ? ORDER BY sale_id"
        rows = [(bytes(thread), _DECODER.decode(data)) for thread, data in self._execute(sql, (*values, _REMOVED))]
        return sorted(rows, key=lambda row: row[1].at_ms)

    def mark_published(self, month: int, currency: str, counterparty: bytes) -> None:
        """Mark the sales for one month, currency and counterparty as reported to the treasury."""
        self._execute(
            "UPDATE treasury_sales SET published = 1 WHERE month = ? AND currency = ? AND counterparty = ?",
            (month, currency, counterparty),
        )
