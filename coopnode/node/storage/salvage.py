"""Copies every readable row of a corrupt database into a new one.

Rows are read in key order, skipping unreadable pages. The original is never modified. `coopnode doctor` verifies the
salvaged rows afterwards.
"""

from __future__ import annotations

import re
import sqlite3
from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from coopnode.common.features import get_index, get_modules
from coopnode.node.storage import hooks
from coopnode.node.storage._sqlite_utils import Database
from coopnode.node.storage.database import Transaction
from coopnode.node.storage.engines import open_database, open_read_only
from coopnode.node.storage.integrity import iter_signed_rows
from coopnode.node.storage.migrations import build_migrations
from coopnode.node.storage.table_layouts import get_table_layouts
from coopnode.node.storage.versions import list_newer_migrations
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.messaging import messages
from coopnode.protocol.p2p.items import ItemKind

MIN_ROWID = -(2**63)
MAX_ROWID = 2**63 - 1
SQLITE_MAGIC = b"SQLite format 3\0"
HEADER_BYTES = 100
PARENT_TABLES = (
    ("collections.stream_id", "streams"),
    ("deltas.stream_id", "streams"),
    ("chunks.collection_id", "collections"),
    ("recent_records.collection_id", "collections"),
    ("chunk_entries.chunk_id", "chunks"),
    ("chunk_bodies.chunk_id", "chunks"),
    ("pending_blocks.blob_id", "import_blobs"),
)
"""(foreign key column, parent table) for catalog data, ordered from parents to children."""
MAX_PADDING_FACTOR = 100
"""A header that claims a file this many times larger is itself corrupt."""


def salvage_database(source: Path, target: Path) -> Counter[str]:
    """Copy the readable rows of *source* into a new database, and return the row count per table.

    Raises StorageError if nothing can be read or the disk is full.
    """
    open_database(target).close()  # Creates the current schema.
    row_counts: Counter[str] = Counter()
    with (
        open_read_only(source, ignore_schema_errors=True) as old,
        closing(sqlite3.connect(target, isolation_level=None)) as new,
    ):
        new.execute("PRAGMA synchronous = FULL")
        with suppress(sqlite3.DatabaseError, UnicodeError, TypeError):  # Their record may be corrupt too.
            build_migrations(newer=list_newer_migrations(old.connection)).apply(Database(new))
        new.execute("BEGIN")
        sql = "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE '%sqlite_%'"
        for (name,) in new.execute(sql).fetchall():
            row_counts[name] = _copy_table(old.connection, new, name)
        new.execute("COMMIT")
    return row_counts


def delete_orphans(tx: Transaction) -> None:
    """Delete catalog rows whose parent row is missing, so that a new parent that reuses the ID cannot adopt them."""
    tx.connection.execute("PRAGMA defer_foreign_keys = ON")  # Until the orphans' own children are deleted too.
    for blob_id in tx.imports.list_damaged_blobs():  # They count as missing.
        tx.connection.execute("DELETE FROM import_blobs WHERE id = ?", (blob_id,))
    for foreign_key, parent_table in PARENT_TABLES:
        table, column = foreign_key.split(".")
        tx.connection.execute(f"DELETE FROM {table} WHERE {column} NOT IN (SELECT id FROM {parent_table})")


def pad_truncated_file(path: Path) -> None:
    """Pad a truncated database file with zeros. SQLite cannot read a file that is shorter than its header says."""
    with path.open("r+b") as file:
        header = file.read(HEADER_BYTES)
        if header[: len(SQLITE_MAGIC)] != SQLITE_MAGIC:
            return
        page_bytes = int.from_bytes(header[16:18], "big")
        expected_size = int.from_bytes(header[28:32], "big") * (page_bytes if page_bytes > 1 else 65_536)
        if path.stat().st_size < expected_size <= MAX_PADDING_FACTOR * path.stat().st_size:
            file.truncate(expected_size)


def schedule_reprocessing(tx: Transaction, member_id: bytes, now_ms: int) -> None:
    """Schedule all orders and modules' signed rows for reprocessing, since their derived state may have been lost.

    So may the record of which modules are in use. Those with rows or messages are enabled again.
    """
    for module in get_modules().values():
        sql = "".join(path.read_text("utf-8") for path in module.directory.glob("migrations/*.sql"))
        for name in set(re.findall(r"CREATE TABLE (\w+)", sql)) & get_table_layouts().keys():
            if tx.connection.execute(f"SELECT 1 FROM {name} LIMIT 1").fetchone():
                tx.modules.enable(module)
    for row in iter_signed_rows(tx, "messages"):
        message = messages.decode_direct_message(row.data)
        for owner, _file in get_index("messages").get(message.kind, ()):
            tx.modules.enable(owner)
    hooks.schedule_reprocessing.run(tx, member_id, now_ms)


