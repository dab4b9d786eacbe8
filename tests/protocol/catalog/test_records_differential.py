"""Differential tests of the fast record decoder against an independent reference implementation."""

from __future__ import annotations

import re
from typing import Any

import msgpack
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from coopnode.protocol.catalog import records
from coopnode.protocol.encoding import decode, unpack
from coopnode.protocol.errors import ProtocolError, RejectionReason
from tests.protocol.builders import FAST_SETTINGS


def reference_verdict(key: bytes, data: bytes) -> RejectionReason | None:
    """Validate a listing step by step per protocol/spec/catalog.md. Return None if it is valid."""
    try:
        sku = key.decode()
    except UnicodeDecodeError:
        return RejectionReason.RECORD_KEY
    if not 1 <= len(key) <= 64 or sku != sku.strip() or has_control_char(sku, ""):
        return RejectionReason.RECORD_KEY
    if len(data) > 16_384:
        return RejectionReason.TOO_LARGE
    try:
        value = unpack(data)
    except ProtocolError as error:
        return error.reason
    try:
        check_types(value, 8)
    except ProtocolError as error:
        return error.reason
    if msgpack.packb(value) != data:
        return RejectionReason.NOT_CANONICAL
    if not isinstance(value, dict) or "title" not in value:
        return RejectionReason.RECORD_VALUE
    if not all(RULES[name](item) for name, item in value.items() if name in RULES):
        return RejectionReason.RECORD_VALUE
    is_price_consistent = ("price_minor" in value) == ("currency" in value) and (
        "price_tiers" not in value or "currency" in value
    )
    return None if is_price_consistent else RejectionReason.RECORD_VALUE


def check_types(value: Any, depth: int) -> None:
    if value is None or type(value) in (bool, int, str, bytes):
        return
    if type(value) not in (list, dict):
        raise ProtocolError(RejectionReason.FORBIDDEN_TYPE, "")
    if depth == 0:
        raise ProtocolError(RejectionReason.TOO_DEEP, "")
    if type(value) is list:
        for item in value:
            check_types(item, depth - 1)
        return
    last = None
    for name, item in value.items():
        if type(name) is not str:
            raise ProtocolError(RejectionReason.FORBIDDEN_TYPE, "")
        if last is not None and name.encode() <= last:
            raise ProtocolError(RejectionReason.NOT_CANONICAL, "")
        last = name.encode()
        check_types(item, depth - 1)


def has_control_char(text: str, allowed: str) -> bool:
    return any((ord(char) < 32 or 127 <= ord(char) <= 159) and char not in allowed for char in text)


def is_decimal(value: Any, low: int, high: int, places: int) -> bool:
    if type(value) is not str:
        return is_integer(value, low, high)
    return bool(re.fullmatch(rf"(0|[1-9][0-9]*)[.][0-9]{{0,{places - 1}}}[1-9]", value)) and float(value) <= high


def is_text(value: Any, low: int, high: int, allowed: str = "") -> bool:
    return type(value) is str and low <= len(value.encode()) <= high and not has_control_char(value, allowed)


def is_integer(value: Any, low: int, high: int) -> bool:
    return type(value) is int and value in range(low, high + 1)


def is_list_of(value: Any, high: int, is_valid: Any) -> bool:
    return type(value) is list and 1 <= len(value) <= high and all(map(is_valid, value))


def is_short_text(value: Any) -> bool:
    return is_text(value, 1, 100)


def is_url(value: Any) -> bool:
    return is_text(value, 1, 500) and value.split("://")[0] in ("http", "https") and "://" in value


def is_gtin(value: Any) -> bool:
    if type(value) is not str or len(value) not in (8, 12, 13, 14) or set(value) - set("0123456789"):
        return False
    padded = value.rjust(14, "0")
    return sum(int(digit) * (3, 1)[index % 2] for index, digit in enumerate(padded)) % 10 == 0


def is_attribute_map(value: Any) -> bool:
    return (
        type(value) is dict
        and len(value) <= 32
        and all(is_text(name, 1, 100) and is_text(item, 0, 500) for name, item in value.items())
    )


