"""Runs the job queue without waiting for its timer."""

from __future__ import annotations

import asyncio

from coopnode.node.runtime import job_runner


async def run_due_jobs(runner: job_runner.JobRunner) -> None:
    """Return once no job is due or running."""
    await runner._start_workers()
    while runner._workers:
        await asyncio.wait(runner._workers, timeout=job_runner.SLOW_JOB_S)
        await runner._start_workers()
