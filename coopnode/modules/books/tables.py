"""The entries of closed periods."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from msgspec import json
from msgspec.structs import replace

from coopnode.modules.books.rpc_schemas import BookEntry
from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import build_upsert


class BookTable(FeatureTable):
    """Access to the `book_entries` and `book_orders` tables."""

    def add(self, entries: Iterable[BookEntry], event_counts: Mapping[bytes, int]) -> None:
        """Store the entries that are new, and the event counts of the sales that have no others."""
        rows = [(entry.id, str(entry.day), entry.party, json.encode(replace(entry, party=""))) for entry in entries]
        self._execute_many("INSERT OR IGNORE INTO book_entries (id, booked_on, party, entry) VALUES (?, ?, ?, ?)", rows)
        self._execute_many(
            build_upsert("book_orders", key=("thread",), columns=("event_count",)), list(event_counts.items())
        )

    def list_entries(self) -> list[BookEntry]:
        """Return all entries."""
        rows = self._execute("SELECT party, entry FROM book_entries ORDER BY id")
        return [replace(json.decode(entry, type=BookEntry), party=party) for party, entry in rows]

    def get_event_counts(self) -> dict[bytes, int]:
        """Return the event counts by order ID."""
        return {row[0]: row[1] for row in self._execute("SELECT thread, event_count FROM book_orders")}

    def erase_names(self, before_day: str) -> None:
        """Erase the customers' names from the entries before an ISO 8601 date."""
        self._execute("UPDATE book_entries SET party = '' WHERE booked_on < ? AND party <> ''", (before_day,))
