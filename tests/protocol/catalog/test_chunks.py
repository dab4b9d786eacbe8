"""Tests for the bulk encodings of records (chunks) and deltas."""

from __future__ import annotations

import zlib
from hashlib import sha256
from typing import Any

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.catalog import chunks, trie
from coopnode.protocol.encoding import deflate, encode
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.limits import MAX_CHUNK_BYTES, MAX_DELTA_BYTES
from tests.protocol.builders import FAST_SETTINGS, hash_key_hex, make_listings, raises_rejection


def sort_records(records: dict[bytes, bytes]) -> list[tuple[bytes, bytes]]:
    return sorted(records.items(), key=lambda record: hash_key_hex(record[0]))


def pack_items(*items: Any) -> bytes:
    return deflate(msgpack.packb(list(items), use_bin_type=True))


def test_chunk_round_trips_records_and_trie_entries() -> None:
    records = make_listings(100)
    chunk = chunks.decode_chunk(chunks.encode_chunk(sort_records(records)), "")
    assert dict(zip(chunk.keys, chunk.values, strict=True)) == records
    assert chunk.entries == trie.make_entries(records.items())


def test_single_record_is_read_from_its_segment_of_a_large_chunk() -> None:
    records = [(key, value + bytes(200)) for key, value in sort_records(make_listings(900))]
    packed = chunks.encode_chunk(records)
    assert chunks.decode_chunk(packed, "").values == [value for _, value in records]
    for number, (key, value) in enumerate(records):
        for position in (
            number,
            max(0, number - 40),
            min(899, number + 40),
        ):  # The caller may know the position only approximately.
            assert chunks.read_chunk_value(packed, key, sha256(value).digest(), position / 900) == value
    key, value = records[7]
    assert chunks.read_chunk_value(packed, b"nobody's", sha256(value).digest(), 0.0) is None
    assert chunks.read_chunk_value(chunks.encode_chunk(records[:9]), key, sha256(value).digest(), 0.8) is None, (
        "a small chunk has no segments"
    )


def test_forged_segment_is_not_trusted() -> None:
    """An attacker can compress a chunk so that a segment, read alone, differs from the whole chunk."""
    key = b"key"
    value = b"value"
    digest = sha256(value).digest()
    end = b"\0\0\xff\xff"
    assert chunks.read_chunk_value(end + _pack_segment([key, value]), key, digest, 0.0) == value
    for segment in (
        _pack_segment([key, b"other"]),
        _pack_segment([key, 5]),
        b"no deflate at all",
        _pack_segment([key])[:-3],
        _pack_segment([key], b"\xc1"),
    ):
        assert chunks.read_chunk_value(end + segment, key, digest, 0.0) is None


def _pack_segment(values: list[Any], suffix: bytes = b"") -> bytes:
    packer = zlib.compressobj(1, wbits=-zlib.MAX_WBITS)
    raw = b"".join(msgpack.packb(value) for value in values) + suffix
    return packer.compress(raw) + packer.flush()


def test_empty_chunk_round_trips() -> None:
    assert chunks.decode_chunk(chunks.encode_chunk([]), "ab") == chunks.RecordChunk([], [], b"")


def test_chunk_holds_at_most_1024_records() -> None:
    assert len(chunks.decode_chunk(chunks.encode_chunk(sort_records(make_listings(1024))), "").keys) == 1024
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        chunks.decode_chunk(chunks.encode_chunk(sort_records(make_listings(1025))), "")


def test_leaf_of_maximum_size_records_fits() -> None:
    largest = {b"%096d" % index: bytes(16 * 1024) for index in range(16)}
    assert len(chunks.decode_chunk(chunks.encode_chunk(sort_records(largest)), "").keys) == 16


def test_chunk_exceeding_decompressed_limit_is_rejected() -> None:
    with raises_rejection(RejectionReason.TOO_LARGE):
        chunks.decode_chunk(deflate(bytes(MAX_CHUNK_BYTES + 8 * 1024 + 1)), "")


