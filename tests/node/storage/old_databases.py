"""Databases with an earlier schema, and an upgrade that is killed halfway."""

from __future__ import annotations

import sqlite3
from pathlib import Path
from typing import Any

from coopnode.node.storage._sqlite_utils import Database
from coopnode.node.storage.migrations import build_migrations
from tests.support.migrations import FIRST_PENDING_MIGRATION

ROOT = Path(__file__).resolve().parents[3]
KILLED_MIGRATION_SCRIPT = """
import os, signal, sys
from pathlib import Path
from coopnode.node.storage import open_database
from coopnode.node.storage.migrations import MIGRATION_SET, MIGRATIONS, build_migrations
from tests.support.migrations import pending_migrations

def v999_is_killed(db):
    if not getattr(db, "memory", False):  # not the scratch database from which table layouts are derived
        os.kill(os.getpid(), signal.SIGKILL)

with pending_migrations():
    MIGRATIONS.append(v999_is_killed)
    open_database(Path(sys.argv[1]), *sys.argv[2:])
"""


def create_old_database(path: Path) -> list[str]:
    """Create a database with an older schema and return its applied migrations."""
    db: Any = Database(path)
    build_migrations().apply(db, stop_before=FIRST_PENDING_MIGRATION)
    db.conn.execute("INSERT INTO meta (name, value) VALUES ('kept', x'01')")
    db.conn.commit()
    db.conn.close()
    return read_applied_migrations(path)


def read_applied_migrations(path: Path) -> list[str]:
    connection = sqlite3.connect(path)
    try:
        return [row[0] for row in connection.execute("SELECT name FROM _sqlite_migrations")]
    finally:
        connection.close()
