"""Sales to report to the external systems that listings were imported from.

Each sale has a stable reference (its idempotency key), and is recorded in the transaction that makes the sale.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from coopnode.common.i18n import Message
from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn
from coopnode.node.storage.tables.jobs import JobRow, decode_error, encode_error

WRITEBACK_JOB = "stock_writeback"
"""Reports a sale. Its key is the sale's reference, and its destination the feed."""
RETENTION_MS = 400 * 24 * 60 * 60 * 1_000
"""How long a settled sale is retained for deduplication."""


class FeedSaleStatus(StrEnum):
    """Whether a sale has been reported to the external system that its listing was imported from."""

    PENDING = "pending"
    REPORTED = "reported"
    ABANDONED = "abandoned"
    """The sale cannot be reported; `last_error` gives the reason."""


@StoredIn("feed_sales", key="reference", encoders={"last_error": encode_error}, decoders={"last_error": decode_error})
@dataclass(frozen=True, slots=True)
class FeedSaleRow:
    """A sale or return to report to an external system. `quantity_change` is -2 for two sold, 2 for two returned."""

    reference: str
    feed: str
    remote_id: str
    """The listing's ID in the external system."""
    sku: str
    location: str
    quantity_change: int
    sold_at_ms: int
    status: FeedSaleStatus = FeedSaleStatus.PENDING
    settled_ms: int = 0
    remaining_stock: str = ""
    """Stock in the external system afterwards; empty if it is not tracked."""
    last_error: Message | None = None
    """The last error, or a note for the operator."""


class FeedSaleTable(FeatureTable):
    """Access to the `feed_sales` table."""

    def add(self, reference: str, sku: str, location: str, quantity_change: int, now_ms: int) -> bool:
        """Queue a sale for reporting to the system that its listing was imported from. Idempotent.

        Return False if the listing does not come from an import feed, in which case there is nothing to report.
        """
        if self.get(reference) is not None:
            return True
        self._execute("DELETE FROM feed_sales WHERE settled_ms > 0 AND settled_ms < ?", (now_ms - RETENTION_MS,))
        self._execute(
            "INSERT INTO feed_sales (reference, feed, remote_id, sku, location, quantity_change, sold_at_ms,"
            " status, settled_ms, remaining_stock, last_error)"
            " SELECT ?, feed, remote_id, ?, ?, ?, ?, 'pending', 0, '', NULL FROM feed_records"
            " WHERE collection IN ('listing', 'listing_omitted') AND key = ? ORDER BY collection LIMIT 1",
            (reference, sku, location, quantity_change, now_ms, sku.encode()),
        )
        if sale := self.get(reference):
            self._jobs.add(JobRow(WRITEBACK_JOB, reference, now_ms, destination=sale.feed, origin=sale.feed))
        return sale is not None

    def get(self, reference: str) -> FeedSaleRow | None:
        """Return the sale with this reference (idempotency key), or None."""
        return next(iter(self._select_where("reference = ?", reference)), None)

    def update(self, sale: FeedSaleRow) -> None:
        """Record the result of an attempt to report a sale to the external system."""
        self._execute(
            "UPDATE feed_sales SET status = ?, settled_ms = ?, remaining_stock = ?, last_error = ? WHERE reference = ?",
            (sale.status, sale.settled_ms, sale.remaining_stock, encode_error(sale.last_error), sale.reference),
        )

    def list_failing_feeds(self, min_attempts: int) -> list[tuple[str, int, Message | None]]:
        """Return (feed name, pending sales, error) for import feeds that repeatedly fail to report a sale.

        A feed is included once one of its sales has failed at least *min_attempts* times.
        """
        rows = self._execute(
            "SELECT destination, count(*), max(cause) FROM jobs WHERE kind = ?"
            " GROUP BY destination HAVING max(attempts) >= ? ORDER BY destination",
            (WRITEBACK_JOB, min_attempts),
        )
        return [(feed_name, count, decode_error(error)) for feed_name, count, error in rows]

    def list_unreported(self, feed_name: str, since_ms: int) -> list[FeedSaleRow]:
        """Return an import feed's sales that were not yet reported to its external system at *since_ms*.

        Stock figures read from that system at that time may not include them.
        """
        is_unreported = "status = 'pending' OR (status = 'reported' AND settled_ms > ?)"
        return self._select_where(f"feed = ? AND ({is_unreported})", feed_name, since_ms)

    def list_recent(self, feed_name: str, limit: int) -> list[FeedSaleRow]:
        """Return the latest sales of an import feed's listings, newest first."""
        return self._select_where("feed = ? ORDER BY sold_at_ms DESC, rowid DESC LIMIT ?", feed_name, limit)

    def _select_where(self, condition: str, *values: object) -> list[FeedSaleRow]:
        return self._select(FeedSaleRow, f"WHERE {condition}", values)
