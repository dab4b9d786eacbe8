"""In-memory storage for a simulated node: the database tables that gossip needs.

The classes have the same methods as the real tables, and a test checks that they behave alike. They hold only committed
data, which survives a simulated crash.

A gossip *item* is a signed catalog version or signed statement. Its *slot* is its storage key; a newer item replaces an
older one in the same slot. The members' public keys are stored once for all nodes.
"""

from __future__ import annotations

import hashlib
from bisect import bisect_left, insort
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import cast

from coopnode.node.state.ingest.pipeline import get_evidence_slot
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.gossip_items import StoredItem
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.protocol.p2p.items import ItemKind

SharedItemRow = tuple[ItemKind, bytes, bytes, bytes]
"""A member's identity statement as (kind, storage key, data, member ID). The storage key is also the item ID."""


class SharedItems:
    """The members' signed identity statements (public keys), which all nodes start with and share, in arrival order."""

    def __init__(self, rows: Sequence[SharedItemRow]) -> None:
        self.items = [StoredItem(seq, kind, slot, data, 0) for seq, (kind, slot, data, _) in enumerate(rows, 1)]
        self.by_id = {item.item_id: item for item in self.items}
        self.member_by_id = {row[1]: row[3] for row in rows}
        self.by_member = {row[3]: self.by_id[row[1]] for row in rows}
        self.sorted_ids = sorted(self.by_id)
        self.frontiers: dict[bytes, bytes] = {}
        """Cached results of `get_frontier`, keyed by the hash of a node's unshared item IDs."""


