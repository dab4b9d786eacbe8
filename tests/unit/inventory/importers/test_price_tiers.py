"""Tests for deriving pack sizes and price tiers with integer prices."""

from __future__ import annotations

from decimal import Decimal
from typing import Any

import pytest

from coopnode.common.errors import ParseError
from coopnode.inventory.importers.price_tiers import build_pricing, recover_gross_price


def build_tiers(*prices: tuple[int, str], currency: str = "EUR", **numbers: int) -> dict[str, Any]:
    tiers = [(Decimal(bound), Decimal(amount)) for bound, amount in prices]
    return build_pricing(tiers, currency, **{name: Decimal(value) for name, value in numbers.items()})


@pytest.mark.parametrize(
    ("actual", "expected"),
    [
        (build_tiers((1, "4.20")), {"price_minor": 420}),
        (
            build_tiers((1, "4.20"), (10, "4"), (100, "3.9")),
            {"price_minor": 420, "price_tiers": [[10, 400], [100, 390]]},
        ),
        (build_tiers((1, "4.20"), (1, "4.50")), {"price_minor": 420}),
        (build_tiers((1, "420"), currency="JPY"), {"price_minor": 420, "currency": "JPY"}),
        (build_tiers((1, "5"), basis_quantity=100), {"price_minor": 5}),
        (build_tiers((1, "4.2"), basis_quantity=100), {"price_minor": 42, "pack_milli": 10_000}),
        (build_tiers((1, "0.0129")), {"price_minor": 129, "pack_milli": 100_000}),
        (
            build_tiers((1, "12"), content_quantity=6, min_quantity=2),
            {"price_minor": 1200, "pack_milli": 6_000, "min_quantity": 2},
        ),
        (build_tiers((5, "12")), {"price_minor": 1200, "min_quantity": 5}),
        (
            build_tiers((1, "0.125"), (1000, "0.1"), min_quantity=15),
            {"price_minor": 125, "price_tiers": [[100, 100]], "min_quantity": 2, "pack_milli": 10_000},
        ),
    ],
)
def test_pack_size_is_scaled_to_integer_price(actual: dict[str, Any], expected: dict[str, Any]) -> None:
    assert actual == {"currency": "EUR"} | expected


def test_no_prices_yield_no_price_fields() -> None:
    assert build_tiers() == {}
    assert build_tiers(content_quantity=6) == {"pack_milli": 6_000}


def test_price_not_integral_per_thousand_is_rejected() -> None:
    with pytest.raises(ParseError, match="too many decimals: EUR allows 2"):
        build_tiers((1, "0.0000123"))


@pytest.mark.parametrize(
    ("amount", "tax_bp", "price_minor"),
    [("2.3364", 700, 250), ("100.0252", 1_900, 11_903), ("2.34", 700, None), ("0.0129", 1_900, None)],
)
def test_gross_price_is_recovered_from_net_price(amount: str, tax_bp: int, price_minor: int | None) -> None:
    assert recover_gross_price(Decimal(amount), "EUR", tax_bp) == price_minor
