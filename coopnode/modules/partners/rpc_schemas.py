"""Requests and results."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Struct

from coopnode.common.inputs import Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.governance.rpc_schemas import ProposalView

ClosingTime = Annotated[str, Option("When voting closes: a date and time, or a period such as 14d.")]
PartnerStatus = Literal["active", "waiting", "unreachable", "disabled"]


class PartnerView(Struct, frozen=True):
    """A co-op that ours has voted for."""

    id: str
    name: str
    status: PartnerStatus
    """`waiting`: it has not voted for ours, or has ended the partnership. `unreachable`: nothing is proved yet."""
    urls: tuple[str, ...]
    disabled_urls: tuple[str, ...]
    slot: int
    """Of its newest proved block."""
    checked_at_ms: int


class PartnerList(Struct):
    """The partners, and the ID that they need for their own vote."""

    own_coop_id: str
    partners: list[PartnerView]


class ListPartners(RpcRequest[PartnerList], tag="partner.list"):
    """Show the state of each partnership."""

    permission = Permission.GOVERNANCE_READ


class CheckPartners(RpcRequest[PartnerList], tag="partner.check"):
    """Ask the partners for their votes now. The node also does so every hour."""

    permission = Permission.GOVERNANCE_READ


class AddPartner(RpcRequest[ProposalView], tag="partner.add"):
    """Propose a partnership, or new addresses for one.

    COOP is the other co-op's full ID, and URLS are one to four of its sites. Get both from someone you trust.
    """

    permission = Permission.GOVERNANCE_VOTE
    coop: str
    urls: tuple[str, ...]
    closes: ClosingTime = ""


class RemovePartner(RpcRequest[ProposalView], tag="partner.remove"):
    """Propose to end a partnership. PARTNER is a name or the start of an ID."""

    permission = Permission.GOVERNANCE_VOTE
    partner: str
    closes: ClosingTime = ""


class DisablePartner(RpcRequest[PartnerList], tag="partner.disable"):
    """Stop using a partner, or one of its URLs, on your own site. This needs no vote."""

    permission = Permission.MODERATION_WRITE
    partner: str


class EnablePartner(RpcRequest[PartnerList], tag="partner.enable"):
    """Use a partner or URL that you have disabled again."""

    permission = Permission.MODERATION_WRITE
    partner: str
