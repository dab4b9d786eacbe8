"""Per-client fair queuing, so that a burst of requests delays only the client that sent it.

Each client may run a few requests at once, and the rest are queued. If its queue is long, its requests start a few
milliseconds apart. Searches also share a global concurrency limit, which is divided fairly among networks. Nothing
is rejected under light load.
"""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack, ExitStack

from aiohttp import hdrs, web
from aiohttp.typedefs import Handler, Middleware
from msgspec import Struct

from coopnode.common.clients import get_network
from coopnode.common.errors import NodeError
from coopnode.node.p2p.request_limiter import MAX_CONCURRENT_REQUESTS, PeerRequestLimiter, QueueFullError
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.middleware.rate_limit import get_client_key
from coopnode.protocol.catalog.replica_modes import ReplicaMode

SEARCH_ROUTES = frozenset(
    (
        *("/category/{category}", "/api/v1/categories"),
        *("/", "/product/{product_id}", "/api/v1/products", "/api/v1/products/{product_id}", "/api/v1/listings"),
        *("/api/v1/proved/listings", "/coop/v1/search"),
        "/api/v1/suggestions",
    )
)
"""Routes that run a search."""
SLOTS_PER_CLIENT = 8
"""Concurrent requests per client. A browser makes six."""
SEARCH_SLOTS_PER_CLIENT = 1
"""Concurrent searches per client. One of the two reader threads is always left for other clients."""
MAX_QUEUED_PER_CLIENT = 200
"""Queued requests per client. Only a flood through a proxy reaches this limit."""
PACING_THRESHOLD = 32
"""Pending requests per client above which pacing starts. A page with all its images stays below this."""
PACING_INTERVAL_S = 0.005
"""Delay between a busy client's requests. The resulting rate exceeds any rate limit but is far below capacity."""
TOO_MANY_REQUESTS_TEXT = "Too many requests. Wait a moment and try again.\n"
SLOT_KEY = web.RequestKey("slot", ExitStack)
SEARCH_LIMIT_KEY = web.AppKey[Middleware]("search_limit")
_IS_SEARCH_KEY = web.RequestKey("is_search", bool)
MAX_QUEUED_SEARCHES = 256
"""Total across all clients. Beyond this, the longest queue is shed first."""
MAX_LOCAL_SEARCHES = 2 * MAX_CONCURRENT_REQUESTS
"""Concurrent searches: twice the read concurrency, because responses also take time to write."""
MAX_FORWARDED_SEARCHES = 32
"""Concurrent searches that a partial replica forwards."""


class SearchClient(Struct, frozen=True):
    """Adapts an HTTP client to the interface that the limiter for concurrent searches expects.

    The interface's backpressure members, `is_full` and `drain`, do nothing here.
    """

    name: str | None
    is_full: bool = False

    async def drain(self) -> None:
        """Return immediately, as there is no send buffer to drain."""


class ClientQueue(Struct):
    """One client's running and queued requests."""

    slots: asyncio.Semaphore
    pending: int = 0
    next_start_s: float = 0.0
    """When the next paced request may start, on the event loop's clock."""

    def release(self) -> None:
        """Let the client's next request start, after a short delay if the client has many requests waiting."""
        if self.pending <= PACING_THRESHOLD:
            self.slots.release()
            return
        loop = asyncio.get_running_loop()
        self.next_start_s = max(loop.time(), self.next_start_s) + PACING_INTERVAL_S
        loop.call_at(self.next_start_s, self.slots.release)


