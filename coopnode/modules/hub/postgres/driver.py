"""Thin wrapper around one pg8000 connection, with prepared statements and sqlite3-style values.

It never connects or reconnects by itself. If a response is not read completely, the connection is closed, so that the
response cannot be mistaken for that of a later query.
"""

from __future__ import annotations

import select
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import count
from socket import socket
from typing import Any, BinaryIO

from pg8000 import native
from pg8000.core import FLUSH_MSG

MAX_PREPARED_STATEMENTS = 500
"""Size of the LRU cache of server-side prepared statements."""
BATCH_BYTES = 1_000_000
"""Approximate payload size of one batch statement."""
ResultRow = tuple[Any, ...]


class PostgresError(Exception):
    """An error reported by PostgreSQL, or a connection failure if `code` is empty."""

    def __init__(self, text: str, code: str = "") -> None:
        super().__init__(text)
        self.code = code


class StatementResult:
    """The rows or affected row count of a statement, with the interface of a sqlite3 cursor."""

    def __init__(self, rows: Iterable[Sequence[Any]] | None, rowcount: int) -> None:
        self.rows: list[ResultRow] = list(map(tuple, rows or ()))
        self.rowcount = max(rowcount, 0)
        self._remaining = iter(self.rows)

    def __iter__(self) -> Iterator[ResultRow]:
        return self._remaining

    def fetchone(self) -> ResultRow | None:
        """Return the next row, or None after the last."""
        return next(self._remaining, None)

    def fetchall(self) -> list[ResultRow]:
        """Return all remaining rows."""
        return list(self._remaining)

    @property
    def lastrowid(self) -> int:
        """The generated ID of the inserted row."""
        return int(self.rows[0][0])


class _StreamWithoutFlush:
    """Drops the Flush messages that pg8000 puts between the parts of a statement, although a Sync always follows.

    Each makes the server send a packet and wake this process: three times per statement instead of once.
    """

    def __init__(self, stream: BinaryIO) -> None:
        self._write = stream.write
        self.read = stream.read
        self.flush = stream.flush
        self.close = stream.close

    def write(self, message: bytes) -> None:
        if message is not FLUSH_MSG:
            self._write(message)


class PostgresDriver:
    """An authenticated pg8000 connection and its socket."""

    def __init__(self, connection: native.Connection, sock: socket) -> None:
        self._connection = connection
        self._socket = sock
        connection._sock = _StreamWithoutFlush(connection._sock)
        connection.register_in_adapter(native.NUMERIC, int)  # sum() returns NUMERIC, and all our sums are integers.
        self._prepared: dict[tuple[str, tuple[int, ...]], tuple[Any, ...]] = {}
        self._cursor_ids = count()
        self.is_closed = False

    def execute(self, sql: str, values: Sequence[Any] = ()) -> StatementResult:
        """Execute one statement with $1, $2, ... placeholders. Raises PostgresError."""
        key = sql, tuple(map(_get_type_oid, values))
        with self._translate_errors():
            prepared = self._prepared.pop(key, None)
            if prepared is None:
                if len(self._prepared) >= MAX_PREPARED_STATEMENTS:
                    self._connection.close_prepared_statement(self._prepared.pop(next(iter(self._prepared)))[0])
                prepared = self._connection.prepare_statement(*key)
            self._prepared[key] = prepared
            name, columns, decoders = prepared
            result = self._connection.execute_named(name, list(map(_encode_value, values)), columns, decoders, sql)
        return StatementResult(result.rows, result.row_count)

    def execute_batch(self, sql: str, rows: Iterable[Sequence[Any]]) -> int:
        """Execute a statement that takes one array per column, and return the affected row count.

        Raises PostgresError.
        """
        changed = 0
        size = 0
        batch: list[list[str]] = []
        for row in rows:
            batch.append(list(map(_encode_array_element, row)))
            size += sum(map(len, batch[-1]))
            if size >= BATCH_BYTES:
                changed += self.execute(sql, _join_columns(batch)).rowcount
                batch = []
                size = 0
        return changed + (self.execute(sql, _join_columns(batch)).rowcount if batch else 0)

    def iter_rows(self, sql: str, values: Sequence[Any], batch_size: int) -> Iterator[ResultRow]:
        """Yield the rows of a large result through a server-side cursor. Requires an open transaction."""
        name = f"many_{next(self._cursor_ids)}"  # The cursor is closed with the transaction.
        with self._translate_errors():
            declare_sql = f"DECLARE {name} NO SCROLL CURSOR FOR {sql}"
            self._connection.execute_unnamed(
                declare_sql, list(map(_encode_value, values)), tuple(map(_get_type_oid, values))
            )
        while rows := self.execute_script(f"FETCH {batch_size} FROM {name}").rows:
            yield from rows

    def execute_script(self, sql: str) -> StatementResult:
        """Execute statements without parameters. Raises PostgresError."""
        with self._translate_errors():
            return StatementResult(self._connection.run(sql), self._connection.row_count)

    def wait_for_notification(self, seconds: float) -> bool:
        """Wait for a NOTIFY and return whether one arrived. Raises PostgresError."""
        notifications = self._connection.notifications
        poller = select.poll()  # select() supports only descriptors below 1,024.
        poller.register(self._socket, select.POLLIN)
        if not notifications and poller.poll(seconds * 1_000):
            self.execute_script("SELECT")  # pg8000 processes notifications only while reading a response.
        was_notified = bool(notifications)
        notifications.clear()
        return was_notified

    def close(self) -> None:
        """Close the connection. The server rolls back any open transaction."""
        if not self.is_closed:
            self.is_closed = True
            with suppress(native.InterfaceError, OSError):  # Already disconnected.
                self._connection.close()

    @contextmanager
    def _translate_errors(self) -> Iterator[None]:
        try:
            yield
        except native.DatabaseError as error:
            raise wrap_server_error(error) from error
        except BaseException as error:
            self.close()
            if isinstance(error, (native.InterfaceError, OSError)):
                raise PostgresError(f"connection lost: {error}") from error
            raise


def wrap_server_error(error: native.DatabaseError) -> PostgresError:
    """Convert a pg8000 server error to a `PostgresError`."""
    fields = error.args[0]
    return PostgresError(fields.get("M", ""), fields.get("C", ""))


def _get_type_oid(value: Any) -> int:
    """Return the type OID for a parameter, or 0 to let the server infer it."""
    if value is None:
        return 0
    if isinstance(value, int):  # Booleans are stored as integers.
        return int(native.BIGINT)
    if isinstance(value, str):
        return int(native.TEXT)
    return int(native.FLOAT if isinstance(value, float) else native.BYTES)


def _encode_value(value: Any) -> str | None:
    """Encode a value in PostgreSQL's text format."""
    if value is None:
        return None
    if isinstance(value, str):
        return value.replace("\0", "\ufffd")  # PostgreSQL cannot store NUL in text.
    if isinstance(value, (int, float)):
        return repr(value + 0)  # Converts a boolean to an integer.
    return "\\x" + bytes(value).hex()


def _encode_array_element(value: Any) -> str:
    """Encode a value as an array element."""
    text = _encode_value(value)
    return "NULL" if text is None else '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"'


def encode_columns(rows: Iterable[Sequence[Any]]) -> list[str]:
    """Encode rows as one array literal per column. Returns an empty list if there are no rows."""
    return _join_columns([list(map(_encode_array_element, row)) for row in rows])


def _join_columns(rows: list[list[str]]) -> list[str]:
    """Return one array literal per column of encoded rows."""
    return ["{" + ",".join(column) + "}" for column in zip(*rows, strict=True)]
