"""The chaos scenario report gives the number of runs and a command that reproduces each failure."""

from __future__ import annotations

import pytest

from benchmarks.simulator.parameters import apply_overrides
from benchmarks.simulator.scenarios import chaos
from tests.faults.simulation import build_chaos_parameters, run_scenario, summarize_convergence


def test_failed_scenario_reports_reproduction_command(monkeypatch: pytest.MonkeyPatch) -> None:
    parameters = apply_overrides(build_chaos_parameters(5), {"minutes": 0.1, "items": 5, "warmup_items": 5})
    passing = summarize_convergence([run_scenario(parameters)])
    assert passing.is_held
    assert passing.measured.startswith("1 of 1 converged, within ")

    monkeypatch.setattr(chaos, "count_distinct_views", lambda cluster: 2)
    failing = summarize_convergence([run_scenario(parameters)])
    assert not failing.is_held
    assert failing.measured.startswith("0 of 1 converged")
    (failure,) = failing.failures
    assert failure.startswith("python -m benchmarks.simulator --scenario chaos --seed 5 --nodes 5 --minutes 0.1")
    assert "different sets of items" in failure
