"""The tunnel between peers serves no page."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path

import aiohttp
import pytest

from coopnode.node.p2p.join import GENESIS_PATH
from coopnode.node.server.app import TUNNEL_APP_KEY, create_app
from coopnode.node.server.middleware import connection_limits
from tests.support.tunnels import tunnel_session
from tests.support.web_harness import LocalCoop, RunningNode, running_node

REQUESTS_PER_MINUTE = 5


@pytest.fixture
async def anna(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[RunningNode]:
    monkeypatch.setattr(connection_limits, "SWEEP_INTERVAL_S", 0.05)
    coop = LocalCoop(tmp_path)
    (shop,) = coop.create("Anna")
    shop.context.config = replace(shop.context.config, requests_per_minute=REQUESTS_PER_MINUTE)
    async with running_node(shop) as node:
        yield node
    coop.close()


async def get_status(client: aiohttp.ClientSession, path: str, headers: dict[str, str] | None = None) -> int:
    async with client.get(path, headers=headers, allow_redirects=False) as response:
        await response.read()
        return response.status


async def test_tunnel_serves_only_what_peers_need(anna: RunningNode) -> None:
    routes = create_app(anna.node)[TUNNEL_APP_KEY].router.routes()
    paths = {route.resource.canonical for route in routes if route.resource}
    others = {path for path in paths if not path.startswith("/coop/")}
    assert others == {"/api/v1/members", "/images/{hash}"}
    async with tunnel_session(anna.node.context, anna.url) as client:
        assert await get_status(client, GENESIS_PATH) == 200
        for path in ("/metrics", "/admin", "/login", "/", "/api/v1/changes", "/gossip/v1"):
            assert (await anna.request("HEAD", path)).status != 404, path
            assert await get_status(client, path) == 404, path
