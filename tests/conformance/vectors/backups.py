"""Vectors for the entries and keys of a backup."""

from __future__ import annotations

from coopnode.protocol import backups
from coopnode.protocol.crypto.encryption import derive_backup_secret
from tests.conformance.reference import hpke
from tests.conformance.vectors.builders import Vector, flip_bit, make_bytes, make_vector


def build_backup_vectors() -> list[Vector]:
    seed, secret, name = make_bytes("recovery", 32), make_bytes("backup secret", 32), backups.format_name(0, 2, b"name")
    start = position = backups.GenerationSecret(0, secret).get_start(name)
    public = hpke.derive_public_key(derive_backup_secret(seed))
    # The reference wraps the key, because only it takes a fixed ephemeral key.
    wrapped = hpke.seal(start.key, public, b"coopnode/backup/v1\0" + name.encode(), make_bytes("ephemeral", 32))
    entries: list[bytes] = []
    for text in ("snapshot", "order", "payment"):
        data, position = backups.encrypt_entry(
            position, text.encode(), make_bytes("signer", 32), make_bytes(text, 12), b"" if entries else wrapped
        )
        entries.append(data[backups.LENGTH_BYTES :])
    first, second, third = entries
    sheet, other = {"recovery_seed": seed.hex()}, make_bytes("other", 32).hex()
    return [
        make_vector(title, description, "backup_read", expect, entries=[data.hex() for data in log], **access)
        for title, description, expect, log, access in (
            ("with the recovery key", "three entries", "ok", entries, sheet),
            ("with an earlier secret", "as a backup file has it", "ok", entries, {"secret": secret.hex()}),
            ("another recovery key", "cannot unwrap", "decryption_failed", entries, {"recovery_seed": other}),
            ("another secret", "cannot decrypt", "decryption_failed", entries, {"secret": other}),
            ("an entry left out", "breaks the chain", "not_successor", [first, third], sheet),
            ("an entry twice", "breaks the chain", "not_successor", [first, second, second], sheet),
            ("a forged entry", "one bit differs", "bad_signature", [first, flip_bit(second, 0)], sheet),
        )
    ]
