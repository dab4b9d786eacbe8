"""Tests for field validators shared by records, orders and goal rooms."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol import fields
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.validation import FieldValidator
from tests.protocol.builders import raises_rejection

pytestmark = pytest.mark.quick


SHAPE = RejectionReason.WRONG_SHAPE
RANGE = RejectionReason.OUT_OF_RANGE


@pytest.mark.parametrize(
    ("check", "value"),
    [
        (fields.validate_currency, "EUR"),
        (fields.validate_unit_code, "KGM"),
        (fields.validate_unit_code, "4G"),
        (fields.validate_gtin, "96385074"),
        (fields.validate_url, "https://example.org"),
        (fields.validate_coordinates, {"lat_e7": -900_000_000, "lon_e7": 1_800_000_000}),
    ],
)
def test_valid_value_is_accepted(check: FieldValidator, value: Any) -> None:
    try:
        check(value, "it")
    except ProtocolError as error:
        pytest.fail(str(error))


@pytest.mark.parametrize(
    ("check", "value", "reason"),
    [
        *[(fields.validate_currency, value, SHAPE) for value in ("eur", "EU", "EURO", b"EUR")],
        *[(fields.validate_unit_code, value, SHAPE) for value in ("kg", "K", "KGMS", 1)],
        *[(fields.validate_gtin, value, RANGE) for value in ("96385075", 96385074)],
        (fields.validate_url, "ftp://example.org", RANGE),
        (fields.validate_url, "http://" + "x" * 500, RANGE),
        (fields.validate_coordinates, {"lat_e7": 900_000_001, "lon_e7": 0}, RANGE),
        (fields.validate_coordinates, {"lat_e7": 0}, SHAPE),
    ],
)
def test_invalid_value_is_rejected(check: FieldValidator, value: Any, reason: RejectionReason) -> None:
    with raises_rejection(reason):
        check(value, "it")


@pytest.mark.parametrize("gtin", ["96385074", "036000291452", "4006381333931", "10614141000415"])
def test_gtin_check_digit_is_validated(gtin: str) -> None:
    assert fields.is_valid_gtin(gtin)
    wrong = gtin[:-1] + str((int(gtin[-1]) + 1) % 10)
    assert not fields.is_valid_gtin(wrong)


@pytest.mark.parametrize("gtin", ["", "1234567", "9638507a", "٩٦٣٨٥٠٧٤", "963850744"])
def test_gtin_with_wrong_length_or_characters_is_invalid(gtin: str) -> None:
    assert not fields.is_valid_gtin(gtin)
