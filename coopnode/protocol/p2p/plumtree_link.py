"""Per-connection state and send queue for Plumtree broadcast (sans-I/O).

An eager link sends gossip items in full, and a lazy one only announces their IDs. In the queue a newer item replaces an
older one on the same subject, so a slow peer costs memory in proportion to the number of catalogs, not their update
rate. See protocol/spec/gossip.md.
"""

from __future__ import annotations

from collections import OrderedDict
from itertools import islice
from typing import Any

import msgspec
from msgspec import Struct

from coopnode.protocol.limits import MAX_ITEMS, MAX_PUSHED_DELTAS, MAX_QUEUED_ITEMS, MAX_RESPONSE_BYTES, SHORT_ID_BYTES
from coopnode.protocol.p2p.items import GossipItem, ItemKind
from coopnode.protocol.p2p.messages import DeltaPushMessage, GraftMessage, HaveMessage, PruneMessage, PushMessage

ItemSlot = tuple[ItemKind, bytes]
BroadcastMessage = PushMessage | DeltaPushMessage | HaveMessage | GraftMessage | PruneMessage


class PlumtreeLink(Struct):
    """Plumtree state of the connection to member `peer`."""

    peer: bytes
    since_ms: int
    eager: bool = True
    suspect: bool = False
    prune_pending: bool = False
    """Whether we must send a Plumtree PRUNE, which asks the peer to send only announcements."""
    graft_pending: bool = False
    """Whether we must send a Plumtree GRAFT, which requests `graft_ids` and all future items in full."""
    failed_grafts: int = 0
    """Number of gossip items that the peer announced but failed to deliver, since its last delivery."""
    score: int = 0
    """Increases with each new item delivered and decreases with each duplicate."""
    items_seen: int = 0
    items_relayed: int = 0
    queue: OrderedDict[ItemSlot, tuple[GossipItem, bool]] = msgspec.field(default_factory=OrderedDict)
    """Queued gossip items, each with a flag to send it in full even if the link switches to announcements."""
    announcements: dict[bytes, None] = msgspec.field(default_factory=dict)
    graft_ids: dict[bytes, None] = msgspec.field(default_factory=dict)

    @property
    def has_pending(self) -> bool:
        """Whether a message is ready to send immediately."""
        return bool(self.prune_pending or self.graft_pending or self.queue)

    def enqueue_item(self, item: GossipItem, *, force_eager: bool) -> bool:
        """Queue a gossip item and return whether the link was idle before."""
        had_pending = self.has_pending
        self.announcements.pop(item.item_id[:SHORT_ID_BYTES], None)
        # A replacement keeps its queue position, so a busy stream is not starved.
        self.queue[item.kind, item.slot] = (item, force_eager)
        if len(self.queue) > MAX_QUEUED_ITEMS:
            self.queue.popitem(last=False)  # Anti-entropy delivers it later.
        return not had_pending

    def enqueue_announcement(self, short_id: bytes) -> None:
        """Queue the announcement of a gossip item by its short ID."""
        self.announcements[short_id] = None
        if len(self.announcements) > MAX_QUEUED_ITEMS:
            del self.announcements[next(iter(self.announcements))]

    def discard_queued(self, short_id: bytes, item: GossipItem | None) -> bool:
        """Remove a queued gossip item or announcement that the peer already has, and return whether it was queued."""
        if item is not None and self.queue.get((item.kind, item.slot), (None, False))[0] is item:
            del self.queue[item.kind, item.slot]
            return True
        return self.announcements.pop(short_id, short_id) is None

    def make_lazy(self) -> list[bytes]:
        """Switch to announcing gossip items instead of sending them in full.

        Dequeue the waiting items and return their short IDs for announcing. Items queued with `force_eager` stay
        queued.
        """
        self.eager = False
        self.score = 0
        slots = [slot for slot, (_, force_eager) in self.queue.items() if not force_eager]
        return [self.queue.pop(slot)[0].item_id[:SHORT_ID_BYTES] for slot in slots]

    def request_graft(self, short_id: bytes | None) -> None:
        """Switch to sending gossip in full and ask the peer to do the same, also requesting `short_id` if given."""
        self.eager = True
        self.prune_pending = False
        self.graft_pending = True
        if short_id is not None:
            self.graft_ids[short_id] = None

    def pop_message(self, *, include_announcements: bool, accepts_deltas: bool) -> BroadcastMessage | None:
        """Return the next message to send, or None."""
        if self.prune_pending:
            self.prune_pending = False
            return PruneMessage()
        if self.graft_pending:
            ids = _pop_short_ids(self.graft_ids)
            self.graft_pending = bool(self.graft_ids)
            return GraftMessage(ids)
        if accepts_deltas and (updates := self._pop_updates()):
            return DeltaPushMessage(updates)
        if self.queue:
            return self._pop_items()
        return HaveMessage(_pop_short_ids(self.announcements)) if include_announcements and self.announcements else None

    def _pop_updates(self) -> list[list[Any]]:
        """Dequeue the heads with deltas at the front. None may overtake the key change that it depends on."""
        updates = []
        for slot, (item, _) in list(islice(self.queue.items(), MAX_PUSHED_DELTAS)):
            if item.delta is None:
                break
            del self.queue[slot]
            updates.append([item.data, item.delta])
        return updates

    def _pop_items(self) -> PushMessage:
        message = PushMessage([], [], [])
        size = 0
        while self.queue and size < MAX_RESPONSE_BYTES:
            (kind, _), (item, _) = next(iter(self.queue.items()))
            batch: list[bytes] = getattr(message, kind.value)
            if len(batch) >= MAX_ITEMS:
                break
            self.queue.popitem(last=False)
            batch.append(item.data)
            size += len(item.data)
        return message


def split_short_ids(joined: bytes) -> list[bytes]:
    """Split the concatenated short item IDs of a Plumtree IHAVE or GRAFT message."""
    return [joined[offset : offset + SHORT_ID_BYTES] for offset in range(0, len(joined), SHORT_ID_BYTES)]


def _pop_short_ids(short_ids: dict[bytes, None]) -> bytes:
    """Remove up to MAX_ITEMS of the oldest short IDs and return them concatenated."""
    batch = list(islice(short_ids, MAX_ITEMS))
    for short_id in batch:
        del short_ids[short_id]
    return b"".join(batch)
