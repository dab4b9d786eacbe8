"""Storefront pages: a member's shop under its own branding.

A storefront shows the member's listings and licensed listings of others, at their usual prices and stock. Items added
to the cart record the referring storefront. Every node serves every member's storefronts.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from functools import cache
from urllib.parse import quote

from aiohttp import web

from coopnode.catalog import shipping_terms
from coopnode.catalog.categories.tree import parse_category_id
from coopnode.catalog.models import ProductGrouping, SearchQuery
from coopnode.catalog.queries import CatalogCache, CatalogReader
from coopnode.catalog.search_service import SearchService
from coopnode.common.errors import NotFoundError
from coopnode.common.schemas import Json
from coopnode.core.rpc import parse_member_id
from coopnode.node.runtime import NodeRuntime
from coopnode.sales.cart.models import StorefrontReferral
from coopnode.sales.storefronts import views as storefront_views
from coopnode.sales.storefronts.rpc_schemas import (
    StorefrontItemView,
    StorefrontSectionView,
)
from coopnode.storage import Transaction
from coopnode.web.api import catalog
from coopnode.web.rendering import colors
from coopnode.web.rendering.filters import get_gross_price_minor
from coopnode.web.rendering.templates import render_page
from coopnode.web.shop.catalog import format_products
from coopnode.web.shop.categories import list_result_categories, to_link

LISTINGS_PER_PAGE = 24
_THEME_COLORS = re.compile("[0-9a-f]{6}(-[0-9a-f]{6})?")
_SEARCHED_FIELDS = ("title", "brand", "member_name")
_Section = StorefrontSectionView[Json]
_Item = StorefrontItemView[Json]


def create_routes(node: NodeRuntime, catalog_cache: CatalogCache) -> list[web.RouteDef]:
    """Return the storefront page routes."""

    @cache
    def get_search_service() -> SearchService:
        return SearchService(node.indexer, node.context)

    async def show_own_storefront(request: web.Request) -> web.Response:
        """Show a storefront of this node's member. Query parameters: `q`, `category`, `after`."""
        name = request.match_info["name"]
        return await render_storefront(request, node.context.member_id, name, f"/shop/{quote(name)}")

    async def show_member_storefront(request: web.Request) -> web.Response:
        """Show any member's storefront."""
        member_id = parse_member_id(request.match_info["member"])
        return await render_storefront(
            request, member_id, request.match_info["name"], get_storefront_path(member_id, request.match_info["name"])
        )

    async def render_storefront(request: web.Request, member_id: bytes, name: str, path: str) -> web.Response:
        text, category = catalog.parse_search_text(request), request.query.get("category", "")[:300]

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            storefront = storefront_views.get_storefront(tx, node.context, member_id, name)
            sections = storefront_views.resolve_sections(tx, node.context, catalog, storefront, dict)
            query = SearchQuery(
                text,
                category=parse_category_id(category),
                seller=member_id,
                grouping=ProductGrouping.NONE,
                group_variants=True,
                limit=LISTINGS_PER_PAGE,
                cursor=request.query.get("after", ""),
            )
            results = get_search_service().search(tx, query)
            curated_matches = (
                _search_curated(sections, text, member_id.hex()) if text and not request.query.get("after") else []
            )
            return {
                "storefront": storefront,
                "path": path,
                "via": str(StorefrontReferral(member_id, name)),
                "search_text": text,
                "category": category,
                "category_label": " › ".join(
                    to_link(ancestor).label for ancestor in catalog.categories.list_ancestors(query.category)
                ),
                "categories": list_result_categories(
                    catalog.categories,
                    get_search_service().search(
                        tx, SearchQuery(seller=member_id, grouping=ProductGrouping.NONE, limit=1)
                    ),
                ),
                "sections": [] if text or category else [section for section in sections if not section.relation],
                "bundle_totals": {section.key: _get_bundle_totals(section) for section in sections},
                "related_sections": _get_related_sections(sections),
                "matching_items": curated_matches,
                "products": format_products(catalog, results),
                "total": results.total + len(curated_matches),
                "cursor": results.cursor,
                "seller": catalog.get_member(member_id),
                "shipping_methods": shipping_terms.list_shipping_terms(tx, member_id),
            }

        return await render_page(node, catalog_cache, request, "shop/storefront.html", build, cacheable=True)

    return [
        web.get("/shop/{name}", show_own_storefront),
        web.get("/shop/{member}/{name}", show_member_storefront),
        web.get("/theme/{color}.css", _serve_theme_css),
    ]


def get_storefront_path(member_id: bytes, name: str) -> str:
    """Return a storefront's path, which is the same on every node."""
    return f"/shop/{member_id.hex()}/{quote(name, safe='')}"


async def _serve_theme_css(request: web.Request) -> web.Response:
    """Return the stylesheet for an accent color and an optional banner color."""
    text = request.match_info["color"]
    if _THEME_COLORS.fullmatch(text) is None:
        raise NotFoundError("Invalid color.")
    headers = {"Cache-Control": "public, max-age=86400"}
    css = colors.build_theme_css(*(int(color, 16) for color in text.split("-")))
    return web.Response(text=css, content_type="text/css", headers=headers)


def _get_bundle_totals(section: _Section) -> dict[str, int]:
    """Return the total price of a product bundle in minor units by currency; empty unless all items are available."""
    totals: Counter[str] = Counter()
    if section.is_bundle and not section.hidden_items and all(_is_available(item.listing) for item in section.items):
        for item in section.items:
            totals[item.listing["price"]["currency"]] += get_gross_price_minor(item.listing, item.quantity)
    return totals


def _is_available(listing: Json) -> bool:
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
            haystack = " ".join([item.note, *(listing.get(name, "") for name in _SEARCHED_FIELDS)]).casefold()
            if listing["member"] != storefront_member and all(term in haystack for term in search_terms):
                matches.setdefault((listing["member"], listing["sku"]), item)
    return list(matches.values())
