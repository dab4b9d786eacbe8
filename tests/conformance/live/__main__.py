"""Invite a running node into a test co-op, and report on each requirement of protocol/spec/core.md.

Use a disposable node that is in no co-op, has an endpoint, and sells something for pickup.
The exit status is 1 if a requirement failed, and 2 if the checks could not be run.
"""

from __future__ import annotations

import argparse
import asyncio
import logging
import os
import subprocess
import sys

from tests.conformance.live.node import Operator
from tests.conformance.live.report import Outcome
from tests.conformance.live.runner import CHECKS, check_node, select_checks


async def ask_operator(command: str | None, prompt: str, **variables: str) -> None:
    """Run a shell hook with the variables in its environment or, without one, ask a person."""
    if command is None:
        print(prompt.format(**variables), "Then press Enter.", sep="\n", file=sys.stderr)
        await asyncio.to_thread(sys.stdin.readline)
    else:
        environment = os.environ | variables
        await asyncio.to_thread(subprocess.run, command, shell=True, env=environment, stdout=sys.stderr, check=True)


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.conformance.live", description=__doc__)
    parser.add_argument("--join", metavar="COMMAND", help="has the node join with $INVITATION (default: ask)")
    parser.add_argument("--vote", metavar="COMMAND", help="has it vote $CHOICE on $PROPOSAL (default: ask)")
    parser.add_argument("--full-node", action="store_true", help="skip the rules that bind only a seller node")
    parser.add_argument("--sku", help="what to order one of (default: the first listing with a price)")
    parser.add_argument("--only", nargs="+", metavar="SECTION", help="check only these, such as 9 or 10.5.1")
    parser.add_argument("--host", default="127.0.0.1", help="the address at which the node reaches this machine")
    options = parser.parse_args(arguments)
    for section in options.only or []:
        if not select_checks([section]):
            parser.error(f"§{section} has no checks. Run without --only to see all requirements.")

    async def join(invitation: str) -> None:
        await ask_operator(options.join, "Have the node join with this code:\n{INVITATION}", INVITATION=invitation)

    async def vote(proposal: str, choice: str) -> None:
        await ask_operator(options.vote, "Have the node vote {CHOICE} on {PROPOSAL}.", PROPOSAL=proposal, CHOICE=choice)

    operator = Operator(join, vote, options.full_node, options.sku)
    checks = select_checks(options.only) if options.only else CHECKS
    try:
        report = asyncio.run(check_node(operator, checks, options.host))
    except (subprocess.CalledProcessError, OSError) as error:
        parser.exit(2, f"{error}\n")
    print(report.format())
    return 1 if report.list_numbers(Outcome.FAILED) else 0


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s", datefmt="%X")
    sys.exit(main(sys.argv[1:]))
