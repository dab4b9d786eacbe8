"""Node metrics for Prometheus and `coopnode status --watch`.

They identify no members, buyers or listings. The scalar metrics are declared in `node.runtime.metric_definitions`.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterator
from pathlib import Path

from aiohttp import web

from coopnode.common.i18n import _
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.runtime import metric_definitions
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.monitoring.readiness import ReadinessChecker
from coopnode.node.server.monitoring.request_metrics import RequestMetrics
from coopnode.node.state.context import NodeContext
from coopnode.node.state.hooks import count_sales
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import LISTING


class MetricsCollector:
    """Collects a node's metrics, such as readiness, peer traffic, disk usage and search index lag."""

    def __init__(self, node: NodeRuntime, request_metrics: RequestMetrics, readiness: ReadinessChecker) -> None:
        self._node = node
        self.request_metrics = request_metrics
        self._readiness = readiness
        self._index_current_at_ms: int | None = None

    async def collect(self) -> metric_definitions.NodeMetrics:
        """Return the current metrics."""
        node = self._node
        database, last_change_seq = await node.read(
            lambda tx: (_read_database_metrics(tx, node.context), tx.catalogs.get_last_change_seq())
        )
        syncs = await node.sync_scheduler.get_progress()
        is_ready = not await self._readiness.get_unready_reasons()
        connections = node.gossiper.connections
        closed_totals = node.gossiper.closed_traffic
        free, database_size, memory, files = await asyncio.to_thread(_read_system_metrics, node.context)
        process = metric_definitions.ProcessMetrics(
            is_ready=is_ready,
            connected_peers=len(node.cut_off_monitor.list_connected_members()),
            received_bytes=closed_totals["received"] + sum(connection.bytes_in for connection in connections),
            sent_bytes=closed_totals["sent"] + sum(connection.bytes_out for connection in connections),
            missing_records=sum(sync.missing for sync in syncs),
            index_lag_s=self._measure_index_lag_s(last_change_seq),
            workers=self._node.get_worker_count(),
            free_bytes=free,
            database_bytes=database_size,
            memory_bytes=memory,
            open_files=files,
            cpu_s=round(sum(os.times()[:2]), 2),
        )
        http = self.request_metrics
        return metric_definitions.NodeMetrics(
            database, process, http.requests.total(), http.server_errors, round(http.max_loop_lag_s, 3)
        )

    async def list_warnings(self) -> list[str]:
        """Return warnings for the operator: why the node is not ready, and reverse proxy problems."""
        return [*await self._readiness.list_node_problems(), *self._get_proxy_warnings()]

    def _get_proxy_warnings(self) -> Iterator[str]:
        if self.request_metrics.untrusted_proxy:
            yield _(
                "Requests arrive through an untrusted proxy at {address}, so all buyers share one rate limit. "
                "Add it to the `trusted_proxies` setting.",
                address=self.request_metrics.untrusted_proxy,
            )

    def _measure_index_lag_s(self, last_change_seq: int) -> float:
        now_ms = self._node.context.env.monotonic_ms()
        if self._index_current_at_ms is None or self._node.indexer.searchable_seq >= last_change_seq:
            self._index_current_at_ms = now_ms
        return (now_ms - self._index_current_at_ms) / 1000


METRICS_KEY = web.AppKey("metrics", MetricsCollector)


def _read_database_metrics(tx: Transaction, context: NodeContext) -> metric_definitions.DatabaseMetrics:
    from coopnode.node.governance import views

    coop = context.coop
    message_count, since_ms = tx.messages.get_backlog()
    governance = None if coop is None else views.GovernanceView(tx, context, CatalogReader(tx, context))
    return metric_definitions.DatabaseMetrics(
        members=0 if coop is None else len(coop.state.current),
        finalized_slot=-1 if coop is None else coop.state.slot,
        open_polls=0
        if coop is None or governance is None
        else sum(governance.get_state(poll_id) == "open" for poll_id in coop.state.polls),
        polls_awaiting_ballot=0 if governance is None else len(governance.list_awaiting_ballot()),
        listings=tx.catalogs.count_records(LISTING),
        unpublished_records=tx.pending_edits.count(),
        outbox_messages=message_count,
        oldest_message_age_s=max(0, context.env.now_ms() - since_ms) / 1000 if message_count else 0,
        orders_awaiting_action=sum(count_sales.run(tx, needs_action=True)),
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
