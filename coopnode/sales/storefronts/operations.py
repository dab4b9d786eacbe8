"""RPC operations for managing this member's storefronts."""

from __future__ import annotations

import re

from msgspec import convert

from coopnode.catalog.publication_status import get_publication_status
from coopnode.catalog.queries import CatalogReader
from coopnode.catalog.rpc_schemas import PublishResult
from coopnode.catalog.schemas import ListingSchema
from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.text import slugify
from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.core.own_records import omit_empty
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import mutation, query
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import SECTION, STOREFRONT
from coopnode.sales.storefronts import views
from coopnode.sales.storefronts.rpc_schemas import (
    GetStorefront,
    ListStorefronts,
    RemoveStorefront,
    SavedKey,
    SetStorefront,
    StorefrontView,
)
from coopnode.sales.storefronts.schemas import StorefrontListResponse
from coopnode.storage import Transaction

_HEX_COLOR = re.compile(r"#?([0-9a-fA-F]{6})")


def set_storefront(tx: Transaction, context: NodeContext, request: SetStorefront) -> tuple[SavedKey, PostCommit]:
    """Create or update a storefront."""
    slug = request.storefront.strip() or slugify(request.name)
    if not slug or slug != slugify(slug):
        raise InvalidInputError(
            "The storefront name must contain letters or digits, because its URL is derived from it."
        )
    context.check_name(tx, request.name)
    existing = own_records.get_own_record(tx, context, STOREFRONT, slug.encode())
    record = {} if existing is None else records.decode_record(STOREFRONT, slug.encode(), existing)
    updates = {
        "name": request.name.strip(),
        "text": request.text and request.text.strip(),
        "color": request.color and parse_color(request.color),
        "logo": request.logo,
    }
    record |= {field: value for field, value in updates.items() if value is not None}
    post_commit = own_records.publish_records(tx, context, [(STOREFRONT, slug.encode(), omit_empty(record))])
    return SavedKey(get_publication_status(tx, context), slug), post_commit


def remove_storefront(
    tx: Transaction, context: NodeContext, request: RemoveStorefront
) -> tuple[PublishResult, PostCommit]:
    """Delete a storefront and its sections. The listings are not affected."""
    key = request.storefront
    require_own_storefront(tx, context, key)
    deletions = [
        (SECTION, section_key, None)
        for section_key in own_records.get_own_records(tx, context, SECTION)
        if section_key.startswith(f"{key}/".encode())
    ]
    post_commit = own_records.publish_records(tx, context, [(STOREFRONT, key.encode(), None), *deletions])
    return PublishResult(get_publication_status(tx, context)), post_commit


def list_storefronts(tx: Transaction, context: NodeContext, request: ListStorefronts) -> StorefrontListResponse:
    """List this member's storefronts."""
    return StorefrontListResponse(storefronts=views.list_storefronts(tx, context, context.member_id))


def get_storefront(tx: Transaction, context: NodeContext, request: GetStorefront) -> StorefrontView:
    """Return a storefront's sections, including hidden items and why they are hidden."""
    require_own_storefront(tx, context, request.storefront)
    storefront = views.get_storefront(tx, context, context.member_id, request.storefront)
    sections = views.resolve_sections(
        tx, context, CatalogReader(tx, context), storefront, lambda listing: convert(listing, ListingSchema)
    )
    return StorefrontView(storefront, sections)


def require_own_storefront(tx: Transaction, context: NodeContext, key: str) -> None:
    """Raise NotFoundError if this member has no such storefront."""
    if not key or own_records.get_own_record(tx, context, STOREFRONT, key.encode(errors="replace")) is None:
        raise NotFoundError("Storefront not found.")


def parse_color(text: str) -> int:
    """Parse a hex color such as #12654a. Raises InvalidInputError."""
    match = _HEX_COLOR.fullmatch(text.strip())
    if match is None:
        raise InvalidInputError("Enter the color as # followed by six hex digits, such as #12654a.")
    return int(match[1], 16)


OPERATIONS = (
    mutation(SetStorefront, set_storefront),
    mutation(RemoveStorefront, remove_storefront),
    query(ListStorefronts, list_storefronts),
    query(GetStorefront, get_storefront),
)
