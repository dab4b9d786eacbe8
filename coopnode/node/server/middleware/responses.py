"""Response middleware: security headers, ETags, content negotiation, compression and errors.

Errors become problem details (RFC 9457) or an error page, never a traceback. Handlers return plain responses;
conditional requests, Accept and gzip are handled here.
"""

from __future__ import annotations

import asyncio
import hashlib
import http.client
import json
import logging
import re
import zlib
from collections.abc import Callable, Mapping, MutableMapping
from functools import cache
from urllib.parse import unquote_to_bytes

from aiohttp import ETag, hdrs, web
from aiohttp.typedefs import Handler, Middleware

from coopnode.common import i18n
from coopnode.common.clients import current_client
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.features import Providers, get_modules
from coopnode.common.i18n import Message
from coopnode.node.catalog.search.index import CorruptIndexError
from coopnode.node.p2p.peer_client import LISTINGS_PATH, SEARCH_PATH
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.headers import DEFAULT_CSP, get_request_language
from coopnode.node.server.lazy_routes import Lazy
from coopnode.node.server.middleware.rate_limit import (
    IS_TUNNEL_KEY,
    REJECTION_DELAY_S,
    ClientRateLimiter,
    get_client_key,
)
from coopnode.node.server.request_bodies import MAX_BODY_BYTES, close_uploads
from coopnode.node.storage import StaleDatabaseError, StorageError, StorageUnavailableError

log = logging.getLogger(__name__)
MAX_HEADER_BYTES = 32 * 1024
"""For all headers together."""
MAX_COOKIES = 400
"""Browsers keep about 180 for a site."""
MAX_QUERY_PARAMETERS = 1_000
FORWARDED_QUERY_FACTOR = 20
"""How many times a client's rate limit applies to forwarded queries, which one node sends for all its buyers."""
MAX_URL_BYTES = 16_384
"""Large enough for the longest allowed search in any script."""
ADMIN_API_PATH = "/api/v1/admin/"
SERVER_NAME = "coopnode"
HSTS_POLICY = f"max-age={180 * 86_400}"
"""RFC 6797. Without includeSubDomains, because the operator's other hosts may lack HTTPS."""
HTTP_PROBLEMS = {
    404: ("not_found", Message("Page not found.")),
    405: ("method_not_allowed", Message("Method not allowed. See the Allow header for the supported methods.")),
    413: ("too_large", Message("The request body must not exceed {limit} bytes.", limit=MAX_BODY_BYTES)),
}
RETRY_AFTER_S = 5
"""Retry-After value for 503 responses."""
CORS_EXPOSED_HEADERS = "ETag, Link, RateLimit, RateLimit-Policy, Retry-After"
MIN_COMPRESS_BYTES = 1_024
INCOMPRESSIBLE_TYPES = frozenset({"image/webp"})
"""Content types that gzip does not shrink."""
_MIN_OFFLOAD_BYTES = 64 * 1024
"""Compressing this much takes about a millisecond, so it runs off the event loop."""
NOT_MODIFIED_HEADERS = (hdrs.ETAG, hdrs.CACHE_CONTROL, hdrs.VARY, "Content-Security-Policy", "Referrer-Policy")
"""Headers repeated in a 304 response.

They replace the browser's cached headers, so a page without its own CSP here would lose its script on reload.
"""
_AUTHORITY = r"(?:[\w.-]{0,253}|\[[0-9A-Fa-f:.]{2,45}\])(?::[0-9]{1,5})?"
_HEADER_FORMATS = {
    hdrs.HOST: re.compile(_AUTHORITY, re.ASCII),
    hdrs.CONTENT_TYPE: re.compile(r"(?!(?:[^(]*\(){9})(?!.*(?:\*\s*=|=\?))[\t -~]{0,400}"),
}
"""Content-Type goes to Python's email parser, which recurses on comments and decodes RFC 2047 and RFC 2231 values."""
_MODULE_API_PATHS = [path for module in get_modules().values() for path in module.api_paths]
_API_PATHS = ("/api/", "/coop/", "/gossip/", "/circuit/", *_MODULE_API_PATHS)
_COOKIE_SEPARATOR = re.compile(r";\s*|\s+")
_BROKEN_ESCAPE = re.compile("%(?![0-9A-Fa-f]{2})")


