"""Product search and offer comparison API.

Ranking is done by the search service, with weights voted by the members. The index selects the offers and the catalog
supplies their current data; offers deleted since indexing are omitted.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

import msgspec
from aiohttp import web

from coopnode.common.errors import NotFoundError
from coopnode.common.schemas import Json
from coopnode.node.catalog import models, product_api_schemas, product_details, variants
from coopnode.node.catalog.categories.tree import LANGUAGES
from coopnode.node.catalog.listing_links import add_links
from coopnode.node.catalog.listing_views import ListingView
from coopnode.node.catalog.product_identity import ProductMatchKind
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.catalog.unit_prices import format_price
from coopnode.node.server.api import endpoints
from coopnode.node.server.api.catalog import (
    get_hourly_etag_suffix,
    get_site_url,
    parse_product_id,
    respond_from_snapshot,
)
from coopnode.node.server.api.routing import bind_operation, parse_query
from coopnode.node.server.api.search_queries import add_location_note, to_offer_query, to_product_query
from coopnode.node.server.services import listing_lookup
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction

_MATCH_NAMES: dict[ProductMatchKind | None, str] = {kind: kind.name.lower() for kind in ProductMatchKind}


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the product API routes."""
    node = services.node
    respond = partial(respond_from_snapshot, node, services.cache, cacheable=True)

    async def search_products(request: web.Request) -> web.Response:
        """Search for products."""
        params = parse_query(request, product_api_schemas.ProductSearchRequest)
        query = to_product_query(params)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            payload = format_results(catalog, services.search.search(tx, query))
            return payload | {"note": add_location_note(listing_lookup.get_outage_note(node), params)}

        return await respond(request, build, etag_suffix=get_hourly_etag_suffix(node))

    async def suggest_texts(request: web.Request) -> web.Response:
        """Complete a search text."""
        params = parse_query(request, product_api_schemas.SuggestionRequest)

        def build(tx: Transaction, _catalog: CatalogReader) -> Json:
            return {"suggestions": services.search.suggest(tx, params.q, params.limit)}

        return await respond(request, build)

    async def get_product(request: web.Request) -> web.Response:
        """Return all offers of a product."""
        params = parse_query(request, product_api_schemas.ProductRequest)
        product_id = parse_product_id(request)
        query = to_offer_query(params)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            service = services.search
            seller = bytes.fromhex(params.described_by)
            comparison = None if product_id is None else service.compare_offers(tx, product_id, query, seller=seller)
            origin = {"note": add_location_note(listing_lookup.get_outage_note(node), params)}
            product = _format_comparison(service, tx, catalog, comparison)
            return {"id": str(product_id), **product, "coverage": catalog.get_coverage(), **origin}

        return await respond(request, build, etag_suffix=get_hourly_etag_suffix(node), to_json_ld=to_json_ld)

    async def list_categories(request: web.Request) -> web.Response:
        """Return the co-op's category tree."""

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            counts = services.search.count_by_category(tx, catalog.categories)
            categories = [
                {
                    "id": category.id,
                    "labels": {language: category.get_label(language) for language in LANGUAGES},
                    "count": counts.get(category.id, 0),
                }
                for category in catalog.categories
            ]
            return {"categories": categories}

        return await respond(request, build, etag_suffix=get_hourly_etag_suffix(node))

    def to_json_ld(value: Json) -> Json:
        from coopnode.node.server.api import json_ld

        return json_ld.build_product([offer["listing"] for offer in value["offers"]], get_site_url(node))

    yield from bind_operation(endpoints.PRODUCTS, search_products)
    yield from bind_operation(endpoints.SUGGESTIONS, suggest_texts)
    yield from bind_operation(endpoints.PRODUCT, get_product)
    yield from bind_operation(endpoints.CATEGORIES, list_categories)


def format_results(catalog: CatalogReader, results: models.SearchResults) -> Json:
    """Return one page of product search results as an API payload."""
    return {
        "total": results.total,
        "exact": results.is_exact,
        "products": [
            _format_product(product, add_links(catalog, listing), results.currency)
            for product in results.products
            if (listing := catalog.get_listing(product.offer.member_id, product.offer.sku)) is not None
        ],
        "facets": [{"name": facet.name, "counts": facet.counts, "exact": facet.is_exact} for facet in results.facets],
        "cursor": results.cursor,
        "is_partial_match": results.is_partial_match,
        "currency": results.currency,
        "coverage": catalog.get_coverage(),
    }


def _format_comparison(
    service: SearchService, tx: Transaction, catalog: CatalogReader, comparison: models.OfferComparison | None
) -> Json:
    """Return a product's offers, variants and similar products. Raises NotFoundError if it has no offers."""
    offers = () if comparison is None else comparison.offers
    rows = {offer: row for offer in offers if (row := _format_offer(catalog, offer)) is not None}
    if comparison is None or not rows:
        catalog.require_ranked()
        raise NotFoundError("This product is not currently available from any seller.")
    reference = comparison.reference if comparison.reference in rows else next(iter(rows))
    listing = rows[reference]["listing"]
    family = product_details.load_variants(service, tx, catalog, listing)
    similar = (catalog.get_listing(hit.offer.member_id, hit.offer.sku) for hit in comparison.similar)
    return {
        "title": variants.get_product_title(listing),
        "offers": list(rows.values()),
        "reference": list(rows).index(reference),
        "category": "".join(category.id for category in catalog.list_listing_categories(listing)[-1:]),
        "options": msgspec.to_builtins(variants.build_options(listing, family)),
        "variants": [_format_related(catalog, variant) for variant in family],
        "similar": [_format_related(catalog, other) for other in similar if other],
    }


def _format_related(catalog: CatalogReader, listing: ListingView) -> Json:
    return {"id": str(product_details.get_product_id(listing)), "listing": add_links(catalog, listing)}


def _format_offer(catalog: CatalogReader, offer: models.OfferHit) -> Json | None:
    listing = catalog.get_listing(offer.member_id, offer.sku)
    return None if listing is None else {"listing": add_links(catalog, listing), "distance_m": offer.distance_m}


def _format_product(product: models.ProductHit, listing: ListingView, currency: str) -> Json:
    minor = product.min_price_minor
    return {
        "listing": listing,
        "distance_m": product.offer.distance_m,
        "id": str(product.product_id),
        "links": {"page": f"/product/{product.product_id}", "offers": f"/api/v1/products/{product.product_id}"},
        "matched_by": _MATCH_NAMES.get(product.match_kind),
        "offer_count": product.offer_count,
        "variant_count": product.variant_count,
        "lowest_price": format_price(minor, currency, 1) if minor is not None and currency else None,
        "score_components": product.score_components,
    }
