"""Run a scenario by name and return its metrics and invariant violations.

Values under `machine` describe the computer that ran it; everything else depends only on the parameters.
"""

from __future__ import annotations

import gc
from collections.abc import Callable, Mapping
from dataclasses import asdict
from typing import Any

from msgspec import Struct

from benchmarks.simulator.cluster import SimulatedCluster
from benchmarks.simulator.invariants import check_invariants
from benchmarks.simulator.metrics import SimulationMetrics
from benchmarks.simulator.parameters import InvalidSimulationError, SimulationParameters, validate_parameters
from benchmarks.simulator.scenarios import (
    broadcast,
    byzantine,
    chaos,
    faults,
    on_path,
    relay_failure,
    soak,
    steady_state,
)
from benchmarks.simulator.scheduler import EventScheduler
from coopnode import __version__

SimulationResult = dict[str, Any]


ScenarioFunction = Callable[[SimulationParameters], tuple[SimulatedCluster, SimulationMetrics]]


class SimulationScenario(Struct, frozen=True):
    """A scenario and its default parameters."""

    description: str
    run: ScenarioFunction
    defaults: SimulationParameters


def _define_scenario(name: str, description: str, run: ScenarioFunction, **defaults: Any) -> SimulationScenario:
    return SimulationScenario(description, run, SimulationParameters(name, **defaults))


SCENARIOS: dict[str, SimulationScenario] = {
    scenario.defaults.scenario: scenario
    for scenario in (
        _define_scenario(
            "single",
            "one member publishes repeatedly",
            broadcast.run_single_publisher,
            warmup_items=10,
            interval_ms=1_000,
        ),
        _define_scenario("many", "many members publish in turn", broadcast.run_many_publishers),
        _define_scenario("burst", "many members publish simultaneously", broadcast.run_burst),
        _define_scenario("random", "members publish at random", broadcast.run_random_publishers),
        _define_scenario(
            "crash", "a share of the nodes crashes at once", faults.run_crash, share=0.5, items=40, interval_ms=500
        ),
        _define_scenario("partition", "the network is split in half for a while", faults.run_partition, minutes=60.0),
        _define_scenario(
            "churn", "nodes leave and rejoin continuously", faults.run_churn, share=0.3, items=100, interval_ms=1_000
        ),
        _define_scenario("nat", "a share of the nodes accepts no inbound connections", faults.run_nat, share=0.5),
        _define_scenario(
            "relays",
            "a share of the nodes is behind NAT, and their circuit relays fail",
            relay_failure.run_relay_failure,
            nodes=12,
            share=0.75,
        ),
        _define_scenario(
            "on-path",
            "an attacker on every connection tampers with a share of the frames",
            on_path.run_on_path,
            nodes=20,
            share=0.02,
            interval_ms=1_000,
        ),
        _define_scenario("byzantine", "a share of the nodes is Byzantine", byzantine.run_byzantine, share=0.2),
        _define_scenario(
            "chaos",
            "random faults of all kinds at once, followed by recovery",
            chaos.run_chaos,
            nodes=20,
            share=1 / 3,
            loss=0.3,
            skew_ms=24 * 3_600_000,
            items=40,
            warmup_items=20,
        ),
        _define_scenario(
            "soak", "soak test over many weeks of activity", soak.run_soak, nodes=50, skew_ms=60_000, minutes=0.5
        ),
        _define_scenario(
            "anti-entropy",
            "no broadcast; items spread by anti-entropy only",
            steady_state.run_anti_entropy,
            warmup_items=0,
        ),
        _define_scenario("reconnect", "two nodes reconnect", steady_state.run_reconnect, nodes=1_002, loss=0.0),
        _define_scenario(
            "cost", "steady-state bandwidth per member", steady_state.run_cost, minutes=10.0, members=1_000
        ),
    )
}


def get_default_parameters(name: str, scenarios: Mapping[str, SimulationScenario] = SCENARIOS) -> SimulationParameters:
    """Return a scenario's default parameters. Raises InvalidSimulationError for an unknown name."""
    if name not in scenarios:
        raise InvalidSimulationError(f"Unknown scenario '{name}'. Choose from: {', '.join(scenarios)}.")
    return scenarios[name].defaults


def run_simulation(
    params: SimulationParameters,
    monotonic_ms: Callable[[], int],
    scenarios: Mapping[str, SimulationScenario] = SCENARIOS,
) -> tuple[SimulationResult, SimulatedCluster]:
    """Run a scenario. *monotonic_ms* is the real clock, used only to measure speed.

    Raises InvalidSimulationError.
    """
    get_default_parameters(params.scenario, scenarios)
    validate_parameters(params)
    start_ms = monotonic_ms()
    # With millions of long-lived objects, garbage collection at the default thresholds takes a sixth of the run time.
    gc_thresholds = gc.get_threshold()
    gc.set_threshold(100_000, 20, 100)
    try:
        cluster, metrics = scenarios[params.scenario].run(params)
    finally:
        gc.set_threshold(*gc_thresholds)
    elapsed_ms = max(1, monotonic_ms() - start_ms)
    result: SimulationResult = {
        "scenario": params.scenario,
        "version": __version__,
        "seed": params.seed,
        "nodes": params.nodes,
        "parameters": asdict(params),
        "virtual_seconds": round(cluster.scheduler.now_us / 1e6, 3),
        "events": cluster.scheduler.event_count,
        "trace": cluster.network.trace,
        "network": asdict(cluster.network.traffic),
        **metrics,
    }
    result["violations"] = check_invariants(result)
    result["machine"] = {
        "seconds": elapsed_ms / 1_000,
        "events_per_second": round(cluster.scheduler.event_count * 1_000 / elapsed_ms),
        "scheduler_events_per_second": measure_scheduler_speed(monotonic_ms),
    }
    return result, cluster


def measure_scheduler_speed(monotonic_ms: Callable[[], int], events: int = 100_000) -> int:
    """Return the scheduler's throughput in no-op events per second, with 10,000 events queued."""
    scheduler = EventScheduler()

    def reschedule(remaining: int) -> None:
        if remaining:
            scheduler.call_later(1 + remaining * 7_919 % 10_007, reschedule, remaining - 1)

    for _ in range(10_000):
        scheduler.call_later(_ + 1, reschedule, events // 10_000 - 1)
    start_ms = monotonic_ms()
    scheduler.run_until(1 << 60)
    return round(scheduler.event_count * 1_000 / max(1, monotonic_ms() - start_ms))
