"""A request whose body never arrives is dropped."""

from __future__ import annotations

import asyncio
import contextlib
from pathlib import Path

import pytest

from coopnode.node.server.middleware import connection_limits
from tests.support.web_harness import LocalCoop, running_node


async def test_incomplete_request_times_out(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connection_limits, "SWEEP_INTERVAL_S", 0.01)
    monkeypatch.setattr(connection_limits, "STALL_TIMEOUT_MS", 50)
    coop = LocalCoop(tmp_path)
    (shop,) = coop.create("Anna")
    async with running_node(shop) as node:
        host, port_text = node.url.removeprefix("http://").split(":")
        reader, writer = await asyncio.open_connection(host, int(port_text))
        head = "POST /api/v1/cart/estimate HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
        writer.write(f"{head}Content-Length: 1000\r\n\r\nhalf".encode())
        with contextlib.suppress(ConnectionResetError):
            assert await reader.read() == b""  # closed without a response
        writer.close()
        monkeypatch.undo()  # the next request must not race the short timeout
        assert (await node.get("/api/v1/status")).status == 200
    coop.close()
