"""Routes that are loaded on first use resolve as if they had been registered at startup."""

from __future__ import annotations

import asyncio
import re
import sys
import threading
from collections.abc import Iterator
from unittest.mock import AsyncMock, Mock

import pytest
from aiohttp import web
from aiohttp.test_utils import make_mocked_request

from coopnode.common.gil import SHORT_SWITCH_INTERVAL_S
from coopnode.node.server.app import create_app
from coopnode.node.server.lazy_routes import Lazy, LazyRoutes

pytestmark = pytest.mark.all_parts


async def respond(_: web.Request) -> web.Response:
    return web.Response()


async def test_group_is_created_once_and_only_for_its_paths() -> None:
    created: list[str] = []

    def create_routes() -> Iterator[web.RouteDef]:
        created.append("admin")
        yield web.post("/admin/{page}", respond)

    router = web.UrlDispatcher()
    router.register_resource(LazyRoutes(("/admin",), create_routes))
    assert isinstance((await router.resolve(make_mocked_request("GET", "/cart"))).http_exception, web.HTTPNotFound)
    assert created == []
    assert dict(await router.resolve(make_mocked_request("POST", "/admin/orders"))) == {"page": "orders"}
    error = (await router.resolve(make_mocked_request("GET", "/admin/orders"))).http_exception
    assert isinstance(error, web.HTTPMethodNotAllowed)
    assert error.allowed_methods == {"POST"}
    assert created == ["admin"]


async def test_no_route_is_outside_its_group_or_shadowed_by_an_earlier_group() -> None:
    lazy = create_app(Mock(services=[], read=AsyncMock(return_value=True))).router
    eager = web.UrlDispatcher()
    for resource in dict.fromkeys(route.resource for route in lazy.routes()):
        assert resource is not None
        eager.register_resource(resource)
    request = make_mocked_request("GET", "/")
    for method, path in {(route.method, route.resource.canonical) for route in eager.routes() if route.resource}:
        example = request.clone(method=method, rel_url=re.sub(r"\{\w+\}", "1" * 32, path))
        expected = await eager.resolve(example)
        assert expected.http_exception is not None or (await lazy.resolve(example)).route is expected.route, path


async def test_group_is_loaded_once_and_off_the_event_loop() -> None:
    threads = []

    def create_routes() -> list[web.RouteDef]:
        threads.append(threading.current_thread())
        return []

    group = LazyRoutes(("/",), create_routes)
    await asyncio.gather(*(group.resolve(make_mocked_request("GET", "/")) for _ in range(3)))
    (thread,) = threads
    assert thread is not threading.current_thread()


async def test_loading_hands_the_gil_back_quickly_and_can_be_retried() -> None:
    intervals = []
    usual = sys.getswitchinterval()

    def load() -> str:
        intervals.append(sys.getswitchinterval())
        if len(intervals) == 1:
            raise OSError
        return "loaded"

    lazy = Lazy(load)
    with pytest.raises(OSError):
        await lazy.get()
    assert sys.getswitchinterval() == usual
    assert [await lazy.get(), await lazy.get()] == ["loaded", "loaded"]
    assert intervals == 2 * [pytest.approx(SHORT_SWITCH_INTERVAL_S, rel=0.02)]
    assert sys.getswitchinterval() == usual
