"""Tests that a peer's response is read completely, however a proxy splits it."""

from __future__ import annotations

import asyncio

import aiohttp
import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from coopnode.node.p2p.peer_client import read_limited_body

PARTS = [b"one", b"two", b"three"]


@pytest.mark.parametrize("max_bytes", [11, 10])
async def test_chunked_response_is_read_up_to_size_limit(max_bytes: int) -> None:
    async def handle_request(request: web.Request) -> web.StreamResponse:
        response = web.StreamResponse()
        await response.prepare(request)
        for part in PARTS:
            await response.write(part)
            await asyncio.sleep(0)
        return response

    app = web.Application()
    app.router.add_get("/", handle_request)
    async with (
        TestServer(app) as server,
        aiohttp.ClientSession() as client,
        client.get(server.make_url("/")) as response,
    ):
        if max_bytes < len(b"".join(PARTS)):
            with pytest.raises(ValueError, match="is too large"):
                await read_limited_body(response, max_bytes)
        else:
            assert await read_limited_body(response, max_bytes) == b"".join(PARTS)
