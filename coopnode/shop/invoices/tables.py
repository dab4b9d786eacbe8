"""An index of the invoices and credit notes that this member has issued. It can be rebuilt from the orders."""

from __future__ import annotations

from msgspec import Struct
from msgspec.structs import astuple

from coopnode.node.storage.feature_table import FeatureTable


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
        self._execute("INSERT OR IGNORE INTO issued_invoices VALUES (?, ?, ?, ?, ?, ?, ?, ?)", astuple(invoice))

    def find(self, number: str) -> IssuedInvoiceRow | None:
        """Return the document with a number, in any letter case."""
        sql = "SELECT * FROM issued_invoices WHERE lower(number) = ? ORDER BY issued_ms LIMIT 1"
        return self._get(IssuedInvoiceRow, sql, (number.lower(),))

    def list_by_number(self, number: str) -> list[IssuedInvoiceRow]:
        """Return the documents with a number. There are several only if two copies of the shop have used it."""
        sql = "SELECT * FROM issued_invoices WHERE lower(number) = ? ORDER BY issued_ms, number, kind"
        return self._list(IssuedInvoiceRow, sql, (number.lower(),))

    def list_after(self, issued_ms: int, number: str, kind: str, limit: int) -> list[IssuedInvoiceRow]:
        """Return the documents that follow a position in the order of issue time, number and kind."""
        return self._list(
            IssuedInvoiceRow,
            "SELECT * FROM issued_invoices WHERE (issued_ms, number, kind) > (?, ?, ?)"
            " ORDER BY issued_ms, number, kind LIMIT ?",
            (issued_ms, number, kind, limit),
        )
