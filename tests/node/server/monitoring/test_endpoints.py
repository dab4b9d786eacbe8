"""The liveness, readiness and metrics endpoints."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from coopnode.common.config import parse_networks
from coopnode.node.governance.operator_alerts import get_alerts
from coopnode.node.server.middleware.rate_limit import TRUSTED_PROXIES_KEY, detect_untrusted_proxy
from coopnode.node.server.monitoring import readiness
from coopnode.node.server.monitoring.metrics import MetricsCollector
from coopnode.node.server.monitoring.readiness import ReadinessChecker
from coopnode.node.server.monitoring.request_metrics import RequestMetrics
from coopnode.node.storage import StorageUnavailableError
from tests.support.monitoring import node, request_from
from tests.support.web_harness import RunningNode

__all__ = ["node"]


async def test_healthy_node_is_live_and_ready(node: RunningNode) -> None:
    for path, expected in (("/healthz", "ok\n"), ("/readyz", "ready\n")):
        response = await node.get(path)
        assert (response.status, response.text) == (200, expected)


async def test_write_failure_names_disk_or_database(node: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    """With PostgreSQL, the node's own disk is not the cause."""
    context = node.node.context
    # A plain attribute would be cleared by the next write of a background job.
    lasting_error = property(lambda _: "The PostgreSQL database of this node does not answer.", lambda *_: None)
    monkeypatch.setattr(type(context.database), "write_error", lasting_error, raising=False)
    for database, named, other in (("", "disk", "database"), ("postgresql://coopnode@/hub", "database", "disk")):
        context.config = replace(context.config, database_url=database)
        (alert,) = await node.node.read(get_alerts, context)
        (reason,) = await ReadinessChecker(node.node).get_unready_reasons()
        for text in (alert.text, reason):
            assert named in text
            assert other not in text


async def test_node_with_failed_task_is_not_live(node: RunningNode) -> None:
    assert node.node.failed is not None
    node.node.failed.set_exception(RuntimeError("the task 'look' ended"))
    assert node.node.failed.exception() is not None
    assert (await node.get("/healthz")).status == 503
    assert "stopping" in (await node.get("/readyz")).text
    node.node.failed = None
    assert "starting" in (await node.get("/readyz")).text


async def test_stopping_node_is_live_but_not_ready(node: RunningNode) -> None:
    probe = ReadinessChecker(node.node)
    probe.is_shutting_down = True
    assert probe.is_alive
    assert await probe.get_unready_reasons() == ["This node is stopping."]


async def test_idle_node_probes_its_disk(node: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    probe = ReadinessChecker(node.node)
    assert await probe.get_unready_reasons() == []
    monkeypatch.setattr(readiness, "PROBE_INTERVAL_MS", 0)
    before = node.node.context.database.version
    assert await probe.get_unready_reasons() == []
    assert node.node.context.database.version > before

    async def fail(*_: Any) -> None:
        raise StorageUnavailableError("full")

    await probe.get_unready_reasons()
    monkeypatch.setattr(node.node, "write", fail)
    assert len(await probe.get_unready_reasons()) == 1
    assert len(await probe.get_unready_reasons()) == 1, "the probe is not repeated immediately"


async def test_untrusted_proxy_is_detected() -> None:
    """Otherwise all buyers behind it share one rate limit, and a single client can lock out the rest."""
    forwarded = {"X-Forwarded-For": "198.51.100.7"}
    assert detect_untrusted_proxy(request_from("10.88.0.1", **forwarded)) == "10.88.0.1"
    for remote, headers in {"10.88.0.1": {}, "127.0.0.1": forwarded, "1.1.1.1": forwarded, "": forwarded}.items():
        assert detect_untrusted_proxy(request_from(remote, **headers)) == ""
    named = request_from("10.88.0.1", **forwarded)
    named.app[TRUSTED_PROXIES_KEY] = parse_networks(("10.88.0.0/16",))
    assert detect_untrusted_proxy(named) == ""


async def test_untrusted_proxy_is_reported_to_the_operator(node: RunningNode) -> None:
    traffic = RequestMetrics()
    probe = ReadinessChecker(node.node)
    traffic.untrusted_proxy = "10.88.0.1"
    (reason,) = await MetricsCollector(node.node, traffic, probe).list_warnings()
    assert "proxy at 10.88.0.1" in reason
    assert await probe.get_unready_reasons() == [], "the public readiness check does not mention it"
