"""Authentication of a member's requests in the HTTP tunnel. See protocol/spec/transport.md §1.

The proof is bound to the channel, so the node that receives it cannot use it anywhere else.
"""

from __future__ import annotations

import base64
from collections.abc import Callable
from contextvars import ContextVar

import aiohttp
from aiohttp import hdrs
from aiohttp.connector import Connection

from coopnode.node.p2p.tunnel_transport import HANDSHAKE_HASH_INFO
from coopnode.node.state.local_coop_state import LocalCoopView, get_recorded_identity_id
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.p2p import tunnel

AUTH_SCHEME = "Coopnode "
_MAX_PROOF_CHARS = 1_024 * tunnel.MAX_DIALER_LOG
"""Bounds the signatures that a stranger can have verified."""
sign_for_channel: ContextVar[Callable[[bytes], bytes] | None] = ContextVar("sign_for_channel", default=None)
"""Returns the dialer proof for a handshake hash. None while the current task's request is anonymous."""


class ChannelBoundRequest(aiohttp.ClientRequest):
    """A request that adds the dialer proof once it is known which pooled tunnel carries it."""

    async def send(self, conn: Connection) -> aiohttp.ClientResponse:
        """Send the request, with an Authorization header if `sign_for_channel` is set."""
        sign = sign_for_channel.get()
        if sign is not None and conn.transport is not None:
            proof = sign(conn.transport.get_extra_info(HANDSHAKE_HASH_INFO))
            self.headers[hdrs.AUTHORIZATION] = AUTH_SCHEME + base64.b64encode(proof).decode()
        return await super().send(conn)


def identify_dialer(coop: LocalCoopView, authorization: str, handshake_hash: bytes) -> bytes | None:
    """Return the ID whose latest key an Authorization header proves, or None. The caller checks the roster."""
    try:
        proof = tunnel.decode_listener_proof(_decode_header(authorization))
        known = coop.get_identity(proof.member_id)
        log = () if known is None else known.log
        recorded_id = get_recorded_identity_id(coop.state, proof.member_id)
        tunnel.verify_listener_proof(proof, coop.coop_id, handshake_hash, log, recorded_id, tunnel.DIALER_DOMAIN)
    except (ProtocolError, ValueError):
        return None
    return proof.member_id


def identify_sheet_owner(coop: LocalCoopView, authorization: str, handshake_hash: bytes) -> bytes | None:
    """Like `identify_dialer`, for a proof made with a member's recovery key."""
    try:
        proof = _decode_header(authorization)
        return tunnel.verify_recovery_proof(proof, coop.coop_id, handshake_hash, coop.identities)
    except (ProtocolError, ValueError):
        return None


def _decode_header(authorization: str) -> bytes:
    if len(authorization) > _MAX_PROOF_CHARS:
        raise ValueError("the proof is too long")
    return base64.b64decode(authorization.removeprefix(AUTH_SCHEME), validate=True)
