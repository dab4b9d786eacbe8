"""Opens a database with the configured engine, SQLite or PostgreSQL."""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, closing, contextmanager
from pathlib import Path
from typing import NamedTuple

from coopnode.common.features import Providers
from coopnode.node.storage import database
from coopnode.node.storage.database import Transaction, translate_errors
from coopnode.node.storage.trie.chunk_cache import ChunkCache


class StorageEngine(NamedTuple):
    """Opens databases on a server, by URL."""

    open: Callable[[Path, str], database.Database]
    open_read_only: Callable[[str], AbstractContextManager[Transaction]]


_ENGINES = Providers[StorageEngine]("storage_engine")
"""Stores the database in another system than SQLite."""


def _load_server_engine() -> StorageEngine:
    engine = _ENGINES.find("postgresql")
    if engine is None:
        raise database.StorageError("`database_url` is set, but this installation lacks PostgreSQL support. Reinstall.")
    return engine


def open_database(path: Path, url: str = "") -> database.Database:
    """Open or create the SQLite database at *path*, or the PostgreSQL database at *url*. Raises StorageError."""
    with translate_errors(path):
        return _load_server_engine().open(path, url) if url else database.Database(path)


@contextmanager
def open_read_only(path: Path, url: str = "", *, ignore_schema_errors: bool = False) -> Iterator[Transaction]:
    """Open a read-only snapshot of a database, even if it is in use. With *url*, open the PostgreSQL one instead.

    *ignore_schema_errors* skips tables whose schema is corrupt. Raises StorageError.
    """
    if url:
        with _load_server_engine().open_read_only(url) as tx:
            yield tx
        return
    # SQLite would try to create a WAL file. In a read-only directory nothing can change, so open it as immutable.
    uri_options = "" if os.access(path.parent, os.W_OK) else "&immutable=1"
    uri = f"{path.resolve().as_uri()}?mode=ro{uri_options}"
    with translate_errors(path), closing(sqlite3.connect(uri, uri=True, isolation_level=None)) as connection:
        if ignore_schema_errors:
            connection.execute("PRAGMA writable_schema = ON")  # The connection is still read-only.
        connection.execute("BEGIN")
        connection.execute("SELECT count(*) FROM sqlite_master").fetchone()
        yield Transaction(connection, ChunkCache())