def is_api_request(request: web.Request) -> bool:
    """Return whether the request is for a machine-readable endpoint rather than a web page."""
    return request.path.startswith(_API_PATHS)


async def add_security_headers(request: web.Request, response: web.StreamResponse) -> None:
    """Add security and CORS headers to every response, including streams."""
    if isinstance(response, web.WebSocketResponse):
        return
    response.headers["Server"] = SERVER_NAME
    response.headers["X-Content-Type-Options"] = "nosniff"
    if request.secure:  # behind a reverse proxy, that decision is the proxy's
        response.headers["Strict-Transport-Security"] = HSTS_POLICY
    response.headers.setdefault("Referrer-Policy", "no-referrer")  # pages set their own, which their forms need
    if request.path.startswith(ADMIN_API_PATH):  # no CORS: a token does not belong in a web page
        response.headers[hdrs.CACHE_CONTROL] = "no-store"
        if response.status == 401:
            response.headers[hdrs.WWW_AUTHENTICATE] = "Bearer"
    elif is_api_request(request):
        response.headers["Access-Control-Allow-Origin"] = "*"
        response.headers["Access-Control-Expose-Headers"] = CORS_EXPOSED_HEADERS
    if is_api_request(request):
        response.headers["Content-Security-Policy"] = "default-src 'none'; frame-ancestors 'none'"
    else:
        response.headers.setdefault("Content-Security-Policy", DEFAULT_CSP)  # the verification page sets its own


@web.middleware
async def cookie_limit_middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Refuse thousands of cookies, whose parsing takes 50 ms. The answer is plain, because error pages read cookies."""
    if len(_COOKIE_SEPARATOR.split(request.headers.get(hdrs.COOKIE, ""), MAX_COOKIES)) > MAX_COOKIES:
        return web.Response(status=431, text="Too many cookies. Delete those of this site and try again.")
    return await handler(request)


@web.middleware
async def locale_middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Use the visitor's language for web pages. API responses are never translated."""
    if is_api_request(request):
        return await handler(request)
    with i18n.use_locale(get_request_language(request)):
        return await handler(request)


def create_rate_limit_middleware(node: NodeRuntime) -> Middleware:
    """Return middleware that applies the configured per-client rate limit."""

    @cache
    def get_limiter(factor: int) -> ClientRateLimiter:
        return ClientRateLimiter(factor * node.context.config.requests_per_minute)

    @web.middleware
    async def apply_rate_limit(request: web.Request, handler: Handler) -> web.StreamResponse:
        client = get_client_key(request)
        current_client.set(client or "")
        if client is None or not node.context.config.requests_per_minute:
            return await handler(request)
        # Also a tenant's. Shoppers on a till's network must not use up its quota.
        scope = "admin" if ADMIN_API_PATH in request.path else ""
        is_forwarded = request.app.get(IS_TUNNEL_KEY) and request.path in (SEARCH_PATH, LISTINGS_PATH)
        quota = get_limiter(FORWARDED_QUERY_FACTOR if is_forwarded else 1).acquire(
            client, node.context.env.monotonic_ms(), scope
        )
        if quota.wait_ms:
            if quota.is_persistent:  # a 429 costs almost as much as a small response, so slow down persistent clients
                if request.transport is not None:
                    request.transport.pause_reading()  # never read pipelined requests
                await asyncio.sleep(REJECTION_DELAY_S)
            response: web.StreamResponse = await error_response(
                request, 429, "too_many_requests", Message("Too many requests. Wait a moment and try again.")
            )
            if quota.is_persistent:
                response.force_close()
        else:
            response = await handler(request)
        if not response.prepared and "RateLimit" not in response.headers:  # the admin API reports the token's quota
            response.headers.update(quota.to_headers())
        return response

    return apply_rate_limit


