"""The `coopnode job` commands."""

from __future__ import annotations

from functools import partial

import click

from coopnode.node.cli import output
from coopnode.node.cli.context import with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.node.runtime.rpc_schemas import (
    ChangedJobs,
    DiscardJobs,
    FailedJobList,
    FailedJobView,
    ListFailedJobs,
    RetryJobs,
)


@click.group("job")
@with_examples("coopnode job list", "coopnode job retry 12")
def job() -> None:
    """Retry or discard background jobs that have failed."""


def _print_jobs(listed: FailedJobList) -> None:
    output.print_table(
        (">ID", "Kind", "Item", "Origin", "Cause", "Next attempt"),
        map(_format_job, listed.jobs),
        empty="No failed jobs.",
    )


def _format_job(view: FailedJobView) -> tuple[object, ...]:
    next_ms = view.next_attempt_ms
    if next_ms is None:
        next_attempt = "none"
    elif next_ms:
        next_attempt = output.format_time(next_ms)
    else:
        next_attempt = "now"
    return view.id, view.kind, view.order or view.key, view.origin or "this node", str(view.cause), next_attempt


def _print_changed(changed: ChangedJobs, verb: str) -> None:
    output.print_line(f"{verb} {output.pluralize(changed.count, 'job')}.")


add_operation(job, ListFailedJobs, _print_jobs)
add_operation(job, RetryJobs, partial(_print_changed, verb="Queued"), "12", "webhook")
add_operation(job, DiscardJobs, partial(_print_changed, verb="Discarded"), "12")
