"""Outbound address policy (SSRF protection) and an HTTP client that enforces it.

A supplied address must not be able to direct this node to a host that only this node can reach. What is allowed depends
on the source of the address:

- Invitations and the operator's settings: any http or https URL. Circuit URLs in invitations count as from members.
- mDNS: private, unique local and link-local addresses, and loopback if our own URL is loopback. Never public ones.
- Contact statements and anything else from members: public addresses, and addresses of the same kind as our own URL if
  that is loopback, private (RFC 1918) or unique local.

"Our own URL" is the one we advertise. If it is a loopback address (the default), loopback is allowed only while every
invitation we have used also points to loopback: a node behind a router that keeps the default URL is not a
single-machine co-op. Cloud metadata addresses are allowed for the operator only. URLs from mDNS and from members must
be in strict form: http or https, a host, port 80, 443 or at least 1024, and nothing else. A circuit URL is judged by
its relay's URL. Redirects are never followed.

To prevent DNS rebinding, names are resolved here, each address is checked, and the check is repeated when the socket is
created.
"""

from __future__ import annotations

import asyncio
import ipaddress
import os
import re
import socket
from collections.abc import Awaitable, Callable, Iterable
from concurrent.futures import Executor
from enum import StrEnum
from functools import lru_cache
from types import SimpleNamespace
from typing import NoReturn
from urllib.parse import urlsplit

import aiohttp
import ifaddr
from aiohttp.abc import AbstractResolver, ResolveResult
from msgspec import Struct

from coopnode.protocol.p2p.circuits import get_direct_url

IpAddress = ipaddress.IPv4Address | ipaddress.IPv6Address
HostLookup = Callable[[str], Awaitable[list[str]]]
"""Resolves a host name to its addresses. Raises OSError."""

LOCAL_HOST_VARIABLE = "COOPNODE_ONLY_PRIVATE_PEER"
"""Set for a tenant's process to its host's local URL, the only non-public address that it may then connect to."""
MAX_URL_LENGTH = 256
MAX_RESOLVED_ADDRESSES = 16
"""Maximum number of addresses considered per host name."""


class AddressNotAllowedError(Exception):
    """The address policy forbids connecting to this address."""


class AddressKind(StrEnum):
    """Classification of an IP address."""

    PUBLIC = "public"
    LOOPBACK = "loopback"
    PRIVATE = "private"
    UNIQUE_LOCAL = "unique local"
    LINK_LOCAL = "link-local"
    CARRIER_NAT = "carrier-grade NAT"
    METADATA = "metadata"
    MULTICAST = "multicast"
    UNSPECIFIED = "unspecified"
    RESERVED = "reserved"


class AddressSource(StrEnum):
    """Where a peer address came from, which determines how far it is trusted."""

    OPERATOR = "operator"
    MDNS = "zeroconf"
    MEMBER = "contact"


def parse_address_source(label: str) -> AddressSource:
    """Convert a stored label, such as "invitation", to an `AddressSource`. Unknown labels get the least trust."""
    return {"invitation": AddressSource.OPERATOR, "zeroconf": AddressSource.MDNS}.get(label, AddressSource.MEMBER)


# IP address classification

