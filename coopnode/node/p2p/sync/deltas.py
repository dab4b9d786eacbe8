"""Delta sync: apply the changes between catalog versions and, in a full replica, store them for other peers.

A head is a signed catalog version, and a segment holds the changes (deltas) of one version. Runs in a write transaction
and does no networking. See protocol/spec/catalog.md and protocol/spec/gossip.md.

Deltas cannot give the new root hash of a collection (the records of one type) that is not stored here. So a partial
replica first fetches the signed list of collections and their hashes, the "state body", and the result of applying the
deltas must match it.
"""

from __future__ import annotations

from collections.abc import Container

from coopnode.common.replica_config import ReplicaScope
from coopnode.node.p2p.host import StreamSyncResult
from coopnode.node.p2p.sync.retention import get_wanted_collections, is_full_replica
from coopnode.node.state.isolation import isolate
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.catalogs import StreamState
from coopnode.node.storage.trie.collections import CollectionChanges
from coopnode.protocol.catalog import chunks
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog.chunks import DeltaSummary
from coopnode.protocol.catalog.head import SignedHead, StreamId, StreamVersion
from coopnode.protocol.catalog.trie import EMPTY_SUMMARY
from coopnode.protocol.encoding import decode, encode, inflate
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_DELTA_BYTES, MIB
from coopnode.protocol.p2p.catalog_sync import TrieSync
from coopnode.protocol.p2p.items import DeflatedDelta, can_push_delta
from coopnode.protocol.p2p.messages import TrieRequest

MAX_INFLATED_DELTA_BYTES = 16 * MIB
"""Limit on the decompressed size of one delta response. Bounds memory; beyond it, trie sync is cheaper."""
MAX_INFLATED_PARTIAL_BYTES = 8 * MIB
"""The same limit for a partially replicated catalog."""
DeltaSegments = list[tuple[int, list[list[object]]]]
"""Compressed changes per catalog revision: [(revision, [[collection, deflated body], ...]), ...]."""
DeltaResult = tuple[dict[str, CollectionChanges], int]
"""The result of applying deltas: the changes per collection, and the local change sequence number."""


class DeltasTooLargeError(Exception):
    """The deltas in one response exceed the decompressed size limit."""


def mark_desync(tx: Transaction, stream: StreamId) -> None:
    """Record that applying a catalog's signed changes did not produce the root hash that its author signed."""
    stream_state = tx.catalogs.get_or_create_stream(stream)
    tx.catalogs.set_desync(stream_state, "the author's deltas do not produce the signed root")


def apply_deltas(tx: Transaction, head: SignedHead, current: SignedHead, segments: DeltaSegments) -> DeltaResult:
    """Update our full copy of a catalog from version *current* to *head*, and keep the changes (deltas) for peers.

    Both versions must have the same epoch (major version). Raises ProtocolError (root_mismatch) if the deltas do not
    produce *head*, and DeltasTooLargeError if comparing Merkle tries would be cheaper.
    """
    stream_state = tx.catalogs.get_or_create_stream(head.stream)
    if stream_state.head != current.signed.to_bytes():
        raise ProtocolError(RejectionReason.ROOT_MISMATCH, "the local state changed during the sync")
    changed: dict[str, CollectionChanges] = {}
    since_rev = current.version.rev
    inflated_bytes = 0
    for rev, compressed in segments:
        if not since_rev < rev <= head.version.rev:
            raise ProtocolError(RejectionReason.ROOT_MISMATCH, "the deltas do not lead to the accompanying head")
        bodies = inflate_segment(compressed)
        inflated_bytes += sum(map(len, bodies.values()))
        if inflated_bytes > MAX_INFLATED_DELTA_BYTES:
            raise DeltasTooLargeError
        ops = chunks.decode_delta(bodies)
        is_signed_step = (since_rev, rev) == (head.since_rev, head.version.rev)
        if is_signed_step and chunks.summarize_delta(bodies) != _get_signed_summary(head):
            raise ProtocolError(RejectionReason.DELTA_MISMATCH, "the deltas differ from those the author signed")
        stream_state, segment_changes = tx.catalogs.apply_deltas(stream_state, ops)
        for name, change in segment_changes.items():
            changed.setdefault(name, CollectionChanges()).merge(change)
        tx.catalogs.save_deltas(
            stream_state, head.version.epoch, since_rev, rev, encode([list(pair) for pair in compressed])
        )
        since_rev = rev
    if stream_state.root != head.state_root or since_rev != head.version.rev:
        raise ProtocolError(RejectionReason.ROOT_MISMATCH, "the deltas do not produce the signed root")
    return changed, tx.catalogs.set_head(stream_state, head.signed.to_bytes())


