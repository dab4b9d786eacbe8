"""Measure how long a small shop's node takes to answer its first search, and how much memory it then needs.

The baseline is a process that only imports the libraries that every node uses. Linux only.
"""

from __future__ import annotations

import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from urllib.request import urlopen

from benchmarks.results import BenchmarkResult

RUNS = 5
PRODUCTS = 30
SETTLE_S = 6.0
"""Long enough for every background task to have run once."""
BASELINE_SCRIPT = (
    "import aiohttp.web, click, cryptography.hazmat.primitives.asymmetric.ed25519, msgpack, msgspec, sqlite3, tantivy,"
    " zeroconf.asyncio; print(flush=True); input()"
)


def benchmark_startup() -> Iterator[BenchmarkResult]:
    """Start a node with default settings several times, alternating with the baseline, and yield the medians."""
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as directory, socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = probe.getsockname()[1]
        stock = Path(directory) / "stock.csv"
        probe.close()
        stock.write_text(
            "sku,title,price,quantity\n" + "".join(f"F{n},Flour type {n},2.40,9\n" for n in range(PRODUCTS))
        )
        command = [sys.executable, "-m", "coopnode", "--home", f"{directory}/node"]
        for arguments in (
            ("init", "--name", "Mill", "--port", str(port), "--port-mapping", "off"),
            ("coop", "create", "Valley"),
            ("stock", "import", str(stock)),
        ):
            subprocess.run([*command, *arguments], check=True, capture_output=True)
        runs = [(*_measure_node(command, f"http://127.0.0.1:{port}"), *_measure_baseline()) for _ in range(RUNS)]
    seconds, idle_mb, pages_mb, baseline_s, baseline_mb = map(statistics.median, zip(*runs, strict=True))
    params = {"products": PRODUCTS, "load": round(os.getloadavg()[0], 1)}
    yield BenchmarkResult("time to the first answer", seconds, "s", baseline_s, "to import libraries", params)
    yield BenchmarkResult("idle memory", idle_mb, "MB", baseline_mb, "for libraries", params)
    yield BenchmarkResult("memory after a shop page", pages_mb, "MB", baseline_mb, "for libraries", params)


def _measure_node(command: list[str], url: str) -> tuple[float, float, float]:
    started = time.perf_counter()
    with subprocess.Popen([*command, "run"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as node:
        try:
            while not _can_fetch(f"{url}/api/v1/products?q=flour"):
                if node.poll() is not None:
                    raise RuntimeError("the node did not start")
                time.sleep(0.01)
            seconds = time.perf_counter() - started
            time.sleep(SETTLE_S)
            idle_mb = _read_memory_mb(node.pid)
            if not _can_fetch(f"{url}/?q=flour"):
                raise RuntimeError("the search page failed")
            return seconds, idle_mb, _read_memory_mb(node.pid)
        finally:
            node.terminate()


def _measure_baseline() -> tuple[float, float]:
    started = time.perf_counter()
    with subprocess.Popen(
        [sys.executable, "-c", BASELINE_SCRIPT], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as bare:
        assert bare.stdout is not None
        bare.stdout.readline()
        result = time.perf_counter() - started, _read_memory_mb(bare.pid)
        bare.communicate(b"\n")
    return result


def _can_fetch(url: str) -> bool:
    try:
        with urlopen(url, timeout=30) as response:
            response.read()
    except OSError:
        return False
    return True


def _read_memory_mb(pid: int) -> float:
    return int(Path(f"/proc/{pid}/statm").read_text("ascii").split()[1]) * os.sysconf("SC_PAGE_SIZE") / 1e6
