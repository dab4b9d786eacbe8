"""Database connections and transactions.

All writes go through `Database.write`, which runs a function in one transaction on the single writer connection. Reads
use a per-thread connection, see the last committed state and never block the writer. The caller locks the data
directory first, so there is no contention between processes.
"""

from __future__ import annotations

import errno
import shutil
import sqlite3
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Any, Concatenate, ParamSpec, TypeVar, cast

from coopnode.common.data_dir import fsync_path
from coopnode.node.storage import versions
from coopnode.node.storage.change_log import SYNC_COUNT_KEY, ChangeLog
from coopnode.node.storage.meta import MetaTable
from coopnode.node.storage.module_states import ModuleStateTable
from coopnode.node.storage.post_commit import PostCommit
from coopnode.node.storage.query_cache import CachingConnection
from coopnode.node.storage.tables.audit_log import AuditLogTable
from coopnode.node.storage.tables.blocks import BlockTable
from coopnode.node.storage.tables.catalogs import CatalogTable
from coopnode.node.storage.tables.gossip_items import GossipItemTable
from coopnode.node.storage.tables.imports import ImportTable
from coopnode.node.storage.tables.inventory import InventoryTable
from coopnode.node.storage.tables.jobs import JobTable
from coopnode.node.storage.tables.messages import MessageTable
from coopnode.node.storage.tables.own_heads import OwnHeadTable
from coopnode.node.storage.tables.peers import PeerTable
from coopnode.node.storage.tables.pending_edits import PendingEditTable
from coopnode.node.storage.tables.places import PlaceTable
from coopnode.node.storage.tables.poll_archive import PollArchiveTable
from coopnode.node.storage.tables.predecessors import PredecessorTable
from coopnode.node.storage.tables.relay import RelayTable
from coopnode.node.storage.tables.stock_movements import StockMovementTable
from coopnode.node.storage.trie.chunk_cache import ChunkCache, MissingChunkBodyError

P = ParamSpec("P")
T = TypeVar("T")

BUSY_TIMEOUT_S = 10
MAX_PAUSE_S = 0.02
MAX_READ_ATTEMPTS = 3
PAGE_BYTES = 1_024
"""A sale anywhere in the co-op changes a dozen tables and indexes, and each costs a whole page in the log."""
CHECKPOINT_BYTES = 4_096_000
"""The size of the write-ahead log at which it is copied into the database. SQLite's default, for its default pages."""
WRITER_CACHE_KB = 16_000
READER_CACHE_KB = 4_000
"""Page cache per reader thread. Small, because readers mostly read each chunk once and the OS caches those."""


class StorageError(Exception):
    """The database cannot be used. The message tells the operator what to do."""


class StorageUnavailableError(StorageError):
    """Writes fail temporarily: the disk is full, read-only or failing, or the database server is unreachable.

    Data on a local disk remains readable.
    """


class StaleDatabaseError(StorageError):
    """The database no longer matches this process's in-memory state. The node must restart."""


class IncompatibleSchemaError(StorageError):
    """The database is intact, but was written by a version of coopnode whose schema this one cannot use."""


class RejectedValueError(Exception):
    """The database refused a statement because of its values, as with a violated constraint or an overflow.

    Not a `StorageError`: the database still works, so only the request or item that supplied the values fails.
    """


class WrappedStorageError(sqlite3.OperationalError):
    """Wraps an error from another backend as a sqlite3 exception."""

    def __init__(self, storage_error: StorageError | RejectedValueError) -> None:
        super().__init__(str(storage_error))
        self.storage_error = storage_error


