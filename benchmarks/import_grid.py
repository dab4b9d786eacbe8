"""Benchmark corrections to a file of 100,000 rows. Each must show its first rows within a second."""

from __future__ import annotations

import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from benchmarks.results import BenchmarkResult
from coopnode.common.data_dir import DataDirectory
from coopnode.shop.imports.pipeline import ImportOptions
from coopnode.shop.imports.product_grid import ProductTarget
from tests.support.grids import GridSession

TARGET_S = 1.0


def benchmark_import_grid(rows: int = 100_000) -> Iterator[BenchmarkResult]:
    """Measure the processor time to reopen the file, save a correction and check the first rows, without the HTML."""
    lines = (f"A{number};Screw {number};{number % 90 + 1},50 incl. btw;{number % 7};Zinc\n" for number in range(rows))
    corrections = {
        "replace in column": {"step": "replace", "column": "2", "old": " incl. btw"},
        "choose a field": {"column-4": "category"},
        "edit the last row": {"step": "edit", "rows": str(rows + 1), "column": "2", "text": "9,90"},
    }
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as base:
        data_dir = DataDirectory(Path(base))
        target = ProductTarget(data_dir, ImportOptions("EUR"), "NL", 0)
        grid = GridSession(data_dir, target, "".join(["Nr;Naam;Prijs;Voorraad;Soort\n", *lines]).encode())
        for name, form in corrections.items():
            start_s = time.process_time()
            view = grid.correct(form)
            duration_s = time.process_time() - start_s
            assert view.counts.keys() == {"ready"}
            yield BenchmarkResult(f"import grid, {name}", duration_s, "s", TARGET_S, "target", {"rows": rows})
