"""The node's metrics as Prometheus series. They identify no members, buyers or listings."""

from __future__ import annotations

from collections.abc import Iterator
from typing import get_args

import msgspec

import coopnode
from coopnode.common.metrics import MetricFamily
from coopnode.node.runtime import metric_definitions
from coopnode.node.runtime.connectivity import report as connectivity
from coopnode.node.runtime.connectivity.models import BuyerAccessState, ConnectivityReport, PeerAccessState
from coopnode.node.runtime.liveness import report as liveness
from coopnode.node.runtime.liveness.models import LivenessReport
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.monitoring.metrics import MetricsCollector
from coopnode.node.state.supervision import TaskSupervisor
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.jobs import JobStatus


async def get_series(node: NodeRuntime, collector: MetricsCollector) -> list[MetricFamily]:
    """Return all metrics as Prometheus series."""
    rejections = await node.read(lambda tx: tx.meta.get_rejection_counts())
    metrics = await collector.collect()
    report = await connectivity.get_report(node)
    reasons = [({"reason": reason}, number) for reason, number in rejections.items()]
    return [
        MetricFamily("coopnode_build_info", "gauge", "The running version.", [({"version": coopnode.__version__}, 1)]),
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
        *collector.request_metrics.get_series(),
    ]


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
    peers = report.peer_access
    buyers = report.buyer_access
    relay = report.relay
    certificate = report.certificate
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
    tellers = report.tellers
    reconvene = report.reconvene
    stall = report.stall
    return _to_metric_families(
        metric_definitions.LivenessMetrics(
            stalled_s=0 if stall is None else max(1, now_ms - stall.since_ms) / 1000,
            missing_tellers=0 if tellers is None else len(tellers.missing),
            spare_tellers=0 if tellers is None else tellers.spare,
            reconvene_calls=0 if reconvene is None else len(reconvene.callers),
            required_reconvene_calls=0 if reconvene is None else reconvene.required_calls,
        )
    )
