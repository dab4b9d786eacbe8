"""The HTTP client that executes all feed connectors' requests.

To prevent SSRF, only URLs configured on the machine itself may reach loopback or private addresses; URLs entered in a
browser and external redirects may not. Credentials are sent only to the configured origin. Time, response size and the
number of steps are limited.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from pathlib import Path
from urllib.parse import urljoin, urlsplit

import aiohttp

from coopnode.common.environment import Environment
from coopnode.modules.feeds.connector_protocol import (
    NO_RESPONSE,
    ConnectorStep,
    ConnectorSteps,
    FeedDelay,
    FeedRequest,
    FeedResponse,
    FeedSourceError,
    ProductBatch,
)
from coopnode.modules.feeds.oauth1 import build_oauth_query
from coopnode.node.p2p.address_policy import (
    AddressKind,
    AddressNotAllowedError,
    AddressPolicy,
    classify_url,
    open_client,
)

MIB = 1024 * 1024
MAX_RESPONSE_BYTES = 32 * MIB
MAX_FILE_BYTES = 2048 * MIB
MAX_STEPS = 100_000
MAX_REDIRECTS = 5
RESPONSE_TIMEOUT_S = 120.0
"""Total time allowed for an API request. A small shop on shared hosting can be slow to return 100 products."""
CONNECT_TIMEOUT_S = 15.0
READ_TIMEOUT_S = 60.0
"""The longest wait for more data. A download may take any time as long as data keeps arriving."""
_CHUNK_BYTES = 256 * 1024
_REDIRECTS = frozenset({301, 302, 303, 307, 308})


class FeedHttpClient:
    """HTTP client for feeds. Call `close` when done."""

    def __init__(
        self,
        sleep: Callable[[float], Awaitable[None]] = asyncio.sleep,
        max_file_bytes: int = 0,
        env: Environment | None = None,
    ) -> None:
        self._sleep = sleep
        self._env = env or Environment()
        self._max_file_bytes = max_file_bytes
        self._sessions: dict[frozenset[AddressKind], aiohttp.ClientSession] = {}
        """HTTP sessions, keyed by the kinds of IP address (such as public or private) that they may reach."""

    async def close(self) -> None:
        """Close all sessions."""
        while self._sessions:
            await self._sessions.popitem()[1].close()

    async def run_connector(
        self, steps: ConnectorSteps, on_batch: Callable[[ProductBatch], Awaitable[None]], *, allow_private: bool = True
    ) -> str:
        """Execute the HTTP requests that a connector generator yields and return its result. Raises FeedSourceError.

        With `allow_private`, it may reach loopback and private addresses.
        """
        response: FeedResponse | None = None
        for _ in range(MAX_STEPS):
            step = await asyncio.to_thread(_advance_connector, steps, response)  # parses the response
            if isinstance(step, str):
                return step
            response = None
            if isinstance(step, FeedRequest):
                response = await self.send_request(step, allow_private=allow_private)
            elif isinstance(step, FeedDelay):
                await self._sleep(step.seconds)
            else:
                await on_batch(step)
        steps.close()
        raise FeedSourceError("The source returned too many pages. Check the source system.")

    async def send_request(self, request: FeedRequest, *, allow_private: bool = True) -> FeedResponse:
        """Send a request and follow redirects."""
        url = request.url
        method = request.method
        redirect_kinds = frozenset({AddressKind.PUBLIC})
        if allow_private:
            redirect_kinds |= {classify_url(_base_url(url))}
        for _ in range(MAX_REDIRECTS + 1):
            is_same_origin = _origin(url) == _origin(request.url)
            auth_headers = request.secrets if is_same_origin else {}
            session = self._get_session(frozenset(AddressKind) if allow_private and is_same_origin else redirect_kinds)
            try:
                headers = {**request.headers, **auth_headers}
                query = request.secret_query
                if request.signs_with:
                    query = build_oauth_query(
                        method, url, request.signs_with, self._env.now_ms() // 1_000, self._env.random_bytes(16).hex()
                    )
                full_url = _with_query(url, query) if is_same_origin else url
                response = await _send_once(session, request, full_url, headers, self._max_file_bytes or MAX_FILE_BYTES)
            except AddressNotAllowedError as error:
                raise FeedSourceError(
                    "This URL points to your node's private network. Add the feed on the node's machine instead."
                ) from error
            except (aiohttp.ClientError, TimeoutError, OSError):
                return FeedResponse(NO_RESPONSE)  # discard the error, which may contain the URL's secrets
            if response.status not in _REDIRECTS or "location" not in response.headers:
                return response
            # Many shops echo the whole query in the redirect, including the secrets.
            try:
                url = _without_query(urljoin(url, response.headers["location"]), query)
                _origin(url)
            except ValueError:  # a malformed host or port
                break
            if urlsplit(url).scheme not in ("http", "https"):
                break
            if method != "GET":
                raise FeedSourceError("The shop has moved. Enter the URL that a browser is redirected to.")
        raise FeedSourceError("The URL redirects too many times. Enter the final URL.")

    def check_file_size(self, path: Path) -> None:
        """Raise FeedSourceError if a downloaded file exceeds the size limit."""
        _check_size(path.stat().st_size, self._max_file_bytes or MAX_FILE_BYTES)

    def _get_session(self, kinds: frozenset[AddressKind]) -> aiohttp.ClientSession:
        """Return an HTTP session that connects only to the given kinds of IP address, such as public or private."""
        if kinds not in self._sessions:
            self._sessions[kinds] = (
                aiohttp.ClientSession(cookie_jar=aiohttp.DummyCookieJar())
                if kinds == frozenset(AddressKind)
                else open_client(AddressPolicy(kinds, strict=False))
            )
        return self._sessions[kinds]


def _advance_connector(steps: ConnectorSteps, response: FeedResponse | None) -> ConnectorStep | str:
    """Return a connector's next step, or its result."""
    try:
        return steps.send(response)
    except StopIteration as stop:
        return str(stop.value)