def is_price_tiers(value: Any) -> bool:
    def is_tier(tier: Any) -> bool:
        return (
            type(tier) is list and len(tier) == 2 and is_integer(tier[0], 2, 10**9) and is_integer(tier[1], 0, 10**15)
        )

    return is_list_of(value, 16, is_tier) and [tier[0] for tier in value] == sorted({tier[0] for tier in value})


def is_price_before_sale(row: Any) -> bool:
    return type(row) is list and len(row) == 2 and is_integer(row[0], 1, 10**9) and is_integer(row[1], 0, 10**15)


ALLERGEN_NAMES = (
    "gluten crustaceans eggs fish peanuts soybeans milk nuts celery mustard sesame sulphites lupin molluscs"
)


def is_allergen_list(value: Any) -> bool:
    return is_list_of(value, 14, lambda item: item in ALLERGEN_NAMES.split())


RULES: dict[str, Any] = {
    "allergen_traces": is_allergen_list,
    "allergens": is_allergen_list,
    "ingredients": lambda value: is_text(value, 1, 2_000, "\n\t"),
    "manufacturer": lambda value: is_text(value, 1, 500, "\n\t"),
    "responsible_person": lambda value: is_text(value, 1, 500, "\n\t"),
    "safety_information": lambda value: is_text(value, 1, 2_000, "\n\t"),
    "attributes": is_attribute_map,
    "brand": is_short_text,
    "category": lambda value: is_list_of(value, 8, is_short_text),
    "currency": lambda value: type(value) is str and len(value) == 3 and all("A" <= char <= "Z" for char in value),
    "gtin": is_gtin,
    "language": lambda value: is_text(value, 2, 35),
    "min_quantity": lambda value: is_integer(value, 1, 10**9),
    "mpn": is_short_text,
    "pack_milli": lambda value: is_integer(value, 1, 10**15),
    "image_alts": lambda value: is_list_of(value, 32, lambda item: is_text(item, 0, 500)),
    "image_urls": lambda value: is_list_of(value, 16, is_url),
    "images": lambda value: is_list_of(value, 16, lambda item: type(item) is bytes and len(item) == 32),
    "price_minor": lambda value: is_integer(value, 0, 10**15),
    "price_tiers": is_price_tiers,
    "tags": lambda value: is_list_of(value, 32, is_short_text),
    "base_quantity": lambda value: is_integer(value, 1, 10**9),
    "before_sale": lambda value: is_list_of(value, 17, is_price_before_sale),
    "regular_price_minor": lambda value: is_integer(value, 0, 10**15),
    "deposit_minor": lambda value: is_integer(value, 0, 10**15),
    "exemption_reason": lambda value: is_text(value, 1, 500),
    "quantity_step": lambda value: is_decimal(value, 1, 10**9, 3),
    "tax_bp": lambda value: is_decimal(value, 0, 10_000, 2),
    "tax_category": lambda value: value in ("E", "O"),
    "tax_class": lambda value: is_text(value, 1, 40),
    "fulfillment": lambda value: value in ("digital", "service"),
    "weight_tolerance_bp": lambda value: is_integer(value, 0, 10_000),
    "tax_included": lambda value: value is True or value is False,
    "text": lambda value: is_text(value, 0, 8_000, "\n\t"),
    "title": lambda value: is_text(value, 1, 500),
    "unit": lambda value: (
        type(value) is str and len(value) in (2, 3) and all("0" <= char <= "9" or "A" <= char <= "Z" for char in value)
    ),
    "url": is_url,
    "variant_of": lambda value: is_text(value, 1, 64),
    "weight_g": lambda value: is_integer(value, 0, 10**9),
}


def decoder_verdict(key: bytes, data: bytes) -> RejectionReason | None:
    try:
        decoded = records.decode_record("listing", key, data)
    except ProtocolError as error:
        return error.reason
    assert decoded == msgpack.unpackb(data)
    return None


