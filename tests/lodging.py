"""`pytest --postgresql`: whichever store a test opens lives in PostgreSQL for as long as it is open.

The thing to understand: its rows move in from its file when it is opened, and back when it is closed. So a test may
copy a data folder, put an old one back or hand it to another process, and need not know the engine. Schemas are used
again and again: to make one takes longer than most tests.
"""

from __future__ import annotations

import sqlite3
from collections import deque
from contextlib import closing
from functools import cache
from itertools import count
from pathlib import Path
from typing import Any

from coopnode.store import Store, moving
from coopnode.store.dialect import COUNTED, tables
from coopnode.store.hub import HubStore
from tests import postgres

opened: list[Lodger] = []
_vacant: deque[str] = deque()
_numbers = count()


class Lodger(HubStore):
    """Stands in for `Store`."""

    def __init__(self, path: Path) -> None:
        shared = next((one._url for one in opened if one.path == path), None)
        if shared is None and path.exists():
            Store(path).close()  # upgrades it, or says what is wrong with it
        elif shared is None:
            path.write_bytes(_empty())
        super().__init__(path, shared or (_vacant.popleft() if _vacant else _new_schema()))
        opened.append(self)
        if shared is None:
            with closing(sqlite3.connect(path)) as file:
                self.write(lambda held: _copy(file, held.connection))
            self.renumber()

    def close(self) -> None:
        """Move back into the file, unless the same store is open once more."""
        if self in opened and sum(one.path == self.path for one in opened) == 1 and self.path.exists():
            with closing(sqlite3.connect(self.path)) as file, file:
                file.execute("PRAGMA synchronous = OFF")
                self.read(lambda held: _copy(held.connection, file))
        self.abandon()

    def abandon(self) -> None:
        """Close it, and keep nothing."""
        super().close()
        if self in opened:
            opened.remove(self)
            if all(one.path != self.path for one in opened):
                _vacant.append(self._url)


def _new_schema() -> str:
    return postgres.server().schema(f"lodging{next(_numbers)}")


@cache
def _empty() -> bytes:
    path = postgres.server().folder / "empty.db"
    Store(path).close()
    return path.read_bytes()


def _copy(source: Any, target: Any) -> None:
    for name in reversed(_filled(target)):
        target.execute(f"DELETE FROM {name}")
    for name in _filled(source):
        table, after = tables()[name], None
        while rows := moving._rows(source, name, table, after):
            after = rows[-1][: len(table.key)]
            target.executemany(moving._insert(name, table), moving._without_key(table, rows))
    last = source.execute("SELECT seq FROM sqlite_sequence WHERE name = ?", (COUNTED,)).fetchone()
    moving._count_on(target, 0 if last is None else last[0])


def _filled(connection: Any) -> list[str]:
    found = connection.execute("SELECT " + ", ".join(f"(SELECT 1 FROM {name} LIMIT 1)" for name in tables())).fetchone()
    return [name for name, one in zip(tables(), found, strict=True) if one]
