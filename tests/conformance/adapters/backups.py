"""Runs the backup vectors on coopnode's implementation."""

from __future__ import annotations

from coopnode.protocol import backups
from tests.conformance.adapters.base import VectorInput, VectorOutput


def op_backup_read(inputs: VectorInput) -> VectorOutput:
    seed = bytes.fromhex(inputs["recovery_seed"])
    previous = None
    key = backups.EntryKey(bytes(32))
    plaintexts = []
    for entry in (backups.decode_backup_entry(bytes.fromhex(data)) for data in inputs["entries"]):
        backups.check_successor(previous, entry)
        key = backups.unwrap_commit_key(entry, seed) if entry.wrapped_key else key.derive_next()
        plaintexts.append(backups.decrypt_entry(entry, key).hex())
        previous = entry
    return {"plaintexts": plaintexts}
