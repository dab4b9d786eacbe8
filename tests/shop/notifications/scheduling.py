"""Wait for the notification scheduler of a running node."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.shop.notifications import scheduler
from tests.support.jobs import run_due_jobs
from tests.support.web_harness import RunningNode, wait_until


async def let_scheduler_run(node: RunningNode) -> None:
    """Wait until the scheduler has made a whole new pass over all sources on each channel, and its jobs have run."""
    queue_due = scheduler._queue_due
    finished = set()

    async def record_pass(*arguments: Any) -> None:
        await queue_due(*arguments)
        finished.add(arguments)

    task_count = 8 if node.node.context.config.smtp_server else 4
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(scheduler, "_queue_due", record_pass)
        await wait_until(lambda: len(finished) == task_count)
    await run_due_jobs(node.node.jobs)
