"""Requests and results of the RPC operations on proposals, policy and minutes."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.governance import schemas
from coopnode.node.governance.parsing import BallotChoice

# Proposal effects, as entered by a user. Members are given by name or ID. See protocol/spec/voting.md.


class BaseEffect(Struct, frozen=True, tag_field="kind", omit_defaults=True, forbid_unknown_fields=True):
    """What a proposal does if it passes."""


class ResolveEffect(BaseEffect, frozen=True, tag="resolve"):
    """Proposal effect: adopt a resolution, which changes nothing automatically."""


class SetPolicyEffect(BaseEffect, frozen=True, tag="set_parameter"):
    """Set a policy parameter. A string is parsed according to the parameter's unit."""

    name: str
    value: int | str


class MedianEffect(BaseEffect, frozen=True, tag="set_by_median"):
    """Set a numeric policy parameter to the median of all ballots."""

    name: str


class RuleChanges(Struct, frozen=True, omit_defaults=True, forbid_unknown_fields=True):
    """Changes to a voting rule. None keeps the current value. Shares are [numerator, denominator]."""

    notice_ms: int | None = None
    window_ms: int | None = None
    quorum: list[int] | None = None
    threshold: list[int] | None = None
    timelock_ms: int | None = None


class RuleEffect(BaseEffect, frozen=True, tag="set_rule"):
    """Change the voting rule for one type of decision, such as expulsions."""

    decision: str
    rule: RuleChanges | list[int | list[int]]
    """The changes, or the whole rule in protocol form."""


class ElectEffect(BaseEffect, frozen=True, tag="elect"):
    """Elect members to an office, such as treasurer or teller."""

    office: str
    candidates: list[str]
    term_ms: int
    replace: bool | None = None
    """Whether the winners replace the current holders. By default they do, unless only some seats are filled."""


class RecallEffect(BaseEffect, frozen=True, tag="recall"):
    """Remove a member from an elected office, by default the only one that they hold."""

    member: str
    office: str | None = None


class SpendEffect(BaseEffect, frozen=True, tag="spend"):
    """Proposal effect: authorize an expense."""

    amount_minor: int
    currency: str
    to: str
    payee: str | None = None
    """The member who receives the money, who is recused. By default the member whom `to` names exactly, if any."""


class AdmitEffect(BaseEffect, frozen=True, tag="admit"):
    """Proposal effect: admit an applicant."""

    application: str
    """The applicant's name or ID."""


class SuspendEffect(BaseEffect, frozen=True, tag="suspend"):
    """Proposal effect: suspend a member."""

    member: str
    for_ms: int


class ExpelEffect(BaseEffect, frozen=True, tag="expel"):
    """Proposal effect: expel a member."""

    member: str


class AppealEffect(BaseEffect, frozen=True, tag="appeal"):
    """Overturn an expulsion, by default this member's own."""

    poll: str | None = None


class ReinstateEffect(BaseEffect, frozen=True, tag="reinstate"):
    """Make a suspended, associate or former member a full member."""

    member: str


class RekeyEffect(BaseEffect, frozen=True, tag="rekey"):
    """Proposal effect: assign a new key to a member."""

    statement: str
    """The member's key request from `keystore.format_claim` or, if `member` is given, the signed key change in hex."""
    member: str | None = None


ProposalEffect = (
    ResolveEffect
    | SetPolicyEffect
    | MedianEffect
    | RuleEffect
    | ElectEffect
    | RecallEffect
    | SpendEffect
    | AdmitEffect
    | SuspendEffect
    | ExpelEffect
    | AppealEffect
    | ReinstateEffect
    | RekeyEffect
)


# What a member sees of a proposal's amendments, candidates, recusal and proxies.

CandidateStatus = Literal["nominated", "accepted", "declined"]


class PendingAmendment(Struct):
    """An amendment that has not been adopted."""

    id: str
    author_name: str
    changes: tuple[schemas.WordingChangeSchema, ...]
    """Compared with the current wording."""
    support: str
    """Who supports it, and what its adoption needs."""
    can_endorse: bool


class AdoptedAmendment(Struct):
    """An amendment as the minutes record it."""

    block: int
    text: str
    changes: tuple[schemas.WordingChangeSchema, ...]


class ElectionCandidate(Struct):
    """A candidate and their answer to the nomination."""

    member: str
    name: str
    status: CandidateStatus
    status_text: str


class ProposalProcedure(Struct):
    """The procedural state of a proposal, and what this node's member can do about it."""

    notes: tuple[str, ...]
    """Who is recused and why, and which of this member's proxies apply."""
    pending: tuple[PendingAmendment, ...]
    adopted: tuple[AdoptedAmendment, ...]
    candidates: tuple[ElectionCandidate, ...]
    can_withdraw: bool
    can_refuse: bool
    """Whether this member is the payee, and can withdraw it for that reason."""
    can_amend: bool
    can_nominate: bool
    can_accept: bool
    can_decline: bool


