"""Persistence layer. The node's SQL lives here; networking, HTML and protocol decisions do not.

`open_database` returns a `Database` with one writer connection and one reader connection per thread. Writes are durable
on commit (WAL, synchronous=FULL).
"""

from coopnode.node.storage.database import (
    Database,
    RejectedValueError,
    StaleDatabaseError,
    StorageError,
    StorageUnavailableError,
    Transaction,
)
from coopnode.node.storage.engines import open_database

__all__ = [
    "Database",
    "RejectedValueError",
    "StaleDatabaseError",
    "StorageError",
    "StorageUnavailableError",
    "Transaction",
    "open_database",
]
