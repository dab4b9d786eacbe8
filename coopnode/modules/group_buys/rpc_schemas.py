"""Requests and results of the RPC operations on group buys.

A group buy splits the seller's units of sale, such as cases, into pieces, such as bottles. In requests, `group_buy` is
its key or a prefix of it.
"""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Struct, field

from coopnode.common.inputs import Input, Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.rpc_schemas import NamedMember, PublishResult
from coopnode.node.catalog.schemas import ListingPriceSchema, PriceSchema
from coopnode.protocol.decimals import Quantity

PAGE_SIZE = 50
MAX_CHOSEN_PRODUCTS = 100


class GroupBuyShareView(NamedMember):
    """One participant's share of a group buy."""

    order: str
    """The ID of the participant's order with the organizer."""
    pieces: dict[str, Quantity]
    """Requested, by SKU."""
    allotted: dict[str, Quantity] | None
    """What the participant gets, by SKU; None until the goods are bought."""
    status: str
    """The order's status, with `ready` or `delivered` in place of `shipped` where that applies."""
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
    max_pieces: Quantity | None
    claimed_pieces: Quantity
    missing_pieces: Quantity
    bought_pieces: Quantity
    own_pieces: Quantity
    own_allotted: Quantity | None
    """What this member gets, once that is known. The organizer gets it only from `GetGroupBuy`."""
    unit: str
    """What follows a number of pieces, such as "kg"."""
    case_pieces: Quantity
    ordered_pieces: Quantity
    tolerance_bp: int
    supplier_price: ListingPriceSchema
    """For a unit of sale, as the supplier states it."""
    tax_included: bool
    hints: list[str]


class GroupBuyView(Struct):
    """A group buy's terms and progress."""

    key: str
    title: str
    text: str
    organizer: NamedMember
    is_organizer: bool
    """Whether this node's member is the organizer."""
    seller: NamedMember
    """An outside supplier has no member ID."""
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
    is_unsent: bool
    """Whether the purchase order for an outside supplier waits for the organizer."""
    freight: PriceSchema
    match_count: int | None = None
    """How many products of the price list match. One page of them is among `products`. None without a price list."""
    supplier_email: str = ""
    notes: list[str] = field(default_factory=list)
    """What the round costs the organizer."""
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
    max_pieces: Quantity = 0
    """0 for no limit. The group buy closes early once all its products have reached theirs."""
    organizer_pieces: Quantity = 0
    max_extra_pieces: Quantity = 0
    """What the organizer will take in addition to fill the last unit or reach the minimum."""
    max_piece_price: str = ""
    """Including shipping, as the user typed it. Defaults to what it costs now if nothing else is ordered."""


class CreateGroupBuy(RpcRequest[CreatedGroupBuy], tag="group_buy.create"):
    """Start a group buy for some of another member's listings, or with an outside supplier's price list."""

    permission = Permission.PURCHASING_WRITE
    member: str
    """The seller's name or ID prefix, or an outside supplier's name."""
    products: tuple[GroupBuyProductDraft, ...]
    """Empty for an outside supplier's whole price list."""
    title: Annotated[str, Input("Title", max_length=200)] = ""
    """Defaults to the name of the only product, or else of the seller."""
    text: str = ""
    days: Annotated[int, Input("Duration (days)", max_length=3)] = 14
    allows_withdrawal: bool = False
    pickup_location: Annotated[str, Input("Pickup location", max_length=200)] = ""
    """Defaults to the organizer's address."""
    max_freight: str = ""
    """The percentage added to an outside supplier's prices, besides the co-op's fee, to give the maximum prices."""


class ListGroupBuys(RpcRequest[GroupBuyList], tag="group_buy.list"):
    """List all group buys."""

    permission = Permission.PURCHASING_READ


class GetGroupBuy(RpcRequest[GroupBuyView], tag="group_buy.show"):
    """Show GROUP_BUY, given by a name prefix.

    The organizer also sees the participants.
    """

    permission = Permission.PURCHASING_READ
    group_buy: str
    search: Annotated[str, Option("Words to find in an outside supplier's price list.")] = ""
    page: Annotated[int, Option("Page of the price list.")] = 1


class JoinGroupBuy(RpcRequest[GroupBuyView], tag="group_buy.join"):
    """Commit to a share of a group buy at up to its maximum prices, or change this member's share."""

    permission = Permission.PURCHASING_WRITE
    group_buy: str
    pieces: dict[str, Quantity]
    """The new quantities by SKU. Products that are left out keep theirs."""
    shown_prices: dict[str, str] = field(default_factory=dict)
    """The maximum prices in minor units that the user saw, by SKU. If one has changed since, nothing is ordered."""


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
    supplier_agreed: Annotated[bool, Option("The supplier has canceled the purchase order that you sent.")] = False


class OutsideSupplierList(Struct):
    """The suppliers whose price lists this member has imported, and the defaults for reading another."""

    names: list[str]
    currency: str
    country: str
    now_ms: int


class ListOutsideSuppliers(RpcRequest[OutsideSupplierList], tag="group_buy.suppliers"):
    """List the outside suppliers whose price lists you have imported."""

    permission = Permission.PURCHASING_READ


class ImportedSupplierList(Struct):
    """The result of importing a price list."""

    count: int
    notes: list[str]
    """What has changed for products that members have already requested."""


class ImportSupplierList(RpcRequest[ImportedSupplierList], tag="group_buy.import"):
    """Replace an outside supplier's price list, which only members see."""

    permission = Permission.PURCHASING_WRITE
    supplier: str
    listings: dict[str, bytes]
    """Encoded listing records by SKU."""
    email: str = ""
    tax: str = ""
    """The percentage for products that state none."""


class RemoveSupplierList(RpcRequest[OutsideSupplierList], tag="group_buy.remove"):
    """Remove an outside SUPPLIER's price list. Past purchases still count for rebates."""

    permission = Permission.PURCHASING_WRITE
    supplier: str


class SendPurchaseOrder(RpcRequest[GroupBuyView], tag="group_buy.send"):
    """Email the purchase order of your closed GROUP_BUY to its outside supplier."""

    permission = Permission.PURCHASING_WRITE
    group_buy: str
    email: Annotated[str, Option("Default: the address given with the price list.")] = ""
    by_hand: Annotated[bool, Option("Only record that you have sent it yourself.")] = False


class ReceiveDelivery(RpcRequest[GroupBuyView], tag="group_buy.receive"):
    """Record or correct an outside supplier's delivery, and divide it. What is left out is as ordered or recorded."""

    permission = Permission.PURCHASING_WRITE
    group_buy: str
    pieces: dict[str, Quantity] = field(default_factory=dict)
    prices: dict[str, str] = field(default_factory=dict)
    """By SKU, on the same basis as in the price list."""
    freight: str = ""
    """Including tax."""
    date: str = ""
    """Of the delivery; at first, today. This and the remaining fields are for the organizer's books."""
    invoice: str = ""
    """The number of the supplier's bill."""
    paid: str = ""
    """The day on which the bill, or what was left of it, was paid."""
    invoice_date: str = ""
    """At first, that of the delivery."""


class GroupBuyFile(Struct):
    """A rendered document."""

    content: bytes


class ExportGroupBuy(RpcRequest[GroupBuyFile], tag="group_buy.export"):
    """Render the purchase order or the distribution list of a group buy that this member organizes."""

    permission = Permission.PURCHASING_READ
    group_buy: str
    document: Literal["order", "distribution"]
    format: Literal["pdf", "csv"]
