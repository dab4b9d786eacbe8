"""The public HTTP endpoints of the node. A shop feature or a module has its own in its `endpoints.py`.

The server binds its handlers to these definitions. A test checks that the responses match.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Annotated, Any, Generic, Literal, TypeVar

import msgspec
from msgspec import Meta, Struct

from coopnode.common import schemas
from coopnode.common.features import list_manifests
from coopnode.node.catalog import product_api_schemas
from coopnode.node.catalog import schemas as catalog_schemas
from coopnode.node.governance import schemas as governance_schemas

JSON = "application/json"
MSGPACK = "application/msgpack"
CALENDAR = "text/calendar"
JSON_LD = "application/ld+json"
PDF = "application/pdf"
XML = "application/xml"
NDJSON = "application/x-ndjson"
EVENT_STREAM = "text/event-stream"
_PATH_PATTERN = re.compile(r":[^}]*")


ResponseT = TypeVar("ResponseT", bound=Struct)


@dataclass(frozen=True)
class ApiEndpoint(Generic[ResponseT]):
    """The definition of one HTTP endpoint."""

    name: str
    path: str
    """Route in aiohttp syntax; `{name:pattern}` constrains a parameter."""
    summary: str
    response_type: type[ResponseT] | None = None
    """None if the response is raw bytes of `media_type`."""
    query_type: type[schemas.ApiRequest] = schemas.EmptyRequest
    media_type: str = JSON
    other_media_types: tuple[str, ...] = ()
    """Those that a query parameter can select."""
    is_private: bool = False
    """Whether the response must not be stored, and so has no ETag."""
    has_json_ld: bool = False
    """Whether the response is also available as schema.org JSON-LD."""
    body_type: type[schemas.ApiRequest] | None = None
    """Type of the JSON body, used for data that must not appear in a URL. None for a GET endpoint."""
    is_mutating: bool = False
    """Whether it changes state, in which case cross-origin requests are rejected."""
    requires_coop: bool = True
    """Whether a node without a co-op responds with 409."""
    can_return_404: bool = False
    """Whether the resource may not exist."""
    description: str = ""
    """What a caller must know beyond the summary, in Markdown."""

    @property
    def method(self) -> str:
        """The HTTP method."""
        return "POST" if self.body_type else "GET"

    @property
    def openapi_path(self) -> str:
        """The path in OpenAPI syntax."""
        return _PATH_PATTERN.sub("", self.path)

    @property
    def path_params(self) -> list[str]:
        """The names of the path parameters."""
        return re.findall(r"\{([a-z_]+)", self.path)


PATH_PARAMS: dict[str, Any] = {
    "member": schemas.MemberId,
    "key": Annotated[str, Meta(pattern="^[0-9a-f]{16}$", description="Testimonial key.")],
    "sku": Annotated[str, Meta(min_length=1, max_length=64, description="The seller's SKU; encode a slash as %2F.")],
    "id": Annotated[schemas.HexHash, schemas.describe_field("Proposal ID.")],
    "block": Annotated[str, Meta(pattern="^[0-9]+$", description="Block number.")],
    "name": Annotated[str, Meta(min_length=1, description="Name of the requested item.")],
    "storefront": Annotated[str, schemas.describe_field("Storefront key.")],
    "product_id": product_api_schemas.ProductId,
    "order": Annotated[str, Meta(min_length=1, description="Order ID or order number.")],
    "shipment": Annotated[str, Meta(pattern="^[0-9]+$", description="Shipment number.")],
    "number": Annotated[str, Meta(min_length=1, description="Invoice or credit note number.")],
    "code": Annotated[str, schemas.describe_field("A discount code.")],
    "access_token": Annotated[str, schemas.describe_field("Access token from the private link.")],
    "kind": Annotated[
        Literal["member", "policy", "charter", "office", "outcome"],
        schemas.describe_field("Kind of state entry to prove."),
    ],
}
"""Types of the path parameters, by name."""


class BlockListRequest(schemas.ApiRequest, frozen=True, kw_only=True):
    """Query parameters for paging through finalized governance blocks."""

    after: Annotated[int, Meta(ge=0, le=10**15, description="Return only blocks after this number.")] = 0


class RosterRequest(BlockListRequest, frozen=True, kw_only=True):
    """Query parameters for a roster proof."""

    resume: Annotated[
        Literal["true", "false"], Meta(description="Start the proof at the block `after`, not at the genesis.")
    ] = "false"


class BallotListRequest(schemas.ApiRequest, frozen=True, kw_only=True):
    """Query parameters for paging through a poll's ballots."""

    after: Annotated[
        str, Meta(pattern="^([0-9a-f]{40})?$", description="Return only ballots of voters after this member ID.")
    ] = ""
    kind: Annotated[
        Literal["ballot", "trustee"], Meta(description="`trustee` lists a secret poll's trustee messages instead.")
    ] = "ballot"