TEXTS = (
    st.text(max_size=6)
    | st.sampled_from(["", "a", "ä" * 50, "é" * 51, "x" * 100, "x" * 101, "x" * 500, "x" * 501, "a\tb", "\x7f", "\x85"])
    | st.sampled_from(["EUR", "eur", "ÄÖÜ", "C62", "C6", "c62", "ⅣⅣⅣ", "١٢٣٤٥٦٧٨", "https://x", "http://é", "ftp://x"])
    | st.sampled_from(["4006381333931", "4006381333932", "73513537", "036000291452", "00012345600012", "x" * 8_001])
)
NUMBERS = st.sampled_from([-1, 0, 1, 9_999, 10_000, 10_001, 10**9, 10**9 + 1, 10**15, 10**15 + 1, 2**64 - 1, -(2**63)])
SCALARS = TEXTS | NUMBERS | st.booleans() | st.none() | st.binary(max_size=3) | st.just(b"p" * 32) | st.floats()
VALUES = st.recursive(
    SCALARS,
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(TEXTS | NUMBERS, inner, max_size=3),
    max_leaves=8,
)
VALID_LISTING: dict[str, Any] = {
    "allergen_traces": ["nuts"],
    "allergens": ["gluten", "milk"],
    "ingredients": "Wheat flour,\nmilk",
    "manufacturer": "Mill\n1 Mill Street",
    "responsible_person": "Importer",
    "safety_information": "Keep dry.",
    "attributes": {"a": "", "b": "ü"},
    "brand": "Müller",
    "category": ["Tools", "Saws"],
    "currency": "EUR",
    "gtin": "4006381333931",
    "language": "de",
    "min_quantity": 1,
    "mpn": "GSR",
    "pack_milli": 1_000,
    "image_alts": ["A drill", ""],
    "image_urls": ["https://example.org/é"],
    "images": [b"p" * 32],
    "price_minor": 100,
    "price_tiers": [[2, 90], [10, 80]],
    "tags": ["new"],
    "tax_bp": 1_900,
    "tax_included": True,
    "text": "two\nlines",
    "title": "Säge",
    "unit": "C62",
    "url": "http://example.org",
    "variant_of": "S-1",
    "weight_g": 0,
    "base_quantity": 100,
    "deposit_minor": 25,
    "before_sale": [[1, 900], [10, 800]],
    "regular_price_minor": 900,
    "exemption_reason": "Care",
    "quantity_step": "0.25",
    "tax_category": "E",
    "tax_class": "food",
    "weight_tolerance_bp": 1_000,
    "fulfillment": "digital",
    "zz": [{"unknown": [None]}],
}


def pack_record(names: list[str], changes: dict[Any, Any], *, in_order: bool) -> bytes:
    value = {name: VALID_LISTING[name] for name in names} | changes
    if in_order:
        value = dict(sorted(value.items(), key=lambda pair: (type(pair[0]) is not str, str(pair[0]))))
    return bytes(msgpack.packb(value))


NAMES = st.lists(st.sampled_from(sorted(VALID_LISTING)), unique=True).map(lambda names: sorted({*names, "title"}))
CHANGES = st.dictionaries(st.sampled_from(sorted(VALID_LISTING)) | TEXTS | st.just(1), VALUES, max_size=2)


@settings(FAST_SETTINGS, max_examples=1_500)
@given(data=st.builds(pack_record, NAMES, CHANGES, in_order=st.booleans() | st.just(True)))
@example(msgpack.packb({"attributes": {"b": "", "a": ""}, "title": "x"}))  # Unsorted keys inside a known field.
@example(msgpack.packb({"title": "x", "zz": {"b": 1, "a": 1}}))  # Unsorted keys inside an unknown field.
@example(msgpack.packb({"title": "x", "zz": [[[[[[[[]]]]]]]]}))
@example(msgpack.packb({"title": "x", "zz": [[[[[[[]]]]]]]}))
@example(msgpack.packb({"title": "x", "zz": [[[[[[[0.5]]]]]]]}))
@example(msgpack.packb({"price_minor": 1, "title": "x"}))
@example(msgpack.packb({1: "x", "title": "x"}))
@example(b"\x82\xa5title\xa1x\xa5title\xa1x")  # Duplicate key.
@example(b"\x81\xd9\x05title\xa1x")  # Overlong encoding.
@example(msgpack.packb({"title": "x", "zz": 1.0}))
@example(msgpack.packb({"title": "x", "zz": "y" * 17_000}))
@pytest.mark.batch
def test_decoder_matches_reference(data: bytes) -> None:
    assert decoder_verdict(b"sku", data) == reference_verdict(b"sku", data)


