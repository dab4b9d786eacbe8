"""Supervision of background tasks: restart those that fail, and report those that make no progress.

A background task is a loop that does a round of work and then calls `idle`:

    async def run() -> None:
        while True:
            await send_reminders()
            await idle(60)

    context.tasks.start("reminders", run)

`idle` is the task's heartbeat. A task is stalled while its rounds keep failing, or while one round takes too long.
Restarts follow Erlang/OTP's one-for-one strategy, but never give up. Everything here runs on the event loop.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.node.storage import StorageError, StorageUnavailableError

log = logging.getLogger(__name__)
MAX_FAILED_ROUNDS = 3
"""This many failed rounds in a row make a task stalled."""
MAX_ROUND_S = 300.0
MIN_RESTART_DELAY_S = 0.5
MAX_RESTART_DELAY_S = 30.0
STORAGE_RETRY_DELAY_S = 2.0
"""Delay before a restart while the disk is full or the database server is unreachable."""
MAX_CAUSE_LENGTH = 200
TaskWork = Callable[[], Awaitable[None]]


class StalledTask(Struct, frozen=True):
    """A background task that makes no progress."""

    name: str
    cause: str
    """The latest error, or "" if the task hangs. Only for the operator, because it can quote any data."""

    @property
    def warning(self) -> Message:
        """The problem and its remedy."""
        if self.cause:
            return Message(
                "The background task '{name}' keeps failing ({cause}). It is retried automatically. "
                "If this goes on, report the error in the node's log.",
                name=self.name,
                cause=self.cause,
            )
        return Message("The background task '{name}' has stopped responding. Restart the node.", name=self.name)


class _TaskState(Struct):
    supervisor: TaskSupervisor
    name: str
    max_round_s: float
    task: asyncio.Task[None] | None = None
    deadline_s: float | None = None
    """Event loop time by which the round must end or report progress. None while the task is idle."""
    failed_rounds: int = 0
    has_round_failed: bool = False
    cause: str = ""


_STATE = ContextVar[_TaskState]("supervised task")


class TaskSupervisor:
    """Runs background tasks and knows which of them are stalled."""

    def __init__(self) -> None:
        self.failure_counts: dict[str, int] = {}
        """The number of errors by task name, for every task that has been started."""
        self.on_fatal_error: Callable[[StorageError], None] | None = None
        """Called instead of a restart if a task finds the database unusable."""
        self._states: dict[asyncio.Task[None], _TaskState] = {}

    def start(self, name: str, work: TaskWork, *, max_round_s: float = MAX_ROUND_S) -> asyncio.Task[None]:
        """Run `work` until it returns or the caller cancels the returned task. After an error, call it again.

        `name` is public, so it must not identify a member or buyer. Tasks of the same kind share it.
        """
        state = _TaskState(self, name, max_round_s)
        task = state.task = asyncio.create_task(self._supervise(state, work), name=name)
        self._states[task] = state
        self.failure_counts.setdefault(name, 0)
        task.add_done_callback(self._states.pop)
        return task

    def list_stalled(self) -> list[StalledTask]:
        """Return the tasks that keep failing or hang, in the order in which they were started. Thread-safe."""
        stalled = []
        for task, state in self._states.copy().items():
            if (deadline_s := state.deadline_s) is not None and task.get_loop().time() > deadline_s:
                stalled.append(StalledTask(state.name, ""))
            elif state.failed_rounds >= MAX_FAILED_ROUNDS:
                stalled.append(StalledTask(state.name, state.cause))
        return stalled

    async def _supervise(self, state: _TaskState, work: TaskWork) -> None:
        _STATE.set(state)
        while True:
            report_progress()
            try:
                return await work()
            except Exception as error:
                is_temporary = isinstance(error, StorageUnavailableError)
                if isinstance(error, StorageError) and not is_temporary and self.on_fatal_error is not None:
                    return self.on_fatal_error(error)
                report_failure(error, restarts=True)
            if state.task is not None and state.task.cancelling():  # the error came from cleaning up
                raise asyncio.CancelledError
            state.deadline_s = None
            backoff_s = min(MIN_RESTART_DELAY_S * state.failed_rounds**2, MAX_RESTART_DELAY_S)
            await asyncio.sleep(STORAGE_RETRY_DELAY_S if is_temporary else backoff_s)


def repeat(
    interval_s: float, step: Callable[[], Awaitable[object]], wait: Callable[[float], Awaitable[object]] | None = None
) -> TaskWork:
    """Return a task that runs `step` at once, and again `interval_s` after each run. `wait` replaces `idle`."""

    async def run() -> None:
        while True:
            await step()
            if (state := _get_own_state()) is not None:
                state.has_round_failed = False  # after a restart, do not wait a whole interval to end the warning
            await (wait or idle)(interval_s)

    return run


async def idle(timeout_s: float | None, wakeup: asyncio.Event | None = None) -> bool:
    """End the current task's round, and wait for `wakeup` or the timeout. Return whether `wakeup` ended the wait."""
    if timeout_s is None and is_recovering():  # only another round can show that the task works again
        timeout_s = MIN_RESTART_DELAY_S
    with waiting():
        if wakeup is None:
            assert timeout_s is not None, "nothing would end the wait"
            await asyncio.sleep(timeout_s)
            return False
        return await wait_for_event(wakeup, timeout_s)