class MemoryItemTable:
    """In-memory counterpart of `GossipItemTable`."""

    def __init__(self, shared: SharedItems) -> None:
        self._shared = shared
        self._seq = len(shared.items)
        self._by_id: dict[bytes, tuple[StoredItem, bytes, bytes, bytes | None]] = {}
        """Item ID -> (item, slot, member ID, topic), in arrival order."""
        self._by_slot: dict[tuple[ItemKind, bytes], bytes] = {}
        self._sorted_ids: list[bytes] = []
        self._evidence: dict[bytes, list[tuple[bytes, bytes]]] = {}
        self._frontier: bytes | None = None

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
        """Store a gossip item, replacing any of its kind under the key *slot*; return its sequence number."""
        older = self._by_slot.get((kind, slot))
        if older is not None:
            self.delete(older)
        self._seq += 1
        self._by_id[item_id] = (StoredItem(self._seq, kind, item_id, data, received_ms), slot, member_id, topic)
        self._by_slot[kind, slot] = item_id
        insort(self._sorted_ids, item_id)
        self._frontier = None
        return self._seq

    def delete(self, item_id: bytes) -> None:
        """Delete a gossip item if it is stored."""
        row = self._by_id.pop(item_id, None)
        if row is not None:
            del self._by_slot[row[0].kind, row[1]]
            del self._sorted_ids[bisect_left(self._sorted_ids, item_id)]
            self._frontier = None

    def get_by_slot(self, kind: ItemKind, slot: bytes) -> bytes | None:
        """Return the gossip item of this kind stored under the key *slot*, or None."""
        item_id = self._by_slot.get((kind, slot))
        if item_id is not None:
            return self._by_id[item_id][0].data
        item = self._shared.by_id.get(slot) if kind is ItemKind.IDENTITY else None
        return None if item is None else item.data

    def get_by_id(self, item_id: bytes) -> StoredItem | None:
        """Return the gossip item with this ID, or None."""
        row = self._by_id.get(item_id)
        return self._shared.by_id.get(item_id) if row is None else row[0]

    def get_member_id(self, item_id: bytes) -> bytes | None:
        """Return the member that a gossip item belongs to, or None if it is not stored."""
        row = self._by_id.get(item_id)
        return self._shared.member_by_id.get(item_id) if row is None else row[2]

    def contains(self, item_id: bytes) -> bool:
        """Return whether the gossip item is stored."""
        return item_id in self._by_id or item_id in self._shared.by_id

    def list_after(self, seq: int, limit: int) -> list[StoredItem]:
        """Return up to *limit* gossip items that arrived after sequence number *seq*, in order."""
        items = self._shared.items[seq : seq + limit]
        if len(items) < limit:
            newer: list[StoredItem] = []
            for row in reversed(self._by_id.values()):
                if row[0].seq <= seq:
                    break
                newer.append(row[0])
            items.extend(islice(reversed(newer), limit - len(items)))
        return items

    def list_by_kind(self, kind: ItemKind, member_id: bytes | None = None) -> list[StoredItem]:
        """Return all gossip items of a kind, optionally for one member."""
        if member_id is None:
            shared_items = list(self._shared.items) if kind is ItemKind.IDENTITY else []
            return shared_items + [row[0] for row in self._by_id.values() if row[0].kind is kind]
        if kind is ItemKind.HEAD:  # a member has few streams, so look them up directly
            return sorted(self._iter_heads(member_id), key=lambda item: item.seq)
        items = [row[0] for row in self._by_id.values() if row[0].kind is kind and row[2] == member_id]
        shared = self._shared.by_member.get(member_id) if kind is ItemKind.IDENTITY else None
        return items if shared is None else [shared, *items]

    def list_by_topic(self, topic: bytes, after: int = 0) -> list[StoredItem]:
        """Return the signed statements under *topic* with a sequence number above *after*, in order."""
        return [row[0] for row in self._by_id.values() if row[3] == topic and row[0].seq > after]

    def get_last_seq(self) -> int:
        """Return the highest sequence number ever assigned to a gossip item, or 0."""
        return self._seq

    def count(self) -> int:
        """Return the number of stored gossip items."""
        return len(self._shared.items) + len(self._by_id)

    def get_frontier(self) -> bytes:
        """Return the hash of all sorted gossip item IDs, which is equal on nodes that store the same items."""
        if self._frontier is None:
            key = hashlib.sha256(b"".join(self._sorted_ids)).digest()
            frontier = self._shared.frontiers.get(key)
            if frontier is None:
                frontier = self._shared.frontiers[key] = hashlib.sha256(b"".join(self.list_ids())).digest()
            self._frontier = frontier
        return self._frontier

    def list_ids(self) -> list[bytes]:
        """Return the IDs of all stored gossip items, sorted."""
        return sorted(self._shared.sorted_ids + self._sorted_ids) if self._sorted_ids else list(self._shared.sorted_ids)

    def list_unshared_ids(self) -> list[bytes]:
        """Return the sorted IDs of stored gossip, except the identity statements that all nodes start with."""
        return list(self._sorted_ids)

    def add_evidence(self, slot: bytes, pair: Iterable[bytes], received_ms: int) -> None:
        """Store two conflicting signed objects as evidence that their author equivocated."""
        first, second = sorted(pair)
        pairs = self._evidence.setdefault(slot, [])
        if (first, second) not in pairs:
            pairs.append((first, second))

    def list_evidence(self) -> list[tuple[bytes, bytes]]:
        """Return all stored evidence of equivocation, as pairs of conflicting signed objects."""
        return [pair for pairs in self._evidence.values() for pair in pairs]

    def _iter_heads(self, member_id: bytes) -> Iterator[StoredItem]:
        """Yield a member's signed public catalog version (head), and a conflicting one if the member equivocated."""
        slot = member_id + bytes([STREAM_PUBLIC])
        for key in (slot, get_evidence_slot(slot)):
            item_id = self._by_slot.get((ItemKind.HEAD, key))
            if item_id is not None:
                yield self._by_id[item_id][0]


