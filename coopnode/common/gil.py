"""Keep a thread that only computes from delaying the others."""

from __future__ import annotations

import io
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TextIO

SHORT_SWITCH_INTERVAL_S = 0.0001
READ_BLOCK_BYTES = 512 * 1024
"""How much of a file to read at once, so that parsing it takes longer than the default switch interval of 5 ms.

A waiting thread demands the GIL only after that interval, and starts over whenever the GIL is released. A thread that
reads small blocks releases it more often and takes it straight back, so the event loop can wait for the whole file.
"""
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


def open_text(path: Path, encoding: str, *, newline: str | None = None) -> TextIO:
    """Open a file to be read in blocks of `READ_BLOCK_BYTES`. Undecodable bytes become U+FFFD. Raises OSError."""
    return io.TextIOWrapper(_BlockReader(io.FileIO(path), READ_BLOCK_BYTES), encoding, "replace", newline)


class _BlockReader(io.BufferedReader):
    def read1(self, size: int = -1, /) -> bytes:
        """Read through the buffer. `TextIOWrapper` calls this for each 8 KiB, and by default it bypasses the buffer."""
        return self.read(size)
