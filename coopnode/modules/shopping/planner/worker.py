"""Subprocess that runs the planner, so that planning does not block the node.

It starts on demand and stops when idle. After a crash or timeout the caller gets an error and the next request starts a
new process. It communicates only through pipes and exits when they close. `PlannerClient` is the node's side, and
`serve` runs in the subprocess.
"""

from __future__ import annotations

import asyncio
import os
import pickle
import signal
import sys
from asyncio.subprocess import PIPE, Process
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import BinaryIO

from coopnode.common.clients import current_client
from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.common.quotas import ClientUsage, Quota
from coopnode.modules.shopping.planner.cp_sat import is_solver_available, solve_exactly
from coopnode.modules.shopping.planner.plan import PurchasePlan
from coopnode.modules.shopping.planner.problem import InvalidProblemError, PlanningMode, PurchaserProblem
from coopnode.modules.shopping.planner.solve import DEFAULT_ITERATIONS, solve_plan

IDLE_TIMEOUT_S = 120
MAX_QUEUED = 20
"""Further requests are rejected, since they would wait longer than a user will."""
STARTUP_ALLOWANCE_S = 20
"""Time allowed for startup and I/O on a busy machine."""

# Limits of the local search that precedes the exact solver. A good initial plan speeds up the solver.
WARM_START_MS = 5_000
WARM_START_ITERATIONS = 5_000

TIMEOUT_FACTOR = 5
"""A request times out after this multiple of its time budget."""
_LENGTH_PREFIX_BYTES = 8


@dataclass(frozen=True, slots=True)
class PlanRequest:
    """The planning mode (such as cheapest or shortest) and the time budget for one shopping plan."""

    mode: PlanningMode
    time_limit_ms: int = 300
    """For the local search."""
    iterations: int = DEFAULT_ITERATIONS
    solver_time_ms: int = 0
    """Time for the exact solver, or for the local search if OR-Tools is missing. 0 skips the exact solver."""


class PlannerClient:
    """Client of the planner subprocess. Concurrent requests are served one at a time."""

    def __init__(self, idle_s: float = IDLE_TIMEOUT_S) -> None:
        self._idle_s = idle_s
        self._process: Process | None = None
        self._lock = asyncio.Lock()
        self._queued = ClientUsage()
        self._idle_timer: asyncio.TimerHandle | None = None

    async def plan(self, problem: PurchaserProblem, requests: Sequence[PlanRequest]) -> list[PurchasePlan]:
        """Return one plan per request.

        Raises InvalidProblemError for an inconsistent problem, and NodeError if the queue is full or the process fails.
        """
        busy = Message("Too many trips are being planned. Try again in a moment.")
        with self._queued.hold(current_client.get(), Quota(MAX_QUEUED, MAX_QUEUED), busy):
            async with self._lock:
                return await self._request_plans(problem, requests)

    async def warm_up(self) -> None:
        """Start the planner subprocess ahead of an expected request."""
        async with self._lock:
            await self._ensure_process()
            self._schedule_idle_stop()

    async def close(self) -> None:
        """Stop the planner subprocess."""
        if self._idle_timer:
            self._idle_timer.cancel()
        if self._process is not None:
            await _kill_and_wait(self._process)
            self._process = None

    async def _request_plans(self, problem: PurchaserProblem, requests: Sequence[PlanRequest]) -> list[PurchasePlan]:
        process = await self._ensure_process()
        timeout_s = (
            STARTUP_ALLOWANCE_S
            + TIMEOUT_FACTOR * sum(request.time_limit_ms + request.solver_time_ms for request in requests) / 1000
        )
        answered = False
        try:
            async with asyncio.timeout(timeout_s):
                response = await _exchange(process, (problem, list(requests)))
            answered = True
        except TimeoutError:
            raise NodeError("Planning timed out. Try a shorter list.", status=503) from None
        except (OSError, EOFError, asyncio.IncompleteReadError) as error:
            raise NodeError("Planning failed. Try again, or try a shorter list.", status=500) from error
        finally:
            # Also on cancellation, or the next caller would receive this response.
            if not answered:
                self._process = None
                await asyncio.shield(_kill_and_wait(process))
        self._schedule_idle_stop()
        if isinstance(response, InvalidProblemError):
            raise response
        return response

    async def _ensure_process(self) -> Process:
        if self._idle_timer:
            self._idle_timer.cancel()
        if self._process is None or self._process.returncode is not None:
            self._process = await asyncio.create_subprocess_exec(
                *(sys.executable, "-m", __name__),
                stdin=PIPE,
                stdout=PIPE,
                env={**os.environ, "PYTHONPATH": os.pathsep.join(filter(None, sys.path))},
                start_new_session=True,  # Ctrl-C goes to the node, which stops the worker.
            )
        return self._process

    def _schedule_idle_stop(self) -> None:
        """Schedule the planner subprocess to stop after the idle timeout."""
        process = self._process
        assert process is not None

        def stop_if_idle() -> None:
            if not self._lock.locked() and self._process is process:
                self._process = None
                _kill(process)

        self._idle_timer = asyncio.get_running_loop().call_later(self._idle_s, stop_if_idle)


async def _exchange(process: Process, request: object) -> list[PurchasePlan] | InvalidProblemError:
    assert process.stdin is not None
    assert process.stdout is not None
    process.stdin.write(_encode_frame(request))
    await process.stdin.drain()
    length = int.from_bytes(await process.stdout.readexactly(_LENGTH_PREFIX_BYTES), "big")
    response: list[PurchasePlan] | InvalidProblemError = pickle.loads(await process.stdout.readexactly(length))  # noqa: S301  - from our own subprocess
    return response


def _encode_frame(value: object) -> bytes:
    payload = pickle.dumps(value)
    return len(payload).to_bytes(_LENGTH_PREFIX_BYTES, "big") + payload


def _kill(process: Process) -> None:
    if process.returncode is None:
        process.kill()


async def _kill_and_wait(process: Process) -> None:
    _kill(process)
    await process.wait()


# Subprocess side


def serve(reader: BinaryIO, writer: BinaryIO, env: Environment) -> None:
    """Serve planning requests until the input closes."""
    while len(length := reader.read(_LENGTH_PREFIX_BYTES)) == _LENGTH_PREFIX_BYTES:
        payload = reader.read(int.from_bytes(length, "big"))
        problem, requests = pickle.loads(payload)  # noqa: S301  - from the parent node
        try:
            response: object = [_solve_request(problem, request, env) for request in requests]
        except InvalidProblemError as error:
            response = error
        writer.write(_encode_frame(response))
        writer.flush()


def _solve_request(problem: PurchaserProblem, request: PlanRequest, env: Environment) -> PurchasePlan:
    mode = request.mode
    clock_ms = env.monotonic_ms
    search = partial(solve_plan, problem, mode, clock_ms=clock_ms)
    if not request.solver_time_ms:
        return search(iterations=request.iterations, time_limit_ms=request.time_limit_ms)
    if not is_solver_available():
        return search(iterations=sys.maxsize, time_limit_ms=request.solver_time_ms)
    plan = search(iterations=WARM_START_ITERATIONS, time_limit_ms=min(request.solver_time_ms // 5, WARM_START_MS))
    return solve_exactly(
        problem, mode, plan, seconds=(request.solver_time_ms - plan.elapsed_ms) / 1000, clock_ms=clock_ms
    )


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    os.nice(5)  # Serving pages has priority.
    serve(sys.stdin.buffer, sys.stdout.buffer, Environment())
