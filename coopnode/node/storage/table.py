"""The base class of table accessors."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, TypeVar

RowT = TypeVar("RowT")


class Table:
    """Runs SQL on one connection. A *row_type* is called with a row's columns, so `int` suits a single column."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._db = connection

    def _execute(self, sql: str, values: Any = ()) -> sqlite3.Cursor:
        return self._db.execute(sql, values)

    def _execute_many(self, sql: str, rows: Iterable[Sequence[Any]]) -> None:
        self._db.executemany(sql, rows)

    def _get(self, row_type: Callable[..., RowT], sql: str, values: Any = ()) -> RowT | None:
        """Return the first row of a query, or None."""
        row = self._db.execute(sql, values).fetchone()
        return None if row is None else row_type(*row)

    def _get_int(self, sql: str, values: Any = ()) -> int:
        """Return the result of an aggregate such as `count(*)`, which must not be NULL."""
        return int(self._db.execute(sql, values).fetchone()[0])

    def _list(self, row_type: Callable[..., RowT], sql: str, values: Any = ()) -> list[RowT]:
        return [row_type(*row) for row in self._db.execute(sql, values)]

    def _exists(self, sql: str, values: Any = ()) -> bool:
        return self._db.execute(sql, values).fetchone() is not None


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
