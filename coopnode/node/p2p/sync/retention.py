"""Which parts of other members' catalogs to keep, which local copies are out of date, and what to drop.

Runs in a transaction and does no networking. A copy is in sync when it is at the latest signed version (head) and holds
exactly the wanted collections (record types). A newly fetched shop profile can extend what is wanted, because it gives
the member's location.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from coopnode.common.replica_config import ReplicaScope
from coopnode.node.p2p.host import StreamSyncResult
from coopnode.node.state.ingest.pipeline import get_head_slot
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.catalogs import StreamState
from coopnode.node.storage.trie.collections import CollectionChanges
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import SignedHead, StreamId
from coopnode.protocol.catalog.records import PROFILE, PROFILE_KEY
from coopnode.protocol.catalog.replica_modes import CollectionFilter, accept_all_collections, get_skipped_collections
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.protocol.p2p.items import ItemKind


def get_wanted_collections(tx: Transaction, scope: ReplicaScope, head: SignedHead) -> CollectionFilter:
    """Return a filter that selects which record types (collections) of a member's catalog this node stores."""
    profile = {} if scope.regions is None else _load_profile(tx, head.stream)
    return scope.get_collection_filter(head.stream.member_id, head.record_count, profile)


def is_full_replica(tx: Transaction, scope: ReplicaScope, stream_state: StreamState, head: SignedHead) -> bool:
    """Return whether this node has all records of a catalog, and wants all those of version *head*."""
    return not stream_state.remote_summaries and get_wanted_collections(tx, scope, head) is accept_all_collections


def is_in_sync(tx: Transaction, scope: ReplicaScope, head: SignedHead) -> bool:
    """Return whether our copy of a catalog is at version *head* and has exactly the record types we replicate."""
    stream_state = tx.catalogs.get_stream(head.stream)
    if stream_state is None or stream_state.head is None:
        return False
    if stream_state.head != head.signed.to_bytes():
        return False
    skipped = get_skipped_collections(stream_state.all_summaries, get_wanted_collections(tx, scope, head))
    return skipped.keys() == stream_state.remote_summaries.keys()


def find_lagging_heads(tx: Transaction, scope: ReplicaScope) -> list[SignedHead]:
    """Return the latest signed versions of the other members' catalogs whose local copies are not in sync."""
    lagging_heads = []
    for item in tx.gossip_items.list_by_kind(ItemKind.HEAD):
        head = catalog_head.decode_head(item.data)
        if (
            head.stream.member_id == scope.own_id
            or tx.gossip_items.get_by_slot(ItemKind.HEAD, get_head_slot(head)) != item.data
        ):
            continue  # our own head, or one stored only as evidence of equivocation
        if not is_in_sync(tx, scope, head):
            lagging_heads.append(head)
    return lagging_heads


def trim_replicas(tx: Transaction, scope: ReplicaScope) -> list[StreamSyncResult]:
    """Drop the catalog records that this node no longer replicates. Return them so that indexes can be updated."""
    trimmed = []
    for stream_state in tx.catalogs.list_streams():  # a partly fetched stream waits for its sync to finish
        assert stream_state.head is not None
        wanted = get_wanted_collections(tx, scope, catalog_head.decode_head(stream_state.head))
        if changed := _trim_stream(tx, stream_state, wanted):
            tx.catalogs.set_head(stream_state, stream_state.head)
            trimmed.append(StreamSyncResult(stream_state.stream, dict(changed), tx.catalogs.get_last_change_seq()))
    return trimmed


def _trim_stream(
    tx: Transaction, stream_state: StreamState, wants: CollectionFilter
) -> Mapping[str, CollectionChanges]:
    skipped = get_skipped_collections(stream_state.all_summaries, wants)
    unwanted = {name: signed for name, signed in skipped.items() if name not in stream_state.remote_summaries}
    if unwanted:
        # Staged data belongs to a trie sync with the earlier, wider scope.
        tx.catalogs.discard_staged(stream_state)
        tx.catalogs.delete_deltas(stream_state)
    return tx.catalogs.mark_remote(stream_state, unwanted)[1]


def _load_profile(tx: Transaction, stream: StreamId) -> Mapping[str, Any]:
    """Return a member's profile, or an empty mapping if it is missing or invalid."""
    value = tx.catalogs.get(StreamId(stream.member_id, STREAM_PUBLIC), PROFILE, PROFILE_KEY)
    try:
        return {} if value is None else records.decode_record(PROFILE, PROFILE_KEY, value)
    except ProtocolError:
        return {}
