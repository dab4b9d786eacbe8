"""The metrics endpoint."""

from __future__ import annotations

import re
from dataclasses import replace

import pytest
from aiohttp import HttpVersion10

from coopnode.modules.prometheus.api import can_read_metrics
from tests.support.monitoring import node, read_metrics, request_from
from tests.support.web_harness import RunningNode

pytestmark = pytest.mark.quick


__all__ = ["node"]


async def test_metrics_reflect_node_state(node: RunningNode) -> None:
    await node.get("/api/v1/listings?q=nail")
    await node.get("/no/such/page")
    metrics = await read_metrics(node)
    assert metrics["coopnode_listings"] == 3
    assert metrics["coopnode_members"] == 2
    assert metrics["coopnode_search_index_lag_seconds"] == 0
    assert metrics["coopnode_outbox_messages"] == metrics["coopnode_orders_awaiting_action"] == 0
    assert metrics['coopnode_http_requests_total{kind="search",status="200"}'] == 1
    assert metrics['coopnode_http_requests_total{kind="unmatched",status="404"}'] == 1
    assert metrics['coopnode_http_request_duration_seconds_count{kind="search"}'] == 1
    for name in ("coopnode_database_size_bytes", "coopnode_disk_free_bytes", "process_resident_memory_bytes"):
        assert metrics[name] > 0


async def test_metric_labels_contain_no_identifying_data(node: RunningNode) -> None:
    for path in ("/members", "/api/v1/listings?q=nail", "/listing/x/s1", "/order/s3cr3t", "/room/s3cr3t", "/Anna"):
        await node.get(path)
    text = (await node.get("/metrics")).text
    values = set(re.findall(r'="([^"]*)"', text))
    assert values
    for name in ("Anna", "Ben", "Nail", "s1", "s3cr3t", node.node.context.member_id.hex()):
        assert name not in text


def test_metrics_require_a_direct_allowed_connection() -> None:
    assert can_read_metrics(request_from("127.0.0.1"), ())
    assert can_read_metrics(request_from("::ffff:127.0.0.1"), ())
    assert can_read_metrics(request_from("10.1.2.3"), ("192.0.2.7", "10.0.0.0/8"))
    assert not can_read_metrics(request_from("10.1.2.3"), ("192.0.2.7",))
    assert not can_read_metrics(request_from("2001:db8::1"), ("10.0.0.0/8",))
    assert not can_read_metrics(request_from(""), ("10.0.0.0/8",))
    assert can_read_metrics(request_from("10.1.2.3", Host="mill:8420"), ("10.0.0.0/8",))
    assert not can_read_metrics(request_from("127.0.0.1", version=HttpVersion10), ())
    assert not can_read_metrics(request_from("127.0.0.1", Host="mill.example"), ())
    for name in ("X-Forwarded-For", "Forwarded", "Via", "X-Real-IP"):
        assert not can_read_metrics(request_from("127.0.0.1", **{name: "127.0.0.1"}), ("127.0.0.1",))


async def test_metrics_are_forbidden_to_other_clients(node: RunningNode) -> None:
    response = await node.get("/metrics", headers={"X-Forwarded-For": "127.0.0.1"})
    assert response.status == 403
    assert "metrics_allowed_networks" in response.text
    assert "coopnode_" not in response.text
    node.node.context.config = replace(node.node.context.config, metrics_allowed_networks=("10.0.0.0/8",))
    assert (await node.get("/metrics")).status == 200, "localhost is always allowed"
