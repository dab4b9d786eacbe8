"""The days in which no order expires, because this node has just skipped over time.

A node skips time when it was off, or when its clock was behind and is corrected. Its operator then has yet to record
the payments and pickups of that time, and orders that were dated by the wrong clock seem older than they are.
"""

from __future__ import annotations

from coopnode.protocol.durations import DAY_MS
from coopnode.storage import Transaction

MIN_SKIPPED_MS = DAY_MS
GRACE_PERIOD_MS = 3 * DAY_MS
_START_KEY = "grace_period_start_ms"


def start_grace_period(tx: Transaction, now_ms: int) -> None:
    """Record that at least `MIN_SKIPPED_MS` were skipped just before *now_ms*, which is the correct time."""
    tx.meta.set_int(_START_KEY, now_ms)


def get_grace_end_ms(tx: Transaction, now_ms: int) -> int | None:
    """Return when the grace period ends, or None if there is none now."""
    start_ms = tx.meta.get_int(_START_KEY)
    return start_ms + GRACE_PERIOD_MS if abs(now_ms - start_ms) < GRACE_PERIOD_MS else None
