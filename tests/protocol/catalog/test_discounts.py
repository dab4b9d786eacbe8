"""Tests for member discounts: the best single rule applies, regardless of order."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.catalog import discounts
from coopnode.protocol.catalog.discounts import DiscountBuyer, DiscountedPrice
from coopnode.protocol.catalog.listings import ListingRecord
from tests.protocol.builders import FAST_SETTINGS

ANNA = b"a" * 20
LISTING: ListingRecord = {
    "price_minor": 1_000,
    "currency": "EUR",
    "price_tiers": [[10, 900]],
    "category": ["Food", "Bread"],
    "tags": ["organic"],
}


def make_rule(**changes: Any) -> dict[str, Any]:
    return {"name": "members", "audience": "members", "discount_bp": 1_000, **changes}


def compute_price(*rules: dict[str, Any], quantity: int = 1, gives_bp: int = 0, now_ms: int = 5) -> DiscountedPrice:
    buyer = DiscountBuyer(ANNA, lambda criterion: criterion == "local", gives_bp, 2)
    return discounts.calculate_price(rules, buyer, "loaf", LISTING, quantity, now_ms)


@pytest.mark.parametrize(
    ("changes", "unit_price_minor"),
    [
        ({}, 900),
        ({"audience": "criterion", "criterion": "local"}, 900),
        ({"audience": "criterion", "criterion": "far"}, 1_000),
        ({"audience": "named", "members": [ANNA]}, 900),
        ({"audience": "named", "members": [b"b" * 20]}, 1_000),
        ({"category": ["Food"]}, 900),
        ({"category": ["Food", "Bread", "Rye"]}, 1_000),
        ({"category": ["Tools"]}, 1_000),
        ({"tag": "organic"}, 900),
        ({"tag": "new"}, 1_000),
        ({"skus": ["roll", "loaf"]}, 900),
        ({"skus": ["roll"]}, 1_000),
        ({"min_quantity": 2}, 1_000),
        ({"until_ms": 5}, 900),
        ({"until_ms": 4}, 1_000),
        ({"discount_bp": 10_000}, 0),
    ],
)
def test_rule_applies_only_if_all_conditions_match(changes: dict[str, Any], unit_price_minor: int) -> None:
    assert compute_price(make_rule(**changes)) == DiscountedPrice(
        unit_price_minor, "members" if unit_price_minor < 1_000 else ""
    )


def test_fixed_price_applies_if_lower_and_in_same_currency() -> None:
    fixed = {"name": "loaf", "audience": "members", "unit_price_minor": 700, "currency": "EUR"}
    assert compute_price(fixed) == DiscountedPrice(700, "loaf")
    assert compute_price({**fixed, "currency": "CHF"}) == DiscountedPrice(1_000)
    assert compute_price({**fixed, "unit_price_minor": 1_200}) == DiscountedPrice(1_000)


def test_percentage_stacks_on_price_tiers_only_if_enabled() -> None:
    assert compute_price(make_rule(discount_bp=500), quantity=10) == DiscountedPrice(900)
    assert compute_price(make_rule(discount_bp=1_500), quantity=10) == DiscountedPrice(850, "members")
    assert compute_price(make_rule(discount_bp=500, applies_to_tiers=True), quantity=10) == DiscountedPrice(
        855, "members"
    )


@pytest.mark.parametrize(("rules_version", "prices"), [(1, [765, 765, 765]), (2, [850, 850, 810])])
def test_percentage_comes_off_a_sale_price_only_under_version_1(rules_version: int, prices: list[int]) -> None:
    listing: ListingRecord = {"price_minor": 850, "currency": "EUR", "before_sale": [[1, 1_000], [10, 900]]}
    buyer = DiscountBuyer(ANNA, lambda _: False, 0, rules_version)
    rules = [make_rule(applies_to_tiers=True)]
    results = [discounts.calculate_price(rules, buyer, "loaf", listing, quantity, 5) for quantity in (0, 9, 10)]
    assert [result.unit_price_minor for result in results] == prices


def test_mutual_discount_is_capped_by_what_the_buyer_grants() -> None:
    mutual = make_rule(audience="mutual")
    assert compute_price(mutual) == DiscountedPrice(1_000)
    assert compute_price(mutual, gives_bp=300) == DiscountedPrice(970, "members")
    assert compute_price(mutual, gives_bp=5_000) == DiscountedPrice(900, "members")
    assert compute_price(
        {"name": "a", "audience": "mutual", "unit_price_minor": 1, "currency": "EUR"}, gives_bp=5_000
    ) == DiscountedPrice(1_000)


@pytest.mark.parametrize(
    ("rules", "gives_bp"),
    [
        ([make_rule(audience="mutual"), make_rule(discount_bp=200)], 1_000),
        ([make_rule(audience="named", members=[b"b" * 20])], 0),
        ([make_rule(until_ms=4)], 0),
        ([make_rule(until_ms=5)], 1_000),
        ([make_rule(min_quantity=1_000)], 0),
        ([make_rule(skus=["old hat"])], 0),
        ([make_rule(tag="new")], 0),
        ([make_rule(category=["Tools"])], 0),
    ],
)
def test_only_catalog_wide_discounts_count_as_reciprocal(rules: list[dict[str, Any]], gives_bp: int) -> None:
    assert discounts.get_storewide_discount_bp(rules, ANNA, lambda _: False, 5) == gives_bp


rule_lists = st.lists(
    st.builds(
        make_rule,
        name=st.sampled_from("abc"),
        audience=st.sampled_from(["members", "mutual"]),
        discount_bp=st.integers(1, 10_000),
        applies_to_tiers=st.booleans(),
        min_quantity=st.integers(1, 12),
    ),
    max_size=5,
)


@FAST_SETTINGS
@given(rule_lists, st.integers(1, 20), st.integers(0, 10_000), st.randoms(use_true_random=False))
def test_price_is_independent_of_rule_order(rules: list[Any], quantity: int, gives_bp: int, rng: Any) -> None:
    result = compute_price(*rules, quantity=quantity, gives_bp=gives_bp)
    assert 0 <= result.unit_price_minor <= 1_000
    rng.shuffle(rules)
    assert compute_price(*rules, quantity=quantity, gives_bp=gives_bp) == result
