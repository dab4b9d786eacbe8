"""Readiness and event loop lag in the metrics."""

from __future__ import annotations

import pytest

from coopnode.node.state.publisher import HaltReason, PublisherPhase
from tests.support.monitoring import node, read_metrics
from tests.support.web_harness import RunningNode

__all__ = ["node"]


async def test_readiness_lists_failure_reasons(node: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(node.node.context.publisher.state, "phase", PublisherPhase.HALTED)
    node.node.context.publisher.state.halt_reason = HaltReason.DUPLICATE_NODE
    monkeypatch.setattr(node.node.context.database, "write_error", "The disk is full: free some space for /home/anna.")
    monkeypatch.setattr(node.node.indexer, "_is_broken", True)
    response = await node.get("/readyz")
    assert response.status == 503
    for text in ("is not writable", "search index", "stopped publishing"):
        assert text in response.text
    assert "anna" not in response.text
    assert (await read_metrics(node))["coopnode_ready"] == 0


async def test_event_loop_lag_is_measured(node: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coopnode.node.server.monitoring.request_metrics.LAG_SAMPLE_INTERVAL_S", 0.001)
    while not (await read_metrics(node))["coopnode_event_loop_lag_seconds_count"]:
        pass  # each request yields to the event loop
    assert (await read_metrics(node))["coopnode_event_loop_lag_seconds_sum"] >= 0
