"""Operations on failed jobs: list, retry and discard."""

from __future__ import annotations

from coopnode.common.errors import NodeError, NotFoundError
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.runtime.registry import get_job_kind
from coopnode.node.runtime.rpc_schemas import (
    ChangedJobs,
    DiscardJobs,
    FailedJobList,
    FailedJobView,
    ListFailedJobs,
    RetryJobs,
)
from coopnode.node.state.context import NodeContext
from coopnode.node.state.hooks import find_order
from coopnode.node.state.jobs import JobKind
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.jobs import JobRow, JobStatus

MAX_LISTED_PER_KIND = 50
"""So that a flood of one kind hides no other."""


def list_jobs(tx: Transaction, context: NodeContext, _: ListFailedJobs) -> FailedJobList:
    """Return the jobs whose last attempt failed."""
    catalog = CatalogReader(tx, context)
    counts = tx.jobs.count_failing(1)
    jobs = [job for kind in counts for job in tx.jobs.list_failing(MAX_LISTED_PER_KIND, kind=kind)]
    return FailedJobList([_build_view(tx, catalog, get_job_kind(job.kind), job) for job in jobs], counts)


def retry_jobs(tx: Transaction, _: NodeContext, request: RetryJobs) -> ChangedJobs:
    """Queue failed jobs again. Raises NotFoundError, or NodeError if their kind cannot be retried."""
    jobs = _require_jobs(tx, request.job)
    if get_job_kind(jobs[0].kind).run is None:
        raise NodeError("This job cannot be retried. You can only discard it.")
    return ChangedJobs(sum(tx.jobs.restart(job_id=job.job_id) for job in jobs))


def discard_jobs(tx: Transaction, context: NodeContext, request: DiscardJobs) -> ChangedJobs:
    """Delete failed jobs. Raises NotFoundError, or NodeError if their kind refuses."""
    jobs = _require_jobs(tx, request.job)
    for job in jobs:
        if discard := get_job_kind(job.kind).discard:
            discard(tx, context, job)
        tx.jobs.delete(job_id=job.job_id)
    return ChangedJobs(len(jobs))


def _require_jobs(tx: Transaction, text: str) -> list[JobRow]:
    filters: dict[str, object] = {"job_id": int(text)} if text.isdecimal() and len(text) < 16 else {"kind": text}
    jobs = tx.jobs.list_failing(tx.jobs.count(**filters), **filters)
    if not jobs:
        raise NotFoundError("There is no such failed job. It may have succeeded in the meantime.")
    return jobs


def _build_view(tx: Transaction, catalog: CatalogReader, kind: JobKind, job: JobRow) -> FailedJobView:
    assert job.cause is not None, "the job has failed"
    order = find_order.run_until_result(tx, job.subject_id)
    member_id = job.member_id or (order.member_id if order and not job.origin else b"")
    return FailedJobView(
        id=job.job_id,
        kind=job.kind,
        title=kind.title,
        key=job.key,
        origin=", ".join(filter(None, (catalog.get_member_name(member_id) if member_id else "", job.origin))),
        member=member_id.hex(),
        order="" if order is None else order.number or job.subject_id.hex()[:8],
        cause=job.cause,
        attempts=job.attempts,
        last_attempt_ms=job.last_attempt_ms or job.created_ms,
        next_attempt_ms=job.due_ms if job.status is JobStatus.PENDING else None,
        can_retry=kind.run is not None,
    )


OPERATIONS = (query(ListFailedJobs, list_jobs), mutation(RetryJobs, retry_jobs), mutation(DiscardJobs, discard_jobs))
