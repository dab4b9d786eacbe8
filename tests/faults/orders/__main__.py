"""Randomized fault injection for orders: shops must agree despite lost messages, crashes and restores.

Run `make faults-orders` or
`python -m tests.faults.orders [--steps 100000] [--seed 0]`. A step is one event on real nodes, such
as a purchase, a lost response, a crash or a restore. After a few dozen steps the faults stop and all shops must agree.
Prints statistics. On a violation, prints the steps that led to it and exits with 1.
"""

from __future__ import annotations

import argparse
import sys
import time
from typing import TextIO

from hypothesis import HealthCheck, Phase, core, settings
from hypothesis.stateful import run_state_machine_as_test

from tests.faults.orders.market import remove_templates
from tests.faults.orders.state_machine import EVENT_COUNTS, OrderFaultMachine

BATCH_SIZE = 50
STEPS_PER_MARKET = 60


def main(args: list[str] | None = None, out: TextIO = sys.stdout) -> int:
    """Run the checker, print a report and return the exit code."""
    parser = argparse.ArgumentParser(prog="python -m tests.faults.orders")
    parser.add_argument("--steps", type=int, default=100_000)
    parser.add_argument("--seed", type=int, default=0, help="random seed")
    options = parser.parse_args(args)
    EVENT_COUNTS.clear()
    started_s = time.process_time()
    seed = options.seed * 1_000_000
    failure = None
    run_settings = settings(
        max_examples=BATCH_SIZE,
        stateful_step_count=STEPS_PER_MARKET,
        deadline=None,
        derandomize=False,  # defaults to True when CI is set, which would ignore the seed
        database=None,
        print_blob=False,
        report_multiple_bugs=False,
        suppress_health_check=list(HealthCheck),
        phases=[Phase.generate],  # shrinking takes longer than finding another failure
    )
    previous_seed = core.global_force_seed
    try:
        while EVENT_COUNTS["steps"] < options.steps and failure is None:
            core.global_force_seed = seed  # same mechanism as the Hypothesis pytest plugin
            try:
                run_state_machine_as_test(OrderFaultMachine, settings=run_settings)
            except Exception as error:
                failure = error
            seed += 1
            out.write(f"{EVENT_COUNTS['steps']:,} steps in {EVENT_COUNTS['markets']:,} markets\n")
            out.flush()
    finally:
        core.global_force_seed = previous_seed  # later tests may run in this process
        remove_templates()
    for event, count in EVENT_COUNTS.most_common():
        out.write(f"{count:>10,}  {event}\n")
    out.write(f"{time.process_time() - started_s:.0f} s of CPU time\n")
    if failure is not None:
        out.write("\n".join([f"{type(failure).__name__}: {failure}", *getattr(failure, "__notes__", ())]) + "\n")
    return failure is not None


if __name__ == "__main__":
    sys.exit(main())
