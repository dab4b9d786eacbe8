"""What a node keeps of a co-op after it has moved to a successor, and the removal of everything else."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.node.storage.table import Table
from coopnode.protocol.p2p.items import ItemKind

COOP_TABLES = (
    "blocks",
    "equivocation_evidence",
    "peer_addresses",
    "peer_cursors",
    "poll_archive",
    "relayed_envelopes",
    "state_snapshot",
    "teller_terms",
)
"""Tables whose rows have a meaning only in the co-op in which they were written."""

SCHEDULED_KEY = "scheduled_succession"
"""Key in `meta`: the successor's co-op ID and genesis bundle, and the invitation unless this member founded it."""


class PredecessorTable(Table):
    """Access to the `predecessor_files` and `predecessor_members` tables."""

    def add_file(self, path: str, data: bytes) -> None:
        """Archive a file under a new relative path."""
        self._execute("INSERT INTO predecessor_files (path, data) VALUES (?, ?)", (path, data))

    def list_paths(self) -> list[str]:
        """Return the sorted paths of all archived files."""
        return self._list(str, "SELECT path FROM predecessor_files ORDER BY path")

    def get_file(self, path: str) -> bytes | None:
        """Return an archived file, or None."""
        return self._get(bytes, "SELECT data FROM predecessor_files WHERE path = ?", (path,))

    def save_member(self, member_id: bytes, name: str, state_proof: bytes | None) -> None:
        """Record a member of the co-op that this node is leaving."""
        self._upsert("predecessor_members", {"member_id": member_id}, name=name, state_proof=state_proof)

    def get_member_names(self) -> dict[bytes, str]:
        """Return the names that members had in a predecessor, by member ID."""
        return {bytes(row[0]): row[1] for row in self._execute("SELECT member_id, name FROM predecessor_members")}

    def get_state_proof(self, member_id: bytes) -> bytes | None:
        """Return the proof that a trading partner and this member both belonged to a predecessor, or None."""
        query = "SELECT state_proof FROM predecessor_members WHERE member_id = ?"
        row = self._execute(query, (member_id,)).fetchone()
        return None if row is None or row[0] is None else bytes(row[0])

    def iter_poll_statements(self) -> Iterator[tuple[bytes, list[bytes]]]:
        """Yield the ID of each archived poll with all of its signed statements."""
        query = "SELECT data FROM poll_archive WHERE poll = ? ORDER BY kind, member_id, item_id"
        for (poll_id,) in self._execute("SELECT DISTINCT poll FROM poll_archive ORDER BY poll").fetchall():
            yield bytes(poll_id), [bytes(row[0]) for row in self._execute(query, (poll_id,))]

    def delete_coop_data(self, own_id: bytes) -> None:
        """Delete the current co-op's chain, peers and gossip, except our own identity and catalog heads."""
        for table in COOP_TABLES:
            self._execute(f"DELETE FROM {table}")
        self._execute("DELETE FROM gossip_items WHERE member_id <> ? OR kind = ?", (own_id, ItemKind.STATEMENT.value))
