"""API schemas for storefronts, where a member presents its own and other members' products."""

from __future__ import annotations

from typing import Annotated, Literal
from urllib.parse import quote

from coopnode.common.schemas import ApiResponse, HexHash, MemberId, describe_field
from coopnode.node.catalog.schemas import ListingSchema


class StorefrontSchema(ApiResponse, frozen=True, kw_only=True):
    """A storefront with its own name and branding."""

    member: Annotated[MemberId, describe_field("The member that runs the storefront.")]
    key: Annotated[str, describe_field("URL slug; orders refer to it in `via`.")]
    name: str
    text: str = ""
    color: Annotated[str, describe_field("Six-digit hex RGB color; empty for the default.")] = ""
    logo: Annotated[HexHash | None, describe_field("SHA-256 hash of the logo image.")] = None
    domain: Annotated[str, describe_field("The storefront's own domain name; empty if it has none.")] = ""
    embed_origins: Annotated[tuple[str, ...], describe_field("The sites that may embed the storefront.")] = ()

    @property
    def path(self) -> str:
        """The path of the storefront's page, which is the same on every node."""
        return f"/shop/{self.member}/{quote(self.key, safe='')}"


class StorefrontListResponse(ApiResponse, frozen=True, kw_only=True):
    """A member's storefronts."""

    storefronts: tuple[StorefrontSchema, ...]


class StorefrontItemSchema(ApiResponse, frozen=True, kw_only=True):
    """A storefront item with the seller's current price and stock."""

    listing: ListingSchema
    quantity: Annotated[int, describe_field("Quantity added to the cart at once.")]
    note: Annotated[str, describe_field("The storefront's note on the item.")]


class ListingRefSchema(ApiResponse, frozen=True, kw_only=True):
    """A reference to a listing by seller and SKU."""

    member: MemberId
    sku: str


class StorefrontSectionSchema(ApiResponse, frozen=True, kw_only=True):
    """A titled group of storefront items."""

    key: str
    name: str
    text: str
    is_bundle: Annotated[bool, describe_field("Whether the items are bought together as a bundle.")]
    relation: Annotated[
        Literal["", "accessory", "alternative"],
        describe_field("How the items relate to `related_listing`. Empty if there is none."),
    ]
    related_listing: ListingRefSchema | None
    items: tuple[StorefrontItemSchema, ...]


class StorefrontDetailResponse(StorefrontSchema, frozen=True, kw_only=True):
    """A storefront with its sections and items."""

    sections: tuple[StorefrontSectionSchema, ...]
