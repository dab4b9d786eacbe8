"""The node's clock and randomness, injected so that tests and the simulator can replace them."""

from __future__ import annotations

import secrets
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


def _now_us() -> int:
    return time.time_ns() // 1_000


def _monotonic_ms() -> int:
    return time.monotonic_ns() // 1_000_000


def _shuffle(items: Sequence[bytes]) -> list[bytes]:
    return secrets.SystemRandom().sample(items, len(items))


@dataclass(frozen=True, slots=True)
class Environment:
    """The sources of time and randomness."""

    now_ms: Callable[[], int] = _now_ms
    """Wall-clock time in milliseconds since the Unix epoch."""
    now_us: Callable[[], int] = _now_us
    monotonic_ms: Callable[[], int] = _monotonic_ms
    """Monotonic time in milliseconds, for timers."""
    random_bytes: Callable[[int], bytes] = secrets.token_bytes
    shuffle: Callable[[Sequence[bytes]], list[bytes]] = _shuffle

    def random_int(self, low: int, high: int) -> int:
        """Return a random integer between `low` and `high`, inclusive."""
        return low + int.from_bytes(self.random_bytes(8), "big") % (high - low + 1)
