"""The base class of table accessors."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Sized
from contextlib import contextmanager
from typing import Any, TypeVar

from coopnode.node.storage.rows import ROW_MAPPINGS, build_insert, build_update, build_upsert

RowT = TypeVar("RowT")


class Table:
    """Runs SQL on one connection."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._db = connection

    # Whole rows, of a type that is decorated with `StoredIn`. *table* names another table with the same columns.
    # For *is_cached*, see `query_cache`.

    def _select(
        self, row_type: type[RowT], clauses: str = "", values: Any = (), *, table: str = "", is_cached: bool = False
    ) -> list[RowT]:
        """Return the rows that *clauses*, such as WHERE and ORDER BY, select."""
        mapping = ROW_MAPPINGS[row_type]
        sql = mapping.build_select(clauses, table, is_cached=is_cached)
        return [mapping.decode(row) for row in self._db.execute(sql, values)]

    def _select_one(
        self, row_type: type[RowT], clauses: str, values: Any = (), *, table: str = "", is_cached: bool = False
    ) -> RowT | None:
        """Return the first row that *clauses* select, or None."""
        mapping = ROW_MAPPINGS[row_type]
        sql = mapping.build_select(clauses, table, is_cached=is_cached)
        row = self._db.execute(sql, values).fetchone()
        return None if row is None else mapping.decode(row)

    def _insert(self, row: object, conflict_clause: str = "") -> bool:
        """Insert a row, and return whether anything was written."""
        mapping = ROW_MAPPINGS[type(row)]
        sql = f"{build_insert(mapping.table, mapping.insert_columns)} {conflict_clause}"
        return self._execute(sql, mapping.encode(row, mapping.insert_columns)).rowcount > 0

    def _update(self, row: object) -> None:
        """Overwrite the row with the same key, if there is one."""
        mapping = ROW_MAPPINGS[type(row)]
        sql = build_update(mapping.table, mapping.key, mapping.value_columns)
        self._execute(sql, mapping.encode(row, mapping.value_columns + mapping.key))

    def _save(self, row: object, *, table: str = "") -> None:
        """Insert a row, or overwrite the one with the same key in place."""
        mapping = ROW_MAPPINGS[type(row)]
        sql = build_upsert(table or mapping.table, mapping.key, mapping.value_columns)
        self._execute(sql, mapping.encode(row, mapping.key + mapping.value_columns))

    # Other statements. A *row_type* is called with a row's columns, so `int` suits a single column.

    def _upsert(self, table: str, key: Mapping[str, object], /, **values: object) -> None:
        """Set columns of the row with this primary key, inserting it if necessary."""
        self._execute(build_upsert(table, tuple(key), tuple(values)), (*key.values(), *values.values()))

    def _execute(self, sql: str, values: Any = ()) -> sqlite3.Cursor:
        return self._db.execute(sql, values)

    def _execute_many(self, sql: str, rows: Iterable[Sequence[Any]]) -> None:
        self._db.executemany(sql, rows)

    def _get(self, row_type: Callable[..., RowT], sql: str, values: Any = ()) -> RowT | None:
        """Return the first row of a query, or None."""
        row = self._execute(sql, values).fetchone()
        return None if row is None else row_type(*row)

    def _get_int(self, sql: str, values: Any = ()) -> int:
        """Return the result of an aggregate such as `count(*)`, which must not be NULL."""
        return int(self._execute(sql, values).fetchone()[0])

    def _list(self, row_type: Callable[..., RowT], sql: str, values: Any = ()) -> list[RowT]:
        return [row_type(*row) for row in self._execute(sql, values)]

    def _exists(self, sql: str, values: Any = ()) -> bool:
        return self._execute(sql, values).fetchone() is not None


@contextmanager
def delete_without_erasing(connection: sqlite3.Connection) -> Iterator[None]:
    """Leave freed pages as they are, because overwriting them doubles the bytes written. Not for personal data."""
    connection.execute("PRAGMA secure_delete = FAST")
    try:
        yield
    finally:
        connection.execute("PRAGMA secure_delete = ON")


# Substring search in a table's `search_text` column, which holds case-folded text.

SEARCH_CONDITION = "search_text LIKE ? ESCAPE '!'"
MAX_QUERY_CHARS = 500
"""The rest of a longer query is ignored, because SQLite limits the size of patterns and expressions."""


def to_search_pattern(text: str) -> str:
    """Return the parameter of `SEARCH_CONDITION` that finds *text* anywhere, in any case."""
    return "%" + re.sub(r"[!%_]", r"!\g<0>", text[:MAX_QUERY_CHARS].casefold().replace("\0", "\ufffd")) + "%"


def to_placeholders(values: Sized) -> str:
    """Return the contents of `IN (...)` for these parameters. Without any, it matches nothing."""
    return ", ".join("?" * len(values)) or "NULL"
