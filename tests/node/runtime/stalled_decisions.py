"""Let a decision wait, and read who is missing."""

from __future__ import annotations

from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.runtime.liveness.models import LivenessReport
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc

NAMES = ("anna", "bert", "cora", "dora", "emil")
HOUR_MS = 3_600_000


def get_codes(report: LivenessReport) -> list[str]:
    return [finding.code for finding in report.findings]


def get_missing(report: LivenessReport) -> list[str]:
    assert report.tellers is not None
    return [teller.member_name for teller in report.tellers.missing]


def propose(net: InMemoryCoop) -> int:
    """Submit a proposal and return when that was."""
    net.run_operation("anna", rpc(CreateProposal), title="Open on Mondays?", window_ms=HOUR_MS)
    return net.clock.now_us // 1_000


def wait_minutes(net: InMemoryCoop, minutes: int) -> None:
    for _ in range(minutes):
        net.clock.tick(1)
        net.run_checks()
