"""Runs a small version of every scenario and checks that disabling a rule breaks an invariant."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from benchmarks.simulator import runner
from benchmarks.simulator.cluster import SimulatedCluster
from benchmarks.simulator.parameters import InvalidSimulationError, apply_overrides
from benchmarks.simulator.scenarios.byzantine import BYZANTINE_KINDS
from benchmarks.simulator.scenarios.on_path import FRAME_ATTACKS
from coopnode.common.environment import Environment
from coopnode.protocol.catalog import head
from coopnode.protocol.crypto.noise import CipherState
from coopnode.protocol.limits import SESSION_TIMEOUT_MS
from coopnode.protocol.p2p.session import PeerSession
from tests.simulator.violations.scenario import ALL_SCENARIOS
from tests.support.scenario_checks import check_scenario

pytestmark = [pytest.mark.long, pytest.mark.batch]

Result = dict[str, Any]


@cache
def run_scenario(scenario: str, **overrides: object) -> tuple[Result, SimulatedCluster]:
    return runner.run_simulation(
        apply_overrides(runner.get_default_parameters(scenario, ALL_SCENARIOS), overrides),
        Environment().monotonic_ms,
        ALL_SCENARIOS,
    )


def run_and_check(scenario: str, **overrides: object) -> Result:
    result = run_scenario(scenario, **overrides)[0]
    assert result["violations"] == []
    return result


SMALL_OVERRIDES: dict[str, dict[str, object]] = {
    "single": {"nodes": 30, "items": 10},
    "many": {"nodes": 30, "items": 20, "warmup_items": 30},
    "burst": {"nodes": 30, "items": 20, "warmup_items": 30},
    "random": {"nodes": 30, "items": 20, "warmup_items": 30},
    "crash": {"nodes": 40, "items": 10, "warmup_items": 30},
    "partition": {"nodes": 30, "items": 10, "warmup_items": 20, "minutes": 2.0},
    "churn": {"nodes": 30, "items": 30, "warmup_items": 20},
    "nat": {"nodes": 30, "items": 10, "warmup_items": 30},
    "relays": {"nodes": 8, "items": 12, "share": 0.7},
    "on-path": {"nodes": 8, "items": 20, "share": 0.05},
    "byzantine": {"nodes": 40, "items": 10, "warmup_items": 20},
    "chaos": {"nodes": 8, "items": 10, "warmup_items": 8, "minutes": 0.3},
    "soak": {"nodes": 8, "weeks": 8, "minutes": 0.2},
    "violations": {},
    "anti-entropy": {"nodes": 30, "items": 10},
    "reconnect": {"nodes": 202, "stored_heads": 200},
    "cost": {"nodes": 30, "members": 500, "minutes": 2.0, "warmup_items": 30},
}


def test_every_scenario_is_covered() -> None:
    assert SMALL_OVERRIDES.keys() == ALL_SCENARIOS.keys()


@pytest.mark.parametrize("scenario", SMALL_OVERRIDES)
def test_invariants_hold(scenario: str) -> None:
    result = run_and_check(scenario, **SMALL_OVERRIDES[scenario])
    json.dumps(result)
    if "broadcast" in result:
        assert result["broadcast"]["missed"] == 0
    assert result["health"]["frontiers"] == 1


# Determinism


def run_in_subprocess(hash_seed: str, *args: str) -> Result:
    """Run the simulator in a new process and return its result."""
    process = subprocess.run(
        [sys.executable, "-m", "benchmarks.simulator", *args, "--json"],
        cwd=Path(__file__).parents[2],
        env={**os.environ, "PYTHONHASHSEED": hash_seed},
        capture_output=True,
        text=True,
        check=True,
    )
    result: Result = json.loads(process.stdout)
    assert result.pop("machine")["events_per_second"] > 0
    return result


@pytest.mark.parametrize("scenario", ["random", "byzantine", "churn"])
def test_same_seed_gives_same_run_for_any_hash_seed(scenario: str) -> None:
    args = ("--scenario", scenario, "--nodes", "25", "--items", "8", "--warmup-items", "8", "--seed", "5")
    assert run_in_subprocess("1", *args) == run_in_subprocess("2", *args)


def test_different_seed_gives_different_run() -> None:
    traces = {run_scenario("random", nodes=20, items=5, warmup_items=5, seed=seed)[0]["trace"] for seed in (1, 2)}
    assert len(traces) == 2


# Faults


def test_broken_tree_is_not_repaired_without_lazy_push() -> None:
    """Control: nodes behind a crashed node receive nothing until anti-entropy runs."""
    overrides = {**SMALL_OVERRIDES["crash"], "nodes": 60, "warmup_items": 60}
    repaired = run_and_check("crash", **overrides)
    unrepaired = run_scenario("crash", **overrides, lazy=False)[0]
    assert unrepaired["violations"]
    late = unrepaired["broadcast"]["delay_ms"]["p99"]
    assert late > 3 * repaired["broadcast"]["delay_ms"]["p99"]


def test_heavy_loss_only_adds_latency() -> None:
    lossless = run_and_check("random", **SMALL_OVERRIDES["random"])
    lossy = run_scenario("random", **SMALL_OVERRIDES["random"], loss=0.1)[0]
    assert lossy["network"]["lost_packets"] > 100
    assert lossy["broadcast"]["missed"] == 0
    assert lossy["health"]["frontiers"] == 1
    assert lossy["broadcast"]["full_delivery_ms"]["p50"] > lossless["broadcast"]["full_delivery_ms"]["p50"]


@pytest.mark.parametrize("share", [0.3, 0.8])
def test_survivors_recover_quickly_after_crash(share: float) -> None:
    result = run_and_check("crash", **SMALL_OVERRIDES["crash"], share=share)
    metrics = result["scenario_metrics"]
    assert metrics["crashed"] == int(40 * share)
    assert metrics["recovered_ms"] <= 15_000


def test_healed_partition_exchanges_missing_items() -> None:
    metrics = run_and_check("partition", **SMALL_OVERRIDES["partition"])["scenario_metrics"]
    assert metrics["one_sided_items"] == 10, "nothing crossed the partition"
    assert metrics["missing_bytes_total"] == 15 * metrics["missing_bytes_unique"]
    assert metrics["crossed_bytes"] >= metrics["missing_bytes_unique"]
    assert 0 < metrics["convergence_s"] <= 180


def test_nodes_behind_nat_send_and_receive() -> None:
    result, cluster = run_scenario("nat", **SMALL_OVERRIDES["nat"])
    metrics = result["scenario_metrics"]
    assert metrics["unreachable_nodes"] == 15
    assert metrics["items_from_unreachable"] == 5
    assert metrics["dials_to_unreachable"] == 0
    for node in cluster.nodes:
        if not cluster.network.reachable[node.number]:
            assert all(connection.is_outbound for connection in node.connections), "it has no inbound connections"


def test_nodes_behind_nat_replace_failed_relays() -> None:
    metrics = run_and_check("relays", **SMALL_OVERRIDES["relays"])["scenario_metrics"]
    assert (metrics["unreachable_nodes"], metrics["relays"]) == (5, 3)
    assert metrics["circuits_after_failover"] >= 8, "with one relay left, each node needs three circuits"
    assert metrics["relayed_bytes"] > 0


def test_silent_relay_is_replaced_late_without_the_short_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    """Control for the `relays` scenario."""
    monkeypatch.setattr("benchmarks.simulator.connection.CIRCUIT_SESSION_TIMEOUT_MS", SESSION_TIMEOUT_MS)
    params = apply_overrides(runner.get_default_parameters("relays"), SMALL_OVERRIDES["relays"])
    assert check_scenario(params)[1] == ["Replacing the failed relays took more than 30 s."]


def test_anti_entropy_converges_without_broadcast() -> None:
    result = run_and_check("anti-entropy", **SMALL_OVERRIDES["anti-entropy"])
    assert result["broadcast"]["anti_entropy_deliveries"] > 0
    assert "HaveMessage" not in result["traffic"]["kinds"]
    assert result["scenario_metrics"]["rounds_of_30_s"] > 0.2


def test_reconnect_cost_depends_on_changes() -> None:
    metrics = run_and_check("reconnect", **SMALL_OVERRIDES["reconnect"])["scenario_metrics"]
    assert metrics["no_change"]["bytes_after_handshake"] <= 250
    assert metrics["changes"]["kinds"]["ChangesResponse"] > 100 * 200
    assert "ReconcileRequest" not in metrics["changes"]["kinds"]
    assert metrics["changes_cursor_lost"]["kinds"]["ReconcileRequest"] > 0


def test_bandwidth_grows_with_member_count() -> None:
    small = run_and_check("cost", **SMALL_OVERRIDES["cost"])["cost"]
    large = run_and_check("cost", **{**SMALL_OVERRIDES["cost"], "members": 5_000})["cost"]
    assert (small["members"], large["members"]) == (500, 5_000)
    assert large["payload_per_day"] == pytest.approx(10 * small["payload_per_day"], rel=0.05)
    assert small["payload_per_day"] < small["sent_per_day"] < large["sent_per_day"]


def test_queue_holds_one_item_per_member_on_slow_connection() -> None:
    result = run_and_check("burst", **{**SMALL_OVERRIDES["burst"], "items": 60}, bandwidth_mbit=0.05)
    assert 1 < result["health"]["longest_queue"] <= 30


def test_reachable_nodes_keep_capacity_when_most_are_behind_nat() -> None:
    result = run_and_check("nat", nodes=60, share=0.9, items=10, warmup_items=20)
    assert 30 < result["connections"]["max"] <= 45


# On-path attacker


def test_on_path_attacker_reads_nothing_and_gets_nobody_banned() -> None:
    result = run_and_check("on-path", **SMALL_OVERRIDES["on-path"])
    metrics = result["scenario_metrics"]
    assert metrics["attacks"].keys() == {*FRAME_ATTACKS, "intercepted"}
    assert (metrics["messages_read"], metrics["banned_connections"]) == (0, 0)
    assert result["health"]["faults"]["bad_signature"] >= metrics["attacks"]["intercepted"] // 2


@pytest.mark.parametrize("defense", ["channel binding", "encryption"])
def test_on_path_attacker_succeeds_without_a_defense(defense: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Control for the `on-path` scenario."""
    if defense == "encryption":
        monkeypatch.setattr(CipherState, "encrypt", lambda self, data, associated_data=b"": bytes(data))
        monkeypatch.setattr(CipherState, "decrypt", lambda self, data, associated_data=b"": data)
        monkeypatch.setattr("benchmarks.simulator.scenarios.on_path.INTERCEPTED_SHARE", 0)
    else:
        monkeypatch.setattr(PeerSession, "_build_transcript", lambda self, is_local_signer: b"same on any channel")
    params = apply_overrides(runner.get_default_parameters("on-path"), SMALL_OVERRIDES["on-path"])
    _, violations = check_scenario(params)
    assert any(message.startswith("Honest members were banned") for message in violations)
    assert any(message.startswith("The attacker read") for message in violations)


