"""Benchmark `coopnode stock import` with a large CSV file, from the start of the command until all rows are searchable.

The node runs in this process. CPU time covers the command and the node, and depends less on the machine's load than
elapsed time does. Meilisearch indexes the same file, if it is installed.
"""

from __future__ import annotations

import asyncio
import csv
import json
import os
import random
import sqlite3
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from benchmarks.meilisearch import run_meilisearch
from benchmarks.results import BenchmarkResult
from benchmarks.worker import get_peak_memory_mb, serve_while, wait_until_indexed, wait_until_ranked
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.inventory.rpc_schemas import AddListing, ChangeStock, StockChange
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.state.context import open_context

SEED = 7
_WORDS = ("oak", "ash", "steel", "brass", "rye", "wheat", "lamp", "bolt", "screw", "apple", "honey", "rope", "paint")
_SALE_INTERVAL_S = 0.5
_MEILISEARCH_SETTINGS = {"filterableAttributes": ["brand", "category", "price"], "sortableAttributes": ["price"]}


@dataclass(frozen=True, slots=True)
class ImportRun:
    """The JSON output of one import, and what it took."""

    output: dict[str, Any]
    seconds: float
    ranked_seconds: float
    cpu_seconds: float
    command_memory_mb: float
    node_memory_mb: float
    sale_waits_s: list[float]


