"""Schema migrations.

Never edit a released migration; append a new one. Their names are recorded in the database and must not change.
The migrations of a shop feature or a module are the SQL files in its `migrations/`. A module's run whether or not it is
enabled, so that all backups have one shape.

A migration must be *additive*, so that the previous version can run on its result. The database keeps the definitions
that such a migration made. An older version thereby knows that it is safe, and can copy what it does not know.
"""

from __future__ import annotations

import re
import sqlite3
from binascii import crc32
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import coopnode
from coopnode.common.features import get_modules
from coopnode.node.storage.initial_schema import INITIAL_SCHEMA_SQL
from coopnode.node.storage.tables.backup_blobs import BACKUP_BLOBS_SCHEMA_SQL
from coopnode.node.storage.tables.own_heads import OWN_HEADS_SCHEMA_SQL
from coopnode.node.storage.tables.stock_movements import STOCK_MOVEMENTS_SCHEMA_SQL

if TYPE_CHECKING:
    from coopnode.node.storage import _sqlite_utils

MIGRATION_SET = "coopnode"
DEFINITIONS_TABLE = "_sqlite_migration_definitions"
NewerMigrations = tuple[tuple[str, str], ...]
"""The name and definitions of each additive migration that only a later version has, in order."""
_ADD_COLUMN = re.compile(
    r"ALTER TABLE \w+ ADD (COLUMN )?"
    r"(?!(?i:rowid)\b)\w+ (INTEGER|TEXT|BLOB)"  # A column named rowid would hide the real one.
    r"( DEFAULT NULL|( NOT NULL)? DEFAULT (-?\d+|x?'[^']*')( NOT NULL)?)?"
)


def is_additive(sql: str) -> bool:
    """Return whether a migration, without comments, changes nothing for code that does not know it.

    It may create tables, fill them from others, add indexes, and add columns whose default is a constant or NULL. It
    may not constrain an existing table.
    """
    created = set[str]()
    affected = set(re.findall(r"(?i)\bREFERENCES\W+(\w+)", sql))
    for statement in filter(None, (" ".join(part.split()) for part in sql.split(";"))):
        if match := re.match(r"CREATE TABLE (\w+) \(", statement):
            created.add(match[1])
        elif match := re.match(r"CREATE UNIQUE INDEX \w+ ON (\w+)|INSERT INTO (\w+) .*SELECT .* FROM ", statement):
            affected.add(match[1] or match[2])
        elif not statement.startswith("CREATE INDEX ") and not _ADD_COLUMN.fullmatch(statement):
            return False
    return affected <= created


def _create_migration(name: str, sql: str) -> Callable[[Any], None]:
    """Return a migration whose recorded name ends in a fingerprint, so that an edited one is recognized."""
    sql = re.sub("--.*", "", sql)
    return create_named_migration(f"{name}_{crc32(''.join(sql.split()).encode()):08x}", sql)


def create_named_migration(name: str, sql: str) -> Callable[[Any], None]:
    """Return the function that runs *sql* on a connection, and keeps its definitions if it is additive."""

    def migrate(db: Any) -> None:
        try:
            _execute_statements(db, sql)
        except sqlite3.Error as error:
            error.add_note(f"(in migration {name})")
            raise
        if not name.startswith("v001_baseline") and is_additive(sql):
            definitions = ";".join(part for part in sql.split(";") if part.lstrip().startswith(("CREATE", "ALTER")))
            db.execute(f"INSERT INTO {DEFINITIONS_TABLE} (name, statements) VALUES (?, ?)", (name, definitions))

    migrate.__name__ = name
    return migrate


def _load_feature_migrations() -> Iterator[Callable[[Any], None]]:
    """Yield the migrations of the shop features, and then those of the modules."""
    shop_features = sorted(Path(coopnode.__file__).parent.glob("shop/*/"))
    modules = [module.directory for module in get_modules().values()]
    for directory in shop_features + modules:
        for path in sorted(directory.glob("migrations/*.sql")):
            yield _create_migration(f"{directory.name}.{path.stem}", path.read_text("utf-8"))


MIGRATIONS = [
    _create_migration("v001_baseline", INITIAL_SCHEMA_SQL),
    _create_migration("v002_own_heads", OWN_HEADS_SCHEMA_SQL),
    _create_migration("v003_backup_blobs", BACKUP_BLOBS_SCHEMA_SQL),
    _create_migration("v004_stock_movements", STOCK_MOVEMENTS_SCHEMA_SQL),
    *_load_feature_migrations(),
]
"""All migrations, in order. Listing them needs no sqlite-utils, so a node with a current schema never imports it."""


def build_migrations(names: Sequence[str] | None = None, newer: NewerMigrations = ()) -> _sqlite_utils.Migrations:
    """Return all migrations, or those with these *names* in that order, as a set that sqlite-utils can apply."""
    from coopnode.node.storage import _sqlite_utils

    available = {migration.__name__: migration for migration in MIGRATIONS}
    available |= {name: create_named_migration(name, sql) for name, sql in newer}
    migrations = _sqlite_utils.Migrations(MIGRATION_SET)
    for name in available if names is None else names:
        if name in available:
            migrations()(available[name])
    return migrations


def _execute_statements(db: Any, statements: str) -> None:
    """Execute statements one by one, because executescript would commit the migration's transaction."""
    for statement in statements.split(";"):
        if statement.strip():
            db.execute(statement)
