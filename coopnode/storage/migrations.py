"""Schema migrations.

Never edit a released migration; append a new one. Function names are recorded in the database and must not change.
"""

from __future__ import annotations

import re
from binascii import crc32
from collections.abc import Callable
from typing import Any

from coopnode.common.lazy_imports import lazy_imports
from coopnode.storage.initial_schema import INITIAL_SCHEMA_SQL

with lazy_imports():
    from coopnode.storage import _sqlite_utils

MIGRATION_SET = "coopnode"


def v001_baseline(db: Any) -> None:
    """Create the baseline schema."""
    _execute_statements(db, INITIAL_SCHEMA_SQL)


# The baseline changes between releases, so its recorded name includes a fingerprint of the SQL without comments.
v001_baseline.__name__ += f"_{crc32(''.join(re.sub('--.*', '', INITIAL_SCHEMA_SQL).split()).encode()):08x}"

MIGRATIONS: list[Callable[[Any], None]] = [v001_baseline]
"""All migrations, in order. Listing them needs no sqlite-utils, so a node with a current schema never imports it."""


def build_migrations() -> _sqlite_utils.Migrations:
    """Return the migrations as a set that sqlite-utils can apply."""
    migrations = _sqlite_utils.Migrations(MIGRATION_SET)
    for migration in MIGRATIONS:
        migrations()(migration)
    return migrations


def _execute_statements(db: Any, statements: str) -> None:
    """Execute statements one by one, because executescript would commit the migration's transaction."""
    for statement in statements.split(";"):
        if statement.strip():
            db.execute(statement)
