"""The index of documents and payments."""

from __future__ import annotations

from typing import NamedTuple

from msgspec import Struct, json

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.protocol.treasury.bills import CLEARED_COMMISSION, COMMISSION, FEE


class BillKey(NamedTuple):
    """What one member owes for one month."""

    charge: str
    creditor: bytes
    """Empty for the co-op."""
    debtor: bytes
    month: int
    currency: str

    @property
    def reference(self) -> str:
        """The payment reference. That of a fee is the number of the monthly statement."""
        prefix = {FEE: "", COMMISSION: "C", CLEARED_COMMISSION: "S"}[self.charge]
        return f"{self.month}{prefix}-{self.debtor.hex()[:8].upper()}-{self.currency}"


class BillRecord(Struct, frozen=True):
    """An invoice or a payment; if negative, a credit note or a repayment."""

    key: BillKey
    event: str
    number: str
    at_ms: int
    amount_minor: int
    net_minor: int = 0
    tax_minor: int = 0
    tax_category: str = ""
    tax_bp: int = 0
    credits: str = ""
    thread_id: bytes = b""
    author: bytes = b""
    sent_ms: int = 0


class BillTable(FeatureTable):
    """Access to the `bills` table."""

    def add(self, record: BillRecord) -> bool:
        """Store a record and return whether it is new."""
        values = record.thread_id, json.encode(record)
        return self._execute("INSERT OR IGNORE INTO bills (thread, record) VALUES (?, ?)", values).rowcount > 0

    def list_all(self) -> list[BillRecord]:
        """Return all records, oldest first."""
        records = [json.decode(row[0], type=BillRecord) for row in self._execute("SELECT record FROM bills")]
        return sorted(records, key=lambda record: (record.sent_ms, record.number, record.thread_id))
