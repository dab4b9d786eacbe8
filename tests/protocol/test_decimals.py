"""Exact decimal numbers and their single encoding (protocol/spec/core.md §1.3)."""

from __future__ import annotations

from decimal import Decimal
from fractions import Fraction

import pytest

from coopnode.protocol import decimals
from coopnode.protocol.errors import ProtocolError, RejectionReason
from tests.protocol.builders import raises_rejection

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("number", "encoded"), [("2.000", 2), ("1E+2", 100), ("0.350", "0.35"), ("1E-8", "0.00000001")]
)
def test_each_number_has_one_encoding(number: str, encoded: int | str) -> None:
    assert repr(decimals.encode_decimal(Decimal(number))) == repr(encoded)
    assert decimals.decode_decimal(encoded) == Decimal(number)


def test_huge_exponent_is_refused_instead_of_expanded() -> None:
    with raises_rejection(RejectionReason.OUT_OF_RANGE):
        decimals.decode_decimal("1e9999")


@pytest.mark.parametrize("value", ["2", "2.0", "0.350", ".5", "01.5", "-0.5", "1e-1", "0.5\n", 0.5, True, 0])
def test_other_encodings_of_a_quantity_are_rejected(value: object) -> None:
    with pytest.raises(ProtocolError):
        decimals.validate_quantity(value, "quantity")


@pytest.mark.parametrize(("valid", "invalid"), [("0.001", "0.0001"), ("999999999.999", "1000000000.001")])
def test_quantity_is_bounded_in_size_and_decimals(valid: str, invalid: str) -> None:
    decimals.validate_quantity(valid, "quantity")
    with raises_rejection(RejectionReason.OUT_OF_RANGE):
        decimals.validate_quantity(invalid, "quantity")


def test_half_rounds_upward() -> None:
    assert [decimals.round_half_up(Fraction(tenths, 10)) for tenths in (-25, 5, 24, 25)] == [-2, 1, 2, 3]
    assert decimals.round_to_places(Fraction(1, 8), 2) == Decimal("0.13")
