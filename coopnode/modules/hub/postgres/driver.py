"""One psycopg connection that takes and returns values as sqlite3 does.

libpq reads the URL, the PG* variables and the password file, chooses a server, and handles TLS and authentication.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from itertools import count
from typing import Any
from urllib.parse import quote

import psycopg
from psycopg.conninfo import conninfo_to_dict
from psycopg.types.numeric import Int8Dumper, IntLoader
from psycopg.types.string import StrDumper

from coopnode.node.storage.query_cache import FetchedRows

MAX_PREPARED_STATEMENTS = 500
BATCH_BYTES = 1_000_000
"""Approximate payload size of one batch statement."""
CONNECT_TIMEOUT_S = 10

# TCP keepalive settings that detect a dead server within a minute.
KEEPALIVE_IDLE_S = 30
KEEPALIVE_INTERVAL_S = 5
KEEPALIVE_PROBES = 3

TCP_USER_TIMEOUT_MS = 30_000
"""How long sent data may remain unacknowledged."""
_KEEPALIVE_SQL = (
    f"SET tcp_keepalives_idle = {KEEPALIVE_IDLE_S}; SET tcp_keepalives_interval = {KEEPALIVE_INTERVAL_S};"
    f" SET tcp_keepalives_count = {KEEPALIVE_PROBES}; SET tcp_user_timeout = {TCP_USER_TIMEOUT_MS}"
)
"""Makes the server detect a dead connection as quickly as we do.

