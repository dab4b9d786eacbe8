"""Requests and results of the RPC operations on group buys.

A group buy splits the seller's units of sale, such as cases, into pieces, such as bottles. In requests, `group_buy` is
its key or a prefix of it.
"""

from __future__ import annotations

from msgspec import Struct

from coopnode.catalog.rpc_schemas import NamedMember, PublishResult
from coopnode.catalog.schemas import PriceSchema
from coopnode.common.rpc import RpcRequest


class GroupBuyShareView(NamedMember):
    """One participant's share of a group buy."""

    order: str
    """The ID of the participant's order with the organizer."""
    pieces: int
    status: str
    """The order's status."""
    is_enrolled: bool
    """Whether the organizer has counted the share."""
    total: PriceSchema | None
    """None until the goods are bought."""


class GroupBuyView(Struct):
    """A group buy's terms and progress."""

    key: str
    title: str
    text: str
    organizer: NamedMember
    is_organizer: bool
    """Whether this node's member is the organizer."""
    seller: NamedMember
    sku: str
    status: str
    """A `GroupBuyStatus` value."""
    cancel_reason: str
    summary: str
    """The progress as a sentence."""
    claimed_pieces: int
    missing_pieces: int
    pieces_per_unit: int
    min_quantity: int
    max_pieces: int | None
    participant_count: int
    max_piece_price: PriceSchema
    closes_ms: int
    allows_withdrawal: bool
    pickup_location: str
    own_share: GroupBuyShareView | None
    shares: list[GroupBuyShareView] | None = None
    """All shares; only `GetGroupBuy` returns them, and only to the organizer."""


class GroupBuyList(Struct):
    """All members' group buys: open ones first, by closing time."""

    group_buys: list[GroupBuyView]


class CreatedGroupBuy(PublishResult):
    """The result of starting a group buy."""

    group_buy: GroupBuyView


class CreateGroupBuy(RpcRequest[CreatedGroupBuy], tag="group_buy.create"):
    """Start a group buy for another member's listing."""

    member: str
    """The seller's name or ID prefix."""
    sku: str
    title: str = ""
    """The name of one piece. Defaults to the listing's title."""
    text: str = ""
    days: int = 14
    min_quantity: int = 1
    """In units of sale."""
    pieces_per_unit: int = 1
    max_pieces: int = 0
    """Close early once this many pieces are claimed; 0 for no limit."""
    organizer_pieces: int = 0
    max_extra_pieces: int = 0
    """What the organizer will take in addition to fill the last unit or reach the minimum."""
    max_piece_price: str = ""
    """Including shipping, as the user typed it. Defaults to the current price."""
    allows_withdrawal: bool = False
    pickup_location: str = ""
    """Defaults to the organizer's address."""


class ListGroupBuys(RpcRequest[GroupBuyList], tag="group_buy.list"):
    """List all members' group buys."""


class GetGroupBuy(RpcRequest[GroupBuyView], tag="group_buy.show"):
    """Get a group buy. The organizer also sees the participants."""

    group_buy: str


class JoinGroupBuy(RpcRequest[GroupBuyView], tag="group_buy.join"):
    """Commit to a share of another member's group buy, up to its maximum price per piece."""

    group_buy: str
    pieces: int


class LeaveGroupBuy(RpcRequest[GroupBuyView], tag="group_buy.leave"):
    """Withdraw this member's order from a group buy, if its terms allow that."""

    group_buy: str


class CloseGroupBuy(RpcRequest[GroupBuyView], tag="group_buy.close"):
    """Close one of this member's group buys early and order the goods."""

    group_buy: str


class CancelGroupBuy(RpcRequest[GroupBuyView], tag="group_buy.cancel"):
    """Cancel one of this member's group buys before the goods are bought."""

    group_buy: str
