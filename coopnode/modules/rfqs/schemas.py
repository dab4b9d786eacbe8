"""The API responses for posted requests for quotation."""

from __future__ import annotations

from typing import Annotated

from coopnode.common.schemas import AgeSeconds, ApiResponse, MemberId, PaginatedResponse, TimestampMs, describe_field
from coopnode.node.catalog.schemas import PriceSchema


class RfqSchema(ApiResponse, frozen=True, kw_only=True):
    """A request for quotation, posted by a member for itself or for a buyer."""

    member: MemberId
    member_name: str
    key: Annotated[str, describe_field("Unique per member.")]
    title: str
    description: str
    amount: Annotated[str, describe_field("Formatted for display: 200 kg. Empty if unspecified.")]
    updated_at_ms: TimestampMs
    age_s: AgeSeconds
    expires_at_ms: Annotated[int | None, describe_field("Expiry time.")]
    kind: Annotated[str, describe_field("help: requests help. offer: offers help. Empty: goods or services.")]
    purpose: Annotated[str, describe_field("Intended use.")]
    location: str
    budget: Annotated[PriceSchema | None, describe_field("Total budget.")]


class RfqListResponse(PaginatedResponse, frozen=True, kw_only=True):
    """Requests for quotation, newest first."""

    rfqs: tuple[RfqSchema, ...]
