"""Plumtree epidemic broadcast of gossip items, such as signed catalog versions and ballots (sans-I/O).

Each link is eager (full items are pushed) or lazy (only short IDs are announced). Links start eager and are pruned when
they deliver duplicates, so the eager links form a spanning tree. If an announced item does not arrive in time, it is
requested from the announcer and that link is grafted (made eager), which repairs the tree. Methods return the
connections to *wake*: those on which the caller should now call `pop_message`. See Leitao, Pereira and Rodrigues,
"Epidemic Broadcast Trees" (2007), and protocol/spec/gossip.md.
"""

from __future__ import annotations

import hashlib
import heapq
from collections import OrderedDict
from collections.abc import Hashable, Iterable
from dataclasses import dataclass
from typing import Generic, TypeVar

from msgspec import Struct

from coopnode.protocol.limits import (
    DUPLICATE_PENALTY,
    FAST_GRAFT_TIMEOUT_MS,
    FAST_REPAIR_MS,
    GRAFT_RETRY_MS,
    LAZY_PUSH_DELAY_MS,
    MAX_GRAFT_TIMEOUT_MS,
    MAX_GRAFTS,
    MAX_LINK_SCORE,
    MAX_MISSING_ITEMS,
    MAX_RECENT_BYTES,
    MAX_SEEN_ITEMS,
    MIN_GRAFT_TIMEOUT_MS,
    SHORT_ID_BYTES,
)
from coopnode.protocol.p2p.items import GossipItem
from coopnode.protocol.p2p.messages import GraftMessage, HaveMessage, PruneMessage
from coopnode.protocol.p2p.plumtree_link import BroadcastMessage, ItemSlot, PlumtreeLink, split_short_ids

ConnectionT = TypeVar("ConnectionT", bound=Hashable)


_NEVER_MS = 1 << 63


@dataclass(slots=True)
class _MissingItem(Generic[ConnectionT]):
    """A gossip item that a peer has announced but that has not arrived."""

    due_ms: int
    announced_at_ms: int
    announcers: list[ConnectionT]
    requested_from: ConnectionT | None = None
    attempts: int = 0


@dataclass(slots=True)
class _DeferredItem(Generic[ConnectionT]):
    """A gossip item received outside the broadcast tree. Forwarding waits until the tree delivers it too."""

    due_ms: int
    received_at_ms: int
    item: GossipItem
    holders: set[ConnectionT]
    graft_target: ConnectionT | None


class LinkStats(Struct, frozen=True):
    """Usefulness of a connection: it relayed `items_relayed` of the `items_seen` new gossip items since `since_ms`."""

    since_ms: int
    eager: bool
    items_seen: int
    items_relayed: int


def hash_neighbors(member_ids: Iterable[bytes]) -> bytes:
    """Return the hash for a NeighborsMessage, given the IDs of a node and its peers (gossip.md, section 3.5)."""
    return hashlib.sha256(b"".join(sorted(set(member_ids)))).digest()


