"""RPC operations for storefront sections and their items.

Another seller's listing can be added only with their license. Other nodes also hide unlicensed listings.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import Any

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.text import fold_name, slugify
from coopnode.modules.storefronts import operations, views
from coopnode.modules.storefronts import rpc_schemas as schemas
from coopnode.modules.storefronts.section_text import list_inline_products
from coopnode.modules.storefronts.views import StorefrontSection
from coopnode.node.catalog.member_names import resolve_current_member
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.own_records import omit_empty
from coopnode.node.state.rpc import mutation
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.catalog.records import SECTION
from coopnode.protocol.limits import MAX_KEY_BYTES
from coopnode.shop.cart.pricing_inputs import SellerTerms

MAX_SECTION_ITEMS = 64
UNLICENSED = "unlicensed"
"""Error code for a listing that the storefront has no license for."""
_HASH_KEY_CHARS = 12


def set_section(tx: Transaction, context: NodeContext, request: schemas.SetSection) -> schemas.SavedKey:
    """Create or update a storefront section, and add the products that its text newly links to."""
    operations.require_own_storefront(tx, context, request.storefront)
    related = request.related_listing
    if related and len(related) != 2:
        raise InvalidInputError("Specify a product by member and SKU.")
    if not slugify(request.name):
        raise InvalidInputError("The section name must contain letters or digits.")
    sections = views.load_sections(tx, context, context.member_id, request.storefront)
    existing = _find_by_name(sections, request.name)
    if request.section:
        existing = require_section(tx, context, request.storefront, request.section)
    record = {} if existing is None else dict(existing.record)
    updates = {
        "name": " ".join(request.name.split()),
        "text": request.text and request.text.strip(),
        "position": "" if request.position == -1 else request.position,
        "is_bundle": request.is_bundle,
    }
    record |= {field: value for field, value in updates.items() if value is not None}
    linked_before = list_inline_products("" if existing is None else existing.record.get("text", ""))
    for member, sku in list_inline_products(request.text or ""):
        seller = bytes.fromhex(member)
        items = record.get("items", [])
        if (member, sku) not in linked_before and [seller, sku] not in (item[:2] for item in items):
            record["items"] = _put_item(tx, context, items, [seller, sku, 1, ""])
    if related:
        seller = resolve_current_member(tx, context, related[0])
        sku = related[1]
        if [seller, sku] != record.get("related_listing"):
            _require_listing(tx, context, seller, sku)
        record |= {"related_listing": [seller, sku], "relation": request.relation or "accessory"}
    elif related is not None:
        record |= {"related_listing": None, "relation": None}
    key = _make_free_key(request.storefront, request.name, sections) if existing is None else existing.key
    return _save_section(tx, context, request.storefront, key, record)


def remove_section(tx: Transaction, context: NodeContext, request: schemas.RemoveSection) -> PublishResult:
    """Delete a section from a storefront."""
    key = require_section(tx, context, request.storefront, request.section).key
    own_records.publish_records(tx, context, [(SECTION, f"{request.storefront}/{key}".encode(), None)])
    return PublishResult(get_publication_status(tx, context))


def add_section_item(tx: Transaction, context: NodeContext, request: schemas.AddSectionItem) -> schemas.SavedKey:
    """Add a listing to a storefront section, or update it there.

    Raises InvalidInputError if its seller has not licensed it for this storefront.
    """
    section = require_section(tx, context, request.storefront, request.section)
    row = [resolve_current_member(tx, context, request.member), request.sku, request.quantity, request.note.strip()]
    items = _put_item(tx, context, section.items, row)
    return _save_section(tx, context, request.storefront, section.key, {**section.record, "items": items})


def _put_item(tx: Transaction, context: NodeContext, items: list[list[Any]], row: list[Any]) -> list[list[Any]]:
    require_license(tx, context, row[0], row[1])
    items = [row if item[:2] == row[:2] else item for item in items]  # keep its position
    items += [] if row in items else [row]
    if len(items) > MAX_SECTION_ITEMS:
        raise InvalidInputError(
            "A section can hold at most {limit} products. Create another section.", limit=MAX_SECTION_ITEMS
        )
    return items


def require_license(tx: Transaction, context: NodeContext, seller: bytes, sku: str) -> None:
    """Raise NotFoundError or InvalidInputError unless this member's storefronts may show a listing."""
    listing = _require_listing(tx, context, seller, sku)
    if SellerTerms(tx, context, seller).get_commission_bp(context.member_id, sku, listing) is None:
        raise InvalidInputError(
            "{name} has not licensed this product to you. Request a license first.",
            name=CatalogReader(tx, context).get_member_name(seller),
            code=UNLICENSED,
        )


