"""Reference for the encrypted channel (protocol/spec/core.md, section 6).

The Noise pattern NN is written out step by step instead of through the framework's state objects.
"""

from __future__ import annotations

import hmac

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305

from tests.conformance.reference.encoding import RejectionError, VectorInput, VectorOutput, require, sha256, unhex
from tests.conformance.reference.hpke import derive_public_key

PROTOCOL_NAME = b"Noise_NN_25519_ChaChaPoly_SHA256"
"""Exactly 32 bytes, so it is the initial hash and chaining key as it stands."""
PIECE_BYTES = 65519


def hkdf(chaining_key: bytes, secret: bytes) -> tuple[bytes, bytes]:
    key = hmac.digest(chaining_key, secret, "sha256")
    first = hmac.digest(key, b"\x01", "sha256")
    return first, hmac.digest(key, first + b"\x02", "sha256")


def encrypt(key: bytes, counter: int, plaintext: bytes, associated: bytes = b"") -> bytes:
    return ChaCha20Poly1305(key).encrypt(bytes(4) + counter.to_bytes(8, "little"), plaintext, associated)


def decrypt(key: bytes, counter: int, ciphertext: bytes, associated: bytes = b"") -> bytes:
    try:
        return ChaCha20Poly1305(key).decrypt(bytes(4) + counter.to_bytes(8, "little"), ciphertext, associated)
    except InvalidTag:
        raise RejectionError("decryption_failed") from None


def mix_keys(secret: bytes, peer_key: bytes) -> tuple[bytes, bytes, bytes]:
    """Return the keys for the payload of frame 2, for the dialer's messages and for the listener's messages."""
    try:
        shared = X25519PrivateKey.from_private_bytes(secret).exchange(X25519PublicKey.from_public_bytes(peer_key))
    except ValueError:  # The library refuses an all-zero output.
        raise RejectionError("bad_key") from None
    chaining_key, payload_key = hkdf(PROTOCOL_NAME, shared)
    return payload_key, *hkdf(chaining_key, b"")


def hash_until_payload(coop: bytes, first_frame: bytes, listener_key: bytes) -> bytes:
    """Return the hash that is the associated data of the payload of frame 2."""
    digest = PROTOCOL_NAME
    for data in (b"coopnode/channel/1" + coop, first_frame[:32], first_frame[32:], listener_key):
        digest = sha256(digest + data)
    return digest


def cut_into_pieces(message: bytes) -> list[bytes]:
    plaintext = len(message).to_bytes(4, "big") + message
    return [plaintext[start : start + PIECE_BYTES] for start in range(0, len(plaintext), PIECE_BYTES)]


def receive_messages(key: bytes, frames: list[bytes], max_length: int = 2**21) -> list[bytes]:
    messages = []
    plaintext = b""
    for counter, frame in enumerate(frames):
        require(len(frame) <= 65535, "too_large")
        piece = decrypt(key, counter, frame)
        plaintext += piece
        require(len(plaintext) >= 4, "truncated")
        length = int.from_bytes(plaintext[:4], "big")
        require(length <= max_length, "too_large")
        require(len(plaintext) <= 4 + length, "trailing")
        if len(plaintext) == 4 + length:
            messages.append(plaintext[4:])
            plaintext = b""
        else:
            require(len(piece) == PIECE_BYTES, "truncated")
    return messages


def summarize(strings: list[bytes]) -> list[list[object]]:
    return [[len(data), sha256(data).hex()] for data in strings]


def op_channel(inputs: VectorInput) -> VectorOutput:
    """Run one side of a channel against the other side's recorded frames."""
    coop = unhex(inputs["coop"])
    secret = unhex(inputs["secret"])
    peer_frame, *frames = map(unhex, inputs["receive"])
    require(len(peer_frame) <= 65535, "too_large")
    require(len(peer_frame) >= 32, "truncated")
    if inputs["role"] == "dialer":
        first = own_frame = derive_public_key(secret) + inputs["service"].encode("ascii")
        second = peer_frame
        payload_key, send_key, receive_key = mix_keys(secret, second[:32])
        digest = hash_until_payload(coop, first, second[:32])
        require(decrypt(payload_key, 0, second[32:], digest) == b"", "trailing")
    else:
        first = peer_frame
        require(first[32:] in (b"gossip", b"http", b"dial-back"), "unknown_kind")
        payload_key, receive_key, send_key = mix_keys(secret, first[:32])
        digest = hash_until_payload(coop, first, derive_public_key(secret))
        second = own_frame = derive_public_key(secret) + encrypt(payload_key, 0, b"", digest)
    pieces = [piece for message in inputs["send"] for piece in cut_into_pieces(unhex(message))]
    is_peer_anonymous = inputs["role"] == "listener" and first[32:] != b"gossip"
    return {
        "service": first[32:].decode("ascii"),
        "handshake_frame": own_frame.hex(),
        "handshake_hash": sha256(digest + second[32:]).hex(),
        "sent": summarize([encrypt(send_key, counter, piece) for counter, piece in enumerate(pieces)]),
        "received": summarize(receive_messages(receive_key, frames, PIECE_BYTES - 4 if is_peer_anonymous else 2**21)),
    }
