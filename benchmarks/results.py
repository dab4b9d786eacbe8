"""Benchmark results and their output as a text table or JSON."""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any


@dataclass(frozen=True, slots=True)
class BenchmarkResult:
    """A measured value and its baseline."""

    name: str
    value: float
    unit: str
    baseline: float | None
    baseline_name: str
    params: dict[str, Any]

    @property
    def ratio(self) -> float | None:
        """The value divided by the baseline, or None without a baseline."""
        return self.value / self.baseline if self.baseline else None


def format_table(results: list[BenchmarkResult]) -> str:
    """Format the results as a text table."""
    rows = [("name", "value", "unit", "baseline", "ratio", "parameters"), *map(_format_row, results)]
    widths = [max(len(row[column]) for row in rows) for column in range(6)]
    lines = ["  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)) for row in rows]
    return "\n".join(line.rstrip() for line in lines)


def _format_row(result: BenchmarkResult) -> tuple[str, str, str, str, str, str]:
    baseline = f"{_format_number(result.baseline)} {result.baseline_name}" if result.baseline else "-"
    ratio = f"{result.ratio:.2f}" if result.ratio is not None else "-"
    params = ", ".join(f"{name} {value:,}" for name, value in result.params.items())
    return result.name, _format_number(result.value), result.unit, baseline, ratio, params


def _format_number(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:,.2f}"


def save_json(results: list[BenchmarkResult], path: Path) -> None:
    """Write the results as a JSON list of objects with their fields and `ratio`."""
    path.parent.mkdir(parents=True, exist_ok=True)
    rows = [{**asdict(result), "ratio": result.ratio} for result in results]
    path.write_text(json.dumps(rows, indent=1) + "\n", "utf-8")
