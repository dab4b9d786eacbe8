"""Copies all rows between databases: SQLite to PostgreSQL, the reverse, or into a backup file.

Rows are copied in batches in key order, and progress is committed with each batch, so an interrupted transfer resumes
without duplicates. Tables and columns of a later version are copied too. The source is never modified.
"""

from __future__ import annotations

import hashlib
import sqlite3
from collections.abc import Callable, Iterator
from typing import Any, cast

from coopnode.modules.hub.postgres.dialect import GAPLESS_SEQ_TABLE
from coopnode.node.storage import versions
from coopnode.node.storage._sqlite_utils import Database as UtilsDatabase
from coopnode.node.storage.database import Database, StorageError, Transaction
from coopnode.node.storage.integrity import iter_corrupt_streams
from coopnode.node.storage.migrations import build_migrations
from coopnode.node.storage.rows import build_insert
from coopnode.node.storage.table_layouts import ROWID, TableLayout, get_table_layouts, read_table_layouts
from coopnode.protocol.encoding import encode, unpack

PROGRESS_KEY = "transfer_progress"
"""Key in the target's `meta` table that identifies the source state and the position reached."""
BATCH_ROWS = 2_000
LARGE_TABLE_BATCH_ROWS = {"chunk_entries": 50, "chunk_bodies": 50, "deltas": 100, "import_blobs": 50}
"""Smaller batch sizes for tables with large rows."""
ProgressCallback = Callable[[str, int], None]
"""Called with the table name and the number of rows just copied."""


def transfer_database(source: Database, target: Database, on_progress: ProgressCallback) -> int:
    """Copy *source* into the empty *target*, verify the copy and return the row count.

    Nothing else may write to either database. Raises StorageError if the target holds other data or verification fails.
    """
    fingerprint = source.read(_compute_fingerprint)
    progress = target.write(_read_progress)
    if progress is None and target.read(_has_data):
        raise StorageError(
            "The target database already contains a node. Use an empty database, or add --replace to overwrite it."
        )
    if progress is None or progress[0] != fingerprint:
        clear_database(target)  # Remove what a transfer of a different state left behind.
        progress = [fingerprint, "", None]
    source.read(lambda old: target.write(lambda new: versions.copy_newer_migrations(old.connection, new.connection)))
    layouts = source.read(lambda tx: read_table_layouts(tx.connection))
    names = list(layouts)
    for index, name in enumerate(names):
        if progress[1] and index < names.index(progress[1]):
            continue
        after = progress[2] if name == progress[1] else None
        while rows := source.read(_read_batch, name, layouts[name], after):
            after = list(rows[-1][: len(layouts[name].order_key)])
            target.write(_write_batch, name, layouts[name], rows, [fingerprint, name, after])
            on_progress(name, len(rows))
    total = _verify_transfer(source, target, names)
    target.reset_sequences()
    target.write(_finish_transfer, source.read(lambda tx: tx.gossip_items.get_last_seq()))
    return total


def clear_database(database: Database) -> None:
    """Delete all rows from a database."""

    def delete_rows(tx: Transaction) -> None:
        for name in reversed(read_table_layouts(tx.connection)):
            tx.connection.execute(f"DELETE FROM {name}")

    database.write(delete_rows)


def export_to_sqlite(source: Any, target: sqlite3.Connection) -> None:
    """Copy everything visible to the source's transaction into an empty SQLite database with the same
    schema version.
    """
    target_database: Any = UtilsDatabase(target)
    applied = versions.list_applied_migrations(source)
    newer = versions.list_newer_migrations(source)
    build_migrations(applied, newer).apply(target_database)
    target.execute("BEGIN")
    for name, table in get_table_layouts(applied, newer).items():
        after = None
        while rows := _select_batch(source, name, table, after):
            after = rows[-1][: len(table.order_key)]
            target.executemany(_build_insert_sql(name, table), _strip_keys(table, rows))
    last = source.execute(f"SELECT seq FROM sqlite_sequence WHERE name = '{GAPLESS_SEQ_TABLE}'").fetchone()
    _set_item_seq(target, 0 if last is None else last[0])
    target.execute("COMMIT")


def _read_batch(source: Transaction, name: str, table: TableLayout, after: Any) -> list[Any]:
    return _select_batch(source.connection, name, table, after)


