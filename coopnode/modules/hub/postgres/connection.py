"""A PostgreSQL connection with the subset of the sqlite3 interface that this package uses.

Transactions are always explicit. A lost connection is reestablished at the start of the next transaction, never within
one. The writer holds an advisory lock for as long as it is connected.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

from coopnode.modules.hub.postgres.dialect import translate_batch_sql, translate_sql
from coopnode.modules.hub.postgres.driver import (
    INVALID_URL,
    TLS_UNAVAILABLE,
    UNTRUSTED_CERTIFICATE,
    PostgresDriver,
    PostgresError,
    list_columns,
)
from coopnode.node.storage.database import (
    RejectedValueError,
    StaleDatabaseError,
    StorageError,
    StorageUnavailableError,
    WrappedStorageError,
)
from coopnode.node.storage.query_cache import CACHED_SELECT, QueryCache

ADVISORY_LOCK_KEY = 0x636F6F70
"""The writer's advisory lock, one per schema."""
NOTIFY_CHANNEL_SQL = "'coopnode_' || hashtext(current_schema())"
"""The channel on which the writer announces changes. NOTIFY is delivered only on commit."""
WRITER_COUNTER = "writer"
"""Counts writer sessions in the database."""
COMMIT_COUNTER = "written"
"""Counts synchronous commits in the database."""
LOCK_TIMEOUT = "10s"
"""How long a new writer waits for the previous one to release the lock."""
FETCH_BATCH_ROWS = 2_000
"""Rows fetched per round trip for large results."""

# Retry policy for determining the outcome of a commit whose response was lost.
STATUS_RETRY_DELAY_S = 0.25
MAX_STATUS_ATTEMPTS = 60

_BEGIN_READ_SQL = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"