_METADATA_HOSTS = (
    "169.254.169.254",  # most clouds
    "169.254.170.2",  # AWS container services
    "169.254.170.23",
    "100.100.100.200",  # Alibaba
    "168.63.129.16",  # Azure: in a public range, but internal
    "192.0.0.192",  # Oracle
    "fd00:ec2::254",  # AWS
    "fd00:ec2::23",
    "fd20:ce::254",  # Google
)
METADATA_ADDRESSES = frozenset(map(ipaddress.ip_address, _METADATA_HOSTS))
# IANA special-purpose address registries, listed explicitly because the `ipaddress` properties differ between Python
# versions. The first match wins.
_RANGES: tuple[tuple[str, AddressKind], ...] = (
    ("0.0.0.0/8", AddressKind.UNSPECIFIED),
    ("10.0.0.0/8", AddressKind.PRIVATE),
    ("100.64.0.0/10", AddressKind.CARRIER_NAT),
    ("127.0.0.0/8", AddressKind.LOOPBACK),
    ("169.254.0.0/16", AddressKind.LINK_LOCAL),
    ("172.16.0.0/12", AddressKind.PRIVATE),
    ("192.0.0.0/24", AddressKind.RESERVED),
    ("192.0.2.0/24", AddressKind.RESERVED),
    ("192.88.99.0/24", AddressKind.RESERVED),
    ("192.168.0.0/16", AddressKind.PRIVATE),
    ("198.18.0.0/15", AddressKind.RESERVED),
    ("198.51.100.0/24", AddressKind.RESERVED),
    ("203.0.113.0/24", AddressKind.RESERVED),
    ("224.0.0.0/4", AddressKind.MULTICAST),
    ("240.0.0.0/4", AddressKind.RESERVED),
    ("0.0.0.0/0", AddressKind.PUBLIC),
    ("::/128", AddressKind.UNSPECIFIED),
    ("::1/128", AddressKind.LOOPBACK),
    ("fc00::/7", AddressKind.UNIQUE_LOCAL),
    ("fe80::/10", AddressKind.LINK_LOCAL),
    ("ff00::/8", AddressKind.MULTICAST),
    ("2001::/23", AddressKind.RESERVED),
    ("2001:db8::/32", AddressKind.RESERVED),
    ("3fff::/20", AddressKind.RESERVED),
    ("2000::/3", AddressKind.PUBLIC),
    ("::/0", AddressKind.RESERVED),
)
_NETWORKS = tuple((ipaddress.ip_network(written), kind) for written, kind in _RANGES)
_NAT64 = ipaddress.IPv6Network("64:ff9b::/96")


def unwrap_ip(ip: IpAddress) -> tuple[IpAddress, ...]:
    """Return the IPv4 addresses embedded in *ip* (mapped, NAT64, 6to4, Teredo), or *ip* itself."""
    if isinstance(ip, ipaddress.IPv4Address):
        return (ip,)
    if ip.ipv4_mapped is not None:
        return (ip.ipv4_mapped,)
    if ip in _NAT64:
        return (ipaddress.IPv4Address(int(ip) & 0xFFFF_FFFF),)
    if ip.sixtofour is not None:
        return (ip.sixtofour,)
    if ip.teredo is not None:
        return ip.teredo
    return (ip,)


def classify_ip(ip: IpAddress) -> AddressKind:
    """Classify *ip*, for example as public or private. If it embeds IPv4 addresses, classify those instead."""
    kinds = [_classify_unwrapped_ip(address) for address in unwrap_ip(ip)]
    return next((kind for kind in kinds if kind is not AddressKind.PUBLIC), AddressKind.PUBLIC)


def list_interface_ips() -> list[IpAddress]:
    """Return the addresses of this machine's network interfaces, IPv4 first."""
    entries = (entry.ip for adapter in ifaddr.get_adapters() for entry in adapter.ips)
    ips = (ipaddress.ip_address(entry if isinstance(entry, str) else entry[0]) for entry in entries)
    return sorted(ips, key=lambda ip: ip.version)


def find_public_ips() -> list[IpAddress]:
    """Return the public addresses of this machine's network interfaces, IPv4 first."""
    return [ip for ip in list_interface_ips() if classify_ip(ip) is AddressKind.PUBLIC]


def _classify_unwrapped_ip(ip: IpAddress) -> AddressKind:
    if isinstance(ip, ipaddress.IPv6Address):
        ip = ipaddress.IPv6Address(int(ip))  # strip the zone ID
    if ip in METADATA_ADDRESSES:
        return AddressKind.METADATA
    return next(kind for network, kind in _NETWORKS if ip.version == network.version and ip in network)


# URL parsing

# Deliberately narrow, so that URL parsers cannot disagree about a match.
_STRICT_URL = re.compile(
    r"(?P<scheme>https?)://(?:\[(?P<ipv6>[0-9A-Fa-f:.]{2,45})\]|(?P<name>[A-Za-z0-9_.-]{1,253}))(?::(?P<port>[0-9]{1,5}))?/?",
    re.ASCII,
)
_NUMERIC_LABEL = re.compile(r"[0-9]+|0[xX][0-9A-Fa-f]*", re.ASCII)


