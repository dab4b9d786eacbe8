"""Build the trie chunks for an import's edits in advance, so that publishing them holds the write lock only briefly.

The chunks are hidden ("staged") like those of a sync. Only blocks of edits are staged; single edits, such as sales, are
applied on top. If anything else has touched the catalog meanwhile, the chunks are discarded and nothing is lost,
because all edits are still pending.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from coopnode.node.storage.tables.catalogs import StreamState
from coopnode.node.storage.trie.chunk_rows import get_hash_range, split_key_space
from coopnode.node.storage.trie.collections import CollectionChanges
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.limits import MAX_DELTA_OPS

if TYPE_CHECKING:
    from coopnode.node.storage.database import Transaction

STAGING_KEY = "staged_edits"
"""Key in `meta`: the progress."""
MIN_STAGED_EDITS = MAX_DELTA_OPS + 1
"""Fewer edits are applied directly, so that peers can fetch them as a delta."""
MAX_LISTED_REMOVALS = 5_000
"""With more deletions, a collection is reported as reset."""
STEP_RECORDS = 4_000


class _Staging(msgspec.Struct):
    root: bytes
    """The catalog's root hash when staging began."""
    bulk_version: int
    removed: dict[str, list[bytes]]
    """The first deleted keys of each staged collection."""
    remaining: list[tuple[str, str]]
    """(collection, key hash prefix)."""
    chunk_mark: tuple[int, int] = (0, 0)


def stage_next_edits(tx: Transaction, stream: StreamId) -> int:
    """Stage about `STEP_RECORDS` records of the local member's public catalog, and return how many subtrees remain.

    Nothing may be published until none remain.
    """
    state = tx.catalogs.get_or_create_stream(stream)
    staging = _load_staging(tx, state)
    if staging is None:
        staging = _plan_staging(tx, state)
        if not staging.remaining:
            return 0
        tx.catalogs.discard_staged(state)
    record_count = 0
    while staging.remaining and 2 * record_count < STEP_RECORDS:
        collection, prefix = staging.remaining.pop()
        edits = tx.pending_edits.list_bulk_range(collection, *get_hash_range(prefix))
        if len(staging.removed[collection]) <= MAX_LISTED_REMOVALS:
            staging.removed[collection] += [key for _, key, value in edits if value is None]
        record_count += tx.catalogs.stage_edits(state, collection, prefix, edits)
    staging.chunk_mark = tx.catalogs.get_staged_mark(state)
    tx.meta.set(STAGING_KEY, msgspec.msgpack.encode(staging))
    return len(staging.remaining)


def commit_staged_edits(tx: Transaction, stream: StreamId) -> dict[str, CollectionChanges]:
    """Apply what was staged, and return the changes by collection. Of these, only single edits remain to apply."""
    if tx.meta.get(STAGING_KEY) is None:
        return {}
    state = tx.catalogs.get_or_create_stream(stream)
    staging = _load_staging(tx, state)
    tx.meta.set(STAGING_KEY, None)
    if staging is None or staging.remaining:
        tx.catalogs.discard_staged(state)
        return {}
    changes = tx.catalogs.commit_staged(state, is_urgent=True)[1]
    for collection, keys in staging.removed.items():
        changes[collection].is_reset = len(keys) > MAX_LISTED_REMOVALS
        changes[collection].removed = keys
    return {collection: changes[collection] for collection in staging.removed}


def _load_staging(tx: Transaction, state: StreamState) -> _Staging | None:
    """Return the progress, unless the catalog, its staged chunks or the blocks have changed, as in a recovery."""
    encoded = tx.meta.get(STAGING_KEY)
    staging = None if encoded is None else msgspec.msgpack.decode(encoded, type=_Staging)
    marks = state.root, tx.catalogs.get_staged_mark(state), tx.pending_edits.get_bulk_version()
    return staging if staging and (staging.root, staging.chunk_mark, staging.bulk_version) == marks else None


def _plan_staging(tx: Transaction, state: StreamState) -> _Staging:
    staging = _Staging(state.root, tx.pending_edits.get_bulk_version(), {}, [])
    counts = tx.pending_edits.count_bulk_edits()
    for collection in counts if sum(counts.values()) >= MIN_STAGED_EDITS else ():
        record_count = state.collections[collection].summary.count if collection in state.collections else 0
        prefixes = split_key_space(max(counts[collection], record_count), STEP_RECORDS)
        staging.removed[collection] = []
        staging.remaining += [(collection, prefix) for prefix in reversed(prefixes)]
    return staging