@web.middleware
async def error_middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Convert every exception to problem details or an error page."""
    headers: dict[str, str] = {}
    detail: Message | str
    try:
        return await handler(request)
    except NodeError as error:
        status = error.status
        code = error.code
        detail = error.message
    except (StorageUnavailableError, StaleDatabaseError):  # buyers cannot fix this; the admin pages show the details
        status = 503
        code = "storage"
        detail = Message("The shop cannot save changes right now. Nothing was changed. Try again later.")
    except StorageError as error:
        detail = getattr(error, "message", str(error))
        status = 503
        code = "storage"
    except CorruptIndexError as error:
        log.error("The search index is corrupt")
        detail = str(error)
        status = 503
        code = "search_index"
    except web.HTTPException as error:
        if error.status < 400:
            raise
        # The request refers to the router's 404 or 405. With a traceback, that cycle would keep the whole connection
        # until a collection, which after a flood stops the event loop for half a second.
        error.__traceback__ = None
        default_problem = (error.reason.lower().replace(" ", "_"), Message("{reason}.", reason=error.reason))
        status = error.status
        code, detail = HTTP_PROBLEMS.get(error.status, default_problem)
        if "Allow" in error.headers:
            headers["Allow"] = error.headers["Allow"]
    except Exception as error:
        if error is request.content.exception():  # the client has disconnected, or broken the body's framing
            return web.Response(status=400)
        log.exception("Request failed: %s %s", request.method, _get_route_pattern(request))
        detail = Message("Internal server error. See the server log for details.")
        status = 500
        code = "internal"
    if status == 503:
        headers["Retry-After"] = str(RETRY_AFTER_S)
    response = await error_response(request, status, code, detail)
    response.headers.update(headers)
    return response


def _get_route_pattern(request: web.Request) -> str:
    """Return the route pattern for logging. The actual URL may contain user input or secret tokens."""
    resource = request.match_info.route.resource
    return "an unknown route" if resource is None else resource.canonical


ERROR_PAGES = Providers[Callable[[int, Message | str], web.Response]]("error_page")
"""Renders an HTTP status and a sentence as a page. A node without one answers with problem details."""


@Lazy
def _error_page_renderer() -> Callable[[int, Message | str], web.Response]:
    render_error_page = ERROR_PAGES.require("site")
    render_error_page(404, HTTP_PROBLEMS[404][1])  # compiles the templates
    return render_error_page


async def error_response(request: web.Request, status: int, code: str, detail: Message | str) -> web.Response:
    """Return problem details (RFC 9457) for API requests, otherwise an error page."""
    if not is_api_request(request) and ERROR_PAGES.list_names():
        return (await _error_page_renderer.get())(status, detail)
    body = {
        "type": f"urn:coopnode:problem:{code}",
        "title": http.client.responses.get(status, "Error"),
        "status": status,
        "detail": str(detail),
    }
    return web.Response(text=json.dumps(body), status=status, content_type="application/problem+json")


@web.middleware
async def validate_request_middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Reject oversized or malformed URLs and headers, and compressed request bodies.

    Guessing an encoding could answer a different query, and a small compressed body can expand to gigabytes.
    """
    if hdrs.CONTENT_ENCODING in request.headers:
        raise NodeError("Compressed request bodies are not supported.", status=415, code="unsupported_encoding")
    if len(request.raw_path) > MAX_URL_BYTES or request.raw_path.count("&") >= MAX_QUERY_PARAMETERS:
        raise NodeError("The URL must not exceed {limit} bytes.", limit=MAX_URL_BYTES, status=414, code="uri_too_long")
    try:
        decoded = unquote_to_bytes(request.raw_path).decode()
    except UnicodeError:
        decoded = ""
    if not decoded or _BROKEN_ESCAPE.search(request.raw_path):
        raise InvalidInputError("The URL is not percent-encoded UTF-8.", code="bad_encoding")
    _check_headers(request)
    try:
        return await handler(request)
    finally:
        close_uploads(request)


def _check_headers(request: web.Request) -> None:
    if sum(map(len, map(b"".join, request.raw_headers))) > MAX_HEADER_BYTES:
        raise web.HTTPRequestHeaderFieldsTooLarge
    for name, pattern in _HEADER_FORMATS.items():
        if not pattern.fullmatch(request.headers.get(name, "")):
            raise InvalidInputError("The {name} header is malformed or too long.", name=name)


