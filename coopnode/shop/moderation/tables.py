"""Buyers' reports about listings. They are never shared with other nodes."""

from __future__ import annotations

from msgspec import Struct

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn


@StoredIn("listing_reports", key="id", renamed={"report_id": "id"})
class ReportRow(Struct, frozen=True):
    """A report and the operator's decision on it, if any."""

    report_id: bytes
    member_id: bytes
    sku: str
    title: str
    category: str
    explanation: str
    name: str
    email: str
    language: str
    created_ms: int
    status: str
    decided_ms: int | None = None
    decision_reason: str = ""


class ListingReportTable(FeatureTable):
    """Access to the `listing_reports` table."""

    def save(self, report: ReportRow) -> None:
        """Insert or replace a report."""
        self._save(report)

    def get(self, report_id: bytes) -> ReportRow | None:
        """Return a report, or None."""
        return self._select_one(ReportRow, "WHERE id = ?", (report_id,))

    def list_page(self, limit: int, offset: int) -> list[ReportRow]:
        """Return open reports, oldest first, followed by the others, latest decision first."""
        return self._select(
            ReportRow,
            "ORDER BY CASE WHEN decided_ms IS NULL THEN 0 ELSE 1 END,"
            " coalesce(-decided_ms, created_ms), id LIMIT ? OFFSET ?",
            (limit, offset),
        )

    def list_open(self, member_id: bytes | None = None) -> list[ReportRow]:
        """Return all open reports, or those about one seller."""
        if member_id is None:
            return self._select(ReportRow, "WHERE decided_ms IS NULL ORDER BY created_ms, id")
        return self._select(
            ReportRow, "WHERE decided_ms IS NULL AND member_id = ? ORDER BY created_ms, id", (member_id,)
        )

    def list_emails(self) -> list[tuple[bytes, str]]:
        """Return (report ID, address) for each report with an email address."""
        return list(self._execute("SELECT id, email FROM listing_reports WHERE email != '' ORDER BY id"))

    def list_expired(self, decided_before_ms: int, created_before_ms: int) -> list[bytes]:
        """Return the IDs of the reports decided before the first time, and of open ones made before the second."""
        sql = (
            "SELECT id FROM listing_reports WHERE decided_ms < ? OR (decided_ms IS NULL AND created_ms < ?) ORDER BY 1"
        )
        return [row[0] for row in self._execute(sql, (decided_before_ms, created_before_ms))]

    def count(self) -> tuple[int, int]:
        """Return the numbers of all reports and of open ones."""
        total, decided = self._execute("SELECT count(*), count(decided_ms) FROM listing_reports").fetchone()
        return total, total - decided

    def count_since(self, since_ms: int) -> int:
        """Return how many reports were made since a time."""
        sql = "SELECT count(*) FROM listing_reports WHERE created_ms >= ?"
        return self._get_int(sql, (since_ms,))

    def delete(self, report_id: bytes) -> None:
        """Delete a report."""
        self._execute("DELETE FROM listing_reports WHERE id = ?", (report_id,))
