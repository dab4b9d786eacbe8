"""Import feeds, the records that each feed owns, and the run log.

Settings are opaque JSON and credentials arrive encrypted. A record belongs to the first feed that imported it, so feeds
never overwrite each other and deletions at the source can be detected.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from coopnode.common.i18n import Message
from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.import_draft import ImportDraft
from coopnode.node.storage.rows import StoredIn
from coopnode.node.storage.tables.jobs import decode_error, encode_error
from coopnode.node.storage.tables.pending_edits import PendingEditRow
from coopnode.protocol.catalog.records import LISTING, STOCK

MAX_RUNS_PER_FEED = 200
"""Number of run reports retained per feed."""

_KEYS_PER_QUERY = 250
_OMITTED = "_omitted"
"""Appended to the collection of a record that has left its feed's source. It sorts after a present owner's row."""


@StoredIn("feeds", key="name", encoders={"last_error": encode_error}, decoders={"last_error": decode_error})
@dataclass(frozen=True, slots=True)
class FeedRow:
    """The configuration and status of a feed, which imports listings from an external source."""

    name: str
    settings: str
    secret: bytes | None
    paused: bool = False
    next_run_ms: int = 0
    """When the next run is due."""
    failures: int = 0
    """Consecutive failed runs."""
    source_version: str = ""
    """Identifies the source's contents, so that an unchanged source can be skipped."""
    last_error: Message | None = None
    """The error or warning of the last run."""
    pending_confirmation: str | None = None
    """Changes from the last run that need the operator's confirmation, as JSON."""


@dataclass(frozen=True, slots=True)
class StockBaseline:
    """What the stock here is compared with when a file states a new quantity."""

    quantity_milli: int
    """What the file last stated."""
    withheld_milli: int
    """What was left here when the feed marked the product as sold out, because the file omitted it."""


