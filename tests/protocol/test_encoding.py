"""Tests for canonical encoding: every value has exactly one."""

from __future__ import annotations

import tracemalloc
import zlib
from typing import Any
from unittest.mock import patch

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol import encoding
from coopnode.protocol.encoding import decode, deflate, encode, inflate, unpack
from coopnode.protocol.errors import InternalError, ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_CONTAINERS, MAX_DEPTH, MAX_INT, MIB
from tests.protocol.builders import FAST_SETTINGS, raises_rejection

KIB = 1024
MIN_INT = -(2**63)
SCALARS = st.none() | st.booleans() | st.integers(MIN_INT, MAX_INT) | st.text(max_size=40) | st.binary(max_size=40)
VALUES = st.recursive(
    SCALARS,
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(st.text(max_size=8), inner, max_size=4),
    max_leaves=20,
)


@FAST_SETTINGS
@given(VALUES)
def test_encoding_round_trips(value: Any) -> None:
    data = encode(value)
    decoded = decode(data, 100 * KIB, max_depth=50)
    assert decoded == value
    assert encode(decoded) == data


def test_maps_are_sorted_and_tuples_become_lists() -> None:
    assert encode({"b": 1, "a": (2, 3)}) == b"\x82\xa1a\x92\x02\x03\xa1b\x01"


@pytest.mark.parametrize("value", [1.5, {1: 2}, {"a": {b"k": 1}}, object(), {1, 2}, MAX_INT + 1, MIN_INT - 1, "\ud800"])
def test_unencodable_value_raises_internal_error(value: Any) -> None:
    with pytest.raises(InternalError, match="cannot encode"):
        encode(value)


@pytest.mark.parametrize("value", [MAX_INT, MIN_INT, "é", {}, [], None])
def test_boundary_values_round_trip(value: Any) -> None:
    assert decode(encode(value), KIB) == value


NESTED_8 = b"\x91" * MAX_DEPTH + b"\x01"
INVALID_ENCODINGS = [
    ("too many bytes", b"\xa4abcd", RejectionReason.TOO_LARGE),
    ("empty input", b"", RejectionReason.TRUNCATED),
    ("truncated array", b"\x92\x01", RejectionReason.TRUNCATED),
    ("truncated string", b"\xa3ab", RejectionReason.TRUNCATED),
    ("length exceeds input", b"\xdb\xff\xff\xff\xff", RejectionReason.TRUNCATED),
    ("trailing value", b"\x01\x01", RejectionReason.TRAILING),
    ("reserved byte 0xc1", b"\xc1", RejectionReason.MALFORMED),
    ("invalid UTF-8", b"\xa1\xff", RejectionReason.MALFORMED),
    ("lone surrogate", b"\xa3\xed\xa0\x80", RejectionReason.MALFORMED),
    ("invalid timestamp length", b"\xd4\xff\x00", RejectionReason.MALFORMED),
    ("nine nested lists", b"\x91" + NESTED_8, RejectionReason.TOO_DEEP),
    ("nine nested maps", b"\x81\xa1a" * 9 + b"\x01", RejectionReason.TOO_DEEP),
    ("a float", b"\xca\x00\x00\x00\x00", RejectionReason.FORBIDDEN_TYPE),
    ("float in a map", b"\x81\xa1a\xcb" + bytes(8), RejectionReason.FORBIDDEN_TYPE),
    ("float in list at maximum depth", b"\x91" * 8 + b"\xcb" + bytes(8), RejectionReason.FORBIDDEN_TYPE),
    ("float in map at maximum depth", b"\x81\xa1a" * 8 + b"\xcb" + bytes(8), RejectionReason.FORBIDDEN_TYPE),
    ("extension type", b"\xd4\x05\x00", RejectionReason.FORBIDDEN_TYPE),
    ("a timestamp", b"\xd6\xff\x00\x00\x00\x00", RejectionReason.FORBIDDEN_TYPE),
    ("integer key", b"\x81\x01\x01", RejectionReason.FORBIDDEN_TYPE),
    ("list key", b"\x81\x90\x01", RejectionReason.FORBIDDEN_TYPE),
    ("bytes key", b"\x81\xc4\x01a\x01", RejectionReason.FORBIDDEN_TYPE),
    ("unsorted keys", b"\x82\xa1b\x01\xa1a\x01", RejectionReason.NOT_CANONICAL),
    ("duplicate key", b"\x82\xa1a\x01\xa1a\x01", RejectionReason.NOT_CANONICAL),
    ("overlong integer", b"\xcc\x01", RejectionReason.NOT_CANONICAL),
    ("positive integer in signed form", b"\xd0\x01", RejectionReason.NOT_CANONICAL),
    ("overlong string header", b"\xd9\x01a", RejectionReason.NOT_CANONICAL),
    ("overlong list header", b"\xdc\x00\x01\x01", RejectionReason.NOT_CANONICAL),
    ("overlong map header", b"\xde\x00\x00", RejectionReason.NOT_CANONICAL),
]


@pytest.mark.parametrize(
    ("data", "reason"), [row[1:] for row in INVALID_ENCODINGS], ids=[row[0] for row in INVALID_ENCODINGS]
)
def test_invalid_encoding_is_rejected_with_specific_reason(data: bytes, reason: RejectionReason) -> None:
    with raises_rejection(reason):
        decode(data, 4 if reason is RejectionReason.TOO_LARGE else KIB)


