"""A discrete-event scheduler with virtual time in integer microseconds.

Simultaneous events run in the order in which they were scheduled, so a run depends only on its seed.
"""

from __future__ import annotations

from collections.abc import Callable
from heapq import heappop, heappush
from typing import Any

EventCallback = Callable[..., None]
MS = 1_000
SECOND = 1_000_000
LIVELOCK_EVENTS = 200_000
"""This many events within one microsecond indicate a livelock."""


class LivelockError(RuntimeError):
    """Virtual time cannot advance because events keep scheduling themselves immediately."""


class EventScheduler:
    """A priority queue of future events."""

    def __init__(self) -> None:
        self.now_us = 0
        self.event_count = 0
        """Number of events processed."""
        self._sequence = 0
        self._queue: list[tuple[int, int, EventCallback, tuple[Any, ...]]] = []

    @property
    def now_ms(self) -> int:
        """Virtual time in milliseconds."""
        return self.now_us // MS

    def call_at(self, time_us: int, action: EventCallback, *args: Any) -> None:
        """Schedule `action(*args)` at *time_us*, or now if that time has passed."""
        self._sequence += 1
        heappush(self._queue, (max(time_us, self.now_us), self._sequence, action, args))

    def call_later(self, delay_us: int, action: EventCallback, *args: Any) -> None:
        """Schedule `action(*args)` after *delay_us*."""
        self._sequence += 1
        heappush(self._queue, (self.now_us + delay_us, self._sequence, action, args))

    def run_until(self, time_us: int) -> None:
        """Process all events up to *time_us* and advance the clock to it. Raises LivelockError."""
        queue = self._queue
        processed = 0
        last_check_us = -1
        while queue and queue[0][0] <= time_us:
            self.now_us, _, action, args = heappop(queue)
            processed += 1
            action(*args)
            if processed % LIVELOCK_EVENTS == 0:
                if self.now_us == last_check_us:
                    raise LivelockError(f"Livelock at {self.now_us / SECOND:.3f} s: a node keeps rescheduling itself.")
                last_check_us = self.now_us
        self.event_count += processed
        self.now_us = max(self.now_us, time_us)

    def run_while(self, condition: Callable[[], bool], until_us: int, step_us: int) -> None:
        """Advance in steps of *step_us* while *condition()* is true, up to *until_us*."""
        while self.now_us < until_us and condition():
            self.run_until(min(until_us, self.now_us + step_us))

    def count_pending(self) -> int:
        """Return the number of queued events."""
        return len(self._queue)
