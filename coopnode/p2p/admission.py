"""Checks between a gossip session's handshake and the peer's admission as a member."""

from __future__ import annotations

from collections.abc import Iterable

from coopnode.core.local_coop_state import CoopMembership, get_recorded_identity_id
from coopnode.core.supervision import wait_for_event
from coopnode.p2p.connection import PeerConnection
from coopnode.protocol.crypto.identity import MemberIdentity, resolve_identity
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_ITEMS
from coopnode.protocol.p2p.messages import PushMessage

ADMISSION_TIMEOUT_S = 60.0
"""How long a connection may stay open before the peer is confirmed as a member."""


def require_latest_key(membership: CoopMembership, peer: MemberIdentity) -> None:
    """Raise ProtocolError (key_replaced) if the peer's member has replaced the key it used, which may be stolen."""
    known = membership.get_identity(peer.member_id)
    if known is None:
        return
    recorded_id = get_recorded_identity_id(membership.roster, peer.member_id)
    if (
        resolve_identity({*known.log, *known.branches, *peer.log}, peer.member_id, recorded_id).current.key
        != peer.current.key
    ):
        raise ProtocolError(RejectionReason.KEY_REPLACED, "the session key is not the member's latest key")


def send_identity_log(membership: CoopMembership, connection: PeerConnection, member_id: bytes) -> None:
    """Show a peer its own key changes, which are public, as proof that its key was replaced."""
    known = membership.identities[member_id]
    log = known.branches if known.is_frozen else known.log
    connection.send(PushMessage([], [], [statement.signed.to_bytes() for statement in log[:MAX_ITEMS]]))


def close_replaced_sessions(membership: CoopMembership, connections: Iterable[PeerConnection]) -> None:
    """Close the sessions that were opened with a key that has since been replaced.

    No rejection is recorded: after a routine key change, the member's own node simply reconnects.
    """
    for connection in connections:
        if connection.identity is not None:
            try:
                require_latest_key(membership, connection.identity)
            except ProtocolError as error:
                send_identity_log(membership, connection, connection.identity.member_id)
                connection.close(None, error.detail)


async def close_unless_admitted(connection: PeerConnection) -> None:
    """Wait until the peer is admitted, and close the connection if that takes too long."""
    if not await wait_for_event(connection.admitted, ADMISSION_TIMEOUT_S):
        connection.close(RejectionReason.TIMED_OUT, "the peer did not send its status")