def apply_pushed_delta(
    tx: Transaction, scope: ReplicaScope, head: SignedHead, delta: DeflatedDelta
) -> StreamSyncResult | None:
    """Apply the changes that arrived with a verified head. Return None, having changed nothing, if they do not fit.

    A sync must follow then, which also finds out who is at fault. See protocol/spec/gossip.md §3.4.
    """
    state = tx.catalogs.get_stream(head.stream)
    if state is None or state.head is None or state.desync is not None or not can_push_delta(head, delta):
        return None
    current = catalog_head.decode_head(state.head)
    if current.version != (head.version.epoch, head.since_rev) or not is_full_replica(tx, scope, state, head):
        return None
    with isolate(tx) as outcome:
        changed, change_seq = apply_deltas(tx, head, current, [(head.version.rev, delta)])
    return None if outcome.error else StreamSyncResult(head.stream, changed, change_seq)


def inflate_segment(compressed: list[list[object]], exclude: Container[str] = ()) -> dict[str, bytes]:
    """Decompress the changes of one catalog version, by collection (record type), skipping those in *exclude*.

    One size limit applies to all of them together. The shape was validated when the message was decoded.
    """
    bodies: dict[str, bytes] = {}
    remaining_bytes = MAX_DELTA_BYTES
    for name, body in compressed:
        assert isinstance(name, str)
        assert isinstance(body, bytes)
        if name in exclude:
            continue
        bodies[name] = inflate(body, remaining_bytes)
        remaining_bytes -= len(bodies[name])
    return bodies


def _get_signed_summary(head: SignedHead) -> DeltaSummary:
    return DeltaSummary(head.delta_root, head.delta_op_count, head.delta_bytes)


def matches_signed_deltas(head: SignedHead, current: SignedHead, segments: DeltaSegments) -> bool:
    """Return whether *segments* hold exactly the signed changes from catalog version *current* to *head*."""
    if len(segments) != 1 or head.since_rev != current.version.rev:
        return False
    return chunks.summarize_delta(inflate_segment(segments[0][1])) == _get_signed_summary(head)


def build_wire_segment(rev: int, bodies: bytes) -> list[object]:
    """Convert the stored changes of one catalog version to the form in which they are sent to peers."""
    return [rev, decode(bodies, 2 * MAX_DELTA_BYTES)]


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
    is_same_scope = walk.skipped_collections.keys() == stream_state.remote_summaries.keys()
    if stream_state.head != current.signed.to_bytes() or not is_same_scope:
        raise ProtocolError(RejectionReason.ROOT_MISMATCH, "the local state changed during the sync")
    changed: dict[str, CollectionChanges] = {}
    inflated_bytes = 0
    for _, compressed in segments:
        bodies = inflate_segment(compressed, exclude=walk.skipped_collections)
        inflated_bytes += sum(map(len, bodies.values()))
        if inflated_bytes > MAX_INFLATED_PARTIAL_BYTES:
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


def get_changes_since(
    tx: Transaction, stream_state: StreamState, before: StreamVersion
) -> dict[str, CollectionChanges] | None:
    """Return a catalog's changes since version *before*, or None if the stored deltas do not reach back to it."""
    assert stream_state.head is not None
    current = catalog_head.decode_head(stream_state.head).version
    deltas = (
        tx.catalogs.get_delta_chain(stream_state, current.epoch, before.rev) if before.epoch == current.epoch else []
    )
    if not deltas or deltas[-1][0] != current.rev:
        return None
    changed: dict[str, CollectionChanges] = {}
    for _, packed in deltas:
        for name, ops in chunks.decode_delta(inflate_segment(decode(packed, 2 * MAX_DELTA_BYTES))).items():
            put = {key: value for key, value in ops.items() if value is not None}
            removed = [key for key, value in ops.items() if value is None]
            changed.setdefault(name, CollectionChanges()).merge(CollectionChanges(put=put, removed=removed))
    return changed
