"""Run the migrations once per test process, and copy the result into every further new database.

The tests create thousands of databases, and copying the schema takes a tenth of the time. Databases that already have
tables are migrated as usual, and so are those of other processes.
"""

from __future__ import annotations

import sqlite3
import threading

from coopnode.node.storage import versions
from coopnode.node.storage.database import PAGE_BYTES
from coopnode.node.storage.migrations import MIGRATIONS


class SchemaTemplate:
    """Its `upgrade_schema` stands in for the one in `coopnode.node.storage.versions`."""

    def __init__(self) -> None:
        self._migrate = versions.upgrade_schema
        self._migrations = list(MIGRATIONS)
        self._lock = threading.Lock()
        self._template = sqlite3.connect(":memory:", isolation_level=None, check_same_thread=False)
        self._template.execute(f"PRAGMA page_size = {PAGE_BYTES}")

    def upgrade_schema(self, connection: sqlite3.Connection) -> None:
        """Give a new database the current schema, or migrate an existing one."""
        if not _is_empty(connection) or self._migrations != MIGRATIONS:
            self._migrate(connection)
            return
        with self._lock:
            if _is_empty(self._template):
                self._migrate(self._template)
            self._template.backup(connection)

    def close(self) -> None:
        """Discard the template."""
        self._template.close()


def _is_empty(connection: sqlite3.Connection) -> bool:
    return connection.execute("SELECT 1 FROM sqlite_master LIMIT 1").fetchone() is None
