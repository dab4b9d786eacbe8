"""The `coopnode job` commands."""

from __future__ import annotations

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.node.rpc_schemas import ChangedJobs, DiscardJobs, FailedJobView, ListFailedJobs, RetryJobs


@click.group("job")
@with_examples("coopnode job list", "coopnode job retry 12")
def job() -> None:
    """Retry or discard background jobs that have failed."""


@job.command("list")
@json_option
@with_examples("coopnode job list")
@pass_state
def list_jobs(state: CliContext, *, as_json: bool) -> None:
    """List the latest failed jobs of each kind, with their cause and origin."""
    listed = state.execute(ListFailedJobs())
    if as_json:
        output.print_json(listed)
    elif listed.jobs:
        output.print_table((">ID", "Kind", "Item", "Origin", "Cause", "Next attempt"), map(_format_job, listed.jobs))
    else:
        output.print_line("No failed jobs.")


@job.command("retry")
@click.argument("id_or_kind")
@json_option
@with_examples("coopnode job retry 12", "coopnode job retry webhook")
@pass_state
def retry_jobs(state: CliContext, id_or_kind: str, *, as_json: bool) -> None:
    """Have the running node try a failed job again, or all of one kind."""
    _print_changed(state.execute(RetryJobs(id_or_kind)), "Queued", as_json=as_json)


@job.command("discard")
@click.argument("id_or_kind")
@json_option
@with_examples("coopnode job discard 12")
@pass_state
def discard_jobs(state: CliContext, id_or_kind: str, *, as_json: bool) -> None:
    """Delete a failed job, or all of one kind. The work stays undone."""
    _print_changed(state.execute(DiscardJobs(id_or_kind)), "Discarded", as_json=as_json)


def _format_job(view: FailedJobView) -> tuple[object, ...]:
    next_ms = view.next_attempt_ms
    next_attempt = "none" if next_ms is None else output.format_time(next_ms) if next_ms else "now"
    return view.id, view.kind, view.order or view.key, view.origin or "this node", str(view.cause), next_attempt


def _print_changed(changed: ChangedJobs, verb: str, *, as_json: bool) -> None:
    if as_json:
        output.print_json(changed)
    else:
        output.print_line(f"{verb} {output.pluralize(changed.count, 'job')}.")
