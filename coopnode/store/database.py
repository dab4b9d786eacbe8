"""Opening the database, its transactions, and who may use which connection.

Never waits for another process: the data folder is locked before (coopnode.folder).
The thing to understand: all writing goes through `Store.write`, which runs one function inside one
transaction on the one writer connection. Reading uses a connection of its own thread, sees the last
committed state, and never blocks the writer.
"""

from __future__ import annotations

import errno
import sqlite3
import threading
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Concatenate, ParamSpec, TypeVar

from coopnode.store import versions
from coopnode.store.accounts import Accounts
from coopnode.store.answers import Answers
from coopnode.store.archive import Archive
from coopnode.store.bodies import Bodies
from coopnode.store.book import Book
from coopnode.store.catalogue import Catalogue
from coopnode.store.feeds import Feeds
from coopnode.store.fronts import Fronts
from coopnode.store.items import Items
from coopnode.store.letters import Letters
from coopnode.store.meta import Meta
from coopnode.store.notices import Notices
from coopnode.store.peers import Peers
from coopnode.store.pending import Pending
from coopnode.store.relayed import Relayed
from coopnode.store.reorders import Reorders
from coopnode.store.rooms import Rooms
from coopnode.store.sales import Sales
from coopnode.store.sessions import Sessions
from coopnode.store.shopping import Shopping
from coopnode.store.trades import Trades
from coopnode.store.turnover import Turnover

P = ParamSpec("P")
T = TypeVar("T")

WRITER_CACHE_KB = 16_000
READER_CACHE_KB = 4_000
"""Of each reading thread. What they read most are chunks, each once: those stay in the system's cache, not in ours."""


class StoreError(Exception):
    """The database cannot be used; the message tells a person what to do."""


class DiskError(StoreError):
    """The disk takes nothing now: it is full, read-only or broken. What lies on it can be read as before.

    Or the database on another machine is away. In both cases it takes data again later.
    """


class StaleError(StoreError):
    """The database is not as this process remembers it: only a new start knows again what is there."""


class ExplainedError(sqlite3.OperationalError):
    """What an engine other than SQLite says, with the sentence for a person."""

    def __init__(self, explained: StoreError) -> None:
        super().__init__(str(explained))
        self.explained = explained


@dataclass(frozen=True)
class Tables:
    """The rooms of the database, bound to one connection."""

    connection: sqlite3.Connection
    meta: Meta
    items: Items
    catalogue: Catalogue
    book: Book
    archive: Archive
    peers: Peers
    pending: Pending
    sessions: Sessions
    shopping: Shopping
    feeds: Feeds
    reorders: Reorders
    letters: Letters
    relayed: Relayed
    trades: Trades
    turnover: Turnover
    accounts: Accounts
    fronts: Fronts
    notices: Notices
    sales: Sales
    rooms: Rooms
    answers: Answers


