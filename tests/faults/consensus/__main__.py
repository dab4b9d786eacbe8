"""Randomized fault injection for consensus safety, liveness and ballot counting.

Run `make faults-consensus` or
`python -m tests.faults.consensus [--runs 100000] [--seed 0] [--tellers 4] [--json]`. The first runs
stay within the tolerated number of Byzantine tellers and must not violate any invariant. Then each mutant (too many
Byzantine tellers, or one rule disabled) must cause a violation. The same number of runs then simulates attempts to
reconvene (see `reconvening`). `--trace` prints the events of the single consensus run given by `--seed`.
Exits with 1 on failure.
"""

from __future__ import annotations

import argparse
import json
import sys
import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import TextIO

from tests.faults.consensus.cluster import RunConfig
from tests.faults.consensus.mutants import MUTANTS, find_violation
from tests.faults.consensus.reconvening import run_reconvene_batch
from tests.faults.consensus.simulation import ConsensusRunResult, simulate_run

MAX_TRACES_SHOWN = 3


@dataclass(slots=True)
class BatchStats:
    """Aggregated results of many runs."""

    runs: int = 0
    blocks: int = 0
    timely: int = 0
    late: int = 0
    halted: int = 0
    violations: list[ConsensusRunResult] = field(default_factory=list)
    recovery_times_ms: list[int] = field(default_factory=list)

    def add(self, result: ConsensusRunResult) -> None:
        self.runs += 1
        self.blocks += result.blocks
        self.timely += result.timely
        self.late += result.late
        if result.violation:
            self.violations.append(result)
        elif result.is_halted:
            self.halted += 1
        else:
            self.recovery_times_ms.append(result.recovery_ms)

    def summarize(self) -> dict[str, int]:
        """Return summary statistics. Times are in ms since the end of fault injection."""
        times = sorted(self.recovery_times_ms) or [0]
        kinds = Counter(result.violation.split(":")[0] for result in self.violations)
        return {
            "runs": self.runs,
            "official_pages": self.blocks,
            "conflicts": len(self.violations) - kinds["late"] - kinds["lost"] - kinds["stuck"],
            "timely_ballots": self.timely,
            "timely_lost": kinds["lost"],
            "late_ballots": self.late,
            "late_counted": kinds["late"],
            "stuck": kinds["stuck"],
            "halted": self.halted,
            "median_ms": times[len(times) // 2],
            "p95_ms": times[len(times) * 95 // 100],
            "longest_ms": times[-1],
        }


def run_batch(first_seed: int, runs: int, config: RunConfig) -> dict[int, BatchStats]:
    """Simulate `runs` consecutive seeds and return statistics by number of tellers."""
    batches: dict[int, BatchStats] = {}
    for seed in range(first_seed, first_seed + runs):
        result = simulate_run(seed, config)
        batches.setdefault(result.tellers, BatchStats()).add(result)
    return dict(sorted(batches.items()))


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(
        prog="python -m tests.faults.consensus", description=(__doc__ or "").split("\n", 1)[0]
    )
    parser.add_argument("--runs", type=int, default=100_000)
    parser.add_argument("--seed", type=int, default=0, help="seed of the first run; incremented for each run")
    parser.add_argument("--tellers", type=int, help="fixed number of tellers (default: random, 1 to 13)")
    parser.add_argument("--trace", action="store_true", help="simulate one run and print its trace")
    parser.add_argument("--json", action="store_true", help="print the statistics as JSON")
    options = parser.parse_args(arguments)
    config = RunConfig(options.tellers)
    if options.trace:
        return print_trace(options.seed, config, sys.stdout)

    started_s = time.process_time()
    batches = run_batch(options.seed, options.runs, config)
    coverage, reconvene_violations = run_reconvene_batch(options.seed, options.runs)
    seconds = time.process_time() - started_s
    mutant_results = {mutant.name: find_violation(mutant) for mutant in MUTANTS}
    missed = [name for name, result in mutant_results.items() if result is None]
    violations = [result for batch in batches.values() for result in batch.violations]
    rows = {str(tellers): batch.summarize() for tellers, batch in batches.items()}
    if options.json:
        detections = {
            name: result and {"seed": result.seed, "broken": result.violation}
            for name, result in mutant_results.items()
        }
        seeds = [result.seed for result in violations]
        report = {"seconds": round(seconds, 1), "tellers": rows, "broken": seeds, "twins": detections}
        print(json.dumps({**report, "reconvening": {"paths": coverage, "broken": reconvene_violations}}, indent=2))
    else:
        print(f"{options.runs} runs in {seconds:.0f} s of CPU time")
        for tellers, row in rows.items():
            print(f"{tellers:>3} tellers: " + ", ".join(f"{name} {value}" for name, value in row.items()))
        print("reconvening: " + ", ".join(f"{name} {count}" for name, count in sorted(coverage.items())))
        print(f"reconvening: violations by seed: {reconvene_violations or 'none'}")
        for name, result in mutant_results.items():
            print(
                f"  mutant: {name}: "
                + ("NOT DETECTED" if result is None else f"seed {result.seed}, {result.violation}")
            )
    for result in violations[:MAX_TRACES_SHOWN]:
        print_trace(result.seed, config, sys.stderr)
    return 1 if violations or reconvene_violations or missed else 0


def print_trace(seed: int, config: RunConfig, out: TextIO) -> int:
    """Simulate one run and print its trace with the command that reproduces it."""
    trace: list[str] = []
    result = simulate_run(seed, config, trace)
    tellers = f" --tellers {config.tellers}" if config.tellers else ""
    print(f"── python -m tests.faults.consensus --trace --seed {seed}{tellers} ──", file=out)
    print(f"{result.tellers} tellers, {result.byzantine_count} Byzantine", file=out)
    print("\n".join(trace), file=out)
    return 1 if result.violation else 0


if __name__ == "__main__":
    sys.exit(main())
