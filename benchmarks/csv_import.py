"""Benchmark `coopnode stock import` with a large CSV file.

Measures CPU time, so results hardly depend on machine load. The command runs without a node, in one process that
parses, validates, stores and publishes.
"""

from __future__ import annotations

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
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from benchmarks.results import BenchmarkResult

SEED = 7
_WORDS = ("oak", "ash", "steel", "brass", "rye", "wheat", "lamp", "bolt", "screw", "apple", "honey", "rope", "paint")


@dataclass(frozen=True, slots=True)
class CommandResult:
    """The JSON output, CPU time and peak memory of one command."""

    output: dict[str, Any]
    cpu_seconds: float
    memory_mb: float


def benchmark_csv_import(count: int) -> Iterator[BenchmarkResult]:
    """Import *count* rows, then again with 1 % of quantities changed, and a tenth of the rows to compare."""
    with tempfile.TemporaryDirectory() as directory:
        small = _import_twice(Path(directory) / "small", count // 10)[0]
        first, reimport, path = _import_twice(Path(directory) / "large", count)
        params = {"rows": count, "bytes": path.stat().st_size}
        baseline = count / _measure_bare_import(path)
        baseline_label = "rows/s of bare csv and SQLite"
        yield BenchmarkResult("CSV import", count / first.cpu_seconds, "rows/s", baseline, baseline_label, params)
        yield BenchmarkResult(
            "  peak memory", first.memory_mb, "MB", small.memory_mb, "MB with a tenth of the rows", params
        )
        yield BenchmarkResult("  reimport with 1 % changed", count / reimport.cpu_seconds, "rows/s", None, "", params)
        yield BenchmarkResult(
            "  records published by the reimport",
            reimport.output["published_records"],
            "records",
            count / 100,
            "changed",
            params,
        )


def _import_twice(directory: Path, count: int) -> tuple[CommandResult, CommandResult, Path]:
    """Import a file into a new node, then import it again with changes."""
    directory.mkdir()
    path = directory / "stock.csv"
    _run_command(directory, "init", "--name", "Benchmark", "--port", "0")
    _run_command(directory, "coop", "create", "Benchmark")
    _write_csv(path, count, changed=False)
    first = _run_command(directory, "stock", "import", str(path))
    _write_csv(path, count, changed=True)
    return first, _run_command(directory, "stock", "import", str(path)), path


def _run_command(directory: Path, *args: str) -> CommandResult:
    command = [sys.executable, "-m", "coopnode", "--home", str(directory / "home"), *args, "--json"]
    with tempfile.TemporaryFile() as output:
        process = subprocess.Popen(command, stdout=output, stderr=subprocess.DEVNULL)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode:
            raise RuntimeError(f"`coopnode {' '.join(args)}` failed")
        output.seek(0)
        return CommandResult(json.load(output), usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)


def _write_csv(path: Path, count: int, *, changed: bool) -> None:
    """Write *count* deterministic rows. With *changed*, every 100th quantity is one higher."""
    rng = random.Random(SEED)
    with path.open("w", encoding="utf-8", newline="") as file:
        writer = csv.writer(file)
        writer.writerow(["sku", "title", "text", "price", "currency", "quantity", "unit", "brand", "category"])
        for number in range(count):
            first, second, third = rng.choices(_WORDS, k=3)
            quantity = rng.randrange(500) + (changed and number % 100 == 0)
            price = f"{rng.randrange(1_000)}.{rng.randrange(100):02d}"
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
