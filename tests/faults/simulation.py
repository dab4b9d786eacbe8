"""Simulator checks: honest nodes converge after chaos scenarios, and resource use stays bounded for a year.

No real network or disk is used; see `crashes`, `disk_corruption` and `soak` for those. Each failure includes the
command that reproduces it.
"""

from __future__ import annotations

import os
import time
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from itertools import islice
from typing import Any

from benchmarks.simulator import runner
from benchmarks.simulator.parameters import SimulationParameters, apply_overrides
from benchmarks.simulator.scenarios.chaos import MAX_CONVERGENCE_S
from tests.faults.suite import GuaranteeResult, SuiteBudget
from tests.support.scenario_checks import check_scenario

RUNS = 500
WEEKS = 52
CHAOS_SHARE = 0.7
"""Share of the time budget for chaos scenarios. The rest goes to the year-long run."""
COOP_SIZES = (5, 8, 12, 16, 20)
WEEK_S = 5.0
"""Approximate time to simulate one week with 50 members on a busy machine."""


@dataclass(frozen=True, slots=True)
class ScenarioResult:
    """The result of one simulation."""

    command: str
    """The command that reproduces the run."""
    failures: tuple[str, ...]
    metrics: dict[str, Any]


def build_chaos_parameters(seed: int) -> SimulationParameters:
    """Return the parameters of a 30-second chaos scenario. The co-op size depends on the seed."""
    return apply_overrides(
        runner.get_default_parameters("chaos"),
        {"seed": seed, "nodes": COOP_SIZES[seed % len(COOP_SIZES)], "minutes": 0.5},
    )


def run_scenario(parameters: SimulationParameters) -> ScenarioResult:
    """Run one scenario, reporting an exception as a failure."""
    defaults = runner.get_default_parameters(parameters.scenario)
    names = ("seed", "nodes", "minutes", "weeks")
    overrides = [
        (name, getattr(parameters, name)) for name in names if getattr(parameters, name) != getattr(defaults, name)
    ]
    command = " ".join(
        [
            "python -m benchmarks.simulator --scenario",
            parameters.scenario,
            *(f"--{name} {value}" for name, value in overrides),
        ]
    )
    try:
        metrics, failures = check_scenario(parameters)
    except Exception as error:
        return ScenarioResult(command, (f"{type(error).__name__}: {error}",), {})
    return ScenarioResult(command, tuple(failures), metrics["scenario_metrics"])


def run_chaos_scenarios(first: int, count: int, seconds: float) -> list[ScenarioResult]:
    """Run up to `count` chaos scenarios on all CPUs, starting none after `seconds`."""
    deadline = time.monotonic() + seconds
    seeds = iter(range(first, first + count))
    workers = os.cpu_count() or 1
    results: list[ScenarioResult] = []
    with ProcessPoolExecutor(workers) as pool:
        while time.monotonic() < deadline and (batch := list(islice(seeds, 4 * workers))):
            results.extend(pool.map(run_scenario, map(build_chaos_parameters, batch)))
    return results


def run(budget: SuiteBudget) -> list[GuaranteeResult]:
    """Run chaos scenarios, then as many weeks of the year-long scenario as time allows."""
    return [
        summarize_convergence(run_chaos_scenarios(budget.seed * RUNS, RUNS, budget.seconds * CHAOS_SHARE)),
        check_resource_growth(budget.seed, budget.seconds * (1 - CHAOS_SHARE)),
    ]


def summarize_convergence(results: list[ScenarioResult]) -> GuaranteeResult:
    """Report how many chaos scenarios converged, and how quickly."""
    failed = [result for result in results if result.failures]
    seconds = [
        result.metrics["convergence_s"] for result in results if result.metrics and result.metrics["convergence_s"]
    ]
    worst = max(seconds, default=0.0)
    return GuaranteeResult(
        "nodes converge after loss, duplication, partitions, crashes, lost disks, clock skew and up to 1/3 "
        "Byzantine nodes",
        f"{RUNS} of {RUNS} simulated co-ops within {MAX_CONVERGENCE_S:.0f} s of healing",
        f"{len(results) - len(failed)} of {len(results)} converged, within {worst:.1f} s",
        not failed and bool(results),
        {"runs": len(results), "converged": len(results) - len(failed), "worst_s": worst},
        tuple(f"{result.command}: {' '.join(result.failures)}" for result in failed),
        len(results) / RUNS,
    )


def check_resource_growth(seed: int, seconds: float) -> GuaranteeResult:
    """Report whether the storage and memory of simulated nodes stay bounded."""
    weeks = max(4, min(WEEKS, int(seconds / WEEK_S)))
    result = run_scenario(apply_overrides(runner.get_default_parameters("soak"), {"seed": seed, "weeks": weeks}))
    items = result.metrics.get("max_items_per_node", 0)
    sizes = list(result.metrics.get("node_memory_by_quarter", {0: 0, 1: 0}).values())
    return GuaranteeResult(
        "resource use stays bounded over a year with 50 members and weekly votes",
        f"{WEEKS} simulated weeks with bounded storage and memory per node",
        f"{weeks} weeks, at most {items} items; a node uses {sizes[1] / 1e3:,.0f} kB of memory in the second "
        f"quarter and {sizes[-1] / 1e3:,.0f} kB in the last",
        not result.failures,
        {"weeks": weeks, "items": items, "second_bytes": sizes[1], "last_bytes": sizes[-1]},
        tuple(f"{result.command}: {failure}" for failure in result.failures),
        weeks / WEEKS,
    )