def remove_section_item(tx: Transaction, context: NodeContext, request: schemas.RemoveSectionItem) -> schemas.SavedKey:
    """Remove a listing from a storefront section."""
    section = require_section(tx, context, request.storefront, request.section)
    # The seller may have left the co-op, in which case lookup by name fails.
    sellers = {item[0].hex(): item[0] for item in section.items if item[1] == request.sku}
    seller = sellers.get(request.member) or resolve_current_member(tx, context, request.member)
    items = [item for item in section.items if item[:2] != [seller, request.sku]]
    if len(items) == len(section.items):
        raise NotFoundError("This product is not in this section.")
    return _save_section(tx, context, request.storefront, section.key, {**section.record, "items": items})


def require_section(tx: Transaction, context: NodeContext, storefront_key: str, section: str) -> StorefrontSection:
    """Return a section of this member's storefront, given its key or name. Raises NotFoundError."""
    operations.require_own_storefront(tx, context, storefront_key)
    sections = views.load_sections(tx, context, context.member_id, storefront_key)
    by_key = {candidate.key: candidate for candidate in sections}
    existing = by_key.get(section) or _find_by_name(sections, section) or by_key.get(fold_name(section))
    if existing is None:
        raise NotFoundError("This storefront has no such section.")
    return existing


def _require_listing(tx: Transaction, context: NodeContext, seller: bytes, sku: str) -> ListingRecord:
    listing = SellerTerms(tx, context, seller).get_listing(sku)
    if listing is None:
        raise NotFoundError(
            "{seller} has no product with SKU '{sku}'.",
            seller=CatalogReader(tx, context).get_member_name(seller),
            sku=truncate_input(sku),
        )
    return listing


def _find_by_name(sections: list[StorefrontSection], name: str) -> StorefrontSection | None:
    return next((section for section in sections if fold_name(section.record["name"]) == fold_name(name)), None)


def _save_section(
    tx: Transaction, context: NodeContext, storefront_key: str, section_key: str, record: Mapping[str, Any]
) -> schemas.SavedKey:
    key = f"{storefront_key}/{section_key}".encode()
    own_records.publish_records(tx, context, [(SECTION, key, omit_empty(record))])
    return schemas.SavedKey(get_publication_status(tx, context), section_key)


def _make_free_key(storefront_key: str, name: str, sections: list[StorefrontSection]) -> str:
    """Return the key for a new section. A renamed section keeps its key, so that of the name may be in use."""
    used_keys = {section.key for section in sections}
    key = _make_key(storefront_key, name)
    number = 1
    while key in used_keys:
        number += 1
        key = _make_key(storefront_key, f"{name} {number}")
    return key


def _make_key(storefront_key: str, name: str) -> str:
    """Derive a storefront section's key from its name, using a short hash if the slug is too long."""
    slug = slugify(name)
    if len(f"{storefront_key}/{slug}".encode()) <= MAX_KEY_BYTES:
        return slug
    return hashlib.sha256(slug.encode()).hexdigest()[:_HASH_KEY_CHARS]


OPERATIONS = (
    mutation(schemas.SetSection, set_section),
    mutation(schemas.RemoveSection, remove_section),
    mutation(schemas.AddSectionItem, add_section_item),
    mutation(schemas.RemoveSectionItem, remove_section_item),
)