def parse_strict_url(url: str) -> tuple[str, int]:
    """Return the host and port of a URL of the form http(s)://host:port. Raises AddressNotAllowedError otherwise."""
    match = _STRICT_URL.fullmatch(url) if len(url) <= MAX_URL_LENGTH else None
    if match is None:
        raise AddressNotAllowedError("the URL must have the form http(s)://host:port")
    port = int(match["port"] or (443 if match["scheme"] == "https" else 80))
    if port not in (80, 443) and not 1024 <= port <= 65535:
        raise AddressNotAllowedError(f"port {port} is reserved for another service")
    host = match["ipv6"] or match["name"]
    if parse_ip(host) is None and (match["ipv6"] or _NUMERIC_LABEL.fullmatch(host.rstrip(".").rpartition(".")[2])):
        raise AddressNotAllowedError("the host is numeric but not a valid IP address")  # 127.1, 0x7f000001, 2130706433
    return host, port


def parse_ip(host: str) -> IpAddress | None:
    """Parse *host* as an IP address; return None for a host name."""
    try:
        return ipaddress.ip_address(host)
    except ValueError:
        return None


@lru_cache(maxsize=256)
def classify_url(url: str) -> AddressKind:
    """Classify the host of a trusted URL, such as loopback or private. Any DNS name except localhost is public."""
    try:
        host, _ = parse_strict_url(get_direct_url(url))
    except AddressNotAllowedError:
        return AddressKind.PUBLIC
    ip = parse_ip(host)
    if ip is not None:
        return classify_ip(ip)
    name = host.rstrip(".").lower()
    return AddressKind.LOOPBACK if name == "localhost" or name.endswith(".localhost") else AddressKind.PUBLIC


# Policy


class AddressPolicy(Struct, frozen=True):
    """The kinds of address that may be dialed."""

    kinds: frozenset[AddressKind]
    strict: bool = True
    """Whether URLs must be in strict form."""
    only_ip: IpAddress | None = None
    """If set, no other address is allowed."""

    def check_url(self, url: str) -> None:
        """Raise AddressNotAllowedError if the URL can be rejected without resolving it."""
        if not self.strict:
            return
        host, _ = parse_strict_url(get_direct_url(url))
        if parse_ip(host) is not None:
            self.check_ip(host)

    def check_ip(self, host: str) -> None:
        """Raise AddressNotAllowedError unless *host* is an allowed IP address."""
        ip = parse_ip(host)
        if ip is None:
            raise AddressNotAllowedError(f"{host} is not an IP address")
        kind = classify_ip(ip)
        if kind not in self.kinds:
            raise AddressNotAllowedError(f"{ip} is {kind}")
        if self.only_ip not in (None, ip):
            raise AddressNotAllowedError(f"{ip} is not {self.only_ip}")


def get_address_policy(source: AddressSource, own_url: str, invitation_urls: Iterable[str] = ()) -> AddressPolicy:
    """Return which kinds of address may be dialed if they come from *source*. *own_url* is our advertised URL."""
    if source is AddressSource.OPERATOR:
        return AddressPolicy(frozenset(AddressKind), strict=False)
    own_kind = classify_url(own_url)
    if own_kind is AddressKind.LOOPBACK and _has_remote_url(invitation_urls):
        own_kind = AddressKind.PUBLIC
    if source is AddressSource.MDNS:
        lan_kinds = {AddressKind.PRIVATE, AddressKind.UNIQUE_LOCAL, AddressKind.LINK_LOCAL}
        return AddressPolicy(frozenset(lan_kinds | ({own_kind} & {AddressKind.LOOPBACK})))
    local_kinds = {AddressKind.LOOPBACK, AddressKind.PRIVATE, AddressKind.UNIQUE_LOCAL}
    return AddressPolicy(frozenset({AddressKind.PUBLIC} | ({own_kind} & local_kinds)))


