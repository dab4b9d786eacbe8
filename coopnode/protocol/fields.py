"""Field validators shared by catalog records, orders and goal rooms.

Each raises ProtocolError for an invalid value. See protocol/spec/catalog.md.
"""

from __future__ import annotations

from typing import Any

from coopnode.protocol import validation
from coopnode.protocol.errors import ProtocolError, RejectionReason

_UPPER = frozenset("ABCDEFGHIJKLMNOPQRSTUVWXYZ")
_UPPER_DIGITS = _UPPER | frozenset("0123456789")
_DIGIT_VALUES = bytes.maketrans(b"0123456789", bytes(range(10)))
_URL_TEXT = validation.text(1, 500)


def is_valid_gtin(gtin: str) -> bool:
    """Return whether `gtin` has 8, 12, 13 or 14 digits and a valid check digit (GS1 General Specifications 7.9)."""
    if not gtin.isascii() or not gtin.isdigit() or len(gtin) not in (8, 12, 13, 14):
        return False
    digits = gtin.encode().translate(_DIGIT_VALUES)
    return (sum(digits) + 2 * sum(digits[-2::-2])) % 10 == 0  # Weights alternate 1, 3 from the right.


def validate_currency(value: Any, name: str) -> None:
    """Validate an ISO 4217 currency code."""
    if type(value) is not str or len(value) != 3 or not _UPPER.issuperset(value):
        raise ProtocolError(RejectionReason.WRONG_SHAPE, f"'{name}' must be three capital letters (ISO 4217)")


def validate_unit_code(value: Any, name: str) -> None:
    """Validate a UN/ECE unit code such as KGM."""
    if type(value) is not str or not 2 <= len(value) <= 3 or not _UPPER_DIGITS.issuperset(value):
        raise ProtocolError(RejectionReason.WRONG_SHAPE, f"'{name}' must be a UN/ECE Recommendation 20 code")


def validate_region(value: Any, name: str) -> None:
    """Validate a state or province: an ISO 3166-2 code without its country, such as NY."""
    if type(value) is not str or not 1 <= len(value) <= 3 or not _UPPER_DIGITS.issuperset(value):
        raise ProtocolError(RejectionReason.WRONG_SHAPE, f"'{name}' must be 1 to 3 capital letters or digits")


def validate_gtin(value: Any, name: str) -> None:
    """Validate a GTIN (barcode number)."""
    if type(value) is not str or not is_valid_gtin(value):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"'{name}' must be a GTIN with a valid check digit")


def validate_url(value: Any, name: str) -> None:
    """Validate an HTTP or HTTPS URL."""
    _URL_TEXT(value, name)
    if not value.startswith(("https://", "http://")):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"'{name}' must begin with https:// or http://")


def validate_coordinates(value: Any, name: str) -> None:
    """Validate WGS 84 coordinates in units of 1e-7 degrees."""
    try:
        validation.check_fields(
            value,
            {
                "lat_e7": validation.integer(-900_000_000, 900_000_000),
                "lon_e7": validation.integer(-1_800_000_000, 1_800_000_000),
            },
        )
    except ProtocolError as error:
        raise ProtocolError(error.reason, f"'{name}': {error.detail}") from error