class MemoryMetaTable:
    """In-memory counterpart of `MetaTable`."""

    def __init__(self, store_nonce: bytes) -> None:
        self._values = {"store_nonce": store_nonce}
        self._rejections: dict[str, int] = {}

    def get(self, name: str) -> bytes | None:
        """Return the value of *name*, or None."""
        return self._values.get(name)

    def set(self, name: str, value: bytes | None) -> None:
        """Set *name*, or delete it if *value* is None."""
        if value is None:
            self._values.pop(name, None)
        else:
            self._values[name] = value

    def get_int(self, name: str) -> int:
        """Return an integer stored with `set_int`, or 0."""
        return int(self._values.get(name, b"0"))

    def set_int(self, name: str, value: int) -> None:
        """Store an integer under the metadata key *name*."""
        self._values[name] = str(value).encode()

    def record_rejection(self, reason: str, detail: str, now_ms: int) -> None:
        """Count one rejection of data received from a peer, by reason."""
        self._rejections[reason] = self._rejections.get(reason, 0) + 1

    def get_rejection_counts(self) -> dict[str, int]:
        """Return how often data received from peers was rejected, per reason."""
        return dict(sorted(self._rejections.items()))


class MemoryPeerTable:
    """In-memory counterpart of `PeerTable` that stores only how far each peer's gossip has been fetched."""

    def __init__(self, initial_cursors: dict[bytes, tuple[bytes, int]], items: MemoryItemTable) -> None:
        self._initial_cursors = initial_cursors
        self._initial_seq = items.get_last_seq()
        self._items = items
        self._cursors: dict[bytes, tuple[bytes, int]] = {}
        self._own_seqs: dict[bytes, int] = {}

    def get_cursor(self, member_id: bytes) -> tuple[bytes, int] | None:
        """Return (the peer's database ID, position in its change log) as of the last catch-up, or None."""
        return self._cursors.get(member_id) or self._initial_cursors.get(member_id)

    def set_cursor(self, member_id: bytes, store_nonce: bytes, cursor: int) -> None:
        """Record how far a peer's gossip has been fetched."""
        self._cursors[member_id] = (store_nonce, cursor)
        self._own_seqs[member_id] = self._items.get_last_seq()

    def count_items_since_cursor(self, member_id: bytes) -> int:
        """Return how many gossip items arrived since a peer's sync cursor was saved, or 0 if there is none."""
        if self.get_cursor(member_id) is None:
            return 0
        return self._items.get_last_seq() - self._own_seqs.get(member_id, self._initial_seq)

    def clear_cursors(self) -> None:
        """Delete all cursors."""
        self._initial_cursors = {}
        self._cursors = {}
        self._own_seqs = {}


class MemoryBlockTable:
    """Stub of `BlockTable` for a co-op without blocks."""

    def list_after(self, slot: int, limit: int) -> list[bytes]:
        """Return an empty list, since there are no blocks."""
        return []


class MemoryCatalogTable:
    """Stub of `CatalogTable`; the simulator does not sync catalogs."""

    def clear_head(self, stream: StreamId) -> None:
        """Do nothing, since no catalog state is stored."""


@dataclass(frozen=True)
class MemoryTransaction:
    """In-memory stand-in for a database `Transaction`, with only the tables that gossip needs."""

    meta: MemoryMetaTable
    gossip_items: MemoryItemTable
    peers: MemoryPeerTable
    blocks: MemoryBlockTable
    catalogs: MemoryCatalogTable

    def begin_savepoint(self) -> None:
        """Do nothing: the simulation has no failing items."""

    def end_savepoint(self, *, roll_back: bool) -> None:
        """Stop the simulation if an item has failed."""
        assert not roll_back, "an item raised an unexpected exception"

    def as_transaction(self) -> Transaction:
        """Cast to `Transaction` for code that expects the real type."""
        return cast(Transaction, self)


def create_memory_storage(
    shared: SharedItems, store_nonce: bytes, initial_cursors: dict[bytes, tuple[bytes, int]]
) -> MemoryTransaction:
    """Create a simulated node's initial storage, which holds only the members' identity statements (public keys)."""
    items = MemoryItemTable(shared)
    peers = MemoryPeerTable(initial_cursors, items)
    return MemoryTransaction(MemoryMetaTable(store_nonce), items, peers, MemoryBlockTable(), MemoryCatalogTable())
