"""The base class for a module's table accessors."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Any

from coopnode.common.features import Module, find_owner

if TYPE_CHECKING:
    from coopnode.storage.database import Transaction


class ModuleTable:
    """Access to tables of a module, through `tx.table(TheTable)`. Inserting a row enables the module."""

    def __init__(self, tx: Transaction) -> None:
        module = find_owner(type(self))
        assert module is not None, "the base's tables are attributes of Transaction"
        self._db, self._jobs = _EnablingConnection(tx, module), tx.jobs


class _EnablingConnection:
    """Enables a module with its first row, so that no hook or erasure can miss its data."""

    def __init__(self, tx: Transaction, module: Module) -> None:
        self._tx, self._module = tx, module

    def execute(self, sql: str, values: Any = ()) -> sqlite3.Cursor:
        cursor = self._tx.connection.execute(sql, values)
        if sql.startswith("INSERT") and (cursor.rowcount or "RETURNING" in sql):  # counted only once fetched
            self._tx.modules.enable(self._module)
        return cursor

    def executemany(self, sql: str, rows: Iterable[Sequence[Any]]) -> None:
        changes_before = self._tx.connection.total_changes
        self._tx.connection.executemany(sql, rows)
        if sql.startswith("INSERT") and self._tx.connection.total_changes != changes_before:
            self._tx.modules.enable(self._module)
