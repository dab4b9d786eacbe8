"""The client for local workers, against a real aiohttp server."""

from __future__ import annotations

import tempfile
from contextlib import closing
from pathlib import Path

import pytest
from aiohttp import web

from coopnode.modules.hub.workers.worker_client import WorkerClient


async def test_connection_is_reused_until_an_answer_is_unusable() -> None:
    transports = set()

    async def handle(request: web.BaseRequest) -> web.Response:
        transports.add(request.transport)
        response = web.Response(status=int(request.path[1:]), body=b"x" * 200_000, headers={"Link": "a: b"})
        if request.query:
            response.enable_chunked_encoding()
        return response

    runner = web.ServerRunner(web.Server(handle))
    await runner.setup()
    with tempfile.TemporaryDirectory() as directory, closing(WorkerClient(path := Path(directory, "s"))) as client:
        await web.UnixSite(runner, path).start()
        for status, size in ((200, 200_000), (304, 0), (404, 200_000)):
            response = await client.get(f"/{status}", [("Accept", "a,\tb\udcff")])
            assert (response.status, response.body, response.headers["Link"]) == (status, b"x" * size, "a: b")
        with pytest.raises(ValueError, match="line break"):
            await client.get("/200", [("Accept", "a\r\n\r\nGET /500")])
        with pytest.raises(ValueError, match="invalid literal"):
            await client.get("/200?chunked", [])
        assert len(transports) == 1
        assert (await client.get("/200", [])).body == b"x" * 200_000
        assert len(transports) == 2
        await runner.cleanup()
        with pytest.raises((OSError, EOFError)):
            await client.get("/200", [])
