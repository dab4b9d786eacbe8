"""High-level API client.

Lists are fetched lazily, one page at a time. For an endpoint without a method here, pass its definition to `get` or
`post`.
"""

from __future__ import annotations

import time
from collections.abc import Iterator

import msgspec

from coopnode.client.transport import CONNECTION_ERRORS, HttpTransport
from coopnode.common.errors import NodeError
from coopnode.modules.goal_rooms.endpoints import ROOM, ROOM_ACTION, ROOM_OPEN
from coopnode.modules.goal_rooms.schemas import (
    OpenRoomRequest,
    OpenRoomResponse,
    RoomActionRequest,
    RoomActionResponse,
    RoomResponse,
)
from coopnode.modules.rfqs.endpoints import RFQS
from coopnode.modules.rfqs.schemas import RfqSchema
from coopnode.modules.shopping.endpoints import SHOPPING_LIST_MATCH, SHOPPING_LIST_PLAN
from coopnode.modules.shopping.schemas import ListMatchRequest, ListMatchResponse, TripPlanRequest, TripPlanResponse
from coopnode.modules.storefronts.endpoints import STOREFRONT, STOREFRONTS
from coopnode.modules.storefronts.schemas import StorefrontDetailResponse, StorefrontListResponse
from coopnode.node.catalog import schemas
from coopnode.node.catalog.product_api_schemas import (
    OfferFilterRequest,
    ProductOffersResponse,
    ProductSchema,
    ProductSearchRequest,
)
from coopnode.node.governance.schemas import ProposalDetailResponse, ProposalSchema
from coopnode.node.server.api import endpoints
from coopnode.shop.cart.endpoints import CART_ESTIMATE, CHECKOUT, CHECKOUT_ORDERS, LEGAL_TEXTS, ORDER_EVENT
from coopnode.shop.legal.schemas import LegalTextsResponse
from coopnode.shop.schemas import (
    CartEstimateRequest,
    CartEstimateResponse,
    CheckoutRequest,
    CheckoutResponse,
    OrderEventRequest,
)

RETRY_DELAY_S = 5.0
_MAX_RETRIES = 5


