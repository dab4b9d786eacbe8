"""Mutation testing: check that the simulator detects bugs injected into a copy of the source tree.

Run `make mutation-protocol` or
`python -m tests.mutation.protocol [--only WORD] [--json FILE] [--workers 2]`. The short scenarios must
first pass on unmodified code. A mutant is *caught* if a run violates an invariant or a simulated node raises. Other
failures (*crashed*) and timeouts (*stuck*) do not count as caught. Exits with 1 if a required mutant is missed or fewer
than 90% are caught.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import asdict, dataclass
from pathlib import Path

from tests.mutation.protocol.mutants import MUTANTS, Mutant

ROOT = Path(__file__).resolve().parents[3]
SEEDS = (7, 8)
"""Mutants that survive the first seed are retried with the second."""
MIN_CAUGHT_RATIO = 0.9
CPU_LIMIT_S = 240
"""CPU time, so that results do not depend on machine load."""
WALL_CLOCK_LIMIT_S = 10 * CPU_LIMIT_S
"""Catches mutants that block without using CPU."""
MEMORY_LIMIT_BYTES = 3_000_000_000
RUNNER_SCRIPT = f"""
import resource, runpy
resource.setrlimit(resource.RLIMIT_AS, ({MEMORY_LIMIT_BYTES}, {MEMORY_LIMIT_BYTES}))
resource.setrlimit(resource.RLIMIT_CPU, ({CPU_LIMIT_S}, {CPU_LIMIT_S} + 1))
runpy.run_module("tests.simulator.quick", run_name="__main__")
"""
"""Sets resource limits, because a mutant could exhaust the memory of a shared machine."""


@dataclass(frozen=True, slots=True)
class MutationResult:
    """The result for one mutant. `status` is caught, survived, crashed or stuck."""

    name: str
    path: str
    section: str
    is_required: bool
    status: str
    scenario: str
    message: str
    seed: int
    seconds: float


@contextlib.contextmanager
def copy_source_tree() -> Iterator[Path]:
    """Yield a temporary directory with the code that the short scenarios need."""
    with tempfile.TemporaryDirectory(prefix="coopnode-mutant-") as name:
        directory = Path(name)
        # Include the bytecode, which stays valid for all modules but one.
        for package in ("coopnode", "benchmarks", "tests/simulator"):
            shutil.copytree(ROOT / package, directory / package)
        yield directory


def run_scenarios(directory: Path, first: Sequence[str], seed: int) -> tuple[str, str, str]:
    """Run the short scenarios in `directory` until one fails. Return (status, scenario, message)."""
    args = [sys.executable, "-c", RUNNER_SCRIPT, *first, "--seed", str(seed), "--json"]
    env = {**os.environ, "PYTHONPATH": str(directory), "PYTHONHASHSEED": "0", "PYTHONDONTWRITEBYTECODE": "1"}
    with subprocess.Popen(
        args, cwd=directory, env=env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as process:
        assert process.stdout is not None
        assert process.stderr is not None
        timed_out = threading.Event()

        def kill_on_timeout() -> None:
            timed_out.set()
            process.kill()

        timer = threading.Timer(WALL_CLOCK_LIMIT_S, kill_on_timeout)
        timer.start()
        line = process.stdout.readline()
        timer.cancel()
        if line:
            process.kill()
        stderr_lines = process.stderr.read().strip().splitlines()
    if not line:
        is_stuck = timed_out.is_set() or process.returncode == -signal.SIGXCPU
        return (
            ("stuck", "", f"did not finish within {CPU_LIMIT_S} s")
            if is_stuck
            else ("crashed", "", (stderr_lines or [""])[-1])
        )
    report = json.loads(line)
    if "completed" in report:
        return "survived", "", ""
    raised_outside = report["raised"] and not report["inside"]
    return ("crashed" if raised_outside else "caught"), report["scenario"], report["message"]


def run_mutant(mutant: Mutant) -> MutationResult:
    """Apply one mutant and run the scenarios against it."""
    started_s = time.monotonic()
    status = "survived"
    scenario = ""
    message = ""
    seed = SEEDS[0]
    with copy_source_tree() as directory:
        path = directory / mutant.path
        source = path.read_text("utf-8")
        assert source.count(mutant.original) == 1, f"{mutant.name}: the source line has changed; update the mutant"
        path.write_text(source.replace(mutant.original, mutant.replacement), "utf-8")
        for seed in SEEDS:
            status, scenario, message = run_scenarios(directory, mutant.first_scenarios, seed)
            if status != "survived":
                break
    seconds = round(time.monotonic() - started_s, 1)
    return MutationResult(
        mutant.name, mutant.path, mutant.section, mutant.is_required, status, scenario, message, seed, seconds
    )


def run_baseline() -> list[str]:
    """Return the failures of the short scenarios on unmodified code. There should be none."""
    with copy_source_tree() as directory, ThreadPoolExecutor(len(SEEDS)) as pool:
        results = pool.map(lambda seed: run_scenarios(directory, (), seed), SEEDS)
        return [
            f"seed {seed}: {status}: {name}: {text}"
            for seed, (status, name, text) in zip(SEEDS, results, strict=True)
            if status != "survived"
        ]


def format_table(results: Sequence[MutationResult]) -> str:
    """Return the results as a Markdown table, survivors first."""
    rows = ["| mutant | rule | required | status | detected by |", "|---|---|---|---|---|"]
    for result in sorted(results, key=lambda result: result.status == "caught"):
        detected_by = f"`{result.scenario}`: {result.message}" if result.scenario else result.message
        required = "yes" if result.is_required else ""
        rows.append(
            f"| {result.name} (`{result.path}`) | {result.section} | {required} | {result.status} | {detected_by} |"
        )
    return "\n".join(rows)


def main(args: Sequence[str] | None = None) -> int:
    """Run all mutants, print the results and return 1 if too few were caught."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.mutation.protocol", description=(__doc__ or "").splitlines()[0]
    )
    parser.add_argument("--only", default="", help="only mutants whose name or path contains this text")
    parser.add_argument("--json", type=Path, help="also write the results to this file")
    parser.add_argument("--workers", type=int, default=2)
    options = parser.parse_args(args)
    selected = [item for item in MUTANTS if options.only in item.name or options.only in item.path]
    started_s = time.monotonic()
    baseline_failures = run_baseline()
    if baseline_failures:
        print("The short scenarios fail on unmodified code:", *baseline_failures, sep="\n")
        return 1
    results = []
    with ThreadPoolExecutor(options.workers) as pool:
        for number, future in enumerate(as_completed([pool.submit(run_mutant, item) for item in selected]), start=1):
            results.append(item := future.result())
            print(
                f"{number:3}/{len(selected)} {item.status:8} {item.seconds:5.1f} s  {item.name}",
                file=sys.stderr,
                flush=True,
            )
    caught = sum(item.status == "caught" for item in results)
    missed = [item.name for item in results if item.is_required and item.status != "caught"]
    required = sum(item.is_required for item in results)
    seconds = round(time.monotonic() - started_s)
    ratio = caught / max(1, len(results))
    print(format_table(results))
    print(
        f"\nCaught: {caught} of {len(results)} ({ratio:.0%}); required: {required - len(missed)} of {required}; "
        f"{seconds} s."
    )
    if options.json is not None:
        report = {
            "mutants": len(results),
            "caught": caught,
            "required": required,
            "required_missed": missed,
            "seeds": SEEDS,
            "seconds": seconds,
            "results": [asdict(item) for item in results],
        }
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_text(json.dumps(report, indent=1) + "\n", "utf-8")
    return int(bool(missed) or ratio < MIN_CAUGHT_RATIO)


if __name__ == "__main__":
    sys.exit(main())
