"""Runs the job queue.

A job runs at least once: its outcome is recorded afterwards, so a crash can repeat it. Each destination has its own
workers, and a job that failed waits for its retry in the database, so neither delays unrelated jobs.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection
from contextlib import suppress

from msgspec import Struct
from msgspec.structs import replace

from coopnode.node.state.context import NodeContext
from coopnode.node.state.host import NodeHost
from coopnode.node.state.isolation import describe_cause, log_failure
from coopnode.node.state.jobs import JobKind, JobResult
from coopnode.node.state.wakeups import NodeChange
from coopnode.node.storage import StorageUnavailableError, Transaction
from coopnode.node.storage.tables.jobs import JobRow, JobStatus
from coopnode.protocol.durations import DAY_MS

POLL_INTERVAL_S = 5.0
"""The shortest time between looks for retries that have become due. New jobs start at once."""
SLOW_JOB_S = 1.0
"""After this time, the next job for the same destination may overtake a running one, if their kind allows it."""
MAX_WORKERS_PER_KIND = 200
PURGE_INTERVAL_MS = 3_600_000
LOG_RETENTION_MS = 30 * DAY_MS
RETENTION_MS = {"email": 14 * DAY_MS, "sign_in_email": DAY_MS, "webhook": LOG_RETENTION_MS}
"""The kinds of jobs that are deleted at this age even if they are not done."""


class _Worker(Struct):
    """A task that runs one destination's due jobs in turn."""

    kind: str
    destination: str
    job_id: int = 0
    slow_at_s: float = float("inf")
    max_workers: int = 1


class JobRunner:
    """Starts workers for the due jobs. *get_kind* may import code, so it is called on a thread."""

    def __init__(self, host: NodeHost, get_kind: Callable[[str], JobKind]) -> None:
        self._host = host
        self._get_kind = get_kind
        self._watcher = host.context.wakeups.watch(NodeChange.DATA)
        self._claiming = asyncio.Lock()
        self._workers: dict[asyncio.Task[None], _Worker] = {}
        self._next_purge_ms = 0

    def wake(self) -> None:
        """Look for due jobs now."""
        self._watcher.wake()

    async def run_forever(self) -> None:
        """Run until canceled. Raises StorageError, and can then be called again."""
        database = self._host.context.database
        loop = asyncio.get_running_loop()
        database.on_jobs_queued = lambda: loop.call_soon_threadsafe(self.wake)
        try:
            while True:
                await self._start_workers()
                await self._purge_if_due()
                await self._watcher.wait(await self._get_timeout_s(), min_interval_s=POLL_INTERVAL_S)
        finally:
            database.on_jobs_queued = lambda: None
            while running := [task for task in self._workers if task.cancel()]:
                await asyncio.wait(running, timeout=0.1)  # before Python 3.12, aiosmtplib can swallow a cancellation
            self._workers.clear()

    async def _get_timeout_s(self) -> float:
        if self._workers:
            return SLOW_JOB_S
        first_ms = await self._host.read(lambda tx: tx.jobs.get_first_due_ms())
        due_ms = self._next_purge_ms if first_ms is None else min(first_ms, self._next_purge_ms)
        return max(POLL_INTERVAL_S, (due_ms - self._host.context.env.now_ms()) / 1_000)

    async def _start_workers(self) -> None:
        """Start the workers that are needed. Raises what has ended a worker."""
        now_ms = self._host.context.env.now_ms()
        now_s = asyncio.get_running_loop().time()
        due = await self._host.read(lambda tx: tx.jobs.list_due_destinations(now_ms))
        for task in [task for task in self._workers if task.done()]:
            del self._workers[task]
            task.result()
        for kind, destination in due:
            of_kind = [worker for worker in self._workers.values() if worker.kind == kind]
            busy = [worker for worker in of_kind if worker.destination == destination]
            if len(of_kind) < MAX_WORKERS_PER_KIND and all(
                worker.slow_at_s <= now_s and len(busy) < worker.max_workers for worker in busy
            ):
                worker = _Worker(kind, destination)
                self._workers[asyncio.create_task(self._work(worker), name=f"job {kind}")] = worker

    async def _work(self, worker: _Worker) -> None:
        kind = await asyncio.to_thread(self._get_kind, worker.kind)
        worker.max_workers = kind.max_workers
        has_worked = False
        while (job := await self._claim_next(worker, kind)) is not None:
            await self._record(kind, job, await self._run(kind, job))
            has_worked = True
        if has_worked:  # for a job that was queued after the last read
            self.wake()

    async def _claim_next(self, worker: _Worker, kind: JobKind) -> JobRow | None:
        worker.slow_at_s = float("inf")
        worker.job_id = 0
        async with self._claiming:
            running = {other.job_id for other in self._workers.values() if other.job_id}
            job = await self._host.read(
                lambda tx: _find_next_job(tx, self._host.context, kind, worker.destination, running)
            )
        if job is not None:
            worker.job_id = job.job_id
            worker.slow_at_s = asyncio.get_running_loop().time() + SLOW_JOB_S
        return job

    async def _run(self, kind: JobKind, job: JobRow) -> JobResult:
        try:
            if kind.run is None:
                raise LookupError(f"no installed feature runs jobs of kind {kind.name}")
            async with asyncio.timeout(kind.timeout_s):
                result = await kind.run(self._host, job) or JobResult()
        except StorageUnavailableError:  # not the job's fault
            return JobResult(next_ms=self._host.context.env.now_ms() + int(POLL_INTERVAL_S * 1_000), is_skipped=True)
        except Exception as error:
            if describe_cause(error) != job.cause:
                log_failure(job, error)
            return JobResult(describe_cause(error))
        if result.cause is not None and result.cause != job.cause:
            log_failure(job, result.cause)
        return result

    async def _record(self, kind: JobKind, job: JobRow, result: JobResult) -> None:
        """Store an outcome. While the disk is full, keep it, so that an email is not sent over and over."""
        while True:
            with suppress(StorageUnavailableError):
                return await self._host.write(record_result, kind, job, result, self._host.context.env.now_ms())
            await asyncio.sleep(POLL_INTERVAL_S)

    async def _purge_if_due(self) -> None:
        if (now_ms := self._host.context.env.now_ms()) >= self._next_purge_ms:
            self._next_purge_ms = now_ms + PURGE_INTERVAL_MS
            await self._host.write(_purge_expired, self._host.context.get_confirmed_time_ms())


