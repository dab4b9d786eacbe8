"""A SQLite connection that remembers the results of small, frequent queries, such as those for settings.

Mark a query with `SELECT /* cached */`. It must name each of its tables after FROM or JOIN, and depend on nothing but
them and a tuple of parameters. Callers never invalidate anything: the connection sees its own writes and rollbacks, and
SQLite's `data_version` reveals those of other connections. This relies on no trigger or cascade writing to a cached
table.
"""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Iterator
from functools import lru_cache
from typing import Any, cast

MAX_RESULTS = 128
"""For each combination of tables."""
MAX_RESULT_BYTES = 8_192
_CACHED = "SELECT /* cached */"
_READS = ("SELECT", "PRAGMA", "SAVEPOINT", "RELEASE")
_Rows = list[tuple[Any, ...]]


class _CachedCursor:
    """The reading methods of a cursor."""

    def __init__(self, rows: _Rows) -> None:
        self._rows = iter(rows)

    def __iter__(self) -> Iterator[Any]:
        return self._rows

    def fetchone(self) -> Any:
        return next(self._rows, None)

    def fetchall(self) -> _Rows:
        return list(self._rows)


class CachingConnection(sqlite3.Connection):
    """Pass it as the `factory` of `sqlite3.connect`. After migrating, use only `execute` and `executemany` to write."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._results: dict[frozenset[str], dict[object, _Rows]] = {}
        self._data_version = 0
        self._is_version_current = self._has_uncommitted = False

    def get_data_version(self) -> int:
        """Return a number that changes when another connection has committed. Call it within a transaction."""
        if not self._is_version_current:
            (version,) = super().execute("PRAGMA data_version").fetchone()
            if version != self._data_version:
                self._results.clear()
            self._data_version = version
            self._is_version_current = True
        return self._data_version

    def execute(self, sql: str, values: Any = (), /) -> sqlite3.Cursor:
        """Run a statement, unless its result is known."""
        if sql.startswith(_CACHED) and self.in_transaction:
            return cast(sqlite3.Cursor, _CachedCursor(self._select(sql, values)))
        if sql == "COMMIT":
            cursor = super().execute(sql)
            self._has_uncommitted = False
            return cursor
        if sql.startswith(("BEGIN", "ROLLBACK")):  # BEGIN, because a full disk rolls back without a statement.
            if self._has_uncommitted:
                self._results.clear()
            if sql.startswith("BEGIN"):
                self._is_version_current = self._has_uncommitted = False
        elif not sql.startswith(_READS):
            self._invalidate(sql)
        return super().execute(sql, values)

    def executemany(self, sql: str, rows: Any, /) -> sqlite3.Cursor:
        """Run a statement for each row of parameters."""
        try:
            return super().executemany(sql, rows)
        finally:  # afterward, because a generator of rows may run queries
            self._invalidate(sql)

    def _select(self, sql: str, values: tuple[object, ...]) -> _Rows:
        self.get_data_version()
        results = self._results.setdefault(_list_tables(sql), {})
        if (rows := results.get((sql, values))) is None:
            rows = super().execute(sql, values).fetchall()
            if len(results) >= MAX_RESULTS:
                results.clear()
            if sum([value.__sizeof__() for row in rows for value in row]) <= MAX_RESULT_BYTES:
                results[sql, values] = rows
        return rows

    def _invalidate(self, sql: str) -> None:
        changed = _list_tables(sql)
        self._has_uncommitted = True
        for tables, results in self._results.items():
            if not changed or not changed.isdisjoint(tables):
                results.clear()


@lru_cache(maxsize=512)
def _list_tables(sql: str) -> frozenset[str]:
    return frozenset(re.findall(r"\b(?:FROM|JOIN|INTO|UPDATE(?: OR \w+)?)\s+(\w+)", sql))
