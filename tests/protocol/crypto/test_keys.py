"""Tests for strict Ed25519 verification, which gives the same result on every platform."""

from __future__ import annotations

import hashlib
import json
from pathlib import Path
from typing import Any

import pytest

from coopnode.protocol.crypto import keys
from coopnode.protocol.errors import InternalError, ProtocolError, RejectionReason
from tests.protocol.builders import derive_bytes, raises_rejection
from tests.protocol.crypto.ed25519_vectors import (
    LOW_ORDER,
    NOT_CANONICAL,
    VECTORS,
    encode_little_endian,
    load_published_vectors,
)

pytestmark = pytest.mark.quick


SEED = derive_bytes("signer")
PUBLIC = keys.derive_public_key(SEED)
MESSAGE = b"forty crates of apples"
SIGNATURE = keys.sign(SEED, MESSAGE)

# RFC 8032, section 7.1, test 2
RFC_SEED = bytes.fromhex("4ccd089b28ff96da9db6c346ec114e0f5b8a319f35aba624da8cf6ed4fb8a6fb")
RFC_PUBLIC = bytes.fromhex("3d4017c3e843895a92b70aa74d1b7ebc9c982ccf2ec4968cc0cd55f12af4660c")
RFC_SIGNATURE = bytes.fromhex(
    "92a009a9f0d4cab8720e820b5f642540a2b27b5416503f8fb3762223ebdb69da085ac1e43e15996e458f3613d0f11d8c387b2eaeb4302aeeb00d291612bb0c00"
)


def test_own_signature_is_accepted() -> None:
    keys.verify_signature(PUBLIC, SIGNATURE, MESSAGE)


def test_keys_and_signatures_match_rfc_8032() -> None:
    assert keys.derive_public_key(RFC_SEED) == RFC_PUBLIC
    assert keys.sign(RFC_SEED, b"\x72") == RFC_SIGNATURE
    keys.verify_signature(RFC_PUBLIC, RFC_SIGNATURE, b"\x72")


def test_signature_for_other_message_or_key_is_rejected() -> None:
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        keys.verify_signature(PUBLIC, SIGNATURE, MESSAGE + b"!")
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        keys.verify_signature(RFC_PUBLIC, SIGNATURE, MESSAGE)


@pytest.mark.parametrize("length", [0, 31, 33])
def test_key_must_be_32_bytes(length: int) -> None:
    with raises_rejection(RejectionReason.BAD_KEY):
        keys.verify_signature(PUBLIC.ljust(33)[:length], SIGNATURE, MESSAGE)


@pytest.mark.parametrize("length", [0, 63, 65])
def test_signature_must_be_64_bytes(length: int) -> None:
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        keys.verify_signature(PUBLIC, SIGNATURE.ljust(65)[:length], MESSAGE)


@pytest.mark.parametrize("sign", [0, 1])
@pytest.mark.parametrize("y", LOW_ORDER + NOT_CANONICAL)
def test_low_order_or_noncanonical_key_is_rejected(y: int, sign: int) -> None:
    with raises_rejection(RejectionReason.BAD_KEY):
        keys.check_point(encode_little_endian(y, sign))
    with raises_rejection(RejectionReason.BAD_KEY):
        keys.verify_signature(encode_little_endian(y, sign), SIGNATURE, MESSAGE)


@pytest.mark.parametrize("sign", [0, 1])
@pytest.mark.parametrize("y", LOW_ORDER + NOT_CANONICAL)
def test_low_order_or_noncanonical_r_is_rejected(y: int, sign: int) -> None:
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        keys.verify_signature(PUBLIC, encode_little_endian(y, sign) + SIGNATURE[32:], MESSAGE)


# All small-order points as published by ed25519-speccheck and libsodium. They are listed here so that a mistake in our
# constants is caught even when ../shared is absent.
SMALL_ORDER = [
    "0100000000000000000000000000000000000000000000000000000000000000",
    "ecffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
    "0000000000000000000000000000000000000000000000000000000000000000",
    "0000000000000000000000000000000000000000000000000000000000000080",
    "26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05",
    "26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc85",
    "c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a",
    "c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac03fa",
]


