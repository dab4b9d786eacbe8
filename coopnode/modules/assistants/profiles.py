"""UCP discovery: this site's profile, and the capabilities in those of calling platforms."""

from __future__ import annotations

import asyncio

import msgspec

from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError
from coopnode.common.quotas import Quota, RecentUsage
from coopnode.common.schemas import Json
from coopnode.node.p2p.peer_client import fetch_untrusted
from coopnode.protocol.durations import HOUR_MS, MINUTE_MS

UCP_VERSION = "2026-08-25"
SEARCH = "dev.ucp.shopping.catalog.search"
LOOKUP = "dev.ucp.shopping.catalog.lookup"
MAX_PROFILE_BYTES = 64 * 1024
MAX_CACHED_PROFILES = 2_000
FETCHES_PER_MINUTE = 30
CLIENT_FETCHES_PER_MINUTE = 10
FETCH_TIMEOUT_S = 3.0


class DiscoveryError(Exception):
    """A platform's profile cannot be used. The argument is UCP's error code."""


class _Capability(msgspec.Struct):
    version: str


class _Declaration(msgspec.Struct):
    version: str
    capabilities: dict[str, list[_Capability]] = msgspec.field(default_factory=dict)


class _Profile(msgspec.Struct):
    ucp: _Declaration


def build_profile(site_url: str) -> Json:
    """Return the document for `/.well-known/ucp`."""

    def declare(spec: str, schema: str, **fields: object) -> list[Json]:
        root = f"https://ucp.dev/{UCP_VERSION}"
        return [
            {"version": UCP_VERSION, "spec": f"{root}/specification/{spec}", "schema": f"{root}/{schema}", **fields}
        ]

    capabilities = {
        SEARCH: declare("shopping/catalog/search", "schemas/shopping/catalog_search.json"),
        LOOKUP: declare("shopping/catalog/lookup", "schemas/shopping/catalog_lookup.json"),
    }
    if site_url.startswith("https://"):  # UCP's schema allows no other endpoint
        capabilities["dev.ucp.shopping.permalink"] = declare(
            "permalink", "schemas/shopping/permalink.json", config={"endpoint": f"{site_url}/buy"}
        )
    service = declare("overview", "services/shopping/mcp.openrpc.json", transport="mcp", endpoint=f"{site_url}/mcp")
    services = {"dev.ucp.shopping": service}
    return {"ucp": {"version": UCP_VERSION, "services": services, "capabilities": capabilities, "payment_handlers": {}}}


class PlatformProfiles:
    """Fetches profiles within a budget. A profile is cached for an hour, and a failure for a minute."""

    def __init__(self, env: Environment) -> None:
        self._env = env
        self._fetches = RecentUsage(MINUTE_MS)
        self._cache: dict[str, tuple[int, set[str] | str]] = {}

    async def negotiate(self, url: str, client: str | None) -> set[str]:
        """Return the capabilities that both sides have. Raises DiscoveryError, or NodeError if over budget."""
        if not url.startswith("https://"):
            raise DiscoveryError("invalid_profile_url")
        now_ms = self._env.monotonic_ms()
        expires_at_ms, result = self._cache.get(url, (now_ms, ""))
        if expires_at_ms <= now_ms:
            if self._fetches.try_acquire(client, Quota(FETCHES_PER_MINUTE, CLIENT_FETCHES_PER_MINUTE), now_ms):
                result = await _fetch_capabilities(url)
                self._cache.pop(url, None)
                self._cache[url] = now_ms + (MINUTE_MS if isinstance(result, str) else HOUR_MS), result
                if len(self._cache) > MAX_CACHED_PROFILES:
                    del self._cache[next(iter(self._cache))]
            elif isinstance(result, str):  # a known platform keeps working during a flood
                raise NodeError("Too many requests. Wait a moment and try again.", status=503, code="busy")
        if isinstance(result, str):
            raise DiscoveryError(result)
        return result


async def _fetch_capabilities(url: str) -> set[str] | str:
    """Return the shared capabilities, or an error code."""
    try:
        async with asyncio.timeout(FETCH_TIMEOUT_S):
            body = await fetch_untrusted(url, MAX_PROFILE_BYTES)
        if body is None:
            return "profile_unreachable"
        ucp = msgspec.json.decode(body, type=_Profile).ucp
    except (ConnectionError, TimeoutError):
        return "profile_unreachable"
    except (msgspec.DecodeError, UnicodeError, RecursionError):
        return "profile_malformed"
    if ucp.version != UCP_VERSION:
        return "version_unsupported"
    return {name for name in (SEARCH, LOOKUP) if _Capability(UCP_VERSION) in ucp.capabilities.get(name, ())}
