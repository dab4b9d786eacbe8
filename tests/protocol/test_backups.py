"""The names of a backup's logs, and the random part of their encryption, which vectors cannot cover."""

from __future__ import annotations

import pytest

from coopnode.protocol import backups
from coopnode.protocol.crypto.encryption import derive_backup_secret, derive_encryption_public_key
from tests.conformance.reference.backups import op_backup_read

pytestmark = pytest.mark.quick


def test_reference_reads_a_wrapped_key() -> None:
    seed = bytes(range(32))
    start = backups.LogPosition(backups.format_name(0, 0, b"name"))
    key = backups.wrap_commit_key(start.log, bytes(32), derive_encryption_public_key(derive_backup_secret(seed)))
    data, after = backups.encrypt_entry(start, b"order", key, bytes(32), bytes(12))
    result = op_backup_read({"entries": [data[4:].hex()], "recovery_seed": seed.hex()})
    assert result == {"plaintexts": [b"order".hex()]}
    assert (after.offset, backups.decode_backup_entry(data[4:]).to_bytes()) == (len(data), data)


def test_name_gives_the_era_and_the_kind() -> None:
    assert backups.get_era("000002000000007-10000001-0a0b0c0d") == 2
    assert not backups.is_pack("000002000000007-10000001-0a0b0c0d")
    assert backups.is_pack("000002000000007-10000000-0a0b0c0d")
    assert backups.is_old_generation("000002000000007-00000012-0a0b0c0d")
