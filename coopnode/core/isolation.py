"""Keeps one failing item from undoing the transaction that it shares with others, and the jobs that result."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, TypeVar

from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.core.jobs import JobKind, in_transaction, set_aside
from coopnode.protocol.p2p.items import ItemKind
from coopnode.storage import Transaction
from coopnode.storage.database import is_storage_failure
from coopnode.storage.tables.jobs import JobRow

if TYPE_CHECKING:
    from coopnode.core.context import NodeContext

T = TypeVar("T")


@dataclass(slots=True)
class ItemOutcome:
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


def _ingest_again(tx: Transaction, context: NodeContext, job: JobRow) -> None:
    context.ingest_items(tx, [(ItemKind(job.key.partition(" ")[0]), job.payload)])


def _restart_consensus(tx: Transaction, context: NodeContext, _: JobRow) -> None:
    context.consensus.reset_cache()
    context.process_pending(tx)


def _import_again(tx: Transaction, context: NodeContext, job: JobRow) -> None:
    context.import_blocks(tx, [job.payload], [])


def _refuse_discard(*_: object) -> None:
    raise NodeError("A final block cannot be discarded. Upgrade coopnode, or report the error in the node's log.")


GOSSIP_JOB = JobKind("gossip", Message("Store an update from a member"), in_transaction(_ingest_again))
CONSENSUS_JOB = JobKind("consensus", Message("Agree on the next block"), in_transaction(_restart_consensus))
BLOCK_JOB = JobKind("block", Message("Apply a final block"), in_transaction(_import_again), discard=_refuse_discard)
JOB_KINDS = (GOSSIP_JOB, CONSENSUS_JOB, BLOCK_JOB)
