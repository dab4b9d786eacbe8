"""The public API endpoint for requests for quotation."""

from __future__ import annotations

from coopnode.common.schemas import PaginationRequest
from coopnode.modules.rfqs.schemas import RfqListResponse
from coopnode.node.server.api.endpoints import ApiEndpoint

RFQS = ApiEndpoint("rfqs", "/api/v1/rfqs", "List requests for quotation.", RfqListResponse, PaginationRequest)
ENDPOINTS = (RFQS,)
