"""Mutation testing of security defenses: each defense's tests must fail when it is disabled.

Run `make mutation-defenses` or
`python -m tests.mutation.defenses [--only WORD] [--json FILE] [--workers 2]`. A timeout or crash counts as a failure.
Exits with 1 if a test fails on an unmodified copy of the source tree, or still passes with its defense disabled.
"""

from __future__ import annotations

import argparse
import compileall
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from tests.mutation.defenses.mutants import DEFENSE_MUTANTS, DefenseMutant

ROOT = Path(__file__).resolve().parents[3]
IGNORED_FILES = shutil.ignore_patterns(
    ".git", ".venv", "build", ".hypothesis", ".mypy_cache", ".ruff_cache", ".pytest_cache"
)
TIMEOUT_S = 120
_FAILED = re.compile(r"^(?:FAILED|ERROR) tests/(\S+?::\w+)", re.M)


@dataclass(frozen=True, slots=True)
class DefenseResult:
    """The test results with one defense disabled."""

    defense: DefenseMutant
    still_passing: tuple[str, ...]
    """Tests that pass even though the defense is disabled."""
    seconds: float


@contextlib.contextmanager
def copy_source_tree() -> Iterator[Path]:
    """Yield a temporary copy of the source tree, with a link to the shared vectors if they exist."""
    with tempfile.TemporaryDirectory(prefix="coopnode-defense-") as name:
        directory = Path(name, "tree")
        shutil.copytree(ROOT, directory, ignore=IGNORED_FILES)
        compileall.compile_dir(directory, quiet=2)  # the runs write no bytecode, which could outlive a mutation
        if (ROOT.parent / "shared").exists():
            Path(name, "shared").symlink_to(ROOT.parent / "shared")
        yield directory


def run_tests(directory: Path, tests: Sequence[str], *, must_pass: bool = False) -> set[str]:
    """Run tests in `directory` and return those that failed, or all after a timeout or crash.

    With *must_pass*, print the failures.
    """
    args = ["-q", "-n0", "-rfE", "--tb=short", "-p", "no:cacheprovider", *(f"tests/{test}" for test in tests)]
    env = {**os.environ, "PYTHONPATH": str(directory), "PYTHONDONTWRITEBYTECODE": "1"}
    with subprocess.Popen(
        [sys.executable, "-m", "pytest", *args],
        cwd=directory,
        env=env,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,
    ) as process:
        try:
            output, _ = process.communicate(timeout=TIMEOUT_S * len(tests))
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, 9)
            return set(tests)
    if process.returncode < 0:  # killed by a signal, as after a failed allocation in native code
        return set(tests)
    if process.returncode not in (0, 1):
        raise RuntimeError(output[-2000:])
    if must_pass and process.returncode:
        print(output, flush=True)
    return set(_FAILED.findall(output))


def run_without_defense(directory: Path, defense: DefenseMutant) -> DefenseResult:
    """Disable one defense in `directory`, run its tests and restore the source."""
    started_s = time.monotonic()
    path = directory / defense.path
    source = path.read_text("utf-8")
    assert source.count(defense.original) == 1, f"{defense.path}: the source line has changed; update the mutant"
    path.write_text(source.replace(defense.original, defense.replacement), "utf-8")
    try:
        failures = run_tests(directory, defense.tests)
    finally:
        path.write_text(source, "utf-8")
    still_passing = tuple(test for test in defense.tests if test not in failures)
    return DefenseResult(defense, still_passing, round(time.monotonic() - started_s, 1))


def main(args: Sequence[str] | None = None) -> int:
    """Disable each defense in turn and return 1 if any of its tests still passes."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.mutation.defenses", description=(__doc__ or "").splitlines()[0]
    )
    parser.add_argument("--only", default="", help="only defenses whose path or test names contain this text")
    parser.add_argument("--json", type=Path, help="also write the results to this file")
    parser.add_argument("--workers", type=int, default=2)
    options = parser.parse_args(args)
    selected = [
        item
        for item in DEFENSE_MUTANTS
        if options.only in item.path or any(options.only in test for test in item.tests)
    ]
    tests = sorted({test for item in selected for test in item.tests})
    started_s = time.monotonic()
    broken_tests = set[str]()
    with contextlib.ExitStack() as copies:
        directories = [copies.enter_context(copy_source_tree()) for _ in range(options.workers)]

        def run_batch(directory: Path, defenses: Sequence[DefenseMutant]) -> list[DefenseResult]:
            own_tests = sorted({test for defense in defenses for test in defense.tests})
            broken_tests.update(run_tests(directory, own_tests, must_pass=True))
            batch_results = []
            for defense in defenses:
                batch_results.append(result := run_without_defense(directory, defense))
                status = "noticed" if not result.still_passing else f"NOT DETECTED by {', '.join(result.still_passing)}"
                print(f"{result.seconds:5.1f} s  {defense.path}: {defense.original.strip()[:60]}  {status}", flush=True)
            return batch_results

        with ThreadPoolExecutor(options.workers) as pool:
            batches = [selected[index :: options.workers] for index in range(min(options.workers, len(selected)))]
            results = [item for batch in pool.map(run_batch, directories, batches) for item in batch]
    still_passing = sorted({test for item in results for test in item.still_passing})
    seconds = round(time.monotonic() - started_s)
    print(
        f"\n{len(tests) - len(still_passing)} of {len(tests)} tests fail without their defense; {seconds} s.",
        *still_passing,
        *(f"Fails on unmodified code: {test}" for test in sorted(broken_tests)),
        sep="\n",
    )
    if options.json is not None:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        rows = [
            {"path": item.defense.path, "tests": item.defense.tests, "still_passing": item.still_passing}
            for item in results
        ]
        options.json.write_text(
            json.dumps({"tests": len(tests), "held": still_passing, "defences": rows}, indent=1) + "\n", "utf-8"
        )
    return int(bool(still_passing or broken_tests))


if __name__ == "__main__":
    sys.exit(main())
