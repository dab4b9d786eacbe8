"""Run five real nodes through a year of trade, votes and accidents: `make test-system SEED=n`."""

from __future__ import annotations

import argparse
import shutil
import tempfile
from pathlib import Path

from tests.system.scenario import CoopYear
from tests.system.upgrades import RollingUpgrade


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--months", type=int, help="one accident each; default: 12, or 2 after an upgrade")
    parser.add_argument("--upgrade", action="store_true", help="move to the next release first")
    options = parser.parse_args()
    base = Path(tempfile.mkdtemp(prefix=f"coopnode-system-{options.seed}-"))
    print(f"After a failure, the data directories and logs stay in {base}.")
    scenario, months = (RollingUpgrade, 2) if options.upgrade else (CoopYear, 12)
    scenario(base, options.seed).run(months if options.months is None else options.months)
    shutil.rmtree(base)


if __name__ == "__main__":
    main()
