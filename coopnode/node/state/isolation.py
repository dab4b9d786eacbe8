"""Keeps one failing item from undoing the transaction that it shares with others, and sets it aside as a job."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TypeVar

from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.errors import TranslatableError, truncate_input
from coopnode.common.i18n import Message
from coopnode.node.storage import Transaction
from coopnode.node.storage.database import is_storage_failure
from coopnode.node.storage.tables.jobs import JobRow, JobStatus
from coopnode.protocol.errors import ProtocolError

T = TypeVar("T")
log = logging.getLogger(__name__)

# Limits on the items of one kind that are recorded for one member, and for any other origin.
MAX_SET_ASIDE_PER_MEMBER = 20
MAX_SET_ASIDE_PER_ORIGIN = 1_000

GOSSIP_JOB = "gossip"
CONSENSUS_JOB = "consensus"
BLOCK_JOB = "block"


class ItemOutcome(Struct):
    """Holds the exception that ended an `isolate` block, if any."""

    error: Exception | None = None


@contextmanager
def isolate(tx: Transaction) -> Iterator[ItemOutcome]:
    """Undo the block's writes if it raises, and suppress the exception unless the database itself is failing.

    The caller must then restore its in-memory state and report the error.
    """
    outcome = ItemOutcome()
    tx.begin_savepoint()
    try:
        yield outcome
    except Exception as error:
        if is_storage_failure(error):
            raise
        outcome.error = error
    tx.end_savepoint(roll_back=outcome.error is not None)


def try_consensus_item(
    tx: Transaction, item_id: bytes, member_id: bytes, now_ms: int, work: Callable[[], T]
) -> T | None:
    """Run the work of consensus on one message or poll. If it raises, report it under its author and return None."""
    with isolate(tx) as outcome:
        result = work()
    if outcome.error is None:
        return result
    set_aside(tx, CONSENSUS_JOB, item_id.hex(), outcome.error, now_ms, member_id=member_id)
    return None


def set_aside(
    tx: Transaction,
    kind: str,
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
    holding the only copy. Call `tx.jobs.delete(kind=kind, key=key)` if the item later succeeds or disappears.
    """
    stored = tx.jobs.get(kind, key)
    job = stored or JobRow(kind, key, now_ms, member_id=member_id, origin=origin)
    job = replace(job, payload=payload, status=JobStatus.FAILED, cause=describe_cause(cause), last_attempt_ms=now_ms)
    job = replace(job, attempts=job.attempts + 1, revision=job.revision + 1)
    if stored is not None:
        tx.jobs.save(job)
        return True
    limit = MAX_SET_ASIDE_PER_MEMBER if member_id else MAX_SET_ASIDE_PER_ORIGIN
    if tx.jobs.count(kind=kind, member_id=member_id, **({} if member_id else {"origin": origin})) >= limit:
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
