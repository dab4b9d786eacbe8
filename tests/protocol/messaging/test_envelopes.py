"""Tests for envelopes, receipts and calls, and for the batches that nodes exchange."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol.crypto import encryption, signing
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.limits import (
    MAX_BATCH_PACKETS,
    MAX_DIRECT_MESSAGE_BYTES,
    MAX_ENVELOPE_BYTES,
    MAX_PACKET_BATCH_BYTES,
)
from coopnode.protocol.messaging import envelopes, messages
from coopnode.protocol.messaging.envelopes import ENVELOPE
from tests.protocol.builders import COOP, OTHER_COOP, derive_bytes, raises_rejection
from tests.protocol.messaging.sample_envelopes import (
    ANNA,
    BERT,
    MESSAGE,
    RECIPIENT_KEY,
    SAMPLES,
    make_envelope,
    make_signed_item,
)
from tests.protocol.messaging.sample_messages import PRIVATE_PART, make_message

pytestmark = pytest.mark.quick


def test_only_recipient_can_decrypt_envelope() -> None:
    envelope = envelopes.decode_packet(SAMPLES[ENVELOPE].to_bytes())
    envelopes.verify_packet(envelope, COOP, ANNA.identity)
    assert envelopes.decrypt_envelope(envelope, COOP, RECIPIENT_KEY) == (MESSAGE, PRIVATE_PART)
    with raises_rejection(RejectionReason.DECRYPTION_FAILED):
        envelopes.decrypt_envelope(envelope, COOP, derive_bytes("another mail key"))
    with raises_rejection(RejectionReason.DECRYPTION_FAILED):
        envelopes.decrypt_envelope(envelope, OTHER_COOP, RECIPIENT_KEY)


def test_envelope_hides_message_from_relay() -> None:
    relayed = SAMPLES[ENVELOPE].to_bytes()
    for plaintext in (MESSAGE.thread_id, b"hello", b"Ada", MESSAGE.signed.signature):
        assert plaintext not in relayed


def test_envelope_with_mismatched_message_id_is_rejected() -> None:
    claimed_id = MESSAGE.message_id
    actual = make_message(number=1)
    key = derive_bytes("content key")
    bound_to = encryption.build_hpke_info(COOP, ANNA.member_id, BERT.member_id, claimed_id)
    wrapped = encryption.wrap_key(key, encryption.derive_encryption_public_key(RECIPIENT_KEY), bound_to)
    ciphertext = encryption.encrypt_content(messages.encode_plaintext(actual, None), claimed_id, key)
    envelope = make_signed_item(
        ENVELOPE, message_id=claimed_id, key=bytes(8), wrapped_key=wrapped, ciphertext=ciphertext, receipt=None
    )
    with raises_rejection(RejectionReason.PROOF_MISMATCH):
        envelopes.decrypt_envelope(envelope, COOP, RECIPIENT_KEY)


def test_largest_message_fits_in_envelope_and_request() -> None:
    free_bytes = (
        MAX_DIRECT_MESSAGE_BYTES
        - len(messages.encode_plaintext(make_message(body={"text": "a" * 70_000}, private=PRIVATE_PART), PRIVATE_PART))
        + 70_000
    )
    largest = make_message(body={"text": "a" * free_bytes}, private=PRIVATE_PART)
    assert len(messages.encode_plaintext(largest, PRIVATE_PART)) == MAX_DIRECT_MESSAGE_BYTES
    envelope = make_envelope(largest, PRIVATE_PART, receipt=bytes(512))
    assert envelopes.decode_packet_batch(envelopes.encode_packet_batch([envelope.to_bytes()])) == [envelope.to_bytes()]
    assert len(envelope.to_bytes()) <= MAX_ENVELOPE_BYTES < MAX_PACKET_BATCH_BYTES


@pytest.mark.parametrize("kind", SAMPLES)
def test_signature_is_bound_to_sender_coop_and_kind(kind: str) -> None:
    item = SAMPLES[kind]
    envelopes.verify_packet(item, COOP, ANNA.identity)
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        envelopes.verify_packet(item, OTHER_COOP, ANNA.identity)
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        envelopes.verify_packet(item, COOP, BERT.identity)
    other = signing.sign_object("direct_message", COOP, item.signed.body, ANNA.seed)
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        envelopes.verify_packet(envelopes.decode_packet(other.to_bytes()), COOP, ANNA.identity)


def test_messaging_kinds_do_not_collide_with_statement_kinds() -> None:
    assert not set(statements.STATEMENT_SCHEMAS) & {messages.MESSAGE_DOMAIN, *SAMPLES}


@pytest.mark.parametrize("kind", SAMPLES)
@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"v": 2}, RejectionReason.WRONG_VERSION),
        ({"more": 1}, RejectionReason.WRONG_SHAPE),
        ({"kind": "card"}, RejectionReason.OUT_OF_RANGE),
    ],
)
def test_invalid_item_is_rejected(kind: str, changes: dict[str, Any], reason: RejectionReason) -> None:
    value = decode(SAMPLES[kind].signed.body, MAX_ENVELOPE_BYTES) | changes
    with raises_rejection(reason):
        envelopes.decode_packet(signing.sign_object(kind, COOP, encode(value), ANNA.seed).to_bytes())


def test_batches_and_responses_round_trip() -> None:
    posted = [item.to_bytes() for item in SAMPLES.values()]
    assert envelopes.decode_packet_batch(envelopes.encode_packet_batch(posted)) == posted
    responses = [(envelopes.RECEIVED, posted[1]), (envelopes.STORED, b""), ("quota", b"No room")]
    assert envelopes.decode_delivery_results(envelopes.encode_delivery_results(responses)) == responses


def test_oversized_batch_or_response_is_rejected() -> None:
    with raises_rejection(RejectionReason.OUT_OF_RANGE):
        envelopes.decode_packet_batch(envelopes.encode_packet_batch([bytes(65)] * (MAX_BATCH_PACKETS + 1)))
    with raises_rejection(RejectionReason.TOO_LARGE):
        envelopes.decode_packet_batch(bytes(MAX_PACKET_BATCH_BYTES + 1))
    with raises_rejection(RejectionReason.OUT_OF_RANGE):
        envelopes.decode_delivery_results(envelopes.encode_delivery_results([("stored", bytes(1025))]))
