"""Tests for bundles of records with proofs, in which each row is verified independently."""

from __future__ import annotations

from functools import cache
from typing import Any

import pytest
from msgspec.structs import replace

from coopnode.protocol.catalog import proof, proved_records
from coopnode.protocol.catalog.proved_records import ProvedRecord
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.limits import MAX_PROVED_BYTES, MAX_PROVED_ROWS
from tests.protocol.builders import MemoryCatalog, make_listing, make_listings, make_member, raises_rejection

pytestmark = pytest.mark.quick


ANNA = make_member(1)
BERT = make_member(2)
ANNA_CATALOG = MemoryCatalog({"listing": make_listings(300), "stock": {b"sku-1\0": b"\x80"}})
BERT_CATALOG = MemoryCatalog({"listing": {b"theirs": b"\x80"}})
KEY, VALUE = make_listing(7)


def make_row(source: MemoryCatalog, author: Any, collection: str, key: bytes) -> ProvedRecord:
    value = source.collections.get(collection, {}).get(key)
    encoded = proof.build_record_proof(
        source.summaries(),
        collection,
        key,
        lambda prefix: source.entries_under(collection, prefix),
        lambda prefix: source.summary(collection, prefix),
    )
    return ProvedRecord(source.sign_head(author), collection, key, value, encoded)


@cache
def make_rows() -> tuple[ProvedRecord, ...]:
    return (
        make_row(ANNA_CATALOG, ANNA, "listing", KEY),
        make_row(ANNA_CATALOG, ANNA, "stock", b"sku-7\0"),
        make_row(BERT_CATALOG, BERT, "listing", b"theirs"),
    )


def test_rows_round_trip_with_each_head_encoded_once() -> None:
    data = proved_records.encode_proved_records(40, make_rows())
    assert len(decode(data, MAX_PROVED_BYTES)[2]) == 2
    bundle = proved_records.decode_proved_records(data)
    assert (bundle.total, bundle.rows) == (40, make_rows())
    assert bundle.rows[0].value == VALUE
    for decoded_row in bundle.rows:
        decoded_row.verify()


def test_empty_bundle_round_trips() -> None:
    assert proved_records.decode_proved_records(
        proved_records.encode_proved_records(0, [])
    ) == proved_records.ProvedRecordBundle(0, ())


@pytest.mark.parametrize(
    "overrides",
    [
        {"value": b"\x81\xa1a\x01"},
        {"value": None},
        {"key": b"another"},
        {"collection": "stock"},
        {"head": BERT_CATALOG.sign_head(BERT)},
        {"head": MemoryCatalog({"listing": make_listings(299)}).sign_head(ANNA)},
    ],
)
def test_modified_row_fails_verification(overrides: dict[str, Any]) -> None:
    with raises_rejection(RejectionReason.PROOF_MISMATCH):
        replace(make_rows()[0], **overrides).verify()


def test_value_for_absent_record_fails_verification() -> None:
    with raises_rejection(RejectionReason.PROOF_MISMATCH):
        replace(make_rows()[1], value=b"\x80").verify()


@pytest.mark.parametrize(
    ("path", "value", "reason"),
    [
        ([0], 2, RejectionReason.OUT_OF_RANGE),
        ([1], -1, RejectionReason.OUT_OF_RANGE),
        ([2], [], RejectionReason.OUT_OF_RANGE),
        ([2, 0], bytes(64), RejectionReason.OUT_OF_RANGE),
        ([3, 0, 0], 2, RejectionReason.OUT_OF_RANGE),
        ([3, 0, 0], MAX_PROVED_ROWS, RejectionReason.OUT_OF_RANGE),
        ([3, 0, 1], "", RejectionReason.OUT_OF_RANGE),
        ([3, 0, 2], b"", RejectionReason.OUT_OF_RANGE),
        ([3, 0, 3], 7, RejectionReason.WRONG_SHAPE),
        ([3, 0, 4], b"", RejectionReason.OUT_OF_RANGE),
        ([3, 0], [0, "listing", KEY, VALUE], RejectionReason.WRONG_SHAPE),
        ([3], [[0, "listing", b"k", None, b"p"]] * (MAX_PROVED_ROWS + 1), RejectionReason.OUT_OF_RANGE),
    ],
)
def test_malformed_or_out_of_range_bundle_is_rejected(path: list[int], value: Any, reason: RejectionReason) -> None:
    decoded = decode(proved_records.encode_proved_records(40, make_rows()), MAX_PROVED_BYTES)
    container = decoded
    for index in path[:-1]:
        container = container[index]
    container[path[-1]] = value
    with raises_rejection(reason):
        proved_records.decode_proved_records(encode(decoded))


def test_oversized_or_noncanonical_bundle_is_rejected() -> None:
    with raises_rejection(RejectionReason.TOO_LARGE):
        proved_records.decode_proved_records(bytes(MAX_PROVED_BYTES + 1))
    with raises_rejection(RejectionReason.NOT_CANONICAL):
        proved_records.decode_proved_records(b"\xdc\x00\x04" + proved_records.encode_proved_records(0, [])[1:])