class ApiIndex(schemas.ApiResponse, frozen=True, kw_only=True):
    """Where the API's resources and documentation are. The addresses are relative to this site."""

    openapi_url: str
    reference_url: str
    resources: Annotated[dict[str, str], schemas.describe_field("URI templates (RFC 6570) for GET, by operation.")]
    actions: Annotated[dict[str, str], schemas.describe_field("The same for POST.")]


LISTINGS = ApiEndpoint(
    "listings",
    "/api/v1/listings",
    "Search the sellers' listings, without grouping them by product.",
    catalog_schemas.ListingSearchResponse,
    product_api_schemas.ListingSearchRequest,
    requires_coop=False,
)
LISTING = ApiEndpoint(
    "listing",
    "/api/v1/listings/{member}/{sku:.*}",
    "Get a listing.",
    catalog_schemas.ListingSchema,
    catalog_schemas.ListingDetailRequest,
    has_json_ld=True,
    requires_coop=False,
    can_return_404=True,
)
EXPORT: ApiEndpoint[schemas.ApiResponse] = ApiEndpoint(
    "export",
    "/api/v1/export/listings.ndjson",
    "Export all listings, one per line, in an order that is stable under concurrent changes.",
    query_type=catalog_schemas.ListingExportRequest,
    description="Each line is a `ListingSchema`. To keep a copy current, open `/api/v1/changes` before you export.",
    media_type=NDJSON,
)
CHANGES: ApiEndpoint[schemas.ApiResponse] = ApiEndpoint(
    "changes",
    "/api/v1/changes",
    "Stream changes as the server-sent events `listing`, `catalog`, `poll`, `block` and `missed`.",
    query_type=catalog_schemas.ChangeStreamRequest,
    description=(
        "An event's data is JSON that only names what has changed, such as "
        '`{"kind": "listing", "member": "<ID>", "sku": "RYE-1KG"}`. Fetch that listing; 404 means that it was removed. '
        "After `catalog`, export that member's listings again, and after `missed`, all listings."
    ),
    media_type=EVENT_STREAM,
    requires_coop=False,
)
PRODUCTS = ApiEndpoint(
    "products",
    "/api/v1/products",
    "Search products, with facets, using the ranking voted by the members.",
    product_api_schemas.ProductSearchResponse,
    product_api_schemas.ProductSearchRequest,
    requires_coop=False,
)
SUGGESTIONS = ApiEndpoint(
    "suggestions",
    "/api/v1/suggestions",
    "Complete a search text while it is being typed.",
    product_api_schemas.SuggestionResponse,
    product_api_schemas.SuggestionRequest,
    requires_coop=False,
)
PRODUCT = ApiEndpoint(
    "product",
    "/api/v1/products/{product_id}",
    "List a product's offers, variants and similar products.",
    product_api_schemas.ProductOffersResponse,
    product_api_schemas.ProductRequest,
    has_json_ld=True,
    requires_coop=False,
    can_return_404=True,
)
CATEGORIES = ApiEndpoint(
    "categories",
    "/api/v1/categories",
    "List the co-op's categories.",
    product_api_schemas.CategoryListResponse,
    requires_coop=False,
)
PROVED_LISTINGS: ApiEndpoint[schemas.ApiResponse] = ApiEndpoint(
    "proved_listings",
    "/api/v1/proved/listings",
    "Search listings and return them with proofs.",
    query_type=product_api_schemas.ListingSearchRequest,
    media_type=MSGPACK,
)
PROVED_LISTING: ApiEndpoint[schemas.ApiResponse] = ApiEndpoint(
    "proved_listing",
    "/api/v1/proved/listing",
    "Get a listing with its proof, or a proof of absence.",
    query_type=catalog_schemas.ListingProofRequest,
    media_type=MSGPACK,
    can_return_404=True,
)
MEMBERS = ApiEndpoint(
    "members",
    "/api/v1/members",
    "List the co-op's members by name.",
    catalog_schemas.MemberListResponse,
    schemas.PaginationRequest,
)
MEMBER = ApiEndpoint(
    "member",
    "/api/v1/members/{member}",
    "Get a member.",
    catalog_schemas.MemberDetailResponse,
    has_json_ld=True,
    can_return_404=True,
)
STATUS = ApiEndpoint(
    "status",
    "/api/v1/status",
    "Get the node's status and catalog coverage.",
    catalog_schemas.NodeStatusResponse,
    requires_coop=False,
)
PROPOSALS = ApiEndpoint(
    "proposals",
    "/api/v1/proposals",
    "List proposals with their tallies: active ones first, then newest first.",
    governance_schemas.ProposalListResponse,
    schemas.PaginationRequest,
)
PROPOSAL = ApiEndpoint(
    "proposal",
    "/api/v1/proposals/{id}",
    "Get a proposal with its rule and minutes, and as much of its text, ballots and comments as is public.",
    governance_schemas.ProposalDetailResponse,
    can_return_404=True,
)
MINUTES = ApiEndpoint(
    "minutes",
    "/api/v1/minutes",
    "List the minutes, newest block first.",
    governance_schemas.MinutesResponse,
    governance_schemas.MinutesRequest,
)
MINUTES_BLOCK = ApiEndpoint(
    "minutes_block",
    "/api/v1/minutes/{block}",
    "Get the minutes of one block.",
    governance_schemas.MinutesBlockSchema,
    can_return_404=True,
)
POLICY = ApiEndpoint("policy", "/api/v1/policy", "List all policy parameters.", governance_schemas.PolicyResponse)
POLICY_PARAMETER = ApiEndpoint(
    "value",
    "/api/v1/policy/{name}",
    "Get a policy parameter with its history.",
    governance_schemas.PolicyHistoryResponse,
    can_return_404=True,
)
CHARTER = ApiEndpoint(
    "charter", "/api/v1/charter", "Get the voting rules for each decision class.", governance_schemas.CharterResponse
)
ROSTER = ApiEndpoint(
    "roster",
    "/api/v1/roster",
    "List members with their membership status.",
    governance_schemas.RosterResponse,
    schemas.PaginationRequest,
)
TELLERS = ApiEndpoint(
    "tellers", "/api/v1/tellers", "List the tellers and office holders.", governance_schemas.TellersResponse
)
VOTE_CALENDAR: ApiEndpoint[schemas.ApiResponse] = ApiEndpoint(
    "calendar", "/api/v1/votes.ics", "Get poll opening and closing times as a calendar.", media_type=CALENDAR
)
STATE_PROOF: ApiEndpoint[schemas.ApiResponse] = ApiEndpoint(
    "proof",
    "/api/v1/proof/{kind}/{name}",
    "Get one entry of the co-op state with its proof.",
    media_type=MSGPACK,
    can_return_404=True,
)
LISTING_PROOF: ApiEndpoint[schemas.ApiResponse] = ApiEndpoint(
    "offer",
    "/api/v1/proof/listing/{member}/{sku:.*}",
    "Get a listing with the proof for it and its seller.",
    query_type=catalog_schemas.ListingLookupRequest,
    media_type=MSGPACK,
    can_return_404=True,
)
TESTIMONIAL_PROOF: ApiEndpoint[schemas.ApiResponse] = ApiEndpoint(
    "testimonial_proof",
    "/api/v1/proof/testimonial/{member}/{key}",
    "Get a testimonial with its proof.",
    media_type=MSGPACK,
    can_return_404=True,
)
GENESIS: ApiEndpoint[schemas.ApiResponse] = ApiEndpoint(
    "genesis",
    "/coop/v1/genesis",
    "Get the signed charter and the founders' identities.",
    media_type=MSGPACK,
    requires_coop=False,
    can_return_404=True,
)
ROSTER_PROOF: ApiEndpoint[schemas.ApiResponse] = ApiEndpoint(
    "roster_proof",
    "/coop/v1/roster",
    "Get the roster, charter and policy with a proof; empty if no block after the given one is finalized.",
    query_type=RosterRequest,
    media_type=MSGPACK,
)
INDEX = ApiEndpoint("index", "/api/v1", "List the API's resources.", ApiIndex, requires_coop=False)
OPENAPI_DOCUMENT: ApiEndpoint[schemas.ApiResponse] = ApiEndpoint(
    "document", "/api/v1/openapi.json", "Get this OpenAPI 3.1 document.", requires_coop=False
)


def list_endpoints() -> list[ApiEndpoint[Any]]:
    """Return the public endpoints of the node and of all installed features, whose schemas this imports."""
    own = [endpoint for endpoint in globals().values() if isinstance(endpoint, ApiEndpoint)]
    files = (manifest.import_file(name) for manifest in list_manifests() for name in manifest.public_api)
    return own + [endpoint for file in files for endpoint in file.ENDPOINTS]


def list_response_types(endpoints: Iterable[ApiEndpoint[Any]]) -> list[type[msgspec.Struct]]:
    """Return the distinct response types of the API endpoints."""
    return list(dict.fromkeys(endpoint.response_type for endpoint in endpoints if endpoint.response_type is not None))