class ApiClient(HttpTransport):
    """Client for the node at *url*. All methods raise NodeError on failure."""

    def __init__(self, url: str = "http://127.0.0.1:8420", *, timeout_s: float = 60.0) -> None:
        super().__init__(url, timeout_s)

    def get_status(self) -> schemas.NodeStatusResponse:
        """Return the node's status."""
        return self.get(endpoints.STATUS)

    # Shopping

    def search_products(self, params: ProductSearchRequest) -> Iterator[ProductSchema]:
        """Yield matching products, best match first."""
        return (product for page in self.iter_pages(endpoints.PRODUCTS, params) for product in page.products)

    def get_offers(self, product_id: str, params: OfferFilterRequest | None = None) -> ProductOffersResponse:
        """Return all sellers' offers for a product, by product ID."""
        return self.get(endpoints.PRODUCT, params, product_id=product_id)

    def search_listings(self, params: schemas.ListingSearchRequest) -> Iterator[schemas.ListingSchema]:
        """Yield matching listings, best match first."""
        return (listing for page in self.iter_pages(endpoints.LISTINGS, params) for listing in page.listings)

    def get_listing(self, member: str, sku: str) -> schemas.ListingSchema:
        """Return one listing."""
        return self.get(endpoints.LISTING, member=member, sku=sku)

    def list_members(self) -> Iterator[schemas.MemberSchema]:
        """Yield the co-op's members, sorted by name."""
        return (member for page in self.iter_pages(endpoints.MEMBERS) for member in page.members)

    def get_member(self, member: str) -> schemas.MemberSchema:
        """Return one member."""
        return self.get(endpoints.MEMBER, member=member)

    def get_legal_texts(self, member: str) -> LegalTextsResponse:
        """Return a member's imprint, terms, privacy notice and withdrawal policy."""
        return self.get(LEGAL_TEXTS, member=member)

    def list_storefronts(self, member: str) -> StorefrontListResponse:
        """Return a member's storefronts (curated shop pages that can include other members' products)."""
        return self.get(STOREFRONTS, member=member)

    def get_storefront(self, member: str, key: str) -> StorefrontDetailResponse:
        """Return a storefront (a member's curated shop page) with its sections and products."""
        return self.get(STOREFRONT, member=member, storefront=key)

    def match_shopping_list(self, request: ListMatchRequest) -> ListMatchResponse:
        """Find sellers for the items on a shopping list."""
        return self.post(SHOPPING_LIST_MATCH, request)

    def plan_trip(self, request: TripPlanRequest) -> TripPlanResponse:
        """Plan where to buy the items on a shopping list. Returns alternative plans, the requested kind first."""
        return self.post(SHOPPING_LIST_PLAN, request)

    def estimate_cart(self, request: CartEstimateRequest) -> CartEstimateResponse:
        """Estimate the cost of a multi-seller cart."""
        return self.post(CART_ESTIMATE, request)

    def check_out(self, request: CheckoutRequest) -> CheckoutResponse:
        """Order a cart as a guest. Save the returned `access_token`: it is the only way to access the orders."""
        return self.post(CHECKOUT, request)

    def get_orders(self, access_token: str) -> CheckoutResponse:
        """Return the current state of the orders that `check_out` placed."""
        return self.get(CHECKOUT_ORDERS, access_token=access_token)

    def submit_order_event(self, access_token: str, request: OrderEventRequest) -> CheckoutResponse:
        """Act on an order from `check_out` as its buyer, for example to cancel it."""
        return self.post(ORDER_EVENT, request, access_token=access_token)

    def open_room(self, request: OpenRoomRequest) -> OpenRoomResponse:
        """Open a goal room (a private space to plan a project with sellers) as a guest.

        Save the returned `access_token`: it is the only way into the room.
        """
        return self.post(ROOM_OPEN, request)

    def get_room(self, access_token: str) -> RoomResponse:
        """Return a goal room (a private project-planning space) as its guest sees it."""
        return self.get(ROOM, access_token=access_token)

    def submit_room_action(self, access_token: str, request: RoomActionRequest) -> RoomActionResponse:
        """Perform an action as the guest of a goal room (a private project-planning space)."""
        return self.post(ROOM_ACTION, request, access_token=access_token)

    def list_rfqs(self) -> Iterator[RfqSchema]:
        """Yield members' requests for quotation, newest first."""
        return (rfq for page in self.iter_pages(RFQS) for rfq in page.rfqs)

    # Governance

    def list_proposals(self) -> Iterator[ProposalSchema]:
        """Yield the proposals put to the members' vote: active ones first, then newest first."""
        return (proposal for page in self.iter_pages(endpoints.PROPOSALS) for proposal in page.proposals)

    def get_proposal(self, proposal: str) -> ProposalDetailResponse:
        """Return a proposal with its ballots and comments."""
        return self.get(endpoints.PROPOSAL, id=proposal)

    # Export and change stream

    def export_listings(self, member: str = "") -> Iterator[schemas.ListingSchema]:
        """Yield all listings, or one member's. Resumes automatically after a lost connection."""
        # do not retry if the first request fails
        after = ""
        retries = _MAX_RETRIES
        while True:
            try:
                for line in self.iter_lines(
                    self.build_url(endpoints.EXPORT, schemas.ListingExportRequest(member=member, after=after))
                ):
                    listing = msgspec.json.decode(line, type=schemas.ListingSchema)
                    after = f"{listing.member}/{listing.sku}"
                    retries = 0
                    yield listing
                return
            except (*CONNECTION_ERRORS, NodeError) as error:
                retries = _wait_for_retry(retries, error)

    def stream_changes(self, after: str = "") -> Iterator[schemas.ChangeEventSchema]:
        """Yield the node's change events indefinitely. Resumes automatically after a lost connection."""
        retries = _MAX_RETRIES
        while True:
            try:
                for line in self.iter_lines(
                    self.build_url(endpoints.CHANGES, schemas.ChangeStreamRequest(after=after))
                ):
                    name, _, value = line.decode().partition(": ")
                    if name == "id":
                        after = value
                        retries = 0
                    if name == "data":
                        yield msgspec.json.decode(value, type=schemas.ChangeEventSchema)
            except (*CONNECTION_ERRORS, NodeError) as error:
                retries = _wait_for_retry(retries, error)
            else:
                retries = _wait_for_retry(retries, ConnectionError("the node closed the connection"))


def _wait_for_retry(retries: int, error: Exception) -> int:
    """Sleep before a retry and return the new retry count. Raises NodeError if retries ran out or cannot help."""
    if isinstance(error, NodeError) and (retries >= _MAX_RETRIES or error.status not in (429, 503)):
        raise error
    if retries >= _MAX_RETRIES:
        raise NodeError(
            "Lost the connection to the node: {reason}.", reason=error, status=503, code="unreachable"
        ) from error
    time.sleep(RETRY_DELAY_S)
    return retries + 1
