"""Kinds of background jobs, including those for the items that gossip and consensus set aside.

A feature declares a `JobKind`, lists it in a file's `JOB_KINDS` and names that file in its manifest. It
then queues work with `tx.jobs.add`, or reports a bad item and goes on with the next:

    MESSAGE_JOB = JobKind("message", Message("Process a message"), run=in_transaction(process_again))
    JOB_KINDS = (MESSAGE_JOB,)

    isolation.set_aside(tx, MESSAGE_JOB.name, message_id.hex(), error, now_ms, member_id=author)
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from typing import Any

from msgspec import Struct

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.node.state.context import NodeContext
from coopnode.node.state.isolation import BLOCK_JOB, CONSENSUS_JOB, GOSSIP_JOB
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.jobs import JobRow
from coopnode.protocol.p2p.items import ItemKind


class JobResult(Struct, frozen=True):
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


class JobKind(Struct, frozen=True):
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
    is_paused: Callable[[Transaction, NodeContext, str], bool] | None = None
    """Whether the jobs for a destination must wait for the owner's confirmation; see `node.state.destinations`."""


def in_transaction(action: Callable[[Transaction, NodeContext, JobRow], None]) -> JobHandler:
    """Return a handler that runs *action* in one write transaction."""
    return lambda host, job: host.run_action(lambda tx: action(tx, host.context, job))


def _ingest_again(tx: Transaction, context: NodeContext, job: JobRow) -> None:
    context.ingest_items(tx, [(ItemKind(job.key.partition(" ")[0]), job.payload)])


def _restart_consensus(tx: Transaction, context: NodeContext, _: JobRow) -> None:
    context.consensus.reset_cache()
    context.process_pending(tx)


def _import_again(tx: Transaction, context: NodeContext, job: JobRow) -> None:
    context.import_blocks(tx, [job.payload], [])


def _refuse_discard(*_: object) -> None:
    raise NodeError("Final minutes cannot be discarded. Upgrade coopnode, or report the error in the node's log.")


JOB_KINDS = (
    JobKind(GOSSIP_JOB, Message("Store an update from a member"), in_transaction(_ingest_again)),
    JobKind(CONSENSUS_JOB, Message("Record the next decisions"), in_transaction(_restart_consensus)),
    JobKind(BLOCK_JOB, Message("Apply new minutes"), in_transaction(_import_again), discard=_refuse_discard),
)
