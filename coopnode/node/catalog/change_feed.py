"""Bounded in-memory feed of recent catalog changes, with long polling.

An event only identifies what changed; subscribers read the new contents themselves. All subscribers share one buffer,
so there are no per-subscriber queues. A subscriber that falls too far behind, or resumes after a restart, is told that
it missed changes.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from enum import StrEnum
from itertools import islice

from msgspec import Struct

from coopnode.node.catalog.queries import parse_sku
from coopnode.node.catalog.visibility import CatalogVisibility
from coopnode.node.state.supervision import wait_for_event
from coopnode.node.storage.trie.collections import CollectionChanges
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import HIDDEN, LISTING, STOCK
from coopnode.protocol.limits import STREAM_PUBLIC

MAX_ENTRIES = 10_000
MAX_LISTINGS_PER_CHANGE = 1_000
"""A change to more listings than this is reported as a change to the whole catalog."""


class CatalogChangeKind(StrEnum):
    """The kind of change that a change feed event reports."""

    LISTING = "listing"
    """A listing or its stock changed."""
    CATALOG = "catalog"
    """Too much of a member's catalog changed to report listings individually."""
    VISIBILITY = "visibility"
    """This site shows a member's catalog differently, for example because they have left."""
    BLOCK = "block"
    """A new block of the co-op's governance chain was finalized."""


class CatalogChangeEvent(Struct, frozen=True):
    """One change in the node's change feed. Events are numbered from 1 each time the node starts."""

    number: int
    kind: CatalogChangeKind
    member_id: bytes = b""
    sku: str = ""
    block_slot: int = 0


class ChangeFeed:
    """A buffer of this node's recent catalog changes that clients can poll. Use only from the event loop."""

    def __init__(self, run_id: str = "", max_entries: int = MAX_ENTRIES) -> None:
        self.run_id = run_id
        """Identifies this run of the node."""
        self._changes: deque[CatalogChangeEvent] = deque(maxlen=max_entries)
        self._changed = asyncio.Event()
        self._block_slot = -1
        self._visibility: CatalogVisibility | None = None
        self.last_number = 0
        """Number of the latest change."""
        self.is_closed = False
        self.close_callbacks: set[Callable[[], None]] = set()
        """Called on close, to release subscribers that are waiting on something else."""

    def record_change(self, stream: StreamId, changed: Mapping[str, CollectionChanges]) -> None:
        """Record which listings a catalog change affects."""
        if HIDDEN in changed:
            self._notify()  # Subscribers then reload the visibility.
        changes = [change for name, change in changed.items() if name in (LISTING, STOCK)]
        if stream.number != STREAM_PUBLIC or not changes:
            return
        keys = [key for change in changes for key in (*change.put, *change.removed)]
        if len(keys) > MAX_LISTINGS_PER_CHANGE or any(
            change.is_reset or change.new_chunks or change.replaced_chunks for change in changes
        ):
            self._append(CatalogChangeKind.CATALOG, stream.member_id)
        else:
            for sku in _get_skus(keys):
                self._append(CatalogChangeKind.LISTING, stream.member_id, sku)
        self._notify()

    def record_visibility(self, visibility: CatalogVisibility) -> None:
        """Record whose catalogs are shown differently than at the last call.

        Subscribers call this as they poll, because holds and absences also change with the clock alone.
        """
        previous = self._visibility or visibility
        self._visibility = visibility
        for member_id in sorted({member_id for member_id, _ in visibility.restrictions ^ previous.restrictions}):
            self._append(CatalogChangeKind.VISIBILITY, member_id)
            self._notify()

    def record_block(self, block_slot: int) -> None:
        """Record a newly finalized governance block. Repeats are ignored."""
        if block_slot != self._block_slot:
            self._block_slot = block_slot
            self._append(CatalogChangeKind.BLOCK, block_slot=block_slot)
            self._notify()

    def get_changes_after(self, number: int) -> list[CatalogChangeEvent] | None:
        """Return the changes with a sequence number above *number*, or None if some are no longer buffered."""
        if not self.last_number - len(self._changes) <= number <= self.last_number:
            return None
        return list(self._changes)[len(self._changes) - (self.last_number - number) :]

    def list_incoming(self, own_id: bytes, limit: int) -> list[CatalogChangeEvent]:
        """Return the latest changes to other members' catalogs, newest first."""
        kinds = (CatalogChangeKind.LISTING, CatalogChangeKind.CATALOG)
        incoming = (change for change in reversed(self._changes) if change.kind in kinds and change.member_id != own_id)
        return list(islice(incoming, limit))

    async def wait(self, seconds: float) -> None:
        """Wait for the next change, for at most *seconds*."""
        await wait_for_event(self._changed, seconds)

    def close(self) -> None:
        """Wake all waiting subscribers and close the feed."""
        self.is_closed = True
        self._changed.set()
        for callback in tuple(self.close_callbacks):
            callback()

    def _append(self, kind: CatalogChangeKind, member_id: bytes = b"", sku: str = "", block_slot: int = 0) -> None:
        self.last_number += 1
        self._changes.append(CatalogChangeEvent(self.last_number, kind, member_id, sku, block_slot))

    def _notify(self) -> None:
        if not self.is_closed:
            self._changed.set()
            self._changed = asyncio.Event()


def _get_skus(keys: Iterable[bytes]) -> list[str]:
    """Return the distinct SKUs in the keys of listing and stock records, skipping invalid keys."""
    skus = (parse_sku(key.partition(b"\0")[0]) for key in keys)
    return list(dict.fromkeys(sku for sku in skus if sku is not None))
