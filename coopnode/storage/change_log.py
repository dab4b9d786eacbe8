"""Records which rows of a SQLite database change, and reads and applies them, for continuous backup.

Triggers are generated from the schema, so a new table is covered without further code. They note only a row's key; its
value is read later, outside the writer's transaction. They are temporary, so they never get in the way of a migration.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Iterator, Mapping
from functools import cached_property
from typing import Any, NamedTuple

from msgspec import Struct

from coopnode.protocol.p2p.items import ItemKind
from coopnode.storage.table import Table

LOG_TABLE = "changed_rows"
LOCAL_META_KEY = "backup_state"
"""The key in `meta` that is left out, because backing up changes it."""
MAX_KEY_COLUMNS = 6
_MEMBER_KEY = "change_log_member"
_SKIPPED_TABLES = frozenset({LOG_TABLE, "deltas", "inventory_index", "peer_cursors", "rejections", "sessions"})
"""Derived or short-lived data."""
_IN_OTHERS_COLLECTION = (
    "EXISTS (SELECT 1 FROM collections c JOIN streams s ON s.id = c.stream_id"
    " WHERE s.member_id <> {member} AND c.id = %s)"
)
_IN_OTHERS_CHUNK = _IN_OTHERS_COLLECTION % "(SELECT collection_id FROM chunks WHERE id = {row}.chunk_id)"
_SKIPPED_ROWS = {
    "chunk_bodies": _IN_OTHERS_CHUNK,
    "chunk_entries": _IN_OTHERS_CHUNK,
    "chunks": _IN_OTHERS_COLLECTION % "{row}.collection_id",
    "recent_records": _IN_OTHERS_COLLECTION % "{row}.collection_id",
    "collections": "EXISTS (SELECT 1 FROM streams s WHERE s.id = {row}.stream_id AND s.member_id <> {member})",
    "streams": "{row}.member_id <> {member}",
    "gossip_items": f"{{row}}.kind = '{ItemKind.HEAD.value}' AND {{row}}.member_id <> {{member}}",
    "meta": f"{{row}}.name = '{LOCAL_META_KEY}'",
}
"""Conditions for other members' catalogs, which peers supply again. Children come before their parents."""


class RowChange(Struct, frozen=True, array_like=True, tag="row"):
    """The current state of one row."""

    table: str
    key: tuple[Any, ...]
    """The rowid, or the primary key of a table without one."""
    values: tuple[Any, ...] | None
    """All columns in order, or None if the row is deleted."""


class _TableShape(NamedTuple):
    key: list[str]
    columns: list[str]

    @property
    def condition(self) -> str:
        return " AND ".join(f"{column} = ?" for column in self.key)


