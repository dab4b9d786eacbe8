"""Stored gossip items: signed catalog versions (heads), signed statements and key changes.

Items are validated before they are stored. Only the latest item per storage key (*slot*) is kept. Items are numbered in
local arrival order (`seq`), and each peer remembers up to which number it has fetched them.
"""

from __future__ import annotations

import hashlib
import sqlite3
from collections.abc import Iterable, Iterator, Sequence

from msgspec import Struct

from coopnode.node.storage.table import Table, to_placeholders
from coopnode.protocol.governance.statements import SignedStatement, decode_statement
from coopnode.protocol.p2p.items import ItemKind

MAX_SEQ = 2**63 - 1
"""The largest integer that the database can store. Peers may claim larger values."""


class StoredItem(Struct, frozen=True):
    """A stored gossip item."""

    seq: int
    kind: ItemKind
    item_id: bytes
    data: bytes
    received_ms: int


class GossipItemTable(Table):
    """Access to the `gossip_items` and `equivocation_evidence` tables, and to the hash of all item IDs."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        super().__init__(connection)
        self._frontier: tuple[tuple[int, int], bytes] | None = None

    def clear_cache(self) -> None:
        """Discard cached data after a rollback."""
        self._frontier = None

    def save(
        self,
        kind: ItemKind,
        slot: bytes,
        item_id: bytes,
        member_id: bytes,
        data: bytes,
        received_ms: int,
        topic: bytes | None = None,
    ) -> int:
        """Store a gossip item, replacing any with the same kind and key (*slot*), and return its sequence number.

        *topic* groups related items, such as the ballots on one proposal.
        """
        self._db.execute("DELETE FROM gossip_items WHERE kind = ? AND slot = ?", (kind.value, slot))
        columns = "kind, slot, item_id, member_id, topic, data, received_ms"
        row = kind.value, slot, item_id, member_id, topic, data, received_ms
        return self._db.execute(f"INSERT INTO gossip_items ({columns}) VALUES (?,?,?,?,?,?,?)", row).lastrowid or 0

    def delete(self, item_id: bytes) -> None:
        """Delete a gossip item that is no longer valid."""
        self._db.execute("DELETE FROM gossip_items WHERE item_id = ?", (item_id,))
        self._frontier = None

    def get_by_slot(self, kind: ItemKind, slot: bytes) -> bytes | None:
        """Return the encoded gossip item stored under the key *slot*, or None."""
        sql = "SELECT /* cached */ data FROM gossip_items WHERE kind = ? AND slot = ?"
        row = self._db.execute(sql, (kind.value, slot)).fetchone()
        return None if row is None else bytes(row[0])

    def get_by_slots(self, kind: ItemKind, slots: Sequence[bytes]) -> dict[bytes, bytes]:
        """Like `get_by_slot` for one slot each of many members. Return the items by member ID."""
        sql = f"SELECT member_id, data FROM gossip_items WHERE kind = ? AND slot IN ({to_placeholders(slots)})"
        return {bytes(member_id): bytes(data) for member_id, data in self._db.execute(sql, (kind.value, *slots))}

    def get_by_id(self, item_id: bytes) -> StoredItem | None:
        """Return the gossip item with this ID, or None."""
        return next(self._select_where("WHERE item_id = ?", (item_id,)), None)

    def get_member_id(self, item_id: bytes) -> bytes | None:
        """Return the member that a gossip item belongs to, or None if it is not stored."""
        return self._get(bytes, "SELECT member_id FROM gossip_items WHERE item_id = ?", (item_id,))

    def contains(self, item_id: bytes) -> bool:
        """Return whether the gossip item with this ID is stored."""
        return self._exists("SELECT 1 FROM gossip_items WHERE item_id = ?", (item_id,))

    def list_after(self, seq: int, limit: int) -> list[StoredItem]:
        """Return up to *limit* gossip items that arrived after sequence number *seq*, in order."""
        return list(self._select_where("WHERE seq > ? ORDER BY seq LIMIT ?", (seq, limit)))

    def list_authors_after(self, seq: int) -> list[bytes]:
        """Return the members to whom the gossip items belong that arrived after sequence number *seq*."""
        return self._list(bytes, "SELECT DISTINCT member_id FROM gossip_items WHERE seq > ? ORDER BY 1", (seq,))

    def list_by_kind(self, kind: ItemKind, member_id: bytes | None = None) -> list[StoredItem]:
        """Return all gossip items of a kind, optionally only those of one member."""
        if member_id is None:
            return list(self._select_where("WHERE kind = ? ORDER BY seq", (kind.value,)))
        return list(self._select_where("WHERE kind = ? AND member_id = ? ORDER BY seq", (kind.value, member_id)))

    def list_statements(self, topic: bytes) -> list[SignedStatement]:
        """Return the decoded statements of a topic, in order of arrival."""
        return [decode_statement(item.data) for item in self.list_by_topic(topic)]

    def list_by_topic(self, topic: bytes, after: int = 0) -> list[StoredItem]:
        """Return the signed statements under *topic* (a poll ID or a keyword) with a sequence number above *after*."""
        where = "WHERE kind = ? AND topic = ? AND seq > ? ORDER BY seq"
        return list(self._select_where(where, (ItemKind.STATEMENT.value, topic, after)))

    def get_last_topic_seq(self, topic: bytes) -> int:
        """Return the sequence number of the latest signed statement under *topic* (a poll ID or a keyword), or 0."""
        return self._get_int(
            "SELECT coalesce(max(seq), 0) FROM gossip_items WHERE kind = ? AND topic = ?",
            (ItemKind.STATEMENT.value, topic),
        )

    def get_last_seq(self) -> int:
        """Return the highest sequence number ever assigned to a gossip item, or 0."""
        return self._get(int, "SELECT seq FROM sqlite_sequence WHERE name = 'gossip_items'") or 0

    def advance_seq(self) -> None:
        """Increment the gossip sequence number without storing gossip. Call it after storing direct messages.

        Peers remember the number. If this node is restored from a backup that lacks those messages, a peer will report
        a higher number than the node has, which reveals the loss.
        """
        self._db.execute("UPDATE sqlite_sequence SET seq = seq + 1 WHERE name = 'gossip_items'")

    def skip_seqs(self, count: int) -> None:
        """Skip *count* gossip sequence numbers, to help detect a later restore from backup.

        `PeerTable.count_items_since_cursor` does not count the skipped numbers as new gossip.
        """
        self._db.execute("UPDATE sqlite_sequence SET seq = seq + ? WHERE name = 'gossip_items'", (count,))
        self._db.execute("UPDATE peer_cursors SET own_seq = own_seq + ?", (count,))

    def get_last_received_ms(self, excluded_id: bytes = b"") -> int:
        """Return the arrival time of the newest stored gossip item, optionally leaving out one member's, or 0."""
        sql = "SELECT received_ms FROM gossip_items WHERE member_id != ? ORDER BY seq DESC LIMIT 1"
        return self._get(int, sql, (excluded_id,)) or 0

    def count(self) -> int:
        """Return the number of stored gossip items."""
        return self._get_int("SELECT count(*) FROM gossip_items")

    def get_frontier(self) -> bytes:
        """Return a hash of the sorted IDs of all stored gossip items.

        Two nodes get the same hash exactly if they hold the same items.
        """
        # Every insert raises the seq and every delete lowers the count, even when made by another connection.
        state = (self.get_last_seq(), self.count())
        if self._frontier is None or self._frontier[0] != state:
            self._frontier = (state, hashlib.sha256(b"".join(self.list_ids())).digest())
        return self._frontier[1]

    def list_ids(self) -> list[bytes]:
        """Return the sorted IDs of all stored gossip items."""
        return [row[0] for row in self._db.execute("SELECT item_id FROM gossip_items ORDER BY item_id")]

    def add_evidence(self, slot: bytes, pair: Iterable[bytes], received_ms: int) -> None:
        """Store two conflicting objects signed by one author as evidence of misbehavior (equivocation)."""
        first, second = sorted(pair)
        self._db.execute(
            "INSERT OR IGNORE INTO equivocation_evidence (slot, first, second, received_ms) VALUES (?, ?, ?, ?)",
            (slot, first, second, received_ms),
        )

    def list_evidence(self) -> list[tuple[bytes, bytes]]:
        """Return all stored evidence of equivocation, as pairs of conflicting objects signed by one author."""
        return [(bytes(a), bytes(b)) for a, b in self._db.execute("SELECT first, second FROM equivocation_evidence")]

    def _select_where(self, where: str, values: tuple[object, ...]) -> Iterator[StoredItem]:
        for seq, kind, item_id, data, received_ms in self._db.execute(
            f"SELECT seq, kind, item_id, data, received_ms FROM gossip_items {where}", values
        ).fetchall():
            yield StoredItem(seq, ItemKind(kind), item_id, data, received_ms)
