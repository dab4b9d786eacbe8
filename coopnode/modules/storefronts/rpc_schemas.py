"""Requests and results of the RPC operations on storefronts, licenses and commissions.

In requests, `storefront` is a URL slug, `section` a section's name or key, and `member` a member's name or ID prefix.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated, Generic, TypeVar

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.inputs import Input, Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.modules.storefronts.schemas import ListingRefSchema, StorefrontListResponse, StorefrontSchema
from coopnode.node.catalog.rpc_schemas import NamedMember, PublishResult
from coopnode.node.catalog.schemas import ListingSchema, PriceSchema
from coopnode.node.runtime.https.models import DomainStatus

ListingT = TypeVar("ListingT")
MAX_DOMAINS = 5
"""Per member."""
MAX_EMBED_ORIGINS = 16
"""Per storefront."""

# Storefronts


class HiddenReason(StrEnum):
    """Why buyers do not see a storefront item."""

    DISCONTINUED = "discontinued"
    UNLICENSED = "unlicensed"
    NOT_REPLICATED = "not_replicated"


class HiddenItemView(NamedMember):
    """A storefront item that buyers do not see, with its seller."""

    sku: str
    title: str
    reason: HiddenReason


class StorefrontItemView(Struct, Generic[ListingT]):
    """A storefront item with the seller's current listing."""

    listing: ListingT
    quantity: int
    note: str
    commission_bp: int


class StorefrontSectionView(Struct, Generic[ListingT]):
    """A storefront section with its visible and hidden items."""

    key: str
    name: str
    text: str
    position: int | None
    is_bundle: bool
    relation: str
    """How the items relate to `related_listing`; empty if there is none."""
    related_listing: ListingRefSchema | None
    items: list[StorefrontItemView[ListingT]]
    hidden_items: list[HiddenItemView]


class StorefrontMonth(Struct):
    """A storefront's figures for one month."""

    month: int
    """Written as YYYYMM."""
    visits: int = 0
    """Arrivals from other sites. The same person counts each time, because visitors are not recognized."""
    embed_views: int = 0
    orders: int = 0
    earnings: list[PriceSchema] = []
    """Commissions, pending or due, by currency."""


class StorefrontView(Struct):
    """One of this member's storefronts with its sections."""

    storefront: StorefrontSchema
    sections: list[StorefrontSectionView[ListingSchema]]
    domain_status: DomainStatus | None
    months: list[StorefrontMonth]
    """Newest first."""


class EmbedSnippet(Struct):
    """The HTML that embeds a storefront, and the sites on which it works."""

    html: str
    origins: list[str]


class SavedKey(PublishResult):
    """The key of the storefront or section that was saved."""

    key: str


class ListStorefronts(RpcRequest[StorefrontListResponse], tag="storefront.list"):
    """List your storefronts."""

    permission = Permission.MARKETING_READ


class GetStorefront(RpcRequest[StorefrontView], tag="storefront.show"):
    """Show the statistics and items of STOREFRONT, including hidden ones."""

    permission = Permission.MARKETING_READ
    storefront: str


class SetStorefront(RpcRequest[SavedKey], tag="storefront.set"):
    """Create or update a storefront. None leaves a field unchanged, and an empty value clears it."""

    permission = Permission.PRODUCTS_WRITE
    name: str = ""
    """May be empty if `storefront` exists."""
    storefront: str = ""
    """Defaults to the slugified name."""
    text: str | None = None
    color: str | None = None
    """Written as #12654a."""
    logo: bytes | None = None
    """SHA-256 of a stored image."""
    domain: str | None = None
    embed_origins: tuple[str, ...] | None = None
    """Addresses of the sites that may embed it."""


class GetEmbedSnippet(RpcRequest[EmbedSnippet], tag="storefront.embed"):
    """Get the HTML that embeds a storefront, one of its sections or one of its products in another site."""

    permission = Permission.MARKETING_READ
    storefront: str
    site_url: str = ""
    """The node's address if it has no `public_url`."""
    section: str = ""
    product: tuple[str, ...] = ()
    """Member and SKU."""


class RemoveStorefront(RpcRequest[PublishResult], tag="storefront.remove"):
    """Remove STOREFRONT. Your products are unaffected."""

    permission = Permission.PRODUCTS_WRITE
    storefront: str


# Sections


class SetSection(RpcRequest[SavedKey], tag="storefront.section.set"):
    """Create or update a storefront section. None leaves a field unchanged, and an empty value clears it."""

    permission = Permission.PRODUCTS_WRITE
    storefront: str
    name: str
    section: str = ""
    """The section to update. Defaults to the one called `name`, if any."""
    text: str | None = None
    position: int | None = None
    """-1 clears it."""
    is_bundle: bool | None = None
    related_listing: tuple[str, ...] | None = None
    """Member and SKU."""
    relation: str = ""
    """How the items relate to `related_listing`. Defaults to accessories."""


class RemoveSection(RpcRequest[PublishResult], tag="storefront.section.remove"):
    """Remove SECTION from STOREFRONT."""

    permission = Permission.PRODUCTS_WRITE
    storefront: str
    section: str


class AddSectionItem(RpcRequest[SavedKey], tag="storefront.item.add"):
    """Add the product SKU of MEMBER to a section.

    Other members' products require a license.
    """

    permission = Permission.PRODUCTS_WRITE
    storefront: str
    section: str
    member: str
    sku: str
    quantity: Annotated[int, Option("Suggested quantity.", limits=(1, 100_000), show_default=True)] = 1
    note: Annotated[str, Option("Your own description of the product.")] = ""


