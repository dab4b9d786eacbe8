"""Run a co-op of real nodes through the world that a seed stands for: `make test-system SEED=n`."""

from __future__ import annotations

import argparse
import shutil
import sys
import tempfile
import time
import traceback
from pathlib import Path

from tests.system.previous_release import run_upgrade_from_previous_release
from tests.system.scenario import run_seed
from tests.system.upgrades import run_upgrade
from tests.system.world import DEFAULT_SHIFTS


def parse_seeds(text: str) -> range:
    """Parse "7" or "1-20". Raises ValueError."""
    first, _, last = text.partition("-")
    return range(int(first), int(last or first) + 1)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=parse_seeds, default="1", help="one seed, or a range such as 1-20")
    parser.add_argument("--shifts", type=int, default=DEFAULT_SHIFTS, help="days and nights, with an accident in each")
    parser.add_argument("--release", type=Path, help="run the nodes of another checkout")
    parser.add_argument("--upgrade", action="store_true", help="instead, move five members to the next release")
    parser.add_argument("--from-previous", action="store_true", help="instead, upgrade four from the last release")
    options = parser.parse_args()
    results = {seed: _try_seed(seed, options) for seed in options.seeds}
    if failed := [seed for seed, has_passed in results.items() if not has_passed]:
        sys.exit(f"Failed seeds: {failed}")


def _try_seed(seed: int, options: argparse.Namespace) -> bool:
    """Run one seed, and return whether it passed. If not, its directory stays."""
    base = Path(tempfile.mkdtemp(prefix=f"coopnode-system-{seed}-"))
    print(f"Seed {seed} in {base}", flush=True)
    started_s = time.monotonic()
    try:
        if options.upgrade:
            run_upgrade(base, seed)
        elif options.from_previous:
            run_upgrade_from_previous_release(base, seed)
        else:
            run_seed(base, seed, options.shifts, options.release)
    except Exception:
        traceback.print_exc()
        print(f"Seed {seed} FAILED after {time.monotonic() - started_s:.0f} s.", flush=True)
        return False
    print(f"Seed {seed} passed in {time.monotonic() - started_s:.0f} s.", flush=True)
    shutil.rmtree(base)
    return True


if __name__ == "__main__":
    main()
