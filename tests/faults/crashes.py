"""Crash consistency: kill nodes with SIGKILL at every fsync, rename and send, then check their state.

Each workload runs once to count its crash points, then once per point from the same initial directories.
"""

from __future__ import annotations

import json
import os
import random
import shutil
import signal
import sys
import time
import traceback
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

from coopnode.common.garbage_collector import loading_modules
from coopnode.node.storage import Database
from coopnode.protocol.p2p.items import GossipItem, ItemKind
from tests.faults import workloads
from tests.faults.io_recorder import AcknowledgedStates, SyscallRecorder, build_recorder, read_log, run_recorded
from tests.faults.process_crashes import kill_processes
from tests.faults.suite import GuaranteeResult, SuiteBudget
from tests.faults.workloads import PublishedHeads
from tests.support.order_environment import OrderEnvironment

HEAD_MARKER = "head"
TARGET_POINTS = 500


def run(budget: SuiteBudget) -> list[GuaranteeResult]:
    """Test as many crash points as time allows. A quarter of the budget goes to real node processes."""
    in_process_result = run_in_process(replace(budget, seconds=budget.seconds * 3 / 4))
    recorder = build_recorder(budget.folder)
    kills, failures = kill_processes(budget.folder, recorder, budget.seconds / 4, budget.seed)
    return [
        in_process_result,
        GuaranteeResult(
            "a process killed under load loses no acknowledged data",
            "0 lost",
            f"{len(failures)} lost in {kills} kills",
            not failures and kills > 0,
            {"killed": kills, "broken": len(failures)},
            tuple(failures[:20]),
        ),
    ]


def run_in_process(budget: SuiteBudget, max_points: int = 1_000_000, mutation: str = "") -> GuaranteeResult:
    """Kill in-process nodes at each crash point. The mutation "late" disables durable commits."""
    summary = json.loads(
        run_recorded("tests.faults.crashes", str(budget.seconds), str(budget.seed), str(max_points), mutation or "-")
    )
    killed, points, writes, failures = (summary[name] for name in ("killed", "points", "writes", "wrong"))
    return GuaranteeResult(
        "a killed node loses no acknowledged data, never reuses a version, and recovers",
        f"0 failures at {TARGET_POINTS} points or more",
        f"{len(failures)} failures at {killed} points, out of {points} fsyncs and sends and {writes} writes",
        not failures and killed > 0,
        {"killed": killed, "points": points, "writes": writes, "broken": len(failures)},
        tuple(failures[:20]),
        killed / TARGET_POINTS,
    )


class CrashPoint(NamedTuple):
    """Where to kill a workload: at its n-th fsync, rename or send, or at its n-th write. Zero means never."""

    workload: str
    kill_at: int = 0
    kill_write: int = 0


def sweep(directory: Path, seconds: float, seed: int, max_points: int, mutation: str) -> dict[str, object]:
    """Test crash points in random order until time runs out. The recorder must be preloaded.

    All fsyncs and sends come first, followed by the writes between them, which leave a transaction half written.
    """
    recorder = SyscallRecorder()
    create_initial_coop(directory / "base")
    points = []
    writes = []
    for name in workloads.WORKLOADS:
        _run_until_crash(recorder, directory, CrashPoint(name), mutation)
        sync_count, write_count = json.loads((directory / "seen").read_text())
        points += [CrashPoint(name, kill_at=number + 1) for number in range(sync_count)]
        writes += [CrashPoint(name, kill_write=number + 1) for number in range(write_count)]
    rng = random.Random(seed)
    shuffled = rng.sample(points, len(points)) + rng.sample(writes, len(writes))
    deadline = time.monotonic() + seconds
    killed = 0
    failures = []
    for point in shuffled[:max_points]:
        if time.monotonic() > deadline:
            break
        killed += _run_until_crash(recorder, directory, point, mutation) == signal.SIGKILL
        failures += [
            f"{point}: {failure}" for failure in check_in_subprocess(lambda: verify_recovery(directory), directory)
        ]
    return {"killed": killed, "points": len(points), "writes": len(writes), "wrong": failures}


