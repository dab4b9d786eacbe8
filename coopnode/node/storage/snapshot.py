"""Consistent online snapshots of the database, and integrity checks of them."""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from coopnode.node.storage.change_log import ChangeLog
from coopnode.node.storage.database import (
    PAGE_BYTES,
    IncompatibleSchemaError,
    StorageError,
    Transaction,
    translate_errors,
)
from coopnode.node.storage.migrations import build_migrations
from coopnode.node.storage.versions import list_applied_migrations, list_newer_migrations


def create_snapshot(tx: Transaction, path: Path) -> None:
    """Copy the database as seen by *tx* to *path* with mode 0600, replacing any existing file.

    *tx* must be read-only: SQLite would wait forever for a write transaction to end.
    """
    assert tx.connection.execute("PRAGMA query_only").fetchone()[0], "snapshots require a read-only transaction"
    path.unlink(missing_ok=True)
    os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600))
    with closing(sqlite3.connect(path)) as target, translate_errors(path):
        target.execute("PRAGMA synchronous = OFF")  # The backup that contains this copy is synced separately.
        tx.connection.backup(target)


def checkpoint_wal(path: Path) -> None:
    """Checkpoint the write-ahead log of an unused database, so that the main file is complete."""
    with closing(sqlite3.connect(path)) as connection, translate_errors(path):
        connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")


def verify_snapshot(path: Path) -> None:
    """Run SQLite's integrity check on a snapshot. Raises StorageError if it is corrupt."""
    with closing(sqlite3.connect(path)) as connection:
        try:
            results = [row[0] for row in connection.execute("PRAGMA integrity_check(1)")]
        except sqlite3.DatabaseError as error:
            results = [str(error)]
    if results != ["ok"]:
        raise StorageError(f"The database in this backup is corrupt ({results[0]}). Use another backup.")


def check_schema(path: Path) -> None:
    """Raise IncompatibleSchemaError unless the tables have the columns and constraints that migrations gave them.

    A backup brings its own schema, in which a thief could make one row replace another. Migrate it first.
    """
    from coopnode.node.storage._sqlite_utils import Database

    with translate_errors(path), closing(sqlite3.connect(path)) as backup, Database(memory=True) as reference:
        build_migrations(list_applied_migrations(backup), list_newer_migrations(backup)).apply(reference)
        expected = _read_definitions(reference.conn)
        tables = {table for table, _ in expected}
        actual = {(table, sql) for table, sql in _read_definitions(backup) if table in tables}
    if actual != expected:
        raise IncompatibleSchemaError("A part of the backup was left out, because its tables have been altered.")


def _read_definitions(connection: sqlite3.Connection) -> set[tuple[str, str]]:
    """Return the tables and unique indexes, each as its table's name and its SQL without white space."""
    query = (
        "SELECT lower(tbl_name), sql FROM sqlite_master WHERE sql NOT GLOB 'CREATE INDEX *'"
        " AND tbl_name NOT GLOB '_sqlite_*' AND tbl_name NOT GLOB 'sqlite_*'"
    )
    return {(table, "".join(sql.split())) for table, sql in connection.execute(query)}


@contextmanager
def open_for_replay(path: Path) -> Iterator[ChangeLog]:
    """Open or create a scratch database to apply changes to. What follows the last `ChangeLog.commit` is discarded.

    Raises StorageError or RejectedValueError.
    """
    with translate_errors(path), closing(sqlite3.connect(path, isolation_level=None)) as connection:
        connection.execute(f"PRAGMA page_size = {PAGE_BYTES}")
        connection.executescript("PRAGMA synchronous = OFF; PRAGMA secure_delete = ON; BEGIN")
        yield ChangeLog(connection)
