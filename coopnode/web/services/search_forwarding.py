"""Product search forwarded to another node, for nodes that store only some catalogs.

The other node returns a few offers per product, with Merkle proofs. This node verifies them, groups them by product,
and computes seller counts and lowest prices. It cannot tell whether offers were left out.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import partial

from msgspec import structs

from coopnode.catalog import product_grouping, product_identity, variants
from coopnode.catalog.models import ProductGrouping, SearchLocation, SearchQuery
from coopnode.catalog.product_api_schemas import OfferFilterRequest, ProductSearchRequest
from coopnode.catalog.product_details import get_product_id
from coopnode.catalog.product_identity import ProductMatchKind
from coopnode.catalog.proofs import RecordProver
from coopnode.catalog.queries import CatalogCache, CatalogReader
from coopnode.catalog.search import documents
from coopnode.catalog.search.seller_ranking_factors import compute_distance_m
from coopnode.catalog.search_service import SearchService, get_seniority
from coopnode.common.errors import NotFoundError
from coopnode.common.i18n import Message
from coopnode.common.money import format_minor
from coopnode.common.schemas import Json
from coopnode.node.runtime import NodeRuntime
from coopnode.protocol.catalog import proved_records
from coopnode.protocol.limits import MAX_PROVED_ROWS
from coopnode.storage import Transaction
from coopnode.web.services import listing_lookup as listing_service

ROWS_PER_LISTING = 2
NO_OFFERS_MESSAGE = Message("This product is not currently available from any seller.")
MAX_OFFERS_PER_PRODUCT = 6
"""Offers per product in a result page. A request for a single product returns all of them."""


# Serving other nodes


def build_products_bundle(tx: Transaction, search_service: SearchService, query: SearchQuery) -> tuple[str, bytes]:
    """Search for products on behalf of another node; return the next page's cursor and the encoded results.

    The results hold a few offers per product, with Merkle proofs. Fewer products are returned if the proofs get too
    large.
    """
    results = search_service.search(tx, query)
    max_offers = min(
        MAX_OFFERS_PER_PRODUCT, max(1, MAX_PROVED_ROWS // ROWS_PER_LISTING // max(1, len(results.products)))
    )
    keys_by_product = []
    for product in results.products:
        others = search_service.find_offers(tx, product.product_id)[:max_offers] if product.offer_count > 1 else ()
        keys_by_product.append(
            list(dict.fromkeys((offer.member_id, offer.sku) for offer in (product.offer, *others)))[:max_offers]
        )
    rows = RecordProver(tx, search_service.load_visibility(tx)).prove_listings(
        key for keys in keys_by_product for key in keys
    )
    pairs = {
        (row.head.stream.member_id, row.key.decode()): (row, stock)
        for row, stock in zip(rows[::2], rows[1::2], strict=True)
    }
    fitting_count = next(
        (index for index, keys in enumerate(keys_by_product) if index and keys[0] not in pairs), len(keys_by_product)
    )
    if fitting_count < len(keys_by_product):
        results = replace(results, cursor=search_service.search(tx, replace(query, limit=fitting_count)).cursor)
    page_rows = [row for keys in keys_by_product[:fitting_count] for key in keys for row in pairs.get(key, ())]
    return results.cursor, proved_records.encode_proved_records(results.total, page_rows)


def build_offers_bundle(tx: Transaction, search_service: SearchService, product_id: int, query: SearchQuery) -> bytes:
    """Return a product's offers with their Merkle proofs, encoded for another node. Raises NotFoundError."""
    offers = search_service.find_offers(tx, product_id, query)
    if not offers:
        raise NotFoundError(NO_OFFERS_MESSAGE)
    return proved_records.encode_proved_records(
        len(offers),
        RecordProver(tx, search_service.load_visibility(tx)).prove_listings(
            (offer.member_id, offer.sku) for offer in offers
        ),
    )


# Querying other nodes


async def search_remote_products(node: NodeRuntime, cache: CatalogCache, params: ProductSearchRequest) -> Json | None:
    """Search for products on another node. Returns None if local data suffices or no node answered."""
    if params.local_only or not await listing_service.is_partial_replica(node, cache):
        return None
    forwarded = await node.forwarder.search_products(
        _build_forwarded_query(params), limit=params.limit * MAX_OFFERS_PER_PRODUCT
    )
    if forwarded is None:
        return None

    def build(tx: Transaction) -> Json:
        catalog = CatalogReader(tx, node.context, cache)
        listings = listing_service.format_forwarded_listings(catalog, forwarded)
        return {
            "total": forwarded.total,
            "exact": True,
            "products": _group_into_products(node, listings, params)[: params.limit],
            "facets": [],
            "cursor": forwarded.cursor,
            "is_partial_match": False,
            "currency": params.currency or _get_first_currency(listings),
            "coverage": catalog.get_coverage(),
            **listing_service.describe_origin(node, catalog, forwarded, single=False),
        }

    return await node.read(build)