class PostgresConnection:
    """A writer connection, or a reader connection that uses snapshots."""

    def __init__(self, url: str) -> None:
        self._url = url
        self._driver: PostgresDriver | None = None
        self._has_begun = False
        self._is_snapshot = False
        """Whether the latest transaction is read-only."""
        self._cache = QueryCache()
        self._is_reader = False
        self._synchronous_commit = True
        self._has_lock = False
        self._is_listening = False
        self._writer_number: int | None = None
        """Value of the writer counter when this connection acquired the lock."""
        self._commit_count = 0
        """Value of the commit counter after our last commit."""
        self._changes_at_begin = 0
        self.total_changes = 0

    @property
    def in_transaction(self) -> bool:
        """Whether a transaction is open. A lost connection has none."""
        return self._has_begun and self._driver is not None and not self._driver.is_closed

    @property
    def should_prefetch(self) -> bool:
        """Whether catalog records should be prefetched to save round trips. True for read-only connections."""
        return self._is_reader

    def query_batch(self, sql: str, rows: Iterable[Sequence[Any]]) -> list[Any]:
        """Run a query that takes one array per column of *rows*, unless there are no rows.

        Raises WrappedStorageError.
        """
        arrays = list_columns(rows)
        with _translate_errors():
            return self._get_driver().execute(translate_sql(sql), arrays).rows if arrays else []

    def execute(self, sql: str, values: Sequence[Any] = ()) -> Any:
        """Execute one SQLite statement, unless its result is known. Raises WrappedStorageError."""
        if sql.startswith(CACHED_SELECT) and self.in_transaction:
            return self._cache.select(self._send, sql, values)
        return self._cache.execute(self._send, sql, values)

    def _send(self, sql: str, values: Sequence[Any]) -> Any:
        handler = _EMULATED_STATEMENTS.get(sql)
        with _translate_errors():
            if handler is not None:
                return handler(self)
            if sql.startswith("SELECT /* many */"):
                return self._iter_rows(translate_sql(sql), values)
            result = self._get_driver().execute(translate_sql(sql), values)
        if not sql.startswith(("SELECT", "SAVEPOINT", "RELEASE", "ROLLBACK")):
            self.total_changes += result.rowcount
        return result

    def executemany(self, sql: str, rows: Iterable[Sequence[Any]]) -> None:
        """Execute a SQLite statement for each row of parameters. Raises WrappedStorageError."""
        batch_sql = translate_batch_sql(sql)
        with _translate_errors():
            driver = self._get_driver()
            try:
                if batch_sql is not None:
                    self.total_changes += driver.execute_batch(batch_sql, rows)
                else:
                    self.total_changes += sum(driver.execute(translate_sql(sql), row).rowcount for row in rows)
            finally:  # afterward, because a generator of rows may run queries
                self._cache.invalidate(sql)

    def execute_script(self, sql: str) -> None:
        """Execute native PostgreSQL statements without translation."""
        self._cache.invalidate("")
        with _translate_errors():
            self._get_driver().execute_script(sql)

    def wait_for_change(self, seconds: float) -> bool:
        """Wait for a commit by the writer and return whether one may have occurred. Raises WrappedStorageError."""
        with _translate_errors():
            if self._driver is not None and self._driver.is_closed:
                self.close()
            driver = self._get_driver()
            if self._is_listening:
                return driver.wait_for_notification(seconds)
            with suppress(PostgresError):  # LISTEN fails on a standby, so readers there must poll.
                driver.execute_script(f'LISTEN "{driver.execute(f"SELECT {NOTIFY_CHANNEL_SQL}").rows[0][0]}"')
            self._is_listening = True
            return True  # Changes may have been committed before LISTEN.

    def backup(self, target: Any) -> None:
        """Copy this transaction's snapshot into an empty SQLite database, like `sqlite3.Connection.backup`."""
        from coopnode.modules.hub.postgres.transfer import export_to_sqlite

        export_to_sqlite(self, target)

    def close(self) -> None:
        """Close the connection, rolling back any open transaction."""
        if self._driver is not None:
            self._driver.close()
        self._driver = None
        self._has_begun = False
        self._has_lock = False
        self._is_listening = False

    # Transactions

    def _begin_read(self) -> None:
        self._begin(_BEGIN_READ_SQL)

    def _begin_write(self) -> None:
        self._changes_at_begin = self.total_changes
        # An asynchronous commit becomes durable with the next synchronous one at the latest.
        self._begin("BEGIN" if self._synchronous_commit else "BEGIN; SET LOCAL synchronous_commit = off")

    def _begin(self, sql: str) -> None:
        """Begin a transaction, reconnecting if the connection was lost since the previous one."""
        self._is_snapshot = sql is _BEGIN_READ_SQL
        for is_last_attempt in (self._driver is None, True):
            try:
                driver = self._get_driver()
                if not self._has_lock:  # Only the lock rules out writes by others since the last transaction.
                    self._cache.clear()
                if not self._is_snapshot and not self._has_lock:
                    self._acquire_writer_lock(driver)
                driver.execute_script(sql)
                self._has_begun = True
                return
            except PostgresError as error:
                if error.code == "25006":  # The URL may lead to the primary next time.
                    self.close()
                if is_last_attempt or not (self._driver is None or self._driver.is_closed):
                    raise
                self.close()

    def _commit(self) -> None:
        driver = self._get_driver()
        transaction_id = None
        commit_count = self._commit_count
        if self.total_changes != self._changes_at_begin:
            counter_sql = f"$1 + next_seq('{COMMIT_COUNTER}')" if self._synchronous_commit else "$1::bigint"
            commit_sql = (
                f"SELECT pg_current_xact_id_if_assigned()::text, {counter_sql}, pg_notify({NOTIFY_CHANNEL_SQL}, '')"
            )
            transaction_id, commit_count, _ = driver.execute(
                commit_sql, (0 if self._synchronous_commit else commit_count,)
            ).rows[0]
        self._has_begun = False  # The transaction ends whether or not the commit succeeds.
        try:
            driver.execute_script("COMMIT")
        except PostgresError:
            if not driver.is_closed or transaction_id is None or not self._was_committed(transaction_id):
                raise
        self._commit_count = commit_count

    def _was_committed(self, transaction_id: str) -> bool:
        """Reconnect and ask the server whether a transaction interrupted by a lost connection was committed."""
        for _ in range(MAX_STATUS_ATTEMPTS):
            self.close()
            with suppress(PostgresError):
                status = (
                    self._get_driver().execute("SELECT pg_xact_status($1::text::xid8)", (transaction_id,)).rows[0][0]
                )
                if status != "in progress":
                    return bool(status == "committed")
            threading.Event().wait(STATUS_RETRY_DELAY_S)
        return False

    def _rollback(self) -> None:
        self._has_begun = False
        if self._driver is not None:
            try:
                # After a ROLLBACK, psycopg discards all prepared statements.
                self._driver.execute_script("COMMIT" if self._is_snapshot else "ROLLBACK")
            except PostgresError:
                self.close()  # Closing also rolls back.

    def _acquire_writer_lock(self, driver: PostgresDriver) -> None:
        """Take the advisory lock that makes this the only writer, and check that no other process has written.

        After a reconnect, writes by another process would have made this node's in-memory state stale.
        """
        driver.execute_script(f"SET lock_timeout = '{LOCK_TIMEOUT}'")
        try:
            driver.execute_script(f"SELECT pg_advisory_lock({ADVISORY_LOCK_KEY}, hashtext(current_schema()))")
        except PostgresError as error:
            if error.code != "55P03" or self._writer_number is None:
                raise
            # Probably held by our own lost connection.
            raise WrappedStorageError(StorageUnavailableError(_LOCK_HELD_MESSAGE)) from None
        driver.execute_script("SET lock_timeout = 0")
        if driver.execute("SELECT to_regproc('next_seq')::text").rows == [(None,)]:
            self._writer_number = 0  # The schema has not been created yet.
        else:
            self._check_counters(dict(driver.execute("SELECT name, seq FROM sqlite_sequence").rows))
            self._writer_number = driver.execute(f"SELECT next_seq('{WRITER_COUNTER}')").rows[0][0]
        self._has_lock = True

    def _check_counters(self, counts: dict[str, int]) -> None:
        """Raise an error if the database's write counters differ from those that this process last saw.

        That happens if another process has written, or after failover to a standby that lacks the latest commits.
        """
        writer_count = counts.get(WRITER_COUNTER, 0)
        commit_count = counts.get(COMMIT_COUNTER, 0)
        if self._writer_number is not None:
            # A higher writer count may be our own, if the connection was lost before we received our number.
            if writer_count > self._writer_number and commit_count != self._commit_count:
                raise WrappedStorageError(StorageError(_OTHER_WRITER_MESSAGE))
            if writer_count < self._writer_number or commit_count != self._commit_count:
                raise WrappedStorageError(StaleDatabaseError(_STALE_MESSAGE))
        self._commit_count = commit_count

    # Internals

    def _get_driver(self) -> PostgresDriver:
        """Return the driver, connecting if there is none. Never reconnects within a transaction."""
        if self._driver is None:
            self._driver = PostgresDriver(self._url)
        return self._driver

    def _iter_rows(self, sql: str, values: Sequence[Any]) -> Iterator[Any]:
        """Yield the rows of a large result in batches."""
        with _translate_errors():
            yield from self._get_driver().iter_rows(sql, values, FETCH_BATCH_ROWS)

    def _set_query_only(self) -> None:
        self._is_reader = True

    def _get_query_only(self) -> Any:
        return self._get_driver().execute("SELECT $1", (self._is_reader,))

    def _enable_synchronous_commit(self) -> None:
        self._synchronous_commit = True

    def _disable_synchronous_commit(self) -> None:
        self._synchronous_commit = False


