"""Crash tests at a few points. `make faults` covers all of them."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from coopnode.protocol.catalog.head import StreamVersion
from tests.faults import io_errors
from tests.faults.crashes import run_in_process
from tests.faults.io_recorder import build_recorder
from tests.faults.process_crashes import kill_processes
from tests.faults.suite import SuiteBudget
from tests.faults.workloads import PublishedHeads
from tests.support.members import InMemoryCoop, sign_head

pytestmark = pytest.mark.skipif(shutil.which("gcc") is None, reason="gcc is required to build the I/O recorder")
BUDGET_SECONDS = 150
"""Generous, so that the point limit ends the run."""


def test_killed_node_keeps_acknowledged_data_and_recovers(tmp_path: Path) -> None:
    result = run_in_process(SuiteBudget(BUDGET_SECONDS, 1, tmp_path), max_points=8)
    assert (result.is_held, result.values["killed"]) == (True, 8), result.failures
    assert result.values["points"] > 200


def test_acknowledging_before_commit_is_detected(tmp_path: Path) -> None:
    result = run_in_process(SuiteBudget(BUDGET_SECONDS, 1, tmp_path), max_points=3, mutation="late")
    assert not result.is_held
    assert "node.db is not in an acknowledged state" in result.failures[0]


@pytest.mark.e2e
def test_process_killed_under_load_loses_nothing(tmp_path: Path) -> None:
    assert kill_processes(tmp_path, build_recorder(tmp_path), BUDGET_SECONDS, 2, max_kills=1) == (1, [])


def test_reused_version_is_detected(tmp_path: Path) -> None:
    net = InMemoryCoop(tmp_path)
    published = PublishedHeads()
    net.create_coop("anna")
    for root in (bytes(32), bytes(32), b"1" * 32):
        assert not published.conflicts
        published.record(sign_head(net["anna"], StreamVersion(0, 7), state_root=root).signed.to_bytes())
    net.close()
    assert published.conflicts == ["(0, 7) was used twice"]


def test_io_error_is_reported_and_node_recovers(tmp_path: Path) -> None:
    (result,) = io_errors.run(SuiteBudget(BUDGET_SECONDS, 1, tmp_path), max_points=14)
    assert (result.is_held, result.values["tried"]) == (True, 14), result.failures
