"""Tests for validating catalog records and their keys."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.catalog import records
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import InternalError, ProtocolError, RejectionReason
from tests.protocol.builders import FAST_SETTINGS, raises_rejection

KEY = RejectionReason.RECORD_KEY
VALUE = RejectionReason.RECORD_VALUE

VALID_RECORDS: list[tuple[str, bytes, dict[str, Any]]] = [
    ("listing", b"apple", {"title": "Apple"}),
    (
        "listing",
        b"apple",
        {
            "title": "Apple",
            "attributes": {"color": "red"},
            "brand": "Orchard",
            "category": ["Food", "Fruit"],
            "currency": "EUR",
            "gtin": "4006381333931",
            "language": "de",
            "min_quantity": 1,
            "mpn": "A-1",
            "pack_milli": 1500,
            "image_urls": ["https://example.org/a.jpg", "http://example.org/b.jpg"],
            "images": [bytes(32)],
            "price_minor": 0,
            "price_tiers": [[2, 0], [12, 0]],
            "tags": ["organic"],
            "tax_bp": 700,
            "tax_included": True,
            "text": "Red\nand round",
            "unit": "KGM",
            "url": "https://example.org/apple",
            "variant_of": "fruit",
            "weight_g": 120,
        },
    ),
    ("stock", b"apple\0", {"updated_at_ms": 1, "quantity_milli": 0}),
    ("stock", b"apple\0shed 2", {"updated_at_ms": 1, "available": False}),
    ("profile", b"self", {"name": "Orchard", "place": {"lat_e7": -900_000_000, "lon_e7": 1_800_000_000}}),
    ("profile", b"self", {"name": "Orchard", "country": "AT", "url": "https://example.org", "languages": ["de"]}),
    ("profile", b"self", {"name": "Orchard", "opening_hours": "Sa 08:00-12:00"}),
    ("policy", b"post", {"kind": "shipping", "fee_minor": 490, "currency": "EUR", "days": [1, 3]}),
    ("storefront", b"any", {"name": "Shop", "text": ""}),
    ("discount", b"many", {"name": "Many", "audience": "members", "discount_bp": 500, "min_quantity": 10}),
    ("discount", b"crate", {"name": "Crates", "audience": "mutual", "unit_price_minor": 900, "currency": "EUR"}),
    ("testimonial", b"0123456789abcdef", {"signed": bytes(65)}),
    ("rfq", b"1", {"title": "A plough", "updated_at_ms": 1}),
    (
        "rfq",
        b"1",
        {"title": "Rye", "updated_at_ms": 1, "quantity_milli": 1, "unit": "TNE", "text": "", "until_ms": 2},
    ),
    ("policy", b"any", {"kind": "discount", "anything": [1, {"else": b"x"}]}),
    ("a-later-one", b"\xff", {"field": "of a newer node"}),
]


@pytest.mark.parametrize(("collection", "key", "value"), VALID_RECORDS)
def test_valid_record_round_trips(collection: str, key: bytes, value: dict[str, Any]) -> None:
    assert records.decode_record(collection, key, records.encode_record(collection, key, value)) == value


INVALID_RECORDS: list[tuple[str, dict[str, Any]]] = [
    ("listing", {}),
    ("listing", {"title": ""}),
    ("listing", {"title": "x" * 501}),
    ("listing", {"title": 1}),
    ("listing", {"title": "a\nb"}),
    ("listing", {"title": "\ud800"}),
    ("listing", {"title": "A", "price_minor": 1}),
    ("listing", {"title": "A", "currency": "EUR"}),
    *[("listing", {"title": "A", "price_minor": 1, "currency": bad}) for bad in ("eur", "EURO", "E1R", "ÉUR", 978)],
    *[("listing", {"title": "A", "price_minor": bad, "currency": "EUR"}) for bad in (-1, 10**15 + 1, "1", True)],
    *[("listing", {"title": "A", "unit": bad}) for bad in ("K", "KGMX", "kgm", "K-M", 1)],
    *[("listing", {"title": "A", "gtin": bad}) for bad in ("4006381333930", "400638133393", "", 4006381333931)],
    *[("listing", {"title": "A", "url": bad}) for bad in ("javascript:alert(1)", "ftp://x", "", 1)],
    ("listing", {"title": "A", "images": [bytes(31)]}),
    ("listing", {"title": "A", "category": []}),
    ("listing", {"title": "A", "tax_bp": 10_001}),
    ("stock", {"quantity_milli": 1}),
    ("stock", {"updated_at_ms": 1}),
    ("stock", {"updated_at_ms": 1, "quantity_milli": 1, "available": True}),
    ("stock", {"updated_at_ms": 1, "quantity_milli": -1}),
    ("profile", {"text": "nameless"}),
    ("profile", {"name": "A", "place": {"lat_e7": 900_000_001, "lon_e7": 0}}),
    ("profile", {"name": "A", "place": {"lat_e7": 0}}),
    ("profile", {"name": "A", "country": "AUT"}),
    ("storefront", {"name": 1}),
    ("policy", {}),
    ("testimonial", {}),
    ("testimonial", {"signed": bytes(64)}),
    ("testimonial", {"signed": bytes(8257)}),
    ("rfq", {"title": "A plough"}),
    ("rfq", {"title": "A plough", "updated_at_ms": 1, "quantity_milli": 0}),
    ("policy", {"kind": "shipping", "fee_minor": 490}),
    ("policy", {"kind": "shipping", "days": [1]}),
    ("listing", {"title": "A", "price_tiers": [[2, 1]]}),
    *[
        ("listing", {"title": "A", "price_minor": 2, "currency": "EUR", "price_tiers": bad})
        for bad in ([], [[1, 1]], [[2, 1], [2, 1]], [[3, 1], [2, 1]], {"2": 1})
    ],
    (
        "discount",
        {"name": "Both", "audience": "members", "discount_bp": 500, "unit_price_minor": 900, "currency": "EUR"},
    ),
    ("discount", {"name": "No currency", "audience": "members", "unit_price_minor": 900}),
]


@pytest.mark.parametrize(("collection", "value"), INVALID_RECORDS)
def test_invalid_record_fails_validation(collection: str, value: dict[str, Any]) -> None:
    with raises_rejection(VALUE):
        records.check_record_value(collection, value)


@pytest.mark.parametrize(("collection", "value"), [row for row in INVALID_RECORDS if row[1].get("title") != "\ud800"])
def test_invalid_record_is_rejected_when_decoded(collection: str, value: dict[str, Any]) -> None:
    key = {"stock": b"sku\0", "profile": b"self", "testimonial": b"0" * 16}.get(collection, b"key")
    with raises_rejection(VALUE):
        records.decode_record(collection, key, encode(value))


@pytest.mark.parametrize(("collection", "key", "value"), VALID_RECORDS)
def test_decoding_gives_same_result_without_fast_path(
    collection: str, key: bytes, value: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    raw = records.encode_record(collection, key, value)
    fast = records.decode_record(collection, key, raw)
    monkeypatch.setattr(records, "_is_valid_fast", lambda *_: False)
    assert records.decode_record(collection, key, raw) == fast == value


@pytest.mark.parametrize("collection", ["listing", "policy", "a-later-one"])
def test_record_must_be_a_map_in_every_collection(collection: str) -> None:
    with raises_rejection(VALUE):
        records.decode_record(collection, b"key", encode(["title"]))


def test_record_size_is_limited() -> None:
    largest = {"title": "A", "text": "x" * 8000}
    assert len(records.encode_record("listing", b"a", largest)) < 16 * 1024
    with raises_rejection(RejectionReason.TOO_LARGE):
        records.encode_record("listing", b"a", {**largest, "later": "x" * 9000})
    with raises_rejection(RejectionReason.TOO_LARGE):
        records.decode_record("listing", b"a", encode({**largest, "later": "x" * 9000}))


def test_noncanonical_record_is_rejected() -> None:
    with raises_rejection(RejectionReason.NOT_CANONICAL):
        records.decode_record("policy", b"a", b"\x81\xd9\x04kind\xa1x")


def test_float_cannot_be_encoded() -> None:
    with pytest.raises(InternalError):
        records.encode_record("policy", b"a", {"kind": "x", "share": 0.5})


@pytest.mark.parametrize("name", ["a", "listing", "x-1", "a" * 32])
def test_valid_collection_name_is_accepted(name: str) -> None:
    records.check_collection(name)


@pytest.mark.parametrize("name", ["", "A", "1a", "-a", "a_b", "a" * 33, "é", b"listing", None, "a\n"])
def test_invalid_collection_name_is_rejected(name: Any) -> None:
    with raises_rejection(KEY):
        records.check_collection(name)
    with raises_rejection(KEY):
        records.encode_record(name, b"key", {})


@pytest.mark.parametrize("sku", ["a", "a b", "é" * 32, "\u200b"])
def test_valid_sku_is_accepted(sku: str) -> None:
    assert records.make_listing_key(sku).decode() == sku


@pytest.mark.parametrize("sku", ["", " a", "a ", "a\0b", "a\nb", "é" * 33, "x" * 65, "a\x85b", "a\ud800"])
def test_invalid_sku_is_rejected(sku: str) -> None:
    with raises_rejection(KEY):
        records.make_listing_key(sku)
    with raises_rejection(KEY):
        records.make_stock_key(sku)


@pytest.mark.parametrize("location", ["", "shed", "x" * 31])
def test_stock_key_splits_into_sku_and_location(location: str) -> None:
    assert records.split_stock_key(records.make_stock_key("apple", location)) == ("apple", location)


@pytest.mark.parametrize("location", ["x" * 32, "a\0b", "a\x1b", "\ud800"])
def test_invalid_location_is_rejected(location: str) -> None:
    with raises_rejection(KEY):
        records.make_stock_key("apple", location)


@pytest.mark.parametrize(
    ("collection", "key"),
    [
        ("listing", b""),
        ("listing", b"x" * 97),
        ("listing", "text"),
        ("listing", b"\xff"),
        ("listing", b" a"),
        ("stock", b"apple"),
        ("stock", b"\0shed"),
        ("stock", b"apple\0a\0b"),
        ("stock", b"apple \0"),
        ("stock", b"\xff\0"),
        ("profile", b"other"),
        ("testimonial", b"0123456789abcde"),
        ("testimonial", b"0123456789ABCDEF"),
        ("storefront", b""),
    ],
)
def test_invalid_key_for_collection_is_rejected(collection: str, key: Any) -> None:
    with raises_rejection(KEY):
        records.check_record_key(collection, key)


ARBITRARY_VALUES = st.recursive(
    st.none() | st.booleans() | st.integers(-5, 10**16) | st.text(max_size=5) | st.binary(max_size=33) | st.floats(),
    lambda inner: (
        st.lists(inner, max_size=3)
        | st.dictionaries(st.text(max_size=3) | st.integers(-(2**63), 2**64 - 1), inner, max_size=3)
    ),
    max_leaves=5,
)
NAMES = sorted({name for _, _, value in VALID_RECORDS for name in value} | {"zzz", "aaa"})


@FAST_SETTINGS
@given(
    st.sampled_from(VALID_RECORDS),
    st.dictionaries(st.sampled_from(NAMES), ARBITRARY_VALUES, max_size=3),
    st.booleans(),
    st.data(),
)
@pytest.mark.batch
def test_fast_path_matches_decode_then_validate(
    record: tuple[str, bytes, dict[str, Any]], changes: dict[str, Any], in_order: bool, data: st.DataObject
) -> None:
    collection, key, value = record
    rows = list({**value, **changes}.items())
    raw = msgpack.packb(dict(sorted(rows) if in_order else data.draw(st.permutations(rows))), use_bin_type=True)

    def get_verdict(read: Callable[[], Any]) -> Any:
        try:
            return read()
        except ProtocolError as error:
            return error.reason

    def decode_then_validate() -> Any:
        decoded = decode(raw, 16 * 1024)
        records.check_record_value(collection, decoded)
        return decoded

    assert get_verdict(lambda: records.decode_record(collection, key, raw)) == get_verdict(decode_then_validate)


@pytest.mark.parametrize(
    ("collection", "raw", "reason"),
    [
        ("policy", b"\x82\xa4kind\xa1x\xa1a\x01", RejectionReason.NOT_CANONICAL),
        ("policy", b"\x82\x01\x01\xa4kind\xa1x", RejectionReason.FORBIDDEN_TYPE),
        ("policy", encode({"kind": "x", "more": [[[[[[[[1]]]]]]]]}), RejectionReason.TOO_DEEP),
        ("policy", encode({"kind": "x", "more": [[[[[[[1]]]]]]]}), None),
        ("policy", b"\x82\xa4kind\xa1x\xa4more\xca\x00\x00\x00\x00", RejectionReason.FORBIDDEN_TYPE),
        ("listing", b"\x82\xaaattributes\x82\xa1b\xa1x\xa1a\xa1x\xa5title\xa1A", RejectionReason.NOT_CANONICAL),
        ("listing", b"\x82\xaaattributes\x82\xa1a\xa1x\xa1b\xa1x\xa5title\xa1A", None),
        ("profile", b"\x82\xa4name\xa1A\xa5place\x82\xa6lon_e7\x01\xa6lat_e7\x01", RejectionReason.NOT_CANONICAL),
        ("profile", b"\x82\xa4name\xa1A\xa5place\x82\xa6lat_e7\x01\xa6lon_e7\x01", None),
        ("policy", b"\xc1", RejectionReason.MALFORMED),
    ],
)
def test_nested_values_must_be_canonical(collection: str, raw: bytes, reason: RejectionReason | None) -> None:
    key = b"self" if collection == "profile" else b"key"
    if reason is None:
        assert encode(records.decode_record(collection, key, raw)) == raw
    else:
        with raises_rejection(reason):
            records.decode_record(collection, key, raw)


@pytest.mark.parametrize("value", [2**64, "\ud800"], ids=["huge number", "lone surrogate"])
def test_unknown_field_that_cannot_be_encoded_is_an_internal_error(value: object) -> None:
    with pytest.raises(InternalError):
        records.encode_record("listing", b"a", {"title": "Apple", "extra": value})


def test_missing_or_invalid_record_decodes_to_none() -> None:
    values = [encode({"title": "Apple"}), encode({"title": 1}), b"\xc1", None]
    decoded = [records.try_decode_record("listing", b"apple", value) for value in values]
    assert decoded == [{"title": "Apple"}, None, None, None]
