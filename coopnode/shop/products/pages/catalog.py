"""Shop pages: home, search, product comparison and listing.

Images are never loaded from sellers' servers, which would reveal visitors to them.
"""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Iterable, Mapping, Sequence
from itertools import starmap
from typing import cast
from urllib.parse import urlencode

from aiohttp import web
from msgspec.structs import replace

from coopnode.common import i18n
from coopnode.common.errors import NotFoundError
from coopnode.common.i18n import _
from coopnode.common.schemas import MAX_ROW_OFFSET, Json
from coopnode.node.catalog import product_details, shipping_terms, testimonials, variants
from coopnode.node.catalog.listing_links import get_image_path
from coopnode.node.catalog.listing_views import ListingView, ProductCard
from coopnode.node.catalog.models import (
    OfferComparison,
    OfferHit,
    ProductGrouping,
    ProductHit,
    SearchLocation,
    SearchQuery,
    SearchResults,
)
from coopnode.node.catalog.queries import CatalogReader, get_category_tree
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.server.api import catalog as catalog_api
from coopnode.node.server.headers import HOME_PAGE_KEY
from coopnode.node.server.middleware.rate_limit import get_client_key
from coopnode.node.server.services import listing_lookup
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.bodies import omit_fields
from coopnode.shop.cart.models import CartItem, ShoppingCart
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.discounts.pricing import include_contract_offers
from coopnode.shop.products import maps
from coopnode.shop.products.home_sites import get_home_site
from coopnode.shop.products.locations import look_up_location
from coopnode.shop.products.search_urls import (
    SearchParams,
    is_member_id,
    list_radii_km,
    list_result_categories,
    to_link,
)
from coopnode.shop.site.filters import get_gross_price_minor, is_plus_tax
from coopnode.shop.site.frames import get_referral
from coopnode.shop.site.hooks import HOME_PAGES
from coopnode.shop.site.identity import get_identity
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.rendering import render_page
from coopnode.shop.taxes.models import REGIONAL_TAX_COUNTRIES

PRODUCTS_PER_PAGE = 20
OFFERS_PER_PAGE = 10
MAX_ALTERNATIVE_LOOKUPS = 5
"""Number of unavailable items for which alternative sellers are looked up."""

# Number of items in each section of the home page.
HOME_CATEGORIES = 8
HOME_FEATURED = 8
HOME_MEMBERS = 6
SHOP_FEATURED = 12

CATEGORY_SAMPLES = 3
"""Listings that are tried for the picture of a category."""
_TRACKING_PARAMETER = re.compile("utm_.*|.*clid")
"""What newsletters and social networks append to a shared link."""


