"""When no order may expire, because this node may not know what has become of it.

A node skips time when it was off, or when its clock was behind and is corrected. Its operator then has yet to record
the payments and pickups of that time, and orders that were dated by the wrong clock seem older than they are. After a
rollback, only the backup knows which orders were paid and handed over.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from coopnode.node.state import fork_report
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS, MINUTE_MS

if TYPE_CHECKING:
    from coopnode.node.state.publisher import CatalogPublisher

MIN_SKIPPED_MS = DAY_MS
GRACE_PERIOD_MS = 3 * DAY_MS
COMPARISON_MS = 10 * MINUTE_MS
"""How long after its first contact a node may still learn from its backup's holders that it was rolled back."""
_START_KEY = "grace_period_start_ms"


def start_grace_period(tx: Transaction, now_ms: int) -> None:
    """Record that at least `MIN_SKIPPED_MS` were skipped just before *now_ms*, which is the correct time."""
    tx.meta.set_int(_START_KEY, now_ms)


def get_grace_end_ms(tx: Transaction, now_ms: int) -> int | None:
    """Return when the grace period ends, or None if there is none now."""
    start_ms = tx.meta.get_int(_START_KEY)
    return start_ms + GRACE_PERIOD_MS if abs(now_ms - start_ms) < GRACE_PERIOD_MS else None


def may_be_outdated(tx: Transaction, publisher: CatalogPublisher, now_ms: int) -> bool:
    """Return whether another copy of this shop has later orders, or it is too early in this run to know."""
    is_comparing = 0 <= now_ms - publisher.state.first_contact_us // 1_000 < COMPARISON_MS
    return not publisher.is_confirmed or is_comparing or fork_report.load_report(tx).has_other_copy
