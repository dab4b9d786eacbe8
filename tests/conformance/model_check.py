"""Model-check the voting rules with Spin and compare the results with the expected ones.

The expected results are in the table in `protocol/models/README.md`. `make model-check` runs every row; the test suite
runs only the fast ones.
"""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

MODEL_DIR = Path(__file__).resolve().parents[2] / "protocol" / "models"
REQUIRED_PROGRAMS = ("spin", "gcc")
TIMEOUT_S = 300
MAX_MEMORY_MB = 2_000


@dataclass(frozen=True)
class ModelRun:
    """A row of the table: a model, switches that disable rules or change constants, and the expected result."""

    model: str
    switches: tuple[str, ...]
    result: str
    seconds: float

    def __str__(self) -> str:
        return " ".join((self.model, *self.switches))


@dataclass(frozen=True)
class SpinResult:
    """The result of a Spin run."""

    result: str
    states: int
    seconds: float


def read_model_runs() -> list[ModelRun]:
    """Parse the table in the models' README."""
    rows = [line.strip("|").split("|") for line in (MODEL_DIR / "README.md").read_text("utf-8").splitlines()]
    return [
        ModelRun(cells[0].strip(" `"), tuple(cells[1].strip(" `").split()), cells[2].strip(), float(cells[5]))
        for cells in rows
        if len(cells) == 6 and ".pml" in cells[0]
    ]


def find_missing_programs() -> list[str]:
    """Return the required programs that are not installed."""
    return [name for name in REQUIRED_PROGRAMS if shutil.which(name) is None]


def check_model(run: ModelRun) -> SpinResult:
    """Search a model's state space. The result is `holds`, `fails` or `unknown` (incomplete search)."""
    with tempfile.TemporaryDirectory() as directory:

        def run_command(*args: str) -> str:
            process = subprocess.run(
                args, cwd=directory, capture_output=True, text=True, check=False, timeout=TIMEOUT_S
            )
            if process.returncode:
                raise SystemExit(f"{' '.join(args)} failed:\n{process.stdout}{process.stderr}")
            return process.stdout

        run_command("spin", "-a", *run.switches, str(MODEL_DIR / run.model))
        # For most runs, optimizing takes longer than the search. -w silences warnings in Spin's generated code.
        optimization = "-O2" if run.seconds >= 1 else "-O0"
        run_command("gcc", "-w", optimization, "-DSAFETY", f"-DMEMLIM={MAX_MEMORY_MB}", "-o", "pan", "pan.c")
        started_s = time.monotonic()
        output = run_command("./pan", "-m1000000")
        seconds = time.monotonic() - started_s
    states = re.search(r"([0-9.e+]+) states, stored", output)
    result = "unknown"
    if "assertion violated" in output:
        result = "fails"
    elif "errors: 0" in output and not re.search("not completed|too small|out of memory", output):
        result = "holds"
    return SpinResult(result, int(float(states[1])) if states else 0, seconds)


def main() -> int:
    """Check every row of the table and return 1 if any result is unexpected."""
    if find_missing_programs():
        print(
            f"Missing programs: {', '.join(find_missing_programs())}. On Debian and Ubuntu: apt install "
            f"{' '.join(find_missing_programs())}"
        )
        return 1
    mismatches = 0
    for run in read_model_runs():
        actual = check_model(run)
        mismatches += actual.result != run.result
        note = "" if actual.result == run.result else f"   <- expected: {run.result}"
        print(f"{run!s:<72}{actual.result:<8}{actual.states:>9} states {actual.seconds:6.1f} s{note}", flush=True)
    print(f"Unexpected results: {mismatches}" if mismatches else "All results are as expected.")
    return min(mismatches, 1)


if __name__ == "__main__":
    sys.exit(main())
