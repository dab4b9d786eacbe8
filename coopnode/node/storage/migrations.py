"""Schema migrations.

Never edit a released migration; append a new one. Their names are recorded in the database and must not change.
A module's migrations are the SQL files in its `migrations/`. They run whether or not it is enabled, so that all
backups have one shape.

A migration must be *additive*, so that the previous version can run on its result. The database keeps the definitions
that such a migration made. An older version thereby knows that it is safe, and can copy tables that it does not know.
"""

from __future__ import annotations

import re
from binascii import crc32
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from coopnode.common.features import get_modules
from coopnode.node.storage.initial_schema import INITIAL_SCHEMA_SQL
from coopnode.node.storage.tables.backup_blobs import BACKUP_BLOBS_SCHEMA_SQL
from coopnode.node.storage.tables.own_heads import OWN_HEADS_SCHEMA_SQL

if TYPE_CHECKING:
    from coopnode.node.storage import _sqlite_utils

MIGRATION_SET = "coopnode"
DEFINITIONS_TABLE = "_sqlite_migration_definitions"
NewerMigrations = tuple[tuple[str, str], ...]
"""The name and CREATE statements of each additive migration that only a later version has, in order."""


def is_additive(sql: str) -> bool:
    """Return whether a migration, without comments, changes nothing for code that does not know it.

    It may create tables, fill them from others and add indexes. It may not constrain an existing table, or add a column
    to one, because rows are read and written by position.
    """
    created = set[str]()
    affected = set(re.findall(r"(?i)\bREFERENCES\W+(\w+)", sql))
    for statement in filter(None, (" ".join(part.split()) for part in sql.split(";"))):
        if match := re.match(r"CREATE TABLE (\w+) \(", statement):
            created.add(match[1])
        elif match := re.match(r"CREATE UNIQUE INDEX \w+ ON (\w+)|INSERT INTO (\w+) .*SELECT .* FROM ", statement):
            affected.add(match[1] or match[2])
        elif not statement.startswith("CREATE INDEX "):
            return False
    return affected <= created


def _create_migration(name: str, sql: str) -> Callable[[Any], None]:
    """Return a migration whose recorded name ends in a fingerprint, so that an edited one is recognized."""
    sql = re.sub("--.*", "", sql)
    return _create_named_migration(f"{name}_{crc32(''.join(sql.split()).encode()):08x}", sql)


def _create_named_migration(name: str, sql: str) -> Callable[[Any], None]:
    def migrate(db: Any) -> None:
        _execute_statements(db, sql)
        if not name.startswith("v001_baseline") and is_additive(sql):
            definitions = ";".join(part for part in sql.split(";") if part.lstrip().startswith("CREATE"))
            db.execute(f"INSERT INTO {DEFINITIONS_TABLE} VALUES (?, ?)", (name, definitions))

    migrate.__name__ = name
    return migrate


MIGRATIONS = [
    _create_migration("v001_baseline", INITIAL_SCHEMA_SQL),
    _create_migration("v002_own_heads", OWN_HEADS_SCHEMA_SQL),
    _create_migration("v003_backup_blobs", BACKUP_BLOBS_SCHEMA_SQL),
    *(
        _create_migration(f"{name}.{path.stem}", path.read_text("utf-8"))
        for name, module in get_modules().items()
        for path in sorted(module.directory.glob("migrations/*.sql"))
    ),
]
"""All migrations, in order. Listing them needs no sqlite-utils, so a node with a current schema never imports it."""


def build_migrations(names: frozenset[str] | None = None, newer: NewerMigrations = ()) -> _sqlite_utils.Migrations:
    """Return all migrations, or those with these *names*, as a set that sqlite-utils can apply."""
    from coopnode.node.storage import _sqlite_utils

    migrations = _sqlite_utils.Migrations(MIGRATION_SET)
    for migration in (*MIGRATIONS, *(_create_named_migration(name, sql) for name, sql in newer)):
        if names is None or migration.__name__ in names:
            migrations()(migration)
    return migrations


def _execute_statements(db: Any, statements: str) -> None:
    """Execute statements one by one, because executescript would commit the migration's transaction."""
    for statement in statements.split(";"):
        if statement.strip():
            db.execute(statement)
