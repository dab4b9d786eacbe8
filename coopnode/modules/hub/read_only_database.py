"""A worker's view of its node's database."""

from __future__ import annotations

import sqlite3
import threading
from typing import NoReturn

from coopnode.node.storage import Database, StorageError, StorageUnavailableError, versions
from coopnode.node.storage.database import translate_errors

CHANGE_POLL_INTERVAL_S = 0.1
"""SQLite cannot notify another process of a commit."""


class ReadOnlyDatabase(Database):
    """A database that another process writes and migrates. A write here raises StorageUnavailableError."""

    _seen_data_version: int | None = None

    def check_version(self, connection: sqlite3.Connection) -> None:
        """Raise StorageError unless this version of coopnode can read the schema without migrating it."""
        if versions.needs_upgrade(connection) or versions.describe_incompatible_schema(connection):
            raise StorageError("The node runs another version of coopnode than its worker. Restart the node.")

    def wait_for_change(self, seconds: float) -> bool:
        """Wait for a write by the node and return whether one may have occurred.

        Not thread-safe. Raises StorageError.
        """
        for _ in range(1 + int(seconds / CHANGE_POLL_INTERVAL_S)):
            with translate_errors(self.path):
                (version,) = self._writer.connection.execute("PRAGMA data_version").fetchone()
            if version != self._seen_data_version:
                self._seen_data_version = version
                return True
            threading.Event().wait(CHANGE_POLL_INTERVAL_S)
        return False

    def _migrate(self, connection: sqlite3.Connection) -> None:
        connection.execute("PRAGMA query_only = ON")
        self.check_version(connection)

    def _run_transaction(self, *_args: object, **_kwargs: object) -> NoReturn:
        # The indexer tries to record invalid listings, and carries on after this error. The node records them too.
        raise StorageUnavailableError("A worker cannot write to the node's database.")
