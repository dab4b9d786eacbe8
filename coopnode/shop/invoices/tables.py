"""An index of the invoices and credit notes that this member has issued. It can be rebuilt from the orders."""

from __future__ import annotations

from msgspec import Struct

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn


@StoredIn("issued_invoices", key="issued_ms, number, kind", renamed={"thread_id": "thread"})
class IssuedInvoiceRow(Struct, frozen=True):
    """An invoice or credit note, without its parties."""

    kind: str
    number: str
    thread_id: bytes
    order_number: str
    issued_ms: int
    due_ms: int | None
    total_minor: int
    currency: str


class IssuedInvoiceTable(FeatureTable):
    """Access to the `issued_invoices` table."""

    def add(self, invoice: IssuedInvoiceRow) -> None:
        """Index a document, unless it is indexed already."""
        self._insert(invoice, "ON CONFLICT DO NOTHING")

    def find(self, number: str) -> IssuedInvoiceRow | None:
        """Return the document with a number, in any letter case."""
        return self._select_one(
            IssuedInvoiceRow,
            "WHERE lower(number) = ? ORDER BY issued_ms, kind, number LIMIT 1",
            (number.lower(),),
        )

    def list_by_number(self, number: str) -> list[IssuedInvoiceRow]:
        """Return the documents with a number. There are several only if two copies of the shop have used it."""
        return self._select(
            IssuedInvoiceRow, "WHERE lower(number) = ? ORDER BY issued_ms, number, kind", (number.lower(),)
        )

    def list_after(self, issued_ms: int, number: str, kind: str, limit: int) -> list[IssuedInvoiceRow]:
        """Return the documents that follow a position in the order of issue time, number and kind."""
        return self._select(
            IssuedInvoiceRow,
            "WHERE (issued_ms, number, kind) > (?, ?, ?) ORDER BY issued_ms, number, kind LIMIT ?",
            (issued_ms, number, kind, limit),
        )
