"""Public API schemas for listings, members and node status. Contains no operator-only data."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Any, Literal

from msgspec import Meta, field

from coopnode.common.money import format_minor
from coopnode.common.schemas import (
    MAX_QUERY_CHARS,
    AgeSeconds,
    ApiRequest,
    ApiResponse,
    Count,
    Flag,
    HexHash,
    MemberId,
    PaginatedResponse,
    TimestampMs,
    describe_field,
)
from coopnode.protocol.decimals import ExactNumber, decode_decimal

ReplicaModeName = Literal["full", "scoped", "light"]
QueryText = Annotated[
    str, Meta(max_length=MAX_QUERY_CHARS, description="Keywords, a SKU or a GTIN. There is no query syntax.")
]


class ListingLookupRequest(ApiRequest, frozen=True, kw_only=True):
    """Parameters for looking up one listing."""

    sku: Annotated[
        str, describe_field("For a SKU that cannot appear in a path, such as `..`. Leave the last path segment empty.")
    ] = ""


class ListingDetailRequest(ListingLookupRequest, frozen=True, kw_only=True):
    """Parameters for retrieving one listing."""

    proof: Annotated[Flag, describe_field("1: include the proof for the listing and its seller.")] = 0


class ListingProofRequest(ApiRequest, frozen=True, kw_only=True):
    """Identifies the listing for which a Merkle proof is requested."""

    member: MemberId
    sku: Annotated[str, describe_field("The seller's SKU.")]


UnitLabel = Annotated[str, describe_field("What the quantity counts, for display: kg, × 100 g. Empty for pieces.")]


class PriceSchema(ApiResponse, frozen=True, kw_only=True):
    """An amount of money."""

    minor: Annotated[int, describe_field("In minor currency units, such as cents.")]
    currency: Annotated[str, describe_field("ISO 4217.")]
    text: Annotated[str, describe_field("Formatted for display: 42.48 EUR.")]

    @classmethod
    def from_minor(cls, minor: int, currency: str) -> PriceSchema:
        """Return an amount together with its formatted text."""
        return cls(minor=minor, currency=currency, text=format_minor(minor, currency))


class ListingPriceSchema(PriceSchema, frozen=True, kw_only=True, omit_defaults=True):
    """A listing's price."""

    base_quantity: Annotated[int, describe_field("The number of units of sale that the price refers to.")] = 1


class UnitPriceSchema(ApiResponse, frozen=True, kw_only=True):
    """The price of `base_quantity` units."""

    minor: Annotated[ExactNumber, describe_field('In minor currency units; a fraction is a string, such as "2.7".')]
    currency: Annotated[str, describe_field("ISO 4217.")]
    text: Annotated[str, describe_field("Formatted for display: 3.80 EUR per 100.")]
    base_quantity: int = 1

    @classmethod
    def from_line(cls, line: Mapping[str, Any], currency: str) -> UnitPriceSchema:
        """Return the unit price of a quote line."""
        minor = decode_decimal(line["unit_price_minor"])
        base_quantity = line.get("base_quantity", 1)
        text = format_minor(minor, currency, base_quantity)
        return cls(minor=minor, currency=currency, text=text, base_quantity=base_quantity)


class StockSchema(ApiResponse, frozen=True, kw_only=True):
    """A stock level reported by the seller."""

    location: Annotated[str, describe_field("Empty for the seller's default location.")]
    quantity_milli: Annotated[int | None, describe_field("In thousandths; null if not tracked.")]
    quantity: Annotated[str | None, describe_field("Formatted for display: 12, 2.5.")]
    available: bool
    updated_at_ms: TimestampMs
    age_s: AgeSeconds


SellerAbsenceName = Annotated[
    str,
    describe_field(
        "away: the seller's node has been silent for days, and an order waits for its return. closed: it has been "
        "silent for weeks, and this site takes no orders for the seller. holiday: the seller has closed for some days, "
        "and takes no orders."
    ),
]
CutOffSinceMs = Annotated[
    int | None,
    describe_field(
        "Set while this node is cut off from the co-op. Other sellers' prices and stock may have changed since then."
    ),
]


