"""Detects catalog changes by polling the database, for processes that get no change notifications.

Changes have sequence numbers, so none is missed. What changed is read from the deltas that are kept for syncing with
peers. If those do not reach back far enough, as after a large import, the IDs of the catalog's storage chunks are
compared instead.
"""

from __future__ import annotations

from collections.abc import Mapping

from coopnode.node.p2p.sync.deltas import get_changes_since
from coopnode.node.storage import Transaction
from coopnode.node.storage.trie.collections import CollectionChanges
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog.head import StreamId, StreamVersion
from coopnode.protocol.catalog.records import LISTING, PROFILE, STOCK
from coopnode.protocol.limits import STREAM_PUBLIC

StreamChange = tuple[StreamId, Mapping[str, CollectionChanges], int]
"""A change to one member's catalog: (catalog ID, changes by collection, sequence number)."""
ChunkOutlines = dict[tuple[StreamId, str], dict[str, tuple[int, int]]]
MAX_OVERLAY_RECORDS = 100_000
"""With more records changed outside the stored chunks than this, the whole collection is rescanned."""


class ChangePoller:
    """Polls the database for catalog changes, remembering how far it has read."""

    def __init__(self) -> None:
        self._seq = 0
        self._versions: dict[StreamId, StreamVersion | None] = {}
        self._outlines: ChunkOutlines = {}
        """Each collection's chunk IDs at the last comparison, used to find the chunks that were rewritten since."""

    def mark_all_seen(self, tx: Transaction) -> None:
        """Treat all catalog changes so far as seen, so that the next poll returns only later ones."""
        self._seq = tx.catalogs.get_last_change_seq()
        for stream, head, *_ in tx.catalogs.iter_stream_totals():
            if stream.number == STREAM_PUBLIC:
                self._versions[stream] = catalog_head.decode_head(head).version
                _diff_chunks(tx, stream, self._outlines, self._outlines)

    def poll(self, tx: Transaction) -> list[StreamChange]:
        """Return the catalog changes since the last poll. If a poll fails, the next one returns its changes."""
        changes: list[StreamChange] = []
        versions: dict[StreamId, StreamVersion | None] = {}
        outlines: ChunkOutlines = {}
        for stream, seq in tx.catalogs.list_changed_since(self._seq):
            changed, versions[stream] = self._diff_stream(tx, stream, outlines)
            changes.append((stream, changed, seq))
        if changes:
            self._seq = changes[-1][2]
            self._versions |= versions
            self._outlines |= outlines
        return changes

    def _diff_stream(
        self, tx: Transaction, stream: StreamId, outlines: ChunkOutlines
    ) -> tuple[Mapping[str, CollectionChanges], StreamVersion | None]:
        """Return (changes since the last poll, current version) for one member's catalog."""
        if stream.number != STREAM_PUBLIC:
            return {}, None
        before = self._versions.get(stream)
        stream_state = tx.catalogs.get_stream(stream)
        if stream_state is None or stream_state.head is None:
            return _full_rescan_changes(), None
        current = catalog_head.decode_head(stream_state.head).version
        if before == current:
            return {}, current
        changed = None if before is None else get_changes_since(tx, stream_state, before)
        return _diff_chunks(tx, stream, self._outlines, outlines) if changed is None else changed, current


def _diff_chunks(
    tx: Transaction, stream: StreamId, before: ChunkOutlines, current: ChunkOutlines
) -> Mapping[str, CollectionChanges]:
    """Find a catalog's changes by comparing the IDs of its storage chunks with the earlier IDs in *before*.

    Writes the current chunk IDs to *current*, for the next comparison.
    """
    changed = _full_rescan_changes()
    stream_state = tx.catalogs.get_stream(stream)
    if stream_state is None:
        return changed
    for name in (LISTING, STOCK):
        old = before.get((stream, name))
        new = current[stream, name] = tx.catalogs.get_chunk_outline(stream_state, name)
        if old is None or sum(overlay for _, overlay in new.values()) > MAX_OVERLAY_RECORDS:
            continue
        rewritten = [prefix for prefix, (chunk_id, _) in new.items() if old.get(prefix, (0, 0))[0] != chunk_id]
        if (rewritten and name == STOCK) or (not rewritten and old.keys() != new.keys()):
            continue  # Rescan instead: stock is quick to read, and chunks rarely disappear without a replacement.
        overlay = list(tx.catalogs.iter_overlay(stream_state, name))
        changed[name] = CollectionChanges(
            put={key: value for key, value in overlay if value is not None},
            removed=[key for key, value in overlay if value is None],
            rewritten=rewritten,
        )
    return changed


def _full_rescan_changes() -> dict[str, CollectionChanges]:
    return {name: CollectionChanges(is_reset=True) for name in (LISTING, STOCK, PROFILE)}
