"""Node metrics for Prometheus and `coopnode status --watch`.

They identify no members, buyers or listings. The scalar metrics are declared in `node.metric_definitions`.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterator
from pathlib import Path
from typing import get_args

import msgspec

import coopnode
from coopnode.catalog.queries import CatalogReader
from coopnode.common.i18n import _
from coopnode.common.metrics import MetricFamily
from coopnode.core.context import NodeContext
from coopnode.core.supervision import TaskSupervisor
from coopnode.node import metric_definitions
from coopnode.node.connectivity import report as connectivity
from coopnode.node.connectivity.models import BuyerAccessState, ConnectivityReport, PeerAccessState
from coopnode.node.liveness.models import LivenessReport
from coopnode.node.runtime import NodeRuntime
from coopnode.protocol.catalog.records import LISTING
from coopnode.storage import Transaction
from coopnode.storage.tables.jobs import JobStatus
from coopnode.storage.tables.orders import OrderFilter
from coopnode.web.monitoring.readiness import ReadinessChecker
from coopnode.web.monitoring.request_metrics import RequestMetrics


class MetricsCollector:
    """Collects a node's metrics, such as readiness, peer traffic, disk usage and search index lag."""

    def __init__(self, node: NodeRuntime, request_metrics: RequestMetrics, readiness: ReadinessChecker) -> None:
        self._node, self._request_metrics, self._readiness = node, request_metrics, readiness
        self._index_current_at_ms: int | None = None

    async def collect(self) -> metric_definitions.NodeMetrics:
        """Return the current metrics."""
        node = self._node
        database, last_change_seq = await node.read(
            lambda tx: (_read_database_metrics(tx, node.context), tx.catalogs.get_last_change_seq())
        )
        syncs = await node.sync_scheduler.get_progress()
        is_ready = not await self._readiness.get_unready_reasons()
        connections, closed_totals = node.gossiper.connections, node.gossiper.closed_traffic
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
        http = self._request_metrics
        return metric_definitions.NodeMetrics(
            database, process, http.requests.total(), http.server_errors, round(http.max_loop_lag_s, 3)
        )

    async def list_warnings(self) -> list[str]:
        """Return warnings for the operator: why the node is not ready, reverse proxy problems and failed backups."""
        failure = self._node.backups.failure
        backup_warnings = [] if failure is None else [str(failure.warning)]
        return [*await self._readiness.list_node_problems(), *self._get_proxy_warnings(), *backup_warnings]

    async def get_series(self) -> list[MetricFamily]:
        """Return all metrics as Prometheus series."""
        from coopnode.node.liveness import report as liveness

        node = self._node
        rejections = await node.read(lambda tx: tx.meta.get_rejection_counts())
        metrics, report = await self.collect(), await connectivity.get_report(node)
        reasons = [({"reason": reason}, number) for reason, number in rejections.items()]
        return [
            MetricFamily(
                "coopnode_build_info", "gauge", "The running version.", [({"version": coopnode.__version__}, 1)]
            ),
            *_to_metric_families(metrics.database),
            *_to_metric_families(metrics.process),
            *_get_connectivity_series(report, node.context.env.now_ms()),
            *_get_liveness_series(await liveness.get_report(node), node.context.env.now_ms()),
            MetricFamily(
                "coopnode_rejected_items_total",
                "counter",
                "Items rejected since the data directory was created.",
                reasons,
            ),
            *await node.read(_get_job_series),
            *_get_task_series(node.context.tasks),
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

    def _measure_index_lag_s(self, last_change_seq: int) -> float:
        now_ms = self._node.context.env.monotonic_ms()
        if self._index_current_at_ms is None or self._node.indexer.searchable_seq >= last_change_seq:
            self._index_current_at_ms = now_ms
        return (now_ms - self._index_current_at_ms) / 1000


def _to_metric_families(metrics: msgspec.Struct) -> Iterator[MetricFamily]:
    for field in msgspec.structs.fields(metrics):
        (meta,) = field.type.__metadata__
        value = float(getattr(metrics, field.name))
        yield MetricFamily(
            meta.title, "counter" if meta.title.endswith("_total") else "gauge", meta.description, [({}, value)]
        )


def _get_job_series(tx: Transaction) -> list[MetricFamily]:
    failed = [({"kind": kind}, count) for kind, count in ({"email": 0} | tx.jobs.count_failing()).items()]
    pending = tx.jobs.count(status=JobStatus.PENDING)
    return [
        MetricFamily("coopnode_failed_jobs", "gauge", "Jobs that were given up or keep failing.", failed),
        MetricFamily("coopnode_pending_jobs", "gauge", "Jobs that are due or scheduled.", [({}, pending)]),
    ]


def _get_task_series(tasks: TaskSupervisor) -> Iterator[MetricFamily]:
    stalled = {task.name for task in tasks.list_stalled()}
    yield MetricFamily(
        "coopnode_task_stalled",
        "gauge",
        "1 if the background task keeps failing or hangs.",
        [({"task": name}, name in stalled) for name in tasks.failure_counts],
    )
    yield MetricFamily(
        "coopnode_task_failures_total",
        "counter",
        "Unexpected errors in the background task.",
        [({"task": name}, count) for name, count in tasks.failure_counts.items()],
    )


def _get_connectivity_series(report: ConnectivityReport, now_ms: int) -> Iterator[MetricFamily]:
    peers, buyers, relay, certificate = report.peer_access, report.buyer_access, report.relay, report.certificate
    assert peers and buyers and relay and certificate and report.reachable_members, "the node is running"  # noqa: PT018
    since_ms = report.members.cut_off_since_ms
    metrics = metric_definitions.ConnectivityMetrics(
        cut_off_s=0 if since_ms is None else max(1, now_ms - since_ms) / 1000,
        reachable_members=report.reachable_members.count,
        is_public_url_broken=peers.is_public_url_broken,
        relays=len(peers.relays),
        relayed_members=len(relay.members),
        relayed_circuits=relay.circuits,
        relayed_bytes=relay.bytes_this_month,
        max_relayed_bytes=relay.max_bytes_per_month,
        certificate_expiry_s=(certificate.expires_at_ms or 0) / 1000,
        has_certificate_problem=any(
            finding.topic == "certificate" and finding.severity == "error" for finding in report.findings
        ),
    )
    yield from _to_metric_families(metrics)
    for name, help_text, states, current in (
        ("coopnode_peer_access", "1 for the way in which members reach this node.", PeerAccessState, peers.state),
        ("coopnode_buyer_access", "1 for the way in which buyers reach this shop.", BuyerAccessState, buyers.state),
    ):
        yield MetricFamily(
            name, "gauge", help_text, [({"state": state}, state == current) for state in get_args(states)]
        )


def _get_liveness_series(report: LivenessReport, now_ms: int) -> Iterator[MetricFamily]:
    tellers, reconvene, stall = report.tellers, report.reconvene, report.stall
    return _to_metric_families(
        metric_definitions.LivenessMetrics(
            stalled_s=0 if stall is None else max(1, now_ms - stall.since_ms) / 1000,
            missing_tellers=0 if tellers is None else len(tellers.missing),
            spare_tellers=0 if tellers is None else tellers.spare,
            reconvene_calls=0 if reconvene is None else len(reconvene.callers),
            required_reconvene_calls=0 if reconvene is None else reconvene.required_calls,
        )
    )


def _read_database_metrics(tx: Transaction, context: NodeContext) -> metric_definitions.DatabaseMetrics:
    from coopnode.governance import views

    membership, (message_count, since_ms) = context.membership, tx.messages.get_backlog()
    governance = None if membership is None else views.GovernanceView(tx, context, CatalogReader(tx, context))
    return metric_definitions.DatabaseMetrics(
        members=0 if membership is None else len(membership.roster.current),
        finalized_slot=-1 if membership is None else membership.roster.slot,
        open_polls=0
        if membership is None or governance is None
        else sum(governance.get_state(poll_id) == "open" for poll_id in membership.roster.polls),
        polls_awaiting_ballot=0 if governance is None else len(governance.list_awaiting_ballot()),
        listings=tx.catalogs.count_records(LISTING),
        unpublished_records=tx.pending_edits.count(),
        outbox_messages=message_count,
        oldest_message_age_s=max(0, context.env.now_ms() - since_ms) / 1000 if message_count else 0,
        orders_awaiting_action=tx.orders.count(OrderFilter("seller", needs_action=True)),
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
