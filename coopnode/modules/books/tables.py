"""The entries of closed periods."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping

from msgspec import json
from msgspec.structs import replace

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import build_upsert
from coopnode.shop.ledger.entries import LedgerEntry

_TABLES = "book_entries", "book_other_entries"
_DECODER = json.Decoder(LedgerEntry)
_Rows = list[tuple[str, str, str, bytes]]
EncodedEntries = tuple[_Rows, _Rows]
"""The rows for each of the two tables."""


def encode_entries(entries: Iterable[LedgerEntry], stored: Iterable[LedgerEntry]) -> EncodedEntries:
    """Return the rows for new entries, given those that are stored. It is slow, so keep it off the writer."""
    counts = Counter(entry.id for entry in stored)
    sales: _Rows = []
    others: _Rows = []
    for entry in entries:
        key = f"{entry.id} #{counts[entry.id]:04}" if counts[entry.id] else entry.id
        counts[entry.id] += 1
        row = key, str(entry.day), entry.party, json.encode(replace(entry, party=""))
        (sales if entry.is_sale else others).append(row)
    return sorted(sales), sorted(others)  # In key order, they touch each page of the index once.


def decode_entries(rows: Iterable[tuple[str, bytes]]) -> list[LedgerEntry]:
    """Return the entries in stored rows."""
    return [replace(_DECODER.decode(entry), party=party) for party, entry in rows]


class BookTable(FeatureTable):
    """Access to the `book_entries`, `book_other_entries` and `book_orders` tables."""

    def add(self, entries: EncodedEntries, event_counts: Mapping[bytes, int]) -> None:
        """Store entries, and the event counts of the orders that have no others."""
        for table, rows in zip(_TABLES, entries, strict=True):
            self._execute_many(f"INSERT OR IGNORE INTO {table} (id, booked_on, party, entry) VALUES (?, ?, ?, ?)", rows)
        self._execute_many(
            build_upsert("book_orders", key=("thread",), columns=("event_count",)), list(event_counts.items())
        )

    def list_rows(self) -> list[tuple[str, bytes]]:
        """Return the party and the rest of all entries, for `decode_entries`."""
        rows = (row for table in _TABLES for row in self._execute(f"SELECT party, entry FROM {table} ORDER BY id"))
        return [(party, bytes(entry)) for party, entry in rows]

    def get_event_counts(self) -> dict[bytes, int]:
        """Return the event counts by order ID."""
        return {row[0]: row[1] for row in self._execute("SELECT thread, event_count FROM book_orders")}

    def erase_names(self, before_day: str) -> None:
        """Erase the parties' names from the entries before an ISO 8601 date."""
        for table in _TABLES:
            self._execute(f"UPDATE {table} SET party = '' WHERE booked_on < ? AND party <> ''", (before_day,))
