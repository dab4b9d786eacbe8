"""Block actions for meeting procedure: withdrawal, amendment, nomination, resignation and proxies.

Each action carries one signed statement of the same kind. The rules follow Robert's Rules of Order where those fit a
meeting that nobody attends at the same time. See protocol/spec/voting.md, sections 1.2 to 1.4, 3.1 and 13.2.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from msgspec import structs

from coopnode.protocol import validation
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import (
    effects,
    polls,
    probation,
    proxies,
    revisions,
    seats,
    statements,
    tally,
    versions,
)
from coopnode.protocol.governance.actions.validation_inputs import BlockContext
from coopnode.protocol.governance.effect_types import list_candidates
from coopnode.protocol.governance.polls import PollResult, PollState
from coopnode.protocol.governance.revisions import ProposalRevisions
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.limits import MAX_AMENDMENTS, MAX_OPTIONS, MAX_PROPOSAL_BYTES, MAX_SIGNED_BYTES

_ACTION: dict[str, validation.FieldValidator] = {
    "kind": validation.text(1, 32),
    "statement": validation.blob(65, MAX_SIGNED_BYTES),
}


def apply_procedure(action: dict[str, Any], state: CoopState, block_context: BlockContext) -> CoopState:
    """Verify and apply the statement in an action. Raises ProtocolError if it is invalid or out of order."""
    validation.check_fields(action, _ACTION)
    statement = statements.decode_statement_as(action["statement"], action["kind"])
    state.verify_statement(statement, block_context.get_identity)
    return STATEMENT_HANDLERS[statement.kind](statement, state)


def _require(condition: object, detail: str, reason: RejectionReason = RejectionReason.BAD_ACTION) -> None:
    if not condition:
        raise ProtocolError(reason, detail)


def _get_poll(statement: SignedStatement, state: CoopState) -> PollState:
    poll = state.require_open_poll(statement.fields["proposal"])
    # The minutes describe a block by comparing each poll before and after it.
    _require(poll.slot < state.slot, "the poll was opened in this block")
    _require(poll.effect["kind"] != "grant_vote", "other members may rely on this objection, so it cannot be changed")
    return poll


def _get_poll_in_notice(statement: SignedStatement, state: CoopState) -> PollState:
    poll = _get_poll(statement, state)
    _require(state.time_ms < poll.opens_at_ms, "voting has started", RejectionReason.POLL_CLOSED)
    return poll


def _withdraw(statement: SignedStatement, state: CoopState) -> CoopState:
    poll = _get_poll(statement, state)
    if poll.is_refusable_by(statement.member_id, state.time_ms):
        return state.with_outcome(poll, PollResult.WITHDRAWN)
    _require(poll.is_withdrawable(state.time_ms), "voting has started", RejectionReason.POLL_CLOSED)
    _require(
        poll.is_controlled_by(statement.member_id),
        "only the proposer can withdraw, and only until a majority has amended the proposal",
        RejectionReason.NOT_ENTITLED,
    )
    return state.with_outcome(poll, PollResult.WITHDRAWN)


# Amendments


def check_amendment(amendment: SignedStatement, state: CoopState) -> PollState:
    """Return the poll as it would be if the amendment were adopted now. Raises ProtocolError if it never can be."""
    poll = _get_amendable_poll(amendment, state)
    _require(len(amendment.signed.body) <= MAX_PROPOSAL_BYTES, "the amendment is too long", RejectionReason.TOO_LARGE)
    _require(amendment.statement_id not in poll.revisions.adopted_ids, "the amendment was already adopted")
    current = poll.revisions.amendment
    # Otherwise anybody could bring back a draft that its author replaced before a block recorded it.
    is_outdated = current is not None and current.member_id == amendment.member_id and current.order > amendment.order
    _require(not is_outdated, "a later amendment by the same author was adopted")
    revisions.check_germane(poll.proposal, amendment)
    amended = _revise(poll, structs.replace(poll.revisions, amendment=amendment), state)
    effects.check_effect(amended.proposal, state)
    tally.check_question(amended.question)
    # Members get the full notice again, and some even under a rule without one, so no change comes unnoticed.
    notice_ms = max(poll.rule.notice_ms, min(poll.rule.window_ms, DAY_MS))
    earliest_ms = max(poll.opens_at_ms, state.time_ms + notice_ms)
    opens_ms, closes_ms = revisions.get_voting_period(amended.proposal.fields, poll.rule, earliest_ms)
    return structs.replace(amended, opens_at_ms=opens_ms, closes_at_ms=closes_ms)


def get_supporters(amendment: SignedStatement, poll: PollState) -> frozenset[bytes]:
    """Return the author of an amendment and the members whose endorsements of it are recorded."""
    endorsers = (
        member_id for amendment_id, member_id in poll.revisions.endorsements if amendment_id == amendment.statement_id
    )
    return frozenset([amendment.member_id, *endorsers])


def count_majority(poll: PollState) -> int:
    """Return how many of a poll's voters can adopt an amendment without the proposer."""
    return len(poll.voters) // 2 + 1


def _get_amendable_poll(statement: SignedStatement, state: CoopState) -> PollState:
    poll = _get_poll_in_notice(statement, state)
    _require(poll.effect["kind"] not in ("appeal", "hold"), "an appeal or a hold cannot be amended")
    _require(
        statement.member_id in poll.electorate or poll.is_controlled_by(statement.member_id),
        "only the proposer and the poll's voters can amend",
        RejectionReason.NOT_ENTITLED,
    )
    _require(statement.fields["base"] == poll.base_id, "a majority has adopted another amendment since")
    return poll


