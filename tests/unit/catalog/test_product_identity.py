"""Product identity: judged pairs and the invariants of identity keys."""

from __future__ import annotations

from typing import Any

from benchmarks.datasets.product_pairs import load_pairs
from coopnode.catalog import product_identity, unit_prices
from coopnode.catalog.product_identity import ProductMatchKind
from coopnode.catalog.search import tokenizer


def test_no_false_merges_in_judged_pairs() -> None:
    judged = list(load_pairs())
    assert len(judged) >= 200
    false_merges = [(pair.first, pair.second) for pair in judged if pair.is_merged and not pair.is_same]
    assert false_merges == [], "a false merge shows the buyer a wrong price"
    recall = sum(pair.is_merged for pair in judged if pair.is_same) / sum(pair.is_same for pair in judged)
    assert recall > 0.75


def best_key(title: str, unit: str = "", pack_milli: int = 1_000, **fields: Any) -> int:
    return product_identity.compute_product_id(
        tokenizer.fold_title(title), unit_prices.get_pack_amount(unit, pack_milli), unit=unit, **fields
    )


def test_identity_key_records_its_basis() -> None:
    assert product_identity.get_match_kind(best_key(title="Pen", gtin="96385074")) is ProductMatchKind.GTIN
    assert (
        product_identity.get_match_kind(best_key(title="Pen", gtin="96385074", unit="C62", pack_milli=5_000))
        is ProductMatchKind.GTIN
    )
    assert product_identity.get_match_kind(best_key(title="Pen", brand="Stylo", mpn="A-1")) is ProductMatchKind.MPN
    assert product_identity.get_match_kind(best_key(title="Blue ballpoint pen")) is ProductMatchKind.TITLE
    assert best_key(title="Bread") == best_key(title="Pen") == 0, "the title is too short to identify a product"


def all_keys(**listing: object) -> product_identity.Fingerprints:
    return product_identity.compute_fingerprints(
        listing, tokenizer.fold_title(str(listing["title"])), unit_prices.get_listing_amount(listing)
    )


def test_identity_key_is_strongest_available() -> None:
    for pair in load_pairs():
        for listing in (pair.first, pair.second):
            assert best_key(**listing) == next(filter(None, all_keys(**listing)), 0), listing


def test_listing_without_gtin_joins_only_unambiguous_product() -> None:
    plain = all_keys(title="Wheat flour, 1 kg")
    first, second = (all_keys(title="Wheat flour 1 kg", gtin=gtin) for gtin in ("4006381333931", "4012345678901"))
    rye = all_keys(title="Rye flour 1 kg", gtin="96385074")
    assert product_identity.find_merge_targets({1: plain, 2: first, 3: rye}) == {1: 2}
    assert product_identity.find_merge_targets({1: plain, 2: first, 3: second}) == {}, "the match is ambiguous"
    assert product_identity.find_merge_targets({1: first, 2: second}) == {}


def test_join_through_mpn_resolves_to_gtin() -> None:
    drill = {"title": "Cordless drill 18 V blue", "brand": "Bosch", "mpn": "GSR 18"}
    with_gtin, with_mpn, plain = (
        all_keys(gtin="96385074", **drill),
        all_keys(**drill),
        all_keys(title="Cordless drill, 18 V, blue, Bosch"),
    )
    assert product_identity.find_merge_targets({1: with_gtin, 2: with_mpn, 3: plain}) == {2: 1, 3: 1}
    assert product_identity.find_merge_targets({2: with_mpn, 3: plain}) == {3: 2}


def test_gtin_is_recoverable_from_plain_key() -> None:
    assert product_identity.extract_gtin(best_key(title="Pen", gtin="00096385074")) == "96385074"
    assert product_identity.extract_gtin(best_key(title="Pen 5 l", gtin="96385074")) is None
    assert product_identity.extract_gtin(0) is None
