"""Node metrics for Prometheus and `coopnode status --watch`.

They identify no members, buyers or listings. Each field declares its metric name, so new fields are exported
automatically.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass, field, fields
from pathlib import Path
from typing import Any

import coopnode
from coopnode.catalog.queries import CatalogReader
from coopnode.common.i18n import _
from coopnode.common.metrics import MetricFamily
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.governance.views import GovernanceView
from coopnode.node.runtime import NodeRuntime
from coopnode.p2p.sync import progress
from coopnode.protocol.catalog.records import LISTING
from coopnode.storage import Transaction
from coopnode.storage.tables.orders import OrderFilter
from coopnode.web.monitoring.readiness import ReadinessChecker
from coopnode.web.monitoring.request_metrics import RequestMetrics


def _metric(name: str, help_text: str) -> Any:
    """Return a dataclass field that is exported as the metric `name`."""
    return field(metadata={"name": name, "text": help_text})


@dataclass(frozen=True, slots=True)
class DatabaseMetrics:
    """Metrics read from one database snapshot."""

    last_change: int
    """Sequence number of the latest catalog change. Local to this node and not exported."""
    members: int = _metric("coopnode_members", "Members of the co-op, including this one.")
    page: int = _metric("coopnode_minute_book_page", "Slot of the latest finalized block, or -1 without a co-op.")
    votes_open: int = _metric("coopnode_votes_open", "Open polls.")
    votes_waiting: int = _metric("coopnode_votes_waiting", "Open polls in which this member has not voted yet.")
    listings: int = _metric("coopnode_listings", "Listings stored, across all members.")
    changes_waiting: int = _metric("coopnode_changes_waiting", "Local records waiting to be published.")
    letters_waiting: int = _metric("coopnode_letters_waiting", "Outgoing messages not yet acknowledged.")
    oldest_letter_s: float = _metric(
        "coopnode_oldest_letter_seconds", "Age of the oldest unacknowledged message in seconds."
    )
    orders_waiting: int = _metric("coopnode_orders_waiting", "Customer orders that need action from this member.")


@dataclass(frozen=True, slots=True)
class RuntimeMetrics:
    """Metrics of the running process."""

    is_ready: bool = _metric("coopnode_ready", "1 if the node is ready, otherwise 0. See /readyz.")
    links: int = _metric("coopnode_links", "Connected peers.")
    received_bytes: int = _metric("coopnode_gossip_received_bytes_total", "Bytes received from peers.")
    sent_bytes: int = _metric("coopnode_gossip_sent_bytes_total", "Bytes sent to peers.")
    missing_records: int = _metric("coopnode_missing_records", "Records from other members that are not yet synced.")
    index_age_s: float = _metric(
        "coopnode_index_age_seconds", "Seconds by which the search index lags behind the database."
    )
    workers: int = _metric("coopnode_workers", "Worker processes that are ready.")
    free_bytes: int = _metric("coopnode_disk_free_bytes", "Free disk space for the data directory in bytes.")
    database_bytes: int = _metric("coopnode_database_bytes", "Database size in bytes.")
    memory_bytes: int = _metric("process_resident_memory_bytes", "Resident memory of the main process in bytes.")
    open_files: int = _metric("process_open_fds", "Open file descriptors.")
    cpu_s: float = _metric("process_cpu_seconds_total", "CPU time used in seconds.")


class MetricsCollector:
    """Collects a node's metrics. Index lag is measured between successive collections."""

    def __init__(self, node: NodeRuntime, request_metrics: RequestMetrics, readiness: ReadinessChecker) -> None:
        self._node, self._request_metrics, self._readiness = node, request_metrics, readiness
        self._index_current_at_ms: int | None = None
        self.get_worker_count: Callable[[], int] = lambda: 0
        """Returns the number of ready workers. Replaced when there is a worker pool."""

    async def collect(self) -> tuple[DatabaseMetrics, RuntimeMetrics]:
        """Return the current metrics."""
        node = self._node
        counts = await node.read(_read_database_metrics, node.context)
        fetching = progress.sum_progress(await node.sync_scheduler.get_progress())
        is_ready = not await self._readiness.get_unready_reasons()
        connections, closed_totals = node.gossiper.connections, node.gossiper.closed_traffic
        free, database_size, memory, files = await asyncio.to_thread(_read_system_metrics, node.context)
        return counts, RuntimeMetrics(
            is_ready=is_ready,
            links=len(node.gossiper.get_connections()),
            received_bytes=closed_totals["received"] + sum(connection.bytes_in for connection in connections),
            sent_bytes=closed_totals["sent"] + sum(connection.bytes_out for connection in connections),
            missing_records=fetching.missing,
            index_age_s=self._index_age_s(counts.last_change),
            workers=self.get_worker_count(),
            free_bytes=free,
            database_bytes=database_size,
            memory_bytes=memory,
            open_files=files,
            cpu_s=round(sum(os.times()[:2]), 2),
        )

    async def to_json(self) -> Json:
        """Return the metrics and request statistics for the CLI."""
        counts, runtime = await self.collect()
        return {
            **asdict(counts),
            **asdict(runtime),
            "requests": self._request_metrics.requests.total(),
            "failures": self._request_metrics.server_errors,
            "longest_delay_s": round(self._request_metrics.max_loop_lag_s, 3),
            "reasons": [*await self._readiness.get_unready_reasons(), *self._get_proxy_warnings()],
        }

    async def get_series(self) -> list[MetricFamily]:
        """Return all metrics as Prometheus series."""
        node = self._node
        rejections = await node.read(lambda tx: tx.meta.get_rejection_counts())
        scalars = [
            MetricFamily(
                metric.metadata["name"],
                "counter" if metric.metadata["name"].endswith("_total") else "gauge",
                metric.metadata["text"],
                [({}, float(getattr(group, metric.name)))],
            )
            for group in await self.collect()
            for metric in fields(group)
            if metric.metadata
        ]
        reasons = [({"reason": reason}, number) for reason, number in rejections.items()]
        return [
            MetricFamily("coopnode_info", "gauge", "The running version.", [({"version": coopnode.__version__}, 1)]),
            *scalars,
            MetricFamily(
                "coopnode_refusals_total", "counter", "Items rejected since the data directory was created.", reasons
            ),
            *node.context.ingest.stats.collect_metrics(),
            *self._request_metrics.get_series(),
        ]

    def _get_proxy_warnings(self) -> Iterator[str]:
        if self._request_metrics.untrusted_proxy:
            yield _(
                "Requests arrive through an untrusted proxy at {address}, so all buyers share one rate limit. "
                "Add it to the `trusted_proxies` setting.",
                address=self._request_metrics.untrusted_proxy,
            )

    def _index_age_s(self, last_change: int) -> float:
        now_ms = self._node.context.env.monotonic_ms()
        if self._index_current_at_ms is None or self._node.indexer.searchable_seq >= last_change:
            self._index_current_at_ms = now_ms
        return (now_ms - self._index_current_at_ms) / 1000


