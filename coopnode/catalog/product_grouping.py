"""Merge search results that are the same product, where only some offers have a GTIN (barcode number).

The index gives such offers different product IDs. They are merged only within one page of results, so an offer may
still appear separately on another page. Does no I/O: the caller supplies each offer's product identifiers (see
`product_identity`).
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from coopnode.catalog import product_identity
from coopnode.catalog.models import OfferHit, ProductGrouping, ProductHit, SearchResults
from coopnode.catalog.product_identity import Fingerprints

FingerprintLookup = Callable[[OfferHit], Fingerprints]


def merge_products(
    results: SearchResults, grouping: ProductGrouping, get_fingerprints: FingerprintLookup
) -> SearchResults:
    """Return a page of search results with duplicate products merged. *grouping* sets how strictly they must match."""
    kinds = {product.match_kind for product in results.products} - {None}
    if (
        grouping is ProductGrouping.NONE or len(kinds) < 2
    ):  # All results were identified in the same way, so there is nothing to merge.
        return results
    fingerprints = {
        product.product_id: select_fingerprints(get_fingerprints(product.offer), grouping)
        for product in results.products
        if product.match_kind is not None
    }
    merge_targets = product_identity.find_merge_targets(fingerprints)
    groups: dict[int, list[ProductHit]] = defaultdict(list)
    for product in results.products:
        groups[merge_targets.get(product.product_id, product.product_id)].append(product)
    return replace(results, products=tuple(_merge_group(product_id, group) for product_id, group in groups.items()))


def find_equivalent_products(
    product_id: int, offer: OfferHit, others: Iterable[ProductHit], get_fingerprints: FingerprintLookup
) -> list[int]:
    """Return the IDs of the products in *others* that are the same product as *offer*."""
    fingerprints = {product_id: get_fingerprints(offer)}
    for product in others:
        if product.product_id not in fingerprints:
            fingerprints[product.product_id] = get_fingerprints(product.offer)
    merge_targets = product_identity.find_merge_targets(fingerprints)
    root = merge_targets.get(product_id, product_id)
    return [
        other_id
        for other_id in fingerprints
        if other_id != product_id and merge_targets.get(other_id, other_id) == root
    ]


def select_fingerprints(fingerprints: Fingerprints, grouping: ProductGrouping) -> Fingerprints:
    """Return a listing's (GTIN, MPN, title) fingerprints. The last is 0 if *grouping* does not match by title."""
    return fingerprints if grouping is ProductGrouping.SIMILAR else (*fingerprints[:2], 0)


def _merge_group(product_id: int, group: Sequence[ProductHit]) -> ProductHit:
    """Merge search results that are the same product into one result, based on the first of them."""
    if len(group) == 1:
        return group[0]
    prices = [product.min_price_minor for product in group if product.min_price_minor is not None]
    return replace(
        group[0],
        product_id=product_id,
        match_kind=max(product.match_kind for product in group if product.match_kind is not None),
        offer_count=sum(product.offer_count for product in group),
        min_price_minor=min(prices, default=None),
    )
