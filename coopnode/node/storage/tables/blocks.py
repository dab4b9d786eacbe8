"""The co-op's stored chain: the founding data (genesis) as number 0, followed by the finalized blocks.

Blocks are numbered by their consensus round (slot). Also stores each successive set of tellers (a term, or teller
epoch) and a snapshot of the co-op state, so that the chain need not be replayed.
"""

from __future__ import annotations

from msgspec import Struct

from coopnode.node.storage.rows import StoredIn
from coopnode.node.storage.table import Table


@StoredIn("teller_terms", key="teller_epoch")
class TellerTermRow(Struct, frozen=True):
    """One elected set of tellers, with the proof that it is the legitimate successor of an earlier set."""

    teller_epoch: int
    base_epoch: int
    """The number of the earlier set of tellers from which the proof starts."""
    proof_size: int
    """Total size in bytes of all proof steps from the co-op's founding to this set of tellers."""
    tellers: bytes
    """Concatenated member IDs of the tellers."""
    proof_steps: bytes
    """Encoded steps of a state proof (protocol/spec/consensus.md)."""


class BlockTable(Table):
    """Access to the `blocks`, `teller_terms` and `state_snapshot` tables."""

    def append(self, slot: int, block_id: bytes, data: bytes) -> None:
        """Append finalized blocks that the caller has verified. *slot* is the last one's number; 0 is the genesis."""
        self._execute("INSERT INTO blocks (slot, block_id, data) VALUES (?, ?, ?)", (slot, block_id, data))

    def truncate_after(self, slot: int) -> None:
        """Delete all blocks numbered above *slot*, and the state snapshot, which must be recomputed."""
        self._execute("DELETE FROM blocks WHERE slot > ?", (slot,))
        self._execute("DELETE FROM state_snapshot")

    def get_genesis(self) -> bytes | None:
        """Return the co-op's signed founding data (genesis), or None if this node has no co-op."""
        return self._get(bytes, "SELECT data FROM blocks WHERE slot = 0")

    def list_after(self, slot: int, limit: int) -> list[bytes]:
        """Return up to *limit* batches of finalized blocks after block number *slot*, in order."""
        return self._list(
            bytes, "SELECT data FROM blocks WHERE slot > ? AND slot > 0 ORDER BY slot LIMIT ?", (slot, limit)
        )

    def list_ids(self) -> list[tuple[int, bytes]]:
        """Return the number and ID of the block with which each batch ends, in order."""
        return [(row[0], bytes(row[1])) for row in self._execute("SELECT slot, block_id FROM blocks ORDER BY slot")]

    def get_by_slot(self, slot: int) -> bytes | None:
        """Return the batch of finalized blocks that ends with block number *slot*, or None."""
        return self._get(bytes, "SELECT data FROM blocks WHERE slot = ? AND slot > 0", (slot,))

    def contains(self, slot: int, block_id: bytes) -> bool:
        """Return whether a stored batch of blocks ends with this block."""
        return self._get(bytes, "SELECT block_id FROM blocks WHERE slot = ?", (slot,)) == block_id

    def delete_terms_after(self, teller_epoch: int) -> None:
        """Delete the sets of tellers that came after the given one."""
        self._execute("DELETE FROM teller_terms WHERE teller_epoch > ?", (teller_epoch,))

    def save_term(self, term: TellerTermRow) -> None:
        """Insert or replace an elected set of tellers and the proof that it is legitimate."""
        self._save(term)

    def get_terms(self) -> dict[int, TellerTermRow]:
        """Return all stored sets of tellers by their number (teller epoch)."""
        return {term.teller_epoch: term for term in self._select(TellerTermRow, "ORDER BY teller_epoch")}

    def save_state(self, slot: int, entries: bytes) -> None:
        """Replace the snapshot of the co-op state with the state after block number *slot*."""
        self._upsert("state_snapshot", {"id": 1}, slot=slot, entries=entries)

    def get_state(self) -> tuple[int, bytes] | None:
        """Return the snapshot of the co-op state as (block number, data), or None."""
        row = self._execute("SELECT slot, entries FROM state_snapshot").fetchone()
        return None if row is None else (int(row[0]), bytes(row[1]))

    def get_state_slot(self) -> int:
        """Return the block number of the co-op state snapshot, or 0 if there is none."""
        return self._get(int, "SELECT slot FROM state_snapshot") or 0
