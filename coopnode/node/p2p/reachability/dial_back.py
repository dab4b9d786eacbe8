"""Both sides of a dial-back: asking other members to connect to this node, and connecting to those that ask.

See protocol/spec/transport.md section 2.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Sequence

import aiohttp
from msgspec.structs import replace

from coopnode.node.p2p import address_policy
from coopnode.node.p2p.connection import NoResponseError, PeerConnection
from coopnode.node.p2p.secure_socket import ConnectionOrigin, SecureSocket, dial_channel
from coopnode.node.state.context import NodeContext
from coopnode.protocol.limits import DIAL_BACK_TIMEOUT_MS, MAX_DIAL_BACKS_PER_MINUTE
from coopnode.protocol.p2p.channel import ChannelService
from coopnode.protocol.p2p.dial_back import (
    SECRET_BYTES,
    DialBackOutcome,
    DialBackRequest,
    DialBackResponse,
    compute_dial_back_proof,
    tally_outcomes,
)

log = logging.getLogger(__name__)
TIMEOUT_S = DIAL_BACK_TIMEOUT_MS / 1000
RESPONSE_TIMEOUT_S = 2 * TIMEOUT_S
MEMBERS_PER_ROUND = 3
"""Members asked at once. Three give a quorum even if one lies."""
MAX_MEMBERS_ASKED = 9


class DialBackService:
    """Requests dial-backs for this node and performs them for other members."""

    def __init__(self, context: NodeContext, lookup: address_policy.HostLookup = address_policy.resolve_host) -> None:
        self._context = context
        self._lookup = lookup
        self._has_arrived: dict[bytes, bool] = {}
        """For the secret of each open request, whether its dial-back has arrived."""
        self._served_ms: dict[bytes, deque[int]] = {}
        self.policy = address_policy.AddressPolicy(frozenset({address_policy.AddressKind.PUBLIC}))
        """The addresses that members may have this node dial."""

    # Requester

    async def check_url(self, url: str, connections: Sequence[PeerConnection]) -> list[DialBackOutcome]:
        """Ask the members at *connections*, in order, to dial *url* until enough agree. Returns their outcomes."""
        outcomes: list[DialBackOutcome] = []
        for start in range(0, min(len(connections), MAX_MEMBERS_ASKED), MEMBERS_PER_ROUND):
            asked = connections[start : start + MEMBERS_PER_ROUND]
            outcomes += await asyncio.gather(*(self._request(connection, url) for connection in asked))
            if tally_outcomes(outcomes).has_quorum:
                break
        return outcomes

    async def leads_to_self(self, url: str) -> bool:
        """Return whether this node answers when it dials *url* itself. The URL must come from the operator."""
        secret = self._context.env.random_bytes(SECRET_BYTES)
        self._has_arrived[secret] = False
        try:
            async with asyncio.timeout(TIMEOUT_S):
                return await self._exchange_proofs(
                    url, secret, address_policy.get_address_policy(address_policy.AddressSource.OPERATOR, url)
                )
        except (address_policy.AddressNotAllowedError, aiohttp.ClientError, OSError, ValueError) as error:
            log.debug("This node cannot reach itself at %s: %r", url, error)
            return False
        finally:
            del self._has_arrived[secret]

    async def answer(self, socket: SecureSocket, origin: ConnectionOrigin) -> None:
        """Serve an inbound `dial-back` channel. Only a member that this node has just asked gets a reply."""
        async with asyncio.timeout(TIMEOUT_S):
            proof = await socket.receive()
        if origin.relay_id is not None:  # this would say nothing about the URL
            return
        for secret in self._has_arrived:
            if proof == compute_dial_back_proof(secret, socket.handshake_hash, is_dialer=True):
                self._has_arrived[secret] = True
                await socket.send(compute_dial_back_proof(secret, socket.handshake_hash, is_dialer=False))
                return

    async def _request(self, connection: PeerConnection, url: str) -> DialBackOutcome:
        secret = self._context.env.random_bytes(SECRET_BYTES)
        self._has_arrived[secret] = False
        try:
            async with asyncio.timeout(RESPONSE_TIMEOUT_S):
                response = await connection.request(DialBackRequest(0, url, secret), DialBackResponse)
        except (NoResponseError, TimeoutError):
            return DialBackOutcome.DECLINED
        finally:
            has_arrived = self._has_arrived.pop(secret)
        outcome = DialBackOutcome(response.outcome)
        log.debug("Dial-back to %s by %r at %s: %s", url, connection, connection.remote_address, outcome)
        if outcome is DialBackOutcome.REACHED and not has_arrived:
            log.info("%r claims a dial-back that never arrived", connection)
            return DialBackOutcome.DECLINED
        return outcome

    # Responder

    async def serve_request(self, connection: PeerConnection, request: DialBackRequest) -> DialBackResponse:
        """Dial the URL in a member's request if it leads to that member's address, and report the outcome."""
        assert connection.peer is not None
        address = connection.remote_address
        if address is None or not self._acquire_quota(connection.peer):
            return DialBackResponse(request.request, DialBackOutcome.DECLINED.value)
        try:
            async with asyncio.timeout(TIMEOUT_S):
                # A URL that we have dialed ourselves may resolve to another address each time, as with a CDN.
                outcome = await self._dial_back(request, None if request.url == connection.url else address)
        except address_policy.AddressNotAllowedError as error:
            log.debug("Not dialing %r back: %s", connection, error)
            outcome = DialBackOutcome.DECLINED
        except (aiohttp.ClientError, OSError, TimeoutError, ValueError) as error:
            log.debug("Dial-back to %s failed: %r", request.url, error)
            outcome = DialBackOutcome.FAILED
        return DialBackResponse(request.request, outcome.value)

    async def _dial_back(self, request: DialBackRequest, address: address_policy.IpAddress | None) -> DialBackOutcome:
        self.policy.check_url(request.url)
        if address is not None and (outcome := await self._compare_address(request.url, address)):
            return outcome
        is_requester = await self._exchange_proofs(request.url, request.secret, replace(self.policy, only_ip=address))
        return DialBackOutcome.REACHED if is_requester else DialBackOutcome.FAILED

    async def _exchange_proofs(self, url: str, secret: bytes, policy: address_policy.AddressPolicy) -> bool:
        """Dial *url* and return whether the node there knows *secret*."""
        coop_id = self._context.require_coop().coop_id
        env = self._context.env
        async with address_policy.open_client(policy, self._lookup) as client:
            socket = await dial_channel(client, url, coop_id, ChannelService.DIAL_BACK, env)
            try:
                await socket.send(compute_dial_back_proof(secret, socket.handshake_hash, is_dialer=True))
                proof = await socket.receive()
            finally:
                await socket.close()
        return proof == compute_dial_back_proof(secret, socket.handshake_hash, is_dialer=False)

    async def _compare_address(self, url: str, address: address_policy.IpAddress) -> DialBackOutcome | None:
        """Return None if *url* leads to the requester's *address*, and otherwise the outcome to report."""
        host, _ = address_policy.parse_strict_url(url)
        host_ip = address_policy.parse_ip(host)
        if host_ip == address:
            return None
        if address_policy.classify_ip(address) is not address_policy.AddressKind.PUBLIC:
            # The requester is on our own network, or a reverse proxy hides its address.
            return DialBackOutcome.DECLINED
        targets = [host_ip] if host_ip else [address_policy.parse_ip(text) for text in await self._lookup(host)]
        if address in targets:
            return None
        is_comparable = any(target is not None and target.version == address.version for target in targets)
        return DialBackOutcome.OTHER_ADDRESS if is_comparable else DialBackOutcome.DECLINED

    def _acquire_quota(self, member_id: bytes) -> bool:
        now_ms = self._context.env.monotonic_ms()
        served_ms = self._served_ms.setdefault(member_id, deque(maxlen=MAX_DIAL_BACKS_PER_MINUTE))
        if len(served_ms) == MAX_DIAL_BACKS_PER_MINUTE and now_ms - served_ms[0] < 60_000:
            return False
        served_ms.append(now_ms)
        return True
