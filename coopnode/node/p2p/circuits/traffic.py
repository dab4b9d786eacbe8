"""The relay's counts of forwarded bytes: per calendar month, which survives restarts, and per user and day."""

from __future__ import annotations

from collections import Counter
from datetime import UTC, datetime
from typing import Generic, TypeVar

from msgspec import Struct

from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS

K = TypeVar("K")
MAX_DAILY_COUNTS = 10_000
"""Beyond this many counts, the smaller half is forgotten."""
_MONTH_KEY = "circuit_relay_month"
_BYTES_KEY = "circuit_relay_bytes"


class MonthlyTraffic(Struct, frozen=True):
    """The bytes forwarded in one calendar month (UTC). *month* is written as a number, such as 202612."""

    month: int = 0
    byte_count: int = 0

    def roll_over(self, now_ms: int) -> MonthlyTraffic:
        """Return this count, or an empty one if *now_ms* lies in another month."""
        now = datetime.fromtimestamp(now_ms / 1000, UTC)
        month = 100 * now.year + now.month
        return self if month == self.month else MonthlyTraffic(month)

    def add(self, byte_count: int) -> MonthlyTraffic:
        """Return the count with *byte_count* more bytes."""
        return MonthlyTraffic(self.month, self.byte_count + byte_count)


class DailyTraffic(Generic[K]):
    """The bytes forwarded today (UTC) for each member or network."""

    def __init__(self) -> None:
        self._day = 0
        self._byte_counts: Counter[K] = Counter()

    def get(self, key: K, now_ms: int) -> int:
        """Return today's count for *key*."""
        return self._byte_counts[key] if now_ms // DAY_MS == self._day else 0

    def add(self, key: K, byte_count: int, now_ms: int) -> None:
        """Add to today's count for *key*."""
        if now_ms // DAY_MS != self._day:
            self._day = now_ms // DAY_MS
            self._byte_counts = Counter()
        if len(self._byte_counts) > MAX_DAILY_COUNTS:
            self._byte_counts = Counter(dict(self._byte_counts.most_common(MAX_DAILY_COUNTS // 2)))
        self._byte_counts[key] += byte_count


def load_traffic(tx: Transaction) -> MonthlyTraffic:
    """Return the count that was saved last."""
    return MonthlyTraffic(tx.meta.get_int(_MONTH_KEY), tx.meta.get_int(_BYTES_KEY))


def save_traffic(tx: Transaction, traffic: MonthlyTraffic) -> None:
    """Save the count."""
    tx.meta.set_int(_MONTH_KEY, traffic.month)
    tx.meta.set_int(_BYTES_KEY, traffic.byte_count)