class ChangeLog(Table):
    """The change log of one connection's database."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        super().__init__(connection)
        self._shapes: dict[str, _TableShape] = {}

    @property
    def is_supported(self) -> bool:
        """Whether the database is SQLite. No other method works on PostgreSQL."""
        return issubclass(type(self._db), sqlite3.Connection)

    # Recording, on the writer's connection

    def enable(self, member_id: bytes) -> None:
        """Record changes from now on, in every process that opens the database. Idempotent."""
        keys = ", ".join(f"key{index}" for index in range(MAX_KEY_COLUMNS))
        self._db.execute(f"CREATE TABLE IF NOT EXISTS {LOG_TABLE} (seq INTEGER PRIMARY KEY, name TEXT, {keys})")
        self._db.execute("INSERT OR REPLACE INTO meta VALUES (?, ?)", (_MEMBER_KEY, member_id))
        self.attach()

    def disable(self) -> None:
        """Stop recording, and drop what was recorded."""
        for (name,) in self._db.execute("SELECT name FROM sqlite_temp_master WHERE type = 'trigger'").fetchall():
            self._db.execute(f"DROP TRIGGER {name}")
        self._db.execute(f"DROP TABLE IF EXISTS {LOG_TABLE}")

    def is_enabled(self) -> bool:
        """Return whether changes are being recorded."""
        return self._exists("SELECT 1 FROM sqlite_master WHERE name = ?", (LOG_TABLE,))

    def attach(self) -> None:
        """Install this connection's triggers, if the log is enabled."""
        if not self.is_enabled():
            return
        self._db.execute("PRAGMA recursive_triggers = ON")  # for the rows that REPLACE deletes
        for table in self._list_tables():
            key = self._get_shape(table).key
            target = f"{LOG_TABLE} (name, {', '.join(f'key{index}' for index in range(len(key)))})"
            for event, rows in (("INSERT", ["NEW"]), ("UPDATE", ["OLD", "NEW"]), ("DELETE", ["OLD"])):
                values = ", ".join(f"('{table}', {', '.join(f'{row}.{column}' for column in key)})" for row in rows)
                self._db.execute(
                    f"CREATE TEMP TRIGGER IF NOT EXISTS log_{event}_{table} AFTER {event} ON {table}"
                    f" WHEN NOT ({self._get_skip_condition(table, rows[0])})"
                    f" BEGIN INSERT INTO {target} VALUES {values}; END"
                )

    def trim(self, seq: int) -> None:
        """Delete the changes before number *seq*. That one stays, so that numbers are never used again."""
        self._db.execute(f"DELETE FROM {LOG_TABLE} WHERE seq < ?", (seq,))

    # Reading

    def get_last_seq(self) -> int:
        """Return the number of the latest change, or 0. The log must be enabled."""
        return int(self._db.execute(f"SELECT max(seq) FROM {LOG_TABLE}").fetchone()[0] or 0)

    def get_schema_version(self) -> int:
        """Return a number that changes with the schema, and with a VACUUM, which may renumber rows."""
        return self._get_int("PRAGMA schema_version")

    def list_schema(self) -> list[str]:
        """Return the statements that create an empty database like this one."""
        query = "SELECT sql FROM sqlite_master WHERE name NOT GLOB 'sqlite_*' AND name <> ? ORDER BY rowid"
        return self._list(str, query, (LOG_TABLE,))

    def get_counters(self) -> dict[str, int]:
        """Return the AUTOINCREMENT counters by table, which no trigger can watch."""
        return dict(self._db.execute("SELECT name, seq FROM sqlite_sequence").fetchall())

    def iter_rows(self) -> Iterator[RowChange]:
        """Yield every row that belongs in a backup."""
        for table in self._list_tables():
            key, skipped = self._get_shape(table).key, self._get_skip_condition(table, table)
            for row in self._db.execute(f"SELECT {', '.join(key)}, * FROM {table} WHERE NOT ({skipped})"):
                yield RowChange(table, row[: len(key)], row[len(key) :])

    def iter_changes(self, after_seq: int) -> Iterator[RowChange]:
        """Yield each row that has changed since change number *after_seq*, once."""
        keys, queries = ", ".join(f"key{index}" for index in range(MAX_KEY_COLUMNS)), dict[str, str]()
        for table, *padded in self._db.execute(
            f"SELECT DISTINCT name, {keys} FROM {LOG_TABLE} WHERE seq > ?", (after_seq,)
        ):
            shape = self._get_shape(table)
            if table not in queries:
                skipped = self._get_skip_condition(table, table)
                queries[table] = f"SELECT * FROM {table} WHERE {shape.condition} AND NOT ({skipped})"
            key = tuple(padded[: len(shape.key)])
            yield RowChange(table, key, self._db.execute(queries[table], key).fetchone())

    # Applying, to a database that no node has open

    def create_schema(self, statements: Iterable[str]) -> None:
        """Run the result of `list_schema`. Raises ValueError for anything but a table or an index."""
        for sql in statements:
            if not sql.startswith(("CREATE TABLE", "CREATE INDEX", "CREATE UNIQUE INDEX")):
                raise ValueError("unexpected statement in a schema")
            self._db.execute(sql)

    def apply(self, change: RowChange) -> None:
        """Insert, replace or delete a row."""
        shape = self._get_shape(change.table)
        if change.values is None:
            self._db.execute(f"DELETE FROM {change.table} WHERE {shape.condition}", change.key)
            return
        row = dict(zip((*shape.key, *shape.columns), (*change.key, *change.values), strict=True))
        sql = f"INSERT OR REPLACE INTO {change.table} ({', '.join(row)}) VALUES ({', '.join('?' * len(row))})"
        self._db.execute(sql, tuple(row.values()))

    def commit(self, counters: Mapping[str, int]) -> None:
        """Set the results of `get_counters`, keep what has been applied, and begin the next transaction."""
        self._db.execute("DELETE FROM sqlite_sequence")
        self._db.executemany("INSERT INTO sqlite_sequence VALUES (?, ?)", counters.items())

        self._db.execute("COMMIT")
        self._db.execute("BEGIN")

    def delete_skipped(self) -> None:
        """Reduce a full copy of the database to what a backup holds, so that later changes apply to it."""
        for table in _SKIPPED_TABLES:
            self._db.execute(f"DELETE FROM {table}")
        for table in _SKIPPED_ROWS:
            self._db.execute(f"DELETE FROM {table} WHERE {self._get_skip_condition(table, table)}")

    @cached_property
    def _definitions(self) -> dict[str, str]:
        query = "SELECT name, sql FROM sqlite_master WHERE type = 'table' AND name NOT GLOB 'sqlite_*' ORDER BY rowid"
        return dict(self._db.execute(query).fetchall())

    def _list_tables(self) -> list[str]:
        return [table for table in self._definitions if table not in _SKIPPED_TABLES]

    def _get_shape(self, table: str) -> _TableShape:
        if table not in self._shapes:
            columns = self._db.execute("SELECT name, pk FROM pragma_table_info(?)", (table,)).fetchall()
            has_rowid = "WITHOUT ROWID" not in self._definitions[table]
            key = ["rowid"] if has_rowid else [f'"{name}"' for name, is_key in columns if is_key]
            assert len(key) <= MAX_KEY_COLUMNS, table
            self._shapes[table] = _TableShape(key, [f'"{name}"' for name, _ in columns])
        return self._shapes[table]

    def _get_skip_condition(self, table: str, row: str) -> str:
        if table not in _SKIPPED_ROWS:
            return "0"
        member = self._db.execute("SELECT quote(value) FROM meta WHERE name = ?", (_MEMBER_KEY,)).fetchone()
        return _SKIPPED_ROWS[table].format(row=row, member=member[0] if member else "x''")
