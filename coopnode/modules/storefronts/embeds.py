"""The HTML snippet that shows a product, a section or a whole storefront on another site."""

from __future__ import annotations

from html import escape
from urllib.parse import urlencode

from coopnode.modules.storefronts.schemas import StorefrontSchema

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
