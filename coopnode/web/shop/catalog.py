"""Shop pages: home, search, product comparison and listing.

Images are never loaded from sellers' servers, which would reveal visitors to them.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from functools import cache, partial
from urllib.parse import urlencode

from aiohttp import web

from coopnode.catalog import shipping_terms
from coopnode.catalog.models import FacetCount, ProductGrouping, SearchLocation, SearchQuery, SearchResults
from coopnode.catalog.product_api_schemas import OfferFilterRequest
from coopnode.catalog.queries import CatalogCache, CatalogReader
from coopnode.catalog.search_service import SearchService
from coopnode.common import i18n
from coopnode.common.errors import NotFoundError
from coopnode.common.i18n import _
from coopnode.common.schemas import Json
from coopnode.governance import brands
from coopnode.governance.views import GovernanceView
from coopnode.node.runtime import NodeRuntime
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.sales.cart import models as cart_models
from coopnode.storage import Transaction
from coopnode.web.api import catalog as catalog_api
from coopnode.web.middleware.rate_limit import get_client_key
from coopnode.web.rendering import maps
from coopnode.web.rendering.filters import get_gross_price_minor, get_image_path
from coopnode.web.rendering.templates import render_page
from coopnode.web.services import listing_lookup as listing_service
from coopnode.web.services import search_forwarding
from coopnode.web.services.locations import look_up_location
from coopnode.web.shop.search_urls import WITHIN_KM, SearchParams, is_member_id

PRODUCTS_PER_PAGE = 20
HOME_CATEGORIES, HOME_FEATURED, HOME_MEMBERS = 8, 8, 6
"""Number of items in each section of the home page."""


def create_routes(node: NodeRuntime, catalog_cache: CatalogCache) -> list[web.RouteDef]:
    """Return the catalog page routes."""

    @cache
    def get_search_service() -> SearchService:
        return SearchService(node.indexer, node.context)

    async def show_home(request: web.Request) -> web.Response:
        """Show the home page, or search results if there is a query string."""
        if request.query_string:
            return await show_search(request)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            featured = get_search_service().search(tx, SearchQuery(limit=HOME_FEATURED))
            members = sorted(catalog.list_members(), key=lambda member: -member["listings"])
            return {
                "total": featured.total,
                "listing_count": sum(member["listings"] for member in members),
                "categories": [
                    (category, _find_pictured_listing(get_search_service(), tx, catalog, category.value))
                    for category in get_category_counts(featured)[:HOME_CATEGORIES]
                ],
                "featured": format_products(catalog, featured),
                "members": members[:HOME_MEMBERS],
                "member_count": len(members),
            }

        return await render_page(node, catalog_cache, request, "shop/home.html", build, cacheable=True)

    async def show_search(request: web.Request) -> web.Response:
        catalog_api.parse_search_text(request)
        params = SearchParams(request.query)
        # The buyer's location is never sent to another node, so searches with one use local data.
        local_only = catalog_api.is_local_only(request) or bool(params.near)
        remote_request = search_forwarding.to_products_request(params.to_query(PRODUCTS_PER_PAGE))
        forwarded = (
            None if local_only else await search_forwarding.search_remote_products(node, catalog_cache, remote_request)
        )
        if forwarded is not None:
            return await render_page(
                node,
                catalog_cache,
                request,
                "shop/remote_search.html",
                partial(_build_forwarded_context, params, forwarded),
            )

        location = await look_up_location(node, catalog_cache, params.near, get_client_key(request))
        near = location.to_location(params.within_m)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            results = get_search_service().search(tx, params.to_query(PRODUCTS_PER_PAGE, near))

            def get_name(member: str) -> str:
                return catalog.get_member_name(bytes.fromhex(member))

            return {
                "search": params,
                "results": results,
                "products": format_products(catalog, results, params.near if near else ""),
                "active_filters": params.get_active_filters(get_name, results.currency),
                "filter_groups": params.get_filter_groups(results, get_name),
                "map": _build_seller_map(catalog, params, results, near),
                "location": location,
                "location_text": "" if is_member_id(params.near) else params.near,
                "distances_km": WITHIN_KM if node.indexer.locations else (),
                "coverage": catalog.get_coverage(),
                "note": listing_service.get_partial_replica_note(node, catalog),
                "categories": ()
                if results.products
                else get_category_counts(get_search_service().search(tx, SearchQuery(limit=1))),
            }

        return await render_page(node, catalog_cache, request, "shop/search.html", build, cacheable=True)

    async def show_product(request: web.Request) -> web.Response:
        """Compare all offers of one product."""
        text = request.match_info["product_id"]
        forwarded = (
            None
            if catalog_api.is_local_only(request)
            else await search_forwarding.fetch_remote_offers(node, catalog_cache, text, OfferFilterRequest())
        )
        if forwarded is not None:

            def build_forwarded(tx: Transaction, catalog: CatalogReader) -> Json:
                listings = [catalog.personalize(offer["listing"]) for offer in forwarded["offers"]]
                return {"note": forwarded["note"], **_build_comparison(tx, catalog, listings, {})}

            return await render_page(node, catalog_cache, request, "shop/product.html", build_forwarded)

        location = await look_up_location(node, catalog_cache, request.query.get("near", ""), get_client_key(request))

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            product_id = int(text) if text.isascii() and text.isdigit() and len(text) <= 20 else -1
            query = SearchQuery(near=location.to_location())
            offers = get_search_service().find_offers(tx, product_id, query) if 0 <= product_id < 2**64 else ()
            listings = _load_listings(catalog, ((offer.member_id, offer.sku) for offer in offers))
            if not listings:
                raise NotFoundError("This product is no longer available.")
            distances = {offer.member_id.hex(): offer.distance_m for offer in offers}
            return {
                "note": listing_service.get_partial_replica_note(node, catalog),
                **_build_comparison(tx, catalog, listings, distances),
            }

        return await render_page(node, catalog_cache, request, "shop/product.html", build, cacheable=True)

    async def show_listing(request: web.Request) -> web.Response:
        """Show one listing. `via` is the referring storefront."""
        member_id, sku = catalog_api.parse_listing_path(request)
        via = cart_models.parse_referral(request.query.get("via", ""))
        forwarded = (
            None
            if catalog_api.is_local_only(request)
            else await listing_service.fetch_remote_listing(node, catalog_cache, member_id, sku)
        )

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            listing = (
                catalog.personalize(forwarded)
                if forwarded
                else listing_service.get_local_listing(catalog, member_id, sku)
            )
            alternatives = find_alternative_offers(get_search_service(), tx, catalog, listing["member"], listing["sku"])
            return _build_offer_context(tx, catalog, [listing, *alternatives], {}) | {
                "listing": listing,
                "is_comparison": False,
                "note": "",
                "via": "" if via is None else str(via),
            }

        return await render_page(node, catalog_cache, request, "shop/product.html", build, cacheable=forwarded is None)

    def _build_comparison(
        tx: Transaction, catalog: CatalogReader, offers: list[Json], distances: Mapping[str, int | None]
    ) -> Json:
        """Return the context for comparing offers. The most detailed of the commonest title describes the product."""
        seller_counts = Counter(title for title, _member in {(offer["title"], offer["member"]) for offer in offers})
        return _build_offer_context(tx, catalog, sorted(offers, key=_price_sort_key), distances) | {
            "listing": max(offers, key=lambda offer: (seller_counts[offer["title"]], _detail_score(offer))),
            "is_comparison": True,
            "via": "",
        }

    def _build_offer_context(
        tx: Transaction, catalog: CatalogReader, offers: list[Json], distances: Mapping[str, int | None]
    ) -> Json:
        """Return the context for buying the first of a product's offers and comparing it with the others."""
        offer, member_id = offers[0], bytes.fromhex(offers[0]["member"])
        holder_id = node.context.get_trading_names(tx).find_holder(offer.get("brand", ""), member_id)
        return {
            "offer": offer,
            "other_offers": offers[1:],
            "seller": catalog.get_member(member_id),
            "sellers": _get_seller_details(tx, catalog, offers, distances),
            "shipping_methods": shipping_terms.list_shipping_terms(tx, member_id),
            "brand_holder": "" if holder_id is None else catalog.get_member_name(holder_id),
            "coop_brand": brands.get_listing_brand(tx, node.context, catalog, offer),
        }

    def _get_seller_details(
        tx: Transaction, catalog: CatalogReader, offers: list[Json], distances: Mapping[str, int | None]
    ) -> Json:
        """Return what is shown about each seller where offers are compared."""
        if len(offers) < 2:
            return {}
        criteria = {entry.member: entry.criteria for entry in GovernanceView(tx, node.context, catalog).list_roster()}
        profiles = {offer["member"]: catalog.get_member(bytes.fromhex(offer["member"]))["profile"] for offer in offers}
        return {
            member: {
                "logo": profile.get("logo"),
                "country": profile.get("country", ""),
                "criteria": criteria.get(member, ()),
                "shipping_methods": shipping_terms.list_shipping_terms(tx, bytes.fromhex(member)),
                "distance_m": distances.get(member),
            }
            for member, profile in profiles.items()
        }

    return [
        web.get("/", show_home),
        web.get("/product/{product_id}", show_product),
        web.get("/listing/{member}/{sku:.*}", show_listing),
    ]