def create_routes(services: WebServices) -> list[web.RouteDef]:
    """Return the catalog page routes."""
    node = services.node

    async def show_home(request: web.Request) -> web.Response:
        """Show the home page, or search results if there is a query string."""
        if HOME_PAGE_KEY in request and (show_page := HOME_PAGES.find(request[HOME_PAGE_KEY])):
            return await show_page(node, request)
        if not all(map(_TRACKING_PARAMETER.fullmatch, request.query)):
            return await show_search(request)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            # A member who only buys or hosts has no products to show first.
            has_storefront = get_identity(tx, catalog, node.context.member_id).has_storefront
            if not has_storefront and not catalog.get_member(node.context.member_id)["listings"]:
                return build_market(tx, catalog)
            return build_shop_page(services, tx, catalog, node.context.member_id) | _list_sellers(catalog)

        return await render_page(node, request, "shop/home.html", build, cacheable=True)

    async def show_market(request: web.Request) -> web.Response:
        """Show the whole co-op, on which this site's operator has no better place than any other member."""
        if node.context.has_left:
            return see_other("/")
        return await render_page(node, request, "shop/market.html", build_market, cacheable=True)

    def build_market(tx: Transaction, catalog: CatalogReader) -> Json:
        query = SearchQuery(group_variants=True, attribute_facet=False, limit=HOME_FEATURED)
        return _build_showcase(services.search, tx, catalog, query) | _list_sellers(catalog)

    async def show_search(request: web.Request) -> web.Response:
        catalog_api.parse_search_text(request)
        tree = get_category_tree(node.context)
        category_id = request.match_info.get("category")
        if category_id is not None and tree.get(tuple(category_id.split("/"))) is None:
            raise NotFoundError("This category does not exist.")
        params = SearchParams({**request.query, "category": category_id} if category_id else request.query, tree)
        location = await look_up_location(node, params.near, get_client_key(request))
        near = location.to_location(params.within_m)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            results = services.search.search(tx, params.to_query(PRODUCTS_PER_PAGE, near))
            cards = format_products(catalog, results, params.near if near else "")
            include_contract_offers(tx, node.context, catalog, services.search, cards)

            def get_name(member: str) -> str:
                return catalog.get_member_name(bytes.fromhex(member))

            return {
                "search": params,
                "results": results,
                "subcategories": list_result_categories(tree, results) if params.is_category_page else (),
                "products": cards,
                "active_filters": params.get_active_filters(get_name, results.currency),
                "filter_groups": params.get_filter_groups(results, get_name),
                "map": _build_seller_map(catalog, params, results, near),
                "location": location,
                "location_text": "" if is_member_id(params.near) else params.near,
                "distances_km": list_radii_km() if node.indexer.locations else (),
                "coverage": catalog.get_coverage(),
                "note": listing_lookup.get_outage_note(node),
                "categories": ()
                if results.products
                else list_result_categories(catalog.categories, services.search.search(tx, SearchQuery(limit=1))),
            }

        return await render_page(node, request, "shop/search.html", build, cacheable=True)

    async def show_product(request: web.Request) -> web.Response:
        """Compare all offers of one product."""
        product_id = catalog_api.parse_product_id(request)
        offset = catalog_api.parse_int_param(request, "offset", 0, 0, MAX_ROW_OFFSET)
        location = await look_up_location(node, request.query.get("near", ""), get_client_key(request))

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            query = SearchQuery(near=location.to_location())
            described_by = request.query.get("described_by", "")
            comparison = None
            if product_id is not None:
                seller = bytes.fromhex(described_by) if is_member_id(described_by) else None
                comparison = services.search.compare_offers(
                    tx, product_id, query, seller=seller, limit=OFFERS_PER_PAGE, offset=offset
                )
            if comparison is None:
                catalog.require_ranked()
            listings = (
                [] if comparison is None else _load_listings(catalog, comparison.offers or [comparison.reference])
            )
            if comparison is None or not listings:
                raise NotFoundError("This product is no longer available.")
            reference = (_load_listings(catalog, [comparison.reference]) or listings)[0]
            offers = sorted(listings, key=_price_sort_key)
            featured = product_details.select_featured_offer(reference, offers)
            offers = [featured, *(offer for offer in offers if offer != featured)]
            return _build_offer_context(tx, catalog, offers, comparison) | {
                "described_by": reference["member"],
                "breadcrumbs": list(map(to_link, catalog.list_listing_categories(featured))),
                "is_comparison": True,
                "product_id": product_id,
                "offset": offset,
                "near": request.query.get("near", ""),
                "note": listing_lookup.get_outage_note(node),
            }

        return await render_page(node, request, "shop/product.html", build, cacheable=True)

    async def show_listing(request: web.Request) -> web.Response:
        """Show one listing. `via` is the referring storefront."""
        member_id, sku = catalog_api.parse_listing_path(request)
        referral = get_referral(request, node.context)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            listing = listing_lookup.require_listing(catalog, member_id, sku)
            # A storefront shows only what its owner has chosen, and so no other sellers' offers.
            comparison = None if referral else _compare_listing(services.search, tx, listing)
            selection = ShoppingCart().add_items([CartItem(member_id, sku, 1)], referrer=referral)
            alternatives = _load_alternatives(catalog, comparison, listing["member"])
            return _build_offer_context(tx, catalog, [listing, *alternatives], comparison) | {
                "breadcrumbs": list(map(to_link, catalog.list_listing_categories(listing))),
                "is_comparison": False,
                "has_comparison": comparison is not None,
                "product_id": product_details.get_product_id(listing),
                "note": "",
                "selection": selection,
            }

        return await render_page(node, request, "shop/product.html", build, cacheable=True)

    def _build_offer_context(
        tx: Transaction, catalog: CatalogReader, offers: list[ListingView], comparison: OfferComparison | None
    ) -> Json:
        """Return the context for buying the first of a product's offers and comparing it with the others."""
        offers = [_add_tax(offer, SellerTerms(tx, node.context, bytes.fromhex(offer["member"]))) for offer in offers]
        offer = offers[0]
        member_id = bytes.fromhex(offers[0]["member"])
        holder_id = node.context.get_trading_names(tx).find_holder(offer.get("brand", ""), member_id)
        hits, similar = ((), ()) if comparison is None else (comparison.offers, comparison.similar)
        distances = {hit.member_id.hex(): hit.distance_m for hit in hits}
        family = product_details.load_variants(services.search, tx, catalog, offer)
        return {
            "offer": offer,
            "variant_options": variants.build_options(offer, family),
            "similar_products": _format_cards(catalog, similar),
            "other_offers": offers[1:],
            "offer_count": comparison.total if comparison and comparison.total > OFFERS_PER_PAGE else len(offers),
            "offers_per_page": OFFERS_PER_PAGE,
            "home_site": get_home_site(tx, node, catalog, member_id),
            "seller": catalog.get_member(member_id),
            "sellers": _get_seller_details(tx, catalog, offers, distances),
            "shipping_methods": list_shown_shipping(tx, node.context, member_id),
            "offers_pickup": shipping_terms.offers_pickup(tx, member_id),
            "brand_holder": "" if holder_id is None else catalog.get_member_name(holder_id),
        }

    def _get_seller_details(
        tx: Transaction, catalog: CatalogReader, offers: list[ListingView], distances: Mapping[str, int | None]
    ) -> Json:
        """Return what is shown about each seller where offers are compared."""
        if len(offers) < 2:
            return {}
        sellers = catalog.get_members([bytes.fromhex(offer["member"]) for offer in offers])
        profiles = {seller["member"]: seller["profile"] for seller in sellers}
        return {
            member: {
                "logo": profile.get("logo"),
                "country": profile.get("country", ""),
                "badges": catalog.list_badges(bytes.fromhex(member)),
                "shipping_methods": list_shown_shipping(tx, node.context, bytes.fromhex(member)),
                "distance_m": distances.get(member),
            }
            for member, profile in profiles.items()
        }

    return [
        web.get("/", show_home),
        web.get("/market", show_market),
        web.get("/category/{category:.+}", show_search),
        web.get("/product/{product_id}", show_product),
        web.get("/listing/{member}/{sku:.*}", show_listing),
    ]


