"""RPC operations for storefront sections and their items.

Unlicensed listings cannot be added. Every node also hides them, so bypassing this check gains nothing.
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from typing import Any

from coopnode.catalog import member_names, publication_status
from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.schemas import Json
from coopnode.common.text import slugify
from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation
from coopnode.protocol.catalog.records import SECTION
from coopnode.protocol.limits import MAX_KEY_BYTES
from coopnode.sales.cart.seller_terms import SellerTerms
from coopnode.sales.storefronts import operations, views
from coopnode.sales.storefronts.views import StorefrontSection
from coopnode.storage import Transaction

MAX_SECTION_ITEMS = 64
UNLICENSED = "unlicensed"
"""Problem code for a listing that the storefront has no license for."""
_HASH_KEY_CHARS = 12


def list_sections(tx: Transaction, context: NodeContext, *, front: str) -> tuple[Json, PostCommit]:
    """Return a storefront's sections, including hidden items and why they are hidden."""
    operations.require_own_storefront(tx, context, front)
    sections = views.load_sections(tx, context, context.member_id, front)
    return {
        "front": views.get_storefront(tx, context, context.member_id, front),
        "sections": views.serialize_sections(tx, context, CatalogReader(tx, context), context.member_id, sections),
    }, PostCommit()


def set_section(
    tx: Transaction,
    context: NodeContext,
    *,
    front: str,
    name: str,
    section: str = "",
    text: str | None = None,
    position: int | None = None,
    together: bool | None = None,
    goes: str = "",
    of: Sequence[str] | None = None,
) -> tuple[Json, PostCommit]:
    """Create a section, or update the one named *section* or *name*.

    *of* is a related listing as (member, SKU) and *goes* is the relation. None leaves a field unchanged; an empty text,
    a negative position or an empty *of* clears it.
    """
    operations.require_own_storefront(tx, context, front)
    if of and len(of) != 2:
        raise InvalidInputError("Specify a product by member and SKU.")
    if not slugify(name):
        raise InvalidInputError("The section name must contain letters or digits.")
    existing = _find_section(tx, context, front, section or name)
    if section and existing is None:
        raise NotFoundError("This storefront has no such section.")
    record: dict[str, Any] = {} if existing is None else dict(existing.record)
    related = [resolve_member(tx, context, of[0]), of[1]] if of else of
    if related and related != record.get("related_listing"):
        _require_listing(tx, context, *related)
    updates = {
        "name": " ".join(name.split()),
        "text": text and text.strip(),
        "position": position,
        "is_bundle": together,
        "related_listing": related,
        "relation": None if of is None else of and (goes or "accessory"),
    }
    record |= {field: value for field, value in updates.items() if value is not None}
    record = {field: value for field, value in record.items() if value is not False and value not in ("", [], (), -1)}
    key = _make_key(front, name) if existing is None else existing.key
    return _save_section(tx, context, front, StorefrontSection(key, record))


def remove_section(tx: Transaction, context: NodeContext, *, front: str, section: str) -> tuple[Json, PostCommit]:
    """Delete a section from a storefront."""
    key = require_section(tx, context, front, section).key
    post_commit = own_records.publish_records(tx, context, [(SECTION, f"{front}/{key}".encode(), None)])
    return publication_status.legacy_publication_status(tx, context), post_commit


def add_section_item(
    tx: Transaction,
    context: NodeContext,
    *,
    front: str,
    section: str,
    member: str,
    sku: str,
    packs: int = 1,
    text: str = "",
) -> tuple[Json, PostCommit]:
    """Add a listing to a section, or update its entry. Raises InvalidInputError if it is unlicensed."""
    existing, seller = require_section(tx, context, front, section), resolve_member(tx, context, member)
    listing, name = _require_listing(tx, context, seller, sku), CatalogReader(tx, context).get_member_name(seller)
    if SellerTerms(tx, context, seller).get_commission_bp(context.member_id, sku, listing) is None:
        raise InvalidInputError(
            "{name} has not licensed this product to you. Request a license first.", name=name, code=UNLICENSED
        )
    row = [seller, sku, packs, text.strip()]
    items = [row if item[:2] == row[:2] else item for item in existing.items]  # keep its position
    items += [] if row in items else [row]
    if len(items) > MAX_SECTION_ITEMS:
        raise InvalidInputError(
            "A section can hold at most {limit} products. Create another section.", limit=MAX_SECTION_ITEMS
        )
    return _save_section(tx, context, front, StorefrontSection(existing.key, {**existing.record, "items": items}))


