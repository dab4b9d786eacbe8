"""Conflicts of interest: the subject or payee of a proposal does not vote on it.

Recusal must never leave a decision to one member. See protocol/spec/voting.md, section 1.5.
"""

from __future__ import annotations

from coopnode.protocol.governance import parameters
from coopnode.protocol.governance.effect_types import Effect
from coopnode.protocol.governance.polls import is_own_key_request
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement

MIN_VOTERS_AFTER_RECUSAL = 2


def select_voters(proposal: SignedStatement, state: CoopState) -> tuple[tuple[bytes, ...], bytes | None]:
    """Return a new poll's sorted voters, and the active member with a personal interest in it, recused or not."""
    if is_own_key_request(proposal, state.rules_version):  # A thief must not shorten the wait with the stolen vote.
        return tuple(member_id for member_id in state.active if member_id != proposal.member_id), proposal.member_id
    interested_id = get_interested_id(proposal.effect)
    parameter = "recuse_payee" if proposal.effect["kind"] == "spend" else "recuse_subject"
    others = tuple(member_id for member_id in state.active if member_id != interested_id)
    if others == state.active:
        return others, None
    is_required = parameters.get_choice_parameter(state.policy, parameter) == "yes"
    return others if is_required and len(others) >= MIN_VOTERS_AFTER_RECUSAL else state.active, interested_id


def get_interested_id(effect: Effect) -> bytes | None:
    """Return the member who has a personal interest in an effect, whatever their status."""
    # Candidates vote in elections, and members must be able to vote against the replacement of their key. The subject
    # of an appeal or a reinstatement has no vote in any case.
    interested_id: bytes | None = None
    if effect["kind"] in ("suspend", "hold", "expel", "recall"):
        interested_id = effect["member"]
    elif effect["kind"] == "spend":
        interested_id = effect.get("payee")
    return interested_id
