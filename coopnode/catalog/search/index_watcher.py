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
    """A `SearchIndexer` that does not write. One thread applies changes and any number search."""

    def __init__(self, path: Path, database: Database) -> None:
        """Open the writer's index read-only. Raises CorruptIndexError if it does not exist."""
        super().__init__(path, database, writable=False)

    def load_sellers(self) -> None:
        """Load the stock and locations of all members."""
        run_steps(self._stock_indexer.load_steps())
        self._sellers_loaded = True

    def apply_change(self, stream: StreamId, stock: CollectionChanges | None, *, profile_changed: bool) -> None:
        """Apply a change to a member's stock and, if *profile_changed*, reload its location."""
        self._stock_indexer.apply_change(stream, stock, profile_changed=profile_changed)

    def advance_to(self, seq: int) -> None:
        """Reload the index, which the writer has committed up to change *seq*."""
        self.index.refresh()
        self._searchable_seq = seq