async def _send_once(
    session: aiohttp.ClientSession, request: FeedRequest, url: str, headers: Mapping[str, str], max_file_bytes: int
) -> FeedResponse:
    """Send one request without following redirects."""
    total = None if request.download_path else RESPONSE_TIMEOUT_S
    timeout = aiohttp.ClientTimeout(total=total, connect=CONNECT_TIMEOUT_S, sock_read=READ_TIMEOUT_S)
    async with session.request(
        request.method, url, data=request.body, headers=headers, timeout=timeout, allow_redirects=False
    ) as response:
        response_headers = {name.lower(): value for name, value in response.headers.items()}
        if request.download_path is not None and response.status == 200:
            size = 0
            with request.download_path.open("wb") as file:
                async for chunk in response.content.iter_chunked(_CHUNK_BYTES):
                    size += len(chunk)
                    _check_size(size, max_file_bytes)
                    await asyncio.to_thread(file.write, chunk)
            return FeedResponse(response.status, response_headers)
        content = bytearray()
        async for chunk in response.content.iter_chunked(_CHUNK_BYTES):
            content += chunk
            _check_size(len(content), MAX_RESPONSE_BYTES)
        return FeedResponse(response.status, response_headers, bytes(content))


def _with_query(url: str, query: str) -> str:
    separator = "&" if "?" in url else "?"
    return f"{url}{separator}{query}" if query else url


def _without_query(url: str, query: str) -> str:
    """Remove the parameters of `query` from a URL."""
    if not query:
        return url
    base_url, _, existing_query = url.partition("?")
    names = {parameter.partition("=")[0] for parameter in query.split("&")}
    remaining = "&".join(
        parameter for parameter in existing_query.split("&") if parameter and parameter.partition("=")[0] not in names
    )
    return f"{base_url}?{remaining}" if remaining else base_url


def _check_size(size: int, max_bytes: int) -> None:
    if size > max_bytes:
        raise FeedSourceError(
            "The source sent more than {limit} MiB in one response. Check the source system.", limit=max_bytes // MIB
        )


def _base_url(url: str) -> str:
    """Return the scheme and authority of a URL."""
    parts = urlsplit(url)
    return f"{parts.scheme}://{parts.netloc}"


def _origin(url: str) -> tuple[str, str | None, int | None]:
    parts = urlsplit(url)
    return parts.scheme, parts.hostname, parts.port or {"http": 80, "https": 443}.get(parts.scheme)
