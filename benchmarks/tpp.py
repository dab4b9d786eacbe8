"""Solve published traveling purchaser problems: `python -m benchmarks.tpp FILE... [--seconds 10] [--json]`.

Best known values come from a `Baseline_*.csv` next to each file (columns Instance and OPT), if present. The time limit
is CPU time, capped at three times as much wall time. `--prove` also runs the optional exact solver, limited by wall
time.

Unreadable or infeasible files are reported and cause exit code 1; the other files are still solved. For an infeasible
problem, the plan buys as much as is available.
"""

from __future__ import annotations

import argparse
import csv
import json
import re
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from benchmarks.tpp_parser import SHORTAGE_PENALTY_MINOR, InvalidTppFileError, describe_shortage, read_tpp_file
from coopnode.modules.shopping.planner.cp_sat import SolverUnavailableError, solve_exactly
from coopnode.modules.shopping.planner.plan import PurchasePlan
from coopnode.modules.shopping.planner.problem import PlanningMode, PurchaserProblem
from coopnode.modules.shopping.planner.solve import solve_plan

MAX_WALL_TIME_FACTOR = 3
_INTEGER_PATTERN = re.compile(r"\s*([0-9]+)(?:\.0*)?\s*")


def read_best_known(path: Path) -> int | None:
    """Return the best known value for the problem in *path*, or None."""
    for table in sorted(path.parent.glob("Baseline_*.csv")):
        with table.open(newline="", encoding="utf-8-sig", errors="replace") as rows:
            for row in csv.DictReader(rows):
                if row.get("Instance") == path.stem and (best := _INTEGER_PATTERN.fullmatch(row.get("OPT") or "")):
                    return int(best[1])
    return None  # Also for placeholders such as "-".


def solve_problem(problem: PurchaserProblem, seconds: float, seed: int, prove_s: float) -> PurchasePlan:
    """Return the best plan after *seconds* of CPU time and *prove_s* of wall time in the exact solver."""
    deadline = time.monotonic() + MAX_WALL_TIME_FACTOR * seconds

    def clock_ms() -> int:
        overrun_ms = int(1000 * seconds) if time.monotonic() > deadline else 0
        return int(1000 * time.process_time()) + overrun_ms

    plan = solve_plan(
        problem,
        PlanningMode.BEST,
        iterations=sys.maxsize,
        time_limit_ms=int(1000 * seconds),
        clock_ms=clock_ms,
        seed=seed,
    )
    if prove_s:
        plan = solve_exactly(problem, PlanningMode.BEST, plan, seconds=prove_s, seed=seed)
    return plan


def build_report(path: Path, seconds: float, seed: int, prove_s: float) -> dict[str, Any]:
    """Solve one file and return a JSON-compatible report."""
    started = time.process_time()
    problem = read_tpp_file(path)
    plan = solve_problem(problem, seconds, seed, prove_s)
    best = read_best_known(path)
    missing = sum(shortfall.amount for shortfall in plan.shortfalls)
    return {
        "file": path.name,
        "markets": len(problem.shops),
        "products": len(problem.demands),
        "cost": plan.cost_minor - missing * SHORTAGE_PENALTY_MINOR,
        "complete": not missing,
        "error": f"it has no solution: {shortage}" if (shortage := describe_shortage(problem)) else None,
        "best_known": best,
        "gap_percent": None if not best or missing else round(100 * (plan.cost_minor / best - 1), 3),
        "bound": plan.bound_minor,
        "proven": plan.is_optimal,
        "engine": plan.engine,
        "processor_seconds": round(time.process_time() - started, 2),
        "route": [stop.shop + 1 for stop in plan.stops],
    }


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command and return its exit code."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.tpp", description=(__doc__ or "").split(":")[0])
    parser.add_argument("files", nargs="+", type=Path, metavar="FILE")
    parser.add_argument("--seconds", type=float, default=10, help="CPU seconds of search per file")
    parser.add_argument(
        "--prove", type=float, default=0, metavar="SECONDS", help="seconds for the exact solver; requires OR-Tools"
    )
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--json", action="store_true", help="print a JSON list instead of one line per file")
    options = parser.parse_args(arguments)
    rows: list[dict[str, Any]] = []
    for path in options.files:
        try:
            row = build_report(path, options.seconds, options.seed, options.prove)
        except (OSError, InvalidTppFileError, SolverUnavailableError) as error:
            message = error.strerror or str(error) if isinstance(error, OSError) else str(error)
            row = {"file": path.name, "cost": None, "complete": False, "error": message}
        rows.append(row)
        if row["error"]:
            print(f"{path}: {row['error']}", file=sys.stderr)
        if not options.json and row["cost"] is not None:
            print(format_report(row), flush=True)
    if options.json:
        print(json.dumps(rows, indent=1))
    return 1 if any(row["error"] for row in rows) else 0


def format_report(row: dict[str, Any]) -> str:
    """Format a report as one line of text."""
    best_known = f", best known {row['best_known']}" if row["best_known"] else ""
    gap = f" ({row['gap_percent']:+.2f} %)" if row["gap_percent"] is not None else ""
    proof = ", proven" if row["proven"] else f", bound {row['bound']}" if row["bound"] is not None else ""
    suffix = "" if row["complete"] else ", without what is missing"
    return f"{row['file']}: {row['cost']}{best_known}{gap}{proof}, {len(row['route'])} markets{suffix}"


if __name__ == "__main__":
    sys.exit(main())
