"""Read-only API schemas for governance: proposals, minutes, policy parameters and tellers.

Members vote through their own node, not through this API.
"""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta

from coopnode.common.schemas import (
    MAX_LIMIT,
    MAX_ROW_OFFSET,
    ApiRequest,
    ApiResponse,
    Count,
    DurationMs,
    HexHash,
    MemberId,
    PaginatedResponse,
    TimestampMs,
    describe_field,
)
from coopnode.protocol.governance.tally.ties import TieBreakRule, TieStage

PolicyValueField = int | str
TallyRound = tuple[str, tuple[int, ...], tuple[int, ...], tuple[int, ...]]
EnactmentStage = Literal["scheduled", "in_force", "overdue"]
ProposalStateName = Literal[
    "proposed",
    "notice",
    "open",
    "counting",
    "passed",
    "enacted",
    "superseded",
    "expired",
    "rejected",
    "no_quorum",
    "void",
    "withdrawn",
]
DecisionState = Literal["enacted", "superseded", "expired"]
MembershipStatusName = Literal["active", "newcomer", "associate", "dormant", "suspended", "left", "expelled"]


class MinutesRequest(ApiRequest, frozen=True, kw_only=True):
    """Pagination of the minutes."""

    limit: Annotated[int, Meta(ge=1, le=MAX_LIMIT, description="Maximum number of blocks.")] = 20
    offset: Annotated[int, Meta(ge=0, le=MAX_ROW_OFFSET, description="Number of blocks to skip.")] = 0


class ProposalEffectSchema(ApiResponse, frozen=True, kw_only=True):
    """What happens if a proposal passes."""

    kind: Annotated[str, describe_field("Effect kind, as defined in protocol/spec/voting.md.")]
    text: Annotated[str, describe_field("Description that completes a sentence starting with 'it'.")]
    parameter: Annotated[str | None, describe_field("The policy parameter that it sets, if any.")] = None
    value: Annotated[int | str | None, describe_field("The parameter's new value, unless a median decides it.")] = None


class TieSchema(ApiResponse, frozen=True, kw_only=True):
    """A tie that a count had to break. See protocol/spec/voting.md."""

    stage: Annotated[TieStage, describe_field("What the tie was about.")]
    rule: Annotated[TieBreakRule, describe_field("The rule that broke it; `unknown` if this node lacks the ballots.")]
    options: Annotated[tuple[str, ...], describe_field("The tied options; empty for yes/no and numeric polls.")]
    picked: Annotated[
        tuple[str, ...], describe_field("The tied options that won, were excluded or had their surplus transferred.")
    ]


class TallySchema(ApiResponse, frozen=True, kw_only=True, omit_defaults=True):
    """A vote count. While the result is hidden, only turnout is reported."""

    eligible: Count
    voters: Count
    quorum: int | None = None
    turnout: str = ""
    text: Annotated[str, describe_field("Human-readable result.")] = ""
    abstentions: int | None = None
    conflicting_ballots: Annotated[
        int | None, describe_field("Number of voters whose conflicting ballots were discarded.")
    ] = None
    has_quorum: bool | None = None
    passed: bool | None = None
    chosen: Annotated[
        tuple[PolicyValueField, ...] | None,
        describe_field("Winning options in order, or the median for a numeric poll."),
    ] = None
    rounds: Annotated[
        tuple[TallyRound, ...] | None,
        describe_field("[kind, options, chosen, totals], as defined in protocol/spec/voting.md."),
    ] = None
    ties: tuple[TieSchema, ...] = ()


class LaterDecisionSchema(ApiResponse, frozen=True, kw_only=True):
    """A decision that replaced all or part of an earlier one."""

    id: HexHash
    title: str
    block: Annotated[int, describe_field("Number of the block in which it took effect.")]


class ProposalSchema(ApiResponse, frozen=True, kw_only=True):
    """A proposal and its current state."""

    id: HexHash
    title: str
    proposer: Annotated[MemberId | None, describe_field("Null if the proposal is for members only.")]
    proposer_name: str
    updated_at_ms: TimestampMs
    method: Literal["yes_no", "number", "approval", "score", "star", "ranked"]
    effect: ProposalEffectSchema
    decision: Annotated[
        str | None, describe_field("Decision class; null if the proposal cannot currently be put to a vote.")
    ]
    hidden: Annotated[bool, describe_field("Whether results are hidden until the poll closes.")]
    is_public: Annotated[
        bool,
        describe_field(
            "Whether the charter has made this poll fully public. Otherwise the API omits ballots, discussion and "
            "provisional results, and the wording of a proposal about a person."
        ),
    ]
    is_secret: Annotated[bool, describe_field("Whether the ballots are encrypted, so that only totals are known.")]
    review_ms: int | None
    state: Annotated[
        ProposalStateName,
        describe_field(
            "A decision is `enacted` while any part of it is in force, and then `superseded` by a later decision or "
            "`expired`, like a term of office."
        ),
    ]
    is_awaiting_key: Annotated[
        bool, describe_field("Whether a secret poll still lacks its key, which postpones voting if it comes late.")
    ]
    opens_ms: int | None
    closes_ms: int | None
    time_zone: Annotated[str | None, describe_field("The IANA zone or UTC offset in which to show these two.")]
    enact_ms: int | None
    enactment: Annotated[
        EnactmentStage | None,
        describe_field(
            "For a `passed` proposal. After `enact_ms`, a fee is `in_force` at once; other decisions are `overdue` "
            "until a block records them."
        ),
    ]
    block: Annotated[int | None, describe_field("Number of the block that records the result.")]
    is_final: Annotated[bool, describe_field("Whether the result is finalized.")]
    tally: TallySchema | None
    superseded_by: tuple[LaterDecisionSchema, ...]


