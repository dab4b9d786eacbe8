"""Delta sync for partially replicated catalogs.

Deltas cannot give the new root hash of a collection (the records of one type) that is not stored here. So the signed
list of collections and their hashes, the "state body", is fetched first, and the result of applying the deltas must
match it. Runs in a write transaction; the sync scheduler does the networking. See protocol/spec/catalog.md and
protocol/spec/gossip.md.
"""

from __future__ import annotations

from coopnode.common.replica_config import ReplicaScope
from coopnode.p2p.sync.deltas import DeltaResult, DeltaSegments, inflate_segment
from coopnode.p2p.sync.retention import get_wanted_collections
from coopnode.protocol.catalog import chunks
from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.catalog.trie import EMPTY_SUMMARY
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MIB
from coopnode.protocol.p2p.catalog_sync import TrieSync
from coopnode.protocol.p2p.messages import TrieRequest
from coopnode.storage import Transaction
from coopnode.storage.trie.collections import CollectionChanges

MAX_INFLATED_BYTES = 8 * MIB
"""Limit on decompressed deltas; beyond it, trie sync is used."""


def start_partial_sync(tx: Transaction, head: SignedHead, scope: ReplicaScope) -> tuple[TrieSync, TrieRequest]:
    """Return a state machine for syncing a partial copy of a catalog, and its request for the list of record types."""
    walk = TrieSync(head, {}, lambda _collection, _prefix: EMPTY_SUMMARY, get_wanted_collections(tx, scope, head))
    (request,) = walk.next_requests()
    return walk, request


def apply_partial_deltas(tx: Transaction, walk: TrieSync, current: SignedHead, segments: DeltaSegments) -> DeltaResult:
    """Apply changes (deltas) to a partial copy of a catalog, bringing it from version *current* to `walk.head`.

    Both versions must have the same epoch (major version), and *walk* must already have fetched the catalog's list of
    record types. Raises ProtocolError: root_mismatch means that the caller should compare Merkle tries instead; any
    other reason means that the peer sent invalid deltas.
    """
    stream_state = tx.catalogs.get_or_create_stream(walk.head.stream)
    if (
        stream_state.head != current.signed.to_bytes()
        or walk.skipped_collections.keys() != stream_state.remote_summaries.keys()
    ):
        raise ProtocolError(RejectionReason.ROOT_MISMATCH, "the local state changed during the sync")
    changed: dict[str, CollectionChanges] = {}
    inflated_bytes = 0
    for _, compressed in segments:
        bodies = inflate_segment(compressed, exclude=walk.skipped_collections)
        inflated_bytes += sum(map(len, bodies.values()))
        if inflated_bytes > MAX_INFLATED_BYTES:
            raise ProtocolError(RejectionReason.ROOT_MISMATCH, "too many deltas; trie sync is faster")
        stream_state, segment_changes = tx.catalogs.apply_deltas(stream_state, chunks.decode_delta(bodies))
        for name, change in segment_changes.items():
            changed.setdefault(name, CollectionChanges()).merge(change)
    stream_state, _ = tx.catalogs.mark_remote(stream_state, walk.skipped_collections)
    if stream_state.root != walk.head.state_root:
        raise ProtocolError(RejectionReason.ROOT_MISMATCH, "the deltas do not produce the signed root")
    tx.catalogs.discard_staged(stream_state)
    tx.catalogs.delete_deltas(stream_state)  # the stored deltas no longer reach the current head
    return changed, tx.catalogs.set_head(stream_state, walk.head.signed.to_bytes())