# Proposals

BallotStage = Literal[
    "not_cast",
    "unconfirmed",
    "delivered",
    "counted",
    "counted_earlier",
    "counted_unknown",
    "counted_by_proxy",
    "not_counted",
]
"""`delivered` means that a quorum of tellers holds the ballot. If the voter changed their ballot, `counted_earlier`
means that the change did not count, and `counted_unknown` that this node cannot tell whether it did."""


class BallotStatus(Struct):
    """The status of this member's ballot in a poll."""

    can_vote: bool
    stage: BallotStage
    ballot: str | None
    """The ID of the ballot that counted, if known, and otherwise of the latest."""
    choice: BallotChoice | None
    """None for a secret ballot: not even the voter's node keeps the choice."""
    block: int | None
    """The block that counted the ballot."""
    text: str
    can_close_early: bool = False
    """Whether the poll closes as soon as every voter has made the same choice or has declared their ballot final."""
    is_final: bool = False
    """Whether the member has declared this ballot final."""


class UnconfirmedBallot(Struct):
    """A warning that this member's ballot is not known to have reached enough tellers."""

    proposal: str
    title: str
    text: str


class RecordedTally(Struct):
    """A tally and the finalized block that records it."""

    block: int
    time_ms: int
    tally: schemas.TallySchema


class ProposalView(schemas.ProposalDetailSchema, frozen=True, kw_only=True):
    """A proposal with the details that concern only this node's member, such as their ballot status."""

    own_ballot: BallotStatus
    can_appeal: bool
    """Whether the proposal expels this member, has passed and is not yet in effect."""
    requested_opens_ms: int | None
    requested_closes_ms: int | None
    """The dates that the proposer entered, if any."""
    last_count: RecordedTally | None
    procedure: ProposalProcedure


class CreateProposal(RpcRequest[ProposalView], tag="vote.propose"):
    """Submit a proposal. The voting method, options and number of winners (`seats`) are derived if omitted."""

    permission = Permission.GOVERNANCE_VOTE
    title: str
    text: str = ""
    effect: ProposalEffect = ResolveEffect()
    method: str = ""
    options: tuple[str, ...] = ()
    seats: int = 0
    window_ms: int | None = None
    """The voting period, from the rule's minimum (the default) to 90 days."""
    opens: str = ""
    """When voting opens: a date and time such as "2027-03-14 18:00", or a duration from now."""
    closes: str = ""
    """When voting closes: a date and time or, like `window_ms`, the voting period."""
    time_zone: str = ""
    """The zone of the dates, unless they name their own."""
    hidden: bool = False
    """Whether results stay hidden until the poll closes."""
    review_ms: int = 0
    """When the decision should be reviewed; 0 if unspecified."""
    secret: bool | None = None
    """Whether ballots are secret. By default they are for decisions about a person, where that is possible."""

    def is_sensitive(self) -> bool:
        """Return whether the proposal decides where money goes, or whose key speaks for a member."""
        return bool(self.effect.payee) if isinstance(self.effect, SpendEffect) else isinstance(self.effect, RekeyEffect)


class GetProposal(RpcRequest[ProposalView], tag="vote.show"):
    """Return a proposal. `proposal` is a prefix of its ID."""

    permission = Permission.GOVERNANCE_READ
    proposal: str


class SecondProposal(RpcRequest[ProposalView], tag="vote.second"):
    """Second PROPOSAL. This is not a vote in favor."""

    permission = Permission.GOVERNANCE_VOTE
    proposal: str


class CastBallotResult(ProposalView, frozen=True, kw_only=True):
    """The result of casting a ballot: the updated proposal and the member's choice as text."""

    choice_text: str


class CastBallot(RpcRequest[CastBallotResult], tag="vote.cast"):
    """Cast or change this member's ballot."""

    permission = Permission.GOVERNANCE_VOTE
    proposal: str
    choice: BallotChoice
    """A string is parsed as user input."""
    reason: str = ""
    is_final: bool = False
    """Whether the member agrees to closing the poll early."""


class ConfirmBallot(RpcRequest[BallotStatus], tag="vote.confirm"):
    """Return the status of this member's ballot. A running node first asks the tellers, for a few seconds at most."""

    permission = Permission.GOVERNANCE_READ
    proposal: str


class CommentOnProposal(RpcRequest[ProposalView], tag="vote.comment"):
    """Post a comment on PROPOSAL, visible to all members."""

    permission = Permission.GOVERNANCE_VOTE
    proposal: str
    text: str


