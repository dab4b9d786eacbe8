"""Probation: once a co-op is past its founding, one member's invitation alone does not create a voter.

The newcomer trades at once. Their waiting period starts when two active members support them, and until it ends any
member can force a poll. See protocol/spec/consensus.md §4.5.
"""

from __future__ import annotations

from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import parameters
from coopnode.protocol.governance.charter import ADMISSION
from coopnode.protocol.governance.effect_types import VoteGrant
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.state import NEWCOMER, CoopState, ProbationEntry
from coopnode.protocol.governance.statements import SignedStatement

REQUIRED_SUPPORTERS = 2


def begin_probation(state: CoopState, member_id: bytes, inviter_id: bytes) -> CoopState:
    """Put a member whom an invitation has just admitted on probation, if that applies."""
    if state.members[member_id].status != NEWCOMER or _is_exempt(state, inviter_id):
        return state
    # An inviter without a vote may be the supporter's own creation.
    supporter_id = inviter_id if state.is_active(inviter_id) else None
    supported_ms = state.time_ms if state.active == (inviter_id,) else 0
    return state.with_probation(member_id, ProbationEntry(supporter_id, supported_ms))


def end_sole_support(state: CoopState) -> CoopState:
    """Make a sole voter's newcomers wait for a second supporter. Call this before a dormant member becomes active."""
    if state.rules_version < 2 or len(state.active) >= REQUIRED_SUPPORTERS:
        return state
    for member_id, entry in state.probations.items():
        state = state.with_probation(member_id, ProbationEntry(entry.supporter_id, 0))
    return state


def _is_exempt(state: CoopState, inviter_id: bytes) -> bool:
    if state.rules_version < 2:
        return len(state.active) < REQUIRED_SUPPORTERS or _is_founding(state)
    return _is_founding(state) and state.members[inviter_id].sponsor is None


def _is_founding(state: CoopState) -> bool:
    end_ms = state.members.second_member_since_ms + parameters.get_int_parameter(state.policy, "founding_ms")
    # A reinstatement changes a date of admission, which must not make the co-op young again.
    return state.time_ms < end_ms and all(outcome.decision != ADMISSION for outcome in state.outcomes.values())


def record_support(statement: SignedStatement, state: CoopState) -> CoopState:
    """Apply a verified `support` statement. Raises ProtocolError (not_entitled, bad_action)."""
    member_id = statement.fields["newcomer"]
    supporter_id = statement.member_id
    if not state.is_active(supporter_id):
        raise ProtocolError(RejectionReason.NOT_ENTITLED, "only an active member can support a newcomer")
    entry = state.probations.get(member_id)
    if entry is None or entry.supported_ms or entry.supporter_id == supporter_id:
        raise ProtocolError(RejectionReason.BAD_ACTION, "the member needs no support, or that of someone else")
    if entry.supporter_id is None:
        return state.with_probation(member_id, ProbationEntry(supporter_id, 0))
    return state.with_probation(member_id, ProbationEntry(entry.supporter_id, state.time_ms))


def check_grant(effect: VoteGrant, proposal: SignedStatement, state: CoopState) -> None:
    """Raise ProtocolError (bad_action, not_entitled) unless this is the one objection to a member on probation."""
    poll_id = state.objections.get(effect["member"], proposal.statement_id)
    if effect["member"] not in state.probations or poll_id != proposal.statement_id:
        raise ProtocolError(RejectionReason.BAD_ACTION, "the member is not on probation, or a poll is already open")

    # Otherwise one member could pass it alone while the others stay silent.
    if state.probations[effect["member"]].supporter_id in (None, proposal.member_id):
        raise ProtocolError(RejectionReason.NOT_ENTITLED, "only another member's support can be objected to")


def enact_grant(effect: VoteGrant, poll: PollState, state: CoopState) -> CoopState:
    """End the probation. The waiting period then counts from the admission."""
    return state.with_probation(effect["member"], None)