def find_alternatives(
    search_service: SearchService, tx: Transaction, catalog: CatalogReader, items: Sequence[tuple[str, str]]
) -> dict[tuple[str, str], list[ListingView]]:
    """Return other sellers' available offers for the same product, cheapest first, for each (seller, SKU)."""
    offers = {}
    for member, sku in items[:MAX_ALTERNATIVE_LOOKUPS]:
        listing = catalog.get_listing(bytes.fromhex(member), sku) if is_member_id(member) else None
        comparison = None if listing is None else _compare_listing(search_service, tx, listing)
        offers[member, sku] = _filter_in_stock(_load_alternatives(catalog, comparison, member))
    return offers


def _compare_listing(search_service: SearchService, tx: Transaction, listing: ListingView) -> OfferComparison | None:
    product_id = product_details.get_product_id(listing)
    seller = bytes.fromhex(listing["member"])
    return search_service.compare_offers(
        tx, product_id, SearchQuery(), seller=seller, with_similar=False, limit=OFFERS_PER_PAGE
    )


def _load_alternatives(catalog: CatalogReader, comparison: OfferComparison | None, member: str) -> list[ListingView]:
    listings = _load_listings(catalog, () if comparison is None else comparison.offers)
    return sorted((listing for listing in listings if listing["member"] != member), key=_price_sort_key)


