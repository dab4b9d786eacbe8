"""The Noise handshake and ciphers, checked against the published vectors and the `noiseprotocol` package."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from noise.backends.default.ciphers import ChaCha20Cipher

from coopnode.protocol.crypto.noise import MAX_NOISE_MESSAGE_BYTES, PROTOCOL_NAME, CipherState, NoiseHandshake
from coopnode.protocol.errors import RejectionReason
from tests.protocol.builders import derive_bytes, raises_rejection

VECTORS = Path(__file__).parents[3].parent / "shared" / "vectors" / "noise" / "nn-25519-chachapoly-sha256.json"
KEY = derive_bytes("cipher key")
FIELD_PRIME = 2**255 - 19
SMALL_ORDER_POINTS = (
    0,
    1,
    325606250916557431795983626356110631294008115727848805560023387167927233504,
    39382357235489614581723060781553021112529911719440698176882885853963445705823,
    FIELD_PRIME - 1,
    FIELD_PRIME,
    FIELD_PRIME + 1,
)
"""From https://cr.yp.to/ecdh.html#validate. X25519 ignores the top bit, so each has a second encoding."""


def make_handshake(name: str) -> NoiseHandshake:
    return NoiseHandshake(b"prologue", derive_bytes(name))


@pytest.mark.skipif(not VECTORS.is_file(), reason="shared: the Noise vectors are not available next to the repository")
def test_published_vectors() -> None:
    vectors = json.loads(VECTORS.read_text())["vectors"]
    assert vectors
    for vector in vectors:
        assert vector["protocol_name"].encode() == PROTOCOL_NAME
        initiator, responder = (
            NoiseHandshake(bytes.fromhex(vector[f"{side}_prologue"]), bytes.fromhex(vector[f"{side}_ephemeral"]))
            for side in ("init", "resp")
        )
        (request_payload, request), (response_payload, response), *transport = (
            (bytes.fromhex(message["payload"]), bytes.fromhex(message["ciphertext"])) for message in vector["messages"]
        )
        assert initiator.write_request(request_payload) == request
        assert responder.read_request(request) == request_payload
        assert responder.write_response(response_payload) == response
        assert initiator.read_response(response) == response_payload
        assert initiator.handshake_hash.hex() == responder.handshake_hash.hex() == vector["handshake_hash"]
        ciphers = initiator.split(), responder.split()
        assert transport
        for index, (payload, ciphertext) in enumerate(transport):
            sender = index % 2
            assert ciphers[sender][sender].encrypt(payload) == ciphertext
            assert ciphers[1 - sender][sender].decrypt(ciphertext) == payload


@pytest.mark.parametrize("top_bit", [0, 1 << 255], ids=["canonical", "top bit set"])
@pytest.mark.parametrize("point", SMALL_ORDER_POINTS, ids=range(len(SMALL_ORDER_POINTS)))
def test_small_order_key_is_rejected_by_both_sides(point: int, top_bit: int) -> None:
    key = (point | top_bit).to_bytes(32, "little")
    initiator = make_handshake("initiator")
    responder = make_handshake("responder")
    responder.read_request(key)
    with raises_rejection(RejectionReason.BAD_KEY):
        responder.write_response(b"")
    initiator.write_request(b"")
    with raises_rejection(RejectionReason.BAD_KEY):
        initiator.read_response(key + bytes(16))


def test_handshake_message_length_is_bounded() -> None:
    for length, reason in ((31, RejectionReason.TRUNCATED), (MAX_NOISE_MESSAGE_BYTES + 1, RejectionReason.TOO_LARGE)):
        for read in (NoiseHandshake.read_request, NoiseHandshake.read_response):
            with raises_rejection(reason):
                read(make_handshake("reader"), bytes(length))
    for length in (32, MAX_NOISE_MESSAGE_BYTES):
        assert make_handshake("reader").read_request(bytes(length)) == bytes(length - 32)


@pytest.mark.parametrize("counter", [1, 2**32, 2**64 - 2])
def test_large_counters_match_noiseprotocol(counter: int) -> None:
    cipher = CipherState(KEY)
    other = ChaCha20Cipher()
    other.initialize(KEY)
    cipher.counter = counter
    assert cipher.encrypt(b"bread", b"header") == other.encrypt(KEY, counter, b"header", b"bread")


def test_exhausted_counter_is_never_used_or_wrapped() -> None:
    sender = CipherState(KEY)
    receiver = CipherState(KEY)
    sender.counter = receiver.counter = 2**64 - 2
    last = sender.encrypt(b"last")
    assert receiver.decrypt(last) == b"last"
    for _ in range(2):
        with raises_rejection(RejectionReason.TOO_MANY):
            sender.encrypt(b"one more")
        with raises_rejection(RejectionReason.TOO_MANY):
            receiver.decrypt(last)


def test_failed_decryption_does_not_advance_the_counter() -> None:
    """Noise section 5.1."""
    ciphertext = CipherState(KEY).encrypt(b"bread", b"header")
    receiver = CipherState(KEY)
    with raises_rejection(RejectionReason.DECRYPTION_FAILED):
        receiver.decrypt(ciphertext, b"other header")
    assert receiver.decrypt(ciphertext, b"header") == b"bread"
