"""Records which rows of a SQLite database change, and reads and applies them, for continuous backup.

Triggers are generated from the schema, so new tables and columns need no further code. They note only a row's key; its
value is read later, outside the writer's transaction. They are temporary, so they never get in the way of a migration.
"""

from __future__ import annotations

import hashlib
import sqlite3
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any, NamedTuple

from msgspec import Struct

from coopnode.node.storage.table import Table
from coopnode.protocol.p2p.items import ItemKind

LOG_TABLE = "changed_rows"
BACKUP_STATE_KEY = "backup_state"
BACKUP_PROOFS_KEY = "backup_proofs"
"""These two keys in `meta` are left out, because backing up changes them."""
SYNC_COUNT_KEY = "sync_count"
"""Also left out: `Database.sync` changes it after other members' changes."""
MAX_KEY_COLUMNS = 6
_MEMBER_KEY = "change_log_member"
MIN_DOCUMENT_BYTES = 8 * 1_024
"""A message's private part of this size, such as an invoice's files, is a document. Backups store it by its hash."""
_DOCUMENT_TABLE = "messages"
_DOCUMENT_COLUMN = '"private"'
_REFERENCE_PREFIX = b"\0document:"
"""Followed by the hash, it stands in for a document in its row."""
_SKIPPED_TABLES = frozenset(
    {LOG_TABLE, "backup_blobs", "chunk_entries", "deltas", "inventory_index", "peer_cursors", "rejections", "sessions"}
)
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
    "meta": f"{{row}}.name IN ('{BACKUP_STATE_KEY}', '{BACKUP_PROOFS_KEY}', '{SYNC_COUNT_KEY}')",
}
"""Conditions for other members' catalogs, which peers supply again."""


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
        self._upsert("meta", {"name": _MEMBER_KEY}, value=member_id)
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
        member_id = self._get(bytes, "SELECT value FROM meta WHERE name = ?", (_MEMBER_KEY,)) or b""
        for table in self._list_tables():
            key = self._get_shape(table).key
            key_columns = ", ".join(f"key{index}" for index in range(len(key)))
            for event, rows in (("INSERT", ["NEW"]), ("UPDATE", ["OLD", "NEW"]), ("DELETE", ["OLD"])):
                values = ", ".join(f"('{table}', {', '.join(f'{row}.{column}' for column in key)})" for row in rows)
                self._db.execute(
                    f"CREATE TEMP TRIGGER IF NOT EXISTS log_{event}_{table} AFTER {event} ON {table}"
                    f" WHEN NOT ({_get_skip_condition(table, rows[0], member_id)})"
                    f" BEGIN INSERT INTO {LOG_TABLE} (name, {key_columns}) VALUES {values}; END"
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

    def iter_rows(self, member_id: bytes, *, is_for_rollback: bool = False) -> Iterator[RowChange]:
        """Yield every row that belongs in a member's backup. The log need not be enabled."""
        tables = self._list_tables()
        if is_for_rollback:
            tables.append("chunk_entries")  # Release 0.3 cannot derive them.
        for table in tables:
            key, columns = self._get_shape(table)
            skipped = _get_skip_condition(table, table, member_id)
            for row in self._db.execute(f"SELECT {', '.join(key + columns)} FROM {table} WHERE NOT ({skipped})"):
                yield RowChange(table, row[: len(key)], row[len(key) :])

    def iter_changes(self, member_id: bytes, after_seq: int) -> Iterator[RowChange]:
        """Yield each row that has changed since change number *after_seq*, once."""
        keys = ", ".join(f"key{index}" for index in range(MAX_KEY_COLUMNS))
        queries = dict[str, str]()
        for table, *padded in self._db.execute(
            f"SELECT DISTINCT name, {keys} FROM {LOG_TABLE} WHERE seq > ?", (after_seq,)
        ):
            shape = self._get_shape(table)
            if table not in queries:
                skipped = _get_skip_condition(table, table, member_id)
                columns = ", ".join(shape.columns)
                queries[table] = f"SELECT {columns} FROM {table} WHERE {shape.condition} AND NOT ({skipped})"
            key = tuple(padded[: len(shape.key)])
            yield RowChange(table, key, self._db.execute(queries[table], key).fetchone())

    # Documents

    def hash_documents(self) -> set[bytes]:
        """Return the SHA-256 of every document."""
        query = f"SELECT {_DOCUMENT_COLUMN} FROM {_DOCUMENT_TABLE} WHERE {_DOCUMENT_COLUMN} IS NOT NULL"
        return {hashlib.sha256(value).digest() for (value,) in self._db.execute(query) if _is_document(value)}

    def extract_document(self, change: RowChange, store: Callable[[bytes, bytes], None]) -> RowChange:
        """Return a row with a reference in place of any document, which goes to *store* after its SHA-256."""
        if change.table != _DOCUMENT_TABLE or change.values is None:
            return change
        values = list(change.values)
        index = self._get_shape(change.table).columns.index(_DOCUMENT_COLUMN)
        if values[index] is None or not _is_document(values[index]):
            return change
        digest = hashlib.sha256(values[index]).digest()
        store(digest, values[index])
        values[index] = _REFERENCE_PREFIX + digest
        return RowChange(change.table, change.key, tuple(values))

    def list_references(self) -> dict[bytes, list[int]]:
        """Return the rows that refer to each document, by its SHA-256."""
        references: dict[bytes, list[int]] = {}
        query = f"SELECT rowid, {_DOCUMENT_COLUMN} FROM {_DOCUMENT_TABLE} WHERE substr({_DOCUMENT_COLUMN}, 1, ?) = ?"
        for row_id, reference in self._db.execute(query, (len(_REFERENCE_PREFIX), _REFERENCE_PREFIX)):
            references.setdefault(reference.removeprefix(_REFERENCE_PREFIX), []).append(row_id)
        return references

    def insert_document(self, row_ids: Iterable[int], content: bytes) -> None:
        """Replace the references in these rows with their document."""
        sql = f"UPDATE {_DOCUMENT_TABLE} SET {_DOCUMENT_COLUMN} = ? WHERE rowid = ?"
        self._db.executemany(sql, ((content, row_id) for row_id in row_ids))

    def clear_references(self, documents: Iterable[Sequence[int]]) -> list[bytes]:
        """Leave these rows from `list_references` without their documents, and return the IDs of their messages."""
        sql = f"UPDATE {_DOCUMENT_TABLE} SET {_DOCUMENT_COLUMN} = NULL WHERE rowid = ? RETURNING message_id"
        return [key for row_ids in documents for row_id in row_ids for key in self._list(bytes, sql, (row_id,))]

    # Applying, to a database that no node has open

    def create_schema(self, statements: Iterable[str]) -> None:
        """Run the result of `list_schema`. Raises ValueError or sqlite3.Error for anything but a table or an index."""
        self._db.set_authorizer(_deny_computation)
        try:
            for sql in statements:
                if not sql.startswith(("CREATE TABLE", "CREATE INDEX", "CREATE UNIQUE INDEX")):
                    raise ValueError("unexpected statement in a schema")
                self._db.execute(sql)
        finally:
            self._db.set_authorizer(None)

    def apply(self, change: RowChange) -> None:
        """Insert, replace or delete a row."""
        shape = self._get_shape(change.table)
        if change.values is None:
            self._db.execute(f"DELETE FROM {change.table} WHERE {shape.condition}", change.key)
            return
        row = dict(zip((*shape.key, *shape.columns), (*change.key, *change.values), strict=True))
        # A change has every column. Replacing also removes a stale row that has one of its unique values.
        sql = f"INSERT OR REPLACE INTO {change.table} ({', '.join(row)}) VALUES ({', '.join('?' * len(row))})"
        self._db.execute(sql, tuple(row.values()))

    def commit(self, counters: Mapping[str, int]) -> None:
        """Set the results of `get_counters`, keep what has been applied, and begin the next transaction."""
        self._db.execute("DELETE FROM sqlite_sequence")
        self._db.executemany("INSERT INTO sqlite_sequence (name, seq) VALUES (?, ?)", counters.items())
        self._db.execute("COMMIT")
        self._db.execute("BEGIN")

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
            if len(key) > MAX_KEY_COLUMNS:
                raise ValueError(f"the primary key of {table} has too many columns")
            self._shapes[table] = _TableShape(key, [f'"{name}"' for name, _ in columns])
        return self._shapes[table]


def _get_skip_condition(table: str, row: str, member_id: bytes) -> str:
    return _SKIPPED_ROWS.get(table, "0").format(row=row, member=f"x'{member_id.hex()}'")


def _deny_computation(action: int, *_: object) -> int:
    """A thief's schema must not run a query, which might never end."""
    return sqlite3.SQLITE_DENY if action in (sqlite3.SQLITE_SELECT, sqlite3.SQLITE_FUNCTION) else sqlite3.SQLITE_OK


def _is_document(value: bytes) -> bool:
    # What only looks like a reference is stored like a document, so that it cannot fetch another one.
    return len(value) >= MIN_DOCUMENT_BYTES or value.startswith(_REFERENCE_PREFIX)
