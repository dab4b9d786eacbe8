"""Per-client fair queuing: a burst delays only its own client. Controls run without the middleware."""

from __future__ import annotations

import asyncio
from collections import Counter
from types import SimpleNamespace
from typing import Any, cast

import pytest
from aiohttp import web
from aiohttp.typedefs import Middleware
from multidict import CIMultiDict

from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError
from coopnode.node.server.middleware import fair_queue
from coopnode.protocol.catalog.replica_modes import ReplicaMode


def make_request(client: str, path: str = "/api/v1/products") -> web.Request:
    """Return a request with only the attributes that the middleware reads."""
    route = SimpleNamespace(resource=SimpleNamespace(canonical=path))
    request = FakeRequest(
        transport=object(), remote=client, headers=CIMultiDict(), app={}, match_info=SimpleNamespace(route=route)
    )
    return cast(web.Request, request)


class FakeRequest(SimpleNamespace):
    """A request that supports item assignment."""

    def __setitem__(self, key: object, value: Any) -> None:
        self.lane = value

    def get(self, _: object) -> Any:
        return getattr(self, "lane", None)

    def __contains__(self, key: object) -> bool:
        return False


NODE = cast(
    Any,
    SimpleNamespace(
        context=SimpleNamespace(
            env=Environment(), config=SimpleNamespace(workers=0), scope=SimpleNamespace(replica=ReplicaMode.FULL)
        )
    ),
)


class SerialBackend:
    """Handles requests one at a time, in arrival order."""

    def __init__(self) -> None:
        self.served: list[str] = []
        self.active: Counter[str] = Counter()
        self.peak: Counter[str] = Counter()
        self.lock = asyncio.Lock()

    async def handle(self, request: web.Request) -> web.StreamResponse:
        client = str(request.remote)
        self.active[client] += 1
        self.peak[client] = max(self.peak[client], self.active[client])
        async with self.lock:
            await asyncio.sleep(0)
            self.served.append(client)
        self.active[client] -= 1
        return web.Response()


@pytest.mark.parametrize("defended", [True, False])
async def test_search_flood_does_not_delay_other_clients(defended: bool) -> None:
    backend = SerialBackend()
    middleware = fair_queue.create_search_limit_middleware(NODE)
    flood = [make_request("192.0.2.1") for _ in range(100)]
    calls = [*flood, make_request("192.0.2.2")]
    await asyncio.gather(
        *(middleware(request, backend.handle) if defended else backend.handle(request) for request in calls)
    )
    assert (backend.served.index("192.0.2.2") <= fair_queue.MAX_LOCAL_SEARCHES + 1) is defended


@pytest.mark.parametrize(
    ("response_class", "is_member", "max_concurrent"),
    [
        (None, False, fair_queue.SLOTS_PER_CLIENT),
        (web.StreamResponse, False, 20),
        (web.WebSocketResponse, False, fair_queue.SLOTS_PER_CLIENT),
        (web.WebSocketResponse, True, 20),
    ],
)
async def test_concurrency_is_limited_until_the_response_starts(
    response_class: type[web.StreamResponse] | None, is_member: bool, max_concurrent: int
) -> None:
    backend = SerialBackend()
    middleware = fair_queue.create_fair_queue_middleware()

    async def handle(request: web.Request) -> web.StreamResponse:
        if response_class is not None:
            await fair_queue.release_slot_on_prepare(request, response_class())
        if is_member:
            fair_queue.release_slot(request)
        return await backend.handle(request)

    await asyncio.gather(*(middleware(make_request(client), handle) for client in 20 * ["192.0.2.1", "127.0.0.1"]))
    assert backend.peak == {"192.0.2.1": max_concurrent, "127.0.0.1": 20}


@pytest.mark.parametrize("defended", [True, False])
async def test_flood_yields_to_the_event_loop(defended: bool) -> None:
    middleware = fair_queue.create_fair_queue_middleware()
    done = []

    async def quick(request: web.Request) -> web.StreamResponse:
        done.append(str(request.remote))  # without awaiting
        return web.Response()

    calls = (
        middleware(make_request("192.0.2.1"), quick) if defended else quick(make_request("192.0.2.1"))
        for _ in range(100)
    )
    flood = [asyncio.ensure_future(call) for call in calls]
    for _ in range(3):
        await asyncio.sleep(0)
    assert (len(done) <= 2 * fair_queue.SLOTS_PER_CLIENT) is defended
    await asyncio.gather(*flood)


