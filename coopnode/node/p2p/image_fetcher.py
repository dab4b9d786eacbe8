"""Fetch listing images on behalf of buyers, so that sellers cannot track who views them.

URLs from listings may point to public addresses only. Concurrency is limited and failures are cached, so that page
views cannot make this node flood a host.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from hashlib import sha256
from urllib.parse import urlsplit

import aiohttp
from aiohttp import hdrs

from coopnode.node.p2p.address_policy import (
    AddressKind,
    AddressNotAllowedError,
    AddressPolicy,
    HostLookup,
    open_client,
    resolve_host,
)
from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.peer_client import read_limited_body
from coopnode.node.p2p.query_forwarding import QueryForwarder

log = logging.getLogger(__name__)

FETCH_TIMEOUT_S = 8.0
MAX_CONCURRENT_FETCHES = 4
FAILURE_TTL_MS = 600_000
"""How long a failed fetch is not retried."""
MAX_CACHED_FAILURES = 10_000
IMAGE_PATH = "/images/"
NO_COMPRESSION_HEADERS = {hdrs.ACCEPT_ENCODING: "identity"}
PUBLIC_ONLY_POLICY = AddressPolicy(frozenset({AddressKind.PUBLIC}))
"""Listings can name any path, and a GET on the local network can have side effects, such as rebooting a router."""


class ImageFetcher:
    """Downloads images from websites and from other members' nodes."""

    def __init__(self, host: PeerHost, forwarder: QueryForwarder, lookup: HostLookup = resolve_host) -> None:
        self._host = host
        self._forwarder = forwarder
        self._lookup = lookup
        self._semaphore = asyncio.Semaphore(MAX_CONCURRENT_FETCHES)
        self._failed_ms: dict[tuple[bytes, str], int] = {}

    async def fetch_from_member(self, member_id: bytes, digest: str) -> bytes | None:
        """Return the image with this hex SHA-256 digest from the member's node, or None."""

        async def fetch() -> bytes | None:
            data = await self._forwarder.fetch_member_file(member_id, f"{IMAGE_PATH}{digest}")
            return data if data is not None and sha256(data).hexdigest() == digest else None

        return await self._fetch_unless_failed(member_id, digest, fetch)

    async def fetch_from_url(self, member_id: bytes, url: str, max_bytes: int) -> bytes | None:
        """Return the content at a listing's image URL, or None if it is unavailable or not allowed."""

        async def fetch() -> bytes | None:
            parts = urlsplit(url)
            PUBLIC_ONLY_POLICY.check_url(f"{parts.scheme}://{parts.netloc}")
            async with (
                open_client(PUBLIC_ONLY_POLICY, self._lookup) as client,
                client.get(url, headers=NO_COMPRESSION_HEADERS, allow_redirects=False) as response,
            ):
                return await read_limited_body(response, max_bytes) if response.status == 200 else None

        return await self._fetch_unless_failed(member_id, url, fetch)

    def record_failure(self, member_id: bytes, name: str) -> None:
        """Suppress retries for an image that could not be fetched or was invalid."""
        self._failed_ms.pop((member_id, name), None)
        if len(self._failed_ms) >= MAX_CACHED_FAILURES:
            del self._failed_ms[next(iter(self._failed_ms))]  # evict the oldest entry
        self._failed_ms[member_id, name] = self._host.context.env.monotonic_ms()

    async def _fetch_unless_failed(
        self, member_id: bytes, name: str, fetch: Callable[[], Awaitable[bytes | None]]
    ) -> bytes | None:
        """Download an image by calling *fetch*, unless downloading it failed recently."""
        now_ms = self._host.context.env.monotonic_ms()
        if now_ms - self._failed_ms.get((member_id, name), now_ms - FAILURE_TTL_MS) < FAILURE_TTL_MS:
            return None
        try:
            async with asyncio.timeout(FETCH_TIMEOUT_S):
                await self._semaphore.acquire()
        except TimeoutError:
            return None  # no free slot and nothing was requested, so do not record a failure
        data = None
        try:
            async with asyncio.timeout(FETCH_TIMEOUT_S):
                data = await fetch()
        except (AddressNotAllowedError, aiohttp.ClientError, OSError, TimeoutError, ValueError) as error:
            log.debug("Cannot fetch image %s: %s", name, error)
        finally:
            self._semaphore.release()
        if data is None:
            self.record_failure(member_id, name)
        return data
