"""A short power-loss run. `make faults` runs it for longer."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from tests.faults.power_loss import run_power_cuts
from tests.faults.suite import SuiteBudget

pytestmark = [
    pytest.mark.batch,
    pytest.mark.skipif(shutil.which("gcc") is None, reason="gcc is required to build the I/O recorder"),
]
BUDGET_SECONDS = 150
"""Generous, so that the cut limit ends the run."""


def test_power_cut_loses_no_acknowledged_data(tmp_path: Path) -> None:
    result = run_power_cuts(SuiteBudget(BUDGET_SECONDS, 1, tmp_path), max_cuts=200)
    assert (result.is_held, result.values["cuts"]) == (True, 200), result.failures
    assert result.values["starts"] > 1


@pytest.mark.parametrize(("twin", "lost"), [("normal", "node.db"), ("unsynced", "high-water.json")])
def test_missing_fsync_is_detected(tmp_path: Path, twin: str, lost: str) -> None:
    result = run_power_cuts(SuiteBudget(BUDGET_SECONDS, 1, tmp_path), max_cuts=40, mutation=twin)
    assert not result.is_held
    assert any(f"{lost} is not in an acknowledged state" in failure for failure in result.failures)
