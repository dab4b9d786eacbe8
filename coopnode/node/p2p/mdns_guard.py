"""Checks on a connection to an address that was learned by mDNS.

Anyone on the LAN can announce their own address for a member and forward the connection to a real node. They cannot
read or change it, but they can hold frames back, and a node does not dial a member to which it seems connected. See
protocol/spec/gossip.md section 3.1.
"""

from __future__ import annotations

import asyncio

from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.p2p.gossip_service import GossipService

PROBE_INTERVAL_S = 5.0
MAX_ROUND_TRIP_S = 10.0
"""The session timeout is not enough: it is restarted by every frame, however long ago the frame was sent."""


class MdnsConnectionGuard:
    """Closes one connection unless it is needed and responsive."""

    def __init__(self, gossip: GossipService) -> None:
        self._gossip = gossip
        self._task: asyncio.Task[None] | None = None

    def start(self, connection: PeerConnection) -> None:
        """Check a connection whose peer has just authenticated, and keep watching it."""
        if any(other.peer == connection.peer and other.admitted.is_set() for other in self._gossip.connections):
            # Otherwise the rule for simultaneous dials could replace a direct connection with this one.
            connection.close(None, "already connected")
        else:
            self._task = asyncio.create_task(self._close_when_stalled(connection), name="guard mDNS connection")

    def close(self) -> None:
        """Stop watching, once the connection has closed."""
        if self._task is not None:
            self._task.cancel()

    async def _close_when_stalled(self, connection: PeerConnection) -> None:
        while connection.is_open:
            if await self._gossip.duplicate_detector.is_alive(connection, MAX_ROUND_TRIP_S):
                await asyncio.sleep(PROBE_INTERVAL_S)
            else:
                connection.close(None, "the connection is stalled")
