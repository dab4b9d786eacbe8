"""Measure trip plan quality on generated problems with a known optimum or lower bound.

The bounds come from the optional exact solver, which took minutes for each. Time limits are CPU time.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Iterator

from benchmarks.planning_problems import generate_problem
from benchmarks.results import BenchmarkResult
from coopnode.modules.shopping.planner.problem import PlanningMode
from coopnode.modules.shopping.planner.solve import solve_plan

LOWER_BOUNDS: dict[tuple[int, int], dict[int, int]] = {
    (40, 30): {0: 25207, 1: 28647, 3: 30888, 4: 30694, 6: 32557},
    (80, 50): {0: 42607, 1: 47005},
}
"""(shops, lines) -> seed -> lower bound in minor units. The bounds for 40 shops are proven optimal."""
TIME_LIMITS_S = {(40, 30): (0.25, 2.0), (80, 50): (0.5, 5.0)}


def benchmark_trip_planning() -> Iterator[BenchmarkResult]:
    """Report the worst plan relative to its bound, for a short and a long time limit."""
    for (shops, lines), bounds in LOWER_BOUNDS.items():
        for seconds in TIME_LIMITS_S[shops, lines]:
            worst = max(
                ((_solve_for_cost(shops, lines, seed, seconds), bound) for seed, bound in bounds.items()),
                key=lambda pair: pair[0] / pair[1],
            )
            params = {"shops": shops, "lines": lines, "seconds": seconds, "lists": len(bounds)}
            yield BenchmarkResult("worst trip plan", worst[0], "minor units", worst[1], "bound", params)


def _solve_for_cost(shops: int, lines: int, seed: int, seconds: float) -> int:
    problem = generate_problem(shops, lines, seed)
    plan = solve_plan(
        problem,
        PlanningMode.BEST,
        iterations=sys.maxsize,
        time_limit_ms=int(1000 * seconds),
        clock_ms=lambda: int(1000 * time.process_time()),
    )
    return plan.cost_minor
