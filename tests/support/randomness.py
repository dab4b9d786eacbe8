"""Reproducible randomness for tests."""

from __future__ import annotations

import hashlib
from collections.abc import Callable

from hypothesis import HealthCheck, settings

HYPOTHESIS_SETTINGS = settings(
    max_examples=40,
    deadline=None,
    derandomize=True,
    database=None,
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow, HealthCheck.data_too_large],
)
"""Hypothesis settings for all tests: deterministic examples and no deadline."""


def seeded_random_bytes(name: str) -> Callable[[int], bytes]:
    """Return a deterministic source of pseudo-random bytes, seeded by `name`."""
    count = 0

    def random_bytes(size: int) -> bytes:
        nonlocal count
        count += 1
        return hashlib.shake_256(f"{name} {count}".encode()).digest(size)

    return random_bytes
