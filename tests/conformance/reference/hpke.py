"""HPKE (RFC 9180) for the protocol's cipher suite, with the ephemeral key passed as an argument.

This makes encrypted test vectors reproducible. Never use it for real messages, which need a random ephemeral key.
"""

from __future__ import annotations

import hashlib
import hmac

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305

from tests.conformance.reference.encoding import RejectionError

KEM = b"KEM" + bytes([0x00, 0x20])
SUITE = b"HPKE" + bytes([0x00, 0x20, 0x00, 0x01, 0x00, 0x03])


def labeled_extract(suite: bytes, salt: bytes, label: bytes, secret: bytes) -> bytes:
    return hmac.digest(salt or bytes(32), b"HPKE-v1" + suite + label + secret, "sha256")


def labeled_expand(suite: bytes, key: bytes, label: bytes, info: bytes, length: int) -> bytes:
    assert length <= hashlib.sha256().digest_size, "only single-block output is supported"
    labeled = length.to_bytes(2, "big") + b"HPKE-v1" + suite + label + info
    return hmac.digest(key, labeled + b"\x01", "sha256")[:length]


def derive_public_key(secret: bytes) -> bytes:
    return X25519PrivateKey.from_private_bytes(secret).public_key().public_bytes_raw()


def key_schedule(
    secret: bytes, peer_public_key: bytes, enc: bytes, recipient: bytes, info: bytes
) -> tuple[bytes, bytes]:
    """Return the AEAD key and base nonce shared by both sides."""
    try:
        dh = X25519PrivateKey.from_private_bytes(secret).exchange(X25519PublicKey.from_public_bytes(peer_public_key))
    except ValueError:  # low-order point
        raise RejectionError("decryption_failed") from None
    shared = labeled_expand(KEM, labeled_extract(KEM, b"", b"eae_prk", dh), b"shared_secret", enc + recipient, 32)
    context = (
        b"\x00" + labeled_extract(SUITE, b"", b"psk_id_hash", b"") + labeled_extract(SUITE, b"", b"info_hash", info)
    )
    key = labeled_extract(SUITE, shared, b"secret", b"")
    return labeled_expand(SUITE, key, b"key", context, 32), labeled_expand(SUITE, key, b"base_nonce", context, 12)


def seal(plaintext: bytes, public: bytes, info: bytes, ephemeral_key: bytes, aad: bytes = b"") -> bytes:
    """Return `enc` followed by the ciphertext."""
    enc = derive_public_key(ephemeral_key)
    key, nonce = key_schedule(ephemeral_key, public, enc, public, info)
    return enc + ChaCha20Poly1305(key).encrypt(nonce, plaintext, aad)


def unseal(sealed: bytes, secret: bytes, info: bytes, aad: bytes = b"") -> bytes:
    enc = sealed[:32]
    ciphertext = sealed[32:]
    key, nonce = key_schedule(secret, enc, enc, derive_public_key(secret), info)
    try:
        return ChaCha20Poly1305(key).decrypt(nonce, ciphertext, aad)
    except InvalidTag:
        raise RejectionError("decryption_failed") from None
