"""The columns and keys of all tables, derived from the migrations."""

from __future__ import annotations

import sqlite3
from functools import cache
from typing import Any

from msgspec import Struct

from coopnode.node.storage.migrations import NewerMigrations, build_migrations
from coopnode.node.storage.versions import list_applied_migrations, list_newer_migrations

ROWID = "rowid"
POSTGRES_TYPES = {"INTEGER": "BIGINT", "BLOB": "BYTEA"}


class TableLayout(Struct, frozen=True):
    """The columns and keys of a table."""

    columns: tuple[str, ...]
    order_key: tuple[str, ...]
    """The columns that order the rows: the primary key or `rowid`."""
    primary_key: tuple[str, ...]
    """The primary key columns."""
    types: dict[str, str]
    """PostgreSQL type of each column."""
    auto_column: str | None
    """The auto-incrementing column, or None if keys are supplied by the caller."""


@cache
def get_table_layouts(applied: tuple[str, ...] | None = None, newer: NewerMigrations = ()) -> dict[str, TableLayout]:
    """Return all tables in creation order, optionally as they are after only the *applied* migrations."""
    from coopnode.node.storage._sqlite_utils import Database

    scratch: Any = Database(memory=True)
    build_migrations(applied, newer).apply(scratch)
    layouts = {}
    for name, sql in scratch.execute(
        "SELECT name, sql FROM sqlite_master WHERE type = 'table' AND name NOT LIKE '%sqlite_%' ORDER BY rowid"
    ).fetchall():
        columns = scratch.execute("SELECT name, pk, type FROM pragma_table_info(?)", (name,)).fetchall()
        primary_key = tuple(row[0] for row in sorted(columns, key=lambda row: row[1]) if row[1])
        key = (ROWID,) if has_implicit_rowid(sql) else primary_key
        auto_column = next((column for column, _, kind in columns if kind == "INTEGER" and key == (column,)), None)
        types = {column: POSTGRES_TYPES.get(kind, kind) for column, _, kind in columns}
        layouts[name] = TableLayout(tuple(row[0] for row in columns), key, primary_key, types, auto_column)
    scratch.close()
    return layouts


def read_table_layouts(connection: sqlite3.Connection) -> dict[str, TableLayout]:
    """Return the tables that a database has, including the tables and columns that a later version has added."""
    return get_table_layouts(list_applied_migrations(connection), list_newer_migrations(connection))


def has_implicit_rowid(sql: str) -> bool:
    """Return whether a table relies on SQLite's hidden rowid, having no INTEGER PRIMARY KEY column that aliases it."""
    return "WITHOUT ROWID" not in sql and "INTEGER PRIMARY KEY" not in sql
