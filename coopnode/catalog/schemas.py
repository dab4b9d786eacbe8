"""Public API schemas for listings, members and node status. Contains no operator-only data."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta, field

from coopnode.common.schemas import (
    MAX_LIMIT,
    MAX_OFFSET,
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

ReplicaModeName = Literal["full", "scoped", "light"]
QueryText = Annotated[
    str, Meta(max_length=MAX_QUERY_CHARS, description="Words, an article number, a GTIN; nothing is syntax.")
]
LocalOnlyFlag = Annotated[Flag, describe_field("1: only what this node keeps itself.")]


class ListingSearchRequest(ApiRequest, frozen=True, kw_only=True):
    """Listing search parameters."""

    q: QueryText = ""
    limit: Annotated[int, Meta(ge=1, le=MAX_LIMIT, description="How many listings.")] = 20
    offset: Annotated[int, Meta(ge=0, le=MAX_OFFSET, description="How many to pass over.")] = 0
    here: LocalOnlyFlag = 0


class ListingLookupRequest(ApiRequest, frozen=True, kw_only=True):
    """Parameters for looking up one listing."""

    sku: Annotated[
        str, describe_field("Instead of an empty end of the path: for a sku that a path cannot hold, such as `..`.")
    ] = ""
    here: LocalOnlyFlag = 0


class ListingDetailRequest(ListingLookupRequest, frozen=True, kw_only=True):
    """Parameters for retrieving one listing."""

    proof: Annotated[Flag, describe_field("1: add what proves the listing and its seller.")] = 0


class ListingProofRequest(ApiRequest, frozen=True, kw_only=True):
    """The listing to prove."""

    member: MemberId
    sku: Annotated[str, describe_field("The seller's article number.")]
    here: LocalOnlyFlag = 0


class PriceSchema(ApiResponse, frozen=True, kw_only=True):
    """An amount of money."""

    minor: Annotated[int, describe_field("In the smallest unit of the currency, such as cents.")]
    currency: Annotated[str, describe_field("ISO 4217.")]
    text: Annotated[str, describe_field("For people: 42.48 EUR.")]


class StockSchema(ApiResponse, frozen=True, kw_only=True):
    """A stock level reported by the seller."""

    location: Annotated[str, describe_field("Empty: the seller's main place.")]
    quantity_milli: Annotated[int | None, describe_field("In thousandths; null: not counted.")]
    quantity: Annotated[str | None, describe_field("The same for people: 12, 2.5.")]
    available: bool
    said_ms: TimestampMs
    age_s: AgeSeconds


class UpstreamSchema(ApiResponse, frozen=True, kw_only=True):
    """The upstream node that supplied a response, which this node has verified."""

    member: MemberId
    name: str
    dropped: Annotated[int, describe_field("Records that could not be proved and are left out.")]
    behind: Annotated[int, describe_field("Records that are older than their seller's latest word.")]


class ListingSchema(ApiResponse, frozen=True, kw_only=True):
    """One seller's listing."""

    member: MemberId
    member_name: str
    sku: Annotated[str, describe_field("The seller's article number.")]
    title: str
    price: Annotated[PriceSchema | None, describe_field("null: on request.")]
    stock: Annotated[tuple[StockSchema, ...], describe_field("Empty: not told.")]
    as_of_ms: Annotated[TimestampMs, describe_field("When the seller signed the catalogue that this comes from.")]
    age_s: AgeSeconds
    state_root: Annotated[HexHash, describe_field("Root of that catalogue, as in the seller's signed head.")]
    brand: str = ""
    text: str = ""
    mpn: Annotated[str, describe_field("The maker's part number.")] = ""
    variant_of: Annotated[str, describe_field("The sku of the main article.")] = ""
    category: Annotated[tuple[str, ...], describe_field("From the widest to the narrowest.")] = ()
    tags: tuple[str, ...] = ()
    attributes: dict[str, str] = field(default_factory=dict)
    gtin: str = ""
    unit: Annotated[str, describe_field("UN/ECE Recommendation 20: KGM, LTR, C62.")] = ""
    pack_milli: Annotated[int | None, describe_field("Content of a pack, in thousandths of the unit.")] = None
    minimum: Annotated[int | None, describe_field("Smallest order.")] = None
    weight_g: int | None = None
    tax_bp: Annotated[int | None, describe_field("Rate of tax, in hundredths of a per cent.")] = None
    tax_included: Annotated[bool | None, describe_field("Whether the price includes the tax.")] = None
    price_steps: Annotated[
        tuple[tuple[int, int], ...],
        describe_field(
            "What one costs for who takes more: from so many packs, so much in the smallest unit of the currency."
        ),
    ] = ()
    language: Annotated[str, describe_field("Of title and text: BCP 47.")] = ""
    url: Annotated[str, describe_field("The article on the seller's own site.")] = ""
    picture_urls: tuple[str, ...] = ()
    pictures: Annotated[tuple[HexHash, ...], describe_field("SHA-256 of pictures.")] = ()
    proof: Annotated[str, describe_field("With proof=1: what /api/v1/proof/listing answers with, in base64.")] = ""
    proved: Annotated[
        bool, describe_field("In an answer from another node: traced to a head that its seller has signed.")
    ] = False
    behind: Annotated[
        bool, describe_field("In an answer from another node: the seller has said something later since.")
    ] = False
    passed_on: UpstreamSchema | None = None
    note: Annotated[str, describe_field("For people: where this comes from.")] = ""


