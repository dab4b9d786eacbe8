"""Tests that honest nodes converge after the chaos scenario, and do not if a recovery rule is disabled."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from benchmarks.simulator import runner
from benchmarks.simulator.cluster import SimulatedCluster
from benchmarks.simulator.connection import SimulatedConnection
from benchmarks.simulator.gossip_ingest import SimulatedWriter
from benchmarks.simulator.node import SimulatedNode
from benchmarks.simulator.parameters import SimulationParameters, apply_overrides
from benchmarks.simulator.peer_sessions import SimulatedSync
from benchmarks.simulator.scenarios.chaos import MAX_DUPLICATE_RATE, draw_fault_profile
from benchmarks.simulator.scheduler import SECOND
from coopnode.protocol.p2p.messages import PongMessage
from tests.support.scenario_checks import check_scenario

pytestmark = pytest.mark.batch

SEEDS = range(20)


class AnyNumber(int):
    """Compares equal to everything."""

    def __eq__(self, other: object) -> bool:
        return True

    __hash__ = int.__hash__

    def __ne__(self, other: object) -> bool:
        return False


def make_parameters(seed: int, **overrides: Any) -> SimulationParameters:
    values = {"nodes": 5 + seed % 6, "items": 15, "warmup_items": 6, "minutes": 0.25, "seed": seed, **overrides}
    return apply_overrides(runner.get_default_parameters("chaos"), values)


def get_violations(parameters: SimulationParameters) -> list[str]:
    return check_scenario(parameters)[1]


@pytest.mark.long
def test_honest_nodes_converge_for_twenty_seeds() -> None:
    assert {seed: violations for seed in SEEDS if (violations := get_violations(make_parameters(seed)))} == {}


def test_fault_rates_are_seeded_and_bounded() -> None:
    profiles = [draw_fault_profile(make_parameters(seed, nodes=20)) for seed in range(500)]
    assert profiles[3] == draw_fault_profile(make_parameters(3, nodes=20))
    assert 0.28 < max(profile.loss for profile in profiles) <= 0.3
    assert 0.45 < max(profile.duplicate_rate for profile in profiles) <= MAX_DUPLICATE_RATE
    assert {profile.byzantine_nodes for profile in profiles} == set(range(7)), "up to a third of 20 nodes"


def count_duplicate_reports_after_stale_pong() -> int:
    """Restart a node whose last pong is delayed until its peer probes the old connection."""
    cluster = SimulatedCluster(SimulationParameters("chaos", nodes=2, loss=0.0))
    cluster.start()
    restarted = cluster.nodes[1]
    (connection,) = restarted.connections
    now_us = cluster.scheduler.now_us
    connection.endpoint.arrives_us = now_us + 3 * SECOND
    connection.endpoint.remote.arrives_us = now_us + 4 * SECOND  # otherwise the probe is reset first
    restarted.send(connection, PongMessage(1))
    restarted.flush()
    restarted.crash(resets=False)
    restarted.start()
    cluster.run_for(10)
    return cluster.recorder.duplicate_node_reports


def test_stale_pong_does_not_cause_false_duplicate_report(monkeypatch: pytest.MonkeyPatch) -> None:
    assert count_duplicate_reports_after_stale_pong() == 0
    monkeypatch.setattr(
        SimulatedConnection, "probe_nonce", property(lambda self: AnyNumber(), lambda self, number: None)
    )
    assert count_duplicate_reports_after_stale_pong() == 1


@pytest.mark.parametrize(
    ("owner", "name", "replacement"),
    [
        (SimulatedSync, "catch_up", lambda self, connection: None),
        (SimulatedNode, "has_future_head", lambda self: False),
    ],
    ids=["catch-up disabled", "fast clock recovery disabled"],
)
def test_nodes_diverge_without_recovery_rule(
    monkeypatch: pytest.MonkeyPatch, owner: type, name: str, replacement: Callable[..., Any]
) -> None:
    """Control for the chaos runs above."""
    monkeypatch.setattr(owner, name, replacement)
    assert any("different" in violation for seed in range(3) for violation in get_violations(make_parameters(seed)))


def test_soak_scenario_detects_memory_leak(monkeypatch: pytest.MonkeyPatch) -> None:
    """Control for the `soak` scenario."""
    remember = SimulatedWriter._mark_seen

    def remember_and_leak(self: SimulatedWriter, item_id: bytes) -> None:
        remember(self, item_id)
        vars(self._node).setdefault("leak", []).append(bytes(20_000))

    monkeypatch.setattr(SimulatedWriter, "_mark_seen", remember_and_leak)
    parameters = apply_overrides(runner.get_default_parameters("soak"), {"nodes": 8, "weeks": 8, "minutes": 0.2})
    (violation,) = get_violations(parameters)
    assert "bytes of memory at the end" in violation
