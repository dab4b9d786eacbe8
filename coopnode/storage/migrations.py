"""Schema migrations.

Never edit a released migration; append a new one. Their names are recorded in the database and must not change.
A module's migrations are the SQL files in its `migrations/`. They run whether or not it is enabled, so that all
backups have one shape.
"""

from __future__ import annotations

import re
from binascii import crc32
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from coopnode.common.features import get_modules
from coopnode.storage.initial_schema import INITIAL_SCHEMA_SQL

if TYPE_CHECKING:
    from coopnode.storage import _sqlite_utils

MIGRATION_SET = "coopnode"


def _create_migration(name: str, sql: str) -> Callable[[Any], None]:
    """Return a migration whose recorded name ends in a fingerprint, so that an edited one is recognized."""
    sql = re.sub("--.*", "", sql)

    def migrate(db: Any) -> None:
        _execute_statements(db, sql)

    migrate.__name__ = f"{name}_{crc32(''.join(sql.split()).encode()):08x}"
    return migrate


MIGRATIONS = [
    _create_migration("v001_baseline", INITIAL_SCHEMA_SQL),
    *(
        _create_migration(f"{name}.{path.stem}", path.read_text("utf-8"))
        for name, module in get_modules().items()
        for path in sorted(module.directory.glob("migrations/*.sql"))
    ),
]
"""All migrations, in order. Listing them needs no sqlite-utils, so a node with a current schema never imports it."""


def build_migrations(names: frozenset[str] | None = None) -> _sqlite_utils.Migrations:
    """Return all migrations, or those with these *names*, as a set that sqlite-utils can apply."""
    from coopnode.storage import _sqlite_utils

    migrations = _sqlite_utils.Migrations(MIGRATION_SET)
    for migration in MIGRATIONS:
        if names is None or migration.__name__ in names:
            migrations()(migration)
    return migrations


def _execute_statements(db: Any, statements: str) -> None:
    """Execute statements one by one, because executescript would commit the migration's transaction."""
    for statement in statements.split(";"):
        if statement.strip():
            db.execute(statement)
