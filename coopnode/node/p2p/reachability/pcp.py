"""Clients for the Port Control Protocol (RFC 6887) and its predecessor NAT-PMP (RFC 6886).

Both renew the mapping whenever they are asked about it. That costs no more than reading the router's epoch, and it also
repairs a mapping that was lost without a restart.
"""

from __future__ import annotations

import struct
from ipaddress import IPv4Address, IPv6Address
from socket import IPPROTO_TCP

from coopnode.node.p2p.reachability.gateway import (
    GatewayRoute,
    UnsupportedProtocolError,
    exchange_datagram,
    make_refusal_error,
)
from coopnode.node.p2p.reachability.router import PortMapping
from coopnode.node.p2p.reachability.status import MappingProtocol

SERVER_PORT = 5351
NONCE_BYTES = 12
_RESPONSE_BIT = 0x80
_UNSUPPORTED_VERSION = 1
"""The same result code in both protocols."""
_IPV4_MAPPED_PREFIX = bytes(10) + b"\xff\xff"

_PCP_VERSION = 2
_PCP_MAP = 1
# RFC 6887 sections 7.1 and 11.1: version, opcode, lifetime, client address; nonce, protocol, ports, external address.
_PCP_REQUEST = struct.Struct("!BB2xI16s12sB3xHH16s")
# Sections 7.2 and 11.1: lifetime; nonce, protocol, ports, external address.
_PCP_RESPONSE = struct.Struct("!4xI16x12sB3xHH16s")

_PMP_VERSION = 0
_PMP_GET_ADDRESS = 0
_PMP_MAP_TCP = 2
# RFC 6886 section 3.3: version, opcode, internal port, external port, lifetime.
_PMP_MAP_REQUEST = struct.Struct("!BB2xHHI")
_PMP_MAP_RESPONSE = struct.Struct("!8xHHI")
_PMP_ADDRESS_RESPONSE = struct.Struct("!8x4s")


class PcpClient:
    """Maps *port* by PCP. The router accepts changes to a mapping only with the *nonce* that created it."""

    def __init__(self, route: GatewayRoute, port: int, nonce: bytes) -> None:
        self._route = route
        self._port = port
        self._nonce = nonce

    async def add_mapping(self, external_port: int, lease_s: int) -> PortMapping:
        """Create or renew the mapping."""
        client_address = _IPV4_MAPPED_PREFIX + self._route.local_address.packed
        any_address = _IPV4_MAPPED_PREFIX + bytes(4)
        header = (_PCP_VERSION, _PCP_MAP, lease_s, client_address)
        request = _PCP_REQUEST.pack(*header, self._nonce, IPPROTO_TCP, self._port, external_port, any_address)
        return await exchange_datagram(self._route, (str(self._route.gateway), SERVER_PORT), request, self._parse)

    async def has_mapping(self, mapping: PortMapping) -> bool:
        """Return False, so that the mapping is renewed."""
        return False

    async def remove_mapping(self, mapping: PortMapping) -> None:
        """Delete the mapping (RFC 6887 section 15)."""
        await self.add_mapping(0, 0)

    def _parse(self, data: bytes) -> PortMapping | None:
        if len(data) < 4 or not data[1] & _RESPONSE_BIT:
            return None
        if data[3] == _UNSUPPORTED_VERSION:  # section 9: this is how a NAT-PMP router answers
            raise UnsupportedProtocolError
        if data[:2] != bytes((_PCP_VERSION, _PCP_MAP | _RESPONSE_BIT)) or len(data) < _PCP_RESPONSE.size:
            return None
        lease_s, nonce, protocol, port, external_port, address = _PCP_RESPONSE.unpack_from(data)
        if (nonce, protocol, port) != (self._nonce, IPPROTO_TCP, self._port):
            return None
        if data[3]:
            raise make_refusal_error(MappingProtocol.PCP, data[3])
        external_address = IPv6Address(address).ipv4_mapped or IPv4Address(0)
        return PortMapping(MappingProtocol.PCP, external_address, external_port, lease_s)


class NatPmpClient:
    """Maps *port* by NAT-PMP."""

    def __init__(self, route: GatewayRoute, port: int) -> None:
        self._route = route
        self._port = port

    async def add_mapping(self, external_port: int, lease_s: int) -> PortMapping:
        """Create or renew the mapping."""
        response = await self._exchange(bytes((_PMP_VERSION, _PMP_GET_ADDRESS)), _PMP_ADDRESS_RESPONSE.size)
        (address,) = _PMP_ADDRESS_RESPONSE.unpack_from(response)
        return PortMapping(MappingProtocol.NAT_PMP, IPv4Address(address), *await self._map(external_port, lease_s))

    async def has_mapping(self, mapping: PortMapping) -> bool:
        """Return False, so that the mapping is renewed."""
        return False

    async def remove_mapping(self, mapping: PortMapping) -> None:
        """Delete the mapping (RFC 6886 section 3.4)."""
        await self._map(0, 0)

    async def _map(self, external_port: int, lease_s: int) -> tuple[int, int]:
        """Return the external port and the lease that the router grants."""
        request = _PMP_MAP_REQUEST.pack(_PMP_VERSION, _PMP_MAP_TCP, self._port, external_port, lease_s)
        _, external_port, lease_s = _PMP_MAP_RESPONSE.unpack_from(await self._exchange(request, _PMP_MAP_RESPONSE.size))
        return external_port, lease_s

    async def _exchange(self, request: bytes, response_bytes: int) -> bytes:
        def parse(data: bytes) -> bytes | None:
            if len(data) < 4 or data[:2] != bytes((_PMP_VERSION, request[1] | _RESPONSE_BIT)):
                return None
            if result := int.from_bytes(data[2:4], "big"):
                raise make_refusal_error(MappingProtocol.NAT_PMP, result)
            return data if len(data) >= response_bytes else None

        return await exchange_datagram(self._route, (str(self._route.gateway), SERVER_PORT), request, parse)
