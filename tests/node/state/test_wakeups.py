"""No change is lost, and frequent ones share a round."""

from __future__ import annotations

import asyncio

import pytest

from coopnode.node.state.supervision import TaskSupervisor, report_failure
from coopnode.node.state.wakeups import NodeChange, TaskWakeups, get_timeout_s

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("change", "min_interval_s", "is_woken"),
    [
        (NodeChange.DATA, 0, True),
        (NodeChange.ANY, 0, True),
        (NodeChange.NETWORK, 0, False),
        (NodeChange.DATA, 999, False),
    ],
)
async def test_change_during_a_round_ends_the_next_wait(
    change: NodeChange, min_interval_s: int, is_woken: bool
) -> None:
    wakeups = TaskWakeups()
    watcher = wakeups.watch(NodeChange.DATA)
    await asyncio.to_thread(wakeups.notify, change)
    wait = asyncio.create_task(watcher.wait(None, min_interval_s=min_interval_s))
    for _ in range(10):
        await asyncio.sleep(0)
    assert wait.done() is is_woken
    watcher.wake()
    await wait


def test_timeout_ignores_deadlines_that_have_passed() -> None:
    assert get_timeout_s([1_000, 9_000, 3_500], 1_000) == 2.5
    assert get_timeout_s([1_000], 1_000) is None


async def test_failed_round_is_repeated_without_a_change() -> None:
    watcher = TaskWakeups().watch(NodeChange.DATA)

    async def work() -> None:
        report_failure(ValueError())
        await watcher.wait(None, min_interval_s=0)

    await asyncio.wait_for(TaskSupervisor().start("failing", work), 30)
