"""Run five real nodes through a year of trade, votes and accidents: `make test-system SEED=n`."""

from __future__ import annotations

import argparse
import shutil
import tempfile
from pathlib import Path

from tests.system.scenario import CoopYear


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--months", type=int, default=12)
    options = parser.parse_args()
    base = Path(tempfile.mkdtemp(prefix=f"coopnode-system-{options.seed}-"))
    print(f"After a failure, the data directories and logs stay in {base}.")
    CoopYear(base, options.seed).run(options.months)
    shutil.rmtree(base)


if __name__ == "__main__":
    main()