def _filter_in_stock(listings: Iterable[ListingView]) -> list[ListingView]:
    """Return the listings that have a price and are not known to be out of stock."""
    return [
        listing
        for listing in listings
        if listing["price"] and (not listing["stock"] or listing["stock"][0]["available"])
    ]


def build_shop_page(services: WebServices, tx: Transaction, catalog: CatalogReader, member_id: bytes) -> Json:
    """Return the values of `shop/member.html`, which is also the home page of that member's own site."""
    context = services.node.context
    query = SearchQuery(
        seller=member_id, grouping=ProductGrouping.NONE, group_variants=True, attribute_facet=False, limit=SHOP_FEATURED
    )
    return _build_showcase(services.search, tx, catalog, query) | {
        "member": catalog.get_member(member_id),
        "shop": get_identity(tx, catalog, member_id),
        "home_site": get_home_site(tx, services.node, catalog, member_id),
        "testimonials": testimonials.serialize_published_testimonials(tx, context, catalog, member_id),
        "membership": context.require_state().members[member_id],
        "shipping_methods": list_shown_shipping(tx, context, member_id),
    }


def _list_sellers(catalog: CatalogReader) -> Json:
    return {"members": catalog.list_largest_members(HOME_MEMBERS), "member_count": len(catalog.list_member_ids())}


