"""The public API endpoints for storefronts, shared by the server, the OpenAPI document and the client."""

from __future__ import annotations

from coopnode.modules.storefronts import schemas
from coopnode.node.server.api.endpoints import ApiEndpoint

STOREFRONTS = ApiEndpoint(
    "storefronts",
    "/api/v1/storefronts/{member}",
    "List a member's storefronts.",
    schemas.StorefrontListResponse,
    can_return_404=True,
)
STOREFRONT = ApiEndpoint(
    "storefront",
    "/api/v1/storefronts/{member}/{storefront}",
    "Get a storefront with its sections and items.",
    schemas.StorefrontDetailResponse,
    can_return_404=True,
)
ENDPOINTS = (STOREFRONTS, STOREFRONT)
