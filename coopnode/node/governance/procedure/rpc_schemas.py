"""Requests and results of the RPC operations for meeting procedure. Members are given by name or ID."""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct, field

from coopnode.common.i18n import Message
from coopnode.common.inputs import Argument
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.governance.rpc_schemas import ProposalView


class WithdrawProposal(RpcRequest[ProposalView], tag="vote.withdraw"):
    """Withdraw this member's proposal before voting opens, or one that would pay them before it closes."""

    permission = Permission.GOVERNANCE_VOTE
    proposal: str


class AmendProposal(RpcRequest[ProposalView], tag="vote.amend"):
    """Move an amendment before voting opens, replacing this member's pending one. None keeps the current wording."""

    permission = Permission.GOVERNANCE_VOTE
    proposal: str
    title: str | None = None
    text: str | None = None
    options: tuple[str, ...] | None = None
    seats: int | None = None
    values: dict[str, str] = field(default_factory=dict)
    """User input for the effect: `value`, `amount`, `term`, `duration` or parts of a voting rule such as `quorum`."""


class EndorseAmendment(RpcRequest[ProposalView], tag="vote.endorse"):
    """Support a pending amendment. `amendment` is a prefix of its ID."""

    permission = Permission.GOVERNANCE_VOTE
    amendment: str


class NominateCandidate(RpcRequest[ProposalView], tag="vote.nominate"):
    """Add a candidate to an election before voting opens."""

    permission = Permission.GOVERNANCE_VOTE
    proposal: str
    candidate: str


class AnswerNomination(RpcRequest[ProposalView], tag="vote.candidacy"):
    """Accept or decline this member's nomination before voting closes. Declining is final."""

    permission = Permission.GOVERNANCE_VOTE
    proposal: str
    accept: bool


class ResignationResult(Struct):
    """A submitted resignation."""

    office: str
    text: str


class ResignOffice(RpcRequest[ResignationResult], tag="coop.resign"):
    """Resign from an elected OFFICE, such as treasurer or tellers."""

    permission = Permission.GOVERNANCE_VOTE
    office: Annotated[str | None, Argument()] = None
    """By default the only one that this member holds."""


class ProxyGrant(Struct):
    """A proxy between this member and another."""

    member: str
    name: str
    until_ms: int


class ProxyOverview(Struct):
    """The proxies that this member has given or holds, as recorded by blocks."""

    given: ProxyGrant | None
    held: list[ProxyGrant]
    max_proxies: int
    lines: list[str]
    """The same as text, with any change that is not recorded yet and a proxy that has lapsed."""


class GetProxies(RpcRequest[ProxyOverview], tag="proxy.show"):
    """Show the proxies that you have given or hold."""

    permission = Permission.GOVERNANCE_READ


class GiveProxy(RpcRequest[ProxyOverview], tag="proxy.give"):
    """Let another member vote for this one in open polls, replacing any earlier proxy."""

    permission = Permission.GOVERNANCE_VOTE
    sensitive_action = Message("Gave a proxy")
    holder: str
    duration_ms: int


class RevokeProxy(RpcRequest[ProxyOverview], tag="proxy.revoke"):
    """Revoke your proxy, also for the polls that are open now."""

    permission = Permission.GOVERNANCE_VOTE
