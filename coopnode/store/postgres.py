"""PostgreSQL behind the same interface as a connection of the standard library's sqlite3, as far as the store uses it.

Never opens a transaction by itself. The thing to understand: a connection that is lost comes back with the next
transaction, never within one; and whoever writes holds a lock in the database for as long as it is connected.
"""

from __future__ import annotations

import threading
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

from coopnode.store import address, reaching
from coopnode.store.database import DiskError, ExplainedError, StaleError, StoreError
from coopnode.store.dialect import in_lists, postgres
from coopnode.store.line import FailureError, Line, in_columns

LOCK = 0x636F6F70
"""Whoever writes holds this lock: one in each schema."""
CHANNEL = "'coopnode_' || hashtext(current_schema())"
"""Where a writer tells all who listen that something has changed: with the commit, and never without it."""
WRITERS, WRITTEN = "writer", "written"
"""Counted in the database: who has begun to write there, and what was written and waited for."""
LOCK_WAIT = "10s"
"""So long a new writer waits for one that has just ended."""
FEW = 2_000
"""So many rows at a time of an answer that may be large."""
AGAIN_SECONDS, TRIES = 0.25, 60
"""How to ask what has become of a transaction whose end was not heard."""
_WATCHING = (
    f"SET tcp_keepalives_idle = {reaching.IDLE_SECONDS}; SET tcp_keepalives_interval = {reaching.BETWEEN_SECONDS};"
    f" SET tcp_keepalives_count = {reaching.PROBES}; SET tcp_user_timeout = {reaching.UNHEARD_MS}"
)
"""The server gives us up as soon as we do it. Else it keeps the lock of a writer that is gone for a quarter of an hour,
and the place and the snapshot of a reader for two hours."""
_READING = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"


