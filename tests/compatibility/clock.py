"""Runs the command line at the date of the fixtures, so that nothing in them expires."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from unittest.mock import patch

from coopnode.node.cli import main

_START_S = int(datetime(2026, 6, 1, 9, tzinfo=UTC).timestamp())
_SHIFT_VARIABLE = "FIXTURE_CLOCK_SHIFT_NS"


@contextmanager
def fixture_clock(hours_later: int = 0, shift_ns: int | None = None) -> Iterator[None]:
    """Shift the clock of this process, and of the children that run this module."""
    real_ns = time.time_ns
    if shift_ns is None:
        shift_ns = (_START_S + hours_later * 3_600) * 10**9 - real_ns()
    with patch.dict(os.environ, {_SHIFT_VARIABLE: str(shift_ns)}), patch("time.time_ns", lambda: real_ns() + shift_ns):
        yield


if __name__ == "__main__":
    with fixture_clock(shift_ns=int(os.environ[_SHIFT_VARIABLE])):
        main()
