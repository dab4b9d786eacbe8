"""Remembers the results of small, frequent queries, such as those for settings, on either engine.

Mark a query with `SELECT /* cached */`. It must name each of its tables after FROM or JOIN, and depend on nothing but
them and a tuple of parameters. Callers never invalidate anything: the connection sees its own writes and rollbacks, and
clears its cache whenever another one may have written. This relies on no trigger or cascade writing to a cached table.
"""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Callable, Iterator
from functools import lru_cache
from typing import Any, TypeVar, cast

MAX_RESULTS = 128
"""For each combination of tables."""
MAX_RESULT_BYTES = 8_192
CACHED_SELECT = "SELECT /* cached */"
_READS = ("SELECT", "PRAGMA", "SAVEPOINT", "RELEASE")
_Rows = list[tuple[Any, ...]]
T = TypeVar("T")


class FetchedRows:
    """The reading methods of a cursor."""

    def __init__(self, rows: _Rows) -> None:
        self._rows = iter(rows)

    def __iter__(self) -> Iterator[Any]:
        return self._rows

    def fetchone(self) -> Any:
        """Return the next row, or None after the last."""
        return next(self._rows, None)

    def fetchall(self) -> _Rows:
        """Return all remaining rows."""
        return list(self._rows)


class QueryCache:
    """The results of one connection's marked queries. All of its other statements must pass through `execute`."""

    def __init__(self) -> None:
        self._results: dict[frozenset[str], dict[object, _Rows]] = {}
        self._has_uncommitted = False

    def select(self, run: Callable[[str, Any], Any], sql: str, values: Any) -> FetchedRows:
        """Return the rows of a marked query, calling *run* unless they are known. Call it within a transaction."""
        results = self._results.setdefault(_list_tables(sql), {})
        if (rows := results.get((sql, values))) is None:
            rows = run(sql, values).fetchall()
            if len(results) >= MAX_RESULTS:
                results.clear()
            if sum([value.__sizeof__() for row in rows for value in row]) <= MAX_RESULT_BYTES:
                results[sql, values] = rows
        return FetchedRows(rows)

    def execute(self, run: Callable[[str, Any], T], sql: str, values: Any) -> T:
        """Call *run* for any other statement, and drop the results that it may change."""
        if sql == "COMMIT":
            cursor = run(sql, values)
            self._has_uncommitted = False
            return cursor
        if sql.startswith(("BEGIN", "ROLLBACK")):  # BEGIN, because a full disk rolls back without a statement.
            if self._has_uncommitted:
                self.clear()
            if sql.startswith("BEGIN"):
                self._has_uncommitted = False
        elif not sql.startswith(_READS):
            self.invalidate(sql)
        return run(sql, values)

    def invalidate(self, sql: str) -> None:
        """Drop the results from the tables that a write names, or all if it names none."""
        changed = _list_tables(sql)
        self._has_uncommitted = True
        for tables, results in self._results.items():
            if not changed or not changed.isdisjoint(tables):
                results.clear()

    def clear(self) -> None:
        """Drop all results."""
        self._results.clear()


class CachingConnection(sqlite3.Connection):
    """Pass it as the `factory` of `sqlite3.connect`. After migrating, use only `execute` and `executemany` to write."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._cache = QueryCache()
        self._data_version = 0
        self._is_version_current = False

    def get_data_version(self) -> int:
        """Return a number that changes when another connection has committed. Call it within a transaction."""
        if not self._is_version_current:
            (version,) = super().execute("PRAGMA data_version").fetchone()
            if version != self._data_version:
                self._cache.clear()
            self._data_version = version
            self._is_version_current = True
        return self._data_version

    def execute(self, sql: str, values: Any = (), /) -> sqlite3.Cursor:
        """Run a statement, unless its result is known."""
        if sql.startswith(CACHED_SELECT) and self.in_transaction:
            self.get_data_version()
            return cast(sqlite3.Cursor, self._cache.select(super().execute, sql, values))
        if sql.startswith("BEGIN"):
            self._is_version_current = False
        return self._cache.execute(super().execute, sql, values)

    def executemany(self, sql: str, rows: Any, /) -> sqlite3.Cursor:
        """Run a statement for each row of parameters."""
        try:
            return super().executemany(sql, rows)
        finally:  # afterward, because a generator of rows may run queries
            self._cache.invalidate(sql)


@lru_cache(maxsize=512)
def _list_tables(sql: str) -> frozenset[str]:
    return frozenset(re.findall(r"\b(?:FROM|JOIN|INTO|UPDATE(?: OR \w+)?)\s+(\w+)", sql))
