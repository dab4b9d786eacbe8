"""The `violations` scenario, which only tests and mutation runs use."""

from __future__ import annotations

from functools import partial

from benchmarks.simulator import runner
from benchmarks.simulator.parameters import SimulationParameters
from tests.simulator.violations.harness import ADVERSARY_MEMBERS, HONEST_NODES, run_violation_checks
from tests.simulator.violations.item_checks import ITEM_CHECKS
from tests.simulator.violations.session_checks import SESSION_CHECKS

ALL_SCENARIOS = runner.SCENARIOS | {
    "violations": runner.SimulationScenario(
        "adversaries violate one protocol rule after another",
        partial(run_violation_checks, checks=SESSION_CHECKS + ITEM_CHECKS),
        SimulationParameters("violations", nodes=HONEST_NODES + ADVERSARY_MEMBERS, loss=0.0),
    )
}
"""The simulator's own scenarios and `violations`. Pass this to the runner."""
