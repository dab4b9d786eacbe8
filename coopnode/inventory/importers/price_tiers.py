"""Convert wholesale pricing (price per 100, volume tiers) to a pack size with exact prices.

Prices are never rounded. If a single piece has no exact price in minor units (cents), the product is sold in packs of
10, 100 or 1000 pieces.
"""

from __future__ import annotations

from collections.abc import Iterable
from decimal import Decimal
from fractions import Fraction
from math import ceil
from typing import Any

from coopnode.common.errors import ParseError
from coopnode.common.money import currency_exponent

_MAX_TIERS = 16
_PACK_SIZES = (1, 10, 100, 1000)
_BP_SCALE = 10_000
_TOLERANCE_MINOR = Fraction(1, 100)
"""Rounding error allowed when recovering a tax-inclusive price from a net price, which has two extra decimals."""


def build_pricing(
    prices: Iterable[tuple[Decimal, Decimal]],
    currency: str,
    *,
    basis_quantity: Decimal = Decimal(1),
    content_quantity: Decimal = Decimal(1),
    min_quantity: Decimal = Decimal(1),
) -> dict[str, Any]:
    """Return a listing's `price_minor`, `currency`, `price_tiers`, `pack_milli` and `min_quantity`, where known.

    `prices` are (minimum quantity, price per `basis_quantity`) pairs, in major currency units. Quantities are in the
    supplier's order unit, such as boxes; `content_quantity` is how much one box holds. Raises ParseError.
    """
    if not basis_quantity:
        raise ParseError("the price has a base quantity of 0")
    # For duplicate tiers the first price wins; the others are for other countries.
    tiers: dict[Decimal, Fraction] = {}
    for bound, amount in prices:
        tiers.setdefault(
            max(bound, Decimal(1)), Fraction(amount.scaleb(currency_exponent(currency))) / Fraction(basis_quantity)
        )
    pack_size = _find_pack_size(tiers.values(), basis_quantity)
    if pack_size is None:
        places, unit_price = (
            currency_exponent(currency),
            float(next(iter(tiers.values()))) / 10 ** currency_exponent(currency),
        )
        raise ParseError(
            "'{text}' has too many decimals: {currency} allows {places}",
            text=f"{unit_price:g}",
            currency=currency,
            places=places,
        )
    pricing: dict[str, Any] = {}
    if content_quantity * pack_size != 1:
        pricing["pack_milli"] = int(content_quantity * pack_size * 1000)
    if tiers:
        (lowest, first), *higher_tiers = sorted(tiers.items())
        pricing |= {"price_minor": int(first * pack_size), "currency": currency}
        price_tiers = {
            ceil(bound / pack_size): int(tier_price * pack_size)
            for bound, tier_price in higher_tiers
            if bound > pack_size
        }
        if price_tiers:
            pricing["price_tiers"] = [[quantity, price_minor] for quantity, price_minor in price_tiers.items()][
                :_MAX_TIERS
            ]
        min_quantity = max(min_quantity, lowest)
    if min_quantity > pack_size:
        pricing["min_quantity"] = ceil(min_quantity / pack_size)
    return pricing


def recover_gross_price(amount: Decimal, currency: str, tax_bp: int | str) -> int | None:
    """Return the tax-inclusive price in minor units from which the net `amount` was calculated, or None.

    For example, a net amount of 2.3364 at 7 % tax comes from a price of 2.50.
    """
    minor = Fraction(amount.scaleb(currency_exponent(currency)))
    gross = minor * (_BP_SCALE + Fraction(tax_bp)) / _BP_SCALE
    rounded = round(gross)
    return rounded if minor.denominator != 1 and abs(gross - rounded) <= _TOLERANCE_MINOR else None


def _find_pack_size(prices: Iterable[Fraction], basis_quantity: Decimal) -> int | None:
    """Return the smallest supported pack size at which every price is a whole number of minor units, or None."""
    unit_prices = list(prices)
    basis_sizes = [int(basis_quantity)] if basis_quantity == basis_quantity.to_integral_value() else []
    sizes = sorted({*_PACK_SIZES, *basis_sizes})
    return next((size for size in sizes if all((price * size).denominator == 1 for price in unit_prices)), None)
