"""Requests and results of the RPC operations on moderation.

In requests, `member` is a name, an ID or a prefix of either, and an empty `sku` means all of the member's catalog.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated

from msgspec import Struct

from coopnode.common.inputs import Argument, Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.governance.rpc_schemas import ProposalView


class ReportCategory(StrEnum):
    """What a report alleges."""

    ILLEGAL = "illegal"
    UNSAFE = "unsafe"
    COUNTERFEIT = "counterfeit"
    MISLEADING = "misleading"
    OTHER = "other"


class ReportStatus(StrEnum):
    """Whether and how the operator has decided on a report."""

    OPEN = "open"
    HIDDEN = "hidden"
    DISMISSED = "dismissed"


class ReportView(Struct):
    """A buyer's report. The reporter's name and email address are optional, and are never shown to the seller."""

    id: str
    member: str
    member_name: str
    sku: str
    title: str
    """The listing's title when it was reported."""
    category: ReportCategory
    explanation: str
    reporter_name: str
    reporter_email: str
    created_ms: int
    status: ReportStatus
    decided_ms: int | None
    decision_reason: str


class ReportList(Struct):
    """One page of reports: open ones first and oldest first, then the latest decisions."""

    total: int
    open_count: int
    reports: list[ReportView]


class HidingView(Struct):
    """An operator's decision to hide a listing or member on their own site."""

    site: str
    """The operator's member ID."""
    site_name: str
    member: str
    member_name: str
    sku: str
    reason: str
    at_ms: int
    ended_ms: int | None


class HidingResult(Struct):
    """A decision that already applies on this site."""

    decision: HidingView
    is_published: bool
    """False while this node cannot publish. The other members then learn of the decision later."""


class HoldView(Struct):
    """A hold that is in force on every site."""

    proposal: str
    member: str
    member_name: str
    sku: str
    until_ms: int
    is_confirmed: bool
    title: str
    text: str
    """The listing's current title and description, for those who vote on it. Empty if it is not stored here."""


class ModerationLog(Struct):
    """The holds in force, and what each site hides or hid in the past year, newest first."""

    holds: list[HoldView]
    hidden: list[HidingView]
    is_steward: bool


class GetModerationLog(RpcRequest[ModerationLog], tag="moderation.list"):
    """Show the holds, and what each member hides on their site."""

    permission = Permission.MODERATION_READ


class HideTarget(RpcRequest[HidingResult], tag="moderation.hide"):
    """Hide MEMBER's listing SKU on your site or, without a SKU, the member.

    This takes effect at once and closes the reports about it. Other sites and existing orders are not affected.
    """

    permission = Permission.MODERATION_WRITE
    member: str
    reason: Annotated[str, Option("Why. The seller, all members and any reporters see it.")]
    sku: Annotated[str, Argument()] = ""
    title: Annotated[str, Option("The title of a partner co-op's listing, to hide its copies too.")] = ""


class UnhideTarget(RpcRequest[HidingResult], tag="moderation.unhide"):
    """Undo `coopnode moderation hide`."""

    permission = Permission.MODERATION_WRITE
    member: str
    sku: Annotated[str, Argument()] = ""


class ProposeHold(RpcRequest[ProposalView], tag="moderation.hold"):
    """Propose to take a listing or member off every site for `for_ms`.

    With `is_interim`, which only a steward can use, the hold applies until the vote decides or the hold lapses.
    """

    permission = Permission.GOVERNANCE_VOTE
    member: str
    reason: str
    for_ms: int
    sku: str = ""
    is_interim: bool = True
    window_ms: int | None = None
    """A voting period of up to one day, if the charter's is shorter."""


class ListReports(RpcRequest[ReportList], tag="moderation.reports"):
    """Show what buyers have reported on your site, oldest first."""

    permission = Permission.MODERATION_READ
    include_decided: Annotated[bool, Option("Include reports that you have decided.", "--all")] = False
    limit: int = 100
    offset: int = 0


class DismissReport(RpcRequest[ReportView], tag="moderation.dismiss"):
    """Close REPORT without hiding anything."""

    permission = Permission.MODERATION_WRITE
    report: str
    """A prefix of its ID."""
    reason: Annotated[str, Option("Why you take no action. The reporter sees it.")]
