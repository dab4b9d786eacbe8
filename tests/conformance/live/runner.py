"""Start the test co-op, invite a node and run the checks."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence

from aiohttp import ClientError, ClientSession, ClientTimeout

from tests.conformance.live.checks import (
    Check,
    Phase,
    ballots,
    catalogs,
    connections,
    gossip,
    membership,
    messages,
    orders,
    signatures,
)
from tests.conformance.live.coop import Coop
from tests.conformance.live.expectations import TIMEOUT_S, InconclusiveError, ViolationError, expect_valid
from tests.conformance.live.node import NodeUnderTest, Operator
from tests.conformance.live.report import Outcome, Report

log = logging.getLogger(__name__)
CHECKS = [
    value
    for module in (membership, catalogs, connections, gossip, signatures, messages, orders, ballots)
    for value in vars(module).values()
    if isinstance(value, Check)
]


def select_checks(sections: Sequence[str]) -> list[Check]:
    """Return the checks of sections or requirements such as "9" and "10.5.1"."""
    prefixes = tuple(f"{section}." for section in sections)
    return [check for check in CHECKS if any(f"{number}.".startswith(prefixes) for number in check.requirements)]


async def check_node(operator: Operator, selected: Sequence[Check], host: str = "127.0.0.1") -> Report:
    """Run the selected checks in a new co-op that listens at `host`."""
    report = Report()
    checks = []
    for check in CHECKS:
        if check.is_for_sellers and operator.is_full_node:
            report.add(check.requirements, Outcome.NOT_APPLICABLE, "a rule for seller nodes")
        elif check not in selected:
            report.add(check.requirements, Outcome.NOT_CHECKED, "not selected")
        else:
            checks.append(check)

    coop = Coop(host)
    async with ClientSession(timeout=ClientTimeout(TIMEOUT_S)) as client:
        try:
            await _run_checks(NodeUnderTest(coop, client, operator), checks, report)
        finally:
            await coop.close()
    for violation in coop.violations:
        _record_violation(report, [], violation)
    return report


async def _run_checks(node: NodeUnderTest, checks: list[Check], report: Report) -> None:
    try:
        await node.invite()
    except ViolationError as violation:
        _record_violation(report, [number for check in checks for number in check.requirements], violation)
        return
    by_phase = {phase: [check for check in checks if check.phase is phase] for phase in Phase}
    async with asyncio.TaskGroup() as timers:
        for check in by_phase[Phase.TIMERS]:
            timers.create_task(_run_check(node, check, report))
        for check in by_phase[Phase.MAIN]:
            await _run_check(node, check, report)
    for check in by_phase[Phase.VOTING] + by_phase[Phase.REVIEW]:
        await _run_check(node, check, report)


async def _run_check(node: NodeUnderTest, check: Check, report: Report) -> None:
    log.info("Checking §%s", ", §".join(check.requirements))
    try:
        with expect_valid("its answer"):
            await check.run(node)
    except ViolationError as violation:
        _record_violation(report, check.requirements, violation)
    except InconclusiveError as error:
        report.add(check.requirements, Outcome.NOT_CHECKED, str(error))
    except (OSError, ClientError) as error:
        report.add(check.requirements, Outcome.FAILED, str(error) or "it neither answered nor closed in time")
    else:
        report.add(check.requirements, Outcome.PASSED, str(check.run.__doc__))
    finally:
        await node.hang_up()


def _record_violation(report: Report, requirements: Sequence[str], violation: ViolationError) -> None:
    if violation.requirement:
        report.add([violation.requirement], Outcome.FAILED, str(violation))
        report.add(requirements, Outcome.NOT_CHECKED, f"§{violation.requirement} failed first")
    else:
        report.add(requirements, Outcome.FAILED, str(violation))
