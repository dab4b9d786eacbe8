"""Run short, repeatable work on the event loop, and hand it to a thread if it turns out not to be short.

Passing a search to a thread and back costs a quarter of its time, mostly in waits for the GIL and in cold processor
caches. The work cannot be interrupted, so it calls `check_deadline` before each step that may take milliseconds.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from typing import TypeVar

T = TypeVar("T")
MAX_INLINE_MS = 15
BACKOFF_FACTOR = 10
"""After work has taken too long, threads are used for this many times as long."""
_is_overdue = ContextVar[Callable[[], bool] | None]("is_overdue", default=None)


class _DeadlineError(BaseException):
    """Like a cancellation, it must pass the handlers that isolate bad records."""


def check_deadline() -> None:
    """Abandon the current work if it has held the event loop for too long. Does nothing on a thread."""
    if (is_overdue := _is_overdue.get()) is not None and is_overdue():
        raise _DeadlineError


def is_inline() -> bool:
    """Return whether the current work runs on the event loop."""
    return _is_overdue.get() is not None


def require_thread() -> None:
    """Abandon the current work if it runs on the event loop. Call it before a step that may be slow."""
    if is_inline():
        raise _DeadlineError


class InlineRunner:
    """Runs at most one piece of work in each iteration of the event loop."""

    def __init__(self, monotonic_ms: Callable[[], int]) -> None:
        self._monotonic_ms = monotonic_ms
        self._turn = asyncio.Lock()
        self._resume_ms = 0

    async def run(self, work: Callable[[], T], run_on_thread: Callable[[], Awaitable[T]]) -> T:
        """Return the result of *work*, or else of *run_on_thread*, which starts it again from the beginning."""
        async with self._turn:
            await asyncio.sleep(0)  # Requests that arrived together now queue for the lock.
            if (started_ms := self._monotonic_ms()) >= self._resume_ms:
                token = _is_overdue.set(lambda: self._monotonic_ms() - started_ms > MAX_INLINE_MS)
                try:
                    return work()
                except _DeadlineError:
                    pass
                finally:
                    _is_overdue.reset(token)
                    if (elapsed_ms := self._monotonic_ms() - started_ms) > MAX_INLINE_MS:
                        self._resume_ms = started_ms + BACKOFF_FACTOR * elapsed_ms
        return await run_on_thread()
