"""Composable validators for decoded maps and arrays.

Validators never fill in defaults; optional fields must be declared. See protocol/spec/core.md §1.3.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import Any

from coopnode.protocol.errors import ProtocolError, RejectionReason

FieldValidator = Callable[[Any, str], None]
"""Takes a value and its field name, and raises ProtocolError if the value is invalid."""
_CLEAN_LINE = re.compile(r"[^\0-\x1f\x7f-\x9f]*")
_CLEAN_LINES = re.compile(r"[^\0-\x08\x0b-\x1f\x7f-\x9f]*")


def _shape_error(name: str, expected: str) -> ProtocolError:
    return ProtocolError(RejectionReason.WRONG_SHAPE, f"'{name}' must be {expected}")


def integer(low: int, high: int) -> FieldValidator:
    """Return a validator for an integer from `low` to `high` inclusive."""

    def check(value: Any, name: str) -> None:
        if type(value) is not int:
            raise _shape_error(name, "a whole number")
        if not low <= value <= high:
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"'{name}' must be from {low} to {high}")

    return check


def binary(length: int) -> FieldValidator:
    """Return a validator for exactly `length` bytes."""

    def check(value: Any, name: str) -> None:
        if type(value) is not bytes or len(value) != length:
            raise _shape_error(name, f"{length} bytes")

    return check


def blob(low: int, high: int) -> FieldValidator:
    """Return a validator for `low` to `high` bytes."""

    def check(value: Any, name: str) -> None:
        if type(value) is not bytes:
            raise _shape_error(name, "bytes")
        if not low <= len(value) <= high:
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"'{name}' must be {low} to {high} bytes long")

    return check


def packed_array(length: int, max_count: int) -> FieldValidator:
    """Return a validator for up to `max_count` concatenated elements of `length` bytes each."""

    def check(value: Any, name: str) -> None:
        blob(0, max_count * length)(value, name)
        if len(value) % length:
            raise _shape_error(name, f"a multiple of {length} bytes long")

    return check


def validate_nil(value: Any, name: str) -> None:
    """Validate that the value is nil."""
    if value is not None:
        raise _shape_error(name, "nil")


def text(low: int, high: int, *, multiline: bool = False) -> FieldValidator:
    """Return a validator for a string of `low` to `high` UTF-8 bytes without control characters.

    C0, C1 and DEL are rejected because they garble terminals and logs. `multiline` allows newlines and tabs.
    """
    is_clean = (_CLEAN_LINES if multiline else _CLEAN_LINE).fullmatch

    def check(value: Any, name: str) -> None:
        if type(value) is not str:
            raise _shape_error(name, "a text")
        size = len(value) if value.isascii() else utf8_length(value, name)
        if not low <= size <= high:
            raise ProtocolError(
                RejectionReason.OUT_OF_RANGE, f"'{name}' must be {low} to {high} bytes long, not {size}"
            )
        if not value.isprintable() and not is_clean(value):
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"'{name}' contains a control character")

    return check


def utf8_length(value: str, name: str) -> int:
    """Return the UTF-8 length. Raises ProtocolError (out_of_range) for a lone surrogate, which JSON allows."""
    try:
        return len(value.encode())
    except UnicodeEncodeError as error:
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"'{name}' cannot be encoded as UTF-8") from error


def is_control(char: str) -> bool:
    """Return whether `char` is a C0, C1 or DEL control character."""
    return char < " " or "\x7f" <= char <= "\x9f"


def boolean(value: Any, name: str) -> None:
    """Validate a boolean."""
    if type(value) is not bool:
        raise _shape_error(name, "true or false")


def one_of(*choices: str) -> FieldValidator:
    """Return a validator for one of the given strings."""

    def check(value: Any, name: str) -> None:
        if type(value) is not str:
            raise _shape_error(name, "a text")
        if value not in choices:
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"'{name}' must be one of: {', '.join(choices)}")

    return check


def array(item: FieldValidator, low: int, high: int) -> FieldValidator:
    """Return a validator for a list of `low` to `high` elements that each pass `item`."""

    def check(value: Any, name: str) -> None:
        if type(value) is not list:
            raise _shape_error(name, "a list")
        if not low <= len(value) <= high:
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"'{name}' must have {low} to {high} items")
        for element in value:
            item(element, name)

    return check


def nullable(inner: FieldValidator) -> FieldValidator:
    """Return a validator that accepts nil or whatever `inner` accepts."""

    def check(value: Any, name: str) -> None:
        if value is not None:
            inner(value, name)

    return check


def string_map(max_count: int, key_bytes: int, value_bytes: int) -> FieldValidator:
    """Return a validator for a string-to-string map with at most `max_count` entries."""
    check_key = text(1, key_bytes)
    check_value = text(0, value_bytes)

    def check(value: Any, name: str) -> None:
        if type(value) is not dict:
            raise _shape_error(name, "a map")
        if len(value) > max_count:
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"'{name}' must have at most {max_count} entries")
        for key, item in value.items():
            check_key(key, name)
            check_value(item, name)

    return check


def check_version(value: Any, description: str) -> None:
    """Raise ProtocolError (wrong_version) if a decoded map's version field `v` is an integer other than 1.

    Call this before validating other fields, which may differ in later versions.
    """
    if type(value) is dict and type(value.get("v")) is int and value["v"] != 1:
        raise ProtocolError(RejectionReason.WRONG_VERSION, f"{description} has unsupported version {value['v']}")


def check_fields(
    value: Any,
    required: dict[str, FieldValidator],
    optional: dict[str, FieldValidator] | None = None,
    *,
    allow_extra: bool = False,
) -> None:
    """Validate a map with all `required` fields and any of the `optional` ones.

    Unknown fields are rejected unless `allow_extra` is set for forward compatibility.
    """
    if type(value) is not dict:
        raise ProtocolError(RejectionReason.WRONG_SHAPE, "expected a map")
    for name in required:
        if name not in value:
            raise ProtocolError(RejectionReason.WRONG_SHAPE, f"'{name}' is missing")
    for name, item in value.items():
        check = required.get(name) or (optional or {}).get(name)
        if check is not None:
            check(item, name)
        elif not allow_extra:
            # The name is untrusted input.
            raise ProtocolError(RejectionReason.WRONG_SHAPE, f"unknown field {name[:40]!a}")


def check_row(value: Any, checks: tuple[tuple[str, FieldValidator], ...]) -> list[Any]:
    """Validate each element of a list with the validator at the same position, and return the list."""
    if type(value) is not list or len(value) != len(checks):
        raise ProtocolError(RejectionReason.WRONG_SHAPE, f"expected a list of {len(checks)} items")
    for item, (name, check) in zip(value, checks, strict=True):
        check(item, name)
    return value


def tuple_of(*checks: tuple[str, FieldValidator]) -> FieldValidator:
    """Return a validator for a fixed-length list whose elements are each checked by their own validator."""

    def check(value: Any, name: str) -> None:
        check_row(value, checks)

    return check


def get_if_valid(value: Mapping[str, Any], name: str, validator: FieldValidator, default: Any) -> Any:
    """Return a field, or *default* if it is absent or invalid.

    For fields that earlier releases ignore: rejecting the record would make nodes disagree on whether it counts.
    """
    try:
        check_fields(dict(value), {name: validator}, allow_extra=True)
    except ProtocolError:
        return default
    return value[name]