@web.middleware
async def negotiation_middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Apply content negotiation, conditional requests and compression to a response."""
    response = await handler(request)
    if not isinstance(response, web.Response) or response.status != 200 or not isinstance(response.body, bytes):
        return response
    if is_api_request(request):
        require_acceptable(request, response.content_type)
    if response.etag is None and response.headers.get(hdrs.CACHE_CONTROL) != "no-store":
        response.etag = ETag(compute_etag(response.body), is_weak=True)
        response.headers.setdefault(hdrs.CACHE_CONTROL, "no-cache")
        if matches_etag(request, response.etag.value) and not response.cookies:
            return not_modified_response(response.headers)
    skip_compression = len(response.body) < MIN_COMPRESS_BYTES or response.content_type in INCOMPRESSIBLE_TYPES
    if skip_compression or hdrs.CONTENT_ENCODING in response.headers:
        return response
    add_vary_accept_encoding(response.headers)
    if not response.compression and accepts_gzip(request):
        await _compress_response(response, response.body)
    return response


def add_vary_accept_encoding(headers: MutableMapping[str, str]) -> None:
    """Add Accept-Encoding to the Vary header."""
    vary = headers.get(hdrs.VARY)
    headers[hdrs.VARY] = f"{vary}, Accept-Encoding" if vary else "Accept-Encoding"


def not_modified_response(headers: Mapping[str, str]) -> web.Response:
    """Return a 304 response."""
    return web.Response(
        status=304, headers={name: value for name, value in headers.items() if name in NOT_MODIFIED_HEADERS}
    )


def compute_etag(body: bytes) -> str:
    """Return an ETag derived from the body."""
    return hashlib.blake2b(body, digest_size=12).hexdigest()


async def _compress_response(response: web.Response, body: bytes) -> None:
    # The ETag is weak, so it covers both encodings.
    if len(body) < _MIN_OFFLOAD_BYTES:
        response.body = gzip_body(body)
    else:
        response.body = await asyncio.get_running_loop().run_in_executor(None, gzip_body, body)
    response.headers[hdrs.CONTENT_ENCODING] = "gzip"


def gzip_body(body: bytes) -> bytes:
    """Compress with the fastest gzip level, since responses are small and numerous."""
    return zlib.compress(body, 1, wbits=31)


def matches_etag(request: web.Request, etag: str, *, allow_wildcard: bool = True) -> bool:
    """Return whether the If-None-Match header lists `etag`. With `allow_wildcard`, "*" also matches."""
    tags = (etag, "*") if allow_wildcard else (etag,)
    return any(candidate.value in tags for candidate in request.if_none_match or ())


def accepts_gzip(request: web.Request) -> bool:
    """Return whether the client accepts gzip."""
    return _get_quality(request.headers.get(hdrs.ACCEPT_ENCODING, ""), "gzip") > 0


def require_acceptable(request: web.Request, content_type: str) -> None:
    """Raise a 406 error unless the client accepts this content type."""
    if not accepts_type(request, content_type):
        raise NodeError(
            "This endpoint only returns {content_type}.",
            content_type=content_type,
            status=406,
            code="not_acceptable",
        )


def accepts_type(request: web.Request, content_type: str) -> bool:
    """Return whether the client accepts this content type. A missing Accept header accepts everything."""
    accept = request.headers.get(hdrs.ACCEPT, "")
    wildcard = content_type.partition("/")[0] + "/*"
    return not accept.strip() or _get_quality(accept, content_type, wildcard, "*/*") > 0


def prefers_type(request: web.Request, content_type: str, other: str) -> bool:
    """Return whether the Accept header lists `content_type` explicitly and ranks it above `other`."""
    accept = request.headers.get(hdrs.ACCEPT, "")
    return content_type in accept and _get_quality(accept, content_type) > _get_quality(accept, other)


def _get_quality(header: str, *names: str) -> float:
    """Return the q-value that an Accept-style header gives the first of `names` that it lists, or 0."""
    qualities = {}
    for part in header.lower().split(","):
        name, *params = (piece.strip() for piece in part.split(";"))
        weight = next((piece[2:] for piece in params if piece.startswith("q=")), "1")
        try:
            qualities[name] = float(weight)
        except ValueError:
            qualities[name] = 1.0
    return next((qualities[name] for name in names if name in qualities), 0.0)
