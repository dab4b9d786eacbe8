"""Tests for fingerprints and `hidden` records."""

from __future__ import annotations

import pytest

from coopnode.protocol.catalog.moderation import (
    HidingRecord,
    ModerationTarget,
    compute_fingerprints,
    decode_hiding_record,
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