class CoverageSchema(ApiResponse, frozen=True, kw_only=True):
    """How much of the co-op's catalog this node holds."""

    members: Count
    complete: Annotated[int, describe_field("Members whose latest signed catalogue is here in full.")]
    older_than_a_day: Annotated[int, describe_field("Those of them who signed it more than a day ago.")]
    replica: Annotated[ReplicaModeName, describe_field("How much of others' catalogues this node keeps.")]
    not_kept: Annotated[int, describe_field("Members whose listings or stock this node does not keep.")]


class ListingSearchResponse(PaginatedResponse, frozen=True, kw_only=True):
    """Matching listings, best match first."""

    listings: tuple[ListingSchema, ...]
    coverage: CoverageSchema
    passed_on: Annotated[UpstreamSchema | None, describe_field("null: answered from what is kept here.")]
    note: Annotated[str, describe_field("For people: where the answer comes from.")]


class CoordinatesSchema(ApiResponse, frozen=True, kw_only=True):
    """Geographic coordinates in ten-millionths of a degree."""

    lat_e7: int
    lon_e7: int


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
    opening_hours: Annotated[str, describe_field("As OpenStreetMap writes it: Mo-Fr 08:00-18:00; Sa 08:00-12:00.")] = ""
    place: CoordinatesSchema | None = None


class MemberSchema(ApiResponse, frozen=True, kw_only=True):
    """A member and the sync state of its catalog."""

    member: MemberId
    name: str
    listings: Count
    records: Count
    signed_records: Annotated[
        int | None, describe_field("How many its latest head says there are; null: no head is known.")
    ]
    complete: Annotated[bool, describe_field("Whether its latest word is here in full.")]
    elsewhere: Annotated[tuple[str, ...], describe_field("Collections that this node does not keep.")]
    as_of_ms: Annotated[int | None, describe_field("When it signed what is here.")]
    age_s: int | None
    state_root: HexHash | None
    profile: ProfileSchema


class TestimonialMetricSchema(ApiResponse, frozen=True, kw_only=True):
    """A metric in a testimonial. Values are decimal strings such as 12.5."""

    name: str
    unit: str
    was: Annotated[str | None, describe_field("Before.")]
    aim: Annotated[str, describe_field("What buyer and seller had agreed to reach.")]
    reached: Annotated[str | None, describe_field("What was measured last; null: nothing.")]


class TestimonialSchema(ApiResponse, frozen=True, kw_only=True):
    """A buyer's signed testimonial about a member."""

    key: Annotated[str, describe_field("Names it among those of the member, also in /api/v1/proof/reference.")]
    member: MemberId
    buyer: Annotated[MemberId, describe_field("Who has signed it.")]
    buyer_name: str
    buyer_status: Annotated[str, describe_field("Its standing in the co-op today, as in the roster.")]
    is_guest: Annotated[bool, describe_field("Whether that member has signed it for a buyer who is no member.")]
    goal: str
    result: Literal["reached", "partly", "not_reached"]
    text: str
    measures: tuple[TestimonialMetricSchema, ...]
    minutes: Annotated[Count, describe_field("Of help, as the buyer confirms.")]
    at_ms: TimestampMs
    age_s: AgeSeconds


