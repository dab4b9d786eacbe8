"""Signed objects and domain separation."""

from __future__ import annotations

import hashlib

import pytest

from coopnode.protocol.crypto import keys, signing
from coopnode.protocol.errors import InternalError, RejectionReason
from tests.protocol.builders import COOP, OTHER_COOP, derive_bytes, raises_rejection

pytestmark = pytest.mark.quick


SEED = derive_bytes("signer")
PUBLIC_KEY = keys.derive_public_key(SEED)
SIGNED = signing.sign_object("head", COOP, b"body", SEED)


def test_wire_format_is_signature_then_body() -> None:
    assert signing.parse_signed_object(SIGNED.to_bytes(), 4) == SIGNED
    assert SIGNED.to_bytes() == SIGNED.signature + b"body"
    signing.verify_object(SIGNED, "head", COOP, PUBLIC_KEY)


def test_object_id_is_hash_of_body_only() -> None:
    assert SIGNED.object_id == hashlib.sha256(b"body").digest()
    assert signing.SignedObject(bytes(64), b"body").object_id == SIGNED.object_id


@pytest.mark.parametrize(("kind", "coop_id"), [("ballot", COOP), ("head", OTHER_COOP), ("head", signing.NO_COOP)])
def test_signature_is_bound_to_kind_and_coop(kind: str, coop_id: bytes) -> None:
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        signing.verify_object(SIGNED, kind, coop_id, PUBLIC_KEY)


def test_signed_message_is_prefixed_with_kind_and_coop() -> None:
    assert signing.build_signing_input("head", COOP, b"body") == b"coopnode/head/v1\x00" + COOP + b"body"


def test_wrong_coop_id_length_raises_internal_error() -> None:
    with pytest.raises(InternalError):
        signing.build_signing_input("head", COOP[:31], b"")


def test_signature_without_body_is_rejected_as_truncated() -> None:
    with raises_rejection(RejectionReason.TRUNCATED):
        signing.parse_signed_object(bytes(64), 10)
    assert signing.parse_signed_object(bytes(65), 10).body == b"\0"


def test_oversized_body_is_rejected() -> None:
    with raises_rejection(RejectionReason.TOO_LARGE):
        signing.parse_signed_object(bytes(64 + 11), 10)
    assert len(signing.parse_signed_object(bytes(64 + 10), 10).body) == 10
