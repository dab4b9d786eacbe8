"""Anti-entropy and peer rotation: catch up with a random member and replace unproductive connections."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable

from coopnode.node.p2p.gossip_service import GossipService
from coopnode.node.state.context import NodeContext
from coopnode.node.state.supervision import idle
from coopnode.node.state.wakeups import NodeChange
from coopnode.protocol.limits import ANTI_ENTROPY_INTERVAL_MS
from coopnode.protocol.p2p.overlay import is_evaluation_complete, is_full_mesh, select_peer_to_rotate

log = logging.getLogger(__name__)
AWAITED_VISIT_INTERVAL_S = 3.0
VisitCallback = Callable[[bytes], bool]
"""Dials a member for a single exchange. Returns False if that is not possible now."""


class AntiEntropy:
    """Periodically syncs gossip with a random member and replaces connections that relay nothing."""

    def __init__(self, context: NodeContext, gossip: GossipService, visit: VisitCallback) -> None:
        self._context = context
        self._gossip = gossip
        self._visit = visit

    async def run(self) -> None:
        """Sync with a random member and replace an unproductive connection about every 30 s. Never returns."""
        while True:
            # Jitter, so that nodes started together do not run in lockstep.
            jitter = int.from_bytes(self._context.env.random_bytes(2)) / 2**16
            await idle(ANTI_ENTROPY_INTERVAL_MS / 1000 * (0.5 + jitter))
            if self._context.is_member:
                self.sync_with_random_peer()
                self.rotate_unproductive_peer()

    async def run_first_sync(self) -> None:
        """Visit the members that voting waits for, unless all members are dialed anyway. Never returns."""
        watcher = self._context.wakeups.watch(NodeChange.ANY)
        while True:
            await self.visit_awaited_peer()
            coop = self._context.coop
            is_needed = coop is not None and not is_full_mesh(len(coop.state.current))
            await watcher.wait(AWAITED_VISIT_INTERVAL_S if is_needed else None, min_interval_s=AWAITED_VISIT_INTERVAL_S)

    async def visit_awaited_peer(self) -> None:
        """Catch up with a teller candidate that voting waits for. Without a full mesh, no neighbor may be one."""
        coop = self._context.coop
        if coop is None or not self._context.is_member or is_full_mesh(len(coop.state.current)):
            return
        awaited = self._context.consensus.catch_up.list_awaited(coop.state) - self._gossip.get_connections().keys()
        for peer in self._shuffle(awaited)[:1]:
            self._visit(peer)

    def sync_with_random_peer(self) -> None:
        """Catch up with a random member, over an existing connection or a short-lived one."""
        connections = self._gossip.get_connections()
        # Choose among all members: after a partition, each side has neighbors only on its own side.
        for peer in self._shuffle(set(self._context.require_state().current) - {self._context.member_id})[:1]:
            if peer not in connections and self._visit(peer):
                return
        for peer in self._shuffle(connections)[:1]:
            self._gossip.schedule_catch_up(connections[peer])

    def rotate_unproductive_peer(self) -> None:
        """Close an outbound connection that relays none of the gossip seen elsewhere; the dialer replaces it."""
        if is_full_mesh(len(self._context.require_state().current)):
            return
        connections = self._gossip.get_connections()
        now_ms = self._context.env.monotonic_ms()
        get_stats = self._gossip.broadcaster.get_stats
        tracked = {peer: stats for peer, link in connections.items() if (stats := get_stats(link)) is not None}
        peer = select_peer_to_rotate(tracked, self._gossip.get_neighbors(), now_ms)
        for candidate, stats in tracked.items():
            if candidate != peer and is_evaluation_complete(stats, now_ms):
                self._gossip.broadcaster.reset_stats(connections[candidate])
        if peer is not None:
            log.info("Disconnecting %r: it relayed no gossip; trying another peer", connections[peer])
            connections[peer].close(None, "no gossip was relayed; trying another peer")

    def _shuffle(self, members: Iterable[bytes]) -> list[bytes]:
        return self._context.env.shuffle(sorted(members))
