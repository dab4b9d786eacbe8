"""Merge products that the index keeps apart, such as offers of which only some have a GTIN (barcode number).

Search results are merged only within one page, so an offer may still appear separately on another page. Does no I/O:
the caller supplies the listings. `product_matching` decides about each pair.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import combinations

from msgspec import structs

from coopnode.node.catalog import product_identity, product_matching
from coopnode.node.catalog.models import OfferHit, ProductGrouping, ProductHit, SearchResults
from coopnode.node.catalog.product_identity import ProductMatchKind
from coopnode.protocol.catalog.listings import ListingRecord

MAX_SIMILAR = 8
_CODE_DIGITS = re.compile(r"\d\d+")
_POSSIBLE_MODEL = re.compile(r"[^\W\d]-?\d[\w-]*\d|\d\d-?[^\W\d]+\d|\d[\d-]{5}")


def merge_products(
    results: SearchResults, grouping: ProductGrouping, get_listing: Callable[[OfferHit], ListingRecord | None]
) -> SearchResults:
    """Return a page of search results with duplicate products merged. *grouping* sets how strictly they must match."""
    if grouping is ProductGrouping.NONE:
        return results
    listings = {
        product.product_id: listing
        for product in results.products
        if product.match_kind is not None and (listing := get_listing(product.offer)) is not None
    }
    targets = find_merge_targets(listings, grouping)
    if not targets:
        return results
    groups: dict[tuple[int, OfferHit | None], list[ProductHit]] = defaultdict(list)
    for product in results.products:
        if product.match_kind is None:  # It stands alone, even if another offer has its ID.
            groups[product.product_id, product.offer].append(product)
        else:
            groups[targets.get(product.product_id, product.product_id), None].append(product)
    total = len(groups) if results.total == len(results.products) else results.total
    return replace(results, total=total, products=tuple(_merge_group(key[0], group) for key, group in groups.items()))


def find_merge_targets(
    listings: Mapping[int, ListingRecord], grouping: ProductGrouping = ProductGrouping.SIMILAR
) -> dict[int, int]:
    """Map the ID of each duplicate product to the ID of the one to merge it into, given a listing of each product.

    Duplicates merge into the product with the more reliable identifier. A product that matches two others, which do not
    match each other, stays unmerged: a title without a GTIN cannot say which of two GTINs it means.
    """
    pairs = _list_candidate_pairs(listings)
    paired = {key for pair in pairs for key in pair}
    profiles = {key: product_matching.build_profile(listings[key]) for key in paired}
    kinds = {key: _get_strongest_kind(profile) for key, profile in profiles.items()}
    matches = {key: {key} for key in profiles}
    for first, second in pairs:
        kind = product_matching.match_products(profiles[first], profiles[second])
        if kind is not None and (grouping is ProductGrouping.SIMILAR or kind is not ProductMatchKind.TITLE):
            matches[first].add(second)
            matches[second].add(first)

    def is_unambiguous(key: int) -> bool:
        peers = {other for other in matches[key] if kinds[other] <= kinds[key]}
        return all(peers <= matches[other] for other in peers)

    targets = {}
    for key, others in matches.items():
        target = min(others, key=lambda other: (kinds[other], other))
        if target != key and is_unambiguous(key) and is_unambiguous(target):
            targets[key] = target
    return {key: targets.get(target, target) for key, target in targets.items()}


def choose_reference(offers: Sequence[tuple[bytes, ListingRecord]], get_seniority: Callable[[bytes], int]) -> int:
    """Return the index of the offer, given as (member ID, listing), whose text and images describe the product.

    It has the title that most sellers use; among equals, the seller with the lowest *seniority* value wins. Nothing
    that one seller can write or repeat counts, so copying a GTIN is not enough to deface a product.
    """
    sellers = Counter(title for _, title in {(member_id, listing["title"].casefold()) for member_id, listing in offers})
    ranks = [(-sellers[listing["title"].casefold()], get_seniority(member_id)) for member_id, listing in offers]
    return ranks.index(min(ranks))


def select_similar(
    offer: OfferHit, listing: ListingRecord, candidates: Iterable[tuple[ProductHit, ListingRecord]]
) -> list[ProductHit]:
    """Return the candidates that are similar to an offer, the most likely first, and one of each family of variants."""
    profile = product_matching.build_profile(listing)
    scored = [
        (product_matching.score_similarity(profile, product_matching.build_profile(other)), hit, other)
        for hit, other in candidates
    ]
    families = {(offer.member_id, listing.get("variant_of", offer.sku))}
    similar = []
    for score, hit, other in sorted(scored, key=lambda entry: -entry[0]):
        family = (hit.offer.member_id, other.get("variant_of", hit.offer.sku))
        # One seller cannot fill the list with near copies.
        seller_count = sum(member_id == hit.offer.member_id for member_id, _ in families)
        if score >= product_matching.MIN_SIMILARITY and family not in families and seller_count < MAX_SIMILAR // 2:
            families.add(family)
            similar.append(hit)
    return similar


def _list_candidate_pairs(listings: Mapping[int, ListingRecord]) -> set[tuple[int, int]]:
    """Return the pairs worth comparing. This runs for every search, and usually finds none without parsing a title."""
    kinds = set(map(product_identity.get_match_kind, listings))
    if kinds == {ProductMatchKind.GTIN}:
        return set()
    buckets: dict[object, list[int]] = defaultdict(list)
    for key, listing in listings.items():
        text = f"{listing['title']} {listing.get('mpn', '')}"
        keys: set[object] = (
            {digits for word in text.split() if _POSSIBLE_MODEL.search(word) for digits in _CODE_DIGITS.findall(word)}
            if _CODE_DIGITS.search(text) and _POSSIBLE_MODEL.search(text)
            else set()
        )
        if len(kinds) > 1:  # otherwise equal fingerprints already have one product ID
            keys.update(filter(None, product_identity.compute_fingerprints(listing)[1:]))
        for bucket in keys:
            buckets[bucket].append(key)
    return {pair for keys in buckets.values() for pair in combinations(keys, 2)}


def _get_strongest_kind(profile: product_matching.ProductProfile) -> int:
    return next((kind for kind, fingerprint in enumerate(profile.fingerprints) if fingerprint), len(ProductMatchKind))


def _merge_group(product_id: int, group: Sequence[ProductHit]) -> ProductHit:
    """Merge search results that are the same product into one result, based on the first of them."""
    if len(group) == 1:
        return group[0]
    available = [product for product in group if not product.is_sold_out]
    prices = [product.min_price_minor for product in available or group if product.min_price_minor is not None]
    return structs.replace(
        group[0],
        product_id=product_id,
        match_kind=max(product.match_kind for product in group if product.match_kind is not None),
        offer_count=sum(product.offer_count for product in group),
        min_price_minor=min(prices, default=None),
        is_sold_out=not available,
    )
