"""Countersignatures for an ended term of office: witness selection and which records count."""

from __future__ import annotations

from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.catalog import countersignatures
from coopnode.protocol.catalog.countersignatures import WitnessList
from coopnode.protocol.catalog.office_records import GUIDE
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import RejectionReason
from tests.protocol.builders import FAST_SETTINGS, raises_rejection

ANNA = b"a" * 20
BERT = b"b" * 20
CARA = b"c" * 20
MEMBER_IDS = [bytes([number]) * 20 for number in range(40)]
ROW = (GUIDE, b"welcome/en/1", encode({"title": "Welcome"}))
MARK = countersignatures.compute_record_digest(*ROW)
OTHER_MARK = countersignatures.compute_record_digest(GUIDE, b"2", b"")


def make_countersignature(author_id: bytes, at_ms: int, *marks: bytes, office: str = "editor") -> WitnessList:
    """Return a countersignature after an encode and decode round trip."""
    ((key, value),) = countersignatures.build_witness_list(office, author_id, marks, at_ms)
    parsed = countersignatures.decode_witness_list(key, encode(value))
    assert parsed == WitnessList(office, author_id, at_ms, frozenset(marks))
    return parsed


# Which records count


def test_record_listed_by_half_of_witnesses_counts() -> None:
    assert countersignatures.get_confirmed_digests({BERT: frozenset({MARK}), CARA: frozenset()}, ANNA) == frozenset(
        {MARK}
    )
    three = {BERT: frozenset({MARK, OTHER_MARK}), CARA: frozenset({MARK}), b"d" * 20: frozenset()}
    assert countersignatures.get_confirmed_digests(three, ANNA) == frozenset({MARK})


def test_deleted_record_needs_majority_of_witnesses() -> None:
    lists = {BERT: frozenset({MARK, OTHER_MARK}), CARA: frozenset({MARK})}
    assert countersignatures.get_confirmed_digests(lists, ANNA, is_deleted=True) == frozenset({MARK})
    assert countersignatures.get_confirmed_digests(
        lists | {b"d" * 20: frozenset({OTHER_MARK})}, ANNA, is_deleted=True
    ) == frozenset({MARK, OTHER_MARK})


def test_single_witness_cannot_decide() -> None:
    assert countersignatures.get_confirmed_digests({}, ANNA) is None
    assert countersignatures.get_confirmed_digests({BERT: frozenset()}, ANNA) is None


@FAST_SETTINGS
@given(
    st.sets(st.sampled_from(MEMBER_IDS), min_size=countersignatures.MAX_WITNESSES, max_size=30),
    st.integers(0, countersignatures.MAX_WITNESSES // 2),
)
def test_byzantine_minority_cannot_add_or_remove_records(members: set[bytes], byzantine_count: int) -> None:
    order = countersignatures.order_witnesses(ANNA, members)
    false_lists = {member_id: frozenset({OTHER_MARK}) for member_id in order[:byzantine_count]}
    assert countersignatures.get_confirmed_digests(
        {member_id: frozenset({MARK}) for member_id in members} | false_lists, ANNA
    ) == frozenset({MARK})


def test_witness_draw_is_uniform_and_excludes_the_author() -> None:
    first = Counter(countersignatures.order_witnesses(author_id, MEMBER_IDS)[0] for author_id in MEMBER_IDS)
    assert max(first.values()) < 6
    assert all(author_id not in countersignatures.order_witnesses(author_id, MEMBER_IDS) for author_id in MEMBER_IDS)
    assert countersignatures.order_witnesses(ANNA, MEMBER_IDS) == countersignatures.order_witnesses(
        ANNA, reversed(MEMBER_IDS)
    )


def test_only_lists_about_the_last_term_are_used() -> None:
    lists = [
        make_countersignature(ANNA, 600, MARK),
        make_countersignature(ANNA, 700, OTHER_MARK),
        make_countersignature(ANNA, 499, b"x" * 16),
        make_countersignature(CARA, 600, b"y" * 16),
    ]
    others = [make_countersignature(ANNA, 600, b"z" * 16, office="steward")]
    by_witness = countersignatures.merge_witness_lists(
        {BERT: [*lists, *others], ANNA: [make_countersignature(ANNA, 600)]}, "editor", ANNA, 500
    )
    assert by_witness == {BERT: {MARK, OTHER_MARK}}


# Records


def test_long_list_is_split_into_parts() -> None:
    marks = [bytes([number % 256, number // 256]) * 8 for number in range(1_001)]
    rows = countersignatures.build_witness_list("treasurer", ANNA, marks, 1)
    parts = [countersignatures.decode_witness_list(key, encode(value)) for key, value in rows]
    assert (len(rows), frozenset().union(*(part.digests for part in parts))) == (3, frozenset(marks))


@pytest.mark.parametrize(
    "key", [b"editor", b"editor/61", b"/" + b"61" * 20 + b"/0", b"editor/" + b"61" * 20, b"e/" + b"xy" * 20 + b"/0"]
)
def test_list_with_malformed_key_is_rejected(key: bytes) -> None:
    with raises_rejection(RejectionReason.RECORD_KEY):
        countersignatures.decode_witness_list(key, encode({"at_ms": 1, "digests": b""}))


def test_list_with_malformed_value_is_rejected() -> None:
    with raises_rejection(RejectionReason.RECORD_VALUE):
        countersignatures.decode_witness_list(b"editor/" + b"61" * 20 + b"/0", encode({"at_ms": 1}))


def test_archived_record_round_trips_and_is_bound_to_its_key() -> None:
    key = countersignatures.make_copy_key(ANNA, MARK)
    value = encode(countersignatures.make_record_copy(ROW))
    assert countersignatures.decode_record_copy(ANNA, key, value) == ROW
    with raises_rejection(RejectionReason.RECORD_KEY):
        countersignatures.decode_record_copy(ANNA, countersignatures.make_copy_key(ANNA, OTHER_MARK), value)
    with raises_rejection(RejectionReason.RECORD_KEY):
        countersignatures.decode_record_copy(BERT, key, value)
