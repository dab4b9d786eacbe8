"""Tests for the planner's worker process: startup, idle shutdown and failure recovery."""

from __future__ import annotations

import asyncio
import os
import signal
from collections.abc import AsyncIterator
from dataclasses import replace

import pytest

from benchmarks.planning_problems import generate_problem
from coopnode.common.distances import TravelMatrix
from coopnode.common.errors import NodeError
from coopnode.modules.shopping.planner import worker
from coopnode.modules.shopping.planner.problem import InvalidProblemError, PlanningMode
from coopnode.modules.shopping.planner.solve import solve_plan
from coopnode.modules.shopping.planner.worker import PlannerClient, PlanRequest

PROBLEM = generate_problem(5, 4, seed=1)
QUICK = PlanRequest(PlanningMode.BEST, time_limit_ms=60_000, iterations=50)


@pytest.fixture
async def planner() -> AsyncIterator[PlannerClient]:
    instance = PlannerClient()
    yield instance
    await instance.close()


def process_id(planner: PlannerClient) -> int:
    assert planner._process is not None
    return planner._process.pid


async def test_worker_matches_in_process_solver(planner: PlannerClient) -> None:
    plans = await planner.plan(PROBLEM, [QUICK, replace(QUICK, mode=PlanningMode.SHORTEST)])
    expected = [solve_plan(PROBLEM, mode, iterations=50) for mode in (PlanningMode.BEST, PlanningMode.SHORTEST)]
    assert [replace(plan, elapsed_ms=0) for plan in plans] == expected


async def test_planning_does_not_block_event_loop(planner: PlannerClient) -> None:
    await planner.warm_up()
    task = asyncio.create_task(planner.plan(generate_problem(30, 20, seed=1), [replace(QUICK, iterations=200)]))
    iterations = 0
    while not task.done():
        await asyncio.sleep(0)
        iterations += 1
    assert await task
    assert iterations > 100


async def test_invalid_problem_raises_without_restarting_worker(planner: PlannerClient) -> None:
    await planner.warm_up()
    first = process_id(planner)
    with pytest.raises(InvalidProblemError, match="square"):
        await planner.plan(replace(PROBLEM, travel=TravelMatrix(((0,),), ())), [QUICK])
    assert await planner.plan(PROBLEM, [QUICK])
    assert process_id(planner) == first


async def test_crash_is_reported_and_worker_replaced(planner: PlannerClient) -> None:
    await planner.warm_up()
    first = process_id(planner)
    os.kill(first, signal.SIGSTOP)
    task = asyncio.create_task(planner.plan(PROBLEM, [QUICK]))
    await asyncio.sleep(0)
    os.kill(first, signal.SIGKILL)
    with pytest.raises(NodeError, match="failed"):
        await task
    assert await planner.plan(PROBLEM, [QUICK])
    assert process_id(planner) != first


async def test_stalled_worker_times_out(planner: PlannerClient, monkeypatch: pytest.MonkeyPatch) -> None:
    await planner.warm_up()
    os.kill(process_id(planner), signal.SIGSTOP)
    monkeypatch.setattr(worker, "STARTUP_ALLOWANCE_S", 0.05)
    with pytest.raises(NodeError, match="timed out"):
        await planner.plan(PROBLEM, [replace(QUICK, time_limit_ms=1)])
    assert planner._process is None


async def test_cancelled_request_does_not_leak_result(planner: PlannerClient) -> None:
    await planner.warm_up()
    os.kill(process_id(planner), signal.SIGSTOP)
    cancelled = asyncio.create_task(planner.plan(PROBLEM, [QUICK]))
    await asyncio.sleep(0)
    cancelled.cancel()
    plans = await planner.plan(PROBLEM, [replace(QUICK, mode=PlanningMode.DELIVERED)])
    assert [plan.mode for plan in plans] == [PlanningMode.DELIVERED]


async def test_full_queue_rejects_request(planner: PlannerClient, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(worker, "MAX_QUEUED", 1)
    first = asyncio.create_task(planner.plan(PROBLEM, [QUICK]))
    await asyncio.sleep(0)
    with pytest.raises(NodeError, match="Too many"):
        await planner.plan(PROBLEM, [QUICK])
    assert await first


async def test_idle_worker_exits() -> None:
    planner = PlannerClient(idle_s=0)
    await planner.warm_up()
    process = planner._process
    assert process is not None
    assert await process.wait() == -signal.SIGKILL
    assert await planner.plan(PROBLEM, [QUICK])
    await planner.close()
