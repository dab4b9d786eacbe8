"""The durable queue of background jobs, which also holds the items that background tasks have set aside."""

from __future__ import annotations

import sqlite3
from collections.abc import Collection
from enum import StrEnum

import msgspec
from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.node.storage.rows import StoredIn
from coopnode.node.storage.table import Table

MIN_ATTEMPTS_TO_WARN = 3


class JobStatus(StrEnum):
    """Where a job stands."""

    PENDING = "pending"
    FAILED = "failed"
    """Waits for the operator to retry or discard it."""
    DONE = "done"
    """Kept as a log entry, if its kind asks for that."""


def encode_error(message: Message | None) -> str | None:
    """Encode an error message as JSON for a `last_error` column. None stays None."""
    return None if message is None else msgspec.json.encode(message).decode()


def decode_error(text: str | None) -> Message | None:
    """Decode the error message stored as JSON in a `last_error` column, or return None."""
    return None if text is None else msgspec.json.decode(text, type=Message)


@StoredIn(
    "jobs", key="job_id", is_key_generated=True, encoders={"cause": encode_error}, decoders={"cause": decode_error}
)
class JobRow(Struct, frozen=True):
    """A piece of background work."""

    kind: str
    key: str
    """The deduplication key: a kind has at most one job per key. Shown to the operator."""
    created_ms: int
    payload: bytes = b""
    destination: str = ""
    """The system that the job calls. Each has its own workers, so that one that hangs delays no other."""
    ordering_key: str = ""
    """Unless empty, the job waits until the earlier ones with this key are done or discarded."""
    subject_id: bytes = b""
    """The order or person that the job is about, by which erasure finds it."""
    member_id: bytes = b""
    """The member whose data caused the job, if any."""
    origin: str = ""
    """The name of any other origin, such as a feed. Never personal data."""
    due_ms: int = 0
    """When to run it. The default puts first attempts before retries."""
    attempts: int = 0
    last_attempt_ms: int | None = None
    response_status: int | None = None
    """The HTTP status of the last attempt."""
    revision: int = 0
    """Increase it to have the outcome of a run that is under way ignored."""
    status: JobStatus = JobStatus.PENDING
    cause: Message | None = None
    """Why the last attempt failed."""
    job_id: int = 0


_IS_DUE = (
    "status = 'pending' AND due_ms <= ? AND (ordering_key = '' OR NOT EXISTS (SELECT 1 FROM jobs earlier WHERE"
    " earlier.ordering_key = jobs.ordering_key AND earlier.job_id < jobs.job_id AND earlier.status <> 'done'))"
)


class JobTable(Table):
    """Access to the `jobs` table. Where a method takes *filters*, they are fields of `JobRow` and their values."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        super().__init__(connection)
        self.has_new_work = False
        """Whether to wake the runner after the commit."""

    def add(self, job: JobRow) -> bool:
        """Store a job unless one of its kind has the same key, and return whether it is new."""
        self.has_new_work |= job.status is JobStatus.PENDING
        return self._insert(job, "ON CONFLICT DO NOTHING")

    def save(self, job: JobRow) -> None:
        """Overwrite a stored job."""
        self.has_new_work |= job.status is JobStatus.PENDING and not job.due_ms
        self._update(job)

    def get(self, kind: str, key: str) -> JobRow | None:
        """Return a job, or None."""
        return next(iter(self.list_latest(1, kind=kind, key=key)), None)

    def list_latest(self, limit: int, **filters: object) -> list[JobRow]:
        """Return the matching jobs, newest first."""
        return self._select_where(f"{_match(filters)} ORDER BY job_id DESC LIMIT ?", *filters.values(), limit)

    def list_failing(self, limit: int, **filters: object) -> list[JobRow]:
        """Return the matching jobs whose last attempt failed: those given up first, then newest first."""
        condition = f"{_match(filters)} AND cause IS NOT NULL ORDER BY status, job_id DESC LIMIT ?"
        return self._select_where(condition, *filters.values(), limit)

    def count(self, **filters: object) -> int:
        """Return the number of matching jobs."""
        sql = f"SELECT count(*) FROM jobs WHERE {_match(filters)}"
        return self._get_int(sql, tuple(filters.values()))

    def count_failing(self, min_attempts: int = MIN_ATTEMPTS_TO_WARN) -> dict[str, int]:
        """Return, by kind, how many jobs were given up or have failed at least *min_attempts* times in a row."""
        sql = (
            "SELECT kind, count(*) FROM jobs WHERE status = 'failed' OR (status = 'pending' AND attempts >= ?)"
            " GROUP BY kind ORDER BY kind"
        )
        return dict(self._execute(sql, (min_attempts,)))

    def list_due_destinations(self, now_ms: int) -> list[tuple[str, str]]:
        """Return each (kind, destination) that has a job to run."""
        sql = f"SELECT DISTINCT kind, destination FROM jobs WHERE {_IS_DUE} ORDER BY kind, destination"
        return [(kind, destination) for kind, destination in self._execute(sql, (now_ms,))]

    def get_first_due_ms(self) -> int | None:
        """Return the earliest due time of a pending job, which may be waiting for another, or None."""
        return self._get(int, "SELECT due_ms FROM jobs WHERE status = 'pending' ORDER BY due_ms LIMIT 1", ())

    def get_next_due(self, kind: str, destination: str, now_ms: int, running: Collection[int]) -> JobRow | None:
        """Return a destination's next job whose ID is not in *running*, or None."""
        condition = f"kind = ? AND destination = ? AND {_IS_DUE} ORDER BY due_ms, job_id LIMIT ?"
        jobs = self._select_where(condition, kind, destination, now_ms, len(running) + 1)
        return next((job for job in jobs if job.job_id not in running), None)

    def restart(self, **filters: object) -> int:
        """Make the matching jobs due now, with all their attempts ahead, and return their number."""
        self.has_new_work = True
        changes = "status = 'pending', due_ms = 0, attempts = 0"
        return self._execute(f"UPDATE jobs SET {changes} WHERE {_match(filters)}", tuple(filters.values())).rowcount

    def end_backoff(self, **filters: object) -> None:
        """Make the matching pending jobs due now."""
        self.has_new_work = True
        sql = f"UPDATE jobs SET due_ms = 0 WHERE status = 'pending' AND {_match(filters)}"
        self._execute(sql, tuple(filters.values()))

    def postpone(self, kind: str, destination: str, until_ms: int) -> None:
        """Run none of a destination's queued jobs before *until_ms*."""
        sql = "UPDATE jobs SET due_ms = ? WHERE status = 'pending' AND kind = ? AND destination = ? AND due_ms < ?"
        self._execute(sql, (until_ms, kind, destination, until_ms))

    def delete(self, **filters: object) -> None:
        """Delete the matching jobs."""
        if self._exists("SELECT /* cached */ 1 FROM jobs LIMIT 1"):  # Every incoming message asks.
            self._execute(f"DELETE FROM jobs WHERE {_match(filters)}", tuple(filters.values()))

    def delete_before(self, created_ms: int, **filters: object) -> None:
        """Delete the matching jobs that are older than *created_ms*."""
        sql = f"DELETE FROM jobs WHERE {_match(filters)} AND created_ms < ?"
        self._execute(sql, (*filters.values(), created_ms))

    def _select_where(self, condition: str, *values: object) -> list[JobRow]:
        return self._select(JobRow, f"WHERE {condition}", values)


def _match(filters: Collection[str]) -> str:
    return " AND ".join(f"{name} = ?" for name in filters) or "1 = 1"
