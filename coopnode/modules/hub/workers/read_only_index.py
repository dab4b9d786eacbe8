"""Read-only view of the search index and stock, for worker processes.

The index and database are shared on disk, but each process holds stock and seller locations in its own memory and must
be notified of every change.
"""

from __future__ import annotations

from pathlib import Path

from coopnode.catalog.search.indexer import SearchIndexer
from coopnode.catalog.search.stock_indexer import run_steps
from coopnode.protocol.catalog.head import StreamId
from coopnode.storage import Database
from coopnode.storage.trie.collections import CollectionChanges


class IndexWatcher(SearchIndexer):
    """A read-only `SearchIndexer` for worker processes. One thread applies changes, and any thread may search."""

    def __init__(self, path: Path, database: Database) -> None:
        """Open the writer's index read-only. Raises CorruptIndexError if it does not exist."""
        super().__init__(path, database, writable=False)

    def load_sellers(self) -> None:
        """Load every member's in-stock listings and geographic location from the database into memory."""
        run_steps(self._stock_indexer.load_steps())
        self._sellers_loaded = True

    def apply_change(self, stream: StreamId, stock: CollectionChanges | None, *, profile_changed: bool) -> None:
        """Update the set of a member's in-stock listings. If *profile_changed*, also reload the member's location."""
        self._stock_indexer.apply_change(stream, stock, profile_changed=profile_changed)

    def advance_to(self, seq: int) -> None:
        """Reload the index after the writing process has committed all changes up to sequence number *seq*."""
        self.index.refresh()
        self._searchable_seq = seq