class ListingLinks(ApiResponse, frozen=True, kw_only=True):
    """The addresses that belong to a listing, relative to this site."""

    page: Annotated[str, describe_field("The page for buyers.")]
    images: Annotated[tuple[str, ...], describe_field("In WebP format. Empty if this site shows no images.")]
    seller: Annotated[str, describe_field("The seller in this API.")]
    proof: Annotated[str, describe_field("The proof of price and stock, which `coopnode verify` checks.")]


class ListingSchema(ApiResponse, frozen=True, kw_only=True):
    """One seller's listing."""

    member: MemberId
    member_name: str
    sku: Annotated[str, describe_field("The seller's SKU.")]
    title: str
    price: Annotated[ListingPriceSchema | None, describe_field("Null if the price is on request.")]
    stock: Annotated[tuple[StockSchema, ...], describe_field("Empty if the seller reports no stock.")]
    as_of_ms: Annotated[TimestampMs, describe_field("When the seller signed this catalog version.")]
    age_s: AgeSeconds
    state_root: Annotated[HexHash, describe_field("Catalog root from the seller's signed head.")]
    links: Annotated[ListingLinks | None, describe_field("Always set in the HTTP API.")] = None
    brand: str = ""
    text: str = ""
    mpn: Annotated[str, describe_field("Manufacturer part number.")] = ""
    variant_of: Annotated[str, describe_field("SKU of the parent listing.")] = ""
    category: Annotated[tuple[str, ...], describe_field("Category path, from general to specific.")] = ()
    tags: tuple[str, ...] = ()
    attributes: dict[str, str] = field(default_factory=dict)
    gtin: str = ""
    unit: Annotated[str, describe_field("UN/ECE Recommendation 20: KGM, LTR, C62.")] = ""
    pack_milli: Annotated[int | None, describe_field("Content of one unit of sale, in thousandths of `unit`.")] = None
    min_quantity: Annotated[int | None, describe_field("Minimum order quantity.")] = None
    weight_g: int | None = None
    base_quantity: Annotated[int | None, describe_field("The number of units that all prices refer to.")] = None
    quantity_step: Annotated[int | str | None, describe_field('Sold in multiples of this, such as "0.25".')] = None
    regular_price_minor: Annotated[int | None, describe_field("The price before a sale, if it is higher.")] = None
    before_sale: Annotated[
        tuple[tuple[int, int], ...],
        describe_field("During a sale, the (minimum quantity, price) that discounts come off. Not for display."),
    ] = ()
    deposit_minor: Annotated[int | None, describe_field("Refundable deposit for each unit of sale.")] = None
    weight_tolerance_bp: Annotated[
        int | None, describe_field("Set for goods billed by final weight: how far it may exceed the ordered quantity.")
    ] = None
    tax_bp: Annotated[
        int | str | None, describe_field('Tax rate in basis points; a fraction is a string: "887.5".')
    ] = None
    manufacturer: Annotated[str, describe_field("Name, postal address and email address or website.")] = ""
    responsible_person: Annotated[str, describe_field("The same, for a manufacturer's representative in the EU.")] = ""
    safety_information: str = ""
    ingredients: str = ""
    allergens: Annotated[tuple[str, ...], describe_field("Those that the seller has declared, such as gluten.")] = ()
    allergen_traces: Annotated[tuple[str, ...], describe_field("Allergens that it may contain unintentionally.")] = ()
    fulfillment: Annotated[str, describe_field("digital or service: needs no shipping. Empty for physical goods.")] = ""
    tax_category: Annotated[str, describe_field("E: tax exempt. O: outside the scope of tax.")] = ""
    exemption_reason: Annotated[str, describe_field("Why no tax is charged.")] = ""
    tax_class: Annotated[str, describe_field("Selects the rate in the seller's table of rates by destination.")] = ""
    tax_included: Annotated[bool | None, describe_field("Whether the price includes tax.")] = None
    price_tiers: Annotated[
        tuple[tuple[int, int], ...],
        describe_field("Price tiers as (minimum quantity, unit price in minor units)."),
    ] = ()
    language: Annotated[str, describe_field("Language of the title and description (BCP 47).")] = ""
    url: Annotated[str, describe_field("Product page on the seller's website.")] = ""
    image_urls: tuple[str, ...] = ()
    images: Annotated[tuple[HexHash, ...], describe_field("SHA-256 hashes of the images.")] = ()
    image_alts: Annotated[tuple[str, ...], describe_field("Alternative texts for `images`, then `image_urls`.")] = ()
    proof: Annotated[str, describe_field("With proof=1: the response of /api/v1/proof/listing, base64-encoded.")] = ""
    is_stale: Annotated[
        bool, describe_field("On a partial replica: the seller has since published a newer version.")
    ] = False
    absence: SellerAbsenceName = ""
    cut_off_since_ms: CutOffSinceMs = None


