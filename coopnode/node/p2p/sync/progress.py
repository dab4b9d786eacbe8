"""Catalog sync progress, for display only.

Counts of missing records come from peers, so they are estimates until a sync completes.
"""

from __future__ import annotations

from collections import deque

import msgspec
from msgspec import Struct

from coopnode.protocol.catalog.head import StreamId

WINDOW_MS = 10_000
"""Sliding window for the transfer rate."""


class TransferRate(Struct):
    """Sliding-window rate estimator."""

    _samples: deque[tuple[int, int]] = msgspec.field(default_factory=deque)
    _total: int = 0

    def record(self, count: int, now_ms: int) -> None:
        """Add *count* newly transferred units, such as records or bytes, to the rate estimate."""
        self._total += count
        self._samples.append((now_ms, self._total))
        while len(self._samples) > 2 and self._samples[1][0] <= now_ms - WINDOW_MS:
            self._samples.popleft()

    def get_rate(self, now_ms: int) -> float:
        """Return units per second, or 0 if there are too few samples or the transfer has stalled."""
        if not self._samples or now_ms <= self._samples[0][0] or self._samples[-1][0] <= now_ms - WINDOW_MS:
            return 0.0
        start_ms, start_total = self._samples[0]
        return (self._total - start_total) * 1000 / (now_ms - start_ms)


class StreamSyncProgress(Struct, frozen=True):
    """Sync progress of one catalog. *records* is its total; *missing* is how many are not stored yet."""

    stream: StreamId
    records: int
    missing: int
    records_in: int
    bytes_in: int
    peers: int
    rate: float
    """Records per second."""
    is_active: bool
    """Whether the sync is running, as opposed to waiting for its turn or for a peer."""

    @property
    def synced_records(self) -> int:
        """Number of records already stored."""
        return max(0, self.records - self.missing)

    @property
    def remaining_s(self) -> int | None:
        """Estimated seconds remaining, or None if unknown."""
        return estimate_remaining_s(self.missing, self.rate)


def estimate_remaining_s(missing: int, rate: float) -> int | None:
    """Return the seconds needed for *missing* records at *rate* per second, rounded up."""
    return None if rate <= 0 else -(-missing // max(1, int(rate)))
