"""Current and past holders of elected offices (such as treasurer), derived from the finalized blocks."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence

from coopnode.node.governance.procedure.history import load_final_proposals
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.office_records import OfficeTerm
from coopnode.protocol.governance.polls import PollResult
from coopnode.protocol.governance.state import PollOutcome
from coopnode.protocol.governance.statements import SignedStatement


def get_terms(tx: Transaction, coop: LocalCoopView, office: str) -> dict[bytes, list[OfficeTerm]]:
    """Return the terms of all current and past holders of an office, sorted by member ID."""
    terms_by_member: defaultdict[bytes, list[OfficeTerm]] = defaultdict(list)
    for proposal, outcome in list_passed_proposals(tx, coop):
        effect = proposal.effect
        if effect["kind"] == "elect" and effect["office"] == office:
            if effect.get("replace"):
                for terms in terms_by_member.values():
                    terms[:] = [(start_ms, min(end_ms, outcome.time_ms)) for start_ms, end_ms in terms]
            term = outcome.time_ms, outcome.time_ms + effect["term_ms"]
            for index in outcome.chosen:
                terms_by_member[effect["candidates"][index]].append(term)
        elif effect["kind"] == "recall" and effect["office"] == office:
            ended = [(start_ms, min(end_ms, outcome.time_ms)) for start_ms, end_ms in terms_by_member[effect["member"]]]
            terms_by_member[effect["member"]] = ended
    for member_id, terms in terms_by_member.items():
        for resigned_ms in coop.state.resignations.get((member_id, office), ()):
            terms[:] = [(start, min(end, resigned_ms) if start <= resigned_ms else end) for start, end in terms]
    for member_id, until_ms in coop.state.offices.get(office, ()):
        terms = terms_by_member[member_id] or [(0, until_ms)]
        # Outcomes do not tell in which order one block enacted two elections, but the state has the result.
        terms_by_member[member_id] = [*terms[:-1], (terms[-1][0], until_ms)]
    holders = dict(coop.state.offices.get(office, ()))
    for member_id in terms_by_member.keys() & coop.state.members.keys() - holders.keys():
        # The holder has left the co-op. The state has no date for that, but it was before they rejoined, if they did.
        entry = coop.state.members[member_id]
        now_ms = coop.state.time_ms
        left_by_ms = entry.since_ms if entry.is_current else now_ms
        terms_by_member[member_id] = [
            (start, min(end, left_by_ms) if end > now_ms else end) for start, end in terms_by_member[member_id]
        ]
    return dict(sorted(terms_by_member.items()))


def is_office_holder(terms_by_member: Mapping[bytes, Sequence[OfficeTerm]], member_id: bytes, now_ms: int) -> bool:
    """Return whether one of the member's terms of office covers `now_ms`."""
    return any(start_ms <= now_ms <= end_ms for start_ms, end_ms in terms_by_member.get(member_id, ()))


def list_passed_proposals(tx: Transaction, coop: LocalCoopView) -> Sequence[tuple[SignedStatement, PollOutcome]]:
    """Return all passed proposals with their outcomes, in block order."""
    passed = [candidate for candidate in coop.state.outcomes.values() if candidate.result is PollResult.PASSED]
    return [
        (proposal, outcome)
        for outcome in sorted(passed, key=lambda candidate: (candidate.slot, candidate.poll_id))
        for proposal in load_final_proposals(tx, outcome)
    ]
