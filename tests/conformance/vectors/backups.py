"""Vectors for the entries and keys of a backup."""

from __future__ import annotations

from coopnode.protocol import backups
from coopnode.protocol.backups import EntryKey, LogPosition
from coopnode.protocol.crypto.encryption import derive_backup_secret
from tests.conformance.reference import hpke
from tests.conformance.vectors.builders import Vector, flip_bit, make_bytes, make_vector


def build_backup_vectors() -> list[Vector]:
    seed = make_bytes("recovery", 32)
    name = backups.format_name(0, backups.PACK_NUMBER + 1, b"name")

    def wrap(label: str, sheet: bytes = seed) -> EntryKey:
        """The reference wraps the key, because only it takes a fixed ephemeral key."""
        secret = make_bytes(label, 32)
        public = hpke.derive_public_key(derive_backup_secret(sheet))
        info = b"coopnode/backup/v1\0" + name.encode()
        return EntryKey(secret, hpke.seal(secret, public, info, make_bytes(f"ephemeral {label}", 32)))

    def encrypt(position: LogPosition, text: str, key: EntryKey, signer: str = "signer") -> tuple[bytes, LogPosition]:
        data, after = backups.encrypt_entry(position, text.encode(), key, make_bytes(signer, 32), make_bytes(text, 12))
        return data[backups.LENGTH_BYTES :], after

    key = wrap("snapshot")
    first, after_first = encrypt(LogPosition(name), "snapshot", key)
    second, after_second = encrypt(after_first, "more of the snapshot", key.derive_next())
    third, _ = encrypt(after_second, "order", wrap("order"))
    entries = [first, second, third]
    same_key, _ = encrypt(after_first, "order", EntryKey(key.secret))
    other_signer, _ = encrypt(after_first, "order", wrap("order"), "other signer")
    new_seed = make_bytes("new recovery", 32)
    for_both = EntryKey(key.secret, wrap("snapshot", new_seed).wrapped + key.wrapped)
    pending, _ = encrypt(LogPosition(name), "snapshot", for_both)
    return [
        make_vector(title, text, "backup_read", expect, entries=[data.hex() for data in log], recovery_seed=sheet.hex())
        for title, text, expect, log, sheet in (
            ("with the recovery key", "two commits in three entries", "ok", entries, seed),
            ("another recovery key", "cannot unwrap", "decryption_failed", entries, make_bytes("other", 32)),
            ("a key used twice", "cannot decrypt", "decryption_failed", [first, same_key], seed),
            ("no beginning", "breaks the chain", "not_successor", [third], seed),
            ("an entry left out", "breaks the chain", "not_successor", [first, third], seed),
            ("an entry twice", "breaks the chain", "not_successor", [first, second, second], seed),
            ("another signer", "breaks the chain", "not_successor", [first, other_signer], seed),
            ("a forged entry", "one bit differs", "bad_signature", [first, flip_bit(second, 0)], seed),
            ("two recipients, the first", "a new sheet is pending", "ok", [pending], new_seed),
            ("two recipients, the second", "the old sheet still works", "ok", [pending], seed),
            ("two recipients, neither", "cannot unwrap", "decryption_failed", [pending], make_bytes("other", 32)),
        )
    ]
