"""Tests for converting wholesale prices to exact listing prices."""

from __future__ import annotations

from decimal import Decimal
from typing import Any

import pytest

from coopnode.common.errors import ParseError
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports.price_tiers import build_pricing

pytestmark = pytest.mark.quick


def build_tiers(*prices: tuple[int, str], currency: str = "EUR", base: str = "1", **tax: Any) -> ListingRecord:
    tiers = [(Decimal(bound), Decimal(amount)) for bound, amount in prices]
    return build_pricing(tiers, currency, base_quantity=Decimal(base), **tax)


@pytest.mark.parametrize(
    ("actual", "expected"),
    [
        (build_tiers((1, "4.20")), {"price_minor": 420}),
        (
            build_tiers((1, "4.2"), (100, "3.9"), (10, "4")),
            {"price_minor": 420, "price_tiers": [[10, 400], [100, 390]]},
        ),
        (build_tiers((1, "4.20"), (1, "4.50")), {"price_minor": 420}),
        (build_tiers((1, "420"), currency="JPY"), {"price_minor": 420, "currency": "JPY"}),
        (build_tiers((1, "4.2"), base="100"), {"price_minor": 420, "base_quantity": 100}),
        (build_tiers((1, "1.50"), base="0.1"), {"price_minor": 1500}),
        (build_tiers((1, "0.0129")), {"price_minor": 129, "base_quantity": 100}),
        (build_tiers((5, "12")), {"price_minor": 1200, "min_quantity": 5}),
        (
            build_tiers((1, "0.125"), (1000, "0.1")),
            {"price_minor": 125, "price_tiers": [[1000, 100]], "base_quantity": 10},
        ),
    ],
)
def test_prices_are_exact(actual: dict[str, Any], expected: dict[str, Any]) -> None:
    assert actual == {"currency": "EUR"} | expected


def test_no_prices_yield_no_price_fields() -> None:
    assert build_tiers() == {}


def test_price_with_too_many_decimals_is_rejected() -> None:
    with pytest.raises(ParseError, match="too many decimals: EUR allows 2"):
        build_tiers((1, "0.000000001"))


@pytest.mark.parametrize(
    ("amount", "tax_bp", "price_minor", "is_gross"),
    [
        ("2.3364", 700, 250, True),
        ("100.0252", 1_900, 11_903, True),
        ("2.34", 700, 234, False),
        ("0.0129", 1_900, 129, False),
    ],
)
def test_gross_price_is_recovered_from_net_price(amount: str, tax_bp: int, price_minor: int, is_gross: bool) -> None:
    pricing = build_tiers((1, amount), tax_included=False, tax_bp=tax_bp)
    assert (pricing["price_minor"], pricing["tax_included"]) == (price_minor, is_gross)
