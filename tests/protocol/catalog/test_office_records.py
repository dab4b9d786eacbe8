"""Office records: which ones are valid and which is newest, regardless of arrival order."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.catalog import office_records
from coopnode.protocol.catalog.office_records import GUIDE, HANDBOOK, OfficeRecord
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.limits import MAX_CLOCK_SKEW_MS
from tests.protocol.builders import FAST_SETTINGS, raises_rejection

ANNA = b"a" * 20
BERT = b"b" * 20
TERMS = {ANNA: [(100, 200), (400, 500)], BERT: [(150, 10**9)]}
GUIDE_PAGE = {"title": "Welcome", "text": "Come in.\n"}


def make_record(at_ms: int, author: bytes = ANNA, subject: str = "welcome/en", collection: str = GUIDE) -> OfficeRecord:
    return OfficeRecord(collection, subject, at_ms, author, GUIDE_PAGE)


def valid_timestamps(*records: OfficeRecord, now_ms: int = 10**6) -> list[int]:
    return [record.at_ms for record in office_records.group_valid_records(records, TERMS, now_ms).get("welcome/en", ())]


def test_record_key_encodes_subject_and_timestamp() -> None:
    key = office_records.make_office_record_key("welcome/en", 150)
    assert key == b"welcome/en/150"
    assert office_records.decode_office_record(ANNA, GUIDE, key, encode(GUIDE_PAGE)) == make_record(150)


@pytest.mark.parametrize("key", [b"welcome", b"/150", b"welcome/", b"welcome/0150", b"welcome/x", b"\xff/1", b"a/\xb2"])
def test_key_without_valid_timestamp_is_rejected(key: bytes) -> None:
    with raises_rejection(RejectionReason.RECORD_KEY):
        office_records.decode_office_record(ANNA, GUIDE, key, encode(GUIDE_PAGE))


@pytest.mark.parametrize("value", [{}, {"title": ""}, {"title": "A", "text": 1}, {"title": "A", "text": "x" * 8_001}])
def test_invalid_page_is_rejected(value: dict[str, Any]) -> None:
    with raises_rejection(RejectionReason.RECORD_VALUE):
        office_records.decode_office_record(ANNA, HANDBOOK, b"welcome/en/1", encode(value))


def test_record_counts_only_during_authors_term() -> None:
    assert valid_timestamps(*(make_record(at_ms) for at_ms in (99, 100, 200, 201, 399, 450, 501))) == [450, 200, 100]
    assert valid_timestamps(make_record(150, author=b"c" * 20)) == []


def test_future_dated_record_is_deferred() -> None:
    ahead = make_record(1_000 + MAX_CLOCK_SKEW_MS + 1, BERT)
    assert valid_timestamps(make_record(160, BERT), ahead, now_ms=1_000) == [160]
    assert valid_timestamps(make_record(160, BERT), ahead, now_ms=1_001) == [ahead.at_ms, 160]


@FAST_SETTINGS
@given(
    st.permutations(
        [
            make_record(150),
            make_record(150, BERT),
            make_record(150, BERT, collection=HANDBOOK),
            make_record(160),
            make_record(7),
        ]
    )
)
def test_concurrent_records_are_ordered_deterministically(records: list[OfficeRecord]) -> None:
    (ordered,) = office_records.group_valid_records(records, TERMS, 10**6).values()
    assert [(record.at_ms, record.author_id, record.collection) for record in ordered] == [
        (160, ANNA, GUIDE),
        (150, BERT, HANDBOOK),
        (150, BERT, GUIDE),
        (150, ANNA, GUIDE),
    ]


@pytest.mark.parametrize(
    ("brand_license", "is_allowed"),
    [
        (None, False),
        ({}, True),
        ({"withdrawn": True}, False),
        ({"until_ms": 5}, True),
        ({"until_ms": 4}, False),
        ({"category": ["Food"], "skus": ["loaf"]}, True),
        ({"category": ["Tools"]}, False),
    ],
)
def test_brand_use_requires_valid_license(brand_license: dict[str, Any] | None, is_allowed: bool) -> None:
    assert office_records.can_use_brand(brand_license, "loaf", {"category": ["Food", "Bread"]}, 5) is is_allowed
