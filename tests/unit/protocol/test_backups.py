"""The random part of a backup's encryption, which vectors cannot cover."""

from __future__ import annotations

from coopnode.protocol import backups
from coopnode.protocol.crypto.encryption import derive_backup_secret, derive_encryption_public_key
from tests.conformance.reference.backups import op_backup_read


def test_reference_reads_a_wrapped_key() -> None:
    seed, start = bytes(range(32)), backups.GenerationSecret(0, bytes(32)).get_start(backups.format_name(0, 0, b"name"))
    wrapped = backups.wrap_start(start, derive_encryption_public_key(derive_backup_secret(seed)))
    data, after = backups.encrypt_entry(start, b"order", bytes(32), bytes(12), wrapped)
    assert op_backup_read({"entries": [data[4:].hex()], "recovery_seed": seed.hex()}) == {
        "plaintexts": [b"order".hex()]
    }
    assert after.offset == len(data)
