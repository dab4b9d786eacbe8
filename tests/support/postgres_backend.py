"""Support for `pytest --postgresql`: keep each database in PostgreSQL while it is open.

Rows are copied from the SQLite file on open and back on close. Tests can therefore copy, restore or hand over a data
directory without knowing the backend. Schemas are reused, because creating one takes longer than most tests.
"""

from __future__ import annotations

import sqlite3
from collections import deque
from contextlib import closing
from functools import cache
from itertools import count
from pathlib import Path
from typing import Any

from coopnode.modules.hub.postgres import transfer
from coopnode.modules.hub.postgres.database import PostgresDatabase
from coopnode.modules.hub.postgres.dialect import GAPLESS_SEQ_TABLE
from coopnode.node.storage import Database
from coopnode.node.storage.migrations import MIGRATIONS
from coopnode.node.storage.table_layouts import get_table_layouts
from tests.support import postgres

open_databases: list[RedirectedDatabase] = []
_free_schemas: deque[str] = deque()
_schema_numbers = count()
_MIGRATION_COUNT = len(MIGRATIONS)
"""A schema to which a test has applied further migrations cannot be reused."""


class RedirectedDatabase(PostgresDatabase):
    """Drop-in replacement for `Database` that is backed by PostgreSQL."""

    def __init__(self, path: Path) -> None:
        shared_url = next((other._url for other in open_databases if other.path == path), None)
        if shared_url is None and path.exists():
            Database(path).close()  # migrates the file, or raises if it is invalid
        elif shared_url is None:
            path.write_bytes(_get_empty_database())
        super().__init__(path, shared_url or (_free_schemas.popleft() if _free_schemas else _create_schema()))
        open_databases.append(self)
        if shared_url is None:
            with closing(sqlite3.connect(path)) as file:
                self.write(lambda tx: _copy_rows(file, tx.connection))
            self.reset_sequences()

    def close(self) -> None:
        """Close, copying the rows back to the file unless it is still open elsewhere."""
        if (
            self in open_databases
            and sum(other.path == self.path for other in open_databases) == 1
            and self.path.exists()
        ):
            with closing(sqlite3.connect(self.path)) as file, file:
                file.execute("PRAGMA synchronous = OFF")
                self.read(lambda tx: _copy_rows(tx.connection, file))
        self.discard()

    def discard(self) -> None:
        """Close without copying the rows back."""
        super().close()
        if self in open_databases:
            open_databases.remove(self)
            if len(MIGRATIONS) == _MIGRATION_COUNT and all(other.path != self.path for other in open_databases):
                _free_schemas.append(self._url)


def _create_schema() -> str:
    return postgres.get_server().ensure_schema(f"lodging{next(_schema_numbers)}")


@cache
def _get_empty_database() -> bytes:
    path = postgres.get_server().folder / "empty.db"
    Database(path).close()
    return path.read_bytes()


def _copy_rows(source: Any, target: Any) -> None:
    for name in reversed(_list_nonempty_tables(target)):
        target.execute(f"DELETE FROM {name}")
    for name in _list_nonempty_tables(source):
        table = get_table_layouts()[name]
        after = None
        while rows := transfer._select_batch(source, name, table, after):
            after = rows[-1][: len(table.order_key)]
            target.executemany(transfer._build_insert_sql(name, table), transfer._strip_keys(table, rows))
    last = source.execute("SELECT seq FROM sqlite_sequence WHERE name = ?", (GAPLESS_SEQ_TABLE,)).fetchone()
    transfer._set_item_seq(target, 0 if last is None else last[0])


def _list_nonempty_tables(connection: Any) -> list[str]:
    flags = connection.execute(
        "SELECT " + ", ".join(f"(SELECT 1 FROM {name} LIMIT 1)" for name in get_table_layouts())
    ).fetchone()
    return [name for name, has_rows in zip(get_table_layouts(), flags, strict=True) if has_rows]
