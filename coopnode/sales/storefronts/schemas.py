"""API schemas for storefronts, where a member presents its own and other members' products."""

from __future__ import annotations

from typing import Annotated, Literal

from coopnode.catalog.schemas import ListingSchema
from coopnode.common.schemas import ApiResponse, HexHash, MemberId, describe_field


class StorefrontSchema(ApiResponse, frozen=True, kw_only=True):
    """A storefront with its own name and branding."""

    member: Annotated[MemberId, describe_field("Who keeps it.")]
    key: Annotated[str, describe_field("The end of its address; orders name it in `via`.")]
    name: str
    text: str = ""
    colour: Annotated[str, describe_field("Red, green and blue in six hex digits; empty: none of its own.")] = ""
    logo: Annotated[HexHash | None, describe_field("SHA-256 of its picture.")] = None


class StorefrontListResponse(ApiResponse, frozen=True, kw_only=True):
    """A member's storefronts."""

    storefronts: tuple[StorefrontSchema, ...]


class StorefrontItemSchema(ApiResponse, frozen=True, kw_only=True):
    """A storefront item with the seller's current price and stock."""

    listing: ListingSchema
    packs: Annotated[int, describe_field("So many go into the basket at once.")]
    words: Annotated[str, describe_field("What the storefront says of it.")]


class ListingRefSchema(ApiResponse, frozen=True, kw_only=True):
    """A reference to a listing by seller and SKU."""

    member: MemberId
    sku: str


class StorefrontSectionSchema(ApiResponse, frozen=True, kw_only=True):
    """A titled group of storefront items."""

    key: str
    name: str
    text: str
    together: Annotated[bool, describe_field("Whether they belong together and are bought at once.")]
    goes: Annotated[
        Literal["", "with", "instead"], describe_field("How it belongs to the article `of`; empty: it does not.")
    ]
    of: ListingRefSchema | None
    articles: tuple[StorefrontItemSchema, ...]


class StorefrontDetailResponse(StorefrontSchema, frozen=True, kw_only=True):
    """A storefront with its sections and items."""

    sections: tuple[StorefrontSectionSchema, ...]
