"""What everyone can see of a campaign."""

from __future__ import annotations

from typing import Annotated, Literal

from coopnode.common.schemas import ApiResponse, describe_field
from coopnode.node.catalog.schemas import PriceSchema


class CampaignOfferSchema(ApiResponse, frozen=True, kw_only=True):
    """What the code gives at one shop: either `discount_bp` or an `amount`."""

    member: str
    member_name: str
    discount_bp: int
    amount: PriceSchema | None
    minimum: Annotated[PriceSchema | None, describe_field("The least value of the goods ordered from this shop.")]
    skus: Annotated[tuple[str, ...], describe_field("This shop's products that it applies to; empty for all.")]


class CampaignSchema(ApiResponse, frozen=True, kw_only=True):
    """A joint campaign."""

    id: str
    path: Annotated[str, describe_field("Its link on every site. Following it puts the code in the cart.")]
    title: str
    text: Annotated[str, describe_field("Markdown.")]
    image_path: Annotated[str, describe_field("Empty if it has no image.")]
    code: Annotated[str, describe_field("The `discount_code` for estimates and checkouts.")]
    first_day: str
    last_day: str
    phase: Literal["upcoming", "running", "ended"]
    is_featured: Annotated[bool, describe_field("Whether the members have voted it onto every home page.")]
    publisher_names: Annotated[tuple[str, ...], describe_field("The members who have started or joined it.")]
    offers: tuple[CampaignOfferSchema, ...]


class CampaignListResponse(ApiResponse, frozen=True, kw_only=True):
    """The running and upcoming campaigns with offers that this site's shop has joined or the members voted for."""

    campaigns: tuple[CampaignSchema, ...]
