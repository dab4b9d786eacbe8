"""Short simulator scenarios for mutation testing.

`python -m tests.simulator.quick` prints each violation and exits with 1 if there is any. Named scenarios
run
first, `--seed N` changes the seed, and `--json` prints one JSON line per violation plus a final summary for the
mutation runner.
"""

from __future__ import annotations

import argparse
import json
import sys
import traceback
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

from benchmarks.simulator import runner
from benchmarks.simulator.parameters import apply_overrides
from benchmarks.simulator.scheduler import LivelockError
from coopnode.common.environment import Environment
from tests.simulator.violations.scenario import ALL_SCENARIOS

SHORT_SCENARIOS: tuple[tuple[str, dict[str, object]], ...] = (
    ("random", {"nodes": 30, "items": 20, "warmup_items": 30}),
    ("violations", {}),
    ("on-path", {"nodes": 8, "items": 20, "share": 0.05}),
    ("relays", {"nodes": 8, "items": 12, "share": 0.7}),
    ("reconnect", {"nodes": 1_202, "stored_heads": 1_200}),
    ("byzantine", {"nodes": 40, "items": 10, "warmup_items": 20}),
    ("crash", {"nodes": 60, "items": 20, "warmup_items": 60}),
    ("burst", {"nodes": 30, "items": 120, "warmup_items": 30, "bandwidth_mbit": 0.05}),
    ("nat", {"nodes": 90, "items": 10, "warmup_items": 20, "share": 0.93}),
    ("anti-entropy", {"nodes": 30, "items": 10}),
    ("churn", {"nodes": 30, "items": 30, "warmup_items": 20}),
    ("single", {"nodes": 8, "items": 10, "warmup_items": 10}),
    ("partition", {"nodes": 30, "items": 10, "warmup_items": 20, "minutes": 2.0}),
)
NODE_MODULES = frozenset({"host.py", "node.py", "peer_sessions.py", "gossip_ingest.py", "dialer.py"})
"""An exception with a frame in one of these modules was raised inside a simulated node."""


@dataclass(frozen=True, slots=True)
class SimulationFinding:
    """One violation. `raised` is true for an exception and false for a failed invariant."""

    scenario: str
    message: str
    raised: bool = False
    inside: bool = True


def iter_findings(first: Sequence[str] = (), seed: int | None = None) -> Iterator[SimulationFinding]:
    """Run the short scenarios, starting with those in `first`, and yield each violation."""
    for name, overrides in sorted(
        SHORT_SCENARIOS, key=lambda entry: first.index(entry[0]) if entry[0] in first else len(first)
    ):
        try:
            parameters = apply_overrides(
                runner.get_default_parameters(name, ALL_SCENARIOS), {**overrides, "seed": seed}
            )
            result, _ = runner.run_simulation(parameters, Environment().monotonic_ms, ALL_SCENARIOS)
        except LivelockError as error:
            yield SimulationFinding(name, str(error))
            continue
        except Exception as error:
            yield _finding_from_error(name, error)
            continue
        for message in result["violations"]:
            yield SimulationFinding(name, message)


def _finding_from_error(name: str, error: Exception) -> SimulationFinding:
    frames = traceback.extract_tb(error.__traceback__)
    inside = any(Path(frame.filename).name in NODE_MODULES for frame in frames)
    last = frames[-1]
    return SimulationFinding(
        name, f"{type(error).__name__} in {Path(last.filename).name}, {last.name}: {error}", True, inside
    )


def main(argv: Sequence[str] | None = None) -> int:
    """Run the scenarios, print the findings and return 1 if there are any."""
    parser = argparse.ArgumentParser(description="Run the short scenarios.")
    parser.add_argument("first", nargs="*", help="scenarios to run first")
    parser.add_argument("--seed", type=int)
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args(argv)
    exit_code = 0
    for finding in iter_findings(args.first, args.seed):
        print(json.dumps(asdict(finding)) if args.json else f"{finding.scenario}: {finding.message}", flush=True)
        exit_code = 1
    if args.json:
        print(json.dumps({"completed": [name for name, _ in SHORT_SCENARIOS]}), flush=True)
    return exit_code


if __name__ == "__main__":
    sys.exit(main())