class FeedTable(FeatureTable):
    """Access to the `feeds`, `feed_records`, `feed_baselines` and `feed_runs` tables."""

    # Feeds

    def save(self, row: FeedRow) -> None:
        """Insert or replace an import feed's configuration and status."""
        self._save(row)

    def get(self, name: str) -> FeedRow | None:
        """Return an import feed by name, or None."""
        return self._select_one(FeedRow, "WHERE name = ?", (name,))

    def list_all(self) -> list[FeedRow]:
        """Return all import feeds, sorted by name."""
        return self._select(FeedRow, "ORDER BY name")

    def delete(self, name: str) -> None:
        """Delete an import feed with its run log, its record ownership and its queue of sales to report."""
        self._execute("DELETE FROM feeds WHERE name = ?", (name,))
        for table in ("feed_records", "feed_baselines", "feed_runs", "feed_sales"):
            self._execute(f"DELETE FROM {table} WHERE feed = ?", (name,))
        self._execute("DELETE FROM jobs WHERE kind = 'stock_writeback' AND destination = ?", (name,))

    # Record ownership

    def count_owned_records(self, name: str, collection: str) -> int:
        """Return how many catalog records in *collection* belong to the import feed *name*."""
        return self._get_int("SELECT count(*) FROM feed_records WHERE feed = ? AND collection = ?", (name, collection))

    def drop_foreign_records(self, name: str, rows: Sequence[PendingEditRow]) -> Sequence[PendingEditRow]:
        """Return those of the catalog records that no other feed owns."""
        if not self._exists("SELECT 1 FROM feeds WHERE name <> ?", (name,)):
            return rows
        foreign: set[tuple[str, bytes]] = set()
        for start in range(0, len(rows), _KEYS_PER_QUERY):
            keys = [key for _, key, _ in rows[start : start + _KEYS_PER_QUERY]]
            sql = "SELECT collection, key FROM feed_records WHERE feed <> ? AND collection IN (?, ?) AND key IN"
            foreign.update(
                map(tuple, self._execute(f"{sql} ({', '.join('?' * len(keys))})", (name, LISTING, STOCK, *keys)))
            )
        return [row for row in rows if row[:2] not in foreign]

    def list_missing_from_draft(self, name: str, draft: ImportDraft) -> list[tuple[str, bytes]]:
        """Return (collection, key) for records that a feed imported earlier but that its current import lacks."""
        missing: list[tuple[str, bytes]] = []
        for collection in (LISTING, STOCK):
            drafted = {key for _, key, _ in draft.iter_records(collection)}
            missing += ((collection, key) for key in self._iter_owned(name, collection) if key not in drafted)
        return missing

    def list_unclaimed(self, name: str, collection: str, draft: ImportDraft) -> list[bytes]:
        """Return the sorted keys of the records in a feed's current import that it does not own yet."""
        keys = {key for _, key, value in draft.iter_records(collection) if value is not None}
        keys.difference_update(self._iter_owned(name, collection))
        return sorted(keys)

    def claim_records(self, name: str, collection: str, keys: Iterable[bytes]) -> None:
        """Record that a feed owns these catalog records, except those that already have an owner."""
        sql = "INSERT OR IGNORE INTO feed_records (collection, key, feed) VALUES (?, ?, ?)"
        self._execute_many(sql, ((collection, key, name) for key in keys))

    def _iter_owned(self, name: str, collection: str) -> Iterator[bytes]:
        sql = "SELECT /* many */ key FROM feed_records WHERE feed = ? AND collection = ? ORDER BY key"
        return (row[0] for row in self._execute(sql, (name, collection)))

    def set_remote_ids(self, name: str, remote_ids: Mapping[str, str]) -> None:
        """Store the IDs that imported listings have in the external system, given as {SKU: external ID}."""
        rows = ((remote_id, sku.encode(), name) for sku, remote_id in remote_ids.items())
        self._execute_many(
            "UPDATE feed_records SET remote_id = ? WHERE collection = 'listing' AND key = ? AND feed = ?", rows
        )

    def get_keys_for_products(self, name: str, product_ids: Container[str]) -> set[bytes]:
        """Return the keys of the listings imported from the given products of an external shop system.

        A variant's external ID starts with its product's ID, as in "12/34".
        """
        rows = self._execute(
            "SELECT key, remote_id FROM feed_records WHERE feed = ? AND collection = 'listing'", (name,)
        )
        return {key for key, remote_id in rows if remote_id.partition("/")[0] in product_ids}

    def get_origin(self, sku: str, *, include_omitted: bool = False) -> tuple[str, str] | None:
        """Return (import feed name, ID in the external system) for a listing, or None if it was added manually."""
        return self._find_owner(LISTING, sku.encode(), include_omitted=include_omitted)

    def _find_owner(self, collection: str, key: bytes, *, include_omitted: bool) -> tuple[str, str] | None:
        other = collection + _OMITTED if include_omitted else collection
        sql = "SELECT feed, remote_id FROM feed_records WHERE collection IN (?, ?) AND key = ? ORDER BY collection"
        row = self._execute(sql, (collection, other, key)).fetchone()
        return None if row is None else (row[0], row[1])

    def release_records(self, name: str, records: Sequence[tuple[str, bytes]]) -> None:
        """Let any feed claim these (collection, key) pairs. Until one does, their sales still count for this feed."""
        self._execute_many(
            "DELETE FROM feed_records WHERE collection = ? AND key = ?",
            ((collection + _OMITTED, key) for collection, key in records),
        )
        self._execute_many(
            "UPDATE feed_records SET collection = ? WHERE collection = ? AND key = ? AND feed = ?",
            ((collection + _OMITTED, collection, key, name) for collection, key in records),
        )

    # Baselines: the quantities that a file last stated, for the stock records that have changed here since

    def get_stock_owner(self, key: bytes) -> FeedRow | None:
        """Return the feed that imports a stock record, or that did so until its source omitted it, or None."""
        owner = self._find_owner(STOCK, key, include_omitted=True)
        return None if owner is None else self.get(owner[0])

    def add_baseline(self, name: str, key: bytes, quantity_milli: int) -> None:
        """Store the baseline of a stock record, unless it has one from this feed."""
        self._execute("DELETE FROM feed_baselines WHERE key = ? AND feed <> ?", (key, name))
        sql = "INSERT OR IGNORE INTO feed_baselines (key, feed, quantity_milli) VALUES (?, ?, ?)"
        self._execute(sql, (key, name, quantity_milli))

    def set_baseline(self, name: str, key: bytes, quantity_milli: int | None) -> None:
        """Replace the baseline of a stock record; None deletes it."""
        self._execute("DELETE FROM feed_baselines WHERE key = ?", (key,))
        if quantity_milli is not None:
            self.add_baseline(name, key, quantity_milli)

    def withhold_stock(self, name: str, key: bytes, quantity_milli: int) -> None:
        """Remember a quantity that a feed is about to set to zero."""
        self.add_baseline(name, key, quantity_milli)
        self._execute("UPDATE feed_baselines SET withheld_milli = ? WHERE key = ?", (quantity_milli, key))

    def load_baselines(self, name: str) -> dict[bytes, StockBaseline]:
        """Return a feed's baselines by stock key."""
        rows = self._execute("SELECT key, quantity_milli, withheld_milli FROM feed_baselines WHERE feed = ?", (name,))
        return {row[0]: StockBaseline(row[1], row[2]) for row in rows}

    def delete_baselines(self, name: str) -> None:
        """Delete all of a feed's baselines."""
        self._execute("DELETE FROM feed_baselines WHERE feed = ?", (name,))

    # Run log

    def add_run(self, name: str, started_at_ms: int, report: str, *, replaces_last: bool = False) -> None:
        """Append a JSON report to an import feed's run log, deleting the oldest reports beyond the limit."""
        if replaces_last:
            self._execute("DELETE FROM feed_runs WHERE id = (SELECT max(id) FROM feed_runs WHERE feed = ?)", (name,))
        self._execute(
            "INSERT INTO feed_runs (feed, created_ms, report) VALUES (?, ?, ?)", (name, started_at_ms, report)
        )
        self._execute(
            "DELETE FROM feed_runs WHERE feed = ? AND id <="
            " (SELECT id FROM feed_runs WHERE feed = ? ORDER BY id DESC LIMIT 1 OFFSET ?)",
            (name, name, MAX_RUNS_PER_FEED),
        )

    def list_runs(self, name: str, limit: int) -> list[str]:
        """Return an import feed's latest run reports as JSON, newest first."""
        return self._list(str, "SELECT report FROM feed_runs WHERE feed = ? ORDER BY id DESC LIMIT ?", (name, limit))