async def fetch_remote_offers(
    node: NodeRuntime, cache: CatalogCache, product_id: str, params: OfferFilterRequest
) -> Json | None:
    """Fetch a product's offers from another node. Returns None if local data suffices or no node answered."""
    if params.local_only or not await listing_service.is_partial_replica(node, cache):
        return None
    forwarded = await node.forwarder.fetch_product(product_id, _build_forwarded_query(params))
    if forwarded is None:
        return None

    def build(tx: Transaction) -> Json | None:
        catalog = CatalogReader(tx, node.context, cache)
        candidates = listing_service.format_forwarded_listings(catalog, forwarded)
        targets = product_grouping.find_merge_targets({get_product_id(listing): listing for listing in candidates})
        root = targets.get(int(product_id), int(product_id)) if product_id.isdecimal() else None
        listings = [listing for listing in candidates if targets.get(key := get_product_id(listing), key) == root]
        if not listings:
            return None
        offer_rows = [
            {"listing": listing, "distance_m": _get_distance_m(node, listing, params)} for listing in listings
        ]
        origin = listing_service.describe_origin(node, catalog, forwarded, single=False)
        described = [(bytes.fromhex(listing["member"]), listing) for listing in listings]
        reference = product_grouping.choose_reference(described, partial(get_seniority, node.context))
        product = {"id": product_id, "title": variants.get_product_title(listings[reference]), "reference": reference}
        return product | {"offers": offer_rows, "coverage": catalog.get_coverage(), **origin}

    return await node.read(build)


def to_products_request(query: SearchQuery) -> ProductSearchRequest:
    """Convert a search query to the request sent to another node. The buyer's location is not sent."""
    return ProductSearchRequest(
        q=query.text,
        category=documents.CATEGORY_SEPARATOR.join(query.category),
        brand=query.brand,
        seller="" if query.seller is None else query.seller.hex(),
        price_from=query.price_from,
        price_to=query.price_to,
        in_stock=int(query.in_stock),
        criteria=",".join(query.criteria),
        sort=query.sort.value,
        limit=query.limit,
        cursor=query.cursor,
    )


def _build_forwarded_query(params: OfferFilterRequest) -> dict[str, str | int]:
    """Return the query parameters for forwarding a search to another node, with facets and re-forwarding off."""
    fields = {name: value for name, value in structs.asdict(params).items() if value not in ("", None)}
    return {name: value for name, value in fields.items() if name not in ("facets", "explain", "described_by")} | {
        "local_only": 1
    }


def _group_into_products(node: NodeRuntime, listings: Sequence[Json], params: ProductSearchRequest) -> list[Json]:
    """Group listings into products, each represented by its first offer."""
    grouping = ProductGrouping(params.grouping)
    groups: dict[int, list[Json]] = {}
    for listing in listings:
        product_id = get_product_id(listing)
        kind = product_identity.get_match_kind(product_id) if product_id != _get_tie_break_key(listing) else None
        is_same = kind is not None and (
            grouping is ProductGrouping.SIMILAR
            or (grouping is ProductGrouping.CODES and kind is not ProductMatchKind.TITLE)
        )
        groups.setdefault(product_id if is_same else _get_tie_break_key(listing), []).append(listing)
    if grouping is not ProductGrouping.NONE:
        identified = {key: first for key, (first, *_) in groups.items() if key != _get_tie_break_key(first)}
        merges = product_grouping.find_merge_targets(identified, grouping)
        for key, other in merges.items():
            groups[other] += groups.pop(key)
    return [
        {
            "listing": first,
            "distance_m": _get_distance_m(node, first, params),
            "id": str(get_product_id(first) if key == _get_tie_break_key(first) else key),
            "matched_by": product_identity.get_match_kind(key).name.lower()
            if key != _get_tie_break_key(first)
            else None,
            "offer_count": 1 + len(others),
            "lowest_price": _get_lowest_price([first, *others]),
            "score_components": [],
        }
        for key, (first, *others) in groups.items()
    ]


def _get_tie_break_key(listing: Json) -> int:
    return documents.hash_listing(bytes.fromhex(listing["member"]), listing["sku"].encode())


def _get_first_currency(listings: Iterable[Json]) -> str:
    """Return the currency of the first priced listing."""
    return next((str(listing["price"]["currency"]) for listing in listings if listing["price"]), "")


def _get_lowest_price(offers: Sequence[Json]) -> Json | None:
    """Return the lowest price among offers, considering only the currency of the first offer that has a price."""
    currency = _get_first_currency(offers)
    prices = [
        listing["price"]["minor"] for listing in offers if listing["price"] and listing["price"]["currency"] == currency
    ]
    if not prices:
        return None
    return {"minor": min(prices), "currency": currency, "text": format_minor(min(prices), currency)}


def _get_distance_m(node: NodeRuntime, listing: Json, params: OfferFilterRequest) -> int | None:
    """Return the distance to the seller, or None if either location is unknown."""
    seller_location = node.indexer.locations.get(bytes.fromhex(listing["member"]))
    buyer_location = parse_buyer_location(params)
    return (
        None
        if buyer_location is None or seller_location is None
        else compute_distance_m(buyer_location, seller_location)
    )


def parse_buyer_location(params: OfferFilterRequest) -> SearchLocation | None:
    """Return the buyer's location, if given."""
    if not params.near:
        return None
    lat_e7, lon_e7 = (parse_degrees_e7(text) for text in params.near.split(","))
    return SearchLocation(lat_e7, lon_e7, params.within_m)


def parse_degrees_e7(text: str) -> int:
    """Parse decimal degrees into units of 1e-7 degrees without using floats."""
    integer, _, fraction = text.partition(".")
    return int(integer + fraction.ljust(7, "0"))