class Store:
    """An open database."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._write_lock = threading.Lock()
        self._local = threading.local()
        self._bodies = Bodies()
        self.version = 0
        """Goes up with each transaction that has changed anything, as soon as it can be read."""
        self.trouble = ""
        """Why the disk has taken nothing the last time, for its owner; empty when it did."""
        self.setbacks = 0
        """How often the disk has taken nothing since the start."""
        self._readers: list[sqlite3.Connection] = []
        connection = self._connect(WRITER_CACHE_KB)
        try:
            self._migrate(connection)
        except BaseException:
            connection.close()
            raise
        self._writer = bind(connection, self._bodies)

    def write(self, function: Callable[Concatenate[Tables, P], T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run *function* in one transaction; when it returns, what it wrote is on the disk.

        An exception rolls everything back and goes on to the caller. Raises StoreError when the disk is
        full or broken.
        """
        with self._write_lock:
            return self._transact(lambda: function(self._writer, *args, **kwargs))

    def write_soon(self, function: Callable[[Tables], T]) -> T:
        """Do the same without waiting for the disk: it is there with the next `write`, at the latest.

        A power cut may undo the last of such transactions, each whole; the end of the process undoes none. So it is
        for what can be fetched again, and nobody may be told of it before.
        """
        with self._write_lock:
            self._writer.connection.execute("PRAGMA synchronous = NORMAL")
            try:
                return self._transact(lambda: function(self._writer))
            finally:
                self._writer.connection.execute("PRAGMA synchronous = FULL")

    def _transact(self, work: Callable[[], T]) -> T:
        """Run *work* in one transaction of the writer; the caller holds the lock."""
        connection = self._writer.connection
        try:
            before = connection.total_changes
            connection.execute("BEGIN IMMEDIATE")
            result = work()
            connection.execute("COMMIT")
        except BaseException as error:
            if connection.in_transaction:
                with suppress(sqlite3.Error):  # a broken disk may refuse this as well; the next BEGIN would say so
                    connection.execute("ROLLBACK")
            self._writer.catalogue.forget_cached()
            self._writer.items.forget_cached()
            if isinstance(error, sqlite3.Error) or (isinstance(error, OSError) and error.errno in _TROUBLES):
                explained = explain(error, self.path)
                if isinstance(explained, (DiskError, StaleError)):
                    self.trouble, self.setbacks = str(explained), self.setbacks + 1
                raise explained from error
            raise
        if connection.total_changes != before:
            self.version, self.trouble = self.version + 1, ""
        return result

    def read(self, function: Callable[Concatenate[Tables, P], T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run *function* on this thread's reader connection, in one consistent snapshot."""
        tables: Tables | None = getattr(self._local, "tables", None)
        if tables is None:
            try:
                connection = self._connect(READER_CACHE_KB)
            except sqlite3.Error as error:
                raise explain(error, self.path) from error
            connection.execute("PRAGMA query_only = ON")
            self._readers.append(connection)
            tables = self._local.tables = bind(connection, self._bodies)
        try:
            tables.connection.execute("BEGIN")
            return function(tables, *args, **kwargs)
        except sqlite3.Error as error:
            raise explain(error, self.path) from error
        finally:
            tables.catalogue.forget_ahead()
            if tables.connection.in_transaction:
                tables.connection.execute("ROLLBACK")

    def shrink(self) -> None:
        """Give unused pages back to the machine, where they are a fair part of the file. Takes as long as a copy."""
        with self._write_lock:
            connection = self._writer.connection
            free, pages = (
                connection.execute(f"PRAGMA {name}").fetchone()[0] for name in ("freelist_count", "page_count")
            )
            if free * 4 < pages:
                return
            try:
                connection.execute("VACUUM")
                connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")
            except sqlite3.Error as error:
                raise explain(error, self.path) from error

    def renumber(self) -> None:
        """Let new rows be numbered behind those that were put here with their numbers. SQLite does so by itself."""

    def size_bytes(self) -> int:
        """Return how much disk space the database takes."""
        return sum(one.stat().st_size for one in self.path.parent.glob(self.path.name + "*"))

    def close(self) -> None:
        """Close all connections; the write-ahead log is folded into the database."""
        with self._write_lock:
            for reader in self._readers:
                reader.close()
            self._writer.connection.close()

    def _connect(self, cache_kb: int) -> sqlite3.Connection:
        return _connect(self.path, cache_kb)

    def _migrate(self, connection: sqlite3.Connection) -> None:
        _migrate(connection)


def open_store(path: Path, url: str = "") -> Store:
    """Open or create the database at *path*, or the one in PostgreSQL that *url* leads to.

    Raises StoreError with a sentence for a person.
    """
    try:
        if url:
            from coopnode.store.hub import HubStore

            return HubStore(path, url)
        return Store(path)
    except sqlite3.Error as error:
        raise explain(error, path) from error


def _connect(path: Path, cache_kb: int) -> sqlite3.Connection:
    # Connections are handed between threads of one pool; the locks above keep them to one at a time.
    connection = sqlite3.connect(path, isolation_level=None, check_same_thread=False, timeout=10)
    connection.execute("PRAGMA journal_mode = WAL")
    connection.execute("PRAGMA synchronous = FULL")
    connection.execute("PRAGMA foreign_keys = ON")
    connection.execute(f"PRAGMA cache_size = -{cache_kb}")
    connection.execute("PRAGMA temp_store = FILE")  # a large import sorts on disk, not in memory
    connection.execute("PRAGMA journal_size_limit = 67108864")
    return connection


def bind(connection: sqlite3.Connection, bodies: Bodies) -> Tables:
    """Return the tables as *connection* sees them."""
    return Tables(
        connection,
        Meta(connection),
        Items(connection),
        Catalogue(connection, bodies),
        Book(connection),
        Archive(connection),
        Peers(connection),
        Pending(connection),
        Sessions(connection),
        Shopping(connection),
        Feeds(connection),
        Reorders(connection),
        Letters(connection),
        Relayed(connection),
        Trades(connection),
        Turnover(connection),
        Accounts(connection),
        Fronts(connection),
        Notices(connection),
        Sales(connection),
        Rooms(connection),
        Answers(connection),
    )


def _migrate(connection: sqlite3.Connection) -> None:
    wrong = versions.too_late(connection)
    if wrong:
        raise StoreError(wrong)
    versions.upgrade(connection)


_TROUBLES = {
    errno.ENOSPC: "disk is full",
    errno.EDQUOT: "disk is full",
    errno.EFBIG: "disk is full",
    errno.EROFS: "readonly",
    errno.EIO: "disk I/O error",
}
"""What the system says of a disk that takes nothing, in SQLite's words: small files lie beside the database."""


def explain(error: sqlite3.Error | OSError, path: Path) -> StoreError:
    """Say to a person what has gone wrong with the database at *path*, and what to do next."""
    if isinstance(error, ExplainedError):
        return error.explained
    text = _TROUBLES.get(error.errno or 0, "") if isinstance(error, OSError) else str(error)
    if "disk is full" in text:
        return DiskError(f"The disk is full: free some space for {path.parent} and try again. Nothing was lost.")
    if "locked" in text:
        return StoreError(f"{path} is in use by another program. Stop it and try again.")
    if "malformed" in text or "not a database" in text:
        return StoreError(
            f"{path} is damaged. Stop the node and run `coopnode doctor --repair`: it takes over what can be read, "
            "and the other members' nodes have the rest."
        )
    if "readonly" in text or "unable to open" in text:
        return DiskError(f"{path} cannot be written. Check the rights of the data folder.")
    if "disk I/O error" in text:
        return DiskError(
            f"The disk fails to read or write {path}. Copy the data folder to another disk, "
            "and run `coopnode doctor` there."
        )
    return StoreError(f"The database {path} failed: {text}")
