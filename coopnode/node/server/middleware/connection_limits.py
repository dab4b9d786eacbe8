"""Per-client connection limits and timeouts for stalled connections, which aiohttp lacks.

Once a second, stalled connections and connections over the limit are aborted. The idle connections of the busiest
client in the busiest network go first.

Clients that connect too often are rejected before anything is read. If they keep trying, they are blocked temporarily.
"""

from __future__ import annotations

import asyncio
import resource
from collections import OrderedDict, defaultdict
from collections.abc import AsyncIterator, Callable, Iterable
from functools import lru_cache, partial
from typing import Any

from aiohttp import web
from aiohttp.typedefs import Handler, Middleware
from msgspec import Struct

from coopnode.common.clients import MAX_TRACKED_CLIENTS
from coopnode.common.config import NodeConfig, parse_networks
from coopnode.common.environment import Environment
from coopnode.common.quotas import ClientUsage
from coopnode.node.server.middleware import rate_limit
from coopnode.node.state.supervision import TaskSupervisor, cancel_tasks, wait_for_event, waiting
from coopnode.protocol.catalog.quota import TokenBucket

MAX_LINE_BYTES = 128 * 1024
"""Maximum request line. Generous, so that an overlong URL gets a readable error."""
KEEPALIVE_TIMEOUT_S = 75
"""Time allowed for the next request, or for the headers of the first. Longer than proxies keep idle connections."""
STALL_TIMEOUT_MS = 30_000
"""A connection is aborted if its request body or response makes no progress for this long."""
MIN_PROGRESS_BYTES = 8 * 1024
"""An incomplete body must grow by this much within the stall timeout (slowloris protection)."""
MAX_CONNECTIONS_PER_CLIENT = 100
"""A browser opens six connections, and everyone behind one IP address counts as one client."""
MAX_CONNECTIONS = 4_000
"""Total across all clients. Capped at half the process's file descriptor limit."""
SWEEP_INTERVAL_S = 1.0
QUIET_SWEEP_INTERVALS = 10
"""How many intervals are skipped while no client connects, sends a request or is being waited for."""
MAX_REJECTED_ATTEMPTS = 100
"""Rejected connection attempts after which the socket filter blocks a client."""
BLOCK_DURATION_MS = 10_000
"""How long a client stays blocked, and the window in which its rejections are counted."""


class ConnectionProgress(Struct):
    """A connection's byte counts at the time it last sent or received data, used to detect stalls."""

    client: str | None
    at_ms: int
    request: web.Request | None = None
    read_bytes: int = 0
    unsent_bytes: int = 0


class ClientConnectionRate(Struct):
    """Tracks how often one client opens connections and how many of them were rejected."""

    bucket: TokenBucket
    """Token bucket for new connections."""
    since_ms: int
    rejected_count: int = 0