FIRST, SECOND = sorted([b"a", b"b"], key=hash_key_hex)
OVERLONG = b"\xdc\x00\x02"


@pytest.mark.parametrize(
    ("bad", "reason"),
    [
        (b"raw", RejectionReason.MALFORMED),
        (deflate(b"\xc1"), RejectionReason.MALFORMED),
        (deflate(b""), RejectionReason.TRUNCATED),
        (pack_items(FIRST, b"")[:-1], RejectionReason.TRUNCATED),
        (pack_items(FIRST, b"") + b"\0", RejectionReason.TRAILING),
        (deflate(msgpack.packb([FIRST, b""]) + b"\0"), RejectionReason.TRAILING),
        (pack_items(FIRST), RejectionReason.WRONG_SHAPE),
        (pack_items(FIRST, None), RejectionReason.WRONG_SHAPE),
        (pack_items(FIRST, "text"), RejectionReason.WRONG_SHAPE),
        (deflate(encode({})), RejectionReason.WRONG_SHAPE),
        (pack_items(b"", b""), RejectionReason.RECORD_KEY),
        (pack_items(b"k" * 97, b""), RejectionReason.RECORD_KEY),
        (pack_items(FIRST, bytes(16 * 1024 + 1)), RejectionReason.TOO_LARGE),
        (pack_items(FIRST, b"", SECOND, bytes(16 * 1024 + 1)), RejectionReason.TOO_LARGE),
        (pack_items(SECOND, b"", FIRST, b""), RejectionReason.CHUNK_MISMATCH),
        (pack_items(FIRST, b"", FIRST, b""), RejectionReason.CHUNK_MISMATCH),
    ],
)
def test_invalid_chunk_is_rejected(bad: bytes, reason: RejectionReason) -> None:
    with raises_rejection(reason):
        chunks.decode_chunk(bad, "")


def test_chunks_at_the_limits_are_accepted() -> None:
    assert chunks.decode_chunk(pack_items(FIRST, b"", SECOND, bytes(16 * 1024)), "").keys == [FIRST, SECOND]
    assert chunks.decode_chunk(pack_items(b"k" * 96, b""), "").keys == [b"k" * 96]


def test_record_outside_prefix_is_rejected_at_either_end() -> None:
    records = sort_records(make_listings(200))
    inside = [record for record in records if hash_key_hex(record[0]).startswith("7")]
    before = [record for record in records if hash_key_hex(record[0]) < "7"]
    after = [record for record in records if hash_key_hex(record[0]) >= "8"]
    assert chunks.decode_chunk(chunks.encode_chunk(inside), "7").keys == [key for key, _ in inside]
    for bad in (before[-1:] + inside, inside + after[:1]):
        with raises_rejection(RejectionReason.CHUNK_MISMATCH):
            chunks.decode_chunk(chunks.encode_chunk(bad), "7")


DELTAS: dict[str, dict[bytes, bytes | None]] = {
    "stock": {b"b": b"2", b"a": None},
    "listing": {b"c": b""},
    "policy": {},
}


def test_deltas_round_trip_without_empty_collections() -> None:
    bodies = chunks.encode_delta(DELTAS)
    assert list(bodies) == ["listing", "stock"]
    assert chunks.decode_delta(bodies) == {"stock": DELTAS["stock"], "listing": DELTAS["listing"]}


@FAST_SETTINGS
@given(st.dictionaries(st.binary(min_size=1, max_size=96), st.none() | st.binary(max_size=30), min_size=1, max_size=9))
def test_delta_encoding_is_canonical(changes: dict[bytes, bytes | None]) -> None:
    bodies = chunks.encode_delta({"stock": changes})
    assert chunks.decode_delta(bodies) == {"stock": changes}
    assert chunks.encode_delta(chunks.decode_delta(bodies)) == bodies
    assert chunks.encode_delta({"stock": dict(reversed(changes.items()))}) == bodies


