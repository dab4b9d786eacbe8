"""Work on the event loop gives way to other tasks, and to a thread if it is slow."""

from __future__ import annotations

import asyncio

import pytest

from coopnode.common.inline_work import InlineRunner, require_thread
from tests.support.inline_work import runs_inline

pytestmark = pytest.mark.quick


async def test_slow_work_moves_to_threads_for_a_while() -> None:
    times_ms = [0]
    runner = InlineRunner(lambda: times_ms[-1])
    assert await runs_inline(runner, lambda: times_ms.append(15))
    assert not await runs_inline(runner, lambda: times_ms.append(35))
    times_ms.append(214)
    assert not await runs_inline(runner, object)
    times_ms.append(215)
    assert await runs_inline(runner, object)


async def test_step_that_needs_a_thread_affects_no_other_work() -> None:
    runner = InlineRunner(int)
    assert [await runs_inline(runner, step) for step in (require_thread, object)] == [False, True]


async def test_other_callbacks_run_between_pieces_of_work() -> None:
    runner = InlineRunner(int)
    events = list[str]()

    def step() -> None:
        events.append("work")
        asyncio.get_running_loop().call_soon(events.append, "other")

    await asyncio.gather(*(runs_inline(runner, step) for _ in range(4)))
    assert events == ["work", "other"] * 4