def _find_next_job(
    tx: Transaction, context: NodeContext, kind: JobKind, destination: str, running: Collection[int]
) -> JobRow | None:
    if kind.is_paused is not None and kind.is_paused(tx, context, destination):
        return None  # The jobs stay due, and lose none of their attempts.
    return tx.jobs.get_next_due(kind.name, destination, context.env.now_ms(), running)


def record_result(tx: Transaction, kind: JobKind, job: JobRow, result: JobResult, now_ms: int) -> None:
    """Finish or reschedule a job that has run, unless it was revised or deleted meanwhile."""
    stored = tx.jobs.get(job.kind, job.key)
    if stored is None or (stored.job_id, stored.revision) != (job.job_id, job.revision):
        return
    job = replace(stored, attempts=stored.attempts + 1, last_attempt_ms=now_ms)
    job = replace(job, cause=result.cause, response_status=result.response_status)
    if result.cause is None and result.next_ms is not None:
        job = replace(stored if result.is_skipped else replace(job, attempts=0), due_ms=result.next_ms)
    elif result.cause is None:
        job = replace(job, status=JobStatus.DONE)
    elif result.is_final or (job.attempts > len(kind.retry_delays_s) and not kind.never_gives_up):
        job = replace(job, status=JobStatus.FAILED)
    else:
        delay_ms = 1_000 * kind.retry_delays_s[: job.attempts][-1]
        job = replace(job, due_ms=max(now_ms + delay_ms, result.next_ms or 0))
    if job.status is JobStatus.DONE and not kind.keeps_log:
        tx.jobs.delete(job_id=job.job_id)
    else:
        tx.jobs.save(job)
    if result.is_outage:
        tx.jobs.postpone(job.kind, job.destination, job.due_ms)


def _purge_expired(tx: Transaction, now_ms: int) -> None:
    tx.jobs.delete_before(now_ms - LOG_RETENTION_MS, status=JobStatus.DONE)
    for kind, retention_ms in RETENTION_MS.items():
        tx.jobs.delete_before(now_ms - retention_ms, kind=kind)