def _endorse(statement: SignedStatement, state: CoopState) -> CoopState:
    poll = _get_amendable_poll(statement, state)
    endorsements = poll.revisions.endorsements
    entry = (statement.fields["amendment"], statement.member_id)
    _require(entry not in endorsements, "the endorsement is already recorded")
    own_count = sum(member_id == statement.member_id for _, member_id in endorsements)
    _require(own_count < MAX_AMENDMENTS, f"a member can endorse at most {MAX_AMENDMENTS} amendments")
    changed = structs.replace(poll.revisions, endorsements=tuple(sorted([*endorsements, entry])))
    return state.with_poll(structs.replace(poll, revisions=changed))


def _adopt(amendment: SignedStatement, state: CoopState) -> CoopState:
    poll = check_amendment(amendment, state)
    supporters = get_supporters(amendment, poll)
    adopted_ids = poll.revisions.adopted_ids
    if len(supporters & poll.electorate) >= count_majority(poll):
        changed = structs.replace(poll.revisions, base_id=amendment.statement_id, adopted_ids=(), endorsements=())
    else:
        _require(any(map(poll.is_controlled_by, supporters)), "neither a majority nor the proposer supports it")
        _require(len(adopted_ids) < MAX_AMENDMENTS, f"a proposer can adopt at most {MAX_AMENDMENTS} amendments")
        changed = structs.replace(poll.revisions, adopted_ids=(*adopted_ids, amendment.statement_id))
    return state.with_poll(structs.replace(poll, revisions=changed))


def _revise(poll: PollState, changed: ProposalRevisions, state: CoopState) -> PollState:
    """Return the next version of a poll, whose wording or candidates differ."""
    proposal = revisions.revise_proposal(poll.proposal, changed.amendment, dict(changed.nominations))
    return structs.replace(
        poll,
        proposal=proposal,
        revisions=structs.replace(changed, version=changed.version + 1),
        tie_break_order=polls.draw_tie_break_order(state.block_id, len(proposal.fields["options"])),
    )


# Elections and offices


def _nominate(statement: SignedStatement, state: CoopState) -> CoopState:
    poll = _get_poll_in_notice(statement, state)
    candidate_id = statement.fields["candidate"]
    _require(poll.effect["kind"] == "elect", "the poll is not an election")
    _require(statement.member_id in poll.electorate, "only a voter can nominate", RejectionReason.NOT_ENTITLED)
    _require(state.is_active(candidate_id), "the candidate is not an active member", RejectionReason.NOT_MEMBER)
    _require(candidate_id not in list_candidates(poll.effect), "the member is already a candidate")
    _require(len(list_candidates(poll.effect)) < MAX_OPTIONS, f"an election has at most {MAX_OPTIONS} candidates")
    nominations = poll.revisions.nominations
    responses = poll.revisions.responses
    own_count = sum(nominator_id == statement.member_id != nominee_id for nominee_id, nominator_id in nominations)
    if candidate_id == statement.member_id:
        responses = tuple(sorted([*responses, (candidate_id, True)]))
    else:
        _require(own_count < poll.question.seats, "a member can nominate only as many others as there are seats")
    nominations = tuple(sorted([*nominations, (candidate_id, statement.member_id)]))
    return state.with_poll(
        _revise(poll, structs.replace(poll.revisions, nominations=nominations, responses=responses), state)
    )


def _respond(statement: SignedStatement, state: CoopState) -> CoopState:
    poll = _get_poll(statement, state)
    responses = {statement.member_id: statement.fields["accept"]}
    _require(state.time_ms < poll.closes_at_ms, "voting has ended", RejectionReason.POLL_CLOSED)
    _require(statement.member_id in list_candidates(poll.effect), "not a candidate", RejectionReason.NOT_ENTITLED)
    # Declining is final, so that nobody can replay an earlier acceptance.
    recorded = dict(poll.revisions.responses)
    _require(recorded.get(statement.member_id) not in (False, statement.fields["accept"]), "already answered")
    changed = structs.replace(poll.revisions, responses=tuple(sorted((recorded | responses).items())))
    return state.with_poll(structs.replace(poll, revisions=changed))


def _resign(statement: SignedStatement, state: CoopState) -> CoopState:
    office = statement.fields["office"]
    member_id = statement.member_id
    # The end of the term identifies it, so a resignation cannot be replayed after a reelection.
    until_ms = effects.get_office_holders(state, office).get(member_id)
    _require(until_ms == statement.fields["until_ms"], "the member does not hold this office for this term")
    times = (*state.resignations.get((member_id, office), ()), state.time_ms)
    state = replace(state, resignations={**state.resignations, (member_id, office): times})
    return effects.vacate_seat(state, office, member_id)


STATEMENT_HANDLERS: dict[str, Callable[[SignedStatement, CoopState], CoopState]] = {
    statements.RESIGNATION: _resign,
    statements.VERSION: versions.record_version,
    statements.SEAT: seats.record_seat,
    statements.PROXY: proxies.record_proxy,
    statements.SUPPORT: probation.record_support,
    statements.ENDORSEMENT: _endorse,
    statements.AMENDMENT: _adopt,
    statements.WITHDRAWAL: _withdraw,
    statements.NOMINATION: _nominate,
    statements.CANDIDACY: _respond,
}
"""Statement kind -> function that applies a verified statement. In the order in which a leader should include them."""