# Protocol violations


def test_unenforced_rule_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    """Control for the `violations` scenario."""
    monkeypatch.setattr(head, "check_not_future", lambda head, now_ms: None)
    violations = runner.run_simulation(
        runner.get_default_parameters("violations", ALL_SCENARIOS), Environment().monotonic_ms, ALL_SCENARIOS
    )[0]["violations"]
    assert violations == ["A future-dated head must be deferred."]


@pytest.mark.long
def test_every_rule_is_exercised_for_any_seed() -> None:
    tried = {run_scenario("violations", seed=seed)[0]["scenario_metrics"]["check_count"] for seed in (1, 2, 3)}
    assert len(tried) == 1
    assert tried.pop() > 100
    for seed in (1, 2, 3):
        assert run_and_check("violations", seed=seed)["scenario_metrics"]["failed_checks"] == []


# Byzantine nodes


@pytest.mark.parametrize("kind", BYZANTINE_KINDS)
def test_byzantine_nodes_cannot_forge_or_suppress_items(kind: str) -> None:
    result = run_and_check("byzantine", nodes=30, items=10, warmup_items=20, kinds=kind)
    metrics = result["scenario_metrics"]
    assert metrics["byzantine_nodes"] == {kind: 6}
    assert metrics["delivered_under_attack"]
    assert metrics["forged_accepted"] == 0
    match kind:
        case "forge":
            assert metrics["forged"] > 0
            assert metrics["banned_connections"] > 0
            assert result["health"]["rejected"]["bad_signature"] > 0
        case "equivocate":
            assert metrics["equivocations"] == 6
            assert metrics["evidence_missing"] == 0
        case "flood" | "replay":
            assert result["traffic"]["groups"]["duplicates"] > 0


# Invalid parameters


@pytest.mark.parametrize(
    ("scenario", "overrides", "message"),
    [
        ("random", {"nodes": 1}, "'nodes' must be between 2 and"),
        ("random", {"loss": 0.9}, "'loss' must be between 0 and 0.5"),
        ("random", {"latency_ms": -1.0}, "'latency ms' must be"),
        ("byzantine", {"kinds": "forge,gossip"}, "Unknown Byzantine node kind 'gossip'"),
        ("reconnect", {"nodes": 10, "stored_heads": 20}, "requires 22 nodes"),
        ("violations", {"nodes": 20}, "a full mesh of exactly 12 nodes"),
        ("relays", {"nodes": 4}, "requires a node behind NAT and two relays"),
        ("nonsense", {}, "Unknown scenario 'nonsense'"),
    ],
)
def test_invalid_parameters_give_clear_error(scenario: str, overrides: dict[str, object], message: str) -> None:
    with pytest.raises(InvalidSimulationError, match=message):
        run_scenario(scenario, **overrides)
