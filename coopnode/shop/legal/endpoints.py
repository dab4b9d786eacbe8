"""The public HTTP endpoint for legal texts."""

from __future__ import annotations

from coopnode.node.server.api.endpoints import ApiEndpoint
from coopnode.shop.legal import schemas as legal_schemas

LEGAL_TEXTS = ApiEndpoint(
    "legal_texts",
    "/api/v1/members/{member}/legal",
    "Get a member's imprint, terms, privacy notice and withdrawal policy. Show them to the buyer before checkout.",
    legal_schemas.LegalTextsResponse,
    can_return_404=True,
)


ENDPOINTS = (LEGAL_TEXTS,)
