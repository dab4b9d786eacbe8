"""Lets background tasks sleep until something has changed or is due.

    watcher = context.wakeups.watch(NodeChange.DATA)
    while True:
        due_in_s = await send_reminders()
        await watcher.wait(due_in_s, min_interval_s=5)

Changes are coarse on purpose: a task looks at the whole state again, so no writer has to know who depends on it.
"""

from __future__ import annotations

import asyncio
import weakref
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from enum import Flag, auto

from coopnode.common.environment import Environment
from coopnode.node.state.supervision import TaskWork, idle, is_recovering, repeat, wait_for_event, waiting

CLOCK_CHECK_INTERVAL_S = 1.0
MIN_CLOCK_JUMP_S = 0.5


class NodeChange(Flag):
    """What a task can wait for."""

    DATA = auto()
    """A durable commit, or a storage failure. Other members' catalogs are written unsynced, and do not count."""
    NETWORK = auto()
    """A connection, or one of this node's own addresses."""
    BACKUP_REPORT = auto()
    """The operator has asked how current the backup is, and may be waiting for it before a move."""
    ANY = DATA | NETWORK
    """New settings and jumps of the clock are announced as this, since they can concern every task."""


class ChangeWatcher:
    """One task's subscription. A change during the task's round ends its next wait, so none is lost."""

    def __init__(self, changes: NodeChange) -> None:
        self.changes = changes
        self._loop: asyncio.AbstractEventLoop | None = None
        self._has_change = False
        self._changed = asyncio.Event()
        self._urgent = asyncio.Event()

    def notify(self) -> None:
        """Ask for another round. Thread-safe."""
        if self._has_change:
            return
        self._has_change = True
        if self._loop is not None:
            with suppress(RuntimeError):  # the node has stopped, and its loop is closed
                self._loop.call_soon_threadsafe(self._changed.set)

    def take_change(self) -> bool:
        """Return whether there was a change since the last call. For a watcher on which nobody waits."""
        if not self._has_change:
            return False
        self._has_change = False
        return True

    def wake(self) -> None:
        """Ask for another round at once, whatever the minimum interval. Event loop only."""
        self._changed.set()
        self._urgent.set()

    async def wait(self, timeout_s: float | None, *, min_interval_s: float) -> None:
        """Like `idle`, until a change or the timeout. Changes within `min_interval_s` share one round."""
        loop = self._loop = asyncio.get_running_loop()
        earliest_s = loop.time() + (min_interval_s if timeout_s is None else min(min_interval_s, timeout_s))
        self._has_change |= is_recovering()  # a failed round has not dealt with its change
        with waiting():
            if self._has_change or (await wait_for_event(self._changed, timeout_s) and loop.time() < earliest_s):
                await wait_for_event(self._urgent, earliest_s - loop.time())
        self._has_change = False
        self._changed.clear()
        self._urgent.clear()


class TaskWakeups:
    """Passes a node's changes on to the tasks that wait for them."""

    def __init__(self) -> None:
        self._watchers: list[weakref.ref[ChangeWatcher]] = []

    def watch(self, changes: NodeChange) -> ChangeWatcher:
        """Subscribe for as long as the caller keeps the result. Call it before first looking at the state."""
        watcher = ChangeWatcher(changes)
        # A new list, because the writer thread may be reading the old one.
        self._watchers = [*(reference for reference in self._watchers if reference()), weakref.ref(watcher)]
        return watcher

    def notify(self, change: NodeChange) -> None:
        """Announce a change that has happened. Thread-safe."""
        for reference in self._watchers:
            watcher = reference()
            if watcher is not None and watcher.changes & change:
                watcher.notify()

    def follow(self, changes: NodeChange, min_interval_s: float, step: Callable[[], Awaitable[object]]) -> TaskWork:
        """Return a task that runs `step` at once, and again after changes."""
        watcher = self.watch(changes)
        return repeat(min_interval_s, step, lambda interval_s: watcher.wait(None, min_interval_s=interval_s))

    async def watch_clock(self, env: Environment) -> None:
        """Wake all tasks when the clock is set or the machine resumes, since timers notice neither. Never returns."""
        loop = asyncio.get_running_loop()
        known_offset_s = env.now_ms() / 1_000 - loop.time()
        while True:
            await idle(CLOCK_CHECK_INTERVAL_S)  # there is no portable event for this
            offset_s = env.now_ms() / 1_000 - loop.time()
            if abs(offset_s - known_offset_s) >= MIN_CLOCK_JUMP_S:
                known_offset_s = offset_s
                self.notify(NodeChange.ANY)


def get_timeout_s(deadlines_ms: Iterable[int], now_ms: int) -> float | None:
    """Return the time until the first deadline after `now_ms`, or None if there is none.

    Pass a time from before the round, or a deadline that passed during it would be missed.
    """
    return min(((due_ms - now_ms) / 1_000 for due_ms in deadlines_ms if due_ms > now_ms), default=None)
