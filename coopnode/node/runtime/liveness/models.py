"""The liveness report: whether the co-op can record decisions, who is missing, and what the members can do."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.node.catalog.rpc_schemas import NamedMember
from coopnode.node.runtime.connectivity.models import Severity

Remedy = Literal["wait", "reconvene", "return", "connect", "diagnose"]
"""What ends a stall: the end of the reconvene period, more calls, the return of a missing member (too few remain to
reconvene), reconnecting this node, or finding out why tellers that all respond do not agree."""
ContinuationStep = Literal["none", "call", "wait", "follow", "contact", "successor"]
"""What a member can do about absent ones: nothing is needed, call to reconvene, wait for the calls, consent to a
reconvening, contact them (too few are left, but they may be back), or move to a successor co-op."""
AdmissionObstacle = Literal["vote", "rejected", "attestations", "invitation", "tellers"]


class LivenessFinding(Struct, frozen=True):
    """One statement about the co-op's ability to decide."""

    code: str
    """A stable identifier, such as `stalled`."""
    severity: Severity
    text: Message
    """One sentence that names the members concerned and an action."""
    advice: Message
    """The background, shown only under details."""


class TellerAvailability(Struct, frozen=True):
    """The tellers, as far as this node can observe them."""

    total: int
    quorum: int
    missing: list[NamedMember]
    """Other tellers that appear to be offline. Empty while this node is stopped."""
    silence_ms: int
    """How long a teller must be silent to be replaced automatically, which takes a quorum of the others."""
    unready: list[NamedMember]
    """Voting members who cannot be tellers, because their node is not known to run or lacks the current rules."""
    standby: list[NamedMember]
    """Members who are back from an absence, and are tellers only where the others can do without them."""
    declined: list[NamedMember]

    @property
    def spare(self) -> int:
        """How many more tellers can fail before decisions stop. Negative if too many are missing already."""
        return self.total - len(self.missing) - self.quorum


class ReconveneProgress(Struct, frozen=True):
    """The members' calls to continue without unresponsive tellers. See protocol/spec/consensus.md."""

    callers: list[NamedMember]
    required_calls: int
    """The smallest majority: more than half, or exactly half if the longest-standing member is not missing."""
    join_threshold: int
    """How many members must call before the other nodes join by themselves."""
    wait_ms: int
    """How long the tellers have to return once a majority has called."""
    supermajority_calls: int
    """More than two thirds, or two of three since rules version 2."""
    supermajority_wait_ms: int
    """How long the tellers have to return once that many have called."""
    tie_breaker: NamedMember | None
    """The longest-standing member, if the number of members is even. A half that includes them is a majority."""
    resumes_at_ms: int | None
    """When the callers take over. Set once there are enough calls."""
    is_overdue: bool
    """Whether that time has passed, so that some callers must be offline."""
    can_call: bool
    """Whether this member is a teller candidate and has no call that still counts."""


class DecisionStall(Struct, frozen=True):
    """Something is due, but the tellers have not recorded it."""

    since_ms: int
    remedy: Remedy
    remaining_members: int
    """The teller candidates that are not known to be missing: the most that could call to reconvene."""
    can_reconvene: bool
    """Whether those are a majority. If not, only the return of a member or a successor co-op helps."""


class Continuation(Struct, frozen=True):
    """How this member can go on without absent ones."""

    step: ContinuationStep
    text: Message
    """The situation, and what the step would do."""


class LivenessReport(Struct, frozen=True):
    """Whether the co-op can record decisions. Only `findings` is set for an applicant or a former member."""

    findings: list[LivenessFinding] = []
    """The other fields in plain words. Empty if there is nothing to warn about."""
    tellers: TellerAvailability | None = None
    reconvene: ReconveneProgress | None = None
    stall: DecisionStall | None = None
    continuation: Continuation | None = None

    @property
    def offers_successor(self) -> bool:
        """Whether the members that this node sides with can only continue as a successor co-op."""
        return self.continuation is not None and self.continuation.step in ("contact", "successor", "follow")
