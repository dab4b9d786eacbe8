"""The Noise protocol `Noise_NN_25519_ChaChaPoly_SHA256` (Noise Protocol Framework, revision 34).

    initiator -> e
    responder -> e, ee

NN authenticates neither side. The caller does that by signing `handshake_hash` (channel binding, Noise section 11.2).
"""

from __future__ import annotations

import hashlib
import hmac

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305

from coopnode.protocol.errors import ProtocolError, RejectionReason

PROTOCOL_NAME = b"Noise_NN_25519_ChaChaPoly_SHA256"
"""Exactly 32 bytes long, so it is the initial hash as it stands (Noise section 5.2)."""
KEY_BYTES = 32
TAG_BYTES = 16
MAX_NOISE_MESSAGE_BYTES = 65_535
_RESERVED_NONCE = 2**64 - 1


class CipherState:
    """A key and its message counter, for one direction (Noise section 5.1)."""

    def __init__(self, key: bytes) -> None:
        self._cipher = ChaCha20Poly1305(key)
        self.counter = 0

    def encrypt(self, plaintext: bytes | memoryview, associated_data: bytes = b"") -> bytes:
        """Encrypt the next message. Raises ProtocolError (too_many) if the counter is exhausted."""
        ciphertext = self._cipher.encrypt(self._get_nonce(), plaintext, associated_data)
        self.counter += 1
        return ciphertext

    def decrypt(self, ciphertext: bytes, associated_data: bytes = b"") -> bytes:
        """Decrypt the next message. Raises ProtocolError (decryption_failed, too_many)."""
        try:
            plaintext = self._cipher.decrypt(self._get_nonce(), ciphertext, associated_data)
        except InvalidTag as error:
            raise ProtocolError(RejectionReason.DECRYPTION_FAILED, "a frame could not be decrypted") from error
        self.counter += 1
        return plaintext

    def _get_nonce(self) -> bytes:
        if self.counter >= _RESERVED_NONCE:
            raise ProtocolError(RejectionReason.TOO_MANY, "the message counter is exhausted")
        return bytes(4) + self.counter.to_bytes(8, "little")


class NoiseHandshake:
    """One side of the handshake. `ephemeral_key` must be 32 fresh random bytes.

    The initiator calls `write_request` and `read_response`; the responder calls `read_request` and `write_response`.
    Both then call `split`. The first message's payload is not encrypted.
    """

    def __init__(self, prologue: bytes, ephemeral_key: bytes) -> None:
        self._private_key = X25519PrivateKey.from_private_bytes(ephemeral_key)
        self._public_key = self._private_key.public_key().public_bytes_raw()
        self._remote_key = b""
        self._chaining_key = PROTOCOL_NAME
        self.handshake_hash = PROTOCOL_NAME
        """The hash of the prologue and all handshake messages so far."""
        self._mix_hash(prologue)

    def write_request(self, payload: bytes) -> bytes:
        """Return the first message."""
        self._mix_hash(self._public_key)
        self._mix_hash(payload)
        return self._public_key + payload

    def read_request(self, message: bytes) -> bytes:
        """Process the first message and return its payload. Raises ProtocolError (truncated, too_large)."""
        payload = self._read_key(message)
        self._mix_hash(payload)
        return payload

    def write_response(self, payload: bytes) -> bytes:
        """Return the second message. Raises ProtocolError (bad_key)."""
        self._mix_hash(self._public_key)
        ciphertext = self._mix_shared_secret().encrypt(payload, self.handshake_hash)
        self._mix_hash(ciphertext)
        return self._public_key + ciphertext

    def read_response(self, message: bytes) -> bytes:
        """Process the second message and return its payload.

        Raises ProtocolError (truncated, too_large, bad_key, decryption_failed).
        """
        ciphertext = self._read_key(message)
        payload = self._mix_shared_secret().decrypt(ciphertext, self.handshake_hash)
        self._mix_hash(ciphertext)
        return payload

    def split(self) -> tuple[CipherState, CipherState]:
        """Return the ciphers for messages from the initiator and from the responder."""
        initiator_key, responder_key = _derive_keys(self._chaining_key, b"")
        return CipherState(initiator_key), CipherState(responder_key)

    def _read_key(self, message: bytes) -> bytes:
        """Take the peer's ephemeral key from the start of a message and return the rest."""
        if len(message) < KEY_BYTES:
            raise ProtocolError(RejectionReason.TRUNCATED, "the handshake message is too short")
        if len(message) > MAX_NOISE_MESSAGE_BYTES:
            raise ProtocolError(RejectionReason.TOO_LARGE, "the handshake message is too large")
        self._remote_key = message[:KEY_BYTES]
        self._mix_hash(self._remote_key)
        return message[KEY_BYTES:]

    def _mix_hash(self, data: bytes) -> None:
        self.handshake_hash = hashlib.sha256(self.handshake_hash + data).digest()

    def _mix_shared_secret(self) -> CipherState:
        try:
            secret = self._private_key.exchange(X25519PublicKey.from_public_bytes(self._remote_key))
        except ValueError as error:
            raise ProtocolError(RejectionReason.BAD_KEY, "the ephemeral key has a low order") from error
        self._chaining_key, key = _derive_keys(self._chaining_key, secret)
        return CipherState(key)


def _derive_keys(chaining_key: bytes, secret: bytes) -> tuple[bytes, bytes]:
    """HKDF with two outputs (Noise section 4.3)."""
    pseudorandom_key = hmac.digest(chaining_key, secret, "sha256")
    first = hmac.digest(pseudorandom_key, b"\x01", "sha256")
    return first, hmac.digest(pseudorandom_key, first + b"\x02", "sha256")