def _select_batch(connection: Any, name: str, table: TableLayout, after: Any) -> list[Any]:
    """Return the next batch of a table's rows to copy. Each row starts with the columns that it is sorted by."""
    key = ", ".join(table.order_key)
    placeholders = ", ".join("?" * len(table.order_key))
    where = "" if after is None else f"WHERE ({key}) > ({placeholders})"
    sql = f"SELECT {key}, {', '.join(table.columns)} FROM {name} {where} ORDER BY {key} LIMIT ?"
    rows: list[Any] = connection.execute(sql, (*(after or ()), LARGE_TABLE_BATCH_ROWS.get(name, BATCH_ROWS))).fetchall()
    return rows


def _build_insert_sql(name: str, table: TableLayout) -> str:
    columns = (ROWID, *table.columns) if table.order_key == (ROWID,) else table.columns
    return build_insert(name, columns)


def _strip_keys(table: TableLayout, rows: list[Any]) -> Iterator[Any]:
    """Remove the leading columns that were selected only for sorting. A rowid is kept, as it must be copied."""
    return (row if table.order_key == (ROWID,) else row[len(table.order_key) :] for row in rows)


def _write_batch(target: Transaction, name: str, table: TableLayout, rows: list[Any], progress: list[Any]) -> None:
    target.connection.executemany(_build_insert_sql(name, table), _strip_keys(table, rows))
    target.meta.set(PROGRESS_KEY, encode(progress))


def _read_progress(target: Transaction) -> list[Any] | None:
    encoded = target.meta.get(PROGRESS_KEY)
    return None if encoded is None else cast(list[Any], unpack(encoded))


def _has_data(target: Transaction) -> bool:
    connection = target.connection
    conditions = {"meta": f"WHERE name <> '{versions.REQUIRED_VERSION_KEY}'"}  # Present in every new database.
    return any(
        connection.execute(f"SELECT 1 FROM {name} {conditions.get(name, '')} LIMIT 1").fetchone() is not None
        for name in read_table_layouts(connection)
    )


def _compute_fingerprint(source: Transaction) -> bytes:
    """Return a fingerprint of the source database, to check that it is unchanged when a transfer resumes."""
    tables = read_table_layouts(source.connection)
    counts = [source.connection.execute(f"SELECT count(*) FROM {name}").fetchone()[0] for name in tables]
    metadata = (
        source.connection.execute("SELECT name, value FROM meta ORDER BY name").fetchall(),
        source.gossip_items.get_last_seq(),
    )
    return hashlib.sha256(repr((tables, counts, metadata, source.catalogs.get_last_change_seq())).encode()).digest()


def _verify_transfer(source: Database, target: Database, tables: list[str]) -> int:
    """Verify a database copy and return its total row count.

    Raises StorageError if the databases differ or a catalog fails verification.
    """
    total = 0
    for name in tables:
        sql = f"SELECT count(*) FROM {name}" + (f" WHERE name <> '{PROGRESS_KEY}'" if name == "meta" else "")
        count_rows = lambda tx, sql=sql: tx.connection.execute(sql).fetchone()[0]  # noqa: E731
        old = source.read(count_rows)
        new = target.read(count_rows)
        if old != new:
            raise StorageError(
                f"{old - new:,} rows of table '{name}' were not copied. The source is unchanged; run the command again."
            )
        total += new
    if source.read(_read_signed_state) != target.read(_read_signed_state):
        raise StorageError(
            "The copy does not match the source. The source is unchanged; run the command again with --replace."
        )
    if target.read(lambda new: next(iter_corrupt_streams(new, lambda: False, b""), None)) is not None:
        raise StorageError(
            "A catalog does not match its member's signature. The source is unchanged; run `coopnode recover` first."
        )
    return total


def _read_signed_state(tx: Transaction) -> object:
    """Return each catalog's signed version and root hash, and the hash of all gossip item IDs."""
    streams = tx.catalogs.list_streams(include_incomplete=True)
    return {state.stream: (state.head, state.root) for state in streams}, tx.gossip_items.get_frontier()


def _finish_transfer(target: Transaction, last_seq: int) -> None:
    _set_item_seq(target.connection, last_seq)
    target.meta.set(PROGRESS_KEY, None)


def _set_item_seq(target: Any, last_seq: int) -> None:
    """Set the target database's sequence counter to *last_seq*, so peers can resume syncing where they stopped."""
    target.execute("DELETE FROM sqlite_sequence WHERE name = ?", (GAPLESS_SEQ_TABLE,))
    target.execute("INSERT INTO sqlite_sequence (name, seq) VALUES (?, ?)", (GAPLESS_SEQ_TABLE, last_seq))
