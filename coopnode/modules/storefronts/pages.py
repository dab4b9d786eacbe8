"""Storefront pages: a member's shop under its own branding.

A storefront shows the member's listings and licensed listings of others, at their usual prices and stock. Items added
to the cart record the referring storefront. Every node serves every member's storefronts.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from functools import partial

from aiohttp import hdrs, web
from msgspec.structs import replace

from coopnode.common.errors import NotFoundError
from coopnode.common.i18n import Message, _
from coopnode.common.schemas import Json
from coopnode.modules.storefronts import section_text, views
from coopnode.modules.storefronts.rpc_schemas import StorefrontItemView, StorefrontSectionView
from coopnode.modules.storefronts.schemas import StorefrontSchema
from coopnode.node.catalog.categories.tree import parse_category_id
from coopnode.node.catalog.listing_views import ListingView, ProductCard, require_price
from coopnode.node.catalog.models import ProductGrouping, SearchQuery
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.runtime.https import addresses
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.api import catalog
from coopnode.node.server.headers import DEFAULT_CSP, DOMAIN_STOREFRONT_KEY
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import parse_member_id
from coopnode.node.storage import Transaction
from coopnode.shop.cart.models import StorefrontReferral
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.products.pages.catalog import format_listing_card, format_products, list_shown_shipping
from coopnode.shop.products.search_urls import list_result_categories, to_link
from coopnode.shop.site.filters import get_gross_price_minor
from coopnode.shop.site.identity import get_identity
from coopnode.shop.site.rendering import ContextBuilder, render_page

LISTINGS_PER_PAGE = 24
EMBED_TEMPLATE = "shop/storefront_embed.html"
_SEARCHED_FIELDS = ("title", "brand", "member_name")
_Section = StorefrontSectionView[ListingView]
_Item = StorefrontItemView[ListingView]


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the storefront page routes."""
    for path in ("/shop/{name}", "/shop/{member}/{name}"):
        yield web.get(path, partial(show_storefront, services.node))
    yield web.get("/shop/{member}/{name}/embed", partial(show_embed, services.node))


def _parse_storefront(node: NodeRuntime, request: web.Request) -> StorefrontReferral:
    member_id = parse_member_id(member) if (member := request.match_info.get("member")) else node.context.member_id
    return StorefrontReferral(member_id, request.match_info.get("name") or request[DOMAIN_STOREFRONT_KEY])


async def show_storefront(node: NodeRuntime, request: web.Request) -> web.Response:
    """Show a storefront, by default one of this node's member. Query parameters: `q`, `category`, `after`."""
    return await render_page(node, request, "shop/storefront.html", _prepare(node, request), cacheable=True)


async def show_embed(node: NodeRuntime, request: web.Request) -> web.Response:
    """Show a storefront, one `section` or one `product` (member:sku) for a frame on a site that its owner named.

    The browser enforces `frame-ancestors`. The Referer header serves only to explain a refusal in the frame.
    """
    referral = _parse_storefront(node, request)
    site = addresses.get_origin(request.headers.get(hdrs.REFERER, ""))
    is_framed = request.headers.get("Sec-Fetch-Dest", "iframe") != "document"
    try:
        storefront = await node.read(views.get_storefront, node.context, referral.member_id, referral.storefront)
    except NotFoundError as error:
        return await _render_refusal(node, request, error.message, 404)
    if is_framed and site and site not in storefront.embed_origins and site.partition("://")[2] != request.host:
        text = Message(
            "{name} cannot be shown on {site}. Its owner can allow this site in the storefront's settings.",
            name=storefront.name,
            site=site,
        )
        return await _render_refusal(node, request, text, 403)
    build_storefront = _prepare(node, request)

    def build(tx: Transaction, catalog: CatalogReader) -> Json:
        values = build_storefront(tx, catalog) | {"is_embed": True, "self_title": storefront.name, "item": None}
        sections = values["all_sections"]
        problem = None
        items = [item for section in sections for item in section.items]
        if product := request.query.get("product"):
            values["item"] = _find_item(tx, node.context, catalog, referral.member_id, items, product)
            items = [values["item"]] if values["item"] else []
            problem = None if items else Message("This product is no longer available.")
        elif key := request.query.get("section"):
            sections = [section for section in sections if section.key == key]
            values |= {"sections": sections, "products": [], "cursor": None}
            items = sections[0].items if sections else []
            problem = None if sections else Message("This storefront has no such section.")
        return values | {"problem": problem, "earns_commission": any(item.commission_bp for item in items)}

    page = await render_page(node, request, EMBED_TEMPLATE, build, is_anonymous=True)
    return _allow_framing(page, " ".join(("'self'", *storefront.embed_origins)))


async def _render_refusal(node: NodeRuntime, request: web.Request, problem: Message | str, status: int) -> web.Response:
    """Return a page that any site may frame, because it holds nothing but the message."""
    values = {"problem": problem, "self_title": ""}
    page = await render_page(node, request, EMBED_TEMPLATE, values, status=status, is_anonymous=True)
    return _allow_framing(page, "*")


def _to_card(catalog: CatalogReader, listing: ListingView) -> ProductCard:
    listing = listing | {"member_name": _("Sold by {name}", name=listing["member_name"])}  # not by the storefront
    return format_listing_card(catalog, listing)