def create_initial_coop(directory: Path) -> None:
    """Create the co-op in this process, so that the forked ones inherit the code that it loads."""
    with loading_modules():
        workloads.create_coop(directory)


def _run_until_crash(recorder: SyscallRecorder, directory: Path, point: CrashPoint, mutation: str) -> int:
    """Run a workload from the initial state up to a crash point and return the wait status."""
    shutil.rmtree(directory / "life", ignore_errors=True)
    shutil.copytree(directory / "base", directory / "life")
    status = run_forked(lambda: _run_workload(recorder, directory, point, mutation), directory)
    if status not in (0, signal.SIGKILL):
        raise RuntimeError((directory / "error").read_text())
    return status


def check_in_subprocess(check: Callable[[], list[str]], directory: Path) -> list[str]:
    """Run a check in a forked process and return its failures."""
    result_file = directory / "wrong"
    if run_forked(lambda: result_file.write_text(json.dumps(check())), directory):
        return [(directory / "error").read_text()]
    failures: list[str] = json.loads(result_file.read_text())
    return failures


def run_forked(function: Callable[[], object], directory: Path) -> int:
    """Call a function in a forked process and return the wait status, which is 0 on success."""
    child = os.fork()
    if child == 0:
        try:
            function()
            os._exit(0)
        except BaseException:
            (directory / "error").write_text(traceback.format_exc())
            os._exit(1)
    return os.waitpid(child, 0)[1]


def open_recorded_nodes(recorder: SyscallRecorder, directory: Path) -> OrderEnvironment:
    """Start the nodes in a directory, reporting their sends to the recorder."""
    market = workloads.start_nodes(directory / "life", 1)
    for name in workloads.MEMBERS:
        market.net.connect(name)

    def on_gossip(source: str, target: str, item: GossipItem) -> bool:
        recorder.send()
        if item.kind is ItemKind.HEAD:
            recorder.log_marker(HEAD_MARKER, item.data.hex(), "-")
        return False

    def on_message(source: str, target: str) -> bool:
        recorder.send()
        return False

    market.net.is_lost = on_gossip
    market.post.is_lost = on_message
    return market


def _run_workload(recorder: SyscallRecorder, directory: Path, point: CrashPoint, mutation: str) -> None:
    """Run a workload until it is killed. If it completes, save its number of crash points."""
    log = directory / "log"
    log.unlink(missing_ok=True)
    market = open_recorded_nodes(recorder, directory)
    if mutation == "late":
        _defer_commits()
    recorder.start(directory / "life", log, kill_at=point.kill_at, kill_write=point.kill_write)
    workloads.WORKLOADS[point.workload](market)
    (directory / "seen").write_text(json.dumps(recorder.counts))


def _defer_commits() -> None:
    """Apply the mutation that acknowledges writes without committing them."""

    def transact(self: Database, work: Callable[[], Any], *, is_synced: bool = True) -> Any:
        if not self._writer.connection.in_transaction:
            self._writer.connection.execute("BEGIN")
        return work()

    def read(self: Database, function: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        return function(self._writer, *args, **kwargs)

    database_class: Any = Database
    database_class._run_transaction = transact
    database_class.read = read


def verify_recovery(directory: Path) -> list[str]:
    """Check the surviving state against all acknowledged writes, then check that the nodes still work."""
    acknowledged = AcknowledgedStates()
    published = PublishedHeads()
    for line in read_log(directory / "log"):
        if line.path.startswith(HEAD_MARKER):
            published.record(bytes.fromhex(line.path.split()[1]))
        elif line.kind == "m":
            acknowledged.apply_marker(line.path)
    return acknowledged.find_violations(directory / "life") + workloads.check_after_restart(
        directory / "life", 2, published
    )


if __name__ == "__main__":
    print(json.dumps(sweep(Path(sys.argv[1]), float(sys.argv[2]), int(sys.argv[3]), int(sys.argv[4]), sys.argv[5])))
