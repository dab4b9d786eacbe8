"""Coverage-guided fuzzing: `python -m tests.fuzz.guided message --seconds 60`.

Requires atheris (`pip install ".[fuzz]"`; Linux and macOS only). Uses the same cases and mutators as `runner`, with
coverage deciding which cases to keep. New cases are saved to the corpus, which `make faults` starts from.
"""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
import tempfile
from importlib.util import find_spec
from pathlib import Path
from random import Random

MAX_CASE_BYTES = 200_000


def main() -> int:
    """Fuzz the named targets and return the exit code."""
    argument_parser = argparse.ArgumentParser(prog="python -m tests.fuzz.guided")
    argument_parser.add_argument("parser", nargs="+", help="fuzz target names, as reported by `make faults`")
    argument_parser.add_argument("--seconds", type=int, default=60, help="time per target")
    argument_parser.add_argument("--folder", type=Path, help=argparse.SUPPRESS)
    args = argument_parser.parse_args()
    if find_spec("atheris") is None:
        sys.stderr.write("atheris is not installed: pip install '.[fuzz]'. `make faults` can fuzz without it.\n")
        return 2
    if args.folder is not None:
        _run_atheris(args.parser[0], args.folder, args.seconds)
    for name in args.parser:
        with tempfile.TemporaryDirectory(prefix="coopnode-guided-") as directory:
            command = [sys.executable, "-m", "tests.fuzz.guided", name, "--seconds", str(args.seconds), "--folder"]
            result = subprocess.run([*command, directory], capture_output=True, text=True, check=False)
            _save_findings(name, Path(directory), result.stderr)
    return 0


def _run_atheris(name: str, directory: Path, seconds: int) -> None:
    """Fuzz one target with atheris, which exits the process when it is done."""
    import atheris

    with atheris.instrument_imports(include=["coopnode"]):
        from tests.fuzz import runner
        from tests.fuzz.mutators import CaseMutator
        from tests.fuzz.protocol_targets import accept_all_signatures, decode_hex

    target = runner.FUZZ_TARGETS[name]
    stats = runner.FuzzStats(name)
    cases = [
        case
        for case in (*target.seeds(), *runner.load_corpus(name))
        if len(runner.serialize_case(case)) < MAX_CASE_BYTES
    ]
    parts = [part for case in cases for part in runner.iter_byte_strings(case)]
    for number, case in enumerate(cases):
        (directory / f"{number}").write_text(runner.serialize_case(case))

    def mutate(data: bytes, _max_size: int, seed: int) -> bytes:
        try:
            case = decode_hex(json.loads(data))
        except ValueError:
            case = cases[0]  # atheris starts with an empty input.
        return runner.serialize_case(
            CaseMutator(Random(seed), parts, MAX_CASE_BYTES // 4).mutate_case(case, target.fields)
        ).encode()

    def run_input(data: bytes) -> None:
        try:
            case = decode_hex(json.loads(data))
        except ValueError:
            return
        failure_count = len(stats.failures)
        runner.run_case(target, case, stats)
        if len(stats.failures) > failure_count:
            (directory / f"fault-{failure_count}").write_text(list(stats.failures.values())[-1].description)

    options = [f"-max_total_time={seconds}", f"-max_len={MAX_CASE_BYTES}", "-print_final_stats=1", "-rss_limit_mb=2048"]
    with accept_all_signatures():
        atheris.Setup([sys.argv[0], *options, str(directory)], run_input, custom_mutator=mutate)
        atheris.Fuzz()


def _save_findings(name: str, directory: Path, stderr: str) -> None:
    from tests.fuzz import runner
    from tests.fuzz.protocol_targets import accept_all_signatures, decode_hex

    stats = runner.FuzzStats(name)
    target = runner.FUZZ_TARGETS[name]
    with accept_all_signatures():
        for path in directory.iterdir():
            if not path.name.startswith("fault-") and path.stat().st_size:
                runner.run_case(target, decode_hex(json.loads(path.read_text())), stats)
    runner.save_corpus([stats])
    executed = [line for line in stderr.splitlines() if "number_of_executed_units" in line] or [stderr[-2000:]]
    failures = [path.read_text() for path in directory.glob("fault-*")]
    sys.stdout.write(
        f"{name}: {executed[0]}; {len(stats.cases_by_outcome)} distinct outcomes; {len(failures)} failures\n"
    )
    sys.stdout.writelines(f"    {failure}\n" for failure in failures)


if __name__ == "__main__":
    sys.exit(main())
