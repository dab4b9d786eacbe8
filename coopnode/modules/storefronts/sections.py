"""RPC operations for storefront sections and their items.

Another seller's listing can be added only with their license. Other nodes also hide unlicensed listings.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from html import escape
from typing import Any
from urllib.parse import urlencode

from coopnode.catalog.member_names import resolve_current_member
from coopnode.catalog.publication_status import get_publication_status
from coopnode.catalog.queries import CatalogReader
from coopnode.catalog.rpc_schemas import PublishResult
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.text import slugify
from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.core.own_records import omit_empty
from coopnode.core.rpc import mutation, query
from coopnode.modules.storefronts import operations, views
from coopnode.modules.storefronts import rpc_schemas as schemas
from coopnode.modules.storefronts.schemas import StorefrontSchema
from coopnode.modules.storefronts.views import StorefrontSection
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.catalog.records import SECTION
from coopnode.protocol.limits import MAX_KEY_BYTES
from coopnode.sales.cart.pricing_inputs import SellerTerms
from coopnode.storage import Transaction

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
    existing = _find_section(tx, context, request.storefront, request.section or request.name)
    if request.section and existing is None:
        raise NotFoundError("This storefront has no such section.")
    record = {} if existing is None else dict(existing.record)
    updates = {
        "name": " ".join(request.name.split()),
        "text": request.text and request.text.strip(),
        "position": "" if request.position == -1 else request.position,
        "is_bundle": request.is_bundle,
    }
    record |= {field: value for field, value in updates.items() if value is not None}
    linked_before = views.list_inline_products("" if existing is None else existing.record.get("text", ""))
    for member, sku in views.list_inline_products(request.text or ""):
        seller, items = bytes.fromhex(member), record.get("items", [])
        if (member, sku) not in linked_before and [seller, sku] not in (item[:2] for item in items):
            record["items"] = _put_item(tx, context, items, [seller, sku, 1, ""])
    if related:
        seller, sku = resolve_current_member(tx, context, related[0]), related[1]
        if [seller, sku] != record.get("related_listing"):
            _require_listing(tx, context, seller, sku)
        record |= {"related_listing": [seller, sku], "relation": request.relation or "accessory"}
    elif related is not None:
        record |= {"related_listing": None, "relation": None}
    key = _make_key(request.storefront, request.name) if existing is None else existing.key
    return _save_section(tx, context, request.storefront, key, record)


def remove_section(tx: Transaction, context: NodeContext, request: schemas.RemoveSection) -> PublishResult:
    """Delete a section from a storefront."""
    key = _require_section(tx, context, request.storefront, request.section).key
    own_records.publish_records(tx, context, [(SECTION, f"{request.storefront}/{key}".encode(), None)])
    return PublishResult(get_publication_status(tx, context))


def add_section_item(tx: Transaction, context: NodeContext, request: schemas.AddSectionItem) -> schemas.SavedKey:
    """Add a listing to a storefront section, or update it there.

    Raises InvalidInputError if its seller has not licensed it for this storefront.
    """
    section = _require_section(tx, context, request.storefront, request.section)
    row = [resolve_current_member(tx, context, request.member), request.sku, request.quantity, request.note.strip()]
    items = _put_item(tx, context, section.items, row)
    return _save_section(tx, context, request.storefront, section.key, {**section.record, "items": items})


def _put_item(tx: Transaction, context: NodeContext, items: list[list[Any]], row: list[Any]) -> list[list[Any]]:
    _require_license(tx, context, row[0], row[1])
    items = [row if item[:2] == row[:2] else item for item in items]  # keep its position
    items += [] if row in items else [row]
    if len(items) > MAX_SECTION_ITEMS:
        raise InvalidInputError(
            "A section can hold at most {limit} products. Create another section.", limit=MAX_SECTION_ITEMS
        )
    return items


def _require_license(tx: Transaction, context: NodeContext, seller: bytes, sku: str) -> None:
    listing = _require_listing(tx, context, seller, sku)
    if SellerTerms(tx, context, seller).get_commission_bp(context.member_id, sku, listing) is None:
        raise InvalidInputError(
            "{name} has not licensed this product to you. Request a license first.",
            name=CatalogReader(tx, context).get_member_name(seller),
            code=UNLICENSED,
        )


def get_embed_snippet(tx: Transaction, context: NodeContext, request: schemas.GetEmbedSnippet) -> schemas.EmbedSnippet:
    """Return the HTML that embeds a storefront, a section or a product. Raises NotFoundError or InvalidInputError."""
    operations.require_own_storefront(tx, context, request.storefront)
    storefront, product = views.get_storefront(tx, context, context.member_id, request.storefront), ""
    section = request.section and _require_section(tx, context, storefront.key, request.section).key
    if request.product:
        if len(request.product) != 2:
            raise InvalidInputError("Specify a product by member and SKU.")
        seller, sku = resolve_current_member(tx, context, request.product[0]), request.product[1]
        _require_license(tx, context, seller, sku)
        product = f"{seller.hex()}:{sku}"
    site_url = context.config.public_url.rstrip("/") or request.site_url
    if not site_url:
        raise InvalidInputError("Your site has no public address yet. Set one in the settings first.")
    html = build_snippet(site_url, storefront, section=section, product=product)
    return schemas.EmbedSnippet(html, list(storefront.embed_origins))


def remove_section_item(tx: Transaction, context: NodeContext, request: schemas.RemoveSectionItem) -> schemas.SavedKey:
    """Remove a listing from a storefront section."""
    section = _require_section(tx, context, request.storefront, request.section)
    # The seller may have left the co-op, in which case lookup by name fails.
    sellers = {item[0].hex(): item[0] for item in section.items if item[1] == request.sku}
    seller = sellers.get(request.member) or resolve_current_member(tx, context, request.member)
    items = [item for item in section.items if item[:2] != [seller, request.sku]]
    if len(items) == len(section.items):
        raise NotFoundError("This product is not in this section.")
    return _save_section(tx, context, request.storefront, section.key, {**section.record, "items": items})


def _require_section(tx: Transaction, context: NodeContext, storefront_key: str, section: str) -> StorefrontSection:
    """Return a storefront section by name or key. Raises NotFoundError."""
    operations.require_own_storefront(tx, context, storefront_key)
    existing = _find_section(tx, context, storefront_key, section)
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


def _find_section(tx: Transaction, context: NodeContext, storefront_key: str, section: str) -> StorefrontSection | None:
    sections = views.load_sections(tx, context, context.member_id, storefront_key)
    needle = " ".join(section.split()).casefold()
    return next(
        (candidate for candidate in sections if needle in (candidate.key, candidate.record["name"].casefold())), None
    )


def _save_section(
    tx: Transaction, context: NodeContext, storefront_key: str, section_key: str, record: Mapping[str, Any]
) -> schemas.SavedKey:
    key = f"{storefront_key}/{section_key}".encode()
    own_records.publish_records(tx, context, [(SECTION, key, omit_empty(record))])
    return schemas.SavedKey(get_publication_status(tx, context), section_key)


def _make_key(storefront_key: str, name: str) -> str:
    """Derive a storefront section's key from its name, using a short hash if the slug is too long."""
    slug = slugify(name)
    if len(f"{storefront_key}/{slug}".encode()) <= MAX_KEY_BYTES:
        return slug
    return hashlib.sha256(slug.encode()).hexdigest()[:_HASH_KEY_CHARS]


