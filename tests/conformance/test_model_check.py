"""Tests that the voting models hold, and fail when a rule is disabled.

Covers only the fast runs; `make model-check` runs all of them.
"""

from __future__ import annotations

import pytest

from tests.conformance import model_check

pytestmark = pytest.mark.batch

RUNS = model_check.read_model_runs()
FAST_RUNS = [run for run in RUNS if run.seconds < 1]


@pytest.mark.skipif(
    bool(model_check.find_missing_programs()),
    reason=f"{' and '.join(model_check.find_missing_programs())} not installed",
)
@pytest.mark.parametrize("run", FAST_RUNS, ids=str)
def test_model_gives_expected_result(run: model_check.ModelRun) -> None:
    assert model_check.check_model(run).result == run.result


def test_every_model_has_a_passing_and_a_failing_run() -> None:
    model_files = {path.name for path in model_check.MODEL_DIR.glob("*.pml")}
    assert {run.model for run in RUNS if run.result == "holds" and not run.switches} == model_files
    assert {run.model for run in FAST_RUNS if run.result == "fails"} == model_files
