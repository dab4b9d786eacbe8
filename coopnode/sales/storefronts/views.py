"""Read-only views of any member's storefront.

Sections only reference listings. License, price and stock are read from the sellers' records each time, so a revocation
takes effect everywhere with the seller's next update.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import NotFoundError
from coopnode.common.schemas import Json
from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import SECTION, STOREFRONT
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_KEY_BYTES, STREAM_PUBLIC
from coopnode.sales.cart.seller_terms import SellerTerms
from coopnode.sales.storefronts.operations import serialize_storefront
from coopnode.storage import Transaction

DEFAULT_POSITION = 10**6 + 1
"""Sorts sections without a position last."""
DISCONTINUED, UNLICENSED, NOT_REPLICATED = "gone", "unlicensed", "elsewhere"
"""Why an item is hidden: no longer offered, not licensed, or the seller's catalog is not on this node."""


@dataclass(frozen=True, slots=True)
class StorefrontSection:
    """A storefront section as published."""

    key: str
    """Without the storefront prefix."""
    record: Mapping[str, Any]

    @property
    def items(self) -> list[list[Any]]:
        """Rows of (member, SKU, quantity, note)."""
        return list(self.record.get("items", ()))

    @property
    def related_listing(self) -> tuple[bytes, str] | None:
        """The listing that the section relates to, if any."""
        return tuple(self.record["related_listing"]) if "related_listing" in self.record else None


def get_storefront(tx: Transaction, context: NodeContext, member_id: bytes, key: str) -> Json:
    """Return a member's storefront. Raises NotFoundError."""
    encoded_key = key.encode(errors="replace")
    record = (
        dict(_load_records(tx, context, member_id, STOREFRONT)).get(encoded_key)
        if 0 < len(encoded_key) <= MAX_KEY_BYTES
        else None
    )
    if record is None or not context.require_membership().roster.can_sell(member_id):
        raise NotFoundError("Shop not found.")
    return serialize_storefront(member_id, encoded_key, record)


def list_storefronts(tx: Transaction, context: NodeContext, member_id: bytes) -> list[Json]:
    """Return a member's storefronts."""
    return [
        serialize_storefront(member_id, key, record)
        for key, record in _load_records(tx, context, member_id, STOREFRONT)
    ]


def load_sections(tx: Transaction, context: NodeContext, member_id: bytes, key: str) -> list[StorefrontSection]:
    """Return a storefront's sections in display order."""
    sections = []
    for name, record in _load_records(tx, context, member_id, SECTION):
        storefront_key, slash, section_key = name.decode(errors="replace").rpartition("/")
        if slash and storefront_key == key:
            sections.append(StorefrontSection(section_key, record))
    return sorted(sections, key=lambda section: (section.record.get("position", DEFAULT_POSITION), section.key))


def serialize_sections(
    tx: Transaction,
    context: NodeContext,
    catalog: CatalogReader,
    member_id: bytes,
    sections: Iterable[StorefrontSection],
) -> list[Json]:
    """Return sections with their visible items, and the hidden ones under `missing`."""
    terms_by_seller: dict[bytes, SellerTerms] = {}
    return [_serialize_section(tx, context, catalog, member_id, section, terms_by_seller) for section in sections]


def _serialize_section(
    tx: Transaction,
    context: NodeContext,
    catalog: CatalogReader,
    curator: bytes,
    section: StorefrontSection,
    terms_by_seller: dict[bytes, SellerTerms],
) -> Json:
    items, missing = [], []
    for seller, sku, quantity, note in section.items:
        listing = catalog.get_listing(seller, sku)
        if seller not in terms_by_seller:
            terms_by_seller[seller] = SellerTerms(tx, context, seller)
        rate_bp = None if listing is None else terms_by_seller[seller].get_commission_bp(curator, sku, listing)
        if listing is None or rate_bp is None:
            reference = {"member": seller.hex(), "member_name": catalog.get_member_name(seller), "sku": sku}
            reason = UNLICENSED if listing else NOT_REPLICATED if catalog.is_remote(seller) else DISCONTINUED
            missing.append({**reference, "title": listing["title"] if listing else sku, "why": reason})
        else:
            items.append({**listing, "packs": quantity, "words": note, "commission_bp": rate_bp})
    related = section.related_listing
    return {
        "key": section.key,
        "name": section.record["name"],
        "text": section.record.get("text", ""),
        "position": section.record.get("position"),
        "together": section.record.get("is_bundle", False),
        "goes": section.record.get("relation", ""),
        "of": None if related is None else {"member": related[0].hex(), "sku": related[1]},
        "articles": items,
        "missing": missing,
    }


def _load_records(
    tx: Transaction, context: NodeContext, member_id: bytes, collection: str
) -> list[tuple[bytes, dict[str, Any]]]:
    """Return a member's records in a small collection, by key. Our own include unpublished ones."""
    if member_id == context.member_id:
        rows = own_records.get_own_records(tx, context, collection)
    else:
        rows = dict(tx.catalogs.iter_records(StreamId(member_id, STREAM_PUBLIC), collection))
    parsed = []
    for key, value in sorted(rows.items()):
        try:
            parsed.append((key, records.decode_record(collection, key, value)))
        except ProtocolError:
            continue  # invalid records are ignored
    return parsed