def remove_section_item(
    tx: Transaction, context: NodeContext, *, front: str, section: str, member: str, sku: str
) -> tuple[Json, PostCommit]:
    """Remove a listing from a section."""
    existing = require_section(tx, context, front, section)
    sellers = {item[0] for item in existing.items if item[1] == sku}
    # The seller may have left the co-op, in which case lookup by name fails.
    seller = next((candidate for candidate in sellers if candidate.hex() == member), None) or resolve_member(
        tx, context, member
    )
    items = [item for item in existing.items if item[:2] != [seller, sku]]
    if len(items) == len(existing.items):
        raise NotFoundError("This product is not in this section.")
    record = {name: value for name, value in existing.record.items() if name != "items"}
    return _save_section(
        tx, context, front, StorefrontSection(existing.key, record | ({"items": items} if items else {}))
    )


def resolve_member(tx: Transaction, context: NodeContext, text: str) -> bytes:
    """Resolve a name or ID prefix to a member ID. Raises NotFoundError or InvalidInputError."""
    catalog, roster = CatalogReader(tx, context), context.require_membership().roster
    return member_names.resolve_member(
        text, [(member_id, catalog.get_member_name(member_id)) for member_id in roster.current], "coopnode coop roster"
    )


def require_section(tx: Transaction, context: NodeContext, storefront_key: str, section: str) -> StorefrontSection:
    """Return a section by name or key. Raises NotFoundError."""
    operations.require_own_storefront(tx, context, storefront_key)
    existing = _find_section(tx, context, storefront_key, section)
    if existing is None:
        raise NotFoundError("This storefront has no such section.")
    return existing


def _require_listing(tx: Transaction, context: NodeContext, seller: bytes, sku: str) -> Json:
    listing = SellerTerms(tx, context, seller).get_listing(sku)
    if listing is None:
        raise NotFoundError(
            "{seller} has no product with SKU '{sku}'.",
            seller=CatalogReader(tx, context).get_member_name(seller),
            sku=truncate_input(sku),
        )
    return listing


def _find_section(tx: Transaction, context: NodeContext, storefront_key: str, section: str) -> StorefrontSection | None:
    sections = views.load_sections(tx, context, context.member_id, storefront_key)
    needle = " ".join(section.split()).casefold()
    return next(
        (candidate for candidate in sections if needle in (candidate.key, candidate.record["name"].casefold())), None
    )


def _save_section(
    tx: Transaction, context: NodeContext, storefront_key: str, section: StorefrontSection
) -> tuple[Json, PostCommit]:
    post_commit = own_records.publish_records(
        tx, context, [(SECTION, f"{storefront_key}/{section.key}".encode(), dict(section.record))]
    )
    return {"section": section.key, **publication_status.legacy_publication_status(tx, context)}, post_commit


def _make_key(storefront_key: str, name: str) -> str:
    """Derive a section key from its name, using a short hash if the slug is too long."""
    slug = slugify(name)
    if len(f"{storefront_key}/{slug}".encode()) <= MAX_KEY_BYTES:
        return slug
    return hashlib.sha256(slug.encode()).hexdigest()[:_HASH_KEY_CHARS]


OPERATIONS = (
    LegacyOperation("section.list", list_sections, is_read_only=True),
    LegacyOperation("section.set", set_section),
    LegacyOperation("section.remove", remove_section),
    LegacyOperation("section.put", add_section_item),
    LegacyOperation("section.take", remove_section_item),
)
