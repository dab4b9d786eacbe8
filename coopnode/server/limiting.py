"""How much one caller may ask: a bucket for each address, and the headers that tell how full it is.

Never limits this machine itself: the owner's own programs, and a proxy that has not said for whom it asks. Never
believes a stranger who says that it asks for others. The thing to understand: a caller is a network address, of IPv6
the first half, since one household has all that is behind it.
"""

from __future__ import annotations

from collections import OrderedDict
from dataclasses import dataclass
from functools import lru_cache
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address

from aiohttp import web

from protocol.quota import MINUTE_MS, Bucket

Networks = tuple[IPv4Network | IPv6Network, ...]
PROXIES = web.AppKey("proxies", Networks)
"""Who may say for whom it asks, beside this machine; an application without it believes this machine alone."""
MOST_CALLERS = 10_000
"""Buckets that are kept; beyond them whoever has not asked for longest begins anew."""
MOST_SIGNS = 64
"""Of an address: what is longer is none, and would fill the memory."""
FREE_REFUSALS = 10
"""Refusals that come at once; who goes on asking waits for each further one until it has been quiet for a while."""
HOLD_SECONDS = 1.0


@dataclass(frozen=True, slots=True)
class Room:
    """What a caller may still ask."""

    a_minute: int
    left: int
    full_ms: int
    """Until it is all there again."""
    wait_ms: int
    """Until this request may be asked; 0: now."""
    goes_on: bool = False
    """Whether the caller has been refused often, and asks all the same."""

    def headers(self) -> dict[str, str]:
        """Return the headers that tell it (draft-ietf-httpapi-ratelimit-headers)."""
        said = {
            "RateLimit-Policy": f'"caller";q={self.a_minute};w={_seconds(MINUTE_MS)}',
            "RateLimit": f'"caller";r={self.left};t={_seconds(self.full_ms)}',
        }
        return said | {"Retry-After": str(_seconds(self.wait_ms))} if self.wait_ms else said


class Limiter:
    """The buckets of one node."""

    def __init__(self, a_minute: int, callers: int = MOST_CALLERS) -> None:
        self._a_minute = a_minute
        self._most = callers
        self._buckets: OrderedDict[str, Bucket] = OrderedDict()
        self._refused: dict[str, int] = {}

    def take(self, caller: str, now_ms: int) -> Room:
        """Take one request of *caller*, or say how long to wait. *now_ms* is of a steady clock."""
        bucket = self._buckets.pop(caller, None) or Bucket(self._a_minute, self._a_minute, now_ms)
        self._buckets[caller] = bucket  # behind the others
        if len(self._buckets) > self._most:
            self._refused.pop(self._buckets.popitem(last=False)[0], None)
        wait_ms = bucket.take(now_ms, 1)
        full_ms = bucket.wait_ms(now_ms, self._a_minute)
        left = max(0, self._a_minute - -(-full_ms * self._a_minute // MINUTE_MS))
        if wait_ms:
            self._refused[caller] = self._refused.get(caller, 0) + 1
        elif 2 * left >= self._a_minute:
            self._refused.pop(caller, None)
        return Room(self._a_minute, left, full_ms, wait_ms, self._refused.get(caller, 0) > FREE_REFUSALS)


def caller_of(request: web.Request) -> str | None:
    """Return who asks, or None for this machine."""
    return network(address_of(request))


def address_of(request: web.Request) -> str:
    """Return the address of who asks, as the last proxy that we know has it from the one before."""
    return behind(request.remote or "", request.headers.getall("X-Forwarded-For", []), request.app.get(PROXIES, ()))


def behind(asks: str, lines: list[str], proxies: Networks) -> str:
    """Return who stands behind the address that *asks*, by the *lines* of X-Forwarded-For.

    Each proxy writes for whom it asks behind what others have written. So the last address counts, and one before it
    only where the last is a proxy that we know.
    """
    said = [one for line in lines for one in line.split(",")]
    while said and speaks_for_others(asks, proxies):
        asks = said.pop().strip()[:MOST_SIGNS]
    return asks


@lru_cache(MOST_CALLERS)  # asked several times a request, and reading an address costs more than all the rest
def speaks_for_others(text: str, proxies: Networks) -> bool:
    """Whether this address is of this machine or of a proxy that the owner trusts."""
    address = _address(text)
    return address is not None and (address.is_loopback or any(address in one for one in proxies))


def unnamed_proxy(request: web.Request) -> str:
    """Return the address of a proxy in this network that the owner has not named; empty where there is none."""
    if "X-Forwarded-For" not in request.headers:
        return ""
    address = _address(request.remote or "")
    if address is None or not is_near(str(address)):
        return ""
    return "" if speaks_for_others(str(address), request.app.get(PROXIES, ())) else str(address)


def is_near(text: str) -> bool:
    """Whether an address is of a network of one's own: all buyers may come from there, through a proxy."""
    address = _address(text)
    return address is not None and address.is_private


@lru_cache(MOST_CALLERS)
def network(text: str) -> str | None:
    """Return which caller an address belongs to; None for this machine and for what is no address."""
    address = _address(text)
    if address is None or address.is_loopback:
        return None
    return address.exploded[:19] if isinstance(address, IPv6Address) else str(address)


@lru_cache(MOST_CALLERS)
def _address(text: str) -> IPv4Address | IPv6Address | None:
    try:
        address = ip_address(text.partition("%")[0])
    except ValueError:
        return None
    return (address.ipv4_mapped or address) if isinstance(address, IPv6Address) else address


def _seconds(milliseconds: int) -> int:
    return -(-milliseconds // 1000)
