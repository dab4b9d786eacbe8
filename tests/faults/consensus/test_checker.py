"""A short version of `make faults-consensus`, including mutant detection."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.faults.consensus.__main__ import main, run_batch
from tests.faults.consensus.cluster import RunConfig
from tests.faults.consensus.mutants import MUTANTS, ConsensusMutant, find_violation
from tests.faults.consensus.reconvening import COVERAGE, ReconveneMutation, run_reconvene_batch

pytestmark = pytest.mark.batch

ROOT = Path(__file__).resolve().parents[3]
FAST_MUTANTS = tuple(mutant for mutant in MUTANTS if mutant.runs < 10_000)


def test_invariants_hold_within_fault_tolerance() -> None:
    batches = run_batch(0, 1_200, RunConfig())
    assert not [result for batch in batches.values() for result in batch.violations]
    assert set(batches) == {1, 2, 3, 4, 5, 6, 7, 10, 13}
    for batch in batches.values():
        assert batch.blocks > batch.runs
        assert batch.halted < batch.runs / 5
        assert batch.timely > batch.runs / 2
    assert sum(batch.late for batch in batches.values()) > 20


@pytest.mark.parametrize("mutant", FAST_MUTANTS, ids=lambda mutant: mutant.name.replace(" ", "-"))
def test_mutant_is_detected(mutant: ConsensusMutant) -> None:
    assert find_violation(mutant) is not None


def test_reconvening_is_safe_on_every_path() -> None:
    coverage, violations = run_reconvene_batch(300, 600)
    assert violations == {}
    assert [path for path in COVERAGE if not coverage[path]] == []


@pytest.mark.parametrize("rule", ["any_half", "unconfirmed", "old_tellers_continue", "always_unprompted"])
def test_reconvening_mutant_is_detected(rule: str) -> None:
    mutation = ReconveneMutation(**{rule: True})
    violations = (text for seed in range(500) for text in run_reconvene_batch(seed, 1, mutation)[1].values())
    assert any(text.startswith("conflict") for text in violations)


def test_trace_is_reproducible(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--trace", "--seed", "12"]) == 0
    output = capsys.readouterr().out
    assert "votes final" in output
    assert "fault injection ended" in output
    for hash_seed in ("1", "2"):
        command = [sys.executable, "-m", "tests.faults.consensus", "--trace", "--seed", "12"]
        env = {**os.environ, "PYTHONHASHSEED": hash_seed}
        assert subprocess.run(command, cwd=ROOT, env=env, capture_output=True, text=True, check=True).stdout == output


def test_json_output_reports_statistics(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tests.faults.consensus.__main__.MUTANTS", MUTANTS[:3])
    assert main(["--runs", "20", "--tellers", "4", "--json"]) == 0
    report = json.loads(capsys.readouterr().out)
    assert report["tellers"]["4"]["runs"] == 20
    assert report["broken"] == []
    assert all(report["twins"].values())
