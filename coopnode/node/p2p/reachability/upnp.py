"""Port mapping by UPnP Internet Gateway Device, versions 1 and 2.

The search (SSDP) is done here, so that the `upnp` extra is needed, and imported, only if the router answers it. Only
the default gateway is ever contacted, whatever URLs its replies contain.
"""

from __future__ import annotations

import asyncio
import logging
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from ipaddress import IPv4Address
from typing import TYPE_CHECKING, Any

from coopnode.common.i18n import Message
from coopnode.node.p2p.address_policy import AddressKind, AddressPolicy, open_client
from coopnode.node.p2p.reachability.gateway import GatewayRoute, PortMappingError, exchange_datagram, make_refusal_error
from coopnode.node.p2p.reachability.router import PortMapping
from coopnode.node.p2p.reachability.status import MappingProtocol

if TYPE_CHECKING:
    from async_upnp_client.client import UpnpService
    from async_upnp_client.const import HttpRequest, HttpResponse

log = logging.getLogger(__name__)
SSDP_ADDRESS = ("239.255.255.250", 1900)
REQUEST_TIMEOUT_S = 10.0
MAX_RESPONSE_BYTES = 256 * 1024
MAX_PORT_ATTEMPTS = 8
# UPnP Device Architecture 2.0 section 1.3.2. Devices of version 2 also answer a search for version 1.
_SEARCH_REQUEST = (
    b'M-SEARCH * HTTP/1.1\r\nHOST: 239.255.255.250:1900\r\nMAN: "ssdp:discover"\r\nMX: 1\r\n'
    b"ST: urn:schemas-upnp-org:device:InternetGatewayDevice:1\r\n\r\n"
)
_LOCATION = re.compile(rb"^location:[ \t]*(http://[!-~]+)", re.IGNORECASE | re.MULTILINE)
_CONNECTION_SERVICE = re.compile(r"urn:schemas-upnp-org:service:WAN(IP|PPP)Connection:")
# Error codes of the WANIPConnection service.
_PORT_IN_USE = 718
_ONLY_PERMANENT_LEASES = 725


class UpnpClient:
    """Maps *port* by UPnP."""

    def __init__(self, route: GatewayRoute, port: int) -> None:
        self._route = route
        self._port = port
        self._service: UpnpService | None = None

    async def add_mapping(self, external_port: int, lease_s: int) -> PortMapping:
        """Create or renew the mapping. If another machine has the external port, the following ones are tried."""
        service = self._service = self._service or await self._find_service()
        async with _translate_errors():
            address = await _get_external_address(service)
            external_port = await self._add_port(service, external_port, lease_s)
        return PortMapping(MappingProtocol.UPNP, address, external_port, lease_s)

    async def has_mapping(self, mapping: PortMapping) -> bool:
        """Return whether the router still has the same address and the mapping. Many routers log every renewal."""
        assert self._service is not None
        try:
            async with _translate_errors():
                entry = await self._service.async_call_action(
                    "GetSpecificPortMappingEntry", **_identify_mapping(mapping.external_port)
                )
                is_ours = entry["NewInternalClient"] == str(self._route.local_address)
                return is_ours and await _get_external_address(self._service) == mapping.external_address
        except PortMappingError:
            return False

    async def remove_mapping(self, mapping: PortMapping) -> None:
        """Delete the mapping."""
        assert self._service is not None
        async with _translate_errors():
            await self._service.async_call_action("DeletePortMapping", **_identify_mapping(mapping.external_port))

    async def _add_port(self, service: UpnpService, external_port: int, lease_s: int) -> int:
        from async_upnp_client.exceptions import UpnpActionError

        for _ in range(MAX_PORT_ATTEMPTS):
            try:
                await service.async_call_action(
                    "AddPortMapping",
                    **_identify_mapping(external_port),
                    NewInternalPort=self._port,
                    NewInternalClient=str(self._route.local_address),
                    NewEnabled=True,
                    NewPortMappingDescription="coopnode",
                    NewLeaseDuration=lease_s,
                )
            except UpnpActionError as error:
                if error.error_code == _ONLY_PERMANENT_LEASES:
                    lease_s = 0
                elif error.error_code == _PORT_IN_USE:
                    external_port += 1
                else:
                    raise
            else:
                return external_port
        raise make_refusal_error(MappingProtocol.UPNP, _PORT_IN_USE)

    async def _find_service(self) -> UpnpService:
        """Return the router's service for its Internet connection."""
        location = await exchange_datagram(self._route, SSDP_ADDRESS, _SEARCH_REQUEST, _LOCATION.search)
        try:
            from async_upnp_client.client_factory import UpnpFactory
        except ImportError as error:
            raise PortMappingError(
                Message(
                    "The router opens ports only by UPnP, which needs an extra: pip install -r requirements/upnp.lock"
                )
            ) from error
        requester: Any = GatewayRequester(self._route.gateway)  # the base class is in the optional library
        async with _translate_errors():
            device = await UpnpFactory(requester, non_strict=True).async_create_device(location[1].decode())
            services = [service for service in device.all_services if _CONNECTION_SERVICE.match(service.service_type)]
            # DSL routers list an IP and a PPP connection, of which only one is up.
            for service in services[:-1]:
                status = await service.async_call_action("GetStatusInfo")
                if status["NewConnectionStatus"] == "Connected":
                    return service
            return services[-1]


class GatewayRequester:
    """The HTTP transport for the UPnP library. It connects only to *gateway* and limits the size of responses."""

    def __init__(self, gateway: IPv4Address) -> None:
        self._policy = AddressPolicy(frozenset(AddressKind), strict=False, only_ip=gateway)

    async def async_http_request(self, request: HttpRequest) -> HttpResponse:
        """Send a request. Raises AddressNotAllowedError, aiohttp.ClientError or ValueError."""
        from async_upnp_client.const import HttpResponse

        async with (
            open_client(self._policy) as client,
            client.request(request.method, request.url, headers=request.headers, data=request.body) as response,
        ):
            body = bytearray()
            async for chunk in response.content.iter_any():
                body += chunk
                if len(body) > MAX_RESPONSE_BYTES:
                    raise ValueError("the response is too large")
            return HttpResponse(response.status, response.headers, body.decode(errors="replace"))


async def _get_external_address(service: UpnpService) -> IPv4Address:
    result = await service.async_call_action("GetExternalIPAddress")
    return IPv4Address(result["NewExternalIPAddress"] or 0)  # empty while the router is offline


def _identify_mapping(external_port: int) -> dict[str, Any]:
    return {"NewRemoteHost": "", "NewExternalPort": external_port, "NewProtocol": "TCP"}


@asynccontextmanager
async def _translate_errors() -> AsyncIterator[None]:
    """Limit the time for an exchange with the router, and raise every failure as a PortMappingError."""
    from async_upnp_client.exceptions import UpnpActionError

    try:
        async with asyncio.timeout(REQUEST_TIMEOUT_S):
            yield
    except PortMappingError:
        raise
    except UpnpActionError as error:
        raise make_refusal_error(MappingProtocol.UPNP, error.error_code) from error
    except Exception as error:  # malformed documents make the library raise errors of many types
        log.debug("UPnP request failed: %r", error)
        raise PortMappingError(
            Message("The router's UPnP service does not work. Restart the router, or forward the port by hand.")
        ) from error
