"""Keep a thread that only computes from delaying the others."""

from __future__ import annotations

import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager

SHORT_SWITCH_INTERVAL_S = 0.0001
_lock = threading.Lock()
_saved_intervals_s: list[float] = []


@contextmanager
def sharing_gil() -> Iterator[None]:
    """Hand the GIL over quickly while any thread is in this block or decorated function.

    By default, a thread waits 5 ms for it after each system call or SQL statement, and a sale has hundreds of those.
    """
    with _lock:
        _saved_intervals_s.append(sys.getswitchinterval())
        sys.setswitchinterval(SHORT_SWITCH_INTERVAL_S)
    try:
        yield
    finally:
        with _lock:
            sys.setswitchinterval(_saved_intervals_s.pop())
