"""Checks between a gossip session's handshake and the peer's admission as a member."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import Any

from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.state.local_coop_state import LocalCoopView, get_recorded_identity_id
from coopnode.node.state.supervision import wait_for_event
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto.identity import MemberIdentity, resolve_identity
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_ITEMS
from coopnode.protocol.p2p.messages import PushMessage

ADMISSION_TIMEOUT_S = 60.0
"""How long a connection may stay open before the peer is confirmed as a member."""


def require_latest_key(coop: LocalCoopView, peer: MemberIdentity) -> None:
    """Raise ProtocolError (key_replaced) if the peer's member has replaced the key it used, which may be stolen."""
    known = coop.get_identity(peer.member_id)
    if known is None:
        return
    recorded_id = get_recorded_identity_id(coop.state, peer.member_id)
    latest = resolve_identity({*known.log, *known.branches, *peer.log}, peer.member_id, recorded_id)
    if latest.current.key != peer.current.key:
        raise ProtocolError(RejectionReason.KEY_REPLACED, "the session key is not the member's latest key")


def send_identity_log(coop: LocalCoopView, connection: PeerConnection, member_id: bytes) -> None:
    """Show a peer its own key changes, which are public, as proof that its key was replaced."""
    known = coop.identities[member_id]
    log = known.branches if known.is_frozen else known.log
    connection.send(PushMessage([], [], [statement.signed.to_bytes() for statement in log[:MAX_ITEMS]]))


def close_replaced_sessions(coop: LocalCoopView, connections: Iterable[PeerConnection]) -> None:
    """Close the sessions that were opened with a key that has since been replaced.

    No rejection is recorded: after a routine key change, the member's own node simply reconnects.
    """
    for connection in connections:
        if connection.identity is not None:
            try:
                require_latest_key(coop, connection.identity)
            except ProtocolError as error:
                send_identity_log(coop, connection, connection.identity.member_id)
                connection.close(None, error.detail)


async def close_unless_admitted(connection: PeerConnection) -> None:
    """Wait until the peer is admitted, and close the connection if that takes too long."""
    while not await wait_for_event(connection.admitted, ADMISSION_TIMEOUT_S):
        if not connection.is_merging:
            connection.close(RejectionReason.TIMED_OUT, "the peer was not admitted in time")
            return


# Count rejected connections by reason, without recording who was rejected.
# Counts are written at most once per second, so that a flood of connections cannot overload the disk.

BATCH_INTERVAL_S = 1.0
RejectionEntry = tuple[RejectionReason, str, int]


class RejectionLog:
    """Writes counts of rejected connections to the database in batches. *write* runs a write transaction."""

    def __init__(self, write: Callable[..., Awaitable[Any]]) -> None:
        self._write = write
        self._pending: list[RejectionEntry] = []
        self._is_writing = False

    async def record(self, reason: RejectionReason, detail: str, now_ms: int) -> None:
        """Count a rejected connection in the database, batching writes. Raises DiskError."""
        self._pending.append((reason, detail, now_ms))
        if self._is_writing:
            return
        self._is_writing = True
        try:
            while self._pending:
                batch = self._pending
                self._pending = []
                await self._write(_record_rejections, batch)
                await asyncio.sleep(BATCH_INTERVAL_S)
        finally:
            self._is_writing = False


def _record_rejections(tx: Transaction, rejections: Sequence[RejectionEntry]) -> None:
    for reason, detail, now_ms in rejections:
        tx.meta.record_rejection(reason.value, detail, now_ms)
