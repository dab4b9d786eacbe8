"""Encrypt stored secrets with the member's keys, and exported files with a passphrase."""

from __future__ import annotations

import hmac
from collections.abc import Iterator
from contextlib import suppress

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from coopnode.common.errors import NodeError
from coopnode.node.state.keystore import MemberKeys, RandomBytes, derive_passphrase_key

STREAM_CHUNK_BYTES = 64 * 1024
_TAG_BYTES = 16


class SecretDecryptionError(NodeError):
    """A stored secret cannot be decrypted with this node's current keys."""


def encrypt_secret(member_keys: MemberKeys, secret: bytes, label: str, random_bytes: RandomBytes) -> bytes:
    """Encrypt a secret, such as a shop password, for storage in the database.

    Decryption needs the same *label*. The secret stays readable when the member's keys change.
    """
    nonce = random_bytes(12)
    return nonce + ChaCha20Poly1305(_derive_vault_key(member_keys.vault_seeds[0])).encrypt(
        nonce, secret, label.encode()
    )


def decrypt_secret(member_keys: MemberKeys, ciphertext: bytes, label: str) -> bytes:
    """Decrypt a stored secret. Raises SecretDecryptionError if the keys or *label* differ."""
    for seed in member_keys.vault_seeds:
        with suppress(InvalidTag, ValueError):
            return ChaCha20Poly1305(_derive_vault_key(seed)).decrypt(ciphertext[:12], ciphertext[12:], label.encode())
    raise SecretDecryptionError("It was encrypted with keys that this node no longer has.")


def encrypt_with_passphrase(passphrase: str, data: bytes, label: bytes, random_bytes: RandomBytes) -> bytes:
    """Return a 16-byte salt and *data* encrypted with Argon2id and ChaCha20-Poly1305. Each key is used once.

    The data is encrypted in chunks (STREAM, as in age), because the cipher keeps other threads waiting while it runs.
    """
    salt = random_bytes(16)
    cipher = ChaCha20Poly1305(derive_passphrase_key(passphrase, salt))
    chunks = _iter_chunks(memoryview(data), STREAM_CHUNK_BYTES)
    return b"".join([salt, *(cipher.encrypt(nonce, chunk, label) for nonce, chunk in chunks)])


def decrypt_with_passphrase(passphrase: str, ciphertext: memoryview, label: bytes) -> bytes:
    """Reverse `encrypt_with_passphrase`. Raises SecretDecryptionError if the passphrase or *label* differs."""
    try:
        cipher = ChaCha20Poly1305(derive_passphrase_key(passphrase, bytes(ciphertext[:16])))
        chunks = _iter_chunks(ciphertext[16:], STREAM_CHUNK_BYTES + _TAG_BYTES)
        return b"".join(cipher.decrypt(nonce, chunk, label) for nonce, chunk in chunks)
    except (InvalidTag, ValueError) as error:
        raise SecretDecryptionError("The passphrase is wrong, or the data is damaged.") from error


def _iter_chunks(data: memoryview, size: int) -> Iterator[tuple[bytes, memoryview]]:
    """Yield at least one (nonce, chunk). The nonce numbers the chunk and marks the last, so none can be dropped."""
    for number, start in enumerate(range(0, len(data) or 1, size)):
        yield number.to_bytes(11, "big") + bytes([start + size >= len(data)]), data[start : start + size]


def _derive_vault_key(seed: bytes) -> bytes:
    return HKDF(hashes.SHA256(), 32, salt=None, info=b"coopnode vault v1").derive(seed)


def derive_secret(member_keys: MemberKeys, label: str) -> str:
    """Derive a reproducible secret of 64 hex digits from the keys, so that it need not be stored."""
    return derive_past_secret(member_keys.vault_seeds[0], label)


def derive_past_secret(vault_seed: bytes, label: str) -> str:
    """Return what `derive_secret` gave while *vault_seed* was the newest.

    Use it to find what was filed under that secret, never to grant access: a thief may have the seed.
    """
    return hmac.digest(_derive_vault_key(vault_seed), label.encode(), "sha256").hex()
