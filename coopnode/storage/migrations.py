"""Schema migrations.

Never edit a released migration; append a new one. Function names are recorded in the database and must not change.
"""

from __future__ import annotations

from typing import Any

from coopnode.storage._sqlite_utils import Migrations
from coopnode.storage.initial_schema import INITIAL_SCHEMA_SQL

migrations = Migrations("coopnode")


@migrations()
def v001_baseline(db: Any) -> None:
    """Create the baseline schema."""
    _execute_statements(db, INITIAL_SCHEMA_SQL)


def _execute_statements(db: Any, statements: str) -> None:
    """Execute statements one by one, because executescript would commit the migration's transaction."""
    for statement in statements.split(";"):
        if statement.strip():
            db.execute(statement)
