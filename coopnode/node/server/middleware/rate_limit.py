"""Per-client rate limiting with token buckets.

A client is an IPv4 address or an IPv6 /64; see `common.clients`. Localhost is never limited, which covers
the operator's scripts and a local proxy that sends no X-Forwarded-For. That header is honored only from trusted
proxies, and never inside a tunnel. Each tunnel that arrives through a circuit relay counts as a separate client.
"""

from __future__ import annotations

import re
from collections import OrderedDict
from functools import lru_cache
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address

from aiohttp import web
from msgspec import Struct

from coopnode.common.clients import CLIENT, MAX_TRACKED_CLIENTS, Party, list_parties
from coopnode.protocol.catalog.quota import TokenBucket
from coopnode.protocol.durations import MINUTE_MS

Networks = tuple[IPv4Network | IPv6Network, ...]
TRUSTED_PROXIES_KEY = web.AppKey("proxies", Networks)
"""Proxies whose X-Forwarded-For is trusted, in addition to localhost."""
IS_TUNNEL_KEY = web.AppKey("is_tunnel", bool)
"""Set on the application behind the HTTP tunnel, where no proxy can have added a header."""
RELAY_CLIENT_PREFIX = "relay:"
"""Followed by the tunnel's handshake hash, this stands in for the unknown address of a relayed client."""
MAX_ADDRESS_CHARS = 64
"""Longer values are not IP addresses and would only fill the caches."""
_ADDRESS_WITH_PORT = re.compile(r"(?:([0-9.]+)|\[(.+)\]):[0-9]+")
"""IIS and Azure's gateway add the client's port."""
MAX_FAST_REJECTIONS = 10
"""Rejections sent immediately. Further ones are delayed until the client backs off."""
REJECTION_DELAY_S = 1.0


class RateLimitStatus(Struct, frozen=True):
    """A client's remaining request quota."""

    per_minute: int
    remaining: int
    reset_ms: int
    """Time until the bucket is full again."""
    wait_ms: int
    """Time until this request would be allowed; 0 if it is allowed now."""
    is_persistent: bool = False
    """Whether the client keeps sending requests despite repeated rejections."""

    def to_headers(self) -> dict[str, str]:
        """Return the RateLimit headers (draft-ietf-httpapi-ratelimit-headers)."""
        headers = {
            "RateLimit-Policy": f'"caller";q={self.per_minute};w={_ceil_seconds(MINUTE_MS)}',
            "RateLimit": f'"caller";r={self.remaining};t={_ceil_seconds(self.reset_ms)}',
        }
        return headers | {"Retry-After": str(_ceil_seconds(self.wait_ms))} if self.wait_ms else headers