def test_delta_summary_counts_and_commits_to_every_collection() -> None:
    bodies = chunks.encode_delta(DELTAS)
    summary = chunks.summarize_delta(bodies)
    assert (summary.count, summary.size) == (3, sum(map(len, bodies.values())))
    assert chunks.summarize_delta(dict(reversed(bodies.items()))) == summary
    others = [
        {"listing": bodies["listing"]},
        {"listing": bodies["stock"], "stock": bodies["listing"]},
        {"listing": bodies["listing"], "stocks": bodies["stock"]},
        {},
    ]
    assert len({summary.root, *(chunks.summarize_delta(variant).root for variant in others)}) == 5


@pytest.mark.parametrize("body", [encode(1), encode({}), encode([b"k"])])
def test_summarizing_malformed_deltas_is_rejected(body: bytes) -> None:
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        chunks.summarize_delta({"listing": body})


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        (b"\xc1", RejectionReason.MALFORMED),
        (encode([]), RejectionReason.WRONG_SHAPE),
        (encode({}), RejectionReason.WRONG_SHAPE),
        (encode([b"a"]), RejectionReason.WRONG_SHAPE),
        (encode(["a", b""]), RejectionReason.WRONG_SHAPE),
        (encode([b"a", "v"]), RejectionReason.WRONG_SHAPE),
        (encode([b"", b""]), RejectionReason.RECORD_KEY),
        (encode([b"k" * 97, b""]), RejectionReason.RECORD_KEY),
        (encode([b"b", b"", b"a", b""]), RejectionReason.NOT_CANONICAL),
        (encode([b"a", b"", b"a", b""]), RejectionReason.NOT_CANONICAL),
        (OVERLONG + b"\xc4\x01a\xc0", RejectionReason.NOT_CANONICAL),
        (encode([b"a", bytes(16 * 1024 + 1)]), RejectionReason.TOO_LARGE),
    ],
)
def test_invalid_deltas_are_rejected(body: bytes, reason: RejectionReason) -> None:
    with raises_rejection(reason):
        chunks.decode_delta({"listing": body})


def test_deltas_at_the_limits_are_accepted() -> None:
    body = encode([b"a", bytes(16 * 1024), b"k" * 96, None])
    assert len(chunks.decode_delta({"listing": body})["listing"]) == 2


def test_deltas_with_invalid_collection_name_are_rejected() -> None:
    with raises_rejection(RejectionReason.RECORD_KEY):
        chunks.decode_delta({"Listing": encode([b"a", None])})


def test_head_has_at_most_1000_deltas_across_collections() -> None:
    half: dict[bytes, bytes | None] = {b"%03d" % index: None for index in range(500)}
    assert len(chunks.decode_delta(chunks.encode_delta({"listing": half, "stock": half}))) == 2
    with raises_rejection(RejectionReason.TOO_LARGE):
        chunks.decode_delta(chunks.encode_delta({"listing": half, "stock": {**half, b"one more": None}}))


def test_head_has_at_most_1_mib_of_deltas_across_collections() -> None:
    half: dict[bytes, bytes | None] = {b"%03d" % index: bytes(16_000) for index in range(32)}
    assert len(chunks.decode_delta(chunks.encode_delta({"listing": half, "stock": half}))) == 2
    with raises_rejection(RejectionReason.TOO_LARGE):
        chunks.decode_delta(chunks.encode_delta({"listing": half, "stock": half, "policy": half}))


def test_delta_size_limit_is_exact() -> None:
    deltas: dict[bytes, bytes | None] = {b"%03d" % index: bytes(16_000) for index in range(65)}
    missing = MAX_DELTA_BYTES - len(chunks.encode_delta({"listing": deltas})["listing"])
    deltas[b"last"] = bytes(missing - len(b"\xc4\x04last\xc5\x00\x00"))
    bodies = chunks.encode_delta({"listing": deltas})
    assert len(bodies["listing"]) == MAX_DELTA_BYTES
    assert chunks.decode_delta(bodies) == {"listing": deltas}
    deltas[b"last"] = bytes(missing - len(b"\xc4\x04last\xc5\x00\x00") + 1)
    with raises_rejection(RejectionReason.TOO_LARGE):
        chunks.decode_delta(chunks.encode_delta({"listing": deltas}))