@pytest.mark.parametrize("data", [b"\xa4abcd", NESTED_8, b"\x82\xa1a\x01\xa1b\x01", b"\xcc\x80", b"\xd0\x80", b"\x80"])
def test_valid_boundary_encodings_are_accepted(data: bytes) -> None:
    assert encode(decode(data, len(data))) == data


def test_nesting_beyond_msgpack_limit_is_rejected_as_too_deep() -> None:
    with raises_rejection(RejectionReason.TOO_DEEP):
        decode(b"\x91" * 100_000 + b"\x01", 200_000)


@pytest.mark.parametrize("empty", [b"\x90", b"\x80"])
def test_container_limit_bounds_memory_use(empty: bytes) -> None:
    """Two million empty lists would take 140 MB; only 65,536 of them and the outer list are allocated."""

    def make_list_of_empties(count: int) -> bytes:
        return b"\xdd" + count.to_bytes(4, "big") + empty * count

    assert len(encoding.unpack(make_list_of_empties(MAX_CONTAINERS - 1))) == MAX_CONTAINERS - 1
    tracemalloc.start()
    try:
        with raises_rejection(RejectionReason.TOO_LARGE):
            encoding.unpack(make_list_of_empties(2_000_000))
        assert tracemalloc.get_traced_memory()[1] < 32 * MIB
    finally:
        tracemalloc.stop()


def test_memory_use_explodes_without_container_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(encoding, "MAX_CONTAINERS", 2**32)
    tracemalloc.start()
    try:
        encoding.unpack(b"\xdd" + (2_000_000).to_bytes(4, "big") + b"\x90" * 2_000_000)
        assert tracemalloc.get_traced_memory()[1] > 100 * MIB
    finally:
        tracemalloc.stop()


def test_every_one_and_two_byte_input_decodes_or_is_rejected() -> None:
    decoded_count = 0
    for first in range(256):
        for second in (None, *range(256)):
            data = bytes([first] if second is None else [first, second])
            try:
                value = decode(data, 2)
            except ProtocolError:
                continue
            assert encode(value) == data
            decoded_count += 1
    assert decoded_count > 128


def test_check_types_allows_only_scalars_at_depth_zero() -> None:
    encoding.check_types(1, 0)
    for deeper in ([1], {"a": 1}):
        with raises_rejection(RejectionReason.TOO_DEEP):
            encoding.check_types(deeper, 0)
    with raises_rejection(RejectionReason.FORBIDDEN_TYPE):
        encoding.check_types(0.5, 0)


def test_compression_round_trips() -> None:
    raw = b"goods " * 1000
    assert len(deflate(raw)) < 100
    assert inflate(deflate(raw), len(raw)) == raw


def test_decompression_limit_is_exact() -> None:
    with raises_rejection(RejectionReason.TOO_LARGE):
        inflate(deflate(b"x" * 101), 100)
    assert inflate(deflate(b"x" * 100), 100) == b"x" * 100


def test_decompression_bomb_is_rejected() -> None:
    bomb = zlib.compress(bytes(50_000_000), 9)
    with raises_rejection(RejectionReason.TOO_LARGE):
        inflate(bomb, 1000)


@pytest.mark.parametrize(
    ("packed", "reason"),
    [
        (b"not zlib", RejectionReason.MALFORMED),
        (b"", RejectionReason.TRUNCATED),
        (deflate(b"goods")[:-1], RejectionReason.TRUNCATED),
        (deflate(b"goods") + b"x", RejectionReason.TRAILING),
        (deflate(b"goods")[:-1] + b"x", RejectionReason.MALFORMED),
    ],
)
def test_corrupt_compressed_data_is_rejected(packed: bytes, reason: RejectionReason) -> None:
    with raises_rejection(reason):
        inflate(packed, 1000)


def test_unexpected_msgpack_error_is_reported_as_malformed(monkeypatch: pytest.MonkeyPatch) -> None:
    def raise_value_error(*_: Any, **__: Any) -> None:
        raise ValueError("something new")

    monkeypatch.setattr(msgpack, "unpackb", raise_value_error)
    with raises_rejection(RejectionReason.MALFORMED):
        encoding.unpack(b"\x01")


@pytest.mark.parametrize(
    ("ending", "reason"), [(b"", "truncated"), (b"\xc1", "malformed"), (b"\x91" * 2_000_000, "too_deep")], ids=len
)
def test_arrays_without_their_elements_are_not_allocated(ending: bytes, reason: str) -> None:
    with patch("msgpack.unpackb", side_effect=AssertionError), pytest.raises(ProtocolError, match=reason):
        unpack(b"\xdc\x20\x00" * 100 + bytes(9_000) + ending)


def test_long_value_with_trailing_bytes_is_rejected() -> None:
    with pytest.raises(ProtocolError, match="trailing"):
        unpack(bytes(300))


def test_values_are_counted_without_decoding() -> None:
    data = msgpack.packb([[0] * 20, {"a": b"\x91" * 99}, dict.fromkeys(range(20))])
    for length in range(len(data) + 1):
        encoding.check_value_count(data[:length], 66)
    with raises_rejection(RejectionReason.TOO_LARGE):
        encoding.check_value_count(data, 65)
