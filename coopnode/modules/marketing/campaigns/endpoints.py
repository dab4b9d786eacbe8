"""The public API endpoints for campaigns."""

from __future__ import annotations

from coopnode.modules.marketing.campaigns import schemas
from coopnode.node.server.api.endpoints import ApiEndpoint

CAMPAIGNS = ApiEndpoint(
    "campaigns", "/api/v1/campaigns", "List joint campaigns with their codes and offers.", schemas.CampaignListResponse
)
ENDPOINTS = (CAMPAIGNS,)