_EMULATED_STATEMENTS: dict[str, Callable[[PostgresConnection], Any]] = {
    "BEGIN": PostgresConnection._begin_read,
    "BEGIN IMMEDIATE": PostgresConnection._begin_write,
    "COMMIT": PostgresConnection._commit,
    "ROLLBACK": PostgresConnection._rollback,
    "PRAGMA synchronous = FULL": PostgresConnection._enable_synchronous_commit,
    "PRAGMA synchronous = NORMAL": PostgresConnection._disable_synchronous_commit,
    "PRAGMA secure_delete = FAST": lambda _: None,
    "PRAGMA secure_delete = ON": lambda _: None,
    "PRAGMA query_only = ON": PostgresConnection._set_query_only,
    "PRAGMA query_only": PostgresConnection._get_query_only,
}
"""SQLite statements that are emulated by methods instead of being translated."""


@contextmanager
def _translate_errors() -> Iterator[None]:
    try:
        yield
    except PostgresError as error:
        raise WrappedStorageError(translate_postgres_error(error)) from error


def translate_postgres_error(error: PostgresError) -> StorageError | RejectedValueError:
    """Convert a `PostgresError` into one that tells the operator what to do."""
    if error.code in _TRANSIENT_ERRORS:
        return StorageUnavailableError(_TRANSIENT_ERRORS[error.code])
    if error.code in _PERMANENT_ERRORS:
        return StorageError(_PERMANENT_ERRORS[error.code])
    if error.code[:2] in ("22", "23", "54"):  # data exception, constraint violation, program limit exceeded
        return RejectedValueError(f"PostgreSQL error: {error}")
    if error.code[:2] in ("", "08", "57"):
        return StorageUnavailableError(
            "The PostgreSQL server is not responding. Start it or fix the network connection; the node then "
            "resumes automatically, and no acknowledged data is lost."
        )
    return StorageError(f"PostgreSQL error: {error}")