class ConcludeProposal(RpcRequest[ProposalView], tag="vote.conclude"):
    """Publish the outcome of your PROPOSAL as TEXT.

    Run the command again to correct it.
    """

    permission = Permission.GOVERNANCE_VOTE
    proposal: str
    text: str


class SecretPollExport(Struct):
    """The public record of a secret poll, as an archive for `belenios-tool election verify`."""

    file_name: str
    fingerprint: str
    archive: bytes


class ExportSecretPoll(RpcRequest[SecretPollExport], tag="vote.export"):
    """Export a decrypted secret poll. A running node first fetches missing records from other members."""

    permission = Permission.GOVERNANCE_READ
    is_long_running = True

    proposal: str


class ProposalList(Struct):
    """All proposals, and the open polls in which this member has not voted."""

    proposals: list[schemas.ProposalSchema]
    awaiting_ballot: list[schemas.ProposalSchema]


class ListProposals(RpcRequest[ProposalList], tag="vote.list"):
    """List all proposals."""

    permission = Permission.GOVERNANCE_READ


class VoteCalendar(Struct):
    """Voting dates in iCalendar format."""

    calendar: str
    event_count: int


class ExportVoteCalendar(RpcRequest[VoteCalendar], tag="vote.calendar"):
    """Return all voting dates, with reminders for polls in which this member has not voted."""

    permission = Permission.GOVERNANCE_READ


class OperatorAlert(Struct):
    """An urgent problem, with the ID of the related proposal if there is one."""

    text: str
    proposal: str | None = None

    code: str = ""
    """A stable identifier, such as `key_replaced`. An alert with a code is also sent as a notification."""


# Policy


class PolicyList(Struct):
    """The co-op's policy parameters and the voting rule for each type of decision."""

    policy: tuple[schemas.PolicyParameterSchema, ...]
    charter: tuple[schemas.CharterRuleSchema, ...]


class ListPolicy(RpcRequest[PolicyList], tag="policy.list"):
    """List the policy parameters and voting rules."""

    permission = Permission.GOVERNANCE_READ


class PolicyParameterView(schemas.PolicyHistoryResponse, frozen=True, kw_only=True):
    """A policy parameter with its history and the rule for changing it."""

    rule: schemas.CharterRuleSchema | None


class GetPolicyParameter(RpcRequest[PolicyParameterView], tag="policy.show"):
    """Return a policy parameter. Its name may omit the unit suffix."""

    permission = Permission.GOVERNANCE_READ
    name: str


# Minutes


class MinutesView(Struct):
    """The co-op's minutes (its record of decisions), block by block, oldest first."""

    coop: str
    total: int
    """The number of blocks in the complete minutes."""
    is_complete: bool
    blocks: list[schemas.MinutesBlockSchema]


class GetMinutes(RpcRequest[MinutesView], tag="minutes.show"):
    """Return the co-op's minutes: all blocks from `since_block` and `since_ms` on, or only `block`."""

    permission = Permission.GOVERNANCE_READ
    is_long_running = True

    since_block: int = 0
    since_ms: int = 0
    limit: int | None = None
    """Keep only this many of the latest blocks."""
    block: int | None = None


class AuditFault(Struct):
    """A problem found by verifying the minutes."""

    block: int
    reason: str
    """A rejection reason code, or `state_mismatch` if replaying the blocks does not give the stored co-op state."""
    detail: str


class UnverifiedTally(Struct):
    """A final tally that was accepted on the tellers' signatures because its ballots are unavailable."""

    block: int
    poll: str
    ballots_hash: str


class MinutesVerification(Struct):
    """The result of auditing the minutes: what was and was not verified."""

    is_valid: bool
    text: str
    block_count: int
    last_block: int
    recounted: int
    """The number of tallies recomputed from their ballots."""
    unverified: list[UnverifiedTally]
    unverified_interim_counts: int
    faults: list[AuditFault]


class VerifyMinutes(RpcRequest[MinutesVerification], tag="minutes.verify"):
    """Verify all blocks, signatures and tallies. A running node first fetches missing ballots."""

    permission = Permission.GOVERNANCE_READ
    is_long_running = True


class SpendingCover(Struct):
    """What voters are told about the funds for a proposed expense."""

    text: str = ""
    """States the treasury's balance; empty if it is unknown or irrelevant."""
    warning: str = ""
    """Empty if the expense is known to be covered."""


class GetSpendingCover(RpcRequest[SpendingCover], tag="treasury.cover"):
    """Return whether the treasury covers a spending proposal. `proposal` is a prefix of its ID."""

    permission = Permission.TREASURY_READ
    proposal: str