class RemoveSectionItem(RpcRequest[SavedKey], tag="storefront.item.remove"):
    """Remove the product SKU of MEMBER from a section."""

    permission = Permission.PRODUCTS_WRITE
    storefront: str
    section: str
    member: str
    sku: str


# Licenses


class LicenseView(Struct):
    """A seller's permission to show their listings in storefronts. Empty filters match everything."""

    name: str
    is_unnamed: bool
    """Whether this is the default license for all members, whose `name` the seller did not choose."""
    members: list[NamedMember]
    commission_bp: int
    category: list[str]
    tag: str
    skus: list[str]
    countries: list[str]
    until_ms: int | None


class LicenseRequestView(NamedMember):
    """A storefront license request, with the member who sent or received it."""

    storefront: str
    text: str
    at_ms: int
    status: str
    """A `LicenseRequestStatus` value."""
    rejection_reason: str
    licenses: list[LicenseView]
    """For outgoing requests: the seller's licenses that cover this member."""


class LicenseList(Struct):
    """The storefront licenses that this member has granted, and license requests."""

    licenses: list[LicenseView]
    incoming_requests: list[LicenseRequestView]
    """Open requests only."""
    outgoing_requests: list[LicenseRequestView]


class GrantedLicense(PublishResult):
    """The name of the license that was granted."""

    name: str


class ListLicenses(RpcRequest[LicenseList], tag="storefront.license.list"):
    """List granted licenses and pending requests."""

    permission = Permission.MARKETING_READ


class GrantLicense(RpcRequest[GrantedLicense], tag="storefront.license.grant"):
    """Let other members show this member's listings in their storefronts. Empty filters match all listings."""

    permission = Permission.PRODUCTS_WRITE
    sensitive_action = Message("Granted a resale license")
    name: Annotated[str, Input("Name of this resale license", max_length=100)] = ""
    """Reusing a name replaces that license. Defaults to the names of `members`."""
    members: Annotated[tuple[str, ...], Input("Members", max_length=2000)] = ()
    commission_bp: Annotated[int, Input("Commission (%)", "percentage", "commission", max_length=6)] = 0
    category: Annotated[str, Input("Limit to category", max_length=500)] = ""
    """A category path, such as "Food > Bread"."""
    tag: Annotated[str, Input("Limit to tag", max_length=100)] = ""
    skus: tuple[str, ...] = ()
    countries: tuple[str, ...] = ()
    until_ms: Annotated[int | None, Input("End date", "date", "until")] = None


class RevokeLicense(RpcRequest[PublishResult], tag="storefront.license.revoke"):
    """Revoke the license NAME.

    Commission is still due on existing quotes.
    """

    permission = Permission.PRODUCTS_WRITE
    name: str


class RequestLicense(RpcRequest[NamedMember], tag="storefront.license.request"):
    """Request a license to show MEMBER's products."""

    permission = Permission.PRODUCTS_WRITE
    member: str
    storefront: Annotated[str, Option("The storefront that will show the products. Default: the first.")] = ""
    text: Annotated[str, Option("Message to the seller.")] = ""


class RejectLicenseRequest(RpcRequest[NamedMember], tag="storefront.license.reject"):
    """Reject MEMBER's license request with a REASON."""

    permission = Permission.PRODUCTS_WRITE
    member: str
    reason: str


# Commissions


class CommissionSummary(NamedMember):
    """The commissions between this member and another in one month and currency."""

    month: int
    """Written as YYYYMM."""
    order_count: int
    pending: PriceSchema
    """On what the seller has not confirmed as paid."""
    due: PriceSchema
    paid: PriceSchema
    on_statement: PriceSchema
    """The part of `due` that is settled through the co-op's monthly billing statement."""
    outstanding: PriceSchema


class UnconfirmedCommission(NamedMember):
    """A referred order that the seller has not confirmed as fully paid. `pending` is 0 if it ended without payment."""

    order: str
    number: str
    at_ms: int
    pending: PriceSchema
    is_owed: bool
    dispute: str


class DisputeCommission(RpcRequest[NamedMember], tag="storefront.dispute"):
    """Tell the seller MEMBER why you believe that ORDER was paid. An empty REASON withdraws the dispute."""

    permission = Permission.PAYMENTS_WRITE
    member: str
    order: str
    reason: str


class CommissionList(Struct):
    """Commissions earned and owed, newest first."""

    earned: list[CommissionSummary]
    owed: list[CommissionSummary]
    unconfirmed: list[UnconfirmedCommission]


class CommissionPayment(NamedMember):
    """The result of marking commissions as paid: the other member and the number of orders affected."""

    order_count: int


class ListCommissions(RpcRequest[CommissionList], tag="storefront.earnings"):
    """Show commissions earned and owed, by month and member."""

    permission = Permission.MARKETING_READ


class MarkCommissionsPaid(RpcRequest[CommissionPayment], tag="storefront.mark_paid"):
    """Record that MEMBER has paid the commission due. Each side records it in their own books."""

    permission = Permission.PAYMENTS_WRITE
    member: str
    owed: Annotated[bool, Option("Record a payment from you to MEMBER instead.")] = False
    period: Annotated[str, Option("Only this month, such as 2026-12.")] = ""
    currency: Annotated[str, Option("Only this currency.", kind="currency")] = ""
    amount: Annotated[str, Option("What was paid for that month, if not the amount due.")] = ""
    date: Annotated[str, Option("When the money moved (YYYY-MM-DD). Default: today.")] = ""