# The HTML snippet that shows a product, a section or a whole storefront on another site.

PRODUCT_HEIGHT_PX, COLLECTION_HEIGHT_PX = 260, 640
"""The frame's height on sites that remove the script, which otherwise fits it to its content."""


def build_snippet(site_url: str, storefront: StorefrontSchema, *, section: str = "", product: str = "") -> str:
    """Return the snippet for a section's key, for a product given as "member:sku", or else for the storefront.

    It points to *site_url* even if the storefront has a domain, so that it outlives a change of domain.
    """
    query = urlencode({name: value for name, value in (("section", section), ("product", product)) if value})
    url = f"{site_url}{storefront.path}/embed{'?' if query else ''}{query}"
    return (
        f'<iframe src="{escape(url)}" title="{escape(storefront.name)}" width="100%" '
        f'height="{PRODUCT_HEIGHT_PX if product else COLLECTION_HEIGHT_PX}" frameborder="0" loading="lazy" '
        f'referrerpolicy="origin"></iframe><script async src="{escape(site_url)}/static/embed.js"></script>'
    )


OPERATIONS = (
    query(schemas.GetEmbedSnippet, get_embed_snippet),
    mutation(schemas.SetSection, set_section),
    mutation(schemas.RemoveSection, remove_section),
    mutation(schemas.AddSectionItem, add_section_item),
    mutation(schemas.RemoveSectionItem, remove_section_item),
)
