"""The default gateway (the router), and what the clients of its port mapping protocols have in common."""

from __future__ import annotations

import asyncio
import socket
import struct
from collections.abc import Callable
from contextlib import suppress
from ipaddress import IPv4Address
from pathlib import Path
from typing import Protocol, TypeVar

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.node.p2p.reachability.router import PortMapping, get_source_address
from coopnode.node.p2p.reachability.status import MappingProtocol

T = TypeVar("T")
ROUTE_TABLE = Path("/proc/self/net/route")
"""Unlike /proc/net, this path is visible under systemd's ProcSubset=pid."""
RETRANSMIT_TIMEOUTS_S = (0.25, 0.5, 1.25)
"""The first steps of RFC 6886 section 3.1. The caller retries later instead of waiting the full two minutes."""
MAX_DATAGRAM_BYTES = 2_048


class PortMappingError(Exception):
    """The router did not provide a usable mapping. `message` tells the operator why."""

    def __init__(self, message: Message) -> None:
        super().__init__(str(message))
        self.message = message


class UnsupportedProtocolError(Exception):
    """The router does not answer in this protocol."""


class GatewayRoute(Struct, frozen=True):
    """The IPv4 route from this machine to the Internet."""

    gateway: IPv4Address
    local_address: IPv4Address


class GatewayClient(Protocol):
    """Maps one local TCP port with one protocol. Methods raise PortMappingError or UnsupportedProtocolError."""

    async def add_mapping(self, external_port: int, lease_s: int) -> PortMapping:
        """Create or renew the mapping. The router may choose another port and lease."""

    async def has_mapping(self, mapping: PortMapping) -> bool:
        """Return True if the router is known to still have *mapping*. False makes the caller renew it."""

    async def remove_mapping(self, mapping: PortMapping) -> None:
        """Delete the mapping."""


def find_gateway_route() -> GatewayRoute | None:
    """Return the default IPv4 route, or None if there is none."""
    local_address = get_source_address(socket.AF_INET)
    if not isinstance(local_address, IPv4Address):
        return None
    try:
        gateway = parse_default_gateway(ROUTE_TABLE.read_text("ascii", "replace"))
    except OSError:  # not Linux: assume the first address of the /24 network, which most home routers use
        gateway = IPv4Address(int(local_address) & ~0xFF | 1)
    return None if gateway is None else GatewayRoute(gateway, local_address)


def parse_default_gateway(route_table: str) -> IPv4Address | None:
    """Return the gateway of the default route with the lowest metric in the text of /proc/net/route."""
    rows = (line.split() for line in route_table.splitlines()[1:])
    routes = [
        (int(metric), int(gateway, 16))
        for _, _, gateway, _, _, _, metric, mask, *_ in rows
        if int(mask, 16) == 0 and int(gateway, 16) != 0
    ]
    return IPv4Address(struct.pack("=I", min(routes)[1])) if routes else None


async def exchange_datagram(
    route: GatewayRoute, destination: tuple[str, int], request: bytes, parse: Callable[[bytes], T | None]
) -> T:
    """Send a UDP request, with retransmissions, and return the gateway's first reply that *parse* accepts.

    Datagrams from other hosts are ignored. Raises UnsupportedProtocolError if there is no such reply.
    """
    loop = asyncio.get_running_loop()
    with suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.setblocking(False)  # positional only
        sock.bind((str(route.local_address), 0))
        sock.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, route.local_address.packed)
        for timeout_s in RETRANSMIT_TIMEOUTS_S:
            await loop.sock_sendto(sock, request, destination)
            with suppress(TimeoutError):
                async with asyncio.timeout(timeout_s):
                    while True:
                        data, (sender, _) = await loop.sock_recvfrom(sock, MAX_DATAGRAM_BYTES)
                        if sender == str(route.gateway) and (reply := parse(data)) is not None:
                            return reply
                        await asyncio.sleep(0)  # receiving does not yield while datagrams keep coming
    raise UnsupportedProtocolError


def make_refusal_error(protocol: MappingProtocol, code: object) -> PortMappingError:
    """Return the error for a request that the router rejected with the result *code*."""
    return PortMappingError(
        Message(
            "The router refused to open a port ({protocol} error {code}). Allow port forwarding for this machine in "
            "the router's settings.",
            protocol=protocol.value,
            code=code,
        )
    )
