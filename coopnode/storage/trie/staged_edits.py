"""Build the trie chunks for many pending edits in advance, so that publishing them holds the write lock only briefly.

The chunks are hidden ("staged") like those of a sync. Edits that are queued once staging has begun are marked as late,
and are applied on top. If anything else has touched the catalog meanwhile, the chunks are discarded and nothing is
lost, because all edits are still pending.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.storage.tables.catalogs import StreamState
from coopnode.storage.tables.pending_edits import STAGING_KEY
from coopnode.storage.trie.chunk_rows import get_hash_range
from coopnode.storage.trie.collections import CollectionChanges

if TYPE_CHECKING:
    from coopnode.storage.database import Transaction

MIN_STAGED_EDITS = 2_000
"""Fewer edits to a collection are applied directly. More than fit in a delta."""
MAX_RECORDS_PER_EDIT = 8
"""Staging rewrites the whole collection, which is not worth it for a smaller share."""
STEP_RECORDS = 4_000


class _Staging(msgspec.Struct):
    root: bytes
    """The catalog's root hash when staging began."""
    collections: list[str]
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
        edits = tx.pending_edits.list_range(collection, *get_hash_range(prefix))
        record_count += tx.catalogs.stage_edits(state, collection, prefix, edits)
    staging.chunk_mark = tx.catalogs.get_staged_mark(state)
    tx.meta.set(STAGING_KEY, msgspec.msgpack.encode(staging))
    return len(staging.remaining)


def commit_staged_edits(tx: Transaction, stream: StreamId) -> dict[str, CollectionChanges]:
    """Apply what was staged, and return the changes by collection. Of these, only the late edits remain to apply."""
    if tx.meta.get(STAGING_KEY) is None:
        return {}
    state = tx.catalogs.get_or_create_stream(stream)
    staging = _load_staging(tx, state)
    tx.meta.set(STAGING_KEY, None)
    if staging is None or staging.remaining:
        tx.catalogs.discard_staged(state)
        return {}
    changes = tx.catalogs.commit_staged(state)[1]
    return {collection: changes[collection] for collection in staging.collections}


def _load_staging(tx: Transaction, state: StreamState) -> _Staging | None:
    """Return the progress, unless the catalog or the staged chunks have changed, as they do in a recovery."""
    encoded = tx.meta.get(STAGING_KEY)
    staging = None if encoded is None else msgspec.msgpack.decode(encoded, type=_Staging)
    is_valid = staging and (staging.root, staging.chunk_mark) == (state.root, tx.catalogs.get_staged_mark(state))
    return staging if is_valid else None


def _plan_staging(tx: Transaction, state: StreamState) -> _Staging:
    staging = _Staging(state.root, [], [])
    for collection in (STOCK, LISTING):
        edit_count = tx.pending_edits.count_edits(collection)
        record_count = state.collections[collection].summary.count if collection in state.collections else 0
        if edit_count < MIN_STAGED_EDITS or edit_count * MAX_RECORDS_PER_EDIT < record_count:
            continue
        depth = 1
        while max(edit_count, record_count) > STEP_RECORDS * 16**depth:
            depth += 1
        staging.collections.append(collection)
        staging.remaining += [(collection, f"{number:0{depth}x}") for number in reversed(range(16**depth))]
    return staging
