"""Detect two running nodes with the same member's keys, for example after a disk was cloned.

A second connection from a member may just mean a restart, so the older connection is pinged first. A node stops
publishing only when shown a signature made by its duplicate, so that a malicious peer cannot stop it with a false
report. See protocol/spec/gossip.md.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterable

from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.p2p.host import PeerHost
from coopnode.node.state.supervision import wait_for_event
from coopnode.node.storage import Transaction, instance_ids
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.p2p import duplicate_nodes
from coopnode.protocol.p2p.messages import DuplicateNodeMessage, PingMessage, PongMessage

log = logging.getLogger(__name__)
PROBE_TIMEOUT_S = 5.0
"""How long the older connection of a member has to answer a ping."""


class DuplicateNodeDetector:
    """Keeps one connection per member, and handles reports that another running node uses our keys."""

    def __init__(self, host: PeerHost) -> None:
        self._host = host
        self._pongs: dict[int, asyncio.Event] = {}

    async def resolve_duplicates(self, connection: PeerConnection, others: Iterable[PeerConnection]) -> bool:
        """Handle other connections to the same member, and return whether *connection* stays open.

        The cause may be a simultaneous dial, a restart of the peer, or two running nodes with the same keys.
        """
        for other in others:
            if other is connection or other.peer != connection.peer or not other.is_open:
                continue
            if other.instance == connection.instance:
                # Simultaneous dial: keep a direct connection, or else the one opened by the lower member ID.
                has_lower_id = self._host.context.member_id < (connection.peer or b"")
                loser = connection if (connection.url is not None) != has_lower_id else other
                if connection.is_circuit != other.is_circuit:
                    loser = connection if connection.is_circuit else other
                loser.close(None, "already connected")
                # The peer may have reconnected from a new address. Make room for its next attempt.
                if loser is connection and not await self.is_alive(other, PROBE_TIMEOUT_S):
                    other.close(None, "the connection was lost")
                return loser is not connection
            if await self.is_alive(other, PROBE_TIMEOUT_S):
                log.warning("Member %s has two live nodes", (connection.peer or b"").hex())
                for recipient, duplicate in ((connection, other), (other, connection)):
                    instance = duplicate.instance or bytes(instance_ids.ID_BYTES)
                    recipient.send(DuplicateNodeMessage(instance, duplicate.session.handshake_proof))
                return True
            other.close(RejectionReason.TIMED_OUT, "replaced by a newer instance of this node")
        return True

    async def is_alive(self, connection: PeerConnection, timeout_s: float) -> bool:
        """Ping a peer and return whether it answers this ping in time."""
        nonce = int.from_bytes(self._host.context.env.random_bytes(6), "big")
        pong_received = self._pongs[nonce] = asyncio.Event()
        # A fresh nonce, since a pong to an older ping may still arrive from a dead instance.
        connection.send(PingMessage(nonce))
        try:
            return await wait_for_event(pong_received, timeout_s)
        finally:
            del self._pongs[nonce]

    def handle_pong(self, pong: PongMessage) -> None:
        """Complete the liveness check that this pong answers."""
        if pong.nonce in self._pongs:
            self._pongs[pong.nonce].set()

    async def handle_report(self, connection: PeerConnection, report: DuplicateNodeMessage) -> None:
        """Stop publishing if a peer proves that another live node has signed with our key."""
        coop_id = self._host.context.require_coop().coop_id
        identity = self._host.context.keys.identity
        try:
            instance = duplicate_nodes.verify_duplicate_proof(report.proof, coop_id, identity)
        except ProtocolError as error:
            log.info("%r reported a duplicate of this node without valid proof: %s", connection, error)
            return
        # Ignore our own earlier instances, whose signatures anyone may have saved. Count each duplicate only once, or a
        # late or replayed proof would undo every takeover.
        if instance not in await self._host.read(_load_known_instances):
            await self._host.halt_publishing(
                "another node of this member is connected to the network", instance, identity.current.key
            )


def _load_known_instances(tx: Transaction) -> set[bytes]:
    keys = instance_ids.RUN_IDS_KEY, instance_ids.DUPLICATE_RUN_IDS_KEY
    return {instance for key in keys for instance in instance_ids.get_recorded_ids(tx.meta, key)}
