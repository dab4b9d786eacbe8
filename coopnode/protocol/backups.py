"""The entries of a backup: numbered, signed, hash-chained, and encrypted with a key that only moves forward.

See protocol/spec/backups.md.
"""

from __future__ import annotations

import hmac

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305
from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.crypto import encryption, keys, signing
from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason

BACKUP_DOMAIN = "backup"
NAME_PATTERN = "[0-9]{15}-[0-9]{8}-[0-9a-f]{8}"
LENGTH_BYTES, NONCE_BYTES = 4, 12
MAX_PLAINTEXT_BYTES = 256 * 1_024
_MAX_BODY_BYTES = MAX_PLAINTEXT_BYTES + 1_024
MAX_ENTRY_BYTES = _MAX_BODY_BYTES + keys.SIGNATURE_BYTES
_FIELDS: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("generation", validation.text(33, 33)),
    ("number", validation.integer(0, 2**48)),
    ("offset", validation.integer(0, 2**53)),
    ("previous", validation.binary(32)),
    ("signer", validation.binary(32)),
    ("wrapped key", validation.blob(0, encryption.WRAPPED_BYTES)),
    ("nonce", validation.binary(NONCE_BYTES)),
    ("ciphertext", validation.blob(encryption.TAG_BYTES, MAX_PLAINTEXT_BYTES + encryption.TAG_BYTES)),
)


class BackupEntry(Struct, frozen=True):
    """An entry with a valid signature. The caller checks that `signer` is the member's."""

    signed: SignedObject
    generation: str
    number: int
    offset: int
    previous_id: bytes
    signer: bytes
    wrapped_key: bytes
    nonce: bytes
    ciphertext: bytes


class LogPosition(Struct, frozen=True):
    """All that is needed to write or read a generation from one entry on. It opens no earlier entry."""

    generation: str
    key: bytes
    number: int = 0
    previous_id: bytes = bytes(32)
    offset: int = 0
    """In bytes."""

    def advance(self, entry: SignedObject) -> LogPosition:
        """Return the position after `entry`."""
        end = self.offset + LENGTH_BYTES + len(entry.signature) + len(entry.body)
        return LogPosition(self.generation, _ratchet(self.key), self.number + 1, entry.object_id, end)


class GenerationSecret(Struct, frozen=True):
    """Opens the generation with this number and all later ones."""

    number: int
    secret: bytes

    def advance_to(self, number: int) -> GenerationSecret:
        """Return the secret of a later generation, or this one if `number` is not later."""
        secret = self.secret
        for _ in range(self.number, number):
            secret = _ratchet(secret)
        return GenerationSecret(max(number, self.number), secret)

    def get_start(self, generation: str) -> LogPosition:
        """Return the position of a generation's first entry."""
        secret = self.advance_to(parse_name(generation)[1]).secret
        return LogPosition(generation, hmac.digest(secret, generation.encode(), "sha256"))


def format_name(key_epoch: int, number: int, suffix: bytes) -> str:
    """Return a generation's name. `suffix` is four random bytes."""
    return f"{key_epoch:015}-{number:08}-{suffix.hex()}"


def parse_name(generation: str) -> tuple[int, int]:
    """Return the key epoch and the number in a name that matches NAME_PATTERN."""
    return int(generation[:15]), int(generation[16:24])


def wrap_start(start: LogPosition, backup_key: bytes) -> bytes:
    """Return the first entry's key, encrypted for the holder of the recovery key."""
    return encryption.wrap_key(start.key, backup_key, _build_info(start.generation))


def unwrap_start(first: BackupEntry, recovery_seed: bytes) -> LogPosition:
    """Return the position of a generation's first entry. Raises ProtocolError (decryption_failed)."""
    private_key = encryption.derive_backup_secret(recovery_seed)
    return LogPosition(
        first.generation, encryption.unwrap_key(first.wrapped_key, private_key, _build_info(first.generation))
    )


def encrypt_entry(
    position: LogPosition, plaintext: bytes, seed: bytes, nonce: bytes, wrapped_key: bytes = b""
) -> tuple[bytes, LogPosition]:
    """Return the next entry, preceded by its length, and the position after it.

    `nonce` must be random, because a node that has crashed uses a position again.
    """
    ciphertext = ChaCha20Poly1305(position.key).encrypt(nonce, plaintext, None)
    header = [
        position.generation,
        position.number,
        position.offset,
        position.previous_id,
        keys.derive_public_key(seed),
        wrapped_key,
    ]
    signed = signing.sign_object(BACKUP_DOMAIN, signing.NO_COOP, encode([*header, nonce, ciphertext]), seed)
    data = signed.to_bytes()
    return len(data).to_bytes(LENGTH_BYTES, "big") + data, position.advance(signed)


def decode_backup_entry(data: bytes) -> BackupEntry:
    """Decode an entry without its length and verify its signature. Raises ProtocolError."""
    signed = signing.parse_signed_object(data, _MAX_BODY_BYTES)
    entry = BackupEntry(signed, *validation.check_row(decode(signed.body, _MAX_BODY_BYTES), _FIELDS))
    signing.verify_object(signed, BACKUP_DOMAIN, signing.NO_COOP, entry.signer)
    return entry


def decrypt_entry(position: LogPosition, entry: BackupEntry) -> tuple[bytes, LogPosition]:
    """Return an entry's plaintext and the position after it.

    Raises ProtocolError (not_successor, decryption_failed).
    """
    if (entry.generation, entry.number, entry.offset, entry.previous_id) != (
        position.generation,
        position.number,
        position.offset,
        position.previous_id,
    ):
        raise ProtocolError(RejectionReason.NOT_SUCCESSOR, "the entry does not continue this backup")
    try:
        return ChaCha20Poly1305(position.key).decrypt(entry.nonce, entry.ciphertext, None), position.advance(
            entry.signed
        )
    except InvalidTag as error:
        raise ProtocolError(RejectionReason.DECRYPTION_FAILED, "the entry cannot be decrypted with this key") from error


def _ratchet(key: bytes) -> bytes:
    return hmac.digest(key, b"next", "sha256")


def _build_info(generation: str) -> bytes:
    return b"coopnode/backup/v1\0" + generation.encode()
