"""PostgreSQL backend, for large hubs and for workers on other machines.

As with SQLite, one process writes and any number read.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import cast
from urllib.parse import quote, urlencode

from coopnode import __version__
from coopnode.modules.hub.postgres.dialect import GAPLESS_SEQ_TABLE, PRELUDE_SQL
from coopnode.modules.hub.read_only_database import ReadOnlyDatabase
from coopnode.node.storage import versions
from coopnode.node.storage.database import (
    Database,
    IncompatibleSchemaError,
    StorageError,
    Transaction,
    WrappedStorageError,
)
from coopnode.node.storage.engines import StorageEngine
from coopnode.node.storage.migrations import MIGRATION_SET, MIGRATIONS
from coopnode.node.storage.rows import build_upsert
from coopnode.node.storage.table_layouts import ROWID, read_table_layouts
from coopnode.node.storage.trie.chunk_cache import ChunkCache

try:
    from coopnode.modules.hub.postgres.connection import PostgresConnection
    from coopnode.modules.hub.postgres.driver import read_environment_params
except ImportError as error:
    raise StorageError(
        "The `database_url` setting points to PostgreSQL, but the driver is not installed. Run: pip install "
        "-r requirements/postgresql.lock"
    ) from error

DISTRIBUTED_TABLES = ("chunk_entries", "chunk_bodies")


class PostgresDatabase(Database):
    """An open PostgreSQL database. *path* is where the node's SQLite file would otherwise be."""

    def __init__(self, path: Path, url: str) -> None:
        self._url = url
        super().__init__(path)

    def _connect(self, cache_kb: int) -> sqlite3.Connection:
        # Implements the subset of the sqlite3 API that this package uses.
        return cast(sqlite3.Connection, PostgresConnection(self._url))

    def _migrate(self, connection: sqlite3.Connection) -> None:
        apply_migrations(cast(PostgresConnection, connection))

    def _truncate_log(self) -> bool:
        return True  # The server manages its own log.

    def _get_data_version(self, reader: sqlite3.Connection) -> None:
        return None

    def vacuum(self) -> None:
        """Do nothing, because PostgreSQL reuses free space automatically."""

    def reset_sequences(self) -> None:
        """Advance identity sequences past rows inserted with explicit IDs."""

        def advance_sequences(tx: Transaction) -> None:
            for name, table in read_table_layouts(tx.connection).items():
                column = table.auto_column if table.order_key != (ROWID,) else ROWID
                if column is not None and name != GAPLESS_SEQ_TABLE:
                    tx.connection.execute(
                        f"SELECT setval(pg_get_serial_sequence('{name}', '{column}'),"
                        f" (SELECT greatest(max({column}), 1) FROM {name}))"
                    )

        self.write(advance_sequences)

    def get_size_bytes(self) -> int:
        """Return the total size of the schema's tables on the server, including their shards on Citus workers."""

        def sum_sizes(tx: Transaction) -> int:
            sql = (
                "SELECT coalesce(sum(pg_total_relation_size(oid)), 0) FROM pg_class"
                " WHERE relkind = 'r' AND relnamespace = current_schema()::regnamespace"
            )
            size = int(tx.connection.execute(sql).fetchone()[0])
            if _has_citus(tx.connection):
                sql = (
                    "SELECT coalesce(sum(citus_total_relation_size(oid)), 0) FROM pg_dist_partition"
                    " JOIN pg_class ON oid = logicalrelid WHERE relnamespace = current_schema()::regnamespace"
                )
                size += int(tx.connection.execute(sql).fetchone()[0])
            return size

        return self.read(sum_sizes)


