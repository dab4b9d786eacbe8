"""Gossip broadcast with Plumtree: the sans-I/O state machine plus a timer and a cache of seen item IDs.

Items (signed catalog versions and statements) are pushed along a spanning tree and announced by ID to other peers.
In a clique, where all are connected to each other, an author's own push of a catalog version reaches everyone.
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from collections.abc import Iterable

from coopnode.common.environment import Environment
from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.state.ingest.pipeline import IngestResult, IngestStatus, get_object_id
from coopnode.node.state.supervision import idle
from coopnode.node.storage.post_commit import PostCommit
from coopnode.protocol.limits import MAX_SEEN_ITEMS
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.messages import GraftMessage, HaveMessage, NeighborsMessage, PruneMessage, WireMessage
from coopnode.protocol.p2p.plumtree import LinkStats, PlumtreeBroadcast, hash_neighbors


class GossipBroadcaster:
    """Pushes new gossip items to some of a node's peers and announces their IDs to the others."""

    def __init__(self, env: Environment, member_id: bytes) -> None:
        self._env = env
        self._member_id = member_id
        self._sent_hashes: dict[PeerConnection, bytes] = {}
        """What we last told each connection about our neighbors."""
        self._broadcast: PlumtreeBroadcast[PeerConnection] = PlumtreeBroadcast()
        self._seen: OrderedDict[bytes, None] = OrderedDict()
        self._timer_wakeup = asyncio.Event()
        self._deadline_ms: int | None = None

    # Connections

    def add(self, connection: PeerConnection) -> None:
        """Start broadcasting to a connection whose peer is a confirmed member."""
        assert connection.peer is not None
        self._broadcast.add_connection(connection, connection.peer, self._env.monotonic_ms())
        self._sent_hashes[connection] = b""
        self._announce_neighbors()

    def remove(self, connection: PeerConnection) -> None:
        """Stop broadcasting gossip to a connection."""
        self._broadcast.remove_connection(connection, self._env.monotonic_ms())
        self._sent_hashes.pop(connection, None)
        self._announce_neighbors()
        self._reschedule_timer()

    def mark_suspect(self, connection: PeerConnection) -> None:
        """Mark a peer as unresponsive, so that we stop waiting for the gossip items that it announced."""
        self._broadcast.mark_suspect(connection, self._env.monotonic_ms())
        self._announce_neighbors()
        self._reschedule_timer()

    def __contains__(self, connection: PeerConnection) -> bool:
        """Return whether *connection* receives broadcasts."""
        return connection in self._broadcast

    def get_queue_length(self, connection: PeerConnection) -> int:
        """Return the number of gossip items waiting to be sent on *connection*."""
        return self._broadcast.get_queue_length(connection)

    def get_stats(self, connection: PeerConnection) -> LinkStats | None:
        """Return the delivery statistics of a connection, if it is tracked."""
        return self._broadcast.get_stats(connection)

    def reset_stats(self, connection: PeerConnection) -> None:
        """Reset a connection's delivery statistics, which decide whether it is replaced."""
        self._broadcast.reset_stats(connection, self._env.monotonic_ms())

    def next_message(self, connection: PeerConnection) -> WireMessage | None:
        """Return the next message to send on *connection*, if any."""
        now_ms = self._env.monotonic_ms()
        return self._broadcast.pop_message(connection, now_ms, accepts_deltas=bool(connection.neighbors_hash))

    @property
    def is_in_clique(self) -> bool:
        """Whether all peers have the same neighbors as this node. See protocol/spec/gossip.md §3.5."""
        return all(connection.neighbors_hash == self._sent_hashes[connection] for connection in self._list_responsive())

    def _list_responsive(self) -> list[PeerConnection]:
        return [connection for connection in self._sent_hashes if not connection.session.is_unresponsive]

    def _announce_neighbors(self) -> None:
        peers = (connection.peer for connection in self._list_responsive() if connection.peer)
        neighbors_hash = hash_neighbors([self._member_id, *peers])
        for connection, sent_hash in self._sent_hashes.items():
            if sent_hash != neighbors_hash:
                self._sent_hashes[connection] = neighbors_hash
                connection.send(NeighborsMessage(neighbors_hash))

    # Items

    def broadcast(self, post_commit: PostCommit, origin: PeerConnection | None, *, pushed: bool) -> None:
        """Queue newly stored gossip items for the peers that should receive them."""
        now_ms = self._env.monotonic_ms()
        self._announce_neighbors()  # No event tells that a suspect peer has answered.
        reaches_all = pushed and origin in self._sent_hashes and self.is_in_clique
        for items, source in ((post_commit.items, origin), (post_commit.own_items, None)):
            for item in items:
                self.mark_seen(item.item_id)
                if reaches_all and source is not None and item.kind is ItemKind.HEAD and item.author == source.peer:
                    self.skip_item(item.item_id)
                    continue
                _wake_connections(self._broadcast.broadcast(item, source, now_ms, pushed=pushed))
        self._reschedule_timer()

    def has_seen(self, data: bytes, pushed_by: PeerConnection | None) -> bool:
        """Return whether a gossip item was received before. If so, count it as a duplicate from *pushed_by*."""
        item_id = get_object_id(data)
        if item_id not in self._seen:
            return False
        if pushed_by is not None:
            self.record_duplicate(item_id, pushed_by)
        return True

    def record_result(self, item_id: bytes, result: IngestResult, pushed_by: PeerConnection | None) -> None:
        """Update the cache of seen IDs and the Plumtree broadcast tree after a valid gossip item was processed."""
        if result.reason is None:
            self.mark_seen(item_id)
            if pushed_by is not None and result.status is IngestStatus.KNOWN:
                self.record_duplicate(item_id, pushed_by)
        elif result.status is IngestStatus.KNOWN:
            self.skip_item(item_id)  # superseded by a newer item, so nobody needs to send it

    def record_duplicate(self, item_id: bytes, connection: PeerConnection) -> None:
        """Record that a peer pushed a gossip item that we already had."""
        _wake_connections(self._broadcast.on_duplicate(item_id, connection, self._env.monotonic_ms()))

    def skip_item(self, item_id: bytes) -> None:
        """Mark a gossip item as received without relaying it, so that it is not requested from peers again."""
        self._broadcast.mark_seen(item_id)

    def mark_seen(self, item_id: bytes) -> None:
        """Remember a gossip item's ID, so that duplicates of it skip validation."""
        self._seen[item_id] = None
        if len(self._seen) > MAX_SEEN_ITEMS:
            self._seen.popitem(last=False)

    def handle_control_message(
        self, connection: PeerConnection, message: HaveMessage | GraftMessage | PruneMessage
    ) -> None:
        """Handle a Plumtree IHAVE, GRAFT or PRUNE message."""
        _wake_connections(self._broadcast.receive(connection, message, self._env.monotonic_ms()))
        self._reschedule_timer()

    async def run_timer(self) -> None:
        """Send announcements and requests for missing items (grafts) as they become due. Never returns."""
        while True:
            self._timer_wakeup.clear()
            self._deadline_ms = self._broadcast.next_deadline()
            now_ms = self._env.monotonic_ms()
            if self._deadline_ms is not None and self._deadline_ms <= now_ms:
                _wake_connections(self._broadcast.tick(now_ms))
                continue
            wait_s = None if self._deadline_ms is None else (self._deadline_ms - now_ms) / 1000
            await idle(wait_s, self._timer_wakeup)

    def _reschedule_timer(self) -> None:
        """Wake the timer if the next deadline has moved earlier."""
        deadline_ms = self._broadcast.next_deadline()
        if deadline_ms is not None and (self._deadline_ms is None or deadline_ms < self._deadline_ms):
            self._timer_wakeup.set()


def _wake_connections(connections: Iterable[PeerConnection]) -> None:
    for connection in connections:
        connection.wake()