def _build_showcase(search_service: SearchService, tx: Transaction, catalog: CatalogReader, query: SearchQuery) -> Json:
    """Return a sample of the products that match a query, and their categories with a pictured listing each."""
    results = search_service.search(tx, query)
    cards = format_products(catalog, results)
    categories = list_result_categories(catalog.categories, results)
    if query.seller and categories and categories[0].count > max(query.limit, results.total // 2):
        # A farm shop would otherwise have little more than the tile "Groceries".
        narrowed = search_service.search(tx, replace(query, category=(categories[0].id,), limit=1))
        categories[:1] = list_result_categories(catalog.categories, narrowed) or categories[:1]

    def find_picture(category: str) -> ListingView | None:
        # The samples of a category may be any seller's.
        return None if query.seller else _find_pictured_listing(search_service, tx, catalog, category, cards)

    return {
        "featured": cards,
        "total": results.total,
        "is_total_exact": results.is_exact,
        "categories": [(category, find_picture(category.id)) for category in categories[:HOME_CATEGORIES]],
    }


def format_products(catalog: CatalogReader, results: SearchResults, near: str = "") -> list[ProductCard]:
    """Return the data for each product card in search results: one listing, the offer count and lowest price.

    `near`, the buyer's location, is added to each card's link.
    """
    return _format_cards(catalog, results.products, near)


def _format_cards(catalog: CatalogReader, products: Iterable[ProductHit], near: str = "") -> list[ProductCard]:
    near_parameter = f"&{urlencode({'near': near})}" if near else ""
    cards: list[ProductCard] = []
    for product in products:
        listing = catalog.get_listing(product.offer.member_id, product.offer.sku)
        if listing is not None:  # otherwise it was deleted after indexing
            cards.append(format_card(catalog, listing, product, near_parameter))
    return cards


def format_listing_card(catalog: CatalogReader, listing: ListingView) -> ProductCard:
    """Return the data for the card of a single listing."""
    offer = OfferHit(bytes.fromhex(listing["member"]), listing["sku"], 0, None)
    return format_card(catalog, listing, ProductHit(offer, 0, None, 1, None))


def format_card(
    catalog: CatalogReader, listing: ListingView, product: ProductHit, near_parameter: str = ""
) -> ProductCard:
    """Return the data for the card of a product whose best offer is *listing*."""
    return {
        **listing,
        "title": variants.get_product_title(listing) if product.variant_count > 1 else listing["title"],
        "badges": catalog.list_badges(product.offer.member_id),
        "offer_count": product.offer_count,
        "variant_count": product.variant_count,
        "has_available_choice": product.has_available_choice,
        # The page must offer what the card did, whatever else other sellers list under its code.
        "path": f"/product/{product.product_id}?described_by={listing['member']}{near_parameter}",
        "lowest_price_minor": product.min_price_minor,
        "score_components": product.score_components,
        "distance_m": product.offer.distance_m,
    }


def _find_pictured_listing(
    search_service: SearchService,
    tx: Transaction,
    catalog: CatalogReader,
    category: str,
    featured: Sequence[ListingView],
) -> ListingView | None:
    """Return a listing whose image can stand for a top-level category, preferably a *featured* one, or None."""
    pictured = list(filter(get_image_path, featured))
    if not pictured:  # They are a random sample, so this catalog has hardly any images.
        return None
    for listing in pictured:
        if any(ancestor.id == category for ancestor in catalog.list_listing_categories(listing)):
            return listing
    samples = starmap(catalog.get_listing, search_service.sample_category(tx, (category,), CATEGORY_SAMPLES))
    return next((sample for sample in samples if sample and get_image_path(sample)), None)


def _build_seller_map(
    catalog: CatalogReader, params: SearchParams, results: SearchResults, near: SearchLocation | None
) -> maps.MapLayout | None:
    """Build a map of the sellers in the search results. Each marker links to that seller's results."""
    markers = []
    counts = next((facet.counts for facet in results.facets if facet.name == "seller"), ())
    sellers = catalog.get_members([bytes.fromhex(seller_count.value) for seller_count in counts])
    for seller_count, seller in zip(counts, sellers, strict=True):
        if place := seller["profile"].get("place"):
            name = f"{seller['name']} ({i18n.format_integer(seller_count.count)})"
            markers.append(
                maps.MapMarker(name, params.path(seller=seller_count.value), place["lat_e7"], place["lon_e7"])
            )
    if markers and near is not None and not is_member_id(params.near):
        markers.append(maps.MapMarker(_("Your location"), "", near.lat_e7, near.lon_e7))
    return maps.layout_map(markers)


def _load_listings(catalog: CatalogReader, offers: Iterable[OfferHit]) -> list[ListingView]:
    return [listing for offer in offers if (listing := catalog.get_listing(offer.member_id, offer.sku)) is not None]


def _price_sort_key(listing: ListingView) -> tuple[bool, bool, str, int]:
    """Sort available listings first, then by price including tax and deposit."""
    price = listing["price"]
    return (
        variants.is_sold_out(listing),
        price is None,
        "" if price is None else price["currency"],
        0 if price is None else get_gross_price_minor(listing) + listing.get("deposit_minor", 0),
    )


def list_shown_shipping(tx: Transaction, context: NodeContext, member_id: bytes) -> list[shipping_terms.ShippingTerms]:
    """Return a seller's published shipping methods as buyers see them: an exempt shop adds no tax to its fees."""
    is_exempt = SellerTerms(tx, context, member_id).charges_no_tax
    methods = shipping_terms.list_shipping_terms(tx, member_id)
    return [dataclasses.replace(method, tax_included=True) if is_exempt else method for method in methods]


def _add_tax(offer: ListingView, terms: SellerTerms) -> ListingView:
    """Return an offer with the rate to show, which is none where it depends on the buyer's state."""
    if terms.charges_no_tax:
        return omit_fields(offer, "tax_bp") | {"tax_category": "E"}
    if terms.tax_origin.country in REGIONAL_TAX_COUNTRIES:
        is_net_and_tax_free = offer.get("tax_included") is False and not is_plus_tax(offer)
        return offer if is_net_and_tax_free else omit_fields(offer, "tax_bp")
    return offer | cast("ListingView", terms.get_default_tax(offer))
