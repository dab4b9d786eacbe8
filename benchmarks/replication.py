"""Benchmark publishing and cold replication between two node processes over loopback."""

from __future__ import annotations

import json
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import IO, Any

from coopnode.common import config

SLICE_SECONDS = 0.02
SETTLE_SECONDS = 6.0
"""Longer than the index waits before it releases merged segments."""


def measure_replication(
    count: int, seed: int = 7, *, throttled: bool = False, database_url: str = ""
) -> dict[str, Any]:
    """Publish *count* listings on one node, replicate them to an empty one and return their reports.

    With *throttled*, the receiver runs only 10 % of the time. *database_url* selects the receiver's database.
    """
    base = Path(tempfile.mkdtemp(prefix="coopnode-bench-"))
    try:
        return _run_nodes(base, count, seed, throttled, database_url)
    finally:
        shutil.rmtree(base, ignore_errors=True)


def _run_nodes(base: Path, count: int, seed: int, throttled: bool, database_url: str) -> dict[str, Any]:
    for name in ("author", "follower"):
        subprocess.run(_worker_command("init", base / name, name), check=True)
    config.update_setting(base / "follower" / "config.toml", "database_url", database_url)
    with subprocess.Popen(
        _worker_command("author", base / "author", str(count), str(seed)), stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as author:
        assert author.stdin is not None
        assert author.stdout is not None
        try:
            invitation = _read_json_line(author.stdout)["invitation"]
            subprocess.run(
                _worker_command("join", base / "follower", invitation), check=True, stdout=subprocess.DEVNULL
            )
            _signal_continue(author.stdin)
            published = _read_json_line(author.stdout)
            idle_mb = wait_for_stable_memory_mb(author.pid)
            with subprocess.Popen(
                _worker_command("follower", base / "follower", str(count)), stdout=subprocess.PIPE
            ) as follower:
                assert follower.stdout is not None
                serving_mb = monitor_replication(follower, author.pid, throttled)
                replicated = _read_json_line(follower.stdout)
            _signal_continue(author.stdin)
            served = _read_json_line(author.stdout)
        finally:
            author.stdin.close()
            author.kill()
    served.update(idle_mb=idle_mb, serving_mb=serving_mb)
    return {"published": published, "replicated": replicated, "served": served}


def monitor_replication(follower: subprocess.Popen[bytes], author_pid: int, throttled: bool) -> float:
    """Wait for *follower* to exit, optionally throttling it; return the author's peak memory in MB."""
    peak_mb = 0.0
    while follower.poll() is None:
        peak_mb = max(peak_mb, read_memory_mb(author_pid))
        if throttled:
            follower.send_signal(signal.SIGSTOP)
            time.sleep(9 * SLICE_SECONDS)
            follower.send_signal(signal.SIGCONT)
        time.sleep(SLICE_SECONDS)
    return peak_mb


def wait_for_stable_memory_mb(pid: int) -> float:
    """Wait until index merging ends and the process's memory is stable, and return it."""
    previous_mb = -1.0
    while abs((current_mb := read_memory_mb(pid)) - previous_mb) > 1.0:
        previous_mb = current_mb
        time.sleep(SETTLE_SECONDS)
    return current_mb


def read_memory_mb(pid: int) -> float:
    """Return the current resident memory of a process."""
    for line in Path(f"/proc/{pid}/status").read_text("ascii").splitlines():
        if line.startswith("VmRSS:"):
            return int(line.split()[1]) / 1024
    return 0.0


def _worker_command(role: str, directory: Path, *args: str) -> list[str]:
    return [sys.executable, "-m", "benchmarks.worker", role, str(directory), *args]


def _read_json_line(stream: IO[bytes]) -> dict[str, Any]:
    line = stream.readline()
    if not line:
        raise RuntimeError("a benchmark process exited early")
    value: dict[str, Any] = json.loads(line)
    return value


def _signal_continue(stream: IO[bytes]) -> None:
    stream.write(b"\n")
    stream.flush()
