"""Measure a node's memory, disk, bandwidth and CPU use under buyer traffic.

Uses the same node as the `http-search` suite, with uncached requests for gzipped HTML pages. Memory covers only the
main process.
"""

from __future__ import annotations

import asyncio
import os
import re
import sys
import tempfile
import zlib
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import aiohttp

from benchmarks.http_search import ServerProcess
from benchmarks.hub import SEED, populate_hub
from benchmarks.listing_generator import ListingGenerator
from benchmarks.results import BenchmarkResult

VISITS = 300
"""Number of buyers. Each searches once and opens one product."""
CLIENTS = 4


def benchmark_resource_usage(count: int, directory: Path | None = None) -> Iterator[BenchmarkResult]:
    """Measure a node with *count* listings. If given, *directory* caches the populated node between runs."""
    with ExitStack() as stack:
        path = directory or Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="coopnode-bench-"))) / "hub"
        if not path.exists():
            populate_hub(path, count)
        node = ServerProcess([sys.executable, "-m", "benchmarks.hub", str(path)])
        stack.callback(node.stop)
        url, idle_mb, before_s = node.read_startup_info()["url"], _read_memory_mb(node), node.read_cpu_seconds()
        sent_bytes = asyncio.run(_simulate_visits(url))
        params = {"listings": count, "visits": VISITS}
        yield BenchmarkResult("idle memory", idle_mb, "MB", None, "", params)
        yield BenchmarkResult("memory after the visits", _read_memory_mb(node), "MB", None, "", params)
        yield BenchmarkResult("disk, including index", _measure_disk_mb(path), "MB", None, "", params)
        yield BenchmarkResult("bytes sent per two-page visit", sent_bytes / VISITS / 1_000, "kB", None, "", params)
        cpu_ms = (node.read_cpu_seconds() - before_s) / VISITS * 1_000
        yield BenchmarkResult("CPU time per visit", cpu_ms, "ms", None, "", params)


async def _simulate_visits(url: str) -> int:
    """Run all visits and return the number of compressed bytes received."""
    generator, sent = ListingGenerator(SEED), 0
    visits = iter([generator.random_words(1) for _ in range(VISITS)])

    async def fetch_page(session: aiohttp.ClientSession, path: str) -> bytes:
        nonlocal sent
        async with session.get(url + path) as response:
            body = await response.read()
        sent += len(body)
        return zlib.decompress(body, wbits=31)

    async def run_buyer(session: aiohttp.ClientSession) -> None:
        for words in visits:
            link_match = re.search(rb'href="(/(?:product|listing)/[^"]+)"', await fetch_page(session, f"/?q={words}"))
            if link_match is not None:
                await fetch_page(session, link_match[1].decode())

    headers = {"Accept-Encoding": "gzip"}
    async with aiohttp.ClientSession(headers=headers, auto_decompress=False) as session:
        await asyncio.gather(*(run_buyer(session) for _ in range(CLIENTS)))
    return sent


def _read_memory_mb(node: ServerProcess) -> float:
    pages = int(Path(f"/proc/{node.process.pid}/statm").read_text("ascii").split()[1])
    return pages * os.sysconf("SC_PAGE_SIZE") / 1e6


def _measure_disk_mb(path: Path) -> float:
    return sum(file.stat().st_size for file in path.rglob("*") if file.is_file()) / 1e6
