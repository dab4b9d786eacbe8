"""Follows the index and the stock from beside the process that writes both: for processes that only read.

Never writes. The thing to understand: the index and the store are on the disk for everybody, but what is in stock, and
where sellers are, every process keeps in its own memory; so it has to be told of each change.
"""

from __future__ import annotations

from pathlib import Path

from coopnode.catalog.follower import Follower
from coopnode.catalog.stocktaking import finish
from coopnode.store import Store
from coopnode.store.tries import Changed
from protocol.head import Stream


class Watcher(Follower):
    """A follower without a writer. One thread tells it what has changed, any number search."""

    def __init__(self, path: Path, store: Store) -> None:
        """Open the index beside its writer. Raises DamagedIndexError where there is none."""
        super().__init__(path, store, writes=False)

    def read_sellers(self) -> None:
        """Read what everybody has in stock, and where everybody is."""
        finish(self._stocktaker.reading())
        self._knows_sellers = True

    def hear(self, stream: Stream, stock: Changed | None, *, moved: bool) -> None:
        """Take over a change: of what is in stock, and of the member's own profile."""
        self._stocktaker.hear(stream, stock, moved=moved)

    def reach(self, done: int) -> None:
        """Search what the writer has committed up to change number *done*."""
        self.index.refresh()
        self._done = done
