"""Converts the API's search parameters to search queries."""

from __future__ import annotations

from msgspec.structs import replace

from coopnode.common.units import BaseUnit
from coopnode.node.catalog import models, product_api_schemas
from coopnode.node.catalog.categories.tree import parse_category_id


def to_offer_query(params: product_api_schemas.OfferFilterRequest) -> models.SearchQuery:
    """Return the query that filters and sorts the offers of one product."""
    return models.SearchQuery(
        near=_parse_buyer_location(params),
        criteria=tuple(name.strip() for name in params.criteria.split(",") if name.strip()),
        in_stock=bool(params.in_stock),
        sort=models.SearchSort(params.sort),
    )


def to_listing_query(params: product_api_schemas.CatalogFilterRequest) -> models.SearchQuery:
    """Return the query for the text, filters and sort order that all searches share."""
    return replace(
        to_offer_query(params),
        text=params.q,
        category=parse_category_id(params.category),
        brand=params.brand,
        attributes=models.parse_attributes(params.attributes),
        seller=bytes.fromhex(params.seller) if params.seller else None,
        language=params.language,
        currency=params.currency,
        price_from=params.price_from,
        price_to=params.price_to,
        measure=BaseUnit(params.measure) if params.measure else None,
        unit_price_from=params.unit_price_from,
        unit_price_to=params.unit_price_to,
    )


def to_product_query(params: product_api_schemas.ProductSearchRequest) -> models.SearchQuery:
    """Return the query for one page of products."""
    return replace(
        to_listing_query(params),
        grouping=models.ProductGrouping(params.grouping),
        group_variants=params.grouping != "none",
        limit=params.limit,
        cursor=params.cursor,
        facets=bool(params.facets),
        attribute_facet=bool(params.attribute_facet or params.attributes),
        explain=bool(params.explain),
    )


def add_location_note(note: str, params: product_api_schemas.OfferFilterRequest) -> str:
    """Extend a response's note if a distance lacks its origin. Release 0.3 accepted that, so it is no error."""
    if params.near or (params.sort != "distance" and params.within_m is None):
        return note
    return f"{note} Sorting or filtering by distance needs a location, such as near=52.52,13.405.".lstrip()


def _parse_buyer_location(params: product_api_schemas.OfferFilterRequest) -> models.SearchLocation | None:
    if not params.near:
        return None
    lat_e7, lon_e7 = (parse_degrees_e7(text) for text in params.near.split(","))
    return models.SearchLocation(lat_e7, lon_e7, params.within_m)


def parse_degrees_e7(text: str) -> int:
    """Parse decimal degrees into units of 1e-7 degrees without using floats."""
    integer, _, fraction = text.partition(".")
    return int(integer + fraction.ljust(7, "0"))
