"""The time that all machines of a run share.

Days pass in jumps of the wall clock, which no timer notices. Seconds are skipped while the test waits and no node has
anything to do, so that a backoff of a minute costs a few real seconds, but a busy machine causes no timeout.
"""

from __future__ import annotations

import mmap
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import TypeVar

T = TypeVar("T")

PATIENCE_S = 300
"""How long the nodes get for anything that involves another node, including the skipped time."""
POLL_INTERVAL_S = 0.02
SKIP_MS = 200
"""Small against the shortest timeout of a node, because a message that is under way may be late by this much."""


class SharedInteger:
    """A number in a memory-mapped file. A pickled copy in another process sees every change."""

    def __init__(self, path: Path) -> None:
        self._path = path
        if not path.exists():
            path.write_bytes(bytes(8))
        with path.open("r+b") as file:
            self._cell = memoryview(mmap.mmap(file.fileno(), 8)).cast("q")

    def __reduce__(self) -> tuple[type[SharedInteger], tuple[Path]]:
        return SharedInteger, (self._path,)

    @property
    def value(self) -> int:
        return self._cell[0]

    @value.setter
    def value(self, value: int) -> None:
        self._cell[0] = value


class WorldClock:
    """The true time, and the only way in which the test waits."""

    def __init__(self, base: Path) -> None:
        self.jumped_ms = SharedInteger(base / "jumped.clock")
        self.skipped_ms = SharedInteger(base / "skipped.clock")
        self.pids: set[int] = set()
        """The processes that must be idle for time to be skipped."""

    def now_ms(self) -> int:
        return time.time_ns() // 1_000_000 + self.skipped_ms.value + self.jumped_ms.value

    def monotonic_s(self) -> float:
        return time.monotonic() + self.skipped_ms.value / 1_000

    def jump(self, duration_ms: int) -> None:
        self.jumped_ms.value += duration_ms

    def sleep(self, duration_s: float) -> None:
        """Let the nodes run for this long."""
        until_s = self.monotonic_s() + duration_s
        while self.monotonic_s() < until_s:
            time.sleep(POLL_INTERVAL_S)
            if not any(map(_is_busy, self.pids)):
                self.skipped_ms.value += SKIP_MS

    def retry(self, check: Callable[[], T], *, is_cheap: bool = False) -> T:
        """Call `check` until it raises no AssertionError, and return its result. Give up after PATIENCE_S.

        The pauses grow, so as to leave the CPU to the nodes, unless the check `is_cheap`.
        """
        started_s = self.monotonic_s()
        while True:
            waited_s = self.monotonic_s() - started_s
            try:
                return check()
            except AssertionError as error:
                if waited_s > PATIENCE_S:
                    error.add_note(f"This was still so after {PATIENCE_S} seconds.")
                    raise
            self.sleep(POLL_INTERVAL_S if is_cheap else min(0.2 + waited_s / 4, 5))

    def wait_for(self, condition: Callable[[], T | None], description: str, *, is_cheap: bool = False) -> T:
        """Return the first true value of `condition`. Raises AssertionError after PATIENCE_S."""

        def check() -> T:
            result = condition()
            assert result, f"waiting in vain for {description}"
            return result

        return self.retry(check, is_cheap=is_cheap)


def measure_starvation_s(pid: int) -> float:
    """Return how long the threads of a process have waited for a free CPU so far."""
    return sum(int(text.split()[1]) for text in _read_thread_files(pid, "schedstat")) / 1e9


def _is_busy(pid: int) -> bool:
    """Return whether a thread of the process is running, or is waiting for a CPU or the disk."""
    return any(text.rpartition(")")[2].split()[0] in "RD" for text in _read_thread_files(pid, "stat"))


def _read_thread_files(pid: int, name: str) -> Iterator[str]:
    """Yield a file of proc(5) for each thread. Threads and processes may end at any moment."""
    with suppress(OSError):
        for thread in Path(f"/proc/{pid}/task").iterdir():
            with suppress(OSError):
                yield (thread / name).read_text()
