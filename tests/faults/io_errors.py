"""Inject an I/O error into a single read, write, fsync or rename, and check how the nodes handle it.

Uses the workloads and points of `crashes`, but the process survives with whatever in-memory state the failed
transaction left. The nodes are therefore checked first as they are, and again after a restart.
"""

from __future__ import annotations

import errno
import json
import random
import re
import shutil
import sys
import time
from pathlib import Path

from coopnode.common.errors import NodeError
from coopnode.node.storage import StorageError
from tests.faults import workloads
from tests.faults.crashes import (
    HEAD_MARKER,
    check_in_subprocess,
    create_initial_coop,
    open_recorded_nodes,
    verify_recovery,
)
from tests.faults.io_recorder import SyscallRecorder, read_log, run_recorded
from tests.faults.suite import GuaranteeResult, SuiteBudget
from tests.faults.workloads import PublishedHeads

TARGET_POINTS = 500
_DISK_ERROR = re.compile("Disk I/O error|The disk reports I/O errors|is corrupt")
"""SQLite reports an unreadable page as corruption."""


def run(budget: SuiteBudget, max_points: int = 1_000_000) -> list[GuaranteeResult]:
    """Inject errors at as many points as time allows."""
    summary = json.loads(run_recorded("tests.faults.io_errors", str(budget.seconds), str(budget.seed), str(max_points)))
    failures = summary.pop("wrong")
    return [
        GuaranteeResult(
            "an I/O error is reported, loses no acknowledged data, and the node recovers",
            f"0 failures at {TARGET_POINTS} points or more",
            f"{len(failures)} failures at {summary['tried']} of {summary['points']} points; {summary['named']} "
            "aborted the workload",
            not failures and summary["named"] > 0,
            summary,
            tuple(failures[:20]),
            summary["tried"] / TARGET_POINTS,
        )
    ]


def sweep(directory: Path, seconds: float, seed: int, max_points: int) -> dict[str, object]:
    """Test random points, alternating between workloads. The recorder must be preloaded."""
    recorder = SyscallRecorder()
    rng = random.Random(seed)
    create_initial_coop(directory / "base")
    points = []
    failures = []
    for name in workloads.WORKLOADS:
        failures += _run_trial(recorder, directory, name, 0)
        count, _ = json.loads((directory / "seen").read_text())
        points += [(turn, name, point) for turn, point in enumerate(rng.sample(range(1, count + 1), count))]
    deadline = time.monotonic() + seconds
    tried = 0
    reported = 0
    for _, name, point in sorted(points)[:max_points]:
        if time.monotonic() > deadline:
            break
        failures += _run_trial(recorder, directory, name, point)
        tried = tried + 1
        reported = reported + json.loads((directory / "seen").read_text())[1]
    return {"points": len(points), "tried": tried, "named": reported, "wrong": failures}


def _run_trial(recorder: SyscallRecorder, directory: Path, name: str, point: int) -> list[str]:
    shutil.rmtree(directory / "life", ignore_errors=True)
    shutil.copytree(directory / "base", directory / "life")
    (directory / "log").unlink(missing_ok=True)
    failures = check_in_subprocess(
        lambda: _run_workload(recorder, directory, name, point), directory
    ) or check_in_subprocess(lambda: verify_recovery(directory), directory)
    return [f"{name} at {point}: {failure}" for failure in failures]


def _run_workload(recorder: SyscallRecorder, directory: Path, name: str, point: int) -> list[str]:
    """Run a workload until the injected error, then continue. Return the failures."""
    market = open_recorded_nodes(recorder, directory)
    is_reported = False
    recorder.start(directory / "life", directory / "log")
    recorder.fail_at(point)
    try:
        workloads.WORKLOADS[name](market)
    except (StorageError, NodeError, OSError) as error:
        # The CLI prints an OSError as the system's message with the file name.
        is_reported = error.errno == errno.EIO if isinstance(error, OSError) else bool(_DISK_ERROR.search(str(error)))
        if not is_reported:
            return [f"the error does not mention the disk: {error}"]
    (directory / "seen").write_text(json.dumps([recorder.fail_at(0), is_reported]))
    if name == workloads.restart_nodes.__name__:
        return []  # A node that fails to start exits.
    published = PublishedHeads()
    for line in read_log(directory / "log"):
        if line.path.startswith(HEAD_MARKER):
            published.record(bytes.fromhex(line.path.split()[1]))
    return workloads.check_liveness(market, 1, published)


if __name__ == "__main__":
    print(json.dumps(sweep(Path(sys.argv[1]), float(sys.argv[2]), int(sys.argv[3]), int(sys.argv[4]))))
