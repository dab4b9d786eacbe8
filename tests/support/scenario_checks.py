"""Run the simulator's scenarios for their invariants alone."""

from __future__ import annotations

from benchmarks.simulator.invariants import check_invariants
from benchmarks.simulator.metrics import SimulationMetrics
from benchmarks.simulator.parameters import SimulationParameters, validate_parameters
from benchmarks.simulator.runner import SCENARIOS, get_default_parameters


def check_scenario(params: SimulationParameters) -> tuple[SimulationMetrics, list[str]]:
    """Run a scenario without timing it; return its metrics and invariant violations.

    Raises InvalidSimulationError.
    """
    get_default_parameters(params.scenario)
    validate_parameters(params)
    _, metrics = SCENARIOS[params.scenario].run(params)
    return metrics, check_invariants({"nodes": params.nodes, **metrics})