class MemberDetailResponse(MemberSchema, frozen=True, kw_only=True):
    """A member with its testimonials."""

    references: Annotated[
        tuple[TestimonialSchema, ...], describe_field("Those that the member shows, the latest first.")
    ]
    help_minutes: Annotated[Count, describe_field("Of help in all of them.")]


class MemberListResponse(PaginatedResponse, frozen=True, kw_only=True):
    """The co-op's members, sorted by name."""

    coop: str
    coop_id: HexHash
    members: tuple[MemberSchema, ...]
    coverage: CoverageSchema


class RfqSchema(ApiResponse, frozen=True, kw_only=True):
    """A request for quotation, posted by a member for itself or for a buyer."""

    member: MemberId
    member_name: str
    key: Annotated[str, describe_field("Names it among the member's own.")]
    title: str
    text: str
    amount: Annotated[str, describe_field("For people: 200 kg. Empty: not said.")]
    said_ms: TimestampMs
    age_s: AgeSeconds
    until_ms: Annotated[int | None, describe_field("From then on it is no longer wanted.")]
    kind: Annotated[str, describe_field("help: it asks for help. offer: it offers help. Empty: goods or services.")]
    purpose: Annotated[str, describe_field("What it is for.")]
    where: str
    budget: Annotated[PriceSchema | None, describe_field("What it may cost in all.")]


class RfqListResponse(PaginatedResponse, frozen=True, kw_only=True):
    """Requests for quotation, newest first."""

    wanted: tuple[RfqSchema, ...]


class ThrottledMemberSchema(ApiResponse, frozen=True, kw_only=True):
    """A member whose updates are deferred because it exceeds the co-op's quota."""

    member: Annotated[MemberId | None, describe_field("null: all who are not on the roster.")]
    name: str
    what: Literal["heads", "statements", "catalogue"]
    until_ms: Annotated[int | None, describe_field("At least so long; null: until the catalogue is smaller.")]
    text: str


class BannedPeerSchema(ApiResponse, frozen=True, kw_only=True):
    """A member whose node is temporarily banned from connecting."""

    member: MemberId
    name: str
    why: str
    until_ms: TimestampMs
    text: str


class NodeStatusResponse(ApiResponse, frozen=True, kw_only=True):
    """The node's status."""

    version: str
    name: str
    member: Annotated[MemberId, describe_field("Whose node it is.")]
    is_member: bool
    coop: str | None
    coop_id: HexHash | None
    page: Annotated[int | None, describe_field("The latest official page of the minute book.")]
    frontier: Annotated[HexHash, describe_field("Equal on two nodes that have heard the same.")]
    replica: ReplicaModeName
    coverage: CoverageSchema
    searchable: Annotated[bool, describe_field("Whether a search finds everything that is stored.")]
    throttled: tuple[ThrottledMemberSchema, ...]
    dropped: tuple[BannedPeerSchema, ...]


class ListingExportRequest(ApiRequest, frozen=True, kw_only=True):
    """Export filter and cursor."""

    member: Annotated[str, Meta(pattern="^([0-9a-f]{40})?$", description="Only of this member.")] = ""
    after: Annotated[
        str,
        Meta(
            pattern="^([0-9a-f]{40}/.+)?$",
            max_length=200,
            description="Member and sku of the last listing that has come, with a slash between: goes on after it.",
        ),
    ] = ""


class ChangeStreamRequest(ApiRequest, frozen=True, kw_only=True):
    """Change stream cursor."""

    after: Annotated[str, Meta(max_length=100, description="As Last-Event-ID, for clients that cannot send it.")] = ""


class ChangeEventSchema(ApiResponse, frozen=True, kw_only=True):
    """Identifies a resource that changed. Fetch the resource for its new content."""

    what: Annotated[
        Literal["listing", "catalogue", "page", "vote", "missed"],
        describe_field(
            "A listing or its stock; so much of a member's catalogue that it is not told one by one; a new official "
            "page; a vote that has been opened; or more than this node remembers."
        ),
    ]
    member: str = ""
    sku: str = ""
    page: int | None = None
    proposal: str = ""
    title: str = ""
