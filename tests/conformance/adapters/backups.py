"""Runs the backup vectors on coopnode's implementation."""

from __future__ import annotations

from coopnode.protocol import backups
from tests.conformance.adapters.base import VectorInput, VectorOutput


def op_backup_read(inputs: VectorInput) -> VectorOutput:
    position, plaintexts = None, []
    for entry in (backups.decode_backup_entry(bytes.fromhex(data)) for data in inputs["entries"]):
        if "recovery_seed" in inputs:
            position = position or backups.unwrap_start(entry, bytes.fromhex(inputs["recovery_seed"]))
        position = position or backups.GenerationSecret(0, bytes.fromhex(inputs["secret"])).get_start(entry.generation)
        plaintext, position = backups.decrypt_entry(position, entry)
        plaintexts.append(plaintext.hex())
    return {"plaintexts": plaintexts}
