"""Peer discovery on the local network with mDNS/DNS-SD (zeroconf).

Anyone on the local network can announce any address for any member, so discovered addresses are only hints. If
multicast is unavailable, the node logs that once and uses its other address sources.
"""

from __future__ import annotations

import asyncio
import logging
import socket
from collections.abc import Callable
from urllib.parse import urlsplit

import ifaddr
from zeroconf import InterfaceChoice, IPVersion, ServiceStateChange, Zeroconf
from zeroconf.asyncio import AsyncServiceBrowser, AsyncServiceInfo, AsyncZeroconf

from coopnode.node.p2p.address_policy import AddressNotAllowedError, AddressPolicy
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction

log = logging.getLogger(__name__)

SERVICE_TYPE = "_coopnode._tcp.local."
RESOLVE_TIMEOUT_MS = 3_000
MAX_HINTS_PER_MEMBER = 8
"""Unconfirmed addresses kept for one member. All IDs that are not on the roster count as one member."""


class MdnsDiscovery:
    """Advertises this node and browses for other nodes of the same co-op."""

    def __init__(self, coop_id: bytes, member_id: bytes, url: str, on_discovered: Callable[[str, bytes], None]) -> None:
        self._coop_prefix = coop_id.hex()[:16]
        self._member_hex = member_id.hex()
        self._url = url
        self._on_discovered = on_discovered
        self._zeroconf: AsyncZeroconf | None = None
        self._browser: AsyncServiceBrowser | None = None
        self._tasks: set[asyncio.Task[None]] = set()

    async def start(self) -> bool:
        """Start advertising and browsing; return whether mDNS is available."""
        parts = urlsplit(self._url)
        if parts.hostname is None or parts.port is None:
            return False
        try:
            addresses = _get_advertised_addresses(parts.hostname)
            # A node that listens only on loopback is advertised only there.
            interfaces = [parts.hostname] if parts.hostname.startswith("127.") else InterfaceChoice.Default
            self._zeroconf = AsyncZeroconf(interfaces=interfaces, ip_version=IPVersion.V4Only)
            info = AsyncServiceInfo(
                SERVICE_TYPE,
                f"{self._member_hex[:12]}-{self._coop_prefix[:8]}.{SERVICE_TYPE}",
                addresses=addresses,
                port=parts.port,
                properties={"coop": self._coop_prefix, "member": self._member_hex},
                server=f"{self._member_hex[:12]}.local.",
            )
            await self._zeroconf.async_register_service(info, allow_name_change=True)
            self._browser = AsyncServiceBrowser(self._zeroconf.zeroconf, SERVICE_TYPE, handlers=[self._on_change])
        except Exception as error:  # the network stack can fail in many platform-specific ways
            log.info("mDNS discovery is unavailable: %s", error)
            await self.stop()
            return False
        return True

    async def stop(self) -> None:
        """Withdraw the advertisement and stop browsing."""
        for task in list(self._tasks):
            task.cancel()
        if self._browser is not None:
            await self._browser.async_cancel()
        if self._zeroconf is not None:
            await self._zeroconf.async_unregister_all_services()
            await self._zeroconf.async_close()
        self._browser = self._zeroconf = None

    def _on_change(self, zeroconf: Zeroconf, service_type: str, name: str, state_change: ServiceStateChange) -> None:
        if state_change is ServiceStateChange.Removed or self._member_hex[:12] in name:
            return
        task = asyncio.ensure_future(self._resolve_service(zeroconf, service_type, name))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _resolve_service(self, zeroconf: Zeroconf, service_type: str, name: str) -> None:
        info = AsyncServiceInfo(service_type, name)
        if not await info.async_request(zeroconf, RESOLVE_TIMEOUT_MS):
            return
        member_id = parse_advertised_member(info.decoded_properties, self._coop_prefix)
        if member_id is None or info.port is None:
            return
        for address in info.parsed_addresses(IPVersion.V4Only):
            self._on_discovered(f"http://{address}:{info.port}", member_id)


def _get_advertised_addresses(host: str) -> list[bytes]:
    """Return the IPv4 address of *host*, or all non-loopback addresses if it is the wildcard."""
    if host != "0.0.0.0":  # noqa: S104  # a comparison, not a bind
        return [socket.inet_aton(socket.gethostbyname(host))]
    addresses = [str(ip.ip) for adapter in ifaddr.get_adapters() for ip in adapter.ips if ip.is_IPv4]
    return [socket.inet_aton(address) for address in addresses if not address.startswith("127.")]


def parse_advertised_member(properties: dict[str, str | None], coop_prefix: str) -> bytes | None:
    """Return the member ID that an advertisement claims, or None if malformed or for another co-op."""
    member = properties.get("member") or ""
    try:
        member_id = bytes.fromhex(member)
    except ValueError:
        return None
    return member_id if properties.get("coop") == coop_prefix and len(member_id) == 20 else None


def save_hint(tx: Transaction, context: NodeContext, policy: AddressPolicy, url: str, member_id: bytes) -> None:
    """Store an announced address if *policy* allows it. It can replace other hints, but no other address."""
    try:
        policy.check_url(url)
    except AddressNotAllowedError as error:
        # Storing it would subject a member's public URL to the policy for mDNS, which forbids dialing it.
        log.debug("Ignoring %s from mDNS: %s", url, error)
        return
    addresses = tx.peers.list_addresses()
    if any(address.url == url and not address.is_hint for address in addresses):
        return
    members = set(context.require_state().current)
    rivals = [
        address.url
        for address in addresses
        if address.is_hint
        and address.url != url
        and (address.member_id == member_id if member_id in members else address.member_id not in members)
    ]
    for evicted_url in rivals[MAX_HINTS_PER_MEMBER - 1 :]:
        tx.peers.delete_address(evicted_url)
    tx.peers.add_address(url, member_id, "zeroconf")