def find_alternative_offers(
    search_service: SearchService, tx: Transaction, catalog: CatalogReader, member: str, sku: str
) -> list[Json]:
    """Return other sellers' offers for the same product as this listing, cheapest first."""
    if len(member) != 2 * MEMBER_ID_BYTES:
        return []
    query = SearchQuery(sku, seller=bytes.fromhex(member), grouping=ProductGrouping.NONE, facets=False, limit=5)
    product = next(
        (candidate for candidate in search_service.search(tx, query).products if candidate.offer.sku == sku), None
    )
    if product is None:
        return []
    offers = ((other.member_id, other.sku) for other in search_service.find_offers(tx, product.product_id))
    return sorted(
        (listing for listing in _load_listings(catalog, offers) if listing["member"] != member), key=_price_sort_key
    )


def filter_in_stock(listings: Iterable[Json]) -> list[Json]:
    """Return the listings that have a price and are not known to be out of stock."""
    return [
        listing
        for listing in listings
        if listing["price"] and (not listing["stock"] or listing["stock"][0]["available"])
    ]


def get_seller_showcase(
    search_service: SearchService, tx: Transaction, catalog: CatalogReader, member_id: bytes, limit: int
) -> Json:
    """Return a sample of a member's products, and their categories."""
    results = search_service.search(tx, SearchQuery(seller=member_id, grouping=ProductGrouping.NONE, limit=limit))
    return {"products": format_products(catalog, results), "categories": get_category_counts(results)}