async def wait_for_event(event: asyncio.Event, timeout_s: float | None) -> bool:
    """Return True once `event` is set, or False after the timeout."""
    try:
        # Not wait_for: before Python 3.12 it swallows a cancellation that coincides with the event.
        async with asyncio.timeout(timeout_s):
            return await event.wait()
    except TimeoutError:
        return False


async def cancel_tasks(*tasks: asyncio.Task[object]) -> None:
    """Cancel tasks and wait until they have ended, ignoring their errors."""
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)


@contextmanager
def waiting() -> Iterator[None]:
    """Like `idle`, around any other wait that may rightly last forever, such as for a subprocess to exit."""
    if (state := _get_own_state()) is not None:
        if not state.has_round_failed:
            state.failed_rounds = 0
        state.has_round_failed = False
        state.deadline_s = None
    try:
        yield
    finally:
        report_progress()


def is_recovering() -> bool:
    """Return whether the current task has failed and has yet to complete a round since."""
    state = _get_own_state()
    return state is not None and state.has_round_failed


def report_progress() -> None:
    """Restart the time limit of the current task's round. Call it between the steps of long work."""
    if (state := _get_own_state()) is not None:
        state.deadline_s = asyncio.get_running_loop().time() + state.max_round_s


def report_failure(error: Exception, *, restarts: bool = False) -> None:
    """Log an error that the current task has caught, and count its round as failed.

    With `restarts`, the task starts over. Reaching its next `idle` is then no success, since many loops wait first.
    """
    if isinstance(error, StorageUnavailableError):  # not the task's fault, and the node reports it by itself
        log.warning("%s", error)
        return
    state = _get_own_state()
    log.error("Unexpected error in %s", f"the task '{state.name}'" if state else "background work", exc_info=error)
    if state is not None:
        state.supervisor.failure_counts[state.name] += 1
        state.failed_rounds += restarts or not state.has_round_failed
        state.cause = f"{type(error).__name__}: {error}"[:MAX_CAUSE_LENGTH]
        state.has_round_failed = True


@contextmanager
def contain_errors() -> Iterator[None]:
    """Report an error in one part of a round, and go on with the rest instead of restarting the task."""
    try:
        yield
    except Exception as error:
        report_failure(error)


def _get_own_state() -> _TaskState | None:
    """Return the current task's state, or None if it is not supervised. A child task does not speak for its parent."""
    state = _STATE.get(None)
    return state if state is not None and state.task is asyncio.current_task() else None
