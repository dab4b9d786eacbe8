"""Co-ops that have been through elections, votes or a reconvening."""

from __future__ import annotations

from functools import cache
from typing import Any

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import reconvene
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement
from tests.protocol.builders import CoopHarness, MemberSigner, make_coop, make_member
from tests.protocol.governance.member_statements import make_attestation


def elect_members(
    harness: CoopHarness, *indexes: int, office: str = "board", seats: int = 1, days: int = 300, **extra_fields: Any
) -> None:
    """Hold an election in which everyone ranks the members at the given indexes in that order."""
    ids = [harness.members[number].member_id for number in indexes]
    order = [list(range(len(ids)))] * len(harness.state.active)
    poll_fields = {"options": [f"candidate {number}" for number in indexes], "method": "ranked", "seats": seats}
    harness.enact("elect", order, office=office, candidates=ids, term_ms=days * DAY_MS, **poll_fields, **extra_fields)


def get_office_holders(harness: CoopHarness, office: str = "board") -> list[int]:
    terms = dict(harness.state.offices.get(office, ()))
    return [number for number, who in enumerate(harness.members) if who.member_id in terms]


def reconvene_after(harness: CoopHarness, callers: list[MemberSigner], days: float = 14) -> CoopState:
    """Have `callers` call and confirm, then finalize their first block `days` later."""
    calls = harness.make_confirmations(callers)
    return finalize_reconvened_block(harness.advance_clock(days=days), calls)


def finalize_reconvened_block(harness: CoopHarness, calls: list[SignedStatement]) -> CoopState:
    before = harness.state
    harness.state = reconvene.apply_calls(before, calls, harness.now_ms, harness.identities.get)
    certificate = harness.make_certificate(harness.make_block(), calls=calls)
    harness.state = before
    return harness.apply_certificate(certificate)


@cache
def make_populated_coop() -> CoopHarness:
    """Return a co-op whose state has at least one line of every kind."""
    harness = make_coop(8, attesters=1, criterion_local="Is it near?", criterion_fair="Is it fair?")
    for number in (50, 51):
        for criterion in ("local", "fair"):
            harness.commit_block(
                *(
                    make_attestation(harness, who, make_member(number), criterion, days=900)
                    for who in harness.members[:3]
                )
            )
        harness.admit(make_member(number))
    elect_members(harness, 0, 1, 2, seats=2)
    elect_members(harness, 3, office="treasurer")
    elect_members(harness, 7, 6, office="tellers", seats=2)
    harness.enact("suspend", member=harness.members[4].member_id, for_ms=170 * DAY_MS)
    harness.decide_poll("expel", member=harness.members[5].member_id)
    harness.decide_poll("set_parameter", name="fee_bp", value=200)
    poll = harness.open_poll(method="ranked", options=["a", "b", "c"], seats=2)
    harness.count_poll(poll, [[2, 0, 1]] * 6)
    harness.open_poll("set_by_median", method="number", name="fee_bp")
    return harness