Otherwise it would hold a lost writer's lock for 15 minutes, and a reader's connection slot and snapshot for two hours.
"""

# Error codes for connection failures that have no SQLSTATE.
INVALID_URL = "url"
TLS_UNAVAILABLE = "tls"
UNTRUSTED_CERTIFICATE = "certificate"

_CODES_BY_PATTERN = {
    r"invalid \w+ value|invalid port number|could not match \d+ port": INVALID_URL,
    r'authentication failed|no password supplied|pg_hba\.conf|role ".*" (does not exist|is not permitted)': "28000",
    r'database ".*" does not exist': "3D000",
    r"permission denied for database": "42501",
    r"does not support SSL": TLS_UNAVAILABLE,
    r"certificate verify failed|(root|server) certificate": UNTRUSTED_CERTIFICATE,
    r"too many (clients|connections)|connection slots": "53300",
    r"read-only|hot standby mode": "25006",
}
"""libpq reports a failure to connect only as text. Any other text counts as a server that may come back."""


class PostgresError(Exception):
    """An error reported by PostgreSQL, or a connection failure if `code` is empty."""

    def __init__(self, text: str, code: str = "") -> None:
        super().__init__(text)
        self.code = code


class StatementResult(FetchedRows):
    """The rows or affected row count of a statement, with the interface of a sqlite3 cursor."""

    def __init__(self, cursor: psycopg.Cursor) -> None:
        self.rows = [] if cursor.rownumber is None else cursor.fetchall()
        self.rowcount = max(cursor.rowcount, 0)
        super().__init__(self.rows)

    @property
    def lastrowid(self) -> int:
        """The generated ID of the inserted row."""
        return int(self.rows[0][0])


class PostgresDriver:
    """An open connection. It never reconnects, and every method but `close` raises PostgresError."""

    def __init__(self, url: str) -> None:
        """Connect to the first suitable server of *url*."""
        self._connection = _connect(url)
        self._connection.prepared_max = MAX_PREPARED_STATEMENTS
        adapters = self._connection.adapters
        adapters.register_dumper(int, Int8Dumper)  # psycopg would pick the smallest type, in which sums overflow.
        adapters.register_dumper(str, StrDumper)
        adapters.register_loader("numeric", IntLoader)  # sum() returns NUMERIC, and all our sums are integers.
        self._cursor = psycopg.RawCursor(self._connection)
        self._cursor_ids = count()
        self.execute_script(_KEEPALIVE_SQL)

    @property
    def is_closed(self) -> bool:
        """Whether the connection was closed or is known to be lost."""
        return self._connection.closed

    def execute(self, sql: str, values: Sequence[Any] = ()) -> StatementResult:
        """Execute one statement with $1, $2, ... placeholders. A list is passed as an array."""
        with _translate_errors():
            return StatementResult(self._cursor.execute(sql.encode(), list(map(_convert_value, values))))

    def execute_batch(self, sql: str, rows: Iterable[Sequence[Any]]) -> int:
        """Execute a statement that takes one array per column, and return the affected row count."""
        changed = 0
        size = 0
        batch = []
        for row in rows:
            batch.append(row)
            size += sum(value.__sizeof__() for value in row)
            if size >= BATCH_BYTES:
                changed += self.execute(sql, list_columns(batch)).rowcount
                batch = []
                size = 0
        return changed + (self.execute(sql, list_columns(batch)).rowcount if batch else 0)

    def iter_rows(self, sql: str, values: Sequence[Any], batch_size: int) -> Iterator[tuple[Any, ...]]:
        """Yield the rows of a large result through a server-side cursor. Requires an open transaction."""
        name = f"many_{next(self._cursor_ids)}"  # The cursor is closed with the transaction.
        self.execute(f"DECLARE {name} NO SCROLL CURSOR FOR {sql}", values)
        while rows := self.execute_script(f"FETCH {batch_size} FROM {name}").rows:
            yield from rows

    def execute_script(self, sql: str) -> StatementResult:
        """Execute statements without parameters, and return the result of the first."""
        with _translate_errors():
            return StatementResult(self._cursor.execute(sql.encode(), prepare=False))

    def wait_for_notification(self, seconds: float) -> bool:
        """Wait for a NOTIFY and return whether one arrived."""
        with _translate_errors():
            return bool(list(self._connection.notifies(timeout=seconds, stop_after=1)))

    def close(self) -> None:
        """Close the connection. The server rolls back any open transaction."""
        self._connection.close()


def list_columns(rows: Iterable[Sequence[Any]]) -> list[list[Any]]:
    """Return one list per column. The result is empty if there are no rows."""
    return list(map(list, zip(*rows, strict=True)))


def read_environment_params() -> dict[str, str]:
    """Return the connection parameters that PG* environment variables set."""
    return {
        option.keyword.decode(): value
        for option in psycopg.pq.Conninfo.get_defaults()
        if option.envvar and (value := os.environ.get(option.envvar.decode()))
    }


def _connect(url: str) -> psycopg.Connection:
    defaults: dict[str, Any] = {
        "fallback_application_name": "coopnode",
        "connect_timeout": os.environ.get("PGCONNECT_TIMEOUT") or CONNECT_TIMEOUT_S,
        "keepalives_idle": KEEPALIVE_IDLE_S,
        "keepalives_interval": KEEPALIVE_INTERVAL_S,
        "keepalives_count": KEEPALIVE_PROBES,
        "tcp_user_timeout": TCP_USER_TIMEOUT_MS,
    }
    try:
        params: dict[str, Any] = defaults | conninfo_to_dict(_escape_url(url), client_encoding="UTF8")
        return psycopg.connect(autocommit=True, **params)
    except (psycopg.ProgrammingError, UnicodeError):
        raise PostgresError("invalid URL", INVALID_URL) from None  # libpq's message may quote the password.
    except psycopg.Error as error:
        code = next((code for pattern, code in _CODES_BY_PATTERN.items() if re.search(pattern, str(error))), "")
        raise PostgresError(str(error), code) from error


def _escape_url(url: str) -> str:
    """Escape what release 0.3 accepted but libpq does not: spaces, `@` in the login, and `=` in a parameter."""
    url = re.sub(r" |@(?=[^/?]*@)", lambda match: quote(match[0]), url)
    address, separator, query = url.partition("?")
    return address + separator + re.sub(r"(?<==)[^&]+", lambda match: quote(match[0], safe="%"), query)


@contextmanager
def _translate_errors() -> Iterator[None]:
    try:
        yield
    except psycopg.DataError as error:  # It has no SQLSTATE if psycopg itself rejects the value.
        raise PostgresError(error.diag.message_primary or str(error), error.sqlstate or "22000") from error
    except psycopg.Error as error:
        raise PostgresError(error.diag.message_primary or str(error), error.sqlstate or "") from error


def _convert_value(value: Any) -> Any:
    if isinstance(value, str):
        return value.replace("\0", "\ufffd")  # PostgreSQL cannot store NUL in text.
    if isinstance(value, int):
        return int(value)  # Booleans are stored as integers.
    if isinstance(value, list):
        return list(map(_convert_value, value))
    return value
