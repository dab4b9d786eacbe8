"""The stored chain: the genesis bundle in slot 0, followed by the finalized blocks.

Also stores teller terms and a state snapshot, so that the chain need not be replayed.
"""

from __future__ import annotations

import sqlite3
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class TellerTermRow:
    """The tellers of one teller epoch, with a proof of them that starts from an earlier epoch."""

    teller_epoch: int
    base_epoch: int
    """The earlier epoch from which the proof starts."""
    proof_size: int
    """Total size in bytes of all proof steps from the charter to this epoch."""
    tellers: bytes
    """Concatenated member IDs of the tellers."""
    proof_steps: bytes
    """Encoded steps of a state proof (protocol/spec/consensus.md)."""


class BlockTable:
    """Access to the `blocks`, `teller_terms` and `state_snapshot` tables."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection = connection

    def append(self, slot: int, block_id: bytes, data: bytes) -> None:
        """Append finalized blocks that the caller has verified. Slot 0 is genesis."""
        self._connection.execute("INSERT INTO blocks VALUES (?, ?, ?)", (slot, block_id, data))

    def truncate_after(self, slot: int) -> None:
        """Delete all blocks after *slot*, and the state snapshot, which must be recomputed."""
        self._connection.execute("DELETE FROM blocks WHERE slot > ?", (slot,))
        self._connection.execute("DELETE FROM state_snapshot")

    def get_genesis(self) -> bytes | None:
        """Return the genesis bundle, or None if this node has no co-op."""
        row = self._connection.execute("SELECT data FROM blocks WHERE slot = 0").fetchone()
        return None if row is None else bytes(row[0])

    def list_after(self, slot: int, limit: int) -> list[bytes]:
        """Return up to *limit* entries of finalized blocks after *slot*, in order."""
        rows = self._connection.execute(
            "SELECT data FROM blocks WHERE slot > ? AND slot > 0 ORDER BY slot LIMIT ?", (slot, limit)
        )
        return [bytes(row[0]) for row in rows]

    def get_by_slot(self, slot: int) -> bytes | None:
        """Return the entry of finalized blocks that ends in *slot*, or None."""
        row = self._connection.execute("SELECT data FROM blocks WHERE slot = ? AND slot > 0", (slot,)).fetchone()
        return None if row is None else bytes(row[0])

    def get_latest_up_to(self, slot: int) -> bytes | None:
        """Return the latest entry of finalized blocks that ends at or before *slot*, or None."""
        row = self._connection.execute(
            "SELECT data FROM blocks WHERE slot <= ? AND slot > 0 ORDER BY slot DESC LIMIT 1", (slot,)
        ).fetchone()
        return None if row is None else bytes(row[0])

    def save_term(self, term: TellerTermRow) -> None:
        """Insert or replace a teller term."""
        row = (term.teller_epoch, term.base_epoch, term.proof_size, term.tellers, term.proof_steps)
        self._connection.execute("INSERT OR REPLACE INTO teller_terms VALUES (?, ?, ?, ?, ?)", row)

    def get_terms(self) -> dict[int, TellerTermRow]:
        """Return all stored terms by teller epoch."""
        rows = self._connection.execute("SELECT * FROM teller_terms ORDER BY teller_epoch")
        return {row[0]: TellerTermRow(row[0], row[1], row[2], bytes(row[3]), bytes(row[4])) for row in rows}

    def save_state(self, slot: int, entries: bytes) -> None:
        """Replace the state snapshot with the state after the block in *slot*."""
        self._connection.execute("INSERT OR REPLACE INTO state_snapshot VALUES (1, ?, ?)", (slot, entries))

    def get_state(self) -> tuple[int, bytes] | None:
        """Return the state snapshot as (slot, data), or None."""
        row = self._connection.execute("SELECT slot, entries FROM state_snapshot").fetchone()
        return None if row is None else (int(row[0]), bytes(row[1]))

    def get_state_slot(self) -> int:
        """Return the slot of the state snapshot, or 0 if there is none."""
        row = self._connection.execute("SELECT slot FROM state_snapshot").fetchone()
        return 0 if row is None else int(row[0])
