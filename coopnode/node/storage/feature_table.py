"""The base class for the table accessors of shop features and modules."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Sequence
from typing import Any

from coopnode.common.features import find_owner
from coopnode.node.storage.database import Transaction
from coopnode.node.storage.table import Table


class FeatureTable(Table):
    """Access to a feature's tables, through `tx.table(TheTable)`.

    Inserting a row enables the table's module, if any, so that no hook or erasure can miss its data.
    """

    def __init__(self, tx: Transaction) -> None:
        super().__init__(tx.connection)
        self._module = find_owner(type(self))
        self._states = tx.modules
        self._jobs = tx.jobs

    def _execute(self, sql: str, values: Any = ()) -> sqlite3.Cursor:
        cursor = self._db.execute(sql, values)
        # Returned rows are counted only once they are fetched.
        if self._module and sql.startswith("INSERT") and (cursor.rowcount or "RETURNING" in sql):
            self._states.enable(self._module)
        return cursor

    def _execute_many(self, sql: str, rows: Iterable[Sequence[Any]]) -> None:
        changes_before = self._db.total_changes
        self._db.executemany(sql, rows)
        if self._module and sql.startswith("INSERT") and self._db.total_changes != changes_before:
            self._states.enable(self._module)
