"""Keeps a port open on the router, with the first of PCP, NAT-PMP and UPnP that works."""

from __future__ import annotations

import asyncio
import hashlib
import logging
from collections.abc import Callable, Sequence
from contextlib import suppress

from msgspec import Struct

from coopnode.common.environment import Environment
from coopnode.common.i18n import Message
from coopnode.node.p2p.address_policy import AddressKind, AddressNotAllowedError, classify_ip, parse_strict_url
from coopnode.node.p2p.reachability.gateway import (
    GatewayClient,
    GatewayRoute,
    PortMappingError,
    UnsupportedProtocolError,
    find_gateway_route,
)
from coopnode.node.p2p.reachability.pcp import NONCE_BYTES, NatPmpClient, PcpClient
from coopnode.node.p2p.reachability.router import POLL_INTERVAL_S, PortMapping
from coopnode.node.p2p.reachability.upnp import UpnpClient
from coopnode.node.state.context import NodeContext

log = logging.getLogger(__name__)
LEASE_S = 3_600
"""Also how long the port stays open after a crash."""
MIN_INTERVAL_S = 4.0
"""RFC 6887 section 11.2.1 forbids more frequent renewals."""
MAX_OUTAGE_RETRY_S = 15.0
"""The longest back-off while the router is silent, as it is during a restart."""
MAX_REFUSAL_RETRY_S = 300.0
REMOVE_TIMEOUT_S = 3.0


class _Lease(Struct, frozen=True):
    """A mapping, the client that holds it and the monotonic time at which half of it has passed."""

    route: GatewayRoute
    client: GatewayClient
    mapping: PortMapping
    renew_ms: int


class PortMapper:
    """Maintains a mapping to the local TCP *port*. *nonce* identifies it to a PCP router.

    With *required_port*, only that external port is accepted.
    """

    def __init__(
        self,
        port: int,
        nonce: bytes,
        env: Environment,
        find_route: Callable[[], GatewayRoute | None] = find_gateway_route,
        *,
        required_port: int | None = None,
    ) -> None:
        self._required_port = required_port
        self._find_route = find_route
        self._port = port
        self._nonce = nonce
        self._env = env
        self._lease: _Lease | None = None
        """The latest lease. It outlasts failures, because the router may still have it."""
        self._retry_s = MIN_INTERVAL_S
        self.problem: Message | None = None
        """Why there is no mapping."""

    @property
    def mapping(self) -> PortMapping | None:
        """The current mapping."""
        return self._lease.mapping if self._lease is not None and self.problem is None else None

    async def refresh(self) -> float:
        """Create, check or renew the mapping, and return the seconds until the next call. Failures set `problem`."""
        previous = self.mapping
        try:
            self._lease = await self._obtain_lease(self._find_route())
        except UnsupportedProtocolError:
            problem = Message(
                "The router does not answer requests to open a port. Turn on UPnP or NAT-PMP in its settings, or "
                "forward port {port} to this machine by hand and set host = \"0.0.0.0\" and 'public_url'.",
                port=self._port,
            )
            return self._back_off(problem, MAX_OUTAGE_RETRY_S)
        except PortMappingError as error:
            # A router that has worked before also refuses while it is reconnecting.
            return self._back_off(error.message, MAX_OUTAGE_RETRY_S if self._lease else MAX_REFUSAL_RETRY_S)
        self.problem = None
        self._retry_s = MIN_INTERVAL_S
        mapping = self._lease.mapping
        if previous is None or previous.url != mapping.url:
            address = mapping.external_address
            port = mapping.external_port
            log.info("The router forwards %s:%d to this node (%s)", address, port, mapping.protocol)
        return max(MIN_INTERVAL_S, min(POLL_INTERVAL_S, (self._lease.renew_ms - self._env.monotonic_ms()) / 1000))

    async def close(self) -> None:
        """Remove the mapping. If the router does not answer, it ends with its lease."""
        lease = self._lease
        self._lease = None
        if lease is not None:
            await _remove_mapping(lease.client, lease.mapping)

    def _back_off(self, problem: Message, max_delay_s: float) -> float:
        if problem != self.problem:
            log.warning("%s", problem)
        self.problem = problem
        delay_s = min(self._retry_s, max_delay_s)
        self._retry_s = 2 * delay_s
        return delay_s

    async def _obtain_lease(self, route: GatewayRoute | None) -> _Lease:
        if route is None:
            raise UnsupportedProtocolError
        lease = self._lease
        if lease is not None and lease.route == route and self.problem is None:
            with suppress(PortMappingError, UnsupportedProtocolError):
                if self._env.monotonic_ms() < lease.renew_ms and await lease.client.has_mapping(lease.mapping):
                    return lease
                return await self._request_lease(route, [lease.client])
        clients = (
            PcpClient(route, self._port, self._nonce),
            NatPmpClient(route, self._port),
            UpnpClient(route, self._port),
        )
        return await self._request_lease(route, clients)

    async def _request_lease(self, route: GatewayRoute, clients: Sequence[GatewayClient]) -> _Lease:
        # Asking for the same external port again keeps the URL stable.
        external_port = (
            (self._required_port or self._port) if self._lease is None else self._lease.mapping.external_port
        )
        failure: Exception = UnsupportedProtocolError()
        for client in clients:
            try:
                mapping = await client.add_mapping(external_port, LEASE_S)
            except UnsupportedProtocolError:
                continue
            except PortMappingError as error:
                failure = error
                continue
            if problem := _find_problem(mapping, self._required_port):
                await _remove_mapping(client, mapping)
                raise PortMappingError(problem)
            return _Lease(route, client, mapping, self._env.monotonic_ms() + min(mapping.lease_s, LEASE_S) * 1000 // 2)
        raise failure


def create_mapper(context: NodeContext, port: int, required_port: int | None) -> PortMapper:
    """Return a mapper with this node's PCP nonce. That survives a crash, so the next run can take over the mappings."""
    nonce = hashlib.sha256(b"coopnode/pcp-nonce" + context.keys.signing_seed).digest()[:NONCE_BYTES]
    return PortMapper(port, nonce, context.env, required_port=required_port)


def _find_problem(mapping: PortMapping, required_port: int | None) -> Message | None:
    """Return why other members could not use a mapping, if there is a reason."""
    kind = classify_ip(mapping.external_address)
    if kind in (AddressKind.PRIVATE, AddressKind.CARRIER_NAT):
        return Message(
            "The router's own address, {address}, is not public: it is behind another router or the provider's NAT. "
            "This node needs a relay, unless the provider can give you a public address.",
            address=mapping.external_address,
        )
    if required_port not in (None, mapping.external_port):
        return Message(
            "The router does not give port {port} to this node. Forward it to this machine in the router's settings.",
            port=required_port,
        )
    with suppress(AddressNotAllowedError):
        parse_strict_url(mapping.url)
        if kind is AddressKind.PUBLIC and mapping.lease_s:
            return None
    return Message("The router offered {url}, which cannot be used. Check its Internet connection.", url=mapping.url)


async def _remove_mapping(client: GatewayClient, mapping: PortMapping) -> None:
    try:
        async with asyncio.timeout(REMOVE_TIMEOUT_S):
            await client.remove_mapping(mapping)
    except (PortMappingError, UnsupportedProtocolError, TimeoutError) as error:
        log.info("Could not remove the port mapping for %s: %r", mapping.url, error)