class Connection:
    """One connection: the writer's, or one that reads in snapshots."""

    def __init__(self, url: str) -> None:
        self._url = url
        self._raw: Line | None = None
        self._is_begun = False
        self._is_reader = False
        self._waits_for_disk = True
        self._has_lock = False
        self._listens = False
        self._turn: int | None = None
        """How many had written here when this one began."""
        self._written = 0
        """How many transactions that waited for the disk had been here after the last of ours."""
        self._before = 0
        self.total_changes = 0

    @property
    def in_transaction(self) -> bool:
        """Whether one is open. A connection that is lost has none."""
        return self._is_begun and self._raw is not None and not self._raw.is_closed

    @property
    def is_far(self) -> bool:
        """Whether it pays to ask for many things at once, and what was asked stays true until the transaction ends."""
        return self._is_reader

    def ask_for_all(self, sql: str, rows: Iterable[Sequence[Any]]) -> list[Any]:
        """Ask one question that takes a list for each column of *rows*; without any, nothing. Raises ExplainedError."""
        lists = in_columns(rows)
        with _told():
            return self._open().ask(postgres(sql), lists).rows if lists else []

    def execute(self, sql: str, values: Sequence[Any] = ()) -> Any:
        """Run one statement. Raises ExplainedError."""
        own = _OWN.get(sql)
        if own is not None:
            with _told():
                return own(self)
        with _told():
            if sql.startswith("SELECT /* many */"):
                return self._many(postgres(sql), values)
            answer = self._open().ask(postgres(sql), values)
        if not sql.startswith("SELECT"):
            self.total_changes += answer.rowcount
        return answer

    def executemany(self, sql: str, rows: Iterable[Sequence[Any]]) -> None:
        """Run one statement for each row of values. Raises ExplainedError."""
        lists = in_lists(sql)
        with _told():
            raw = self._open()
            if lists is not None:
                self.total_changes += raw.put(lists, rows)
            else:
                self.total_changes += sum(raw.ask(postgres(sql), row).rowcount for row in rows)

    def script(self, sql: str) -> None:
        """Run statements that are in PostgreSQL's own words."""
        with _told():
            self._open().run(sql)

    def wait(self, seconds: float) -> bool:
        """Wait until a writer has changed something; whether it has, or may have. Raises ExplainedError."""
        with _told():
            if self._raw is not None and self._raw.is_closed:
                self.close()
            raw = self._open()
            if self._listens:
                return raw.wait(seconds)
            with suppress(FailureError):  # a standby hears nothing: who reads there has to look
                raw.run(f'LISTEN "{raw.ask(f"SELECT {CHANNEL}").rows[0][0]}"')
            self._listens = True
            return True  # whatever came before this

    def backup(self, target: Any) -> None:
        """Copy all that this transaction sees into an empty SQLite database, as sqlite3 does."""
        from coopnode.store.moving import copy_out

        copy_out(self, target)

    def close(self) -> None:
        """Close it; an open transaction is undone."""
        if self._raw is not None:
            self._raw.close()
        self._raw, self._is_begun, self._has_lock, self._listens = None, False, False, False

    # ── transactions ──────────────────────────────────────────────────────────────────────────────

    def _read(self) -> None:
        self._begin(_READING)

    def _write(self) -> None:
        self._before = self.total_changes
        # What is not waited for is on the disk with the next transaction that is, at the latest.
        self._begin("BEGIN" if self._waits_for_disk else "BEGIN; SET LOCAL synchronous_commit = off")

    def _begin(self, sql: str) -> None:
        """Begin a transaction, on a new connection if the old one was lost since the last."""
        for is_last in (self._raw is None, True):
            try:
                raw = self._open()
                if sql is not _READING and not self._has_lock:
                    self._take_lock(raw)
                raw.run(sql)
                self._is_begun = True
                return
            except FailureError:
                if is_last or not (self._raw is None or self._raw.is_closed):
                    raise
                self.close()

    def _commit(self) -> None:
        raw = self._open()
        name, written = None, self._written
        if self.total_changes != self._before:
            counted = f"$1 + next_seq('{WRITTEN}')" if self._waits_for_disk else "$1::bigint"
            told = f"SELECT pg_current_xact_id_if_assigned()::text, {counted}, pg_notify({CHANNEL}, '')"
            name, written, _ = raw.ask(told, (0 if self._waits_for_disk else written,)).rows[0]
        self._is_begun = False  # whatever comes of it
        try:
            raw.run("COMMIT")
        except FailureError:
            if not raw.is_closed or name is None or not self._was_committed(name):
                raise
        self._written = written

    def _was_committed(self, name: str) -> bool:
        """Ask what has become of a transaction, once the database answers again."""
        for _ in range(TRIES):
            self.close()
            with suppress(FailureError):
                found = self._open().ask("SELECT pg_xact_status($1::text::xid8)", (name,)).rows[0][0]
                if found != "in progress":
                    return bool(found == "committed")
            threading.Event().wait(AGAIN_SECONDS)
        return False

    def _roll_back(self) -> None:
        self._is_begun = False
        if self._raw is not None:
            try:
                self._raw.run("ROLLBACK")
            except FailureError:
                self.close()  # undone as well

    def _take_lock(self, raw: Line) -> None:
        """Keep every other writer out. What one remembers beside the database holds only if nobody came between."""
        raw.run(f"SET lock_timeout = '{LOCK_WAIT}'")
        try:
            raw.run(f"SELECT pg_advisory_lock({LOCK}, hashtext(current_schema()))")
        except FailureError as error:
            if error.code != "55P03" or self._turn is None:
                raise
            raise ExplainedError(DiskError(_NOT_YET)) from None  # most likely our own connection, which was lost
        raw.run("SET lock_timeout = 0")
        if raw.ask("SELECT to_regproc('next_seq')::text").rows == [(None,)]:
            self._turn = 0  # nothing is there yet
        else:
            self._compare(dict(raw.ask("SELECT name, seq FROM sqlite_sequence").rows))
            self._turn = raw.ask(f"SELECT next_seq('{WRITERS}')").rows[0][0]
        self._has_lock = True

    def _compare(self, counts: dict[str, int]) -> None:
        """See whether the database is as this process has left it: a standby that took over may lack the last of it."""
        writers, written = counts.get(WRITERS, 0), counts.get(WRITTEN, 0)
        if self._turn is not None:
            # One more may be ourselves, where the connection was lost before we heard our number.
            if writers > self._turn and written != self._written:
                raise ExplainedError(StoreError(_OTHER))
            if writers < self._turn or written != self._written:
                raise ExplainedError(StaleError(_STALE))
        self._written = written

    # ── inside ────────────────────────────────────────────────────────────────────────────────────

    def _open(self) -> Line:
        """Return the connection; a new one only where no transaction was begun on the old."""
        if self._raw is None:
            try:
                found = address.read(self._url)
            except address.UnreadableError:
                raise ExplainedError(StoreError(_UNREADABLE)) from None
            self._raw = reaching.reach(found)
            self._raw.run(_WATCHING)
        return self._raw

    def _many(self, sql: str, values: Sequence[Any]) -> Iterator[Any]:
        """Yield the rows of a large answer, some at a time."""
        with _told():
            yield from self._open().pages(sql, values, FEW)

    def _be_reader(self) -> None:
        self._is_reader = True

    def _is_reading(self) -> Any:
        return self._open().ask("SELECT $1", (self._is_reader,))

    def _wait(self) -> None:
        self._waits_for_disk = True

    def _do_not_wait(self) -> None:
        self._waits_for_disk = False


