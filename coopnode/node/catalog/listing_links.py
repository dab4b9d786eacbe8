"""The addresses of a listing's page, images, seller and proof on this site."""

from __future__ import annotations

import re
from urllib.parse import quote

from coopnode.common import image_processing
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import ListingLinks

_UNRESERVED = re.compile(r"[A-Za-z0-9._~-]+")


def get_listing_path(listing: ListingView) -> str:
    """Return the path of a listing's page."""
    segment = listing["sku"]
    if segment in (".", ".."):  # these are dot segments in a URL path
        segment = f"?sku={segment}"
    elif not _UNRESERVED.fullmatch(segment):  # Most SKUs need no quoting, which is slow.
        segment = quote(segment, safe="")
    return f"/listing/{listing['member']}/{segment}"


def get_image_path(listing: ListingView, size: str = "small", index: int = 0) -> str:
    """Return the versioned local URL of one of a listing's images, or "" if it has none."""
    if not image_processing.get_image_source(listing, index):
        return ""
    path = get_listing_path(listing).replace("/listing/", "/image/", 1)
    query = f"size={size}&v={image_processing.get_image_version(listing, index)}" + (f"&n={index}" if index else "")
    return f"{path}{'&' if '?' in path else '?'}{query}"


def add_links(catalog: CatalogReader, listing: ListingView) -> ListingView:
    """Return a copy of a listing with its addresses, as the API shows it."""
    page = get_listing_path(listing)
    images: tuple[str, ...] = ()
    if catalog.shows_images and ("images" in listing or "image_urls" in listing):
        count = len(image_processing.list_image_sources(listing))
        images = tuple(get_image_path(listing, "large", index) for index in range(count))
    seller = f"/api/v1/members/{listing['member']}"
    return listing | {"links": ListingLinks(page=page, images=images, seller=seller, proof=f"/api/v1/proof{page}")}
