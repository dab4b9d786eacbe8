"""Tests for shipping methods and their delivery areas."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.node.catalog import shipping_terms
from coopnode.node.catalog.shipping_terms import ShippingTerms

pytestmark = pytest.mark.quick


def make_method(**fields: Any) -> ShippingTerms:
    return ShippingTerms(b"shipping/parcel", "parcel", 500, "EUR", **fields)


@pytest.mark.parametrize(
    ("method", "distance_m", "country", "own_country", "reached"),
    [
        (make_method(), None, "", "", True),
        (make_method(within_m=5_000), 4_999, "DE", "DE", True),
        (make_method(within_m=5_000), 5_001, "DE", "DE", False),
        (make_method(within_m=5_000), None, "DE", "DE", False),
        (make_method(), 9, "DE", "CH", False),
        (make_method(countries=("CH", "DE")), 9, "DE", "CH", True),
        (make_method(), 9, "", "CH", True),
        (make_method(), 9, "DE", "", True),
    ],
)
def test_method_serves_only_its_delivery_area(
    method: ShippingTerms, distance_m: int | None, country: str, own_country: str, reached: bool
) -> None:
    assert method.can_ship_to(distance_m, country, own_country) is reached


@pytest.mark.parametrize("value", [{"kind": "discount"}, {"kind": "shipping", "name": "parcel"}])
def test_policy_without_fee_is_not_a_shipping_method(value: dict[str, Any]) -> None:
    assert shipping_terms.parse_shipping_terms(b"x", value) is None


def test_method_key_is_normalized_and_bounded() -> None:
    assert shipping_terms.derive_shipping_key("Cargo  Bike") == shipping_terms.derive_shipping_key("cargo bike")
    assert len(shipping_terms.derive_shipping_key("ß" * 500)) <= 96


@pytest.mark.parametrize("postcode", ["78701", "78701-1234", "78701 1234"])
def test_zip_code_matches_by_its_first_part(postcode: str) -> None:
    assert make_method(postcodes=("78701",)).can_ship_to(None, "US", "US", postcode)
    assert not make_method(postcodes=("78702",)).can_ship_to(None, "US", "US", postcode)