_LOCK_HELD_MESSAGE = (
    "The PostgreSQL writer lock is still held, probably by this node's lost connection, which times out "
    "within a minute. The node then resumes automatically."
)
_OTHER_WRITER_MESSAGE = "Another node has written to this PostgreSQL database. Stop that node and restart this one."
_STALE_MESSAGE = (
    "The PostgreSQL database is missing recent writes: it was restored from a backup, or a lagging standby "
    "was promoted. The node will restart and fetch the missing data from other members' nodes."
)
_INVALID_URL_MESSAGE = (
    "The `database_url` setting is not a valid PostgreSQL URI. Expected postgresql://NAME@HOST/DATABASE, optionally "
    "with libpq parameters."
)
_READ_ONLY_MESSAGE = (
    "The PostgreSQL database is read-only; it may be a standby. Point `database_url` to the primary or promote this "
    "server; the node then resumes automatically."
)
_TRANSIENT_ERRORS = {
    "53300": (
        "PostgreSQL has no free connections. Increase `max_connections` on the server; the node then resumes "
        "automatically."
    ),
    "25006": _READ_ONLY_MESSAGE,
    "40001": "PostgreSQL canceled a query, which can happen on a lagging standby. Try again.",
    "40P01": "PostgreSQL ended a deadlock with another program. Try again.",
    "25P03": "PostgreSQL ended a transaction. Increase `idle_in_transaction_session_timeout` on the server.",
    "53200": "The PostgreSQL server is out of memory. The node resumes automatically.",
    "53100": "The PostgreSQL server's disk is full. Free up space there. No data was lost.",
}
_AUTH_FAILED_MESSAGE = (
    "PostgreSQL authentication failed. Check the user name and password in the `database_url` setting."
)
_PERMANENT_ERRORS = {
    "55P03": "Another node is writing to this PostgreSQL database. Stop it first, or give each node its own schema.",
    "28000": _AUTH_FAILED_MESSAGE,
    INVALID_URL: _INVALID_URL_MESSAGE,
    TLS_UNAVAILABLE: (
        "The PostgreSQL server does not support TLS, but `sslmode` in the `database_url` setting requires it. "
        "Enable TLS on the server."
    ),
    UNTRUSTED_CERTIFICATE: (
        "The PostgreSQL server's certificate is not trusted. Add its CA certificate to the `database_url` setting "
        "with `sslrootcert=FILE`."
    ),
    "3D000": (
        "The PostgreSQL database does not exist. Create it with `createdb`, or correct the `database_url` setting."
    ),
    "42501": (
        "PostgreSQL denied permission. A node's role must own the schema, and a worker's role needs SELECT "
        "on the tables it reads."
    ),
    "3F000": "There is no schema for this node in its PostgreSQL database. Make it with CREATE SCHEMA.",
}
"""Messages by SQLSTATE, or by our own code for failures while connecting."""
