"""Read-only views of any member's storefront.

A storefront stores only references to listings. Prices, stock and permission to show a listing are read from the
seller's catalog each time, so a listing disappears once its seller revokes the license.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import cache
from typing import Any

from msgspec import Struct

from coopnode.common.errors import NotFoundError
from coopnode.common.i18n import Message
from coopnode.modules.storefronts.rpc_schemas import (
    HiddenItemView,
    HiddenReason,
    ListingT,
    StorefrontItemView,
    StorefrontSectionView,
)
from coopnode.modules.storefronts.schemas import ListingRefSchema, StorefrontSchema
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.visibility import load_visibility
from coopnode.node.p2p import remote_catalogs
from coopnode.node.runtime.https import addresses
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import SECTION, STOREFRONT
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.shop.cart.models import ShoppingCart
from coopnode.shop.cart.pricing_inputs import SellerTerms

DEFAULT_POSITION = 10**6 + 1
"""Sorts sections without a position last."""


class StorefrontSection(Struct, frozen=True):
    """A titled group of listings in a storefront, as its owner published it."""

    key: str
    """Without the storefront prefix."""
    record: Mapping[str, Any]

    @property
    def items(self) -> list[list[Any]]:
        """The section's listings, as (seller, SKU, quantity, note) rows."""
        return list(self.record.get("items", ()))


def get_storefront(tx: Transaction, context: NodeContext, member_id: bytes, key: str) -> StorefrontSchema:
    """Return a member's storefront. Raises NotFoundError."""
    encoded_key = key.encode(errors="replace")
    record = dict(_load_records(tx, context, member_id, STOREFRONT)).get(encoded_key)
    if record is None or not load_visibility(tx, context).shows_member(member_id):
        raise NotFoundError("Shop not found.")
    return _to_schema(tx, context, member_id, encoded_key, record)


def list_storefronts(tx: Transaction, context: NodeContext, member_id: bytes) -> tuple[StorefrontSchema, ...]:
    """Return a member's storefronts, or none if this site does not show the member."""
    if not load_visibility(tx, context).shows_member(member_id):
        return ()
    return tuple(
        _to_schema(tx, context, member_id, key, record)
        for key, record in _load_records(tx, context, member_id, STOREFRONT)
    )


def load_sections(tx: Transaction, context: NodeContext, member_id: bytes, key: str) -> list[StorefrontSection]:
    """Return a storefront's sections in display order."""
    sections = []
    for name, record in _load_records(tx, context, member_id, SECTION):
        storefront_key, slash, section_key = name.decode(errors="replace").rpartition("/")
        if slash and storefront_key == key:
            sections.append(StorefrontSection(section_key, record))
    return sorted(sections, key=lambda section: (section.record.get("position", DEFAULT_POSITION), section.key))


def resolve_sections(
    tx: Transaction,
    context: NodeContext,
    catalog: CatalogReader,
    storefront: StorefrontSchema,
    convert_listing: Callable[[ListingView], ListingT],
) -> list[StorefrontSectionView[ListingT]]:
    """Return a storefront's sections with the sellers' current listings, passed through *convert_listing*."""
    curator = bytes.fromhex(storefront.member)
    get_terms = cache(lambda seller: SellerTerms(tx, context, seller))

    def resolve(section: StorefrontSection) -> StorefrontSectionView[ListingT]:
        items = []
        hidden_items = []
        catalog.prefetch_listings((seller, sku) for seller, sku, *_ in section.items)
        for seller, sku, quantity, note in section.items:
            listing = catalog.get_listing(seller, sku)
            if listing is None:
                is_unreachable = remote_catalogs.is_unreachable(seller, sku)
                title = sku
                reason = HiddenReason.NOT_REPLICATED if is_unreachable else HiddenReason.DISCONTINUED
            elif (commission_bp := get_terms(seller).get_commission_bp(curator, sku, listing)) is None:
                title = listing["title"]
                reason = HiddenReason.UNLICENSED
            else:
                items.append(StorefrontItemView(convert_listing(listing), quantity, note, commission_bp))
                continue
            hidden_items.append(HiddenItemView(seller.hex(), catalog.get_member_name(seller), sku, title, reason))
        related = section.record.get("related_listing")
        return StorefrontSectionView(
            key=section.key,
            name=section.record["name"],
            text=section.record.get("text", ""),
            position=section.record.get("position"),
            is_bundle=section.record.get("is_bundle", False),
            relation=section.record.get("relation", ""),
            related_listing=None if related is None else ListingRefSchema(member=related[0].hex(), sku=related[1]),
            items=items,
            hidden_items=hidden_items,
        )

    def is_shown(section: StorefrontSection) -> bool:
        related = section.record.get("related_listing")
        return related is None or catalog.visibility.shows_stored(tx, *related)

    return list(map(resolve, filter(is_shown, load_sections(tx, context, curator, storefront.key))))


def list_revoked_items(
    tx: Transaction, context: NodeContext, catalog: CatalogReader, cart: ShoppingCart
) -> list[Message]:
    """Return a notice for each cart item that its storefront lists but may no longer offer. It can still be ordered."""
    notices = []
    keys = {item.key for item in cart.items}
    for seller, referral in cart.referrals.items():
        terms = SellerTerms(tx, context, seller)
        curator = referral.member_id
        try:
            storefront = get_storefront(tx, context, curator, referral.storefront)
        except NotFoundError:
            continue
        sections = load_sections(tx, context, curator, storefront.key)
        listed = {(seller, row[1]) for section in sections for row in section.items if row[0] == seller}
        for _, sku in sorted(listed & keys):
            listing = terms.get_listing(sku)
            if listing is not None and terms.get_commission_bp(curator, sku, listing) is None:
                notices.append(
                    Message(
                        "{storefront} no longer offers '{title}'. You can still order it directly from {seller} at "
                        "the price shown.",
                        storefront=storefront.name,
                        title=listing["title"],
                        seller=catalog.get_member_name(seller),
                    )
                )
    return notices


def _to_schema(
    tx: Transaction, context: NodeContext, member_id: bytes, key: bytes, record: Mapping[str, Any]
) -> StorefrontSchema:
    return StorefrontSchema(
        member=member_id.hex(),
        key=key.decode(errors="replace"),
        name=record["name"]
        if context.coop is None
        else context.get_trading_names(tx).screen_name(record["name"], member_id),
        text=record.get("text", ""),
        color=f"{record['color']:06x}" if "color" in record else "",
        logo=record["logo"].hex() if "logo" in record else None,
        domain=record.get("domain", ""),
        embed_origins=tuple(filter(addresses.is_origin, record.get("embed_origins", ()))),
    )


def _load_records(
    tx: Transaction, context: NodeContext, member_id: bytes, collection: str
) -> list[tuple[bytes, dict[str, Any]]]:
    """Return all (key, fields) pairs of one small collection in a member's catalog, sorted by key.

    For the local member, unpublished records are included.
    """
    if member_id == context.member_id:
        rows = own_records.get_own_records(tx, context, collection)
    else:
        rows = dict(tx.catalogs.list_bounded(StreamId(member_id, STREAM_PUBLIC), collection))
    parsed = ((key, records.try_decode_record(collection, key, value)) for key, value in sorted(rows.items()))
    return [(key, record) for key, record in parsed if record is not None]  # invalid records are ignored