class Transaction:
    """The table accessors of one connection, passed to the functions run by `Database.read` and `Database.write`."""

    def __init__(self, connection: sqlite3.Connection, chunk_cache: ChunkCache) -> None:
        self.connection = connection
        self.meta = MetaTable(connection)
        self.modules = ModuleStateTable(connection)
        self.gossip_items = GossipItemTable(connection)
        self.catalogs = CatalogTable(connection, chunk_cache)
        self.blocks = BlockTable(connection)
        self.poll_archive = PollArchiveTable(connection)
        self.predecessors = PredecessorTable(connection)
        self.peers = PeerTable(connection)
        self.places = PlaceTable(connection)
        self.own_heads = OwnHeadTable(connection)
        self.pending_edits = PendingEditTable(connection)
        self.stock_movements = StockMovementTable(connection)
        self.inventory = InventoryTable(connection)
        self.imports = ImportTable(connection)
        self.audit_log = AuditLogTable(connection)
        self.messages = MessageTable(connection)
        self.relay = RelayTable(connection)
        self.jobs = JobTable(connection)
        self.is_quiet = False
        """Set it in a write that concerns no background task, so that the commit wakes none."""
        self._tables: dict[object, Any] = {}
        self._post_commits = [PostCommit()]
        """One for the transaction and one for each open savepoint."""

    def table(self, table_type: Callable[[Transaction], T]) -> T:
        """Return the accessor of a shop feature's or a module's tables, a `FeatureTable`."""
        table: T = self._tables.get(table_type) or self._tables.setdefault(table_type, table_type(self))
        return table

    @property
    def post_commit(self) -> PostCommit:
        """Collects the work to do once this write transaction has committed. A rollback discards it."""
        return self._post_commits[-1]

    def take_post_commit(self) -> PostCommit:
        """Return the work collected so far and start over. Call it outside of savepoints."""
        collected = self._post_commits[0]
        self._post_commits[:] = [PostCommit()]
        return collected

    def begin_savepoint(self) -> None:
        """Start a part of a write transaction that can be undone on its own. Savepoints nest."""
        self.connection.execute("SAVEPOINT item")
        self._post_commits.append(PostCommit())

    def end_savepoint(self, *, roll_back: bool) -> None:
        """Keep or undo the writes and the follow-up work since the matching `begin_savepoint`."""
        collected = self._post_commits.pop()
        if roll_back:
            self.connection.execute("ROLLBACK TO item")
            self.catalogs.clear_cache()
            self.gossip_items.clear_cache()
            self.modules.clear_cache()
        else:
            self.post_commit.merge(collected)
        self.connection.execute("RELEASE item")


