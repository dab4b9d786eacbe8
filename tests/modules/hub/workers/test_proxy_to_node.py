"""Proxying from a worker to its node: failures, loops and header filtering."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

import aiohttp
import pytest
from aiohttp import hdrs, web
from aiohttp.test_utils import TestServer
from multidict import CIMultiDict

from coopnode.modules.hub.workers.proxy_to_node import WORKER_VIA, NodeProxy
from coopnode.node.server.middleware import responses
from coopnode.node.server.middleware.reverse_proxy import filter_proxy_headers


def proxy_server(url: str) -> TestServer:
    """Return a server that forwards every request to *url*."""
    proxy = NodeProxy(url)
    app = web.Application(middlewares=[responses.error_middleware])
    app.cleanup_ctx.append(proxy.client_context)
    app.router.add_get("/", proxy.forward)
    return TestServer(app)


async def test_truncated_upstream_response_raises() -> None:
    async def die(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nhalf")
        await writer.drain()
        writer.close()

    node = await asyncio.start_server(die, "127.0.0.1", 0)
    port = node.sockets[0].getsockname()[1]
    async with node, proxy_server(f"http://127.0.0.1:{port}") as server, aiohttp.ClientSession() as client:
        response = await client.get(server.make_url("/"))
        with pytest.raises(aiohttp.ClientError):
            await response.read()


async def test_proxy_loop_is_detected_behind_other_proxies() -> None:
    async with proxy_server("http://127.0.0.1:9") as server, aiohttp.ClientSession() as client:
        response = await client.get(server.make_url("/"), headers={hdrs.VIA: f"{WORKER_VIA}, 1.1 front"})
        assert response.status == 508


@pytest.mark.parametrize("convert_case", [str.lower, str.upper, str.title])
def test_header_filtering_is_case_insensitive(convert_case: Callable[[str], str]) -> None:
    raw_headers = {"cookie": "secret", "x-forwarded-for": "192.0.2.1", "connection": "close", "accept": "text/html"}
    headers = CIMultiDict({convert_case(name): value for name, value in raw_headers.items()})
    assert filter_proxy_headers(headers, hdrs.COOKIE) == [(convert_case("accept"), "text/html")]