def _has_remote_url(urls: Iterable[str]) -> bool:
    return any(classify_url(url) is not AddressKind.LOOPBACK for url in urls)


def filter_advertised_urls(urls: Iterable[str], invitation_urls: Iterable[str]) -> list[str]:
    """Return which of our URLs to advertise to peers.

    Loopback URLs are omitted if our invitation came from another machine, whose node could not reach them.
    """
    has_remote_peers = _has_remote_url(invitation_urls)
    return [url for url in urls if not (has_remote_peers and classify_url(url) is AddressKind.LOOPBACK)]


# HTTP client


async def resolve_host(name: str, executor: Executor | None = None) -> list[str]:
    """Resolve a host name with the system resolver."""
    loop = asyncio.get_running_loop()
    address_infos = await loop.run_in_executor(executor, socket.getaddrinfo, name, None, 0, socket.SOCK_STREAM)
    return list(dict.fromkeys(str(sockaddr[0]) for *_, sockaddr in address_infos))


class PolicyResolver(AbstractResolver):
    """DNS resolver that returns only the addresses that a policy allows."""

    def __init__(self, policy: AddressPolicy, lookup: HostLookup = resolve_host) -> None:
        self._policy = policy
        self._lookup = lookup

    async def resolve(
        self, host: str, port: int = 0, family: socket.AddressFamily = socket.AF_UNSPEC
    ) -> list[ResolveResult]:
        """Return the allowed addresses of *host*. Raises AddressNotAllowedError or OSError if there are none."""
        results: list[ResolveResult] = []
        last_error: AddressNotAllowedError | None = None
        for address in (await self._lookup(host))[:MAX_RESOLVED_ADDRESSES]:
            try:
                self._policy.check_ip(address)
            except AddressNotAllowedError as error:
                last_error = error
                continue
            kind = socket.AF_INET6 if ":" in address else socket.AF_INET
            if family in (socket.AF_UNSPEC, kind):
                flags = socket.AI_NUMERICHOST | socket.AI_NUMERICSERV
                results.append(ResolveResult(hostname=host, host=address, port=port, family=kind, proto=0, flags=flags))
        if not results:
            raise last_error or OSError(f"{host} has no address")
        return results

    async def close(self) -> None:
        """Do nothing; the resolver holds no resources."""


def _check_tenant_destination(ip: str, port: int) -> None:
    """Keep a public host's tenant out of the host's network, even for addresses that its database marks as trusted."""
    host = urlsplit(os.environ.get(LOCAL_HOST_VARIABLE, ""))
    host_ip = (host.hostname or "").replace("localhost", "127.0.0.1")
    if host.netloc and (parse_ip(ip), port) != (parse_ip(host_ip), host.port):
        AddressPolicy(frozenset({AddressKind.PUBLIC})).check_ip(ip)


def open_client(policy: AddressPolicy, lookup: HostLookup = resolve_host) -> aiohttp.ClientSession:
    """Return an HTTP client that connects only to addresses that *policy* allows. The caller closes it."""

    def make_socket(address_info: aiohttp.AddrInfoType) -> socket.socket:
        family, kind, proto, _, sockaddr = address_info
        policy.check_ip(str(sockaddr[0]))
        _check_tenant_destination(str(sockaddr[0]), int(sockaddr[1]))
        return socket.socket(family, kind, proto)

    async def reject_redirect(
        _: aiohttp.ClientSession, __: SimpleNamespace, params: aiohttp.TraceRequestRedirectParams
    ) -> NoReturn:
        raise AddressNotAllowedError(f"{params.url} redirects to another URL")

    trace = aiohttp.TraceConfig()
    trace.on_request_redirect.append(reject_redirect)
    connector = aiohttp.TCPConnector(
        resolver=PolicyResolver(policy, lookup),
        use_dns_cache=False,
        force_close=True,
        socket_factory=make_socket,
    )
    # Never send cookies, proxy settings or credentials from the environment to other members' nodes.
    return aiohttp.ClientSession(
        connector=connector, trace_configs=[trace], trust_env=False, cookie_jar=aiohttp.DummyCookieJar()
    )
