"""What the product page and the API show about a product besides its offers."""

from __future__ import annotations

from collections.abc import Sequence

from coopnode.node.catalog import product_identity, product_matching
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.search.documents import hash_listing
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.storage import Transaction


def load_variants(
    search_service: SearchService, tx: Transaction, catalog: CatalogReader, listing: ListingView
) -> list[ListingView]:
    """Return all variants of a listing including itself, or nothing if it is the only one."""
    member_id = bytes.fromhex(listing["member"])
    skus = sorted({listing["sku"], *search_service.list_variants(tx, member_id, listing)})
    if len(skus) < 2:
        return []
    catalog.prefetch_listings((member_id, sku) for sku in skus)
    family = [variant for sku in skus if (variant := catalog.get_listing(member_id, sku)) is not None]
    return family if len(family) > 1 else []


def select_featured_offer(reference: ListingView, offers: Sequence[ListingView]) -> ListingView:
    """Return the first of *offers* that is evidently the product which the *reference* offer's title names.

    A shared code is not enough, because any seller can copy it onto something else.
    """
    profile = product_matching.build_profile(reference)
    profiles = ((offer, product_matching.build_profile(offer)) for offer in offers)
    return next((offer for offer, other in profiles if product_matching.is_worded_alike(profile, other)), reference)


def get_product_id(listing: ListingView) -> int:
    """Return the product ID under which the search index has a listing."""
    return next(filter(None, product_identity.compute_fingerprints(listing)), 0) or hash_listing(
        bytes.fromhex(listing["member"]), listing["sku"].encode()
    )