def build_section_values(
    catalog: CatalogReader, storefront: StorefrontSchema, sections: Sequence[_Section], *, is_searching: bool = False
) -> Json:
    """Return what the macro `section_list` needs, besides the storefront's `frame`."""
    return {
        "storefront": storefront,
        "is_embed": False,
        "to_card": partial(_to_card, catalog),
        "build_guide": section_text.build_guide,
        "sections": [] if is_searching else [section for section in sections if not section.relation],
        "bundle_totals": {section.key: _get_bundle_totals(section) for section in sections},
        "related_sections": _get_related_sections(sections),
    }


def _prepare(node: NodeRuntime, request: web.Request) -> ContextBuilder:
    referral = _parse_storefront(node, request)
    member_id = referral.member_id
    name = referral.storefront
    text = catalog.parse_search_text(request)
    category = request.query.get("category", "")[:300]
    search_service = SearchService(node.indexer, node.context)

    def build(tx: Transaction, catalog: CatalogReader) -> Json:
        storefront = views.get_storefront(tx, node.context, member_id, name)
        if (shop := get_identity(tx, catalog, member_id)).storefront_key == name:
            storefront = replace(storefront, text=shop.text)
        sections = views.resolve_sections(tx, node.context, catalog, storefront, lambda listing: listing)
        query = SearchQuery(
            text,
            category=parse_category_id(category),
            seller=member_id,
            grouping=ProductGrouping.NONE,
            group_variants=True,
            limit=LISTINGS_PER_PAGE,
            cursor=request.query.get("after", ""),
        )
        results = search_service.search(tx, query)
        curated_matches = (
            _search_curated(sections, text, member_id.hex()) if text and not request.query.get("after") else []
        )
        return {
            **build_section_values(catalog, storefront, sections, is_searching=bool(text or category)),
            "referral": referral,
            "all_sections": sections,
            "search_text": text,
            "category": category,
            "category_label": " › ".join(
                to_link(ancestor).label for ancestor in catalog.categories.list_ancestors(query.category)
            ),
            "categories": list_result_categories(
                catalog.categories,
                search_service.search(tx, SearchQuery(seller=member_id, grouping=ProductGrouping.NONE, limit=1)),
            ),
            "matching_items": curated_matches,
            "products": format_products(catalog, results),
            "total": results.total + len(curated_matches),
            "cursor": results.cursor,
            "seller": catalog.get_member(member_id),
            "shipping_methods": list_shown_shipping(tx, node.context, member_id),
        }

    return build


def _allow_framing(page: web.Response, ancestors: str) -> web.Response:
    policy = DEFAULT_CSP.replace("frame-ancestors 'none'", f"frame-ancestors {ancestors}")
    page.headers.update({"Content-Security-Policy": policy, hdrs.CACHE_CONTROL: "no-store"})
    return page


def _find_item(
    tx: Transaction, context: NodeContext, catalog: CatalogReader, curator: bytes, items: Sequence[_Item], product: str
) -> _Item | None:
    """Return a product given as "member:sku" with the storefront's note, or None if it may not be shown."""
    member, _, sku = product.partition(":")
    seller = parse_member_id(member)
    listed = next((item for item in items if (item.listing["member"], item.listing["sku"]) == (member, sku)), None)
    if listed is not None or (listing := catalog.get_listing(seller, sku)) is None:
        return listed
    commission_bp = SellerTerms(tx, context, seller).get_commission_bp(curator, sku, listing)
    return None if commission_bp is None else StorefrontItemView(listing, 1, "", commission_bp)


def _get_bundle_totals(section: _Section) -> dict[str, int]:
    """Return the total price of a product bundle in minor units by currency; empty unless all items are available."""
    totals: Counter[str] = Counter()
    if section.is_bundle and not section.hidden_items and all(_is_available(item.listing) for item in section.items):
        for item in section.items:
            totals[require_price(item.listing)["currency"]] += get_gross_price_minor(item.listing, item.quantity)
    return totals


def _is_available(listing: ListingView) -> bool:
    return bool(listing["price"]) and (not listing["stock"] or listing["stock"][0]["available"])


def _get_related_sections(sections: Sequence[_Section]) -> dict[tuple[str, str], list[_Section]]:
    """Return a storefront's sections of accessories and alternatives, keyed by the (member, SKU) they are for."""
    related: dict[tuple[str, str], list[_Section]] = {}
    for section in sections:
        if section.related_listing is not None and section.items:
            related.setdefault((section.related_listing.member, section.related_listing.sku), []).append(section)
    return related


def _search_curated(sections: Sequence[_Section], text: str, storefront_member: str) -> list[_Item]:
    """Search the items that a storefront offers from sellers other than its owner."""
    search_terms = text.casefold().split()
    matches: dict[tuple[str, str], _Item] = {}
    for section in sections:
        for item in section.items:
            listing = item.listing
            haystack = " ".join([item.note, *(str(listing.get(name, "")) for name in _SEARCHED_FIELDS)]).casefold()
            if listing["member"] != storefront_member and all(term in haystack for term in search_terms):
                matches.setdefault((listing["member"], listing["sku"]), item)
    return list(matches.values())