def get_category_counts(results: SearchResults) -> Sequence[FacetCount]:
    """Return the number of offers per category, largest first."""
    return next((facet.counts for facet in results.facets if facet.name == "category"), ())


def format_products(catalog: CatalogReader, results: SearchResults, near: str = "") -> list[Json]:
    """Return the data for each product card in search results: one listing, the offer count and lowest price.

    `near`, the buyer's location, is added to each card's link.
    """
    query_string = f"?{urlencode({'near': near})}" if near else ""
    cards = []
    for product in results.products:
        listing = catalog.get_listing(product.offer.member_id, product.offer.sku)
        if listing is not None:  # otherwise it was deleted after indexing
            cards.append(
                listing
                | {
                    "offer_count": product.offer_count,
                    "path": f"/product/{product.product_id}{query_string}",
                    "lowest_price_minor": product.min_price_minor,
                    "score_components": product.score_components,
                    "distance_m": product.offer.distance_m,
                }
            )
    return cards


def _find_pictured_listing(
    search_service: SearchService, tx: Transaction, catalog: CatalogReader, category: str
) -> Json | None:
    """Return a listing whose image can stand for a top-level category, or None."""
    results = search_service.search(tx, SearchQuery(category=(category,), facets=False, limit=HOME_FEATURED))
    return next(filter(get_image_path, format_products(catalog, results)), None)


def _build_forwarded_context(params: SearchParams, forwarded: Json, _tx: Transaction, catalog: CatalogReader) -> Json:
    """Convert another node's search results to the context for the search results template."""

    def get_name(member: str) -> str:
        return catalog.get_member_name(bytes.fromhex(member))

    cards = [
        catalog.personalize(product["listing"])
        | {
            "offer_count": product["offer_count"],
            "path": f"/product/{product['id']}",
            "lowest_price_minor": None if product["lowest_price"] is None else product["lowest_price"]["minor"],
            "score_components": (),
            "distance_m": None,
        }
        for product in forwarded["products"]
    ]
    return {
        **forwarded,
        "search": params,
        "products": cards,
        "active_filters": params.get_active_filters(get_name, forwarded["currency"]),
    }


def _build_seller_map(
    catalog: CatalogReader, params: SearchParams, results: SearchResults, near: SearchLocation | None
) -> maps.MapLayout | None:
    """Build a map of the sellers in the search results. Each marker links to that seller's results."""
    markers = []
    for seller_count in next((facet.counts for facet in results.facets if facet.name == "seller"), ()):
        seller = catalog.get_member(bytes.fromhex(seller_count.value))
        if place := seller["profile"].get("place"):
            name = f"{seller['name']} ({i18n.format_integer(seller_count.count)})"
            markers.append(
                maps.MapMarker(name, params.path(seller=seller_count.value), place["lat_e7"], place["lon_e7"])
            )
    if markers and near is not None and not is_member_id(params.near):
        markers.append(maps.MapMarker(_("Your location"), "", near.lat_e7, near.lon_e7))
    return maps.layout_map(markers)


def _load_listings(catalog: CatalogReader, keys: Iterable[tuple[bytes, str]]) -> list[Json]:
    return [listing for key in keys if (listing := catalog.get_listing(*key)) is not None]


def _price_sort_key(listing: Json) -> tuple[bool, bool, str, int]:
    """Sort available listings first, then by price including tax."""
    stock, price = listing["stock"], listing["price"]
    is_sold_out = bool(stock) and not stock[0]["available"]
    return (
        is_sold_out,
        price is None,
        "" if price is None else price["currency"],
        0 if price is None else get_gross_price_minor(listing),
    )


def _detail_score(listing: Json) -> int:
    """Score how detailed a listing's description is."""
    return len(listing.get("text", "")) + 40 * len(listing.get("attributes", ()))