def benchmark_csv_import(count: int) -> Iterator[BenchmarkResult]:
    """Import *count* rows, then the file with 1 % of quantities changed, then that again. Compare with a tenth."""
    with tempfile.TemporaryDirectory() as directory:
        small = asyncio.run(_run_imports(Path(directory) / "small", count // 10))[0]
        first, changed, same = asyncio.run(_run_imports(Path(directory) / "large", count))
        path = Path(directory) / "large" / "stock.csv"
        params = {"rows": count, "bytes": path.stat().st_size}
        bare_rate = count / _measure_bare_import(path)
        rival_rates: list[float | None] = [count / seconds for seconds in _measure_meilisearch(path)]
    rival_rates = rival_rates or [None, None]
    waits_ms = sorted(wait_s * 1_000 for wait_s in first.sale_waits_s)
    for name, value, unit, baseline, baseline_name in (
        ("CSV to searchable", count / first.seconds, "rows/s", rival_rates[0], "rows/s of Meilisearch"),
        ("CSV to fully ranked", count / first.ranked_seconds, "rows/s", rival_rates[0], "rows/s of Meilisearch"),
        ("  searchable, by CPU time", count / first.cpu_seconds, "rows/s", rival_rates[1], "rows/s of Meilisearch"),
        ("  command's peak memory", first.command_memory_mb, "MB", small.command_memory_mb, "MB for a tenth"),
        ("  node's peak memory", first.node_memory_mb, "MB", small.node_memory_mb, "MB for a tenth"),
        ("longest wait of a sale meanwhile", waits_ms[-1], "ms", waits_ms[len(waits_ms) // 2], "ms median"),
        ("  1 % changed, by CPU time", count / changed.cpu_seconds, "rows/s", bare_rate, "rows/s of csv and SQLite"),
        ("    records published", changed.output["published_records"], "records", count / 100, "changed"),
        ("  unchanged file", count / same.seconds, "rows/s", count / same.cpu_seconds, "rows/s by CPU time"),
    ):
        yield BenchmarkResult(name, value, unit, baseline, baseline_name, params)


async def _run_imports(directory: Path, count: int) -> list[ImportRun]:
    await asyncio.to_thread(directory.mkdir)
    _run_command(directory, "init", "--name", "Benchmark", "--port", "0")
    _run_command(directory, "coop", "create", "Benchmark")
    context, lock = open_context(DataDirectory(directory / "home"), Environment(), None)
    runs: list[ImportRun] = []

    async def work(node: NodeRuntime) -> None:
        await node.execute(AddListing("sold", {"title": "Sold during the import"}, 10**9))
        for is_first in (True, False, False):
            write_csv(directory / "stock.csv", count, changed=not is_first)
            runs.append(await _measure_import(node, directory, with_sales=is_first))
        raise asyncio.CancelledError

    with lock, suppress(asyncio.CancelledError):
        await serve_while(context, work)
    return runs


async def _measure_import(node: NodeRuntime, directory: Path, *, with_sales: bool) -> ImportRun:
    """Import the file. Meanwhile, time stock deductions, which need the same write lock as orders."""

    async def import_and_index() -> tuple[dict[str, Any], float, float, float]:
        result = await asyncio.to_thread(_run_command, directory, "stock", "import", str(directory / "stock.csv"))
        await wait_until_indexed(node)
        return *result, time.perf_counter() - started

    started = time.perf_counter()
    cpu_started = time.process_time()
    waits_s = []
    task = asyncio.create_task(import_and_index())
    while with_sales and not task.done():
        sale_started = time.perf_counter()
        await node.execute(ChangeStock([StockChange("sold", delta_milli=-1_000)]))
        waits_s.append(time.perf_counter() - sale_started)
        await asyncio.wait([task], timeout=_SALE_INTERVAL_S)
    output, cpu_seconds, memory_mb, seconds = await task
    cpu_seconds += time.process_time() - cpu_started
    await wait_until_ranked(node)
    return ImportRun(
        output, seconds, time.perf_counter() - started, cpu_seconds, memory_mb, get_peak_memory_mb(), waits_s
    )


def _run_command(directory: Path, *args: str) -> tuple[dict[str, Any], float, float]:
    """Return a command's JSON output, CPU time and peak memory in MB."""
    command = [sys.executable, "-m", "coopnode", "--home", str(directory / "home"), *args, "--json"]
    with tempfile.TemporaryFile() as output:
        process = subprocess.Popen(command, stdout=output, stderr=subprocess.DEVNULL)
        memory_mb = 0.0
        # The peak in the resource usage would include the memory of this process at the time of the fork.
        while not (result := os.wait4(process.pid, os.WNOHANG))[0]:
            time.sleep(0.02)
            lines = Path(f"/proc/{process.pid}/status").read_text().splitlines()
            memory_mb = next((int(line.split()[1]) / 1024 for line in lines if line.startswith("VmHWM")), memory_mb)
        process.returncode = os.waitstatus_to_exitcode(result[1])
        if process.returncode:
            raise RuntimeError(f"`coopnode {' '.join(args)}` failed")
        output.seek(0)
        return json.load(output), result[2].ru_utime + result[2].ru_stime, memory_mb


def _measure_meilisearch(path: Path) -> list[float]:
    """Return the elapsed and the CPU seconds that Meilisearch needs to index the file, or [] if it is missing."""
    content = path.read_bytes().replace(b",price,", b",price:number,", 1)
    try:
        with run_meilisearch() as server:
            seconds = server.load("products", content, "text/csv", _MEILISEARCH_SETTINGS)
            ticks = Path(f"/proc/{server.pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    except FileNotFoundError:
        return []
    return [seconds, sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")]


def write_csv(path: Path, count: int, *, changed: bool) -> None:
    """Write *count* deterministic rows. With *changed*, every 100th quantity is one higher."""
    rng = random.Random(SEED)
    with path.open("w", encoding="utf-8", newline="") as file:
        writer = csv.writer(file)
        writer.writerow(["sku", "title", "text", "price", "currency", "quantity", "unit", "brand", "category"])
        for number in range(count):
            first, second, third = rng.choices(_WORDS, k=3)
            quantity = rng.randrange(500) + (changed and number % 100 == 0)
            price = f"{rng.randrange(1_000)}.{rng.randrange(100) or 1:02d}"  # an import would ask about 0.00
            text = f"Of {second} and {third}, made to last."
            title = f"{first.title()} {second} {number}"
            writer.writerow([f"A-{number}", title, text, price, "EUR", quantity, "piece", "Tilia", f"Goods > {third}"])


def _measure_bare_import(path: Path) -> float:
    """Return the CPU time needed to read the file and insert its rows into SQLite without validation."""
    started = time.process_time()
    with tempfile.TemporaryDirectory() as directory, path.open(encoding="utf-8", newline="") as file:
        database = sqlite3.connect(Path(directory) / "bare.db")
        database.execute("CREATE TABLE listing (sku TEXT PRIMARY KEY, data TEXT) WITHOUT ROWID")
        with database:
            database.executemany("INSERT INTO listing VALUES (?, ?)", ((row[0], repr(row)) for row in csv.reader(file)))
        database.close()
    return time.process_time() - started
