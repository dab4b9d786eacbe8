"""Tests for fingerprints and `hidden` records."""

from __future__ import annotations

from hashlib import sha256

import pytest

from coopnode.protocol.catalog.moderation import (
    HidingRecord,
    ModerationTarget,
    compute_fingerprints,
    decode_hiding_record,
    list_matching_fingerprints,
)
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import RejectionReason
from tests.protocol.builders import raises_rejection

pytestmark = pytest.mark.quick


MEMBER = bytes(range(20))


def test_fingerprints_ignore_case_spacing_and_gtin_padding() -> None:
    # printf 'title rye flour' | sha256sum; printf 'gtin 04006381333931' | sha256sum
    expected = (bytes.fromhex("00fbaa552ab71c6e"), bytes.fromhex("03519495368fbd85"))
    assert compute_fingerprints(" Rye  FLOUR", "4006381333931") == expected
    assert compute_fingerprints("rye flour") == expected[:1]


@pytest.mark.parametrize("target", [ModerationTarget(MEMBER), ModerationTarget(MEMBER, "ä" * 32, (bytes(8),))])
@pytest.mark.parametrize("ended_ms", [0, 9])
def test_record_round_trips(target: ModerationTarget, ended_ms: int) -> None:
    record = HidingRecord(target, "Counterfeit", 5, ended_ms)
    assert decode_hiding_record(target.record_key, encode(record.to_fields())) == record


@pytest.mark.parametrize(
    ("key", "reason", "expected"),
    [
        (MEMBER[:19], "Counterfeit", RejectionReason.RECORD_KEY),
        (MEMBER + b"\xff", "Counterfeit", RejectionReason.RECORD_KEY),
        (MEMBER, "", RejectionReason.RECORD_VALUE),
    ],
)
def test_invalid_record_is_rejected(key: bytes, reason: str, expected: RejectionReason) -> None:
    with raises_rejection(expected):
        decode_hiding_record(key, encode({"at_ms": 5, "reason": reason}))


@pytest.mark.parametrize(
    "copy", ["Ca\u200bfé", "Ca\u00adfé\ufe0f", "Cafe\u0301", "\uff23afé \u3164", "Cafe\u2060\u0301"]
)
def test_copy_that_looks_the_same_is_covered(copy: str) -> None:
    assert compute_fingerprints("Café")[0] in list_matching_fingerprints(copy)
    assert compute_fingerprints(copy)[0] in list_matching_fingerprints("Café")


def test_decision_of_version_0_3_still_covers_copies() -> None:
    assert sha256("title tiles, 1 m²".encode()).digest()[:8] in list_matching_fingerprints("Tiles, 1 m²")