class ConnectionLimiter:
    """Tracks and limits the connections on a node's public port."""

    def __init__(
        self, env: Environment, max_per_client: int = MAX_CONNECTIONS_PER_CLIENT, max_total: int = MAX_CONNECTIONS
    ) -> None:
        self.proxies: rate_limit.Networks = ()
        """Trusted proxies, in addition to localhost."""
        self.per_minute = 0
        """New connections allowed per client per minute, with bursts up to the per-client limit. 0
        disables the limit.
        """
        self.set_blocked_clients: Callable[[Iterable[str]], None] = lambda _: None
        """Passes the blocked clients to the socket filter."""
        self._rates: OrderedDict[str, ClientConnectionRate] = OrderedDict()
        self._blocked_until_ms: dict[str, int] = {}
        """When each client's block expires."""
        self._env = env
        self._needs_sweep = asyncio.Event()
        self._max_per_client = max_per_client
        file_limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
        self.max_total = max_total if file_limit == resource.RLIM_INFINITY else min(max_total, file_limit // 2)
        self._active_requests: dict[web.RequestHandler, web.Request] = {}
        self._progress: dict[web.RequestHandler, ConnectionProgress] = {}

    def admit_connection(self, address: str) -> bool:
        """Count a connection attempt from `address` and return whether it is allowed."""
        self._needs_sweep.set()
        client = _get_client_key(address, self.proxies) if self.per_minute else None
        if client is None:
            return True
        now_ms = self._env.monotonic_ms()
        rate = self._rates.pop(client, None) or ClientConnectionRate(
            TokenBucket(self.per_minute, self._max_per_client, now_ms), now_ms
        )
        self._rates[client] = rate  # reinsert as most recently used
        if len(self._rates) > MAX_TRACKED_CLIENTS:
            self._rates.popitem(last=False)
        if not rate.bucket.try_consume(now_ms, 1):
            return True
        if now_ms - rate.since_ms > BLOCK_DURATION_MS:
            rate.since_ms = now_ms
            rate.rejected_count = 0
        if rate_limit.is_private_address(address):
            return False  # never block a private address: it may be an unconfigured proxy serving all buyers
        rate.rejected_count += 1
        if rate.rejected_count >= MAX_REJECTED_ATTEMPTS and client not in self._blocked_until_ms:
            self._blocked_until_ms[client] = now_ms + BLOCK_DURATION_MS
            self.set_blocked_clients(self._blocked_until_ms)
        return False

    def expire_blocks(self) -> None:
        """Unblock clients whose block has expired."""
        now_ms = self._env.monotonic_ms()
        expired = [client for client, until_ms in self._blocked_until_ms.items() if until_ms <= now_ms]
        for client in expired:
            del self._blocked_until_ms[client]
            self._rates.pop(client, None)
        if expired:
            self.set_blocked_clients(self._blocked_until_ms)

    def create_middleware(self) -> Middleware:
        """Return middleware that tracks which connections have a request in flight."""

        @web.middleware
        async def track_request(request: web.Request, handler: Handler) -> web.StreamResponse:
            self._needs_sweep.set()
            connection = request.protocol
            self._active_requests[connection] = request
            try:
                return await handler(request)
            finally:
                self._active_requests.pop(connection, None)
                self._needs_sweep.set()

        return track_request

    async def run_sweeper(self, get_server: Callable[[], web.Server | None]) -> None:
        """Abort the server's stalled and excess connections once a second until cancelled."""
        while True:
            with waiting():
                if not self._blocked_until_ms:
                    await wait_for_event(self._needs_sweep, QUIET_SWEEP_INTERVALS * SWEEP_INTERVAL_S)
                await asyncio.sleep(SWEEP_INTERVAL_S)
            self._needs_sweep.clear()
            self.expire_blocks()
            server = get_server()
            if server is not None:
                self.sweep(server.connections)

    def sweep(self, connections: Iterable[web.RequestHandler]) -> int:
        """Abort stalled and excess connections and return their number. `connections` must be oldest first."""
        now_ms = self._env.monotonic_ms()
        previous = self._progress
        self._progress = {}
        by_client: defaultdict[str | None, list[web.RequestHandler]] = defaultdict(list)
        aborted = 0
        for connection in connections:
            if connection.transport is None:
                continue
            if connection.ssl_context is not None and connection.transport.is_closing():
                continue  # asyncio times these out, and their other methods may raise AttributeError
            progress = previous.get(connection) or ConnectionProgress(
                _get_client_key(_get_peer_address(connection), self.proxies), now_ms
            )
            if self._is_stalled(connection, connection.transport, progress, now_ms):
                connection.transport.abort()
                aborted += 1
            else:
                self._progress[connection] = progress
                by_client[progress.client].append(connection)
        for client, client_connections in by_client.items():
            # Proxies (client None) serve many users and are exempt.
            while client is not None and len(client_connections) > self._max_per_client:
                aborted += self._abort_one(client_connections)
        if (excess := sum(map(len, by_client.values())) - self.max_total) > 0:
            usage = ClientUsage(progress.client for progress in self._progress.values())
            for _ in range(excess):
                busiest = usage.find_busiest()
                usage.add(busiest, -1)
                aborted += self._abort_one(by_client[busiest])
        return aborted

    def _is_stalled(
        self, connection: web.RequestHandler, transport: asyncio.Transport, progress: ConnectionProgress, now_ms: int
    ) -> bool:
        """Return whether a client has made no progress for too long in sending its request or reading the response."""
        request = self._active_requests.get(connection)
        unsent = transport.get_write_buffer_size()
        awaiting_body = request is not None and not request.content.is_eof()
        read_bytes = request.content.total_bytes if request is not None else 0
        progressed = (
            request is not progress.request
            or (awaiting_body and read_bytes >= progress.read_bytes + MIN_PROGRESS_BYTES)
            or (not awaiting_body and unsent != progress.unsent_bytes)
        )
        if awaiting_body or unsent:
            self._needs_sweep.set()
        if progressed or not (awaiting_body or unsent):
            progress.at_ms = now_ms
            progress.request = request
            progress.read_bytes = read_bytes
            progress.unsent_bytes = unsent
        return now_ms - progress.at_ms >= STALL_TIMEOUT_MS

    def _abort_one(self, connections: list[web.RequestHandler]) -> int:
        """Abort the oldest idle connection, or the newest one if all are busy."""
        connection = next(
            (connection for connection in connections if connection not in self._active_requests), connections[-1]
        )
        connections.remove(connection)
        self._progress.pop(connection, None)
        if connection.transport is not None:
            connection.transport.abort()
        return 1


CONNECTION_LIMITER_KEY = web.AppKey("connections", ConnectionLimiter)


class _PublicRunner(web.AppRunner):
    """Replaces invalid UTF-8 in headers, which aiohttp keeps as lone surrogates that can be neither stored nor sent.

    It is no error, since it may be in another application's cookie. Middleware would be too late for `Expect`.
    """

    async def setup(self) -> None:
        await super().setup()
        assert self.server is not None
        create_request = self.server.request_factory

        def create_clean_request(*args: Any) -> web.BaseRequest:
            request = create_request(*args)
            if all(map(str.isascii, request.headers.values())):
                return request
            return request.clone(
                headers=[(name, text.encode(errors="replace").decode()) for name, text in request.headers.items()]
            )

        self.server.request_factory = create_clean_request


def create_limited_runner(
    app: web.Application, config: NodeConfig, env: Environment, shutdown_timeout_s: float, tasks: TaskSupervisor
) -> web.AppRunner:
    """Create a runner for a public port, with connection limits. In-flight requests get `shutdown_timeout_s`."""
    limiter = app[CONNECTION_LIMITER_KEY] = ConnectionLimiter(env)
    app.middlewares.insert(0, limiter.create_middleware())
    limiter.proxies = app[rate_limit.TRUSTED_PROXIES_KEY] = parse_networks(config.trusted_proxies)
    limiter.per_minute = config.requests_per_minute
    runner = _PublicRunner(
        app,
        access_log=None,
        shutdown_timeout=shutdown_timeout_s,
        max_line_size=MAX_LINE_BYTES,
        read_bufsize=64 * 1024,  # also limits how many HTTP chunks are parsed in one step
        keepalive_timeout=KEEPALIVE_TIMEOUT_S,
        auto_decompress=False,  # aiohttp would decompress even bodies that we reject
    )

    async def sweeper_context(_: web.Application) -> AsyncIterator[None]:
        task = tasks.start("connection limits", partial(limiter.run_sweeper, lambda: runner.server))
        yield
        await cancel_tasks(task)

    app.cleanup_ctx.append(sweeper_context)
    return runner


@lru_cache(maxsize=MAX_TRACKED_CLIENTS)
def _get_client_key(address: str, proxies: rate_limit.Networks) -> str | None:
    """Return the key that identifies a client for connection limits, or None for localhost and trusted proxies."""
    return None if rate_limit.is_trusted_proxy(address, proxies) else rate_limit.address_to_client_key(address)


def _get_peer_address(connection: web.RequestHandler) -> str:
    peer = connection.peername
    return str(peer[0]) if isinstance(peer, tuple) else ""