class PlumtreeBroadcast(Generic[ConnectionT]):
    """Plumtree state for all connections of a node. Times are monotonic milliseconds."""

    def __init__(self) -> None:
        self._links: dict[ConnectionT, PlumtreeLink] = {}
        # Recent items by short ID, kept to answer grafts.
        self._recent: OrderedDict[bytes, GossipItem] = OrderedDict()
        self._recent_bytes = 0
        self._latest: dict[ItemSlot, bytes] = {}
        # Short IDs of all recently seen items.
        self._seen: OrderedDict[bytes, None] = OrderedDict()
        self._missing: OrderedDict[bytes, _MissingItem[ConnectionT]] = OrderedDict()
        self._deferred: OrderedDict[bytes, _DeferredItem[ConnectionT]] = OrderedDict()
        self._timers: list[tuple[int, bytes]] = []
        self._flush_ms = _NEVER_MS
        self._fast_repair_until_ms = 0
        self._tree_delay_ms = 0

    # Connections

    def add_connection(self, connection: ConnectionT, peer: bytes, now_ms: int) -> None:
        """Add an authenticated connection to member `peer`."""
        if connection not in self._links:
            self._links[connection] = PlumtreeLink(peer, now_ms)

    def __contains__(self, connection: ConnectionT) -> bool:
        """Return whether the connection takes part in the broadcast."""
        return connection in self._links

    def remove_connection(self, connection: ConnectionT, now_ms: int) -> None:
        """Remove a connection and its send queue. The periodic sync (anti-entropy) delivers what was dropped."""
        link_state = self._links.pop(connection, None)
        if link_state is not None and link_state.eager:
            self._start_fast_repair(now_ms)

    def mark_suspect(self, connection: ConnectionT, now_ms: int) -> None:
        """Mark a connection as unresponsive. Until it sends something again, we do not wait for gossip from it."""
        link_state = self._links.get(connection)
        if link_state is not None and not link_state.suspect:
            link_state.suspect = True
            if link_state.eager:
                self._start_fast_repair(now_ms)

    def get_stats(self, connection: ConnectionT) -> LinkStats | None:
        """Return the connection's statistics, or None if it is unknown."""
        link_state = self._links.get(connection)
        return (
            None
            if link_state is None
            else LinkStats(link_state.since_ms, link_state.eager, link_state.items_seen, link_state.items_relayed)
        )

    def reset_stats(self, connection: ConnectionT, now_ms: int) -> None:
        """Reset the connection's statistics and start a new evaluation period."""
        link_state = self._links.get(connection)
        if link_state is not None:
            link_state.since_ms = now_ms
            link_state.items_seen = 0
            link_state.items_relayed = 0

    def get_queue_length(self, connection: ConnectionT) -> int:
        """Return the number of gossip items queued for the connection."""
        link_state = self._links.get(connection)
        return 0 if link_state is None else len(link_state.queue)

    # Incoming

    def broadcast(
        self, item: GossipItem, sender: ConnectionT | None, now_ms: int, *, pushed: bool = True
    ) -> list[ConnectionT]:
        """Forward a new, persisted gossip item and return the connections that now have something to send.

        `sender` is None for our own items, which are sent in full to every peer. Pass `pushed=False` for an item
        fetched while catching up with a peer; only its ID is then announced.
        """
        short_id = item.item_id[:SHORT_ID_BYTES]
        missing = self._missing.pop(short_id, None)
        holders = set() if missing is None else set(missing.announcers)
        source = None if sender is None else self._links.get(sender)
        # Authors push on all their links, so a lazy link can deliver an item ahead of the tree.
        is_early = source is not None and source.peer == item.author and not source.eager
        should_defer = is_early or (sender is not None and not pushed)
        to_wake: list[ConnectionT] = []
        if source is not None and sender is not None:
            holders.add(sender)
            source.suspect = False
            source.failed_grafts = 0
            source.score = min(MAX_LINK_SCORE, source.score + 1)
            if not should_defer:
                delay_ms = 0 if missing is None else now_ms - missing.announced_at_ms
                self._tree_delay_ms = max(delay_ms, self._tree_delay_ms - self._tree_delay_ms // 16)
                # Even on a lazy link: either the peer has not seen our prune yet or we requested the item.
                source.eager = True
                source.prune_pending = False
        superseded_id = self._cache_item(short_id, item)
        for connection, link_state in self._links.items():
            if superseded_id is not None:
                link_state.announcements.pop(superseded_id, None)
            if link_state.peer != item.author:
                link_state.items_seen += 1
                link_state.items_relayed += connection in holders
            if connection in holders or should_defer:
                continue
            if sender is None or link_state.eager:
                if link_state.enqueue_item(item, force_eager=sender is None):
                    to_wake.append(connection)
            else:
                self._announce(link_state, short_id, now_ms)
        if should_defer:
            graft_target = sender if source is not None and not source.eager and not is_early else None
            self._deferred[short_id] = _DeferredItem(
                now_ms + self._get_graft_timeout_ms(now_ms), now_ms, item, holders, graft_target
            )
            heapq.heappush(self._timers, (self._deferred[short_id].due_ms, short_id))
            if len(self._deferred) > MAX_MISSING_ITEMS:
                self._deferred.popitem(last=False)
        return to_wake

    def on_duplicate(self, item_id: bytes, connection: ConnectionT, now_ms: int) -> list[ConnectionT]:
        """Handle a pushed gossip item that we already had. Return the connections that now have something to send."""
        link_state = self._links.get(connection)
        short_id = item_id[:SHORT_ID_BYTES]
        if link_state is None or short_id not in self._seen:
            return []  # Too old to say anything about the tree.
        link_state.suspect = False
        link_state.items_relayed += 1
        link_state.discard_queued(short_id, self._recent.get(short_id))
        if link_state.eager and short_id in self._deferred:
            return self._forward_deferred(self._deferred.pop(short_id), connection, now_ms)
        item = self._recent.get(short_id)
        if item is not None and item.author == link_state.peer and not link_state.eager:
            return []  # A direct push by the author says nothing about the tree.
        link_state.score -= DUPLICATE_PENALTY
        if link_state.eager and link_state.score >= 0:
            return []
        had_pending = link_state.has_pending
        self._make_lazy(link_state, now_ms)
        link_state.prune_pending = True
        return [] if had_pending else [connection]

    def mark_seen(self, item_id: bytes) -> None:
        """Stop waiting for an announced gossip item that arrived but will not be forwarded now."""
        short_id = item_id[:SHORT_ID_BYTES]
        self._missing.pop(short_id, None)
        self._add_seen(short_id)

    def receive(
        self, connection: ConnectionT, message: HaveMessage | GraftMessage | PruneMessage, now_ms: int
    ) -> list[ConnectionT]:
        """Handle a Plumtree control message. Return the connections that now have something to send."""
        link_state = self._links.get(connection)
        if link_state is None:
            return []
        link_state.suspect = False
        had_pending = link_state.has_pending
        if isinstance(message, PruneMessage):
            self._make_lazy(link_state, now_ms)
        elif isinstance(message, GraftMessage):
            link_state.eager = True
            link_state.prune_pending = False
            for short_id in split_short_ids(message.ids):
                item = self._recent.get(short_id)
                if item is not None:
                    link_state.enqueue_item(item, force_eager=True)
        else:
            for short_id in split_short_ids(message.ids):
                self._on_announcement(connection, link_state, short_id, now_ms)
        return [connection] if link_state.has_pending and not had_pending else []

    # Outgoing

    def pop_message(
        self, connection: ConnectionT, now_ms: int, *, accepts_deltas: bool = False
    ) -> BroadcastMessage | None:
        """Return the next message to send, or None. Pass *accepts_deltas* once the peer has sent a NeighborsMessage."""
        link_state = self._links.get(connection)
        if link_state is None:
            return None
        is_batching = now_ms < self._flush_ms < _NEVER_MS
        return link_state.pop_message(include_announcements=not is_batching, accepts_deltas=accepts_deltas)

    def next_deadline(self) -> int | None:
        """Return when `tick` must next be called, or None if no timer is running."""
        while self._timers and not self._is_timer_active(*self._timers[0]):
            heapq.heappop(self._timers)
        deadline_ms = min(self._flush_ms, self._timers[0][0] if self._timers else _NEVER_MS)
        return None if deadline_ms == _NEVER_MS else deadline_ms

    def tick(self, now_ms: int) -> list[ConnectionT]:
        """Send due announcements and request overdue gossip items. Return the connections with something to send."""
        to_wake: dict[ConnectionT, None] = {}
        if now_ms >= self._flush_ms:
            self._flush_ms = _NEVER_MS
            to_wake.update(
                (connection, None) for connection, link_state in self._links.items() if link_state.announcements
            )
        while self._timers and self._timers[0][0] <= now_ms:
            due_ms, short_id = heapq.heappop(self._timers)
            if self._is_timer_active(due_ms, short_id):
                to_wake.update((connection, None) for connection in self._on_timeout(short_id, now_ms))
        return list(to_wake)

    def _forward_deferred(
        self, deferred: _DeferredItem[ConnectionT], sender: ConnectionT, now_ms: int
    ) -> list[ConnectionT]:
        """Forward a gossip item that was held back until it also arrived through the broadcast tree."""
        self._tree_delay_ms = max(self._tree_delay_ms, now_ms - deferred.received_at_ms)
        to_wake = []
        for connection, link_state in self._links.items():
            if connection == sender or connection in deferred.holders:
                continue
            if not link_state.eager:
                self._announce(link_state, deferred.item.item_id[:SHORT_ID_BYTES], now_ms)
            elif link_state.enqueue_item(deferred.item, force_eager=False):
                to_wake.append(connection)
        return to_wake

    def _cache_item(self, short_id: bytes, item: GossipItem) -> bytes | None:
        """Cache a gossip item and return the short ID of the older item that it replaces, if any."""
        self._add_seen(short_id)
        cached = self._recent.pop(short_id, None)  # An item can become current again if its successor is invalidated.
        if cached is not None:
            self._recent_bytes -= len(cached.data)
        slot = (item.kind, item.slot)
        superseded_id = self._latest.get(slot)
        if superseded_id not in self._recent:  # It is this same item, or it was cached under another slot and evicted.
            superseded_id = None
        if superseded_id is not None:
            # Answer grafts for the superseded item with the new one.
            self._recent_bytes += len(item.data) - len(self._recent[superseded_id].data)
            self._recent[superseded_id] = item
        self._latest[slot] = short_id
        self._recent[short_id] = item
        self._recent_bytes += len(item.data)
        while self._recent_bytes > MAX_RECENT_BYTES:
            evicted_id, evicted = self._recent.popitem(last=False)
            self._recent_bytes -= len(evicted.data)
            if self._latest[evicted.kind, evicted.slot] == evicted_id:
                del self._latest[evicted.kind, evicted.slot]
        return superseded_id

    def _add_seen(self, short_id: bytes) -> None:
        self._seen[short_id] = None
        if len(self._seen) > MAX_SEEN_ITEMS:
            self._seen.popitem(last=False)

    def _announce(self, link_state: PlumtreeLink, short_id: bytes, now_ms: int) -> None:
        link_state.enqueue_announcement(short_id)
        delay_ms = FAST_GRAFT_TIMEOUT_MS if now_ms < self._fast_repair_until_ms else LAZY_PUSH_DELAY_MS
        self._flush_ms = min(self._flush_ms, now_ms + delay_ms)

    def _make_lazy(self, link_state: PlumtreeLink, now_ms: int) -> None:
        for short_id in link_state.make_lazy():
            self._announce(link_state, short_id, now_ms)

    def _on_announcement(self, connection: ConnectionT, link_state: PlumtreeLink, short_id: bytes, now_ms: int) -> None:
        if short_id in self._seen:
            # Credit the peer only if we were about to send it the item.
            link_state.items_relayed += link_state.discard_queued(short_id, self._recent.get(short_id))
            if short_id in self._deferred:
                self._deferred[short_id].holders.add(connection)
            return
        missing = self._missing.get(short_id)
        if missing is None:
            missing = self._missing[short_id] = _MissingItem(0, now_ms, [])
            self._schedule_graft(missing, short_id, now_ms + self._get_graft_timeout_ms(now_ms))
            if len(self._missing) > MAX_MISSING_ITEMS:
                self._missing.popitem(last=False)  # Anti-entropy delivers it later.
        if connection not in missing.announcers:
            missing.announcers.append(connection)

    def _get_graft_timeout_ms(self, now_ms: int) -> int:
        """Return how long to wait for an announced gossip item before requesting it.

        The timeout grows with the delay recently observed in the broadcast tree.
        """
        if now_ms < self._fast_repair_until_ms:
            return FAST_GRAFT_TIMEOUT_MS
        return min(MAX_GRAFT_TIMEOUT_MS, MIN_GRAFT_TIMEOUT_MS + 2 * self._tree_delay_ms)

    def _schedule_graft(self, missing: _MissingItem[ConnectionT], short_id: bytes, due_ms: int) -> None:
        missing.due_ms = due_ms
        heapq.heappush(self._timers, (due_ms, short_id))

    def _is_timer_active(self, due_ms: int, short_id: bytes) -> bool:
        """Return whether a scheduled timer still applies, rather than having been canceled or replaced."""
        pending = self._missing.get(short_id) or self._deferred.get(short_id)
        return pending is not None and pending.due_ms == due_ms

    def _on_timeout(self, short_id: bytes, now_ms: int) -> list[ConnectionT]:
        """Request or announce a gossip item that the broadcast tree failed to deliver in time.

        Return the connections that now have something to send.
        """
        deferred = self._deferred.pop(short_id, None)
        if deferred is None:
            connection = self._choose_announcer(short_id, now_ms)
        else:
            connection = deferred.graft_target
            for other, link_state in self._links.items():
                if other not in deferred.holders:
                    self._announce(link_state, short_id, now_ms)
        if connection is None or connection not in self._links:
            return []
        self._links[connection].request_graft(short_id if deferred is None else None)
        return [connection]

    def _choose_announcer(self, short_id: bytes, now_ms: int) -> ConnectionT | None:
        """Choose which of the peers that announced a gossip item to request it from, and schedule the next attempt."""
        missing = self._missing[short_id]
        previous = None if missing.requested_from is None else self._links.get(missing.requested_from)
        if previous is not None:
            previous.failed_grafts += 1  # It announced the item but did not deliver it.
        connected = [connection for connection in missing.announcers if connection in self._links]
        if not connected or missing.attempts >= MAX_GRAFTS:
            del self._missing[short_id]  # Anti-entropy delivers it later.
            return None
        missing.attempts += 1
        candidates = [connection for connection in connected if connection != missing.requested_from] or connected
        missing.requested_from = min(
            candidates, key=lambda connection: (self._links[connection].suspect, self._links[connection].failed_grafts)
        )
        self._schedule_graft(missing, short_id, now_ms + GRAFT_RETRY_MS)
        return missing.requested_from

    def _start_fast_repair(self, now_ms: int) -> None:
        """Request missing gossip items sooner for a while, after a link of the broadcast tree is lost."""
        self._fast_repair_until_ms = now_ms + FAST_REPAIR_MS
        self._flush_ms = (
            min(self._flush_ms, now_ms + FAST_GRAFT_TIMEOUT_MS) if self._flush_ms < _NEVER_MS else _NEVER_MS
        )
        for short_id, missing in self._missing.items():
            if missing.attempts == 0 and missing.due_ms > now_ms + FAST_GRAFT_TIMEOUT_MS:
                self._schedule_graft(missing, short_id, now_ms + FAST_GRAFT_TIMEOUT_MS)
