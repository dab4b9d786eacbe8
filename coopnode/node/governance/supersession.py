"""Tracks which decisions are still in force, and which later ones replaced the others.

An enacted decision holds a claim on each subject that it settled, such as a policy parameter or a seat in an office.
The claim ends when a later decision settles the same subject, or when it expires, as a term of office does. Resolutions
and spending have no subject, so they stay in force. See protocol/spec/voting.md, section 13.1.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from itertools import islice
from typing import Literal, NamedTuple

from msgspec import Struct

from coopnode.node.governance.schemas import DecisionState
from coopnode.protocol.governance import holds, statements
from coopnode.protocol.governance.effects import TELLERS_OFFICE, replaces_holders
from coopnode.protocol.governance.polls import PollResult, PollState
from coopnode.protocol.governance.state import CoopState


class DecisionSubject(NamedTuple):
    """Something that a decision can settle."""

    kind: Literal["policy", "rule", "seat", "membership", "suspension", "hold", "key"]
    name: str = ""
    """The policy parameter, decision class or office, or the poll ID of a hold in hex."""
    member_id: bytes = b""


class DecisionClaim(Struct, frozen=True):
    """A subject on which a decision is in force."""

    poll_id: bytes
    subject: DecisionSubject
    can_expire: bool = False
    """Whether the decision granted a seat or membership, or imposed a suspension. These can end without a vote."""


class LaterDecision(Struct, frozen=True):
    """A decision that replaced all or part of an earlier one."""

    poll_id: bytes
    title: str
    slot: int


@dataclass(frozen=True, slots=True)
class DecisionLog:
    """The standing of all enacted decisions after some block. Immutable."""

    claims: tuple[DecisionClaim, ...] = ()
    ended: Mapping[bytes, DecisionState] = field(default_factory=dict)
    """The decisions that have lost all their claims, by poll ID."""
    successors: Mapping[bytes, tuple[LaterDecision, ...]] = field(default_factory=dict)
    """Poll ID -> the decisions that replaced all or part of it, oldest first."""

    def get_state(self, poll_id: bytes) -> DecisionState:
        """Return the standing of an enacted decision. One that is still partly in force is `enacted`."""
        return self.ended.get(poll_id, "enacted")

    def with_block(self, before: CoopState, after: CoopState) -> DecisionLog:
        """Return the log after the block that leads from `before` to `after`, both replayed from the genesis."""
        log = self
        # Replay appends outcomes in the order of enactment, which decides between two decisions in one block.
        for outcome in islice(after.outcomes.values(), len(before.outcomes), None):
            if outcome.result is PollResult.PASSED:
                log = log._with_decision(before.polls[outcome.poll_id], before, after)
        expired = {claim for claim in log.claims if claim.can_expire and not _is_held(claim.subject, after)}
        return log._without_claims(expired, "expired")

    def _with_decision(self, poll: PollState, before: CoopState, after: CoopState) -> DecisionLog:
        claims = _list_claims(poll, before, after)
        subjects = {claim.subject for claim in claims}
        replaced = {
            claim
            for claim in self.claims
            if (claim.subject in subjects and not _outlasts(claim, poll, after)) or _is_revoked(claim, poll)
        }
        earlier_ids = {claim.poll_id for claim in replaced}
        if poll.effect["kind"] == "appeal":
            earlier_ids.add(poll.effect["poll"])
        later = LaterDecision(poll.poll_id, poll.proposal.fields["title"], after.slot)
        successors = {poll_id: (*self.successors.get(poll_id, ()), later) for poll_id in earlier_ids}
        log = replace(self, claims=(*self.claims, *claims), successors={**self.successors, **successors})
        return log._without_claims(replaced, "superseded")

    def _without_claims(self, removed: set[DecisionClaim], state: DecisionState) -> DecisionLog:
        if not removed:
            return self
        claims = tuple(claim for claim in self.claims if claim not in removed)
        ended_ids = {claim.poll_id for claim in removed} - {claim.poll_id for claim in claims}
        return replace(self, claims=claims, ended={**self.ended, **dict.fromkeys(ended_ids, state)})


def _list_claims(poll: PollState, before: CoopState, after: CoopState) -> list[DecisionClaim]:
    """Return the claims of a decision that has just taken effect."""
    effect = poll.effect
    match effect["kind"]:
        case "set_parameter" | "set_by_median":
            subjects = [DecisionSubject("policy", effect["name"])]
            can_expire = False
        case "set_rule":
            subjects = [DecisionSubject("rule", effect["decision"])]
            can_expire = False
        case "elect":
            winners = [effect["candidates"][option] for option in after.outcomes[poll.poll_id].chosen]
            subjects = [DecisionSubject("seat", effect["office"], winner) for winner in winners]
            can_expire = True
        case "recall":
            subjects = [DecisionSubject("seat", effect["office"], effect["member"])]
            can_expire = False
        case "admit":
            applicant_id = statements.decode_statement(effect["application"]).member_id
            subjects = [DecisionSubject("membership", member_id=applicant_id)]
            can_expire = True
        case "reinstate" if before.members[effect["member"]].suspended_until_ms:
            subjects = [DecisionSubject("suspension", member_id=effect["member"])]
            can_expire = False
        case "reinstate" if holds.list_member_holds(replace(before, time_ms=after.time_ms), effect["member"]):
            return []
        case "hold":
            subjects = [DecisionSubject("hold", poll.poll_id.hex(), effect["member"])]
            can_expire = True
        case "reinstate" | "expel":
            subjects = [DecisionSubject("membership", member_id=effect["member"])]
            can_expire = effect["kind"] == "reinstate"
        case "suspend":
            subjects = [DecisionSubject("suspension", member_id=effect["member"])]
            can_expire = True
        case "rekey":
            subjects = [DecisionSubject("key", member_id=effect["member"])]
            can_expire = False
        case _:
            return []
    return [DecisionClaim(poll.poll_id, subject, can_expire) for subject in subjects]


def _is_revoked(claim: DecisionClaim, poll: PollState) -> bool:
    """Return whether a decision ends a claim as a side effect, without settling that subject itself."""
    effect = poll.effect
    subject = claim.subject
    if effect["kind"] == "expel":
        return claim.can_expire and subject.member_id == effect["member"]
    if effect["kind"] == "elect" and replaces_holders(effect):
        return claim.can_expire and (subject.kind, subject.name) == ("seat", effect["office"])
    return False


def _outlasts(claim: DecisionClaim, poll: PollState, after: CoopState) -> bool:
    """Return whether the claim is a suspension that ends after a newly enacted one, which cannot shorten it."""
    if poll.effect["kind"] != "suspend" or not claim.can_expire:
        return False
    return bool(after.members[claim.subject.member_id].suspended_until_ms > after.time_ms + poll.effect["for_ms"])


def _is_held(subject: DecisionSubject, state: CoopState) -> bool:
    """Return whether the member still has the seat, hold, suspension or membership."""
    if subject.kind == "hold":
        return bytes.fromhex(subject.name) in holds.list_member_holds(state, subject.member_id)
    if subject.kind == "suspension":
        return bool(state.members[subject.member_id].suspended_until_ms)
    if subject.kind == "seat" and subject.name == TELLERS_OFFICE:
        return subject.member_id in state.elected and state.is_member(subject.member_id)
    if subject.kind == "seat":
        return subject.member_id in dict(state.offices.get(subject.name, ()))
    return state.is_member(subject.member_id)
