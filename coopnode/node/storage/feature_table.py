"""The base class for the table accessors of shop features and modules."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import Any

from coopnode.common.features import find_owner
from coopnode.node.storage.database import Transaction
from coopnode.node.storage.table import Table

_COMMENT_OR_LITERAL = re.compile(r"--[^\n]*|/\*.*?\*/|'[^']*'", re.DOTALL)


class FeatureTable(Table):
    """Access to a feature's tables, through `tx.table(TheTable)`.

    Inserting a row enables the table's module, if any, so that its hooks look after the row. Updating and
    deleting do not, because they also happen to the data of a module that is switched off.
    """

    def __init__(self, tx: Transaction) -> None:
        super().__init__(tx.connection)
        self._module = find_owner(type(self))
        self._states = tx.modules
        self._jobs = tx.jobs

    def _execute(self, sql: str, values: Any = ()) -> sqlite3.Cursor:
        if self._module is None or not _is_insert(sql):
            return self._db.execute(sql, values)
        changes_before = self._db.total_changes
        cursor = self._db.execute(sql, values)
        # Returned rows are counted only once they are fetched.
        if self._db.total_changes != changes_before or "RETURNING" in sql.upper():
            self._states.enable(self._module)
        return cursor

    def _execute_many(self, sql: str, rows: Iterable[Sequence[Any]]) -> None:
        changes_before = self._db.total_changes
        self._db.executemany(sql, rows)
        if self._module and self._db.total_changes != changes_before and _is_insert(sql):
            self._states.enable(self._module)


@lru_cache(maxsize=256)
def _is_insert(sql: str) -> bool:
    """Return whether a statement can add rows. However it begins, it then has the reserved word INTO."""
    return re.search(r"\bINTO\b", _COMMENT_OR_LITERAL.sub(" ", sql), re.IGNORECASE) is not None