@pytest.mark.parametrize(
    ("pace_s", "expected"), [(1_000.0, fair_queue.SLOTS_PER_CLIENT), (0.0, 2 * fair_queue.PACING_THRESHOLD)]
)
async def test_large_burst_is_paced(monkeypatch: pytest.MonkeyPatch, pace_s: float, expected: int) -> None:
    """Without pacing, the whole burst runs while other clients wait."""
    monkeypatch.setattr(fair_queue, "PACING_INTERVAL_S", pace_s)
    backend = SerialBackend()
    middleware = fair_queue.create_fair_queue_middleware()
    crowd = [
        asyncio.ensure_future(middleware(make_request("192.0.2.1"), backend.handle))
        for _ in range(2 * fair_queue.PACING_THRESHOLD)
    ]
    for _ in range(2_000):
        await asyncio.sleep(0)
    assert len(backend.served) == expected
    few = [middleware(make_request("192.0.2.2"), backend.handle) for _ in range(fair_queue.PACING_THRESHOLD)]
    assert len(await asyncio.gather(*few)) == fair_queue.PACING_THRESHOLD, "a page with all its images is not delayed"
    for task in crowd:
        task.cancel()


async def test_idle_websockets_do_not_block_pages() -> None:
    """Behind an untrusted proxy, all buyers count as the same client as the one holding the sockets."""
    backend = SerialBackend()
    middleware = fair_queue.create_fair_queue_middleware()
    silent = asyncio.Event()
    upgrades = [make_request("192.0.2.1", "/gossip/v1") for _ in range(2 * fair_queue.SLOTS_PER_CLIENT)]
    started = list[web.Request]()

    async def hold_open(request: web.Request) -> web.StreamResponse:
        started.append(request)
        await silent.wait()
        return web.Response()

    for upgrade in upgrades:
        cast(Any, upgrade.headers)["Upgrade"] = "websocket"
    tasks = [asyncio.ensure_future(middleware(upgrade, hold_open)) for upgrade in upgrades]
    page = asyncio.ensure_future(middleware(make_request("192.0.2.1"), backend.handle))
    for _ in range(100):
        await asyncio.sleep(0)
    assert len(started) == fair_queue.SLOTS_PER_CLIENT
    assert page.done()
    for waiting in tasks:
        waiting.cancel()


async def test_full_client_queue_returns_429(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fair_queue, "MAX_QUEUED_PER_CLIENT", 3)
    backend = SerialBackend()
    middleware = fair_queue.create_fair_queue_middleware()
    results = await asyncio.gather(*(middleware(make_request("192.0.2.1"), backend.handle) for _ in range(20)))
    assert [response.status for response in results] == [200] * (fair_queue.SLOTS_PER_CLIENT + 3) + [429] * (
        20 - fair_queue.SLOTS_PER_CLIENT - 3
    )


async def test_full_search_queue_returns_503(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fair_queue, "MAX_QUEUED_SEARCHES", 3)
    backend = SerialBackend()
    middleware = fair_queue.create_search_limit_middleware(NODE)
    calls = (middleware(make_request(f"192.0.2.{number}"), backend.handle) for number in range(10))
    results = await asyncio.gather(*calls, return_exceptions=True)
    errors = [result for result in results if isinstance(result, NodeError)]
    assert [result.status for result in errors] == [503] * (10 - fair_queue.MAX_LOCAL_SEARCHES - 3)


async def test_other_routes_bypass_the_search_queue() -> None:
    backend = SerialBackend()
    middleware = fair_queue.create_search_limit_middleware(NODE)
    await asyncio.gather(*(middleware(make_request("192.0.2.1", "/coop/v1/blocks"), backend.handle) for _ in range(20)))
    assert backend.peak["192.0.2.1"] == 20


@pytest.mark.parametrize(
    "middleware", [fair_queue.create_search_limit_middleware(NODE), fair_queue.create_fair_queue_middleware()]
)
async def test_disconnected_client_is_skipped(middleware: Middleware) -> None:
    backend = SerialBackend()
    request = make_request("192.0.2.1")
    cast(Any, request).transport = None
    assert (await middleware(request, backend.handle)).status == 200
    assert backend.served == []
