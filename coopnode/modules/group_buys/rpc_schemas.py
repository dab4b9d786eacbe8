"""Requests and results of the RPC operations on group buys.

A group buy splits the seller's units of sale, such as cases, into pieces, such as bottles. In requests, `group_buy` is
its key or a prefix of it.
"""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct

from coopnode.catalog.rpc_schemas import NamedMember, PublishResult
from coopnode.catalog.schemas import PriceSchema
from coopnode.common.inputs import Input
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest


class GroupBuyShareView(NamedMember):
    """One participant's share of a group buy."""

    order: str
    """The ID of the participant's order with the organizer."""
    pieces: dict[str, int]
    """Requested, by SKU."""
    allotted: dict[str, int] | None
    """What the participant gets, by SKU; None until the goods are bought."""
    status: str
    """The order's status."""
    is_enrolled: bool
    """Whether the organizer has counted the latest request."""
    total: PriceSchema | None
    """None until the goods are bought."""


class GroupBuyProductView(Struct):
    """A product's terms and progress in a group buy. Quantities are in pieces, except `min_quantity`."""

    sku: str
    title: str
    max_piece_price: PriceSchema
    pieces_per_unit: int
    min_quantity: int
    max_pieces: int | None
    claimed_pieces: int
    missing_pieces: int
    bought_pieces: int
    own_pieces: int
    own_allotted: int | None
    """What this member gets, once that is known. The organizer gets it only from `GetGroupBuy`."""


class GroupBuyView(Struct):
    """A group buy's terms and progress."""

    key: str
    title: str
    text: str
    organizer: NamedMember
    is_organizer: bool
    """Whether this node's member is the organizer."""
    seller: NamedMember
    status: str
    """A `GroupBuyStatus` value."""
    cancel_reason: str
    summary: str
    """The progress as a sentence."""
    products: list[GroupBuyProductView]
    participant_count: int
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


class GroupBuyProductDraft(Struct, frozen=True):
    """One of the seller's listings, and the terms on which a group buy offers it."""

    sku: str
    title: str = ""
    """The name of one piece. Defaults to the listing's title."""
    pieces_per_unit: int = 1
    min_quantity: int = 1
    """In units of sale."""
    max_pieces: int = 0
    """0 for no limit. The group buy closes early once all its products have reached theirs."""
    organizer_pieces: int = 0
    max_extra_pieces: int = 0
    """What the organizer will take in addition to fill the last unit or reach the minimum."""
    max_piece_price: str = ""
    """Including shipping, as the user typed it. Defaults to what it costs now if nothing else is ordered."""


class CreateGroupBuy(RpcRequest[CreatedGroupBuy], tag="group_buy.create"):
    """Start a group buy for some of another member's listings."""

    permission = Permission.PURCHASING_WRITE
    member: str
    """The seller's name or ID prefix."""
    products: tuple[GroupBuyProductDraft, ...]
    title: Annotated[str, Input("Title", max_length=200)] = ""
    """Defaults to the name of the only product, or else of the seller."""
    text: str = ""
    days: Annotated[int, Input("Duration (days)", max_length=3)] = 14
    allows_withdrawal: bool = False
    pickup_location: Annotated[str, Input("Pickup location", max_length=200)] = ""
    """Defaults to the organizer's address."""


class ListGroupBuys(RpcRequest[GroupBuyList], tag="group_buy.list"):
    """List all group buys."""

    permission = Permission.PURCHASING_READ


class GetGroupBuy(RpcRequest[GroupBuyView], tag="group_buy.show"):
    """Show GROUP_BUY, given by a name prefix.

    The organizer also sees the participants.
    """

    permission = Permission.PURCHASING_READ
    group_buy: str


class JoinGroupBuy(RpcRequest[GroupBuyView], tag="group_buy.join"):
    """Commit to a share of a group buy at up to its maximum prices, or change this member's share."""

    permission = Permission.PURCHASING_WRITE
    group_buy: str
    pieces: dict[str, int]
    """The new quantities by SKU. Products that are left out keep theirs."""


class LeaveGroupBuy(RpcRequest[GroupBuyView], tag="group_buy.leave"):
    """Leave GROUP_BUY, if it is open and allows it."""

    permission = Permission.PURCHASING_WRITE
    group_buy: str


class CloseGroupBuy(RpcRequest[GroupBuyView], tag="group_buy.close"):
    """Close your GROUP_BUY early and place the order."""

    permission = Permission.PURCHASING_WRITE
    group_buy: str


class CancelGroupBuy(RpcRequest[GroupBuyView], tag="group_buy.cancel"):
    """Cancel your GROUP_BUY without ordering."""

    permission = Permission.PURCHASING_WRITE
    group_buy: str
