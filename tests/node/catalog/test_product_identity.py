"""Product identity and matching: judged pairs, and the rules that keep different products apart."""

from __future__ import annotations

from typing import Any

import pytest

from benchmarks.datasets.product_pairs import load_pairs
from coopnode.node.catalog import product_identity, unit_prices
from coopnode.node.catalog.models import ProductGrouping
from coopnode.node.catalog.product_grouping import choose_reference, find_merge_targets
from coopnode.node.catalog.product_identity import ProductMatchKind
from coopnode.node.catalog.product_matching import MIN_SIMILARITY, build_profile, match_products, score_similarity
from coopnode.protocol.catalog.listings import ListingDetails, ListingRecord

pytestmark = pytest.mark.quick


def get_id(title: str, unit: str = "", pack_milli: int = 1_000, **fields: Any) -> int:
    amount = unit_prices.get_pack_amount(unit, pack_milli)
    return product_identity.compute_product_id(title, amount, unit=unit, **fields)


def merge(*listings: Any, grouping: ProductGrouping = ProductGrouping.SIMILAR) -> dict[int, int]:
    """Return the merge targets by position."""
    ids = [get_id(**listing) for listing in listings]
    targets = find_merge_targets(dict(zip(ids, listings, strict=True)), grouping)
    return {ids.index(key): ids.index(target) for key, target in targets.items()}


def test_no_false_merges_in_judged_pairs() -> None:
    judged = list(load_pairs())
    assert len(judged) >= 200
    false_merges = [(pair.first, pair.second) for pair in judged if pair.is_merged and not pair.is_same]
    assert false_merges == [], "a false merge shows the buyer a wrong price"
    recall = sum(pair.is_merged for pair in judged if pair.is_same) / sum(pair.is_same for pair in judged)
    assert recall > 0.75


def test_minus_sign_makes_another_product() -> None:
    assert get_id("Sleeping bag -10 °C") == get_id("Sleeping bag \u221210 °C") != get_id("Sleeping bag 10 °C")


def test_product_id_records_its_basis() -> None:
    assert product_identity.get_match_kind(get_id("Pen", gtin="96385074")) is ProductMatchKind.GTIN
    assert product_identity.get_match_kind(get_id("Pen", "C62", 5_000, gtin="96385074")) is ProductMatchKind.GTIN
    assert product_identity.get_match_kind(get_id("Pen", brand="Stylo", mpn="A-1")) is ProductMatchKind.MPN
    assert product_identity.get_match_kind(get_id("Blue ballpoint pen")) is ProductMatchKind.TITLE
    assert get_id("Bread") == get_id("Pen") == 0, "the title is too short to identify a product"


def test_product_id_is_strongest_fingerprint() -> None:
    for pair in load_pairs():
        for listing in (pair.first, pair.second):
            assert get_id(**listing) == next(filter(None, product_identity.compute_fingerprints(listing)), 0), listing


def test_listing_without_gtin_joins_only_unambiguous_product() -> None:
    plain = {"title": "Wheat flour, 1 kg"}
    first, second = ({"title": "Wheat flour 1 kg", "gtin": gtin} for gtin in ("4006381333931", "4012345678901"))
    assert merge(plain, first, {"title": "Rye flour 1 kg", "gtin": "96385074"}) == {0: 1}
    assert merge(plain, first, grouping=ProductGrouping.CODES) == {}
    assert merge(plain, first, second) == {}, "the match is ambiguous"


def test_join_through_mpn_resolves_to_gtin() -> None:
    with_mpn = {"title": "Cordless drill 18 V blue", "brand": "Bosch", "mpn": "GSR 18"}
    plain = {"title": "Cordless drill, 18 V, blue, Bosch"}
    assert merge(with_mpn | {"gtin": "96385074"}, with_mpn, plain) == {1: 0, 2: 0}
    assert merge(with_mpn, plain) == {1: 0}


def test_vague_title_does_not_bridge_two_products() -> None:
    vague, front, rear = ({"title": f"Norvik XR-5000 {word} brake"} for word in ("", "front", "rear"))
    assert len(merge(vague, front)) == 1
    assert merge(vague, front, rear) == {}


@pytest.mark.parametrize(
    ("first", "second", "expected"),
    [
        ("Norvik KX-TG9343 cordless phone", "Norvik black telephone with answering machine KXTG9343T", True),
        ("Earl Grey tea bags, 50 pieces", "Tea bags Earl Grey, 50 pieces", True),
        ("Norvik KX-TG9343 cordless phone", "Norvik KX-TG1020 cordless phone", False),
        ("Wheat flour 1 kg", "Claw hammer 1 kg", False),
    ],
)
def test_uncertain_match_is_similar_and_not_merged(first: str, second: str, expected: bool) -> None:
    profiles = build_profile({"title": first}), build_profile({"title": second})
    assert match_products(*profiles) is None
    assert (score_similarity(*profiles) >= MIN_SIMILARITY) is expected


@pytest.mark.parametrize(
    "word",
    ["Used", "Gebrauchter", "defekte", "generalüberholt", "B-Ware", "reconditionnée", "Second-hand", "pre-owned"],
)
def test_second_hand_goods_do_not_match_new_ones_by_gtin(word: str) -> None:
    new = ListingDetails(title="Bosch GSR 12", gtin="96385074")
    in_title = build_profile({**new, "title": f"{word} Bosch GSR 12"})
    in_attribute = build_profile({**new, "attributes": {"Condition": word}})
    assert match_products(build_profile(new), in_title) is None
    assert match_products(build_profile(new), in_attribute) is None
    assert match_products(in_title, in_attribute) is ProductMatchKind.GTIN


def test_brand_is_found_in_a_title_that_spells_out_its_umlaut() -> None:
    first = build_profile({"title": "Bergkäse", "brand": "Müller", "gtin": "96385074"})
    second = build_profile({"title": "Mueller Bergkäse", "brand": "Alois", "gtin": "96385074"})
    assert match_products(first, second) is ProductMatchKind.GTIN


def test_reference_offer_cannot_be_bought_with_text_or_copies() -> None:
    honest = ListingRecord(title="Claw hammer")
    copy = ListingRecord(title="Do not buy", text="long " * 500)
    seniority = {b"early": 1, b"late": 2, b"later": 3}.__getitem__
    assert choose_reference([(b"late", copy)] * 5 + [(b"early", honest)], seniority) == 5
    assert choose_reference([(b"early", copy), (b"late", honest), (b"later", honest)], seniority) == 1


def test_gtin_is_recoverable_from_plain_id() -> None:
    assert product_identity.extract_gtin(get_id("Pen", gtin="00096385074")) == "96385074"
    assert product_identity.extract_gtin(get_id("Pen 5 l", gtin="96385074")) is None
    assert product_identity.extract_gtin(0) is None


@pytest.mark.parametrize("title", ["-", "+", "for", "x" * 500, "1" * 500, "1-" * 250, "², ½ ٣", "(,)", "_"])
def test_any_title_can_be_compared(title: str) -> None:
    profile = build_profile({"title": title, "brand": title[:100], "mpn": title[:100]})
    score_similarity(profile, profile)
    match_products(profile, profile)
