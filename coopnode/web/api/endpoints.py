"""The list of all public HTTP endpoints.

The server binds its handlers to these definitions. Only endpoints listed here are routed, and a test checks that their
responses match.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Annotated, Any, Generic, Literal, TypeVar

import msgspec
from msgspec import Meta

from coopnode.catalog import product_schemas
from coopnode.catalog import schemas as catalog_schemas
from coopnode.common.schemas import (
    ApiRequest,
    ApiResponse,
    EmptyRequest,
    HexHash,
    MemberId,
    PaginationRequest,
    describe_field,
)
from coopnode.goal_rooms import schemas as room_schemas
from coopnode.governance import schemas as governance_schemas
from coopnode.sales import schemas as sales_schemas
from coopnode.sales.storefronts import schemas as storefront_schemas
from coopnode.shopping import schemas as shopping_schemas

JSON, MSGPACK, CALENDAR = "application/json", "application/msgpack", "text/calendar"
JSON_LD = "application/ld+json"
OCTET_STREAM, NDJSON, EVENT_STREAM = "application/octet-stream", "application/x-ndjson", "text/event-stream"
_PATH_PATTERN = re.compile(r":[^}]*")


ResponseT = TypeVar("ResponseT", bound=ApiResponse)


@dataclass(frozen=True, slots=True)
class ApiEndpoint(Generic[ResponseT]):
    """The definition of one HTTP endpoint."""

    name: str
    path: str
    """Route in aiohttp syntax; `{name:pattern}` constrains a parameter."""
    summary: str
    response_type: type[ResponseT] | None = None
    """None if the response is raw bytes of `media_type`."""
    query_type: type[ApiRequest] = EmptyRequest
    media_type: str = JSON
    has_json_ld: bool = False
    """Whether the response is also available as schema.org JSON-LD."""
    request_media_types: tuple[str, ...] = ()
    """Accepted request body types; empty for a GET endpoint."""
    body_type: type[ApiRequest] | None = None
    """Type of the JSON body, used for data that must not appear in a URL."""
    is_mutating: bool = False
    """Whether it changes state, in which case cross-origin requests are rejected."""
    requires_coop: bool = True
    """Whether a node without a co-op responds with 409."""
    can_return_404: bool = False
    """Whether the resource may not exist."""

    @property
    def openapi_path(self) -> str:
        """The path in OpenAPI syntax."""
        return _PATH_PATTERN.sub("", self.path)

    @property
    def path_params(self) -> list[str]:
        """The names of the path parameters."""
        return re.findall(r"\{([a-z]+)", self.path)


PATH_PARAMS: dict[str, Any] = {
    "member": MemberId,
    "key": Annotated[str, Meta(pattern="^[0-9a-f]{16}$", description="The key of a reference.")],
    "sku": Annotated[
        str, Meta(min_length=1, max_length=64, description="The seller's article number; a slash as %2F.")
    ],
    "id": Annotated[HexHash, describe_field("A proposal's id.")],
    "poll": Annotated[HexHash, describe_field("A proposal's id.")],
    "page": Annotated[str, Meta(pattern="^[0-9]+$", description="The number of a page.")],
    "name": Annotated[str, Meta(min_length=1, description="The name of what is asked for.")],
    "front": Annotated[str, describe_field("The key of a storefront.")],
    "number": product_schemas.ProductNumber,
    "link": Annotated[str, describe_field("The secret part of a private link.")],
    "kind": Annotated[Literal["member", "policy", "charter", "office", "outcome"], describe_field("What is proved.")],
}
"""Types of the path parameters, by name."""


class BlockListRequest(ApiRequest, frozen=True, kw_only=True):
    """Block list cursor."""

    after: Annotated[int, Meta(ge=0, le=10**15, description="Only pages after this one.")] = 0


class BallotListRequest(ApiRequest, frozen=True, kw_only=True):
    """Ballot list cursor."""

    after: Annotated[
        str, Meta(pattern="^([0-9a-f]{40})?$", description="Only ballots of voters after this member id.")
    ] = ""


class RelayPollRequest(ApiRequest, frozen=True, kw_only=True):
    """Relay polling parameters."""

    wait: Annotated[int, Meta(ge=0, le=30, description="So many seconds the answer may wait until there is mail.")] = 0


LISTINGS = ApiEndpoint(
    "listings",
    "/api/v1/listings",
    "Search the co-op's catalogue.",
    catalog_schemas.ListingSearchResponse,
    catalog_schemas.ListingSearchRequest,
    requires_coop=False,
)
LISTING = ApiEndpoint(
    "listing",
    "/api/v1/listings/{member}/{sku:.*}",
    "Return one listing of one member.",
    catalog_schemas.ListingSchema,
    catalog_schemas.ListingDetailRequest,
    has_json_ld=True,
    requires_coop=False,
    can_return_404=True,
)
EXPORT: ApiEndpoint[ApiResponse] = ApiEndpoint(
    "export",
    "/api/v1/export/listings.ndjson",
    "Return all listings, one a line, in an order that stays as it is while listings come and go.",
    query_type=catalog_schemas.ListingExportRequest,
    media_type=NDJSON,
)
CHANGES: ApiEndpoint[ApiResponse] = ApiEndpoint(
    "changes",
    "/api/v1/changes",
    "Tell what changes, as it changes (server-sent events).",
    query_type=catalog_schemas.ChangeStreamRequest,
    media_type=EVENT_STREAM,
    requires_coop=False,
)
PRODUCTS = ApiEndpoint(
    "products",
    "/api/v1/products",
    "Find products and what they can be narrowed by, by the members' voted ranking.",
    product_schemas.ProductSearchResponse,
    product_schemas.ProductSearchRequest,
    requires_coop=False,
)
PRODUCT = ApiEndpoint(
    "product",
    "/api/v1/products/{number}",
    "Return all offers of one product.",
    product_schemas.ProductOffersResponse,
    product_schemas.OfferFilterRequest,
    has_json_ld=True,
    requires_coop=False,
    can_return_404=True,
)
PROVED_PRODUCTS: ApiEndpoint[ApiResponse] = ApiEndpoint(
    "proved_products",
    "/api/v1/proved/products",
    "Find products, and return their first offers with proofs.",
    query_type=product_schemas.ProductSearchRequest,
    media_type=MSGPACK,
)
PROVED_PRODUCT: ApiEndpoint[ApiResponse] = ApiEndpoint(
    "proved_product",
    "/api/v1/proved/products/{number}",
    "Return the offers of one product with proofs.",
    query_type=product_schemas.OfferFilterRequest,
    media_type=MSGPACK,
    can_return_404=True,
)
PROVED_LISTINGS: ApiEndpoint[ApiResponse] = ApiEndpoint(
    "proved_listings",
    "/api/v1/proved/listings",
    "Search, and return what is found with proofs.",
    query_type=catalog_schemas.ListingSearchRequest,
    media_type=MSGPACK,
)
PROVED_LISTING: ApiEndpoint[ApiResponse] = ApiEndpoint(
    "proved_listing",
    "/api/v1/proved/listing",
    "Return one listing with its proof, or the proof that there is none.",
    query_type=catalog_schemas.ListingProofRequest,
    media_type=MSGPACK,
    can_return_404=True,
)
RFQS = ApiEndpoint(
    "wanted",
    "/api/v1/wanted",
    "Return what members look for and nobody offers.",
    catalog_schemas.RfqListResponse,
    PaginationRequest,
)
SHOPPING_LIST_MATCH = ApiEndpoint(
    "list_match",
    "/api/v1/lists/match",
    "Say who has what is on a shopping list.",
    shopping_schemas.ListMatchResponse,
    request_media_types=(JSON,),
    body_type=shopping_schemas.ListMatchRequest,
)
SHOPPING_LIST_PLAN = ApiEndpoint(
    "list_plan",
    "/api/v1/lists/plan",
    "Plan the way to everything on a shopping list.",
    shopping_schemas.TripPlanResponse,
    request_media_types=(JSON,),
    body_type=shopping_schemas.TripPlanRequest,
)
CART_ESTIMATE = ApiEndpoint(
    "basket_estimate",
    "/api/v1/baskets/estimate",
    "Say what a basket over several owners would cost, with delivery.",
    sales_schemas.CartEstimateResponse,
    request_media_types=(JSON,),
    body_type=sales_schemas.CartEstimateRequest,
)
CHECKOUT = ApiEndpoint(
    "basket_send",
    "/api/v1/baskets",
    "Order for a guest, of several owners at once.",
    sales_schemas.CheckoutResponse,
    request_media_types=(JSON,),
    body_type=sales_schemas.CheckoutRequest,
    is_mutating=True,
    can_return_404=True,
)
CHECKOUT_ORDERS = ApiEndpoint(
    "basket_follow",
    "/api/v1/orders/{link}",
    "Say how the orders of a basket stand.",
    sales_schemas.CheckoutResponse,
    can_return_404=True,
)
ORDER_EVENT = ApiEndpoint(
    "basket_say",
    "/api/v1/orders/{link}",
    "Say something in one of the orders, as their buyer.",
    sales_schemas.CheckoutResponse,
    request_media_types=(JSON,),
    body_type=sales_schemas.OrderEventRequest,
    is_mutating=True,
    can_return_404=True,
)
ROOM_OPEN = ApiEndpoint(
    "room_open",
    "/api/v1/rooms",
    "Open a goal room for a guest, as its buyer.",
    room_schemas.OpenRoomResponse,
    request_media_types=(JSON,),
    body_type=room_schemas.OpenRoomRequest,
    is_mutating=True,
    can_return_404=True,
)
ROOM = ApiEndpoint(
    "room",
    "/api/v1/rooms/{link}",
    "Return a goal room as a guest sees it.",
    room_schemas.RoomResponse,
    can_return_404=True,
)
ROOM_ACTION = ApiEndpoint(
    "room_act",
    "/api/v1/rooms/{link}",
    "Do something in a goal room, as a guest.",
    room_schemas.RoomResponse,
    request_media_types=(JSON,),
    body_type=room_schemas.RoomActionRequest,
    is_mutating=True,
    can_return_404=True,
)
STOREFRONTS = ApiEndpoint(
    "storefronts",
    "/api/v1/storefronts/{member}",
    "Return the storefronts of a member.",
    storefront_schemas.StorefrontListResponse,
    can_return_404=True,
)
STOREFRONT = ApiEndpoint(
    "storefront",
    "/api/v1/storefronts/{member}/{front}",
    "Return a storefront with all that stands in it.",
    storefront_schemas.StorefrontDetailResponse,
    can_return_404=True,
)
MEMBERS = ApiEndpoint(
    "members",
    "/api/v1/members",
    "Return the members of the co-op, by name.",
    catalog_schemas.MemberListResponse,
    PaginationRequest,
)
MEMBER = ApiEndpoint(
    "member",
    "/api/v1/members/{member}",
    "Return one member.",
    catalog_schemas.MemberDetailResponse,
    has_json_ld=True,
    can_return_404=True,
)
STATUS = ApiEndpoint(
    "status",
    "/api/v1/status",
    "Say what this node is and how much it holds.",
    catalog_schemas.NodeStatusResponse,
    requires_coop=False,
)
PROPOSALS = ApiEndpoint(
    "proposals",
    "/api/v1/proposals",
    "Return proposals with their counts: those under way first, then the latest.",
    governance_schemas.ProposalListResponse,
    PaginationRequest,
)
PROPOSAL = ApiEndpoint(
    "proposal",
    "/api/v1/proposals/{id}",
    "Return one proposal with text, rule, ballots, comments, and what the minutes say of it.",
    governance_schemas.ProposalDetailResponse,
    can_return_404=True,
)
MINUTES = ApiEndpoint(
    "minutes",
    "/api/v1/minutes",
    "Return the minutes, the latest page first.",
    governance_schemas.MinutesResponse,
    governance_schemas.MinutesRequest,
)
MINUTES_BLOCK = ApiEndpoint(
    "page",
    "/api/v1/minutes/{page}",
    "Return one page of the minutes.",
    governance_schemas.MinutesBlockSchema,
    can_return_404=True,
)
POLICY = ApiEndpoint("policy", "/api/v1/policy", "Return every standing value.", governance_schemas.PolicyResponse)
POLICY_PARAMETER = ApiEndpoint(
    "value",
    "/api/v1/policy/{name}",
    "Return one standing value with its history.",
    governance_schemas.PolicyHistoryResponse,
    can_return_404=True,
)
CHARTER = ApiEndpoint(
    "charter", "/api/v1/charter", "Return how each class of decision is taken.", governance_schemas.CharterResponse
)
ROSTER = ApiEndpoint(
    "roster",
    "/api/v1/roster",
    "Return who belongs to the co-op, and with what standing.",
    governance_schemas.RosterResponse,
    PaginationRequest,
)
TELLERS = ApiEndpoint(
    "tellers",
    "/api/v1/tellers",
    "Return who signs the minute book, and who holds an office.",
    governance_schemas.TellersResponse,
)
VOTE_CALENDAR: ApiEndpoint[ApiResponse] = ApiEndpoint(
    "calendar", "/api/v1/votes.ics", "Return when votes open and close, as a calendar.", media_type=CALENDAR
)
STATE_PROOF: ApiEndpoint[ApiResponse] = ApiEndpoint(
    "proof",
    "/api/v1/proof/{kind}/{name}",
    "Return one line of the co-op's state with all that proves it.",
    media_type=MSGPACK,
    can_return_404=True,
)
LISTING_PROOF: ApiEndpoint[ApiResponse] = ApiEndpoint(
    "offer",
    "/api/v1/proof/listing/{member}/{sku:.*}",
    "Return a listing with all that proves it and its seller.",
    query_type=catalog_schemas.ListingLookupRequest,
    media_type=MSGPACK,
    can_return_404=True,
)
TESTIMONIAL_PROOF: ApiEndpoint[ApiResponse] = ApiEndpoint(
    "reference",
    "/api/v1/proof/reference/{member}/{key}",
    "Return what a buyer has signed about a member, with all that proves it.",
    media_type=MSGPACK,
    can_return_404=True,
)
GENESIS: ApiEndpoint[ApiResponse] = ApiEndpoint(
    "genesis",
    "/coop/v1/genesis",
    "Return the charter with its signatures and the founders' identities.",
    media_type=MSGPACK,
    requires_coop=False,
    can_return_404=True,
)
BLOCKS: ApiEndpoint[ApiResponse] = ApiEndpoint(
    "pages",
    "/coop/v1/pages",
    "Return official pages with the identity statements needed to check them.",
    query_type=BlockListRequest,
    media_type=MSGPACK,
    requires_coop=False,
)
BALLOTS: ApiEndpoint[ApiResponse] = ApiEndpoint(
    "ballots",
    "/coop/v1/ballots/{poll}",
    "Return the ballots that were counted in a poll that is over, in order of voter.",
    query_type=BallotListRequest,
    media_type=MSGPACK,
    requires_coop=False,
    can_return_404=True,
)
APPLICATIONS: ApiEndpoint[ApiResponse] = ApiEndpoint(
    "apply",
    "/coop/v1/applications",
    "Take an application with its invitation, both signed.",
    request_media_types=(MSGPACK, OCTET_STREAM),
)
MESSAGE_DELIVERY: ApiEndpoint[ApiResponse] = ApiEndpoint(
    "mail",
    "/coop/v1/mail",
    "Take sealed letters and receipts for this member, or keep them for one that has made this node its relay.",
    media_type=MSGPACK,
    request_media_types=(MSGPACK,),
)
RELAY_POLL: ApiEndpoint[ApiResponse] = ApiEndpoint(
    "mail_calls",
    "/coop/v1/mail/calls",
    "Return the mail that this node has kept for the member that signs the call.",
    query_type=RelayPollRequest,
    media_type=MSGPACK,
    request_media_types=(MSGPACK,),
)
OPENAPI_DOCUMENT: ApiEndpoint[ApiResponse] = ApiEndpoint(
    "document", "/api/v1/openapi.json", "Return this description (OpenAPI 3.1).", requires_coop=False
)

ENDPOINTS: tuple[ApiEndpoint[Any], ...] = tuple(
    endpoint for endpoint in list(globals().values()) if isinstance(endpoint, ApiEndpoint)
)


def list_response_types(endpoints: Iterable[ApiEndpoint[Any]] = ENDPOINTS) -> list[type[msgspec.Struct]]:
    """Return the distinct response types."""
    return list(dict.fromkeys(endpoint.response_type for endpoint in endpoints if endpoint.response_type is not None))
