"""Tests that a peer's response is read completely, however a proxy splits it."""

from __future__ import annotations

import asyncio

import aiohttp
import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from coopnode.common.errors import NodeError
from coopnode.p2p import join
from coopnode.protocol.limits import MAX_MESSAGE_BYTES

PARTS = [b"one", b"two", b"three"]


@pytest.mark.parametrize("max_bytes", [MAX_MESSAGE_BYTES, 2])
async def test_chunked_response_is_read_up_to_size_limit(monkeypatch: pytest.MonkeyPatch, max_bytes: int) -> None:
    monkeypatch.setattr(join, "MAX_MESSAGE_BYTES", max_bytes)

    async def handle_request(request: web.Request) -> web.StreamResponse:
        response = web.StreamResponse()
        await response.prepare(request)
        for part in PARTS:
            await response.write(part)
            await asyncio.sleep(0)
        return response

    app = web.Application()
    app.router.add_get("/", handle_request)
    async with TestServer(app) as server, aiohttp.ClientSession() as client:
        if max_bytes < 3:
            with pytest.raises(NodeError, match="is too large"):
                await join._get(client, str(server.make_url("/")))
        else:
            assert await join._get(client, str(server.make_url("/"))) == b"".join(PARTS)
