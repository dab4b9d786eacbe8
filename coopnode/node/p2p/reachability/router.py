"""The machine's way to the Internet. `port_mapper` asks the router to forward ports."""

from __future__ import annotations

import socket
from ipaddress import IPv4Address, ip_address

from msgspec import Struct

from coopnode.node.p2p.address_policy import IpAddress
from coopnode.node.p2p.reachability.status import MappingProtocol

POLL_INTERVAL_S = 10.0
"""How often the router is checked for a restart or a new address. Not every router announces these."""
_INTERNET_ADDRESSES = {socket.AF_INET: "192.0.2.1", socket.AF_INET6: "2001:db8::1"}
"""Documentation addresses, which only a default route covers."""


class PortMapping(Struct, frozen=True):
    """A TCP port that the router claims to forward to this node. Only a dial-back shows whether it does."""

    protocol: MappingProtocol
    external_address: IPv4Address
    external_port: int
    lease_s: int

    @property
    def url(self) -> str:
        """The node's URL as seen from outside the router."""
        return f"http://{self.external_address}:{self.external_port}"


def get_source_address(family: socket.AddressFamily) -> IpAddress | None:
    """Return the address that this machine uses for the Internet, or None if it has no route. Sends nothing."""
    try:
        with socket.socket(family, socket.SOCK_DGRAM) as sock:
            sock.connect((_INTERNET_ADDRESSES[family], 9))
            return ip_address(sock.getsockname()[0])
    except OSError:
        return None
