"""Metrics of incoming gossip: counts by kind and status, and the age of new catalog versions on arrival.

Authors are not recorded. Ages depend on the authors' clocks, and are high after the node has been offline.
"""

from __future__ import annotations

from collections import Counter

from coopnode.common.metrics import HistogramMetric, MetricFamily
from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.p2p.items import ItemKind

LAG_BUCKETS_S = (0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0, 600.0, 3_600.0, 86_400.0)


class IngestStats:
    """Ingest counters since startup. Written on the writer thread; readable from any thread."""

    def __init__(self) -> None:
        self._items: Counter[tuple[ItemKind, str, RejectionReason | None]] = Counter()
        self._lag = HistogramMetric(LAG_BUCKETS_S)

    def record(
        self, kind: ItemKind, status: str, reason: RejectionReason | None, head: SignedHead | None, now_ms: int
    ) -> None:
        """Count one gossip item. Pass *head* if it is a newly accepted catalog version, to record its age."""
        self._items[kind, status, reason] += 1
        if head is not None:
            self._lag.observe(max(0, now_ms - head.signed_at_ms) / 1000)

    def collect_metrics(self) -> list[MetricFamily]:
        """Return the counters of incoming gossip as metric series."""
        items = [
            ({"kind": kind.value, "status": status, "reason": reason.value if reason else ""}, count)
            for (kind, status, reason), count in self._items.copy().items()
        ]
        items_help = "Signed items received since startup, by kind, status and rejection reason."
        lag_help = "Time from signing a catalog update (by its author's clock) to its acceptance by this node."
        return [
            MetricFamily("coopnode_ingested_items_total", "counter", items_help, items),
            MetricFamily("coopnode_catalog_update_lag_seconds", "histogram", lag_help, [({}, self._lag)]),
        ]