class ProposalListResponse(PaginatedResponse, frozen=True, kw_only=True):
    """Proposals: active ones first, then newest first."""

    proposals: tuple[ProposalSchema, ...]


class VotingRuleSchema(ApiResponse, frozen=True, kw_only=True):
    """A voting rule. See protocol/spec/consensus.md."""

    notice_ms: DurationMs
    window_ms: DurationMs
    quorum: Annotated[
        tuple[int, int], describe_field("Share of eligible voters who must take part, as [numerator, denominator].")
    ]
    threshold: Annotated[
        tuple[int, int], describe_field("Required share of yes among yes and no votes, as [numerator, denominator].")
    ]
    timelock_ms: DurationMs
    text: str


class CharterRuleSchema(VotingRuleSchema, frozen=True, kw_only=True):
    """The voting rule for one type of decision."""

    decision: str


class BallotSecrecySchema(ApiResponse, frozen=True, kw_only=True):
    """Whether a poll's ballots are secret. See protocol/spec/secret-ballots.md."""

    is_secret: bool
    text: Annotated[
        str, describe_field("What is guaranteed, or why the poll is open although the charter prefers secrecy.")
    ]
    limits: Annotated[tuple[str, ...], describe_field("What secret ballots do not guarantee.")] = ()
    step: Annotated[str | None, describe_field("keys, commit, deal, confirm, vote, decrypt or done.")] = None
    trustees: tuple[str, ...] = ()
    threshold: Annotated[int | None, describe_field("How many trustees it takes to decrypt.")] = None
    values: Annotated[tuple[int, ...], describe_field("The numbers on the ballot of a numeric poll.")] = ()
    value_texts: tuple[str, ...] = ()
    waiting_for: Annotated[tuple[str, ...], describe_field("The trustees whose nodes have yet to respond.")] = ()
    waiting_text: str = ""


class BallotSchema(ApiResponse, frozen=True, kw_only=True):
    """A member's ballot in readable form."""

    member: MemberId
    name: str
    choice: str
    reason: str
    proxy_holder: Annotated[
        str | None, describe_field("If the member voted by proxy: the name of the member whose choice counts for them.")
    ] = None
    value: Annotated[int | None, describe_field("The choice in a numeric poll, unless the member abstained.")] = None


class ProposalCommentSchema(ApiResponse, frozen=True, kw_only=True):
    """A member's comment on a proposal."""

    member: MemberId
    name: str
    text: str
    updated_at_ms: TimestampMs


class ProposalWordingSchema(ApiResponse, frozen=True, kw_only=True):
    """The wording of a proposal that was put to a vote."""

    text: str
    effect: ProposalEffectSchema
    options: tuple[str, ...]


class WordingChangeSchema(ApiResponse, frozen=True, kw_only=True):
    """A part of a proposal that an amendment changes, such as its text."""

    part: str
    before: str
    after: str


TECHNICAL_ENTRY_KINDS = frozenset({"tellers", "seat", "returned", "version"})
"""The entries about how decisions are recorded. Pages and commands show them only under details."""


class MinutesEntrySchema(ApiResponse, frozen=True, kw_only=True, omit_defaults=True):
    """One entry in the co-op's minutes, such as a decision or an admission."""

    kind: Annotated[str, describe_field("Machine-readable kind: opened, counted, enacted, policy, joined and so on.")]
    text: str
    poll: HexHash | None
    title: str | None
    wording: Annotated[
        ProposalWordingSchema | None, describe_field("What was decided; set on the count that ends the voting.")
    ] = None
    changes: Annotated[tuple[WordingChangeSchema, ...], describe_field("What an amendment changed.")] = ()
    tally: TallySchema | None = None
    voted: tuple[str, ...] | None = None
    represented: Annotated[tuple[str, ...], describe_field("Who voted by proxy, each with its holder.")] = ()
    absent: tuple[str, ...] | None = None
    voters_omitted: Annotated[
        bool, describe_field("Whether `voted` and `absent` are left out of this listing. The single block has them.")
    ] = False
    standing: Annotated[
        DecisionState | None, describe_field("For an `enacted` entry: the present state of the decision.")
    ] = None
    superseded_by: tuple[LaterDecisionSchema, ...] = ()


class DatedMinutesEntrySchema(MinutesEntrySchema, frozen=True, kw_only=True):
    """An entry in the co-op's minutes, with the number and time of the block that records it."""

    block: int
    time_ms: TimestampMs


