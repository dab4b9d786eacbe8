"""Schema version checks and upgrades.

All pending migrations run in one transaction, so an interrupted upgrade leaves the database usable by the old version.
A database from a newer version is used as it is if its further migrations are additive, and otherwise never modified.
"""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

from coopnode import __version__
from coopnode.node.storage.meta import MetaTable
from coopnode.node.storage.migrations import (
    DEFINITIONS_TABLE,
    MIGRATION_SET,
    MIGRATIONS,
    NewerMigrations,
    build_migrations,
    create_named_migration,
    is_additive,
)

REQUIRED_VERSION_KEY = "needs_version"
"""Key in `meta` for the coopnode version that last migrated this schema."""
LEGACY_MIGRATION = "m001_first_tables"
"""Identifies a database of coopnode 0.1, which predates the baseline schema and cannot be upgraded."""
LEGACY_SCHEMA_MESSAGE = (
    "This data directory was created by coopnode 0.1 and cannot be upgraded. Export your listings with that version "
    "(`coopnode stock export`), then run `coopnode init` with a new data directory and import them. "
    "Nothing was changed."
)
UNKNOWN_SCHEMA_MESSAGE = (
    "This database has a schema that this version of coopnode does not know and cannot upgrade. Use the version that "
    "created it, or export your data with that version and start with a new data directory. Nothing was changed."
)


def describe_incompatible_schema(connection: sqlite3.Connection) -> str:
    """Return an error message if this version cannot use the database, otherwise an empty string."""
    applied = _get_applied_migrations(connection)
    if LEGACY_MIGRATION in applied:
        return LEGACY_SCHEMA_MESSAGE
    if not (unknown := applied - _get_known_migrations()):
        return ""
    edited = {name.rpartition("_")[0] for name in _get_known_migrations() - applied}
    if "v001_baseline" in edited or any(name.rpartition("_")[0] in edited for name in unknown):
        return UNKNOWN_SCHEMA_MESSAGE
    if unknown == dict(list_newer_migrations(connection)).keys():
        return ""
    row = connection.execute("SELECT value FROM meta WHERE name = ?", (REQUIRED_VERSION_KEY,)).fetchone()
    required_version = "" if row is None else bytes(row[0]).decode("utf-8", "replace")
    if required_version == __version__:  # A development build between two releases.
        required_version = ""
    detail = f" (it requires {required_version}, but this is {__version__})" if required_version else ""
    return (
        f"This data directory was written by a newer version of coopnode{detail}. Install that version. "
        "Nothing was changed."
    )


def list_newer_migrations(connection: sqlite3.Connection) -> NewerMigrations:
    """Return the additive migrations that a later version applied before the node was rolled back."""
    if not (unknown := _get_applied_migrations(connection) - _get_known_migrations()):
        return ()
    query = f"SELECT name, statements FROM _sqlite_migrations JOIN {DEFINITIONS_TABLE} USING (name) ORDER BY id"
    return tuple((name, sql) for name, sql in connection.execute(query) if name in unknown and is_additive(sql))


def list_applied_migrations(connection: sqlite3.Connection) -> tuple[str, ...]:
    """Return the names of a database's migrations in the order in which they ran, which is that of added columns."""
    rows = connection.execute("SELECT name FROM _sqlite_migrations GROUP BY name ORDER BY min(id)")
    return tuple(name for (name,) in rows)


def copy_newer_migrations(source: sqlite3.Connection, target: sqlite3.Connection) -> None:
    """Give *target* the tables and columns that a later version has added to *source*. Call it in a transaction."""
    applied = _get_applied_migrations(target)
    times = dict(source.execute("SELECT name, applied_at FROM _sqlite_migrations").fetchall())
    for name, definitions in list_newer_migrations(source):
        if name not in applied:
            create_named_migration(name, definitions)(target)
            sql = "INSERT INTO _sqlite_migrations (migration_set, name, applied_at) VALUES (?, ?, ?)"
            target.execute(sql, (MIGRATION_SET, name, times[name]))


def is_legacy_database(path: Path) -> bool:
    """Return whether coopnode 0.1 created this SQLite file. False if it is missing or unreadable."""
    # Unlike a read-only connection, an immutable one leaves the -wal and -shm files untouched.
    try:
        with closing(sqlite3.connect(f"{path.resolve().as_uri()}?mode=ro&immutable=1", uri=True)) as connection:
            return LEGACY_MIGRATION in _get_applied_migrations(connection)
    except (sqlite3.Error, UnicodeDecodeError):
        return False


def needs_upgrade(connection: sqlite3.Connection) -> bool:
    """Return whether an older version wrote the database, so that `upgrade_schema` would change it."""
    applied = _get_applied_migrations(connection)
    return bool(applied) and bool(_get_known_migrations() - applied)


def upgrade_schema(connection: sqlite3.Connection) -> None:
    """Apply all pending migrations atomically."""
    if _get_known_migrations() <= _get_applied_migrations(connection):
        return
    from coopnode.node.storage import _sqlite_utils

    database: Any = _sqlite_utils.Database(connection)
    build_migrations().pending(database)  # creates the table of applied migrations, which commits
    connection.execute("BEGIN IMMEDIATE")
    try:
        build_migrations().apply(database)
        MetaTable(connection).set(REQUIRED_VERSION_KEY, __version__.encode())
        connection.execute("COMMIT")
    except BaseException:
        if connection.in_transaction:  # A full disk may already have aborted the transaction.
            connection.execute("ROLLBACK")
        raise


def _get_known_migrations() -> set[str]:
    return {migration.__name__ for migration in MIGRATIONS}


def _get_applied_migrations(connection: sqlite3.Connection) -> set[str]:
    try:
        return {row[0] for row in connection.execute("SELECT name FROM _sqlite_migrations")}
    except sqlite3.OperationalError:
        return set()  # A new, empty database.
