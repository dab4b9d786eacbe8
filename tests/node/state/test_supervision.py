"""The supervisor's verdicts on failing, hanging and healthy tasks."""

from __future__ import annotations

import asyncio
from contextlib import nullcontext

import pytest

from coopnode.node.state import supervision
from coopnode.node.state.supervision import StalledTask, TaskSupervisor, contain_errors, idle, report_progress
from coopnode.node.storage import StorageError, StorageUnavailableError

pytestmark = pytest.mark.quick


@pytest.fixture
def tasks(monkeypatch: pytest.MonkeyPatch) -> TaskSupervisor:
    monkeypatch.setattr(supervision, "MIN_RESTART_DELAY_S", 0)
    monkeypatch.setattr(supervision, "STORAGE_RETRY_DELAY_S", 0)
    return TaskSupervisor()


@pytest.mark.parametrize("is_contained", [False, True])
async def test_third_failed_round_in_a_row_stalls_until_one_succeeds(tasks: TaskSupervisor, is_contained: bool) -> None:
    divisors = [0, 0, 1, 0, 0, 0, 1, 1]
    verdicts = []

    async def work() -> None:
        while divisors:
            await idle(0)
            verdicts.append(len(tasks.list_stalled()))
            with contain_errors() if is_contained else nullcontext():
                divmod(1, divisors.pop(0))

    await tasks.start("division", work)
    assert verdicts == [0, 0, 0, 0, 0, 0, 1, 0]
    assert tasks.failure_counts == {"division": 5}


async def test_long_round_stalls_but_a_long_wait_does_not(
    tasks: TaskSupervisor, monkeypatch: pytest.MonkeyPatch
) -> None:
    now_s = 0.0
    step = asyncio.Event()
    monkeypatch.setattr(asyncio.get_running_loop(), "time", lambda: now_s)

    async def hang() -> None:
        await step.wait()
        report_progress()
        await asyncio.create_task(wait())  # an idle child does not excuse its parent

    async def wait() -> None:
        await idle(None, asyncio.Event())

    running = [tasks.start("hanging", hang), tasks.start("waiting", wait)]
    for _round in range(2):
        for _turn in range(3):
            await asyncio.sleep(0)
        now_s += 299
        assert tasks.list_stalled() == []
        now_s += 2
        assert tasks.list_stalled() == [StalledTask("hanging", "")]
        step.set()
    for task in running:
        task.cancel()
    await asyncio.wait(running)
    assert tasks.list_stalled() == []


async def test_full_disk_is_waited_out_and_a_corrupt_database_is_fatal(tasks: TaskSupervisor) -> None:
    corrupt = StorageError("corrupt")
    fatal = list[StorageError]()
    errors = [*[StorageUnavailableError("full")] * 5, corrupt]
    tasks.on_fatal_error = fatal.append

    async def work() -> None:
        raise errors.pop(0)

    await tasks.start("writer", work)
    assert (fatal, tasks.failure_counts) == ([corrupt], {"writer": 0})


async def test_error_during_cleanup_does_not_undo_a_cancellation(tasks: TaskSupervisor) -> None:
    async def work() -> None:
        try:
            await idle(60)
        finally:
            raise OSError

    task = tasks.start("untidy", work)
    await asyncio.sleep(0)
    task.cancel()
    await asyncio.wait([task])
    assert task.cancelled()
