"""The base class for a module's table accessors."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Sequence
from typing import Any

from coopnode.common.features import find_owner
from coopnode.storage.database import Transaction
from coopnode.storage.table import Table


class ModuleTable(Table):
    """Access to tables of a module, through `tx.table(TheTable)`.

    Inserting a row enables the module, so that no hook or erasure can miss its data.
    """

    def __init__(self, tx: Transaction) -> None:
        module = find_owner(type(self))
        assert module is not None, "the base's tables are attributes of Transaction"
        super().__init__(tx.connection)
        self._module, self._states, self._jobs = module, tx.modules, tx.jobs

    def _execute(self, sql: str, values: Any = ()) -> sqlite3.Cursor:
        cursor = self._db.execute(sql, values)
        if sql.startswith("INSERT") and (cursor.rowcount or "RETURNING" in sql):  # counted only once fetched
            self._states.enable(self._module)
        return cursor

    def _execute_many(self, sql: str, rows: Iterable[Sequence[Any]]) -> None:
        changes_before = self._db.total_changes
        self._db.executemany(sql, rows)
        if sql.startswith("INSERT") and self._db.total_changes != changes_before:
            self._states.enable(self._module)
