"""Leak detection of the soak test, checked on a small process with and without leaks."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from tests.faults import soak
from tests.faults.soak import RESTART_EVERY, ResourceHistory, SoakWorkload, find_leaks, sample_resources, start_coop

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="requires Linux /proc to count open files")


LEAKY_SCRIPT = """
import sys
kept = []
for line in sys.stdin:
    kilobytes, files = map(int, line.split())
    kept.append(b"x" * (kilobytes * 1_000))
    kept.extend(open("stock.csv", "a") for _ in range(files))
    print("kept", flush=True)
"""


def sample_leaky_process(home: Path, *, kilobytes: int = 0, files: int = 0) -> list[ResourceHistory]:
    """Sample a process that leaks the given amount of memory and files in each step.

    Uses a new process, because the test process has spare memory from earlier tests and would not grow.
    """
    history = ResourceHistory("ash")
    command = [sys.executable, "-I", "-S", "-c", LEAKY_SCRIPT]
    with subprocess.Popen(command, cwd=home, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdin is not None
        assert process.stdout is not None
        for second in range(RESTART_EVERY):
            print(kilobytes, files, file=process.stdin, flush=True)
            assert process.stdout.readline() == "kept\n"
            history.add(second, sample_resources(process.pid, home))
        process.stdin.close()
    return [history]


def test_stable_process_reports_no_leak(tmp_path: Path) -> None:
    assert find_leaks(sample_leaky_process(tmp_path)) == []


def test_memory_and_file_leaks_are_reported(tmp_path: Path) -> None:
    (memory,) = find_leaks(sample_leaky_process(tmp_path, kilobytes=10_000))
    (files,) = find_leaks(sample_leaky_process(tmp_path, files=2))
    assert memory.startswith("ash: memory grew from ")
    assert files.startswith("ash: open files grew from ")


def test_unbounded_wal_is_reported(tmp_path: Path) -> None:
    with (tmp_path / "node.db-wal").open("wb") as log:
        log.truncate(70_000_000)
    assert find_leaks(sample_leaky_process(tmp_path)) == ["ash: the write-ahead log grew to 70 MB"]


@pytest.mark.e2e
def test_workload_runs_on_real_nodes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(soak, "LISTING_COUNT", 5)
    monkeypatch.setattr(soak, "RESTART_EVERY", 10)
    for shops in start_coop(tmp_path, ("ash", "birch", "cedar")):
        workload = SoakWorkload(shops)
        for _ in range(10):
            workload.run_round()
        assert workload.counts == {"edits": 10, "searches": 10, "votes": 1, "words": 2, "orders": 2}
        assert workload.restarts == 1
        assert shops[0].process is not None
        sample = sample_resources(shops[0].process.pid, shops[0].home)
    assert sample["memory"] > 20
    assert sample["open files"] > 10
    assert 0 < sample["disk"] < 50