_OWN = {
    "BEGIN": Connection._read,
    "BEGIN IMMEDIATE": Connection._write,
    "COMMIT": Connection._commit,
    "ROLLBACK": Connection._roll_back,
    "PRAGMA synchronous = FULL": Connection._wait,
    "PRAGMA synchronous = NORMAL": Connection._do_not_wait,
    "PRAGMA query_only = ON": Connection._be_reader,
    "PRAGMA query_only": Connection._is_reading,
}
"""What SQLite calls otherwise as a whole."""


@contextmanager
def _told() -> Iterator[None]:
    try:
        yield
    except FailureError as error:
        raise ExplainedError(explain(error)) from error


def explain(error: FailureError) -> StoreError:
    """Say to a person what has gone wrong, and what to do next."""
    if error.code in _AWAY:
        return DiskError(_AWAY[error.code])
    if error.code in _WRONG:
        return StoreError(_WRONG[error.code])
    if error.code[:2] in ("", "08", "57"):
        return DiskError(
            "The PostgreSQL database of this node does not answer. Start it, or mend the way to it: the node then "
            "goes on by itself, and nothing that it has acknowledged is lost."
        )
    return StoreError(f"The PostgreSQL database of this node failed: {error}")


_NOT_YET = (
    "PostgreSQL still holds the place of a node that writes there: most likely this one's lost connection, which ends "
    "within a minute. The node then goes on by itself."
)
_OTHER = "Another node has written to this PostgreSQL database meanwhile. Stop it, and start this one anew."
_STALE = (
    "The PostgreSQL database of this node is not as the node has left it: it was put back, or a standby has taken over "
    "that lacked the last of it. The node starts again, and asks the other members' nodes for what is missing."
)
_UNREADABLE = (
    "The setting `store` is no address that PostgreSQL understands: postgresql://NAME@HOST/DATABASE. "
    "docs/large-hub.md says what can stand behind it."
)
_READ_ONLY = (
    "The PostgreSQL database of this node is read-only, as a standby is. Let `store` lead to the one that takes data, "
    "or make this one take it: the node then goes on by itself."
)
_AWAY = {
    "53300": "PostgreSQL has no connection left for this node. Raise `max_connections` there; the node then goes on "
    "by itself.",
    "25006": _READ_ONLY,
    reaching.NOT_MEANT: _READ_ONLY,
    "40001": "PostgreSQL has broken a question off, as a standby does that falls behind. Ask again.",
    "53100": "The disk of the PostgreSQL database is full: free some space there. Nothing was lost.",
}
_KEY = "PostgreSQL does not let this node in. Check name and password in the setting `store`."
_WRONG = {
    "55P03": "Another node writes to this PostgreSQL database. Stop it first, or give each a schema of its own.",
    **dict.fromkeys(("28P01", "28000", reaching.NO_KEY), _KEY),
    reaching.NO_TLS: "This PostgreSQL does not encrypt, and `sslmode` in the setting `store` wants it. Switch it on "
    "there.",
    reaching.STRANGER: "The certificate of this PostgreSQL is not trusted. Name who has signed it in the setting "
    "`store`: `sslrootcert=FILE`.",
    "3D000": "This PostgreSQL database does not exist. Make it with `createdb`, or correct the setting `store`.",
    "42501": "PostgreSQL does not let this role do that. The role of a node owns the schema; what that of a worker "
    "reads stands in docs/large-hub.md.",
    "3F000": "There is no schema for this node in its PostgreSQL database. Make it with CREATE SCHEMA.",
}
"""By PostgreSQL's code, or by ours for what is wrong before it has one."""
