"""Exact decimal numbers in signed data: quantities, unit prices and tax rates.

The encoding has no floats. A whole number is encoded as an integer and any other as text, such as "0.35", so each
number has one encoding. See protocol/spec/core.md §1.3.
"""

from __future__ import annotations

import re
from decimal import Decimal
from fractions import Fraction
from typing import Any

from coopnode.protocol import validation
from coopnode.protocol.errors import ProtocolError, RejectionReason

ExactNumber = int | Decimal
"""A decoded number. Whole numbers are decoded as `int`."""
Quantity = ExactNumber
"""A number of units of sale, with at most QUANTITY_PLACES decimals."""
QUANTITY_PLACES = 3
"""Decimals of a quantity."""
PRICE_PLACES = 8
"""Decimals of a unit price in minor units."""
RATE_PLACES = 2
"""Decimals of a tax rate in basis points."""

_MAX_EXPONENT = 1_000
"""Converting "1e999999999" to an integer would block the whole process, should a caller fail to validate it."""
_FRACTIONAL = re.compile(r"(?:0|[1-9][0-9]{0,15})\.([0-9]{0,15}[1-9])")


def decode_decimal(value: ExactNumber | str) -> ExactNumber:
    """Return a validated field, or the result of arithmetic, as an `int` or a `Decimal` without trailing zeros.

    Raises ProtocolError (out_of_range) for a number that no field or arithmetic can yield.
    """
    if isinstance(value, int):
        return value
    number = Decimal(value)
    if number.adjusted() > _MAX_EXPONENT:
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, "the number is too large")
    return int(number) if number == int(number) else number.normalize()


def encode_decimal(number: ExactNumber) -> int | str:
    """Return a number as it appears in a record or an event."""
    number = decode_decimal(number)
    return number if isinstance(number, int) else f"{number:f}"


def round_half_up(value: Fraction | int) -> int:
    """Round to the nearest integer, and a half upward."""
    return (2 * value.numerator + value.denominator) // (2 * value.denominator)


def round_to_places(value: Fraction, places: int) -> ExactNumber:
    """Round half up to *places* decimals."""
    return decode_decimal(f"{round_half_up(value * 10**places)}e-{places}")


def decimal_validator(low: int, high: int, places: int) -> validation.FieldValidator:
    """Return a validator for an integer from *low* to *high*, or a fraction above 0 and below *high* as text."""
    check_integer = validation.integer(low, high)

    def check(value: Any, name: str) -> None:
        match = _FRACTIONAL.fullmatch(value) if type(value) is str else None
        if match is None:
            check_integer(value, name)
        elif len(match[1]) > places or Decimal(value) > high:
            raise ProtocolError(
                RejectionReason.OUT_OF_RANGE, f"'{name}' must be at most {high}, with at most {places} decimals"
            )

    return check


validate_quantity = decimal_validator(1, 10**9, QUANTITY_PLACES)
validate_tax_rate = decimal_validator(0, 10_000, RATE_PLACES)
