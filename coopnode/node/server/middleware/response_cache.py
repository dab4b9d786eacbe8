"""Response cache, keyed by request and invalidated when the database changes.

Only the ages in a response (`age_s`, seconds since the data was last updated) change over time. They are advanced
on each hit, so a cached response never makes data look fresher than it is. Responses for
logged-in users and responses forwarded from other nodes are never cached.
"""

from __future__ import annotations

import re
from collections import OrderedDict
from collections.abc import Hashable

import msgspec
from aiohttp import ETag, hdrs, web
from aiohttp.typedefs import Handler, Middleware
from msgspec import Struct

from coopnode.common.session_cookies import get_buyer_cookie_name, get_session_cookie_name
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.headers import CACHEABLE_KEY, DOMAIN_STOREFRONT_KEY, get_request_language
from coopnode.node.server.middleware import responses
from coopnode.protocol.catalog.replica_modes import ReplicaMode

MAX_CACHE_BYTES = 32 * 1024 * 1024
API_TTL_MS = 60_000
"""Some data changes with time alone, such as who was online in the last day."""
PAGE_TTL_MS = 10_000
"""Pages contain text such as "4 min ago", so they expire sooner."""
_AGE_PATTERN = re.compile(rb'"age_s":(?<=[{,]"age_s":)(\d+)')  # Cannot match in a string, where quotes are escaped.
_CACHED_HEADERS = (hdrs.CONTENT_TYPE, hdrs.LINK, *responses.NOT_MODIFIED_HEADERS)


class CachedResponse(Struct):
    """A cached response."""

    body: bytes
    headers: dict[str, str]
    etag: str
    created_at_ms: int
    expires_at_ms: int
    size: int
    _bodies: dict[bool, bytes] = msgspec.field(default_factory=dict)
    _elapsed_s: int = -1

    def to_response(self, request: web.Request, now_ms: int) -> web.Response:
        """Return the cached response with current data ages (`age_s`), or 304 if the client's ETag matches."""
        if responses.matches_etag(request, self.etag):
            return responses.not_modified_response(self.headers)
        body = self.render_body(now_ms)
        headers = self.headers
        if len(body) >= responses.MIN_COMPRESS_BYTES and responses.accepts_gzip(request):
            body = self.render_body(now_ms, compressed=True)
            headers = {**headers, hdrs.CONTENT_ENCODING: "gzip"}
            responses.add_vary_accept_encoding(headers)
        response = web.Response(body=body, headers=headers)
        response.etag = ETag(self.etag, is_weak=True)
        return response

    def render_body(self, now_ms: int, *, compressed: bool = False) -> bytes:
        """Return the cached body with each `age_s` advanced to the present."""
        elapsed_s = now_ms // 1_000 - self.created_at_ms // 1_000
        if elapsed_s != self._elapsed_s:
            self._elapsed_s = elapsed_s
            self._bodies = {}
        if compressed not in self._bodies:
            self._bodies[compressed] = (
                responses.gzip_body(self.render_body(now_ms)) if compressed else self._advance_ages(elapsed_s)
            )
        return self._bodies[compressed]

    def _advance_ages(self, elapsed_s: int) -> bytes:
        if not elapsed_s or self.body[:1] not in b"{[":  # Only JSON has ages.
            return self.body
        return _AGE_PATTERN.sub(lambda match: b'"age_s":%d' % (int(match[1]) + elapsed_s), self.body)


class ResponseCache:
    """Size-bounded LRU cache of responses."""

    def __init__(self, max_bytes: int = MAX_CACHE_BYTES) -> None:
        self._max_bytes = max_bytes
        self._entries: OrderedDict[Hashable, tuple[Hashable, CachedResponse]] = OrderedDict()
        self._bytes = 0

    def get(self, key: Hashable, version: Hashable, now_ms: int) -> CachedResponse | None:
        """Return the cached response for `key` if it matches the given database version and has not expired."""
        cached = self._entries.get(key)
        if cached is None:
            return None
        if cached[0] != version or not cached[1].created_at_ms <= now_ms < cached[1].expires_at_ms:
            self._evict(key)
            return None
        self._entries.move_to_end(key)
        return cached[1]

    def put(self, key: Hashable, version: Hashable, entry: CachedResponse) -> None:
        """Cache a response, evicting the least recently used ones if necessary."""
        self._evict(key)
        self._entries[key] = version, entry
        self._bytes += entry.size
        while self._bytes > self._max_bytes:
            self._evict(next(iter(self._entries)))

    def _evict(self, key: Hashable) -> None:
        cached = self._entries.pop(key, None)
        if cached is not None:
            self._bytes -= cached[1].size


def create_cache_middleware(node: NodeRuntime, cache: ResponseCache) -> Middleware:
    """Return middleware that serves responses from the cache."""

    @web.middleware
    async def serve_cached(request: web.Request, handler: Handler) -> web.StreamResponse:
        # The tunnel shares this cache with the public port, but has fewer routes.
        if request.match_info.http_exception is not None or not is_cacheable_request(request, node.context.member_id):
            return await handler(request)
        is_storable = node.context.scope.replica is ReplicaMode.FULL  # other nodes' answers have no version
        language = "" if responses.is_api_request(request) else get_request_language(request)
        key = (
            request.rel_url.raw_path_qs,
            request.headers.get(hdrs.ACCEPT, ""),
            language,
            request.get(DOMAIN_STOREFRONT_KEY),
        )
        # Read the version before running the handler, so a concurrent write can only make the entry newer than its
        # label.
        version = get_data_version(node)
        now_ms = node.context.env.now_ms()
        entry = cache.get(key, version, now_ms)
        if entry is None:
            response = await handler(request)
            if not isinstance(response, web.Response) or CACHEABLE_KEY not in response:
                return response
            entry = create_cache_entry(response, now_ms)
            if is_storable and "near" not in request.query:  # buyers are promised that their location is not stored
                cache.put(key, version, entry)
            if hdrs.ETAG in response.headers and not language:
                return response  # Its handler has dealt with If-None-Match.
        return entry.to_response(request, now_ms)

    return serve_cached


def is_cacheable_request(request: web.Request, member_id: bytes) -> bool:
    """Return whether all clients get the same response: an API read, or a page read without a session here."""
    if request.method not in ("GET", "HEAD"):
        return False
    if responses.is_api_request(request):
        return True
    return request.cookies.keys().isdisjoint((get_session_cookie_name(member_id), get_buyer_cookie_name(member_id)))


def get_data_version(node: NodeRuntime) -> Hashable:
    """Return a value that changes whenever the data behind responses changes."""
    coop = node.context.coop
    block_id = None if coop is None else coop.state.block_id
    return node.context.database.version, node.indexer.version, block_id


def create_cache_entry(response: web.Response, now_ms: int) -> CachedResponse:
    """Convert a cacheable HTTP response to the form in which the response cache stores it."""
    body = response.body
    assert isinstance(body, bytes)
    etag = responses.compute_etag(body) if response.etag is None else response.etag.value
    headers = {name: response.headers[name] for name in _CACHED_HEADERS if name in response.headers}
    expires_at_ms = now_ms + (PAGE_TTL_MS if response.content_type == "text/html" else API_TTL_MS)
    # The size counts three copies: the original, the current and the compressed body.
    return CachedResponse(body, headers, etag, now_ms, expires_at_ms, 3 * len(body))