class ProposalDetailSchema(ProposalSchema, frozen=True, kw_only=True):
    """A proposal with its text, ballots and comments."""

    text: str
    options: tuple[str, ...]
    seats: int
    rule: Annotated[VotingRuleSchema | None, describe_field("With this poll's voting period. Null once it has ended.")]
    warnings: Annotated[tuple[str, ...], describe_field("What voters should know, such as conflicting proposals.")]
    allowed_range: Annotated[tuple[int, ...] | None, describe_field("Minimum and maximum value allowed on a ballot.")]
    seconders: Annotated[tuple[str, ...], describe_field("Members who seconded the proposal.")]
    required_seconders: int
    secrecy: BallotSecrecySchema
    ballots: tuple[BallotSchema, ...]
    comments: tuple[ProposalCommentSchema, ...]
    outcome: Annotated[ProposalCommentSchema | None, describe_field("The proposer's outcome statement.")]


class ProposalDetailResponse(ProposalDetailSchema, frozen=True, kw_only=True):
    """A proposal with its ballots, comments and minutes."""

    minutes: tuple[DatedMinutesEntrySchema, ...]


class MinutesBlockSchema(ApiResponse, frozen=True, kw_only=True):
    """One block of the co-op's chain, rendered as readable minutes."""

    block: int
    id: HexHash
    time_ms: TimestampMs
    teller_epoch: int
    leader: Annotated[MemberId | None, describe_field("The teller that proposed the block; null for the charter.")]
    leader_name: str | None
    signed_by: tuple[str, ...]
    entries: tuple[MinutesEntrySchema, ...]


class MinutesResponse(PaginatedResponse, frozen=True, kw_only=True):
    """The minutes, newest block first."""

    is_complete: Annotated[bool, describe_field("Whether this page holds every block.")]
    blocks: tuple[MinutesBlockSchema, ...]


class PolicyParameterSchema(ApiResponse, frozen=True, kw_only=True):
    """A policy parameter with its voted or default value."""

    name: str
    value: PolicyValueField | None
    text: str
    description: str
    decision: Annotated[str, describe_field("The decision class that sets it.")]
    allowed_range: Annotated[
        tuple[int, ...] | None, describe_field("Minimum and maximum value reachable in a single decision.")
    ]
    bounds: Annotated[tuple[int, ...] | None, describe_field("Absolute minimum and maximum value.")]
    allowed_range_text: tuple[str, ...] | None
    bounds_text: tuple[str, ...] | None
    choices: Annotated[tuple[str, ...], describe_field("Allowed text values; empty if unrestricted.")]
    block: Annotated[int | None, describe_field("Number of the block that set the value; null if the default applies.")]
    since_ms: int | None


class PolicyHistoryEntrySchema(ApiResponse, frozen=True, kw_only=True):
    """A past value of a policy parameter."""

    value: PolicyValueField
    text: str
    block: int
    since_ms: TimestampMs
    proposal: Annotated[HexHash | None, describe_field("The proposal that set the value; null if the charter did.")]


class PolicyHistoryResponse(PolicyParameterSchema, frozen=True, kw_only=True):
    """A policy parameter with its history."""

    history: tuple[PolicyHistoryEntrySchema, ...]


class PolicyResponse(ApiResponse, frozen=True, kw_only=True):
    """All policy parameters."""

    policy: tuple[PolicyParameterSchema, ...]


class CharterResponse(ApiResponse, frozen=True, kw_only=True):
    """The voting rules for all types of decision."""

    charter: tuple[CharterRuleSchema, ...]


class MembershipSchema(ApiResponse, frozen=True, kw_only=True):
    """A current or former member."""

    member: MemberId
    name: str
    status: MembershipStatusName
    since_ms: TimestampMs
    invited_by: Annotated[str | None, describe_field("The inviting member; null for a founder.")]
    absent_since_ms: Annotated[int | None, describe_field("For members only; always null in the API.")]
    votes_from_ms: int | None
    suspended_until_ms: int | None
    criteria: Annotated[tuple[str, ...], describe_field("Voted criteria that enough members have attested.")]


class RosterResponse(PaginatedResponse, frozen=True, kw_only=True):
    """All current and former members, in order of joining."""

    members: tuple[MembershipSchema, ...]


class TellerSchema(ApiResponse, frozen=True, kw_only=True):
    """A teller, that is, a validator that signs blocks."""

    member: MemberId
    name: str
    elected: bool


class OfficeHolderSchema(ApiResponse, frozen=True, kw_only=True):
    """A member who holds an elected office."""

    member: MemberId
    name: str
    until_ms: TimestampMs


class TellersResponse(ApiResponse, frozen=True, kw_only=True):
    """The current tellers and other elected officeholders."""

    teller_epoch: int
    elected_until_ms: Annotated[int | None, describe_field("End of the elected tellers' term.")]
    warning: Annotated[str | None, describe_field("Set if the term ends soon and no election is in progress.")]
    quorum: Annotated[int, describe_field("Number of tellers that must sign a block.")]
    max_offline: Annotated[int, describe_field("Number of tellers that can be offline without stalling decisions.")]
    tellers: tuple[TellerSchema, ...]
    offices: dict[str, tuple[OfficeHolderSchema, ...]]
