"""The HTML snippet that shows a product, a section or a whole storefront on another site."""

from __future__ import annotations

from html import escape
from urllib.parse import urlencode

from coopnode.common.errors import InvalidInputError
from coopnode.modules.storefronts import operations, sections, views
from coopnode.modules.storefronts import rpc_schemas as schemas
from coopnode.modules.storefronts.schemas import StorefrontSchema
from coopnode.node.catalog.member_names import resolve_current_member
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import query
from coopnode.node.storage import Transaction

# The frame's height on sites that remove the script, which otherwise fits it to its content.
PRODUCT_HEIGHT_PX = 260
COLLECTION_HEIGHT_PX = 640


def get_embed_snippet(tx: Transaction, context: NodeContext, request: schemas.GetEmbedSnippet) -> schemas.EmbedSnippet:
    """Return the HTML that embeds a storefront, a section or a product. Raises NotFoundError or InvalidInputError."""
    operations.require_own_storefront(tx, context, request.storefront)
    storefront = views.get_storefront(tx, context, context.member_id, request.storefront)
    product = ""
    section = request.section and sections.require_section(tx, context, storefront.key, request.section).key
    if request.product:
        if len(request.product) != 2:
            raise InvalidInputError("Specify a product by member and SKU.")
        seller = resolve_current_member(tx, context, request.product[0])
        sku = request.product[1]
        sections.require_license(tx, context, seller, sku)
        product = f"{seller.hex()}:{sku}"
    site_url = context.config.public_url.rstrip("/") or request.site_url
    if not site_url:
        raise InvalidInputError("Your site has no public address yet. Set one in the settings first.")
    html = _build_snippet(site_url, storefront, section=section, product=product)
    return schemas.EmbedSnippet(html, list(storefront.embed_origins))


def _build_snippet(site_url: str, storefront: StorefrontSchema, *, section: str = "", product: str = "") -> str:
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


OPERATIONS = (query(schemas.GetEmbedSnippet, get_embed_snippet),)
