"""Run the fault-injection suites (crashes, disks, restores, attacks, Byzantine nodes) within a time budget.

Usage: `make faults TIME=30m` or `python -m tests.faults [--time 30m] [--only crashes,fuzzing] [--seed 0]`. Writes
build/faults/report.md and report.json. Exits with 1 if a guarantee is violated.
"""

from __future__ import annotations

import argparse
import json
import os
import platform
import re
import sys
import tempfile
import time
import traceback
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import TextIO

from tests.faults.registry import SUITES
from tests.faults.suite import GuaranteeResult, RegisteredSuite, SuiteBudget

REPORT_DIR = Path("build/faults")
_SECONDS_PER_UNIT = {"": 1, "s": 1, "m": 60, "h": 3600}


def main(argv: Sequence[str] | None = None, out: TextIO = sys.stdout) -> int:
    """Run the suites, write the report and return the exit code."""
    parser = argparse.ArgumentParser(prog="python -m tests.faults")
    parser.add_argument(
        "--time", type=parse_duration, default=parse_duration("30m"), help="total time budget, such as 90s, 30m or 8h"
    )
    parser.add_argument(
        "--only", default="", help=f"comma-separated suites: {', '.join(suite.name for suite in SUITES)}"
    )
    parser.add_argument("--seed", type=int, default=0, help="random seed")
    parser.add_argument("--out", type=Path, default=REPORT_DIR)
    args = parser.parse_args(argv)
    suites = [suite for suite in SUITES if not args.only or suite.name in args.only.split(",")]
    if not suites:
        parser.error(f"unknown suite '{args.only}'")
    total_weight = sum(suite.weight for suite in suites)
    report: dict[str, tuple[float, list[GuaranteeResult]]] = {}
    for suite in suites:
        out.write(f"── {suite.name} ──\n")
        out.flush()
        started = time.monotonic()
        results = _run_suite(suite, args.time * suite.weight / total_weight, args.seed)
        report[suite.name] = time.monotonic() - started, results
        for result in results:
            out.write(f"{result.status}: {result.guarantee}: {result.measured}\n")
        out.flush()
    _write_report(report, args.seed, args.out)
    all_results = [result for _, results in report.values() for result in results]
    failed = sum(not result.is_held for result in all_results)
    partial = sum(result.is_held and result.coverage < 1 for result in all_results)
    out.write(
        f"{len(all_results)} guarantees: {len(all_results) - failed - partial} held, {partial} held so far, "
        f"{failed} not held: {args.out}/report.md\n"
    )
    return bool(failed)


def parse_duration(text: str) -> float:
    """Parse a duration such as 90s, 30m or 8h into seconds. Raises ValueError if it is malformed."""
    match = re.fullmatch(r"(\d+(?:\.\d+)?)([smh]?)", text.strip())
    if match is None:
        raise ValueError(text)
    return float(match[1]) * _SECONDS_PER_UNIT[match[2]]


def _run_suite(suite: RegisteredSuite, seconds: float, seed: int) -> list[GuaranteeResult]:
    """Run one suite, reporting an exception as a failure."""
    with tempfile.TemporaryDirectory(prefix=f"coopnode-{suite.name}-") as directory:
        try:
            return suite.run(SuiteBudget(seconds, seed, Path(directory)))
        except Exception:
            return [
                GuaranteeResult(
                    suite.name,
                    "runs without an exception",
                    "crashed",
                    False,
                    failures=tuple(traceback.format_exc().split("\n")),
                )
            ]


def _write_report(report: dict[str, tuple[float, list[GuaranteeResult]]], seed: int, directory: Path) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    load = os.getloadavg()[2]  # High load affects only the latency measurements.
    machine = f"Python {platform.python_version()}, {platform.machine()}, {os.cpu_count()} CPUs, load {load:.1f}"
    document = {
        "seed": seed,
        "machine": machine,
        "suites": {
            name: {
                "seconds": round(elapsed_s),
                "results": [asdict(check) | {"status": check.status} for check in checks],
            }
            for name, (elapsed_s, checks) in report.items()
        },
    }
    (directory / "report.json").write_text(json.dumps(document, indent=1), "utf-8")
    lines = [
        "# Fault injection report",
        "",
        f"Seed {seed}; {machine}.",
        "",
        "| guarantee | target | measured | |",
        "|---|---|---|---|",
    ]
    for _, results in report.values():
        lines += [
            f"| {check.guarantee} | {check.target} | {check.measured} | "
            f"{check.status if check.is_held else '**not held**'} |"
            for check in results
        ]
    for name, (elapsed_s, results) in report.items():
        lines += ["", f"## {name}, {elapsed_s:.0f} s"]
        lines += [f"    {line}" for result in results for line in result.failures] or ["", "No failures."]
    (directory / "report.md").write_text("\n".join(lines) + "\n", "utf-8")


if __name__ == "__main__":
    sys.exit(main())
