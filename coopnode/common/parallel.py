"""Use all processor cores for work that releases the GIL, such as libsodium's arithmetic."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

T = TypeVar("T")


def check_in_parallel(check: Callable[[T], object], items: Iterable[T]) -> None:
    """Call `check` for each item on one thread per core. Raises the earliest item's exception and skips the rest."""
    with ThreadPoolExecutor(os.cpu_count() or 1, "check") as executor:
        list(executor.map(check, items))
