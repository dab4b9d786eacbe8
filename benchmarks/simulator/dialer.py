"""Dialing, backoff, anti-entropy and peer rotation of a simulated node, mirroring the daemon.

Every member's address is known, except for unreachable nodes, which have none.
"""

from __future__ import annotations

from collections.abc import Sequence

from benchmarks.simulator.connection import NEVER_US, SimulatedConnection
from benchmarks.simulator.host import SimulatedHost
from benchmarks.simulator.peer_sessions import SimulatedSync
from benchmarks.simulator.scheduler import MS, SECOND
from coopnode.protocol.limits import ANTI_ENTROPY_INTERVAL_MS
from coopnode.protocol.p2p.overlay import (
    is_evaluation_complete,
    is_full_mesh,
    select_peer_to_rotate,
    select_peers_to_dial,
)

POLL_INTERVAL_US = SECOND
INITIAL_BACKOFF_US = SECOND // 2
MAX_BACKOFF_US = 60 * SECOND
FAILURE_WINDOW_US = 60 * SECOND
SAMPLE_SIZE = 16
"""The daemon shuffles all members but never uses more than this many, so a sample is enough."""


class SimulatedDialer:
    """Opens one simulated node's outbound peer connections. Recreated on each restart."""

    def __init__(self, node: SimulatedHost, sync: SimulatedSync) -> None:
        self._node = node
        self._sync = sync
        self.next_dial_us = NEVER_US
        self.next_visit_us = NEVER_US
        self._dialing: dict[int, bool] = {}
        """Dials in progress, by node number. True marks a short-lived connection for anti-entropy."""
        self._backoffs: dict[tuple[int, int | None], tuple[int, int]] = {}
        """By node number and relay: the earliest next attempt and the following backoff."""
        self._failed_us: dict[int, int] = {}
        """When a dial last failed, by node number."""

    def start(self, *, anti_entropy: bool) -> None:
        """Dial now and, with *anti_entropy*, schedule periodic catch-ups."""
        self.next_dial_us = self._node.scheduler.now_us
        if anti_entropy:
            self.next_visit_us = self._draw_next_visit_us()

    def pause(self) -> None:
        """Stop dialing peers until one of this node's connections opens or closes."""
        self.next_dial_us = self.next_visit_us = NEVER_US

    def schedule_dial(self) -> None:
        """Schedule a dial check within a second, because the connections have changed."""
        if not self._node.env.auto_dial:
            return
        delay_us = int(POLL_INTERVAL_US * self._node.env.random.random())
        self.next_dial_us = min(self.next_dial_us, self._node.scheduler.now_us + delay_us)

    def on_connected(self, number: int) -> bool:
        """Record a successful dial; return whether it was for a short-lived anti-entropy connection."""
        return self._dialing.pop(number, False)

    def on_closed(self, connection: SimulatedConnection) -> None:
        """Handle a closed peer connection. If it had stayed open for long, reset the reconnect backoff."""
        if connection.is_outbound and self._node.scheduler.now_us - connection.opened_us > MAX_BACKOFF_US:
            self._backoffs.pop((connection.peer_number, connection.endpoint.relay), None)
        if not connection.is_visit:
            self.schedule_dial()

    def tick(self, now_us: int) -> None:
        """Start the connection attempts and anti-entropy rounds that are due."""
        if self.next_visit_us <= now_us:
            self.next_visit_us = self._draw_next_visit_us()
            self.run_anti_entropy()
        if self.next_dial_us <= now_us:
            self.dial_missing_peers()

    def _shuffle(self, members: Sequence[bytes]) -> list[bytes]:
        return self._node.env.random.sample(members, min(len(members), SAMPLE_SIZE))

    def dial_missing_peers(self) -> None:
        """Start the outbound connection attempts that are due."""
        now_us = self._node.scheduler.now_us
        members = self._node.env.coop.view.state.active
        failed_count = sum(now_us < failed_us + FAILURE_WINDOW_US for failed_us in self._failed_us.values())
        target_peers = select_peers_to_dial(
            self._node.member.member_id, members, self._node.get_neighbors(), self._shuffle, failed_count=failed_count
        )
        for member_id in target_peers:
            self._dial(self._node.env.coop.number_by_id[member_id], visit=False)
        self.next_dial_us = now_us + POLL_INTERVAL_US if target_peers else NEVER_US

    def _dial(self, number: int, *, visit: bool, relay: int | None = None) -> bool:
        """Dial a node unless it is already dialed, unreachable or backing off; return whether it was dialed."""
        now_us = self._node.scheduler.now_us
        if number in self._dialing or (relay is None and not self._node.network.reachable[number]):
            return False
        if any(connection.is_outbound and connection.peer_number == number for connection in self._node.connections):
            return False
        next_us, wait_us = self._backoffs.get((number, relay), (0, INITIAL_BACKOFF_US))
        if now_us < next_us:
            return False
        self._backoffs[number, relay] = (now_us + wait_us, min(2 * wait_us, MAX_BACKOFF_US))
        self._dialing[number] = visit
        self._node.network.dial(self._node, number, self._on_dial_failed, relay=relay)
        return True

    def _on_dial_failed(self, number: int) -> None:
        self._dialing.pop(number, None)
        self._failed_us[number] = self._node.scheduler.now_us
        self.schedule_dial()
        self._node.flush()

    def _draw_next_visit_us(self) -> int:
        return self._node.scheduler.now_us + int(ANTI_ENTROPY_INTERVAL_MS * MS * (0.5 + self._node.env.random.random()))

    def run_anti_entropy(self) -> None:
        """Catch up with a random member, and replace a connection that relays no gossip."""
        node = self._node
        connections = node.get_connections()
        members = node.env.coop.members
        number = node.env.random.randrange(len(members))
        can_visit = number != node.number and members[number].member_id not in connections
        if not (can_visit and self._dial(number, visit=True)) and connections:
            self._sync.catch_up(connections[node.env.random.choice(sorted(connections))])
        if not is_full_mesh(len(members)):
            stats_by_peer = {peer: node.broadcast.get_stats(connection) for peer, connection in connections.items()}
            tracked = {peer: stats for peer, stats in stats_by_peer.items() if stats is not None}
            peer = select_peer_to_rotate(tracked, node.get_neighbors(), node.monotonic_ms())
            for candidate, stats in tracked.items():
                if candidate != peer and is_evaluation_complete(stats, node.monotonic_ms()):
                    node.broadcast.reset_stats(connections[candidate], node.monotonic_ms())
            if peer is not None:
                node.close(connections[peer], None, "no gossip was relayed; trying another peer")
