"""Tests for goal room entries: signatures, parents and detached payloads."""

from __future__ import annotations

import hashlib
from typing import Any

import pytest

from coopnode.protocol.crypto import signing
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import InternalError, RejectionReason
from coopnode.protocol.goal_rooms import entry
from coopnode.protocol.limits import EPOCHS_PER_KEY, MAX_ENTRY_TEXT_BYTES
from coopnode.protocol.messaging.messages import make_party_id
from tests.protocol.builders import COOP, OTHER_COOP, derive_bytes, make_member, raises_rejection
from tests.protocol.goal_rooms.entries import ANNA, COMMENTS, SALT, make_entry

pytestmark = pytest.mark.quick


def make_entry_bytes(**overrides: Any) -> bytes:
    """Return a signed entry with the given fields, valid or not."""
    value: dict[str, Any] = {
        "v": 1,
        "room": None,
        "author": make_party_id(ANNA.member_id),
        "epoch": 0,
        "parents": [],
        "at_ms": 1,
        "is_chat": False,
        "payload_hash": bytes(32),
    }
    return signing.sign_object(entry.ROOM_ENTRY_KIND, COOP, encode({**value, **overrides}), ANNA.seed).to_bytes()


def test_room_id_is_derived_from_first_entry() -> None:
    first = make_entry()
    assert first.room_id == first.entry_id[:16]
    later = make_entry(room_id=first.room_id, parents=[first.entry_id])
    assert (later.room_id, later.parents) == (first.room_id, (first.entry_id,))
    assert entry.decode_entry(later.signed.to_bytes()) == later


def test_parents_are_sorted() -> None:
    after = [derive_bytes(number) for number in range(5)]
    assert make_entry(room_id=bytes(16), parents=after).parents == tuple(sorted(after))


@pytest.mark.parametrize(
    ("overrides", "reason"),
    [
        ({"v": 2, "room": "later"}, RejectionReason.WRONG_VERSION),
        ({"more": 1}, RejectionReason.WRONG_SHAPE),
        ({"author": bytes(20)}, RejectionReason.WRONG_SHAPE),
        ({"room": bytes(16)}, RejectionReason.WRONG_SHAPE),
        ({"parents": [bytes(32)]}, RejectionReason.WRONG_SHAPE),
        ({"room": bytes(16), "parents": [bytes(32)] * 2}, RejectionReason.NOT_CANONICAL),
        ({"room": bytes(16), "parents": [b"\1" * 32, bytes(32)]}, RejectionReason.NOT_CANONICAL),
        ({"room": bytes(16), "parents": [bytes([index]) * 32 for index in range(65)]}, RejectionReason.OUT_OF_RANGE),
        ({"at_ms": 2**53 + 1}, RejectionReason.OUT_OF_RANGE),
        ({"is_chat": 1}, RejectionReason.WRONG_SHAPE),
    ],
)
def test_malformed_entry_is_rejected(overrides: dict[str, Any], reason: RejectionReason) -> None:
    assert entry.decode_entry(make_entry_bytes()).author == make_party_id(ANNA.member_id)
    with raises_rejection(reason):
        entry.decode_entry(make_entry_bytes(**overrides))


def test_signature_is_bound_to_author_and_coop() -> None:
    entry.verify_entry(make_entry(), COOP, ANNA.identity)
    for coop_id, seed in ((OTHER_COOP, ANNA.seed), (COOP, make_member(2).seed)):
        with raises_rejection(RejectionReason.BAD_SIGNATURE):
            entry.verify_entry(make_entry(coop_id=coop_id, seed=seed), COOP, ANNA.identity)


def test_entry_beyond_current_key_epochs_is_rejected() -> None:
    """Otherwise a thief could sign so far ahead that nothing the victim signs with a new key would count."""
    entry.verify_entry(make_entry(epoch=EPOCHS_PER_KEY - 1), COOP, ANNA.identity)
    with raises_rejection(RejectionReason.EPOCH_NOT_FENCED):
        entry.verify_entry(make_entry(epoch=EPOCHS_PER_KEY), COOP, ANNA.identity)


def test_payload_must_match_signed_hash() -> None:
    payload = entry.encode_payload(COMMENTS, SALT)
    assert entry.decode_payload(make_entry(payload), payload) == COMMENTS
    with raises_rejection(RejectionReason.PROOF_MISMATCH):
        entry.decode_payload(make_entry(payload), entry.encode_payload(COMMENTS, bytes(16)))


def test_only_comment_entries_may_omit_payload() -> None:
    payload = entry.encode_payload(COMMENTS, SALT)
    entry.check_payload(make_entry(payload), payload)
    entry.check_payload(make_entry(payload), None)
    entry.check_payload(make_entry(b"nothing"), b"nothing")
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        entry.check_payload(make_entry(payload, is_chat=False), None)
    with raises_rejection(RejectionReason.PROOF_MISMATCH):
        entry.check_payload(make_entry(payload), b"nothing")


def test_changes_are_counted_without_decoding() -> None:
    for number in (1, 15, 16, 64):
        assert entry.count_changes(entry.encode_payload([{}] * number, SALT)) == number
    assert [entry.count_changes(payload) for payload in (b"", SALT, SALT + encode({}))] == [0, 0, 0]
    assert entry.count_changes(SALT + b"\xdc\xff\xff") == 64, "a forged count is capped"


def test_payload_needs_salt_and_has_same_limit_when_packed_and_read() -> None:
    with pytest.raises(InternalError):
        entry.encode_payload(COMMENTS, b"")
    overhead = len(entry.encode_payload([{"text": "x" * 60_000}], SALT)) - 60_000
    largest = [{"text": "x" * (MAX_ENTRY_TEXT_BYTES - overhead)}]
    payload = entry.encode_payload(largest, SALT)
    assert len(payload) == MAX_ENTRY_TEXT_BYTES
    assert entry.decode_payload(make_entry(payload), payload) == largest
    longer = SALT + encode([{"text": largest[0]["text"] + "x"}])
    with raises_rejection(RejectionReason.TOO_LARGE):
        entry.encode_payload([{"text": largest[0]["text"] + "x"}], SALT)
    with raises_rejection(RejectionReason.TOO_LARGE):
        entry.decode_payload(make_entry(longer), longer)


@pytest.mark.parametrize(
    ("value", "reason"),
    [
        ([], RejectionReason.OUT_OF_RANGE),
        ([{}] * 65, RejectionReason.OUT_OF_RANGE),
        ({}, RejectionReason.WRONG_SHAPE),
        (["a"], RejectionReason.WRONG_SHAPE),
    ],
)
def test_payload_must_be_a_list_of_maps(value: Any, reason: RejectionReason) -> None:
    payload = SALT + encode(value)
    with raises_rejection(reason):
        entry.decode_payload(make_entry(payload), payload)


def test_payload_hash_is_salted() -> None:
    assert hashlib.sha256(encode(COMMENTS)).digest() != make_entry().payload_hash
    assert make_entry().payload_hash != make_entry(entry.encode_payload(COMMENTS, bytes(16))).payload_hash