class ClientSlots:
    """Limits how many requests each client may run concurrently, and queues the rest."""

    def __init__(self, slots_per_client: int = SLOTS_PER_CLIENT) -> None:
        self._slots_per_client = slots_per_client
        self._queues: dict[str, ClientQueue] = {}

    def is_full(self, client: str) -> bool:
        """Return whether the client has reached its limit of queued requests."""
        return client in self._queues and self._queues[client].pending >= self._slots_per_client + MAX_QUEUED_PER_CLIENT

    async def acquire(self, client: str, slot: ExitStack) -> None:
        """Wait for one of the client's request slots and take it. Closing the exit stack `slot` frees it."""
        queue = self._queues.setdefault(client, ClientQueue(asyncio.Semaphore(self._slots_per_client)))
        queue.pending += 1
        slot.callback(self._remove_request, client, queue)
        await queue.slots.acquire()
        slot.callback(queue.release)
        # Yield, or requests that never await would run for a hundred connections before other clients get a turn.
        await asyncio.sleep(0)

    def _remove_request(self, client: str, queue: ClientQueue) -> None:
        queue.pending -= 1
        if not queue.pending:
            del self._queues[client]


def create_fair_queue_middleware() -> Middleware:
    """Return middleware that limits each client's concurrent requests. Localhost is exempt."""
    slots = ClientSlots()

    @web.middleware
    async def limit_concurrency(request: web.Request, handler: Handler) -> web.StreamResponse:
        client = get_client_key(request)
        if client is None:
            return await handler(request)
        if hdrs.UPGRADE in request.headers:
            client += " links"  # separate slots, so idle handshakes do not block page requests
        if slots.is_full(client):
            response = web.Response(status=429, text=TOO_MANY_REQUESTS_TEXT)
            response.force_close()
            return response  # as cheap as possible: no template or translation
        with ExitStack() as slot:
            await slots.acquire(client, slot)
            request[SLOT_KEY] = slot
            return await _handle_if_connected(request, handler)

    return limit_concurrency


async def release_slot_on_prepare(request: web.Request, response: web.StreamResponse) -> None:
    """Stop counting a request against its client's concurrency limit once the response starts.

    Long-lived streams have their own limits. A WebSocket counts until the peer has authenticated and `release_slot` is
    called.
    """
    if not isinstance(response, web.WebSocketResponse):
        release_slot(request)


def release_slot(request: web.Request) -> None:
    """Stop counting a request against its client's concurrency limit, so the client's next request can start."""
    slot = request.get(SLOT_KEY)
    if slot is not None:
        slot.close()


def create_search_limit_middleware(node: NodeRuntime) -> Middleware:
    """Return middleware that shares search capacity fairly among networks, and within each among its clients."""
    limiters: list[PeerRequestLimiter[SearchClient]] = []
    search_slots = ClientSlots(SEARCH_SLOTS_PER_CLIENT)

    @web.middleware
    async def limit_searches(request: web.Request, handler: Handler) -> web.StreamResponse:
        resource = request.match_info.route.resource
        client = get_client_key(request)
        if resource is None or (resource.canonical not in SEARCH_ROUTES and _IS_SEARCH_KEY not in request):
            return await handler(request)
        is_full_replica = node.context.scope.replica is ReplicaMode.FULL
        if not limiters:
            concurrency = MAX_LOCAL_SEARCHES if is_full_replica else MAX_FORWARDED_SEARCHES
            limiters.append(PeerRequestLimiter(node.context.env, concurrency, MAX_QUEUED_SEARCHES))
        try:
            async with AsyncExitStack() as stack:
                if client is not None and is_full_replica:
                    await search_slots.acquire(client, stack.enter_context(ExitStack()))
                await stack.enter_async_context(limiters[0].acquire(SearchClient(get_network(client))))
                return await _handle_if_connected(request, handler)
        except QueueFullError as error:
            raise NodeError("Search is busy right now. Try again in a few seconds.", status=503, code="busy") from error

    return limit_searches


async def run_as_search(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Apply the limits of `SEARCH_ROUTES` to a request whose body, once read, turns out to ask for a search."""
    request[_IS_SEARCH_KEY] = True
    return await request.app[SEARCH_LIMIT_KEY](request, handler)


async def _handle_if_connected(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Run the handler unless the client disconnected while it was queued."""
    return web.Response() if request.transport is None else await handler(request)