@settings(FAST_SETTINGS, max_examples=500)
@given(
    intact=st.builds(pack_record, NAMES, CHANGES, in_order=st.just(True)),
    position=st.floats(0, 1, exclude_max=True),
    byte=st.integers(0, 255),
    truncate=st.booleans(),
)
@pytest.mark.batch
def test_decoder_matches_reference_on_corrupted_bytes(
    intact: bytes, position: float, byte: int, truncate: bool
) -> None:
    offset = int(position * len(intact))
    data = intact[:offset] if truncate else intact[:offset] + bytes([byte]) + intact[offset + 1 :]
    assert decoder_verdict(b"sku", data) == reference_verdict(b"sku", data)


@FAST_SETTINGS
@given(key=st.binary(max_size=70) | st.text(max_size=40).map(str.encode) | st.integers(60, 70).map(lambda n: b"x" * n))
def test_decoder_matches_reference_for_any_key(key: bytes) -> None:
    data = msgpack.packb({"title": "x"})
    assert decoder_verdict(key, data) == reference_verdict(key, data)


@pytest.mark.parametrize("name", sorted(VALID_LISTING))
def test_every_field_has_a_valid_and_an_invalid_value(name: str) -> None:
    good = bytes(msgpack.packb({key: VALID_LISTING[key] for key in sorted({"currency", "price_minor", "title", name})}))
    assert decoder_verdict(b"sku", good) is reference_verdict(b"sku", good) is None
    if name in RULES:
        bad = pack_record(["currency", "price_minor", "title"], {name: None}, in_order=True)
        assert decoder_verdict(b"sku", bad) is reference_verdict(b"sku", bad) is RejectionReason.RECORD_VALUE


def test_reference_covers_every_listing_field() -> None:
    required, optional = records._SCHEMAS["listing"]
    assert RULES.keys() == required.keys() | optional.keys()


OTHER_COLLECTION_FIELDS = {
    "stock": ["available", "quantity_milli", "updated_at_ms", "zz"],
    "profile": ["address", "country", "languages", "name", "place", "zz"],
    "storefront": ["name", "text"],
    "policy": ["kind"],
    "later": ["anything"],
}
KEYS = {"stock": b"sku\0", "profile": b"self"}
PLACES = st.sampled_from([{"lat_e7": 1, "lon_e7": 1}, {"lon_e7": 1, "lat_e7": 1}, {"lat_e7": 1}])


@settings(FAST_SETTINGS, max_examples=600)
@given(collection=st.sampled_from(sorted(OTHER_COLLECTION_FIELDS)), in_order=st.booleans(), drawn=st.data())
@pytest.mark.batch
def test_other_collections_match_decode_then_validate(collection: str, in_order: bool, drawn: st.DataObject) -> None:
    names = st.sampled_from(OTHER_COLLECTION_FIELDS[collection]) | TEXTS
    value = drawn.draw(st.dictionaries(names, VALUES | PLACES, max_size=5))
    data = pack_record([], value, in_order=in_order)
    key = KEYS.get(collection, b"key")
    stepwise_reason = direct_reason = None
    try:
        records.check_record_value(collection, decode(data, 16_384))
    except ProtocolError as error:
        stepwise_reason = error.reason
    try:
        records.decode_record(collection, key, data)
    except ProtocolError as error:
        direct_reason = error.reason
    assert direct_reason == stepwise_reason