class CoverageSchema(ApiResponse, frozen=True, kw_only=True):
    """How much of the co-op's catalog this node holds."""

    members: Count
    complete: Annotated[int, describe_field("Members whose latest signed catalog is fully synced.")]
    stale: Annotated[int, describe_field("How many of those catalogs were signed more than a day ago.")]
    replica: Annotated[ReplicaModeName, describe_field("How much of other members' catalogs this node replicates.")]
    not_replicated: Annotated[int, describe_field("Members whose listings or stock this node does not replicate.")]
    cut_off_since_ms: CutOffSinceMs = None
    unranked: Annotated[
        int, describe_field("New listings that can be found, but are not yet fully ranked, grouped and categorized.")
    ] = 0


class ListingSearchResponse(PaginatedResponse, frozen=True, kw_only=True):
    """Matching listings, best match first."""

    listings: tuple[ListingSchema, ...]
    coverage: CoverageSchema
    note: Annotated[str, describe_field("A notice for buyers if results are missing.")] = ""


class CoordinatesSchema(ApiResponse, frozen=True, kw_only=True):
    """Geographic coordinates in ten-millionths of a degree."""

    lat_e7: int
    lon_e7: int


MAX_SHOP_PAGES = 8
"""How many pages of its own a shop can add to its profile. All of them are in its menu."""


class ProfileSchema(ApiResponse, frozen=True, kw_only=True):
    """A member's public profile."""

    name: str = ""
    text: str = ""
    address: str = ""
    country: str = ""
    phone: str = ""
    email: str = ""
    url: str = ""
    languages: tuple[str, ...] = ()
    opening_hours: Annotated[str, describe_field("In OpenStreetMap format: Mo-Fr 08:00-18:00; Sa 08:00-12:00.")] = ""
    logo: Annotated[HexHash | None, describe_field("SHA-256 hash of the logo, served at /logo/{member}/{hash}.")] = None
    cover: Annotated[HexHash | None, describe_field("SHA-256 hash of the cover picture, served like the logo.")] = None
    color: Annotated[str, describe_field("Six-digit hex RGB color; empty for the co-op's.")] = ""
    place: CoordinatesSchema | None = None


class BadgeAttestationSchema(ApiResponse, frozen=True, kw_only=True):
    """A member's confirmation that another meets a criterion."""

    member: MemberId
    name: str
    until_ms: TimestampMs


class BadgeSchema(ApiResponse, frozen=True, kw_only=True):
    """A membership criterion that enough members have attested for a seller."""

    criterion: str
    label: str
    question: Annotated[str, describe_field("What the attesters confirm, as voted by the members.")]
    attestations: tuple[BadgeAttestationSchema, ...]


class MemberSchema(ApiResponse, frozen=True, kw_only=True):
    """A member and the sync state of its catalog."""

    member: MemberId
    name: str
    listings: Count
    records: Count
    signed_records: Annotated[
        int | None, describe_field("Record count in the latest signed head; null if no head is known.")
    ]
    complete: Annotated[bool, describe_field("Whether the latest catalog version is fully synced.")]
    remote_collections: Annotated[tuple[str, ...], describe_field("Collections that this node does not replicate.")]
    as_of_ms: Annotated[int | None, describe_field("When the stored catalog version was signed.")]
    age_s: int | None
    state_root: HexHash | None
    profile: ProfileSchema
    badges: tuple[BadgeSchema, ...] = ()
    absence: SellerAbsenceName = ""