class Database:
    """An open SQLite database."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._write_lock = threading.Lock()
        self._local = threading.local()
        self._busy_threads: set[int] = set()
        self._idle = threading.Condition()
        self._chunk_cache = ChunkCache()
        self.version = 0
        """Incremented after each commit that changed any rows."""
        self.has_unsynced_commits = False
        """Whether a power failure could undo something that readers see."""
        self.write_error = ""
        """Operator-facing reason for the last storage failure on write. Cleared by the next successful change."""
        self.write_failures = 0
        """Number of writes that failed because of a storage failure since startup."""
        self.on_change: Callable[[], object] = lambda: None
        """Called on the writing thread after a `write` that changed any rows, and after a storage failure."""
        self.on_jobs_queued: Callable[[], object] = lambda: None
        """Called on the writing thread after a commit that queued a job."""
        self._readers: list[sqlite3.Connection] = []
        connection = self._connect(WRITER_CACHE_KB)
        try:
            self._migrate(connection)
        except BaseException:
            connection.close()
            raise
        self._writer = Transaction(connection, self._chunk_cache)

    def write(self, function: Callable[Concatenate[Transaction, P], T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run *function* in a transaction that is durable when this returns.

        Any exception rolls the transaction back and propagates. Raises StorageError if the disk is full or failing.
        """
        with self._write_lock:
            version = self.version
            self._writer.is_quiet = False
            result = self._run_transaction(lambda: function(self._writer, *args, **kwargs))
            if self.version != version and not self._writer.is_quiet:
                self.on_change()
            return result

    def write_unsynced(self, function: Callable[[Transaction], T]) -> T:
        """Like `write`, but without fsync. The data becomes durable with the next `write` at the latest.

        A power failure may undo whole transactions; a process crash does not. Use it only for data that can be fetched
        again and has not been acknowledged.
        """
        with self._write_lock:
            self._writer.connection.execute("PRAGMA synchronous = NORMAL")
            try:
                return self._run_transaction(lambda: function(self._writer), is_synced=False)
            finally:
                self._writer.connection.execute("PRAGMA synchronous = FULL")

    def sync(self) -> None:
        """Make the commits of `write_unsynced` durable. Call it before anything outside the database refers to them."""
        if not self.has_unsynced_commits:
            return
        meta = self._writer.meta
        with self._write_lock:
            # There is no statement for this, and a commit that changes no byte is not synced.
            self._run_transaction(lambda: meta.set_int(SYNC_COUNT_KEY, meta.get_int(SYNC_COUNT_KEY) + 1))
            self.has_unsynced_commits = False

    def _run_transaction(self, work: Callable[[], T], *, is_synced: bool = True) -> T:
        """Run *work* in a write transaction. The caller must hold the write lock."""
        connection = self._writer.connection
        try:
            self._busy_threads.add(threading.get_ident())
            changes_before = connection.total_changes
            connection.execute("BEGIN IMMEDIATE")
            self._writer.modules.clear_cache()
            result = work()
            self.has_unsynced_commits |= not is_synced and connection.total_changes != changes_before
            connection.execute("COMMIT")
        except BaseException as error:
            if connection.in_transaction:
                # A failing disk may reject the rollback too; the next BEGIN reports that.
                with suppress(sqlite3.Error):
                    connection.execute("ROLLBACK")
            self._writer.catalogs.clear_cache()
            self._writer.gossip_items.clear_cache()
            if isinstance(error, sqlite3.Error) or (isinstance(error, OSError) and error.errno in _DISK_ERROR_TEXTS):
                storage_error = translate_error(error, self.path)
                if isinstance(storage_error, (StorageUnavailableError, StaleDatabaseError)):
                    self.write_error = str(storage_error)
                    self.write_failures += 1
                    self.on_change()
                raise storage_error from error
            raise
        finally:
            self._mark_idle()
            self._writer.take_post_commit()  # nothing may carry over to the next transaction
        if connection.total_changes != changes_before:
            self.version = self.version + 1
            self.write_error = ""
        if self._writer.jobs.has_new_work:
            self._writer.jobs.has_new_work = False
            self.on_jobs_queued()
        if self._writer.meta.should_truncate_log:
            self._writer.meta.should_truncate_log = not self._truncate_log()
        return result

    def _truncate_log(self) -> bool:
        """Empty the write-ahead log, which holds old versions of rows. Return False at once if a reader needs it."""
        connection = self._writer.connection
        connection.execute("PRAGMA busy_timeout = 0")
        try:
            is_busy, *_ = connection.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()
        except sqlite3.Error:  # The transaction is committed, so it must not appear to have failed.
            return False
        finally:
            connection.execute(f"PRAGMA busy_timeout = {BUSY_TIMEOUT_S * 1_000}")
        return not is_busy

    def read(self, function: Callable[Concatenate[Transaction, P], T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run *function* in a consistent snapshot on this thread's reader connection."""
        tx: Transaction | None = getattr(self._local, "tx", None)
        if tx is None:
            with translate_errors(self.path):
                connection = self._connect(READER_CACHE_KB)
            connection.execute("PRAGMA query_only = ON")
            self._readers.append(connection)
            tx = self._local.tx = Transaction(connection, self._chunk_cache)
        try:
            self._busy_threads.add(threading.get_ident())
            tx.connection.execute("BEGIN")
            tx.modules.clear_cache()
            tx.catalogs.begin_read(self._get_data_version(tx.connection))
            return function(tx, *args, **kwargs)
        except sqlite3.Error as error:
            raise translate_error(error, self.path) from error
        finally:
            self._mark_idle()
            tx.catalogs.clear_prefetched()
            if tx.connection.in_transaction:
                tx.connection.execute("ROLLBACK")

    def read_with_retry(
        self, function: Callable[Concatenate[Transaction, P], T], *args: P.args, **kwargs: P.kwargs
    ) -> T:
        """Like `read`, but start over if a chunk was replaced meanwhile. Citus has no snapshot across its servers."""
        for _ in range(MAX_READ_ATTEMPTS - 1):
            try:
                return self.read(function, *args, **kwargs)
            except StorageError as error:
                if not isinstance(error.__cause__, MissingChunkBodyError):
                    raise
        return self.read(function, *args, **kwargs)

    def pause_for_other_threads(self) -> None:
        """Wait up to `MAX_PAUSE_S` while other threads run transactions. Bulk work calls this between batches.

        Every SQL statement releases the GIL, and then waits 5 ms to get it back from a thread that only computes.
        """
        self._mark_idle()
        with self._idle:
            self._idle.wait_for(lambda: not self._busy_threads, MAX_PAUSE_S)

    def _mark_idle(self) -> None:
        with self._idle:
            self._busy_threads.discard(threading.get_ident())
            self._idle.notify_all()

    def _get_data_version(self, reader: sqlite3.Connection) -> int | None:
        """Return a number that is the same for a connection's snapshots only if they are equal, or None if unknown."""
        return cast(CachingConnection, reader).get_data_version()

    def vacuum(self) -> None:
        """Run VACUUM if at least a quarter of the pages are free. Takes about as long as copying the database."""
        with self._write_lock:
            connection = self._writer.connection
            free_pages, total_pages = (
                connection.execute(f"PRAGMA {name}").fetchone()[0] for name in ("freelist_count", "page_count")
            )
            if free_pages * 4 < total_pages:
                return
            with translate_errors(self.path):
                connection.execute("VACUUM")
                connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")

    def reset_sequences(self) -> None:
        """Advance ID sequences past rows inserted with explicit IDs. SQLite does this automatically."""

    def get_size_bytes(self) -> int:
        """Return the size of the database on disk."""
        return sum(file.stat().st_size for file in self.path.parent.glob(self.path.name + "*"))

    def close(self) -> None:
        """Close all connections, which checkpoints the write-ahead log."""
        with self._write_lock:
            for reader in self._readers:
                reader.close()
            self._writer.connection.close()

    def _connect(self, cache_kb: int) -> sqlite3.Connection:
        return _connect(self.path, cache_kb)

    def _migrate(self, connection: sqlite3.Connection) -> None:
        problem = versions.describe_incompatible_schema(connection)
        if problem:
            raise IncompatibleSchemaError(problem)
        versions.upgrade_schema(connection)

        ChangeLog(connection).attach()


def convert_page_size(path: Path) -> None:
    """Rewrite a closed database with pages of `PAGE_BYTES`, if it has others. Takes about as long as copying it.

    Raises:
        StorageError, OSError: The disk is too full, or another process has the file open. Its contents are unchanged.
    """
    # A copy, unlike VACUUM in place, leaves no journal after a crash that read-only connections could not replay.
    copy = path.with_name(f"{path.name}.converted")
    copy.unlink(missing_ok=True)
    try:
        with translate_errors(path), closing(sqlite3.connect(path, isolation_level=None, timeout=0)) as connection:
            if connection.execute("PRAGMA page_size").fetchone()[0] == PAGE_BYTES:
                return
            # Fails while anyone else uses the write-ahead log, which must not outlive the old file.
            connection.execute("PRAGMA locking_mode = EXCLUSIVE")
            connection.executescript("BEGIN EXCLUSIVE; COMMIT")
            connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")
            connection.execute(f"PRAGMA page_size = {PAGE_BYTES}")
            copy.touch(path.stat().st_mode)
            connection.execute("VACUUM INTO ?", (str(copy),))
        shutil.copystat(path, copy)
        fsync_path(copy)
        copy.replace(path)
        fsync_path(path.parent)
    finally:
        copy.unlink(missing_ok=True)


def _connect(path: Path, cache_kb: int) -> sqlite3.Connection:
    # Connections move between the threads of a pool, but only one thread uses each at a time.
    connection = sqlite3.connect(
        path, isolation_level=None, check_same_thread=False, timeout=BUSY_TIMEOUT_S, factory=CachingConnection
    )
    try:
        connection.execute(f"PRAGMA page_size = {PAGE_BYTES}")  # An existing file keeps its own.
        connection.execute("PRAGMA journal_mode = WAL")
        (page_bytes,) = connection.execute("PRAGMA page_size").fetchone()
        connection.execute(f"PRAGMA wal_autocheckpoint = {CHECKPOINT_BYTES // page_bytes}")
        connection.execute("PRAGMA synchronous = FULL")
        connection.execute("PRAGMA foreign_keys = ON")
        connection.execute("PRAGMA secure_delete = ON")  # For erased key shares. Not every build has it by default.
        connection.execute(f"PRAGMA cache_size = -{cache_kb}")
        connection.execute("PRAGMA temp_store = FILE")  # Large imports sort on disk rather than in memory.
        connection.execute("PRAGMA journal_size_limit = 67108864")
    except (sqlite3.Error, UnicodeDecodeError):
        connection.close()
        raise
    return connection


_DISK_ERROR_TEXTS = {
    errno.ENOSPC: "disk is full",
    errno.EDQUOT: "disk is full",
    errno.EFBIG: "disk is full",
    errno.EROFS: "readonly",
    errno.EIO: "disk I/O error",
}
"""Maps OS errors to SQLite's messages, since transactions also write small files next to the database."""
_VALUE_ERROR_TEXTS = ("Error binding", "integer overflow", "too many SQL variables", "LIKE or GLOB pattern")
"""How SQLite's messages about values begin, where the exception's class does not tell."""


def is_storage_failure(error: BaseException) -> bool:
    """Return whether the database or disk is at fault, rather than one item. Works inside a transaction too."""
    if isinstance(error, sqlite3.Error):
        error = translate_error(error, Path())
    return isinstance(error, StorageError) or (isinstance(error, OSError) and error.errno in _DISK_ERROR_TEXTS)


@contextmanager
def translate_errors(path: Path) -> Iterator[None]:
    """Raise the result of `translate_error` for a SQLite error in the block."""
    try:
        yield
    except sqlite3.Error as error:
        raise translate_error(error, path) from error
    except UnicodeDecodeError as error:
        # This message of SQLite quotes the damaged bytes, so that `sqlite3` may fail to decode it.
        if not error.object.startswith(b"malformed database schema"):
            raise
        raise translate_error(sqlite3.DatabaseError(error.object.decode(errors="replace")), path) from error


def translate_error(error: sqlite3.Error | OSError, path: Path) -> StorageError | RejectedValueError:
    """Convert a SQLite or OS error into one that tells the operator what to do."""
    if isinstance(error, WrappedStorageError):
        return error.storage_error
    text = _DISK_ERROR_TEXTS.get(error.errno or 0, "") if isinstance(error, OSError) else str(error)
    if isinstance(error, sqlite3.IntegrityError | sqlite3.DataError) or text.startswith(_VALUE_ERROR_TEXTS):
        return RejectedValueError(text)
    if "disk is full" in text:
        return StorageUnavailableError(
            f"The disk is full. Free up space in {path.parent} and try again. No data was lost."
        )
    if "locked" in text:
        return StorageError(f"{path} is in use by another program. Stop that program and try again.")
    if "malformed" in text or "not a database" in text:
        return StorageError(
            f"{path} is corrupt. Stop the node and run `coopnode recover` to recover the readable data; "
            "the rest is fetched from other members' nodes."
        )
    if "readonly" in text or "unable to open" in text:
        return StorageUnavailableError(f"Cannot write to {path}. Check the permissions of the data directory.")
    if "disk I/O error" in text:
        return StorageUnavailableError(
            f"Disk I/O error on {path}. Copy the data directory to another disk and run `coopnode doctor` there."
        )
    return StorageError(" ".join([f"Database error in {path}: {text}", *getattr(error, "__notes__", ())]))