def delete_signed_rows(tx: Transaction, table: str, rowids: list[int]) -> None:
    """Delete signed objects that failed verification."""
    tx.connection.executemany(f"DELETE FROM {table} WHERE rowid = ?", ((rowid,) for rowid in rowids))


def delete_stream(tx: Transaction, stream: StreamId) -> None:
    """Delete a catalog's records and its latest signed version, so that it is fetched from scratch."""
    state = tx.catalogs.get_stream(stream)
    if state is not None:
        tx.catalogs.delete_stream_data(state)
    slot = stream.member_id + bytes([stream.number])
    tx.connection.execute("DELETE FROM gossip_items WHERE kind = ? AND slot = ?", (ItemKind.HEAD.value, slot))


def _copy_table(old: sqlite3.Connection, new: sqlite3.Connection, table: str) -> int:
    """Copy the readable rows of one table and return their number."""
    table_info = new.execute(f'PRAGMA table_info("{table}")').fetchall()
    try:
        old_columns = [row[1] for row in old.execute(f'PRAGMA table_info("{table}")')]
    except sqlite3.DatabaseError:
        return 0
    columns = _match_columns([row[1] for row in table_info], old_columns)
    if not columns:
        return 0
    select_list = ", ".join('"{}"'.format(column.replace('"', '""')) for column in columns.values())
    column_list = ", ".join(columns)
    placeholders = ", ".join("?" * len(columns))
    insert = f"INSERT OR IGNORE INTO {table} ({column_list}) VALUES ({placeholders})"
    count = 0
    for row in _iter_readable_rows(old, new, table, select_list, [row[1] for row in table_info if row[5]]):
        try:
            count += new.execute(insert, row).rowcount
        except (sqlite3.IntegrityError, UnicodeError):
            continue  # The value's type is corrupt.
    return count


def _match_columns(new_columns: list[str], old_columns: list[str]) -> dict[str, str]:
    """Return the old column for each new one that has any: by name, or by position if the old name is corrupt."""
    matches = {column: column for column in new_columns if column in old_columns}
    for new, old in zip(new_columns, old_columns, strict=False):
        if old not in new_columns:
            matches.setdefault(new, old)
    return matches


def _iter_readable_rows(
    old: sqlite3.Connection, new: sqlite3.Connection, table: str, column_list: str, key: list[str]
) -> Iterator[Any]:
    """Yield the readable rows of a table."""
    try:
        new.execute(f"SELECT rowid FROM {table} LIMIT 0")
    except sqlite3.OperationalError:  # A WITHOUT ROWID table: read from both ends up to the corruption.
        for order in ("ASC", "DESC"):
            order_by = ", ".join(f"{column} {order}" for column in key)
            try:
                yield from old.execute(f"SELECT {column_list} FROM {table} ORDER BY {order_by}")
            except sqlite3.DatabaseError:
                continue
            return
        return
    after = MIN_ROWID
    # With `rowid > ?`, SQLite would first visit the page of that row, which may be the damaged one.
    sql = f"SELECT rowid, {column_list} FROM {table} WHERE rowid >= ? + 1 ORDER BY rowid"
    while True:
        try:
            for rowid, *row in old.execute(sql, (after,)):
                after = max(after, rowid)  # A corrupt row ID must not lead back to the same damage.
                yield row
            return
        except sqlite3.DatabaseError:
            # A cursor reads ahead, so only a query for one row returns the last one before the damage.
            found = _find_next_readable(old, f"{sql} LIMIT 1", after)
        if found is None:
            return
        after, *row = found
        yield row


def _find_next_readable(old: sqlite3.Connection, sql: str, after: int) -> tuple[Any, ...] | None:
    """Binary search for the first readable row with a rowid above *after*. Return None if there is none."""

    def read_after(rowid: int) -> tuple[Any, ...] | None:
        try:
            row: tuple[Any, ...] | None = old.execute(sql, (rowid,)).fetchone()
        except sqlite3.DatabaseError:
            return None
        return row if row is not None and row[0] > rowid else None

    if row := read_after(after):
        return row
    low = max(after, 0)
    step = 1
    while low + step <= MAX_ROWID:
        if read_after(low + step):
            candidates = range(low + step // 2 + 1, low + step)
            index = bisect_left(candidates, True, key=lambda rowid: read_after(rowid) is not None)
            return read_after(candidates.start + index)
        step *= 2
    return None