class ReadOnlyPostgresDatabase(ReadOnlyDatabase, PostgresDatabase):
    """Read-only access to a node's PostgreSQL database. Never runs migrations."""

    def check_version(self, connection: sqlite3.Connection) -> None:
        """Raise StorageError unless this version of coopnode can read the schema without migrating it."""
        applied = _get_applied_migrations(connection)
        if not applied:
            raise StorageError(
                "This PostgreSQL database contains no node. On the node's machine, run `coopnode db migrate "
                "postgresql://...` first."
            )
        if versions.LEGACY_MIGRATION in applied:
            raise IncompatibleSchemaError(versions.LEGACY_SCHEMA_MESSAGE)
        known_migrations = {migration.__name__ for migration in MIGRATIONS}
        if not applied >= known_migrations or versions.describe_incompatible_schema(connection):
            relation = "an older" if applied < known_migrations else "a newer"
            raise StorageError(
                f"The node in this PostgreSQL database uses {relation} version of coopnode than this one "
                f"({__version__}). Install the same version on both machines."
            )

    def wait_for_change(self, seconds: float) -> bool:
        """Wait for a write by the node and return whether one may have occurred.

        Not thread-safe. Raises StorageError.
        """
        try:
            return cast(PostgresConnection, self._writer.connection).wait_for_change(seconds)
        except WrappedStorageError as error:
            raise error.storage_error from error


def build_url_from_environment() -> str:
    """Return a URL equivalent to the PG* environment variables, without the password."""
    params = read_environment_params()
    params.pop("password", None)
    return "postgresql://?" + urlencode(params, quote_via=quote)


@contextmanager
def open_read_only(url: str) -> Iterator[Transaction]:
    """Open the database at *url* in a read-only transaction, without migrating it. Raises StorageError."""
    connection = PostgresConnection(url)
    try:
        connection.execute("PRAGMA query_only = ON")
        connection.execute("BEGIN")
        yield Transaction(cast(sqlite3.Connection, connection), ChunkCache())
    except WrappedStorageError as error:
        raise error.storage_error from error
    finally:
        connection.close()


def apply_migrations(connection: PostgresConnection) -> None:
    """Create or upgrade the schema. If it is already current, no write privileges are needed."""
    with _read_transaction(cast(sqlite3.Connection, connection)) as reader:
        applied = _get_applied_migrations(reader)
        problem = versions.describe_incompatible_schema(reader) if applied else ""
    if problem:
        raise IncompatibleSchemaError(problem)
    if all(migration.__name__ in applied for migration in MIGRATIONS):
        return
    connection.execute("BEGIN IMMEDIATE")
    try:
        connection.execute_script(PRELUDE_SQL)
        for migration in MIGRATIONS:
            if migration.__name__ not in applied:
                migration(connection)
                connection.execute(
                    "INSERT INTO _sqlite_migrations (migration_set, name, applied_at) VALUES (?, ?, now()::text)",
                    (MIGRATION_SET, migration.__name__),
                )
        if not applied:
            _distribute_catalogs(connection)
        version_row = (versions.REQUIRED_VERSION_KEY, __version__.encode())
        connection.execute(build_upsert("meta", key=("name",), columns=("value",)), version_row)
        connection.execute("COMMIT")
    finally:
        connection.execute("ROLLBACK")


def _distribute_catalogs(connection: PostgresConnection) -> None:
    """On a Citus coordinator, spread the tables that hold nearly all of the data over the workers."""
    if _has_citus(cast(sqlite3.Connection, connection)):
        for table in DISTRIBUTED_TABLES:  # tables with the same type of key are co-located, so joins stay on a worker
            connection.execute(f"SELECT create_distributed_table('{table}', 'chunk_id')::text")


def _has_citus(connection: sqlite3.Connection) -> bool:
    return connection.execute("SELECT 1 FROM pg_extension WHERE extname = 'citus'").fetchone() is not None


@contextmanager
def _read_transaction(connection: sqlite3.Connection) -> Iterator[sqlite3.Connection]:
    connection.execute("BEGIN")
    try:
        yield connection
    finally:
        connection.execute("ROLLBACK")


def _get_applied_migrations(connection: sqlite3.Connection) -> set[str]:
    if connection.execute("SELECT to_regclass('_sqlite_migrations')::text").fetchone()[0] is None:
        return set()
    rows = connection.execute("SELECT name FROM _sqlite_migrations WHERE migration_set = ?", (MIGRATION_SET,))
    return {row[0] for row in rows}


ENGINE = StorageEngine(PostgresDatabase, open_read_only)
