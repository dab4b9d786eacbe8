"""End-to-end encryption of direct messages.

Content is encrypted with a single-use key, which is wrapped for each recipient with HPKE (RFC 9180: X25519,
HKDF-SHA256, ChaCha20-Poly1305, base mode). This is the only protocol code that uses randomness: the library generates
the ephemeral key.

The wrapped key is bound to the co-op, sender, recipient and message ID. That ID is a hash covering the thread and
sequence number, so ciphertexts cannot be reused elsewhere and relays do not learn the thread. See
protocol/spec/core.md §10.3.
"""

from __future__ import annotations

import hmac

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305
from cryptography.hazmat.primitives.hpke import AEAD, KDF, KEM, Suite

from coopnode.protocol.errors import ProtocolError, RejectionReason

KEY_BYTES = 32
WRAPPED_BYTES = 32 + KEY_BYTES + 16
"""Size of a wrapped key: ephemeral public key, encrypted content key and authentication tag."""
TAG_BYTES = 16
_SUITE = Suite(KEM.X25519, KDF.HKDF_SHA256, AEAD.CHACHA20_POLY1305)
_NONCE = bytes(12)  # A fixed nonce is safe because each content key encrypts one plaintext.


def derive_encryption_public_key(private_key: bytes) -> bytes:
    """Return the 32-byte public key for an X25519 private key."""
    return X25519PrivateKey.from_private_bytes(private_key).public_key().public_bytes_raw()


def derive_backup_secret(recovery_seed: bytes) -> bytes:
    """Return the X25519 private key that decrypts a member's backups. See protocol/spec/backups.md."""
    return hmac.digest(recovery_seed, b"coopnode/backup-key/v1", "sha256")


def build_hpke_info(coop_id: bytes, sender: bytes, recipient: bytes, message_id: bytes) -> bytes:
    """Return the HPKE info that a wrapped key is bound to. Sender and recipient are member IDs."""
    return b"coopnode/direct-message/v1\0" + coop_id + sender + recipient + message_id


def encrypt_content(content: bytes, message_id: bytes, content_key: bytes) -> bytes:
    """Encrypt `content`. The key must never be used for other content."""
    return ChaCha20Poly1305(content_key).encrypt(_NONCE, content, message_id)


def decrypt_content(ciphertext: bytes, message_id: bytes, content_key: bytes) -> bytes:
    """Decrypt content. Raises ProtocolError (decryption_failed)."""
    try:
        return ChaCha20Poly1305(content_key).decrypt(_NONCE, ciphertext, message_id)
    except (InvalidTag, ValueError) as error:
        raise _decryption_error() from error


def wrap_key(content_key: bytes, public_key: bytes, info: bytes) -> bytes:
    """Wrap a content key for the holder of `public_key`. Raises ProtocolError (bad_key)."""
    try:
        return _SUITE.encrypt(content_key, X25519PublicKey.from_public_bytes(public_key), info=info)
    except ValueError as error:  # With a low-order point anyone could decrypt the message.
        raise ProtocolError(RejectionReason.BAD_KEY, "the recipient's encryption key is invalid") from error


def unwrap_key(wrapped: bytes, private_key: bytes, info: bytes) -> bytes:
    """Decrypt a message's content key with the recipient's private key.

    Raises ProtocolError (decryption_failed) if the private key or the HPKE info does not match.
    """
    try:
        return _SUITE.decrypt(wrapped, X25519PrivateKey.from_private_bytes(private_key), info=info)
    except (InvalidTag, ValueError) as error:
        raise _decryption_error() from error


def _decryption_error() -> ProtocolError:
    return ProtocolError(RejectionReason.DECRYPTION_FAILED, "the message cannot be decrypted with this key")