@pytest.mark.parametrize("point", SMALL_ORDER)
def test_small_order_points_are_rejected_as_key_and_as_r(point: str) -> None:
    with raises_rejection(RejectionReason.BAD_KEY):
        keys.check_point(bytes.fromhex(point))
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        keys.verify_signature(PUBLIC, bytes.fromhex(point) + SIGNATURE[32:], MESSAGE)


def test_published_signatures_accepted_by_lenient_libraries_are_rejected() -> None:
    small = bytes.fromhex(SMALL_ORDER[7])
    message = bytes.fromhex("8c93255d71dcab10e8f379c26200f3c7bd5f09d9bc3068d3ef4edeb4853022b6")
    with raises_rejection(RejectionReason.BAD_KEY):
        keys.verify_signature(small, bytes.fromhex(SMALL_ORDER[6]) + bytes(32), message)
    with raises_rejection(RejectionReason.BAD_KEY):
        keys.verify_signature(
            small,
            bytes.fromhex(
                "f7badec5b8abeaf699583992219b7b223f1df3fbbea919844e3f7c554a43dd43"
                "a5bb704786be79fc476f91d3f3f89b03984d8068dcf1bb7dfc6637b45450ac04"
            ),
            bytes.fromhex("9bd9f44f4dcc75bd531b56b2cd280b0bb38fc1cd6d1230e14861d861de092e79"),
        )


def test_zero_signature_under_low_order_key_is_rejected() -> None:
    with raises_rejection(RejectionReason.BAD_KEY):
        keys.verify_signature(encode_little_endian(1), encode_little_endian(1) + bytes(32), b"anything")


def test_s_must_be_below_group_order() -> None:
    s = int.from_bytes(SIGNATURE[32:], "little")
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        keys.verify_signature(PUBLIC, SIGNATURE[:32] + encode_little_endian(s + keys.GROUP_ORDER), MESSAGE)
    keys.verify_signature(PUBLIC, SIGNATURE[:32] + encode_little_endian(s), MESSAGE)


def test_low_order_y_values_satisfy_curve_equation() -> None:
    d = -121665 * pow(121666, -1, keys.FIELD_PRIME) % keys.FIELD_PRIME
    p = keys.FIELD_PRIME
    # Order 8: doubling gives y = 0, i.e. y^2 == -x^2 on the curve -x^2 + y^2 == 1 + d x^2 y^2.
    for y in keys.LOW_ORDER_Y - {0, 1, p - 1}:
        assert (2 * y * y - 1 + d * pow(y, 4, p)) % p == 0
    assert len(keys.LOW_ORDER_Y) == 5


def test_arbitrary_small_y_does_not_verify() -> None:
    for y in range(2, 40):
        with pytest.raises(ProtocolError):
            keys.verify_signature(encode_little_endian(y), SIGNATURE, MESSAGE)


@pytest.mark.parametrize("act", [lambda seed: keys.sign(seed, b""), keys.derive_public_key])
def test_seed_of_wrong_length_raises_internal_error(act: Any) -> None:
    with pytest.raises(InternalError):
        act(SEED[:31])


def test_key_id_is_hash_prefix() -> None:
    assert keys.compute_key_id(PUBLIC) == hashlib.sha256(PUBLIC).digest()[:8]


@pytest.mark.skipif(not VECTORS.is_dir(), reason="shared: the published vectors were not found next to the repository")
def test_published_vectors_get_strict_verdict() -> None:
    rows = json.loads((VECTORS / "ed25519-strict" / "accept.json").read_bytes())["rows"]
    assert len(rows) == len(load_published_vectors()) == 163
    mismatches = []
    for row in rows:
        public, signature, message = map(bytes.fromhex, load_published_vectors()[row["set"], row["id"]])
        try:
            keys.verify_signature(public, signature, message)
            verdict = 1
        except ProtocolError:
            verdict = 0
        if verdict != row["strict_expected"]:
            mismatches.append((row, verdict))
    assert mismatches == []
    assert 0 < sum(row["strict_expected"] for row in rows) < len(rows)


def test_only_keys_module_imports_ed25519() -> None:
    root = Path(__file__).parents[3]
    sources = [path for name in ("coopnode",) for path in (root / name).rglob("*.py")]
    assert [path.name for path in sources if "asymmetric.ed25519" in path.read_text("utf-8")] == ["keys.py"]
