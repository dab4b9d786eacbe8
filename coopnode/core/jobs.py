"""Kinds of background jobs, and setting aside an item that a background task cannot process.

A feature declares a `JobKind`, lists it in a file's `JOB_KINDS` and names that file in its manifest. It
then queues work with `tx.jobs.add`, or reports a bad item and goes on with the next:

    MESSAGE_JOB = JobKind("message", Message("Process a message"), run=in_transaction(process_again))
    JOB_KINDS = (MESSAGE_JOB,)

    set_aside(tx, MESSAGE_JOB, message_id.hex(), error, now_ms, member_id=author)
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from coopnode.common.errors import TranslatableError, truncate_input
from coopnode.common.i18n import Message
from coopnode.protocol.errors import ProtocolError
from coopnode.storage import Transaction
from coopnode.storage.tables.jobs import JobRow, JobStatus

if TYPE_CHECKING:
    from coopnode.core.context import NodeContext

log = logging.getLogger(__name__)
MAX_SET_ASIDE_PER_MEMBER, MAX_SET_ASIDE_PER_ORIGIN = 20, 1_000
"""Limits on the items of one kind that are recorded for one member, and for any other origin."""


@dataclass(frozen=True, slots=True)
class JobResult:
    """The outcome of running a job. The default is success."""

    cause: Message | None = None
    """Why it failed. It must not hold personal data."""
    is_final: bool = False
    """Whether retrying cannot help."""
    next_ms: int | None = None
    """After a success, when to run the job again. After a failure, the earliest time for the retry."""
    is_skipped: bool = False
    """Whether nothing was attempted, so that only `next_ms` applies."""
    is_outage: bool = False
    """Whether the destination's other jobs should wait as long as this one."""
    response_status: int | None = None


JobHandler = Callable[[Any, JobRow], Awaitable[JobResult | None]]
"""Takes the node runtime and the job. None means success, and an exception means failure. Must be idempotent."""


@dataclass(frozen=True, slots=True)
class JobKind:
    """How the jobs of one kind are run, retried and discarded."""

    name: str
    title: Message
    run: JobHandler | None = None
    """None for items that can only be discarded."""
    retry_delays_s: Sequence[int] = ()
    """The wait after each failure. When they are used up, the job waits for the operator."""
    max_workers: int = 1
    """How many jobs for one destination may run at once. Another starts only while the running ones are slow."""
    timeout_s: float = 300
    never_gives_up: bool = False
    """Whether the last of the retry delays repeats."""
    keeps_log: bool = False
    """Whether to keep jobs that are done, without which their keys can be used again."""
    discard: Callable[[Transaction, NodeContext, JobRow], None] | None = None
    """Called before the operator discards a job. Raises NodeError to refuse."""


def in_transaction(action: Callable[[Transaction, NodeContext, JobRow], None]) -> JobHandler:
    """Return a handler that runs *action* in one write transaction."""
    return lambda host, job: host.run_action(lambda tx: action(tx, host.context, job))


def set_aside(
    tx: Transaction,
    kind: JobKind,
    key: str,
    cause: Exception | Message,
    now_ms: int,
    *,
    member_id: bytes = b"",
    origin: str = "",
    payload: bytes = b"",
) -> bool:
    """Record and log an item as a failed job, or update the job that has its *key*. See `JobRow` for the arguments.

    Returns False, and stores nothing, if its origin has too many. The job must therefore name the item instead of
    holding the only copy. Call `tx.jobs.delete(kind=kind.name, key=key)` if the item later succeeds or disappears.
    """
    stored = tx.jobs.get(kind.name, key)
    job = stored or JobRow(kind.name, key, now_ms, member_id=member_id, origin=origin)
    job = replace(job, payload=payload, status=JobStatus.FAILED, cause=describe_cause(cause), last_attempt_ms=now_ms)
    job = replace(job, attempts=job.attempts + 1, revision=job.revision + 1)
    if stored is not None:
        tx.jobs.save(job)
        return True
    limit = MAX_SET_ASIDE_PER_MEMBER if member_id else MAX_SET_ASIDE_PER_ORIGIN
    if tx.jobs.count(kind=kind.name, member_id=member_id, **({} if member_id else {"origin": origin})) >= limit:
        return False
    log_failure(job, cause)
    return tx.jobs.add(job)


def describe_cause(cause: Exception | Message) -> Message:
    """Return what to tell the operator. The text of an unexpected error is left out: it may quote personal data."""
    if isinstance(cause, Message):
        return cause
    if isinstance(cause, TranslatableError):
        return cause.message
    if isinstance(cause, ProtocolError):
        return Message("Invalid data: {detail}", detail=truncate_input(cause))
    if isinstance(cause, TimeoutError):
        return Message("It took too long and was stopped.")
    return Message("Internal error ({name}). See the node's log.", name=type(cause).__name__)


def log_failure(job: JobRow, cause: Exception | Message) -> None:
    """Log why a job failed, with a traceback if that was unexpected."""
    error = None if isinstance(cause, Message | TranslatableError | ProtocolError | TimeoutError) else cause
    origin = job.member_id.hex() or job.origin or "this node"
    log.warning("%s job %r of %s failed: %s", job.kind, job.key, origin, describe_cause(cause), exc_info=error)