class TestimonialMetricSchema(ApiResponse, frozen=True, kw_only=True):
    """A metric for the goal that a buyer's testimonial reports on. Values are decimal strings such as 12.5."""

    name: str
    unit: str
    baseline: str | None
    target: Annotated[str, describe_field("Target agreed by buyer and seller.")]
    actual: Annotated[str | None, describe_field("Latest measurement; null if there is none.")]


class TestimonialSchema(ApiResponse, frozen=True, kw_only=True):
    """A buyer's signed testimonial about a member."""

    key: Annotated[str, describe_field("Unique per member; also used in /api/v1/proof/testimonial.")]
    member: MemberId
    buyer: Annotated[MemberId, describe_field("The member that signed it.")]
    buyer_name: str
    buyer_status: Annotated[str, describe_field("The signer's current membership status.")]
    is_guest: Annotated[bool, describe_field("Whether the member signed it on behalf of a guest.")]
    goal: str
    result: Literal["reached", "partly", "not_reached"]
    text: str
    metrics: tuple[TestimonialMetricSchema, ...]
    at_ms: TimestampMs
    age_s: AgeSeconds


class MemberDetailResponse(MemberSchema, frozen=True, kw_only=True):
    """A member with its testimonials."""

    testimonials: Annotated[
        tuple[TestimonialSchema, ...], describe_field("Testimonials that the member publishes, newest first.")
    ]


class MemberListResponse(PaginatedResponse, frozen=True, kw_only=True):
    """The co-op's members, sorted by name."""

    coop: str
    coop_id: HexHash
    members: tuple[MemberSchema, ...]
    coverage: CoverageSchema


class ThrottledMemberSchema(ApiResponse, frozen=True, kw_only=True):
    """A member whose updates are deferred because it exceeds the co-op's quota."""

    member: Annotated[MemberId | None, describe_field("Null for all non-members together.")]
    name: str
    kind: Literal["heads", "statements", "catalog"]
    until_ms: Annotated[int | None, describe_field("Earliest end of throttling; null means until the catalog shrinks.")]
    text: str


class BannedPeerSchema(ApiResponse, frozen=True, kw_only=True):
    """A member whose node is temporarily banned from connecting."""

    member: MemberId
    name: str
    reason: str
    until_ms: TimestampMs
    text: str


class NodeStatusResponse(ApiResponse, frozen=True, kw_only=True):
    """The node's status."""

    version: str
    name: str
    member: Annotated[MemberId, describe_field("The member that operates the node.")]
    is_member: bool
    coop: str | None
    coop_id: HexHash | None
    block: Annotated[int | None, describe_field("Slot of the latest finalized block.")]
    frontier: Annotated[HexHash, describe_field("Equal on two nodes that are in sync.")]
    replica: ReplicaModeName
    coverage: CoverageSchema
    searchable: Annotated[bool, describe_field("Whether the search index is up to date.")]
    throttled: tuple[ThrottledMemberSchema, ...]
    banned: tuple[BannedPeerSchema, ...]


class ListingExportRequest(ApiRequest, frozen=True, kw_only=True):
    """Request parameters for exporting listings: an optional member filter and where to resume."""

    member: Annotated[str, Meta(pattern="^([0-9a-f]{40})?$", description="Export only this member's listings.")] = ""
    after: Annotated[
        str,
        Meta(
            pattern="^([0-9a-f]{40}/.+)?$",
            max_length=200,
            description="Resume after this listing, given as member/sku.",
        ),
    ] = ""


class ChangeStreamRequest(ApiRequest, frozen=True, kw_only=True):
    """Request parameters that say where to resume the stream of catalog changes."""

    after: Annotated[str, Meta(max_length=100, description="Alternative to the Last-Event-ID header.")] = ""


class ChangeEventSchema(ApiResponse, frozen=True, kw_only=True):
    """Identifies a resource that changed. Fetch the resource for its new content."""

    kind: Annotated[
        Literal["listing", "catalog", "block", "poll", "missed"],
        describe_field(
            "listing: a listing or its stock. catalog: a bulk change to a member's catalog. block: a new "
            "finalized block. poll: a poll opened. missed: the cursor is older than the retained history."
        ),
    ]
    member: str = ""
    sku: str = ""
    block: int | None = None
    proposal: str = ""
    title: str = ""