def _read_database_metrics(tx: Transaction, context: NodeContext) -> DatabaseMetrics:
    membership, (message_count, since_ms) = context.membership, tx.messages.get_backlog()
    governance = None if membership is None else GovernanceView(tx, context, CatalogReader(tx, context))
    return DatabaseMetrics(
        members=0 if membership is None else len(membership.roster.current),
        page=-1 if membership is None else membership.roster.slot,
        votes_open=0
        if membership is None or governance is None
        else sum(governance.get_state(poll_id) == "open" for poll_id in membership.roster.polls),
        votes_waiting=0 if governance is None else len(governance.list_awaiting_ballot()),
        listings=tx.catalogs.count_records(LISTING),
        changes_waiting=tx.pending_edits.count(),
        letters_waiting=message_count,
        oldest_letter_s=max(0, context.env.now_ms() - since_ms) / 1000 if message_count else 0,
        orders_waiting=tx.orders.count(OrderFilter("seller", needs_action=True)),
        last_change=tx.catalogs.get_last_change_seq(),
    )


def _read_system_metrics(context: NodeContext) -> tuple[int, int, int, int]:
    """Return free disk space, database size, resident memory and the number of open files."""
    proc_dir = Path("/proc/self")
    try:
        memory = int((proc_dir / "statm").read_text("ascii").split()[1]) * os.sysconf("SC_PAGE_SIZE")
        files = len(list((proc_dir / "fd").iterdir()))
    except OSError:  # not Linux
        memory = files = 0
    return context.data_dir.get_free_bytes(), context.database.get_size_bytes(), memory, files
