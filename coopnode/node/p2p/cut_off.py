"""Detects that a node is cut off: the co-op has other members, but none of them is connected.

The state is stored in the database, so that it survives restarts and is visible to worker processes and to commands
that run while the node is stopped.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable
from contextlib import suppress

from coopnode.node.p2p.gossip_service import GossipService
from coopnode.node.state.context import NodeContext
from coopnode.node.state.wakeups import NodeChange
from coopnode.node.storage import StorageError, Transaction
from coopnode.protocol.durations import MINUTE_MS

log = logging.getLogger(__name__)
TransactionWriter = Callable[[Callable[[Transaction], None]], Awaitable[None]]
CUT_OFF_SINCE_KEY = "cut_off_since_ms"
LAST_CONTACT_KEY = "last_peer_contact_ms"
CHECK_INTERVAL_S = 1.0
GRACE_PERIOD_MS = 15_000
"""Time allowed for the first connection, after startup or after the co-op gains its second member."""
CONTACT_SAVE_INTERVAL_MS = 3_600_000
"""How often the time of the last contact is saved. After a crash, a cut-off may be dated this much too early."""


def get_cut_off_since_ms(tx: Transaction) -> int | None:
    """Return when a cut-off node last had a connection to another member, or None if it is not cut off."""
    return tx.meta.get_int(CUT_OFF_SINCE_KEY) or None


def count_other_members(context: NodeContext) -> int:
    """Return the number of members that this node could be connected to: 0 unless it is a member itself."""
    return len(context.require_state().current) - 1 if context.is_member else 0


class CutOffMonitor:
    """Tracks whether a running node is cut off, and since when. Runs on the event loop."""

    def __init__(self, context: NodeContext, gossip: GossipService, write: TransactionWriter) -> None:
        self._context = context
        self._gossip = gossip
        self._write = write
        self.grace_period_ms = GRACE_PERIOD_MS
        self._since_ms, self._last_contact_ms = self._saved = context.database.read(_load_state)
        self._waiting_since_ms: int | None = None
        """Monotonic time at which the grace period began."""
        self._was_connected = self._is_stopped = False

    def list_connected_members(self) -> list[bytes]:
        """Return the connected peers that are confirmed as members. Anyone with a key can complete a handshake."""
        admitted = (connection for connection in self._gossip.connections if connection.admitted.is_set())
        return sorted({connection.peer for connection in admitted if connection.peer and connection.is_open})

    def check(self) -> int | None:
        """Update the state, and return since when the node has been cut off (wall clock), or None if it is not."""
        if self._is_stopped:
            return self._since_ms
        env = self._context.env
        connected = self.list_connected_members()
        self._context.consensus.attendance.is_isolated = not connected
        if not count_other_members(self._context):
            self._since_ms = self._last_contact_ms = self._waiting_since_ms = None
            self._was_connected = False
        elif connected:
            if self._since_ms is not None:
                log.info("Connected to the co-op again")
            self._since_ms = None
            self._was_connected = True
            self._last_contact_ms = self._context.get_confirmed_time_ms()
        elif self._since_ms is None:
            if self._waiting_since_ms is None:
                self._waiting_since_ms = env.monotonic_ms()
            waited_ms = env.monotonic_ms() - self._waiting_since_ms
            if self._was_connected:  # until just now, because closing a connection causes a check
                self._last_contact_ms = self._context.get_confirmed_time_ms()
            if self._was_connected or waited_ms >= self.grace_period_ms:
                self._since_ms = self._last_contact_ms or env.now_ms() - waited_ms
                log.warning("Cut off from the co-op: no other member is connected")
        return self._since_ms

    async def run(self) -> None:
        """Check after each change and save the state. Runs forever; raises StorageError."""
        watcher = self._context.wakeups.watch(NodeChange.ANY)
        while True:
            await self.save()
            is_in_grace = self._waiting_since_ms is not None and self._since_ms is None and not self._was_connected
            timeout_s = CHECK_INTERVAL_S if is_in_grace else CONTACT_SAVE_INTERVAL_MS / 1000
            await watcher.wait(timeout_s, min_interval_s=CHECK_INTERVAL_S)

    async def save(self, max_drift_ms: int = CONTACT_SAVE_INTERVAL_MS) -> None:
        """Check now, and save the state if it has changed or the stored time of the last contact is too old."""
        since_ms = self.check()
        last_contact_ms = self._last_contact_ms
        saved_since_ms, saved_contact_ms = self._saved
        drift_ms = abs((last_contact_ms or 0) - (saved_contact_ms or 0))
        if since_ms != saved_since_ms or drift_ms >= max_drift_ms:
            await self._write(lambda tx: _save_state(tx, since_ms, last_contact_ms))
            self._saved = since_ms, last_contact_ms

    async def stop(self) -> None:
        """Save and freeze the state, so that closing the connections at shutdown does not count as being cut off."""
        if self._was_connected and not self._is_stopped:
            with suppress(StorageError):  # a node with a full disk must still stop
                await self.save(MINUTE_MS)
        self._is_stopped = True


def _load_state(tx: Transaction) -> tuple[int | None, int | None]:
    return get_cut_off_since_ms(tx), tx.meta.get_int(LAST_CONTACT_KEY) or None


def _save_state(tx: Transaction, since_ms: int | None, last_contact_ms: int | None) -> None:
    tx.meta.set_int(CUT_OFF_SINCE_KEY, since_ms or 0)
    tx.meta.set_int(LAST_CONTACT_KEY, last_contact_ms or 0)
