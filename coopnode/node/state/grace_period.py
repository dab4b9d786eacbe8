"""When no order may expire, because this node may not know what has become of it.

A node skips time when it was off, or when its clock was behind and is corrected. Its operator then has yet to record
the payments and pickups of that time, and orders that were dated by the wrong clock seem older than they are. After a
rollback, only the backup knows which orders were paid and handed over.
"""

from __future__ import annotations

import json

from coopnode.node.state import fork_report
from coopnode.node.state.publisher import RESTORED_AT_KEY, CatalogPublisher, PublisherPhase
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS, MINUTE_MS

MIN_SKIPPED_MS = DAY_MS
GRACE_PERIOD_MS = 3 * DAY_MS
COMPARISON_MS = 10 * MINUTE_MS
"""How long after its first contact a node may still learn from its backup's holders that it was rolled back."""
MAX_GRACE_PERIODS = 2
"""For one deadline. Otherwise nothing would ever expire on a node that runs only on market days."""
_MEMORY_MS = 30 * DAY_MS
"""How long a grace period counts toward that limit, and how long a restored node waits for a peer."""
_STARTS_KEY = "grace_period_starts_ms"


def start_grace_period(tx: Transaction, now_ms: int, last_run_ms: int = 0) -> None:
    """Record that at least `MIN_SKIPPED_MS` were skipped just before *now_ms*, which is the correct time.

    Earlier grace periods count only if the node really ran in them, so pass when it last did. Omit that if the clock
    was wrong.
    """
    earlier = [start_ms for start_ms in _load_starts_ms(tx) if now_ms - _MEMORY_MS < start_ms <= last_run_ms]
    tx.meta.set(_STARTS_KEY, json.dumps([*earlier[-MAX_GRACE_PERIODS:], now_ms]).encode())


def get_grace_end_ms(tx: Transaction, now_ms: int) -> int | None:
    """Return when the grace period ends, or None if there is none now."""
    starts_ms = _load_starts_ms(tx)
    return starts_ms[-1] + GRACE_PERIOD_MS if starts_ms and abs(now_ms - starts_ms[-1]) < GRACE_PERIOD_MS else None


def get_enforced_until_ms(tx: Transaction, now_ms: int) -> int:
    """Return the latest deadline that no grace period postpones, or 0."""
    if get_grace_end_ms(tx, now_ms) is None:
        return now_ms
    starts_ms = _load_starts_ms(tx)
    return starts_ms[0] if len(starts_ms) > MAX_GRACE_PERIODS else 0


def may_be_outdated(tx: Transaction, publisher: CatalogPublisher, now_ms: int, due_ms: int) -> bool:
    """Return whether another copy of this shop has later orders, or it is too early in this run to know.

    The other members may be away for weeks, so a deadline (*due_ms*) waits for them only for so long.
    """
    if publisher.phase is not PublisherPhase.READY or fork_report.load_report(tx).has_other_copy:
        return True
    if not publisher.is_confirmed:
        return now_ms < max(due_ms + GRACE_PERIOD_MS, tx.meta.get_int(RESTORED_AT_KEY) + _MEMORY_MS)
    return 0 <= now_ms - publisher.state.first_contact_us // 1_000 < COMPARISON_MS


def _load_starts_ms(tx: Transaction) -> list[int]:
    return list(json.loads(tx.meta.get(_STARTS_KEY) or b"[]"))
