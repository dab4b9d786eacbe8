"""The public API endpoints for shopping lists, shared by the server, the OpenAPI document and the client."""

from __future__ import annotations

from coopnode.modules.shopping import schemas
from coopnode.node.server.api.endpoints import ApiEndpoint

SHOPPING_LIST_MATCH = ApiEndpoint(
    "list_match",
    "/api/v1/shopping-lists/match",
    "Find sellers for a shopping list.",
    schemas.ListMatchResponse,
    body_type=schemas.ListMatchRequest,
)
SHOPPING_LIST_PLAN = ApiEndpoint(
    "list_plan",
    "/api/v1/shopping-lists/plan",
    "Plan a trip for a shopping list.",
    schemas.TripPlanResponse,
    body_type=schemas.TripPlanRequest,
)
ENDPOINTS = (SHOPPING_LIST_MATCH, SHOPPING_LIST_PLAN)