class ClientRateLimiter:
    """One token bucket per client, and a larger one for each network around it.

    Beyond *max_clients* buckets, the least recently used one is dropped.
    """

    def __init__(self, per_minute: int, max_clients: int = MAX_TRACKED_CLIENTS) -> None:
        self._per_minute = per_minute
        self._max_clients = max_clients
        self._buckets: OrderedDict[tuple[str, str], TokenBucket] = OrderedDict()
        self._rejections: dict[tuple[str, str], int] = {}

    def acquire(self, client: str, now_ms: int, scope: str = "") -> RateLimitStatus:
        """Count one request and return the client's remaining quota. Each *scope* has its own buckets.

        `now_ms` must come from a monotonic clock.
        """
        parties = list_parties(client) or (Party(client, CLIENT),)
        buckets = [self._get_bucket(party, scope, now_ms) for party in parties]
        wait_ms = max(bucket.get_wait_ms(now_ms, 1) for bucket in buckets)
        if not wait_ms:  # a rejected request must cost the client's neighbors nothing
            for bucket in buckets:
                bucket.force_consume(now_ms, 1)
        reset_ms = buckets[-1].get_wait_ms(now_ms, self._per_minute)
        remaining = 0 if wait_ms else max(0, self._per_minute - -(-reset_ms * self._per_minute // MINUTE_MS))
        key = client, scope
        if wait_ms:
            self._rejections[key] = self._rejections.get(key, 0) + 1
        elif 2 * remaining >= self._per_minute:
            self._rejections.pop(key, None)
        return RateLimitStatus(
            self._per_minute, remaining, reset_ms, wait_ms, self._rejections.get(key, 0) > MAX_FAST_REJECTIONS
        )

    def _get_bucket(self, party: Party, scope: str, now_ms: int) -> TokenBucket:
        key = (party.name, scope)
        rate = party.level.client_count * self._per_minute
        bucket = self._buckets.pop(key, None) or TokenBucket(rate, rate, now_ms)
        self._buckets[key] = bucket  # reinsert as most recently used
        if len(self._buckets) > self._max_clients:
            self._rejections.pop(self._buckets.popitem(last=False)[0], None)
        return bucket


def get_client_key(request: web.Request) -> str | None:
    """Return the request's rate limit key, or None for localhost."""
    return address_to_client_key(get_client_address(request))


def get_client_address(request: web.Request) -> str:
    """Return the client's IP address, taking trusted proxies into account."""
    if request.app.get(IS_TUNNEL_KEY):
        return request.remote or ""
    return resolve_forwarded_for(
        request.remote or "", request.headers.getall("X-Forwarded-For", []), request.app.get(TRUSTED_PROXIES_KEY, ())
    )


def resolve_forwarded_for(address: str, header_values: list[str], proxies: Networks) -> str:
    """Return the real client address of a connection from `address`, given its X-Forwarded-For values.

    Each proxy appends the address it received the request from, so the list is read from the right for as long as the
    current hop is a trusted proxy.
    """
    hops = [hop for value in header_values for hop in value.split(",")]
    while hops and is_trusted_proxy(address, proxies):
        address = hops.pop().strip()[:MAX_ADDRESS_CHARS]
        if with_port := _ADDRESS_WITH_PORT.fullmatch(address):
            address = with_port[1] or with_port[2]
    return address


@lru_cache(MAX_TRACKED_CLIENTS)  # called several times per request, and parsing an address dominates the cost
def is_trusted_proxy(text: str, proxies: Networks) -> bool:
    """Return whether the address is localhost or a trusted proxy."""
    address = parse_client_address(text)
    return address is not None and (address.is_loopback or any(address in subnet for subnet in proxies))


def detect_untrusted_proxy(request: web.Request) -> str:
    """Return the address of a proxy on the local network that is not in `trusted_proxies`, or ""."""
    if "X-Forwarded-For" not in request.headers:
        return ""
    address = parse_client_address(request.remote or "")
    if address is None or not is_private_address(str(address)):
        return ""
    return "" if is_trusted_proxy(str(address), request.app.get(TRUSTED_PROXIES_KEY, ())) else str(address)


def is_private_address(text: str) -> bool:
    """Return whether the address is private, and so may be a proxy in front of all buyers."""
    address = parse_client_address(text)
    return address is not None and address.is_private


@lru_cache(MAX_TRACKED_CLIENTS)
def address_to_client_key(text: str) -> str | None:
    """Return the rate limit key for an IP address or relayed tunnel, or None for localhost and invalid addresses."""
    if text.startswith(RELAY_CLIENT_PREFIX):
        return text
    address = parse_client_address(text)
    if address is None or address.is_loopback:
        return None
    return address.exploded[:19] if isinstance(address, IPv6Address) else str(address)


@lru_cache(MAX_TRACKED_CLIENTS)
def parse_client_address(text: str) -> IPv4Address | IPv6Address | None:
    """Parse an IP address without its zone or its IPv4 mapping, or return None."""
    try:
        address = ip_address(text.partition("%")[0])
    except ValueError:
        return None
    return (address.ipv4_mapped or address) if isinstance(address, IPv6Address) else address


def _ceil_seconds(milliseconds: int) -> int:
    return -(-milliseconds // 1000)
