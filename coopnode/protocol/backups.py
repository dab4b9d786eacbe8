"""The logs of a backup: entries that are numbered, signed, hash-chained and encrypted for the recovery key.

See protocol/spec/backups.md.
"""

from __future__ import annotations

import hmac
from contextlib import suppress

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import ChaCha20Poly1305
from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.crypto import encryption, keys, signing
from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import EPOCHS_PER_ERA

BACKUP_DOMAIN = "backup"
NAME_PATTERN = "[0-9]{15}-[0-9]{8}-[0-9a-f]{8}"
PACK_NUMBER = 10_000_000
"""The number in the name of every pack. Generations have greater ones, and those of release 0.3 have smaller ones."""
MAX_NUMBER = 99_999_999
LENGTH_BYTES = 4
NONCE_BYTES = 12
MAX_RECIPIENTS = 2
"""The current recovery key, and one that is about to replace it."""
MAX_PLAINTEXT_BYTES = 256 * 1_024
_MAX_BODY_BYTES = MAX_PLAINTEXT_BYTES + 1_024
MAX_ENTRY_BYTES = _MAX_BODY_BYTES + keys.SIGNATURE_BYTES
_FIELDS: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("log", validation.text(33, 33)),
    ("number", validation.integer(0, 2**48)),
    ("offset", validation.integer(0, 2**53)),
    ("previous", validation.binary(32)),
    ("signer", validation.binary(32)),
    ("wrapped key", validation.blob(0, MAX_RECIPIENTS * encryption.WRAPPED_BYTES)),
    ("nonce", validation.binary(NONCE_BYTES)),
    ("ciphertext", validation.blob(encryption.TAG_BYTES, MAX_PLAINTEXT_BYTES + encryption.TAG_BYTES)),
)


class LogPosition(Struct, frozen=True):
    """The place of a log's next entry. It holds no secret."""

    log: str
    number: int = 0
    offset: int = 0
    """In bytes."""
    previous_id: bytes = bytes(32)

    def advance(self, entry: SignedObject) -> LogPosition:
        """Return the position after `entry`."""
        end = self.offset + LENGTH_BYTES + len(entry.signature) + len(entry.body)
        return LogPosition(self.log, self.number + 1, end, entry.object_id)


class BackupEntry(Struct, frozen=True):
    """An entry with a valid signature. The caller checks that `signer` is the member's."""

    signed: SignedObject
    position: LogPosition
    signer: bytes
    wrapped_key: bytes
    """Empty unless the entry begins a commit."""
    nonce: bytes
    ciphertext: bytes

    @property
    def next_position(self) -> LogPosition:
        """The position of the entry that follows."""
        return self.position.advance(self.signed)

    def to_bytes(self) -> bytes:
        """Return the entry as its log holds it."""
        return _prefix_length(self.signed)


class EntryKey(Struct, frozen=True):
    """The key of one entry. It opens the rest of its commit, and nothing else."""

    secret: bytes
    wrapped: bytes = b""

    def derive_next(self) -> EntryKey:
        """Return the key of the next entry of the same commit."""
        return EntryKey(hmac.digest(self.secret, b"next", "sha256"))


def format_name(key_epoch: int, number: int, suffix: bytes) -> str:
    """Return a log's name. `suffix` is four random bytes."""
    return f"{key_epoch:015}-{number:08}-{suffix.hex()}"


def get_epoch(name: str) -> int:
    """Return the epoch of the key that signs a log. Like all names here, *name* matches NAME_PATTERN."""
    return int(name[:15])


def get_era(name: str) -> int:
    """Return the era of the key that signs a log."""
    return get_epoch(name) // EPOCHS_PER_ERA


def get_number(name: str) -> int:
    """Return the number in a log's name."""
    return int(name[16:24])


def is_pack(name: str) -> bool:
    """Return whether a log holds images and documents, and is not a generation."""
    return get_number(name) == PACK_NUMBER


def is_old_generation(name: str) -> bool:
    """Return whether release 0.3 has written a log."""
    return get_number(name) < PACK_NUMBER


def wrap_commit_key(log: str, secret: bytes, *backup_keys: bytes) -> EntryKey:
    """Return the key of a commit's first entry. *secret* is 32 random bytes, and must not be stored."""
    return EntryKey(secret, b"".join(encryption.wrap_key(secret, key, _build_info(log)) for key in backup_keys))


def unwrap_commit_key(entry: BackupEntry, recovery_seed: bytes) -> EntryKey:
    """Return the key of an entry that begins a commit. Raises ProtocolError (decryption_failed)."""
    private_key = encryption.derive_backup_secret(recovery_seed)
    info = _build_info(entry.position.log)
    first = entry.wrapped_key[: encryption.WRAPPED_BYTES]
    if second := entry.wrapped_key[encryption.WRAPPED_BYTES :]:
        with suppress(ProtocolError):
            return EntryKey(encryption.unwrap_key(second, private_key, info))
    return EntryKey(encryption.unwrap_key(first, private_key, info))


def encrypt_entry(
    position: LogPosition, plaintext: bytes, key: EntryKey, signing_seed: bytes, nonce: bytes
) -> tuple[bytes, LogPosition]:
    """Return an entry as its log holds it, and the position after it. *nonce* is random."""
    row = [
        position.log,
        position.number,
        position.offset,
        position.previous_id,
        keys.derive_public_key(signing_seed),
        key.wrapped,
        nonce,
        ChaCha20Poly1305(key.secret).encrypt(nonce, plaintext, None),
    ]
    signed = signing.sign_object(BACKUP_DOMAIN, signing.NO_COOP, encode(row), signing_seed)
    return _prefix_length(signed), position.advance(signed)


def decode_backup_entry(data: bytes) -> BackupEntry:
    """Decode an entry without its length and verify its signature. Raises ProtocolError."""
    signed = signing.parse_signed_object(data, _MAX_BODY_BYTES)
    row = validation.check_row(decode(signed.body, _MAX_BODY_BYTES), _FIELDS)
    entry = BackupEntry(signed, LogPosition(*row[:4]), *row[4:])
    signing.verify_object(signed, BACKUP_DOMAIN, signing.NO_COOP, entry.signer)
    return entry


def check_successor(previous: BackupEntry | None, entry: BackupEntry) -> None:
    """Raise ProtocolError (not_successor) unless *entry* follows *previous* or, without one, begins a log."""
    expected = LogPosition(entry.position.log) if previous is None else previous.next_position
    if entry.position != expected or (previous is not None and entry.signer != previous.signer):
        raise ProtocolError(RejectionReason.NOT_SUCCESSOR, "the entry does not continue this backup")


def decrypt_entry(entry: BackupEntry, key: EntryKey) -> bytes:
    """Return an entry's plaintext. Raises ProtocolError (decryption_failed)."""
    try:
        return ChaCha20Poly1305(key.secret).decrypt(entry.nonce, entry.ciphertext, None)
    except InvalidTag as error:
        raise ProtocolError(RejectionReason.DECRYPTION_FAILED, "the entry cannot be decrypted with this key") from error


def _prefix_length(signed: SignedObject) -> bytes:
    data = signed.to_bytes()
    return len(data).to_bytes(LENGTH_BYTES, "big") + data


def _build_info(log: str) -> bytes:
    return b"coopnode/backup/v1\0" + log.encode()
