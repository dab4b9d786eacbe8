"""Python client for a node's public HTTP API, with its request and response types.

Needs no API key and no extra dependencies.

    from coopnode.client import ApiClient, ProductSearchRequest

    client = ApiClient("http://127.0.0.1:8420")
    for product in client.search_products(ProductSearchRequest(q="hammer", price_to=2000)):
        print(product.listing.title, product.offers)

Sellers manage their own products and orders with `coopnode.client.admin.AdminClient` and a token.
"""

from coopnode.client.client import ApiClient
from coopnode.modules.goal_rooms.schemas import (
    OpenRoomRequest,
    OpenRoomResponse,
    RoomActionRequest,
    RoomActionResponse,
    RoomResponse,
)
from coopnode.modules.shopping.schemas import ListMatchRequest, ListMatchResponse, TripPlanRequest, TripPlanResponse
from coopnode.modules.storefronts.schemas import StorefrontDetailResponse, StorefrontSchema
from coopnode.node.catalog.product_api_schemas import (
    OfferFilterRequest,
    OfferSchema,
    ProductOffersResponse,
    ProductSchema,
    ProductSearchRequest,
)
from coopnode.node.catalog.schemas import (
    ChangeEventSchema,
    ListingSchema,
    ListingSearchRequest,
    MemberSchema,
    NodeStatusResponse,
)
from coopnode.node.governance.schemas import ProposalDetailResponse, ProposalSchema
from coopnode.shop.schemas import (
    CartEstimateRequest,
    CartEstimateResponse,
    CartItemInput,
    CheckoutRequest,
    CheckoutResponse,
    CustomerInput,
    MoneyInput,
    OrderEventRequest,
    PostalAddress,
    SellerOrderInput,
)

__all__ = [
    "ApiClient",
    "CartEstimateRequest",
    "CartEstimateResponse",
    "CartItemInput",
    "ChangeEventSchema",
    "CheckoutRequest",
    "CheckoutResponse",
    "CustomerInput",
    "ListMatchRequest",
    "ListMatchResponse",
    "ListingSchema",
    "ListingSearchRequest",
    "MemberSchema",
    "MoneyInput",
    "NodeStatusResponse",
    "OfferFilterRequest",
    "OfferSchema",
    "OpenRoomRequest",
    "OpenRoomResponse",
    "OrderEventRequest",
    "PostalAddress",
    "ProductOffersResponse",
    "ProductSchema",
    "ProductSearchRequest",
    "ProposalDetailResponse",
    "ProposalSchema",
    "RoomActionRequest",
    "RoomActionResponse",
    "RoomResponse",
    "SellerOrderInput",
    "StorefrontDetailResponse",
    "StorefrontSchema",
    "TripPlanRequest",
    "TripPlanResponse",
]
